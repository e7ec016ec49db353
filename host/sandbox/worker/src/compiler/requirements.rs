//! Finds out what a component needs, from the outline of its sections.
//!
//! That decides its `Profile`, and so which pool gets its instances.

use pumphouse_protocol::compile::CompileError;
use pumphouse_protocol::{LAST_CALL_EXPORT, LOAD_EXPORT, Profile};
use wasmparser::{ComponentInstance, Encoding, Instance, Parser, Payload};

const MIB: usize = 1024 * 1024;

/// The most code and data that a lean component has. Compiled handlers usually have less than this,
/// and interpreters have more.
const MAX_LEAN_BYTES: usize = MIB;
/// Maximum depth of nested components. Each level needs only a dozen bytes in the file, but twenty
/// times that in the parser.
const MAX_DEPTH: usize = 100;
/// The engine stores a memory's initial content as an image, including the gaps in its data. A
/// memory is *sparse* if it is mostly gaps. This is the engine's default limit for the image of
/// such a memory.
const MAX_SPARSE_IMAGE_BYTES: usize = 16 * MIB;
/// All sparse images together may be this many times as large as their component.
const MAX_IMAGE_RATIO: usize = 8;

/// The resources that all modules of a component need, including nested ones.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Requirements {
    /// The initial size of the largest memory.
    pub(super) memory_pages: u64,
    /// Size of code and data in bytes, without names and debugging information.
    bytes: usize,
    /// Size of the largest module's code and data.
    max_module_bytes: usize,
    modules: u64,
    core_instances: u64,
    nested_components: u64,
    component_instances: u64,
    memories: u64,
    tables: u64,
    table_elements: u64,
    /// Whether a nested component has a module. The counts above may then be too low, because a
    /// part that is defined once can be instantiated many times.
    is_composed: bool,
    /// Whether the outermost component exports `last-call`, with which an instance finishes its
    /// background work.
    pub(super) has_last_call: bool,
}

impl Requirements {
    /// Reads a component's requirements. Stops without an error at the first invalid section,
    /// because the compilation reports that later.
    pub(crate) fn parse(component: &[u8]) -> Result<Self, CompileError> {
        check_header(component)
            .map_err(|problem| CompileError::NotAComponent(problem.to_owned()))?;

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
                Payload::ComponentExportSection(exports) if depth == 1 => {
                    let mut exports = exports.into_iter().map_while(Result::ok);
                    requirements.has_last_call |=
                        exports.any(|export| export.name.name.starts_with(LAST_CALL_EXPORT));
                }
                section => requirements.add(section),
            }
            if depth > MAX_DEPTH {
                let problem = format!("its components are nested more than {MAX_DEPTH} deep");
                return Err(CompileError::Invalid(problem));
            }
        }
        Ok(requirements)
    }

    /// The largest image that each of the component's sparse memories may have. Without this limit,
    /// two bytes that are far apart would take 16 MiB in the compiler and in the cache, for each
    /// memory.
    pub(super) fn max_sparse_image_bytes(&self, component_bytes: usize) -> u64 {
        let for_each = (component_bytes * MAX_IMAGE_RATIO) as u64 / self.memories.max(1);
        for_each.min(MAX_SPARSE_IMAGE_BYTES as u64)
    }

    /// Chooses the pool. The engine checks the exact limits when it loads the code.
    pub(crate) fn profile(&self) -> Profile {
        if self.is_composed && self.has_large_module() && self.parts_fit_heavy_pool() {
            // Every JavaScript handler is such a component. The heavy pool can hold more instances
            // than the one for composed components.
            Profile::Heavy
        } else if self.is_composed {
            Profile::Composed
        } else if self.is_lean() {
            Profile::Lean
        } else {
            Profile::Heavy
        }
    }

    /// Whether instances are reused if the handler's configuration has no `reuse_instances`. For a
    /// composed component, the largest part decides. So adding small middleware doesn't change
    /// whether a handler keeps its state between messages.
    pub(crate) fn reuses_instances(&self) -> bool {
        match self.profile() {
            Profile::Heavy => true,
            Profile::Composed => self.has_large_module(),
            Profile::Lean => false,
        }
    }

    fn add(&mut self, payload: Payload<'_>) {
        match payload {
            Payload::CodeSectionStart { range, .. } => self.bytes += range.len(),
            Payload::DataSection(section) => self.bytes += section.range().len(),
            Payload::MemorySection(section) => {
                for memory in section.into_iter().map_while(Result::ok) {
                    self.memories += 1;
                    self.memory_pages = self.memory_pages.max(memory.initial);
                }
            }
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
            Payload::ComponentInstanceSection(section) => {
                let instances = section.into_iter().map_while(Result::ok);
                let created =
                    instances.filter(|item| matches!(item, ComponentInstance::Instantiate { .. }));
                self.component_instances += created.count() as u64;
            }
            Payload::ModuleSection { .. } => self.modules += 1,
            Payload::ComponentSection { .. } => self.nested_components += 1,
            _ => {}
        }
    }

    fn has_large_module(&self) -> bool {
        self.max_module_bytes > MAX_LEAN_BYTES
    }

    fn parts_fit_heavy_pool(&self) -> bool {
        let heavy = Profile::Heavy.limits();
        let repeats_a_part =
            self.core_instances > self.modules || self.component_instances > self.nested_components;
        // The engine adds a core instance that adapts the calls from one part to another.
        let core_instances = self.core_instances + self.component_instances;
        !repeats_a_part
            && self.memories <= u64::from(heavy.memories)
            && self.tables <= u64::from(heavy.tables)
            && core_instances <= u64::from(heavy.core_instances)
    }

    fn is_lean(&self) -> bool {
        let lean = Profile::Lean.limits();
        self.bytes <= MAX_LEAN_BYTES
            && self.core_instances <= u64::from(lean.core_instances)
            && self.tables <= u64::from(lean.tables)
            && self.table_elements <= lean.table_elements
    }
}

