//! The features of WebAssembly that the engine allows, and those that a component needs.

use wasmparser::{
    BinaryReader, CanonicalFunction, CanonicalOption, ComponentType, ComponentTypeDeclaration,
    Payload, Validator, WasmFeatures,
};
use wasmtime::Engine;

/// The WebAssembly proposals that the supported toolchains need. Each further one is more code that
/// a tenant can attack, so an update of the engine must not enable any. Tail calls and typed
/// function references would also need support in the module `time_checks`.
pub(super) const ALLOWED: WasmFeatures = WasmFeatures::WASM2
    .union(WasmFeatures::EXTENDED_CONST)
    .union(WasmFeatures::EXCEPTIONS)
    // The engine's adapters between the parts of a composed component use this.
    .union(WasmFeatures::MULTI_MEMORY)
    .union(WasmFeatures::COMPONENT_MODEL);

/// How much of a type section `is_async` reads. A parsed type needs up to 32 times its size in
/// memory.
const MAX_TYPE_BYTES: usize = 1024 * 1024;

/// Explains why a component didn't compile. If it needs a proposal that the engine lacks, says how
/// to build without it.
///
/// Call this only where the compiler runs: a hostile component can overflow the validator's stack.
pub(crate) fn explain_error(engine: &Engine, component: &[u8], error: &wasmtime::Error) -> String {
    // Validate the original component again. The engine's own error doesn't name the missing
    // feature, and its offsets refer to the code after `time_checks` has changed it.
    let result = Validator::new_with_features(engine.get_wasm_features()).validate_all(component);
    let Err(invalid) = result else { return format!("{error:#}") };
    let Some(feature) = invalid.missing_wasm_feature() else { return invalid.to_string() };

    let name = feature.iter_names().next().map_or("unknown", |(name, _)| name);
    let name = name.replace("CM_", "component-model-").replace('_', "-").to_lowercase();
    let advice = match feature {
        WasmFeatures::LEGACY_EXCEPTIONS => {
            "build it with standard exceptions (clang: `-mllvm -wasm-use-legacy-eh=false`)"
        }
        WasmFeatures::THREADS | WasmFeatures::SHARED_EVERYTHING_THREADS => {
            "build it for a target without threads, and without `-pthread` or `+atomics`"
        }
        WasmFeatures::MEMORY64 | WasmFeatures::CM64 => "build it for wasm32 instead of wasm64",
        _ => "turn that feature off in the compiler, or build with an older compiler",
    };
    format!("it uses the WebAssembly proposal `{name}`, which this host does not support; {advice}")
}

/// Whether a section of the component uses async functions, streams, futures or WASI 0.3.
pub(crate) fn is_async(section: &Payload<'_>, component: &[u8]) -> bool {
    match section {
        Payload::ComponentImportSection(section) => {
            let imports = section.clone().into_iter().map_while(Result::ok);
            let mut names = imports.map(|import| import.name.name);
            names.any(|name| name.starts_with("wasi:") && name.contains("@0.3."))
        }
        Payload::ComponentCanonicalSection(section) => {
            section.clone().into_iter().map_while(Result::ok).any(|item| is_async_function(&item))
        }
        Payload::ComponentTypeSection(section) => {
            let section = component.get(section.range()).unwrap_or_default();
            has_async_type(section.get(..MAX_TYPE_BYTES).unwrap_or(section)).unwrap_or(false)
        }
        _ => false,
    }
}

fn is_async_function(function: &CanonicalFunction) -> bool {
    use CanonicalFunction::{Lift, Lower, ResourceDrop, ResourceNew, ResourceRep};
    match function {
        Lift { options, .. } | Lower { options, .. } => options.contains(&CanonicalOption::Async),
        ResourceNew { .. } | ResourceDrop { .. } | ResourceRep { .. } => false,
        // All other built-in functions work on tasks, threads, streams or futures.
        _ => true,
    }
}

/// Whether a type section declares an async function, a future or a stream.
///
/// Reads nested types in a loop, because the parser would recurse without a limit. A hostile
/// component could then overflow the stack of `pumphouse check`, which runs this unconfined.
fn has_async_type(section: &[u8]) -> wasmparser::Result<bool> {
    const TYPE_DECLARATION: u8 = 0x01;
    const COMPONENT: u8 = 0x41;
    const INSTANCE: u8 = 0x42;
    const ASYNC_FUNCTION: u8 = 0x43;
    const FUTURE: u8 = 0x65;
    const STREAM: u8 = 0x66;

    let mut reader = BinaryReader::new(section, 0);
    let _count = reader.read_var_u32()?;
    let mut unread_declarations = 0_u64;
    while !reader.eof() {
        if unread_declarations > 0 {
            unread_declarations -= 1;
            if reader.clone().read_u8()? != TYPE_DECLARATION {
                reader.read::<ComponentTypeDeclaration<'_>>()?;
                continue;
            }
            reader.read_u8()?;
        }

        match reader.clone().read_u8()? {
            ASYNC_FUNCTION | FUTURE | STREAM => return Ok(true),
            COMPONENT | INSTANCE => {
                reader.read_u8()?;
                unread_declarations += u64::from(reader.read_var_u32()?);
            }
            _ => drop(reader.read::<ComponentType<'_>>()?),
        }
    }

    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasmparser::Parser;

    #[test]
    fn async_components_are_recognized() {
        let instance = r#"(type (instance (export "f" (func (param "a" (list u8))))))"#;
        for (fields, expected) in [
            ("(core func (canon waitable.join))", true),
            ("(component (type (func async)))", true),
            ("(type (instance (type (stream u8))))", true),
            ("(type (future))", true),
            (r#"(import "wasi:random/random@0.3.0" (instance))"#, true),
            (r#"(import "wasi:random/random@0.2.3" (instance))"#, false),
            ("(type $r (resource (rep i32))) (core func (canon resource.new $r))", false),
        ] {
            let component = wat::parse_str(format!("(component {instance} {fields})")).unwrap();
            let mut sections = Parser::new(0).parse_all(&component);
            let found = sections.any(|section| is_async(&section.unwrap(), &component));
            assert_eq!(found, expected, "{fields}");
        }
    }

    #[test]
    fn deeply_nested_types_do_not_overflow_the_stack() {
        // One type: 100,000 nested instance types, with an async function innermost.
        let section = [&[1][..], &[0x42, 1, 1].repeat(100_000), &[0x43]].concat();
        assert!(has_async_type(&section).unwrap());
    }
}
