//! Adds checks of the time to a component before it is compiled, so that it can't overrun its
//! deadline.
//!
//! The engine checks the time on entering a function or a loop. A hostile component can avoid both
//! for minutes: it computes while it returns from a deep recursion, or it calls the host a million
//! times without a loop. So this module adds checks after calls. With them, no instruction runs
//! twice between two checks, and the component calls at most one imported function in between.

use wasm_encoder::{BlockType, CodeSection, ComponentSectionId, Encode, InstructionSink, Section};
use wasmparser::{
    BinaryReader, CodeSectionReader, Encoding, FunctionBody, ImportSectionReader, Operator, Parser,
    Payload, TypeRef,
};

/// Raise this when the checks change, so that the disk cache drops code with the old ones.
pub(crate) const TIME_CHECKS_VERSION: u32 = 1;

/// Returns the component with the added checks. Everything but its functions is copied.
pub(super) fn add_to_component(component: &[u8]) -> wasmparser::Result<Vec<u8>> {
    let original = |range| component.get(range).unwrap_or_default();
    let mut output = Vec::new();
    // For each module or component that has begun: its kind, and the output of its parent.
    let mut parents = Vec::new();
    let mut imported_functions = 0;

    for payload in Parser::new(0).parse_all(component) {
        match payload? {
            Payload::Version { encoding, range, .. } => {
                let parent = std::mem::replace(&mut output, original(range).to_vec());
                parents.push((encoding, parent));
                imported_functions = 0;
            }
            Payload::End(_) if parents.len() > 1 => {
                let Some((encoding, parent)) = parents.pop() else { break };
                let nested = std::mem::replace(&mut output, parent);
                write_section(&mut output, section_id(encoding), &nested);
            }
            // These are written at their `End`, when their new size is known.
            Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => {}
            Payload::CodeSectionStart { range, .. } => {
                add_to_section(original(range), imported_functions)?.append_to(&mut output);
            }
            other => {
                if let Some((id, range)) = other.as_section() {
                    write_section(&mut output, id, original(range));
                }
                if let Payload::ImportSection(imports) = other {
                    imported_functions = count_functions(imports)?;
                }
            }
        }
    }

    Ok(output)
}

fn section_id(encoding: Encoding) -> u8 {
    match encoding {
        Encoding::Module => ComponentSectionId::CoreModule.into(),
        Encoding::Component => ComponentSectionId::Component.into(),
    }
}

fn write_section(output: &mut Vec<u8>, id: u8, content: &[u8]) {
    output.push(id);
    content.encode(output);
}

fn count_functions(imports: ImportSectionReader<'_>) -> wasmparser::Result<u64> {
    imports.into_imports().map(|import| Ok(u64::from(matches!(import?.ty, TypeRef::Func(_))))).sum()
}

/// Returns a code section with the added checks. `first_index` is the index of its first function,
/// which follows those that the module imports.
fn add_to_section(section: &[u8], first_index: u64) -> wasmparser::Result<CodeSection> {
    let mut output = CodeSection::new();
    let functions = CodeSectionReader::new(BinaryReader::new(section, 0))?;
    for (index, function) in (first_index..).zip(functions) {
        output.raw(&add_to_function(index, &function?, section)?);
    }
    Ok(output)
}

fn add_to_function(
    index: u64,
    function: &FunctionBody<'_>,
    section: &[u8],
) -> wasmparser::Result<Vec<u8>> {
    let mut output = Vec::new();
    let mut copied = function.range().start;
    let mut operators = function.get_operators_reader()?;

    while !operators.eof() {
        let position = match operators.read_with_offset()? {
            // A call to a function with a higher index gets no check, which saves most of the cost.
            // That is safe: a recursion can't go only upwards, so it includes a call that does get
            // a check. And imported functions have the lowest indexes, so calls to them always get
            // one.
            (Operator::Call { function_index }, _) if u64::from(function_index) > index => continue,
            (Operator::Call { .. } | Operator::CallIndirect { .. }, _) => {
                operators.original_position()
            }
            // An exception would skip the check after the call, so add a check before the throw.
            (Operator::Throw { .. } | Operator::ThrowRef, start) => start,
            _ => continue,
        };
        output.extend_from_slice(section.get(copied..position).unwrap_or_default());
        copied = position;
        // An empty loop does nothing, but the engine checks the time on entering it.
        InstructionSink::new(&mut output).loop_(BlockType::Empty).end();
    }

    output.extend_from_slice(section.get(copied..function.range().end).unwrap_or_default());
    Ok(output)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_are_added_to_nested_modules_and_nothing_else_changes() {
        let text = r#"(component
            (component (core module
                (import "host" "memory" (memory 1))
                (import "host" "function" (func $import))
                (table 1 funcref)
                (tag $error)
                (func $first call $import CHECK call $first CHECK call $second)
                (func $second call $first CHECK i32.const 0 call_indirect CHECK)
                (func (local exnref) CHECK throw $error local.get 0 CHECK throw_ref)))
            (core module (func $first call $second) (func $second) (@custom "note" "kept")))"#;
        let build = |check| wat::parse_str(text.replace("CHECK", check)).unwrap();

        assert_eq!(add_to_component(&build("")).unwrap(), build("loop end"));
    }
}