/// Checks that a file is a component. A WebAssembly file starts with four magic bytes. The next
/// four tell components from core modules.
fn check_header(bytes: &[u8]) -> Result<(), &'static str> {
    match bytes.strip_prefix(b"\0asm").and_then(|rest| rest.get(..4)) {
        Some([0x0d, 0, 1, 0]) => Ok(()),
        Some([1, 0, 0, 0]) => Err("it is a core module; build it for the target wasm32-wasip2, \
             or wrap it with `pumphouse wrap`; see docs/guides/components.md"),
        Some(_) => Err("it has an unknown version of the binary format"),
        None if bytes.is_empty() => Err("the file is empty"),
        None => Err("the file has no WebAssembly header"),
    }
}

/// Returns bytes that identify the interpreter of a Python or JavaScript handler. Our runtimes
/// always export `pumphouse:load/loader`, so this returns `None` for a component without that
/// export.
///
/// The bytes are the list of functions in the module with the most code. The code itself would
/// differ between handlers with the same interpreter, because a JavaScript build writes the
/// addresses of the handler's memory snapshot into one function. Mistaking one interpreter for
/// another only costs time: the compiler looks up each function by its content.
pub(crate) fn interpreter_functions(component: &[u8]) -> Option<&[u8]> {
    let mut has_interpreter = false;
    let mut max_code_bytes = 0;
    let (mut module_functions, mut interpreter_functions) = (0..0, 0..0);
    for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
        match payload {
            Payload::ComponentExportSection(exports) => {
                let mut exports = exports.into_iter().map_while(Result::ok);
                has_interpreter |= exports.any(|export| export.name.name.starts_with(LOAD_EXPORT));
            }
            Payload::FunctionSection(section) => module_functions = section.range(),
            Payload::CodeSectionStart { range, .. } if range.len() > max_code_bytes => {
                max_code_bytes = range.len();
                interpreter_functions = module_functions.clone();
            }
            _ => {}
        }
    }
    if has_interpreter { component.get(interpreter_functions) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requirements(text: &str) -> Requirements {
        Requirements::parse(&wat::parse_str(text).unwrap()).unwrap()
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
                modules: 1,
                core_instances: 2,
                tables: 1,
                table_elements: 7,
                ..Requirements::default()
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
            assert_eq!(Requirements::parse(&bytes).unwrap().profile(), Profile::Heavy);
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
        for (bytes, expected) in [(MIB / 2, false), (MIB, true)] {
            let part = format!("(component (core module (data \"{}\")))", "x".repeat(bytes));
            let component = wat::parse_str(format!("(component {})", part.repeat(3))).unwrap();
            assert_eq!(Requirements::parse(&component).unwrap().reuses_instances(), expected);
        }
    }

    #[test]
    fn an_interpreter_with_other_parts_is_heavy_if_their_memories_fit() {
        let part = |bytes: usize| {
            let module = format!("(core module (memory 1) (data \"{}\"))", "x".repeat(bytes));
            format!("(component {module} (core instance (instantiate 0)))")
        };
        let two_parts =
            [&part(MIB), &part(1), "(instance (instantiate 0)) (instance (instantiate 1))"]
                .concat();
        let profile =
            |more: &str| requirements(&format!("(component {two_parts} {more})")).profile();

        assert_eq!(profile(""), Profile::Heavy);
        assert_eq!(profile("(instance (instantiate 1))"), Profile::Composed);
        assert_eq!(profile(&format!("{} (instance (instantiate 2))", part(1))), Profile::Composed);
    }

    #[test]
    fn an_invalid_component_is_lean() {
        let mut bytes = wat::parse_str("(component (core module $m (func)))").unwrap();
        bytes.truncate(bytes.len() - 2);
        assert_eq!(Requirements::parse(&bytes).unwrap().profile(), Profile::Lean);
    }

    #[test]
    fn handlers_with_the_same_interpreter_have_the_same_digest() {
        let digest = |export: &str, functions: &str, snapshot: u32| {
            let text = format!(
                r#"(component
                  (core module (func i32.const {snapshot} drop) {functions} (data "{snapshot}"))
                  (core module (func))
                  (export "{export}" (func 0)))"#
            );
            interpreter_functions(&wat::parse_str(text).unwrap()).map(<[u8]>::to_vec)
        };

        let first = digest(LOAD_EXPORT, "", 1);
        assert_eq!(digest(LOAD_EXPORT, "", 1_000_000), first);
        assert_ne!(digest(LOAD_EXPORT, "(func)", 1), first);
        assert_eq!(digest("handle", "", 1), None);
    }
}
