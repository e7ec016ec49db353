//! The kinds of instance pools, and how to choose one for a component.

use serde::{Deserialize, Serialize};
use wasmparser::{Instance, Parser, Payload};

use super::features;
use crate::settings::SandboxSettings;

const MIB: usize = 1024 * 1024;

/// Compiled guests have less code and data than this, interpreters have more.
const MAX_LEAN_BYTES: usize = MIB;

/// The kind of guest that an engine's pool is made for. It depends only on the component's bytes,
/// so a component has only one artifact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Profile {
    /// Compiled guests: many small instances.
    Lean,
    /// Guests that include an interpreter: large instances that live long.
    Heavy,
    /// Guests of any size that use async functions or WASI 0.3. Supporting those slows down every
    /// call of an engine.
    Async,
}

/// Maximum resources of one component. The pool of its profile is sized for them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProfileLimits {
    pub(crate) memories: u32,
    pub(crate) tables: u32,
    pub(crate) stacks: u32,
    pub(crate) core_instances: u32,
    /// Maximum number of elements in one table.
    pub(crate) table_elements: u64,
}

const LEAN: ProfileLimits =
    ProfileLimits { memories: 2, tables: 8, stacks: 1, core_instances: 16, table_elements: 20_000 };

/// A guest that consists of many linked libraries, such as Python, has a core instance for each.
pub(crate) const HEAVY: ProfileLimits = ProfileLimits {
    memories: 2,
    tables: 16,
    stacks: 1,
    core_instances: 64,
    table_elements: 100_000,
};

/// In a composed component, each part that blocks needs a stack.
const ASYNC: ProfileLimits = ProfileLimits { stacks: 4, ..HEAVY };

impl Profile {
    /// Returns the smallest profile that the component fits into.
    pub(crate) fn choose(component: &[u8]) -> Self {
        let requirements = Requirements::parse(component);
        if requirements.is_async {
            Self::Async
        } else if requirements.is_lean() {
            Self::Lean
        } else {
            Self::Heavy
        }
    }

    pub(crate) fn limits(self) -> ProfileLimits {
        match self {
            Self::Lean => LEAN,
            Self::Heavy => HEAVY,
            Self::Async => ASYNC,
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
            Profile::Heavy | Profile::Async => self.heavy_instances,
        }
    }
}

/// The resources that all modules of a component need, including nested ones.
#[derive(Debug, Default, PartialEq, Eq)]
struct Requirements {
    /// Size of code and data in bytes, without names and debugging information.
    bytes: usize,
    core_instances: u64,
    tables: u64,
    table_elements: u64,
    is_async: bool,
}

impl Requirements {
    /// Stops at the first invalid part. The compiler reports the error later.
    fn parse(component: &[u8]) -> Self {
        let mut requirements = Self::default();
        for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
            requirements.is_async |= features::is_async(&payload, component);
            requirements.add(payload);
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
                core_instances: 2,
                tables: 1,
                table_elements: 7,
                is_async: false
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
            "(component (component (core module $m (table 20001 funcref))))".to_owned(),
        ] {
            let bytes = wat::parse_str(&text).unwrap();
            assert_eq!(Profile::choose(&bytes), Profile::Heavy);
        }
    }

    #[test]
    fn an_invalid_component_is_lean() {
        let mut bytes = wat::parse_str("(component (core module $m (func)))").unwrap();
        bytes.truncate(bytes.len() - 2);
        assert_eq!(Profile::choose(&bytes), Profile::Lean);
    }
}
