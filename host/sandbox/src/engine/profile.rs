//! The kinds of instance pools, and how to choose one for a component.

use serde::{Deserialize, Serialize};
use wasmparser::{Encoding, Instance, Parser, Payload};

use crate::settings::{InstancePolicy, SandboxSettings};

const MIB: usize = 1024 * 1024;

/// Compiled guests have less code and data than this, interpreters have more.
const MAX_LEAN_BYTES: usize = MIB;

/// Each reserves 68 GiB of address space. They must fit next to the largest lean and heavy pools.
const MAX_COMPOSED_INSTANCES: usize = 256;

/// The kind of guest that an engine's pool is made for. It depends only on the component's bytes,
/// so a component has only one artifact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Profile {
    /// Compiled guests: many small instances.
    Lean,
    /// Guests that include an interpreter: large instances that live long.
    Heavy,
    /// Guests that consist of several components, such as a handler inside middleware. Each part has
    /// a memory, so the other pools would run out of them.
    Composed,
}

/// Maximum resources of one component. The pool of its profile is sized for them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProfileLimits {
    pub(crate) memories: u32,
    pub(crate) tables: u32,
    pub(crate) core_instances: u32,
    /// Maximum number of elements in one table.
    pub(crate) table_elements: u64,
    /// How much of each memory and table stays resident for the next instance.
    pub(crate) resident_bytes: usize,
}

const LEAN: ProfileLimits = ProfileLimits {
    memories: 2,
    tables: 8,
    core_instances: 16,
    table_elements: 20_000,
    // Three to four times what a typical compiled guest touches.
    resident_bytes: 2 * MIB,
};

/// A guest that consists of many linked libraries, such as Python, has a core instance for each.
const HEAVY: ProfileLimits =
    ProfileLimits { tables: 16, core_instances: 64, table_elements: 100_000, ..LEAN };

/// Fits one heavy part and 15 compiled ones. A compiled part has one memory, two tables and up to
/// six core instances, including the engine's adapter for calls to the next part.
const COMPOSED: ProfileLimits = ProfileLimits {
    memories: 16,
    tables: 48,
    core_instances: 160,
    // All memories of an instance together keep as much as in the other pools.
    resident_bytes: MIB / 4,
    ..HEAVY
};

/// No profile allows more memories, tables, elements or core instances than these.
pub(crate) const MAX_LIMITS: ProfileLimits = COMPOSED;

impl Profile {
    /// Chooses the pool for a component. The engine checks the exact limits when it loads the code.
    pub(crate) fn choose(component: &[u8]) -> Self {
        let requirements = Requirements::parse(component);
        if requirements.is_composed {
            Self::Composed
        } else if requirements.is_lean() {
            Self::Lean
        } else {
            Self::Heavy
        }
    }

    /// What applies to a component of this profile without `reuse_instances`. Small middleware
    /// doesn't change whether a handler keeps its state between messages.
    pub(crate) fn default_policy(self, component: &[u8]) -> InstancePolicy {
        let has_large_module = || Requirements::parse(component).max_module_bytes > MAX_LEAN_BYTES;
        match self {
            Self::Heavy => InstancePolicy::Reused,
            Self::Composed if has_large_module() => InstancePolicy::Reused,
            Self::Composed | Self::Lean => InstancePolicy::Fresh,
        }
    }

    pub(crate) fn limits(self) -> ProfileLimits {
        match self {
            Self::Lean => LEAN,
            Self::Heavy => HEAVY,
            Self::Composed => COMPOSED,
        }
    }
}

/// The sizes of the instance pools.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct PoolSizes {
    lean_instances: usize,
    heavy_instances: usize,
    /// The linear memory of one instance, in bytes.
    pub(super) max_memory: u64,
}

impl PoolSizes {
    pub(crate) fn new(settings: &SandboxSettings) -> Self {
        Self {
            lean_instances: settings.max_instances,
            heavy_instances: settings.max_heavy_instances,
            max_memory: settings.max_memory,
        }
    }

    pub(crate) fn instances(self, profile: Profile) -> usize {
        match profile {
            Profile::Lean => self.lean_instances,
            Profile::Heavy => self.heavy_instances,
            Profile::Composed => self.heavy_instances.min(MAX_COMPOSED_INSTANCES),
        }
    }
}

