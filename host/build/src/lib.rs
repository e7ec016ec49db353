//! Turns a project into one component, with the language's usual tools.
//!
//! Each language has a module that builds the code and chooses the files to bundle. A handler can
//! read those files at run time. They aren't part of what the host compiles, so a version that
//! changes only bundled files needn't be compiled again.
//!
//! Start at [`build`], which calls the module of the project's language. Those modules share the
//! steps in `script`, `wrap`, `bundle` and `tool`. `project` describes the user's folder.

mod bundle;
mod c;
mod entry;
mod file;
mod go;
pub mod guests;
mod host_files;
mod javascript;
mod private_files;
mod project;
mod python;
mod rust;
mod script;
mod sdk;
mod sources;
mod tool;
mod wit;
mod wrap;

use std::cmp::Reverse;
use std::path::PathBuf;

use anyhow::{Context, Result};
use wasmparser::{Parser, Payload};

use crate::bundle::Built;
pub use crate::entry::{read_entry, save_entry};
use crate::file::{NEW_FILE_MODE, replace};
pub use crate::private_files::{SECRET_FILES, keep_out_of_git};
pub use crate::project::{CASES_FOLDER, cache_home};
use crate::project::{Language, Project};
pub use crate::sdk::{SdkCopy, write_sdk};
pub use crate::sources::{Snapshot, SourceFile, Sources};
pub use crate::tool::{AlreadyReported, check_exit};
pub use crate::wrap::wrap_module;

/// The file that a build has written.
#[derive(Debug)]
pub struct Output {
    /// Where the component is.
    pub path: PathBuf,
    /// Its size in bytes.
    pub size: usize,
    /// The bytes of memory with which an instance starts.
    pub initial_memory: u64,
    /// Each package's name and the size of its code in bytes, largest first. Empty for compiled
    /// languages.
    pub packages: Vec<(String, u64)>,
}

/// Builds the project in the current folder. `entry` is `MODULE.FUNCTION` for Python and
/// JavaScript, or a package's folder for Go. For a Cloud Run function, it is only the function's
/// name. Without `output`, the component's file is named after the folder.
///
/// # Errors
/// [`AlreadyReported`] if a tool has explained the failure. Any other error is a text for the user.
pub fn build(entry: Option<String>, output: Option<PathBuf>) -> Result<Output> {
    let project = Project::open(".".as_ref(), entry)?;
    let _lock = project.lock()?;
    project.refuse_links()?;

    let Built { mut component, files, package_sizes } = match project.language {
        Language::Python => python::build(&project),
        Language::JavaScript => javascript::build(&project),
        Language::Rust => rust::build(&project),
        Language::Go => go::build(&project),
        Language::C => c::build(&project),
    }?;
    files.append_to(&mut component)?;

    let path = output.unwrap_or_else(|| format!("{}.wasm", project.name).into());
    replace(&path, &component, NEW_FILE_MODE)
        .with_context(|| format!("can't write {}", path.display()))?;

    let mut packages = Vec::from_iter(package_sizes);
    packages.sort_by_key(|(_, size)| Reverse(*size));
    Ok(Output { path, size: component.len(), initial_memory: initial_memory(&component), packages })
}

fn initial_memory(component: &[u8]) -> u64 {
    const PAGE_BYTES: u64 = 64 * 1024;
    let pages = Parser::new(0).parse_all(component).filter_map(|payload| match payload {
        Ok(Payload::MemorySection(memories)) => {
            memories.into_iter().flatten().map(|memory| memory.initial).max()
        }
        _ => None,
    });
    pages.max().unwrap_or(0).saturating_mul(PAGE_BYTES)
}
