//! The compiler, which inspects or compiles one component for the host. It normally runs in a
//! confined process, because the component is untrusted.

mod bundle;
mod functions;
mod requirements;

use std::io::{self, Read, Write};
use std::sync::Arc;

use pumphouse_protocol::compile::{CompileError, Summary, Task, write_frame};
use ring::digest::{SHA256, digest};

use crate::engine;
use crate::worlds::{middleware, precheck};
use functions::FunctionCache;
use requirements::{Requirements, interpreter_functions};

/// Smaller components compile so quickly that their functions aren't worth storing.
const MIN_INCREMENTAL_BYTES: usize = 1024 * 1024;

/// Performs one task. See [`pumphouse_protocol::compile`] for the input and the output.
pub(crate) fn run(
    mut input: impl Read,
    mut output: impl Write,
    task: Task,
    component_bytes: u64,
) -> io::Result<()> {
    let mut component = vec![0; component_bytes.try_into().map_err(io::Error::other)?];
    input.read_exact(&mut component)?;
    if task == Task::Inspect {
        return match inspect(&component) {
            Ok((summary, bundle)) => {
                write_frame(&mut output, Ok(bundle))?;
                write_frame(&mut output, Ok(summary.encode()))
            }
            Err(error) => write_frame(&mut output, Err(error)),
        };
    }

    let mut previous = Vec::new();
    input.read_to_end(&mut previous)?;

    let functions = Arc::new(FunctionCache::new(previous));
    let artifact = compile(&component, &functions);
    write_frame(&mut output, Ok(functions.finish()))?;
    write_frame(&mut output, artifact)
}

/// Returns a component's summary, and the files that are bundled with it, preceded by their index.
/// The bytes are empty if it has no such files. Compiles nothing.
///
/// # Errors
/// It isn't a component, its bundled files are invalid, or messages would bypass its middleware.
pub fn inspect(component: &[u8]) -> Result<(Summary, Vec<u8>), CompileError> {
    let requirements = Requirements::parse(component)?;
    let (code, archive) = bundle::split(component)?;
    let summary = Summary {
        profile: requirements.profile(),
        reuses_instances: requirements.reuses_instances(),
        has_last_call: requirements.has_last_call,
        has_middleware: middleware::check(code)?,
        memory_pages: requirements.memory_pages,
        code_bytes: code.len() as u64,
        code_digest: if code.len() < component.len() { sha256(code) } else { None },
        interpreter: interpreter_functions(code).and_then(sha256),
    };
    Ok((summary, archive.map(bundle::with_index).transpose()?.unwrap_or_default()))
}

fn sha256(bytes: &[u8]) -> Option<[u8; 32]> {
    digest(&SHA256, bytes).as_ref().try_into().ok()
}

fn compile(component: &[u8], functions: &Arc<FunctionCache>) -> Result<Vec<u8>, CompileError> {
    precheck::check(component)?;

    let is_large = component.len() >= MIN_INCREMENTAL_BYTES;
    let max_image_bytes = Requirements::parse(component)?.max_sparse_image_bytes(component.len());
    engine::compile(component, max_image_bytes, is_large.then(|| functions.clone() as _))
        .map_err(CompileError::Invalid)
}