/// The resources that all modules of a component need, including nested ones.
#[derive(Debug, Default, PartialEq, Eq)]
struct Requirements {
    /// Size of code and data in bytes, without names and debugging information.
    bytes: usize,
    /// Size of the largest module's code and data.
    max_module_bytes: usize,
    core_instances: u64,
    tables: u64,
    table_elements: u64,
    /// Whether a nested component has a module. The counts may then be too low, because a part
    /// that is defined once can be instantiated many times.
    is_composed: bool,
}

impl Requirements {
    /// Stops at the first invalid part. The compiler reports the error later.
    fn parse(component: &[u8]) -> Self {
        let mut requirements = Self::default();
        let (mut depth, mut bytes_before_module) = (0, 0);
        for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
            match payload {
                Payload::Version { encoding, .. } => {
                    requirements.is_composed |= encoding == Encoding::Module && depth > 1;
                    depth += 1;
                    bytes_before_module = requirements.bytes;
                }
                Payload::End(_) => {
                    depth -= 1;
                    let bytes = requirements.bytes - bytes_before_module;
                    requirements.max_module_bytes = requirements.max_module_bytes.max(bytes);
                }
                section => requirements.add(section),
            }
        }
        requirements
    }

    fn add(&mut self, payload: Payload<'_>) {
        match payload {
            Payload::CodeSectionStart { range, .. } => self.bytes += range.len(),
            Payload::DataSection(section) => self.bytes += section.range().len(),
            Payload::TableSection(section) => {
                for table in section.into_iter().map_while(Result::ok) {
                    self.tables += 1;
                    self.table_elements = self.table_elements.max(table.ty.initial);
                }
            }
            Payload::InstanceSection(section) => {
                let instances = section.into_iter().map_while(Result::ok);
                let created = instances.filter(|item| matches!(item, Instance::Instantiate { .. }));
                self.core_instances += created.count() as u64;
            }
            _ => {}
        }
    }

    fn is_lean(&self) -> bool {
        self.bytes <= MAX_LEAN_BYTES
            && self.core_instances <= u64::from(LEAN.core_instances)
            && self.tables <= u64::from(LEAN.tables)
            && self.table_elements <= LEAN.table_elements
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requirements(text: &str) -> Requirements {
        Requirements::parse(&wat::parse_str(text).unwrap())
    }

    #[test]
    fn a_small_component_is_lean_and_its_names_do_not_count() {
        let requirements = requirements(
            r#"(component
                (core module $m (table 7 funcref) (func) (@custom "debug" "0123456789"))
                (core instance (instantiate $m))
                (core instance (instantiate $m)))"#,
        );
        assert_eq!(
            requirements,
            Requirements {
                bytes: requirements.bytes,
                max_module_bytes: requirements.bytes,
                core_instances: 2,
                tables: 1,
                table_elements: 7,
                is_composed: false
            }
        );
        assert!(requirements.bytes < 10 && requirements.is_lean(), "{requirements:?}");
    }

    #[test]
    fn a_component_that_exceeds_a_lean_limit_is_heavy() {
        let instances = "(core instance (instantiate $m))".repeat(17);
        let data = "x".repeat(1024 * 1024 + 1);
        for text in [
            format!("(component (core module $m) {instances})"),
            "(component (core module $m (table 20001 funcref)))".to_owned(),
            format!("(component (core module (memory 17) (data (i32.const 0) \"{data}\")))"),
        ] {
            let bytes = wat::parse_str(&text).unwrap();
            assert_eq!(Profile::choose(&bytes), Profile::Heavy);
        }
    }

    #[test]
    fn only_a_nested_component_with_a_module_is_a_part() {
        assert!(requirements("(component (component (core module)))").is_composed);
        // Toolchains wrap each exported interface in a component without modules.
        assert!(!requirements("(component (core module) (component) (core module))").is_composed);
    }

    #[test]
    fn a_composed_component_is_reused_only_if_one_of_its_parts_is_large() {
        for (bytes, policy) in [(MIB / 2, InstancePolicy::Fresh), (MIB, InstancePolicy::Reused)] {
            let part = format!("(component (core module (data \"{}\")))", "x".repeat(bytes));
            let component = wat::parse_str(format!("(component {})", part.repeat(3))).unwrap();
            assert_eq!(Profile::choose(&component).default_policy(&component), policy);
        }
    }

    #[test]
    fn an_invalid_component_is_lean() {
        let mut bytes = wat::parse_str("(component (core module $m (func)))").unwrap();
        bytes.truncate(bytes.len() - 2);
        assert_eq!(Profile::choose(&bytes), Profile::Lean);
    }
}
