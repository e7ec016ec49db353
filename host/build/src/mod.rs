//! `pumphouse build`: turns a project into one component, with the language's usual tools.
//!
//! Each language has a module that builds the code and chooses the files to bundle. The host
//! compiles only the code, so a change to the files takes effect without compiling.

mod bundle;
mod c;
mod entry;
mod go;
mod host_files;
mod javascript;
mod project;
mod python;
mod rust;
mod script;
mod sources;
mod tool;

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::args::{Build, CONFIG_FILE};
use crate::exit::{Exit, note, print};
use bundle::Bundle;
use project::{Language, Project};
pub(super) use sources::{Snapshot, Sources};
pub(super) use tool::check_exit;

/// The user's umask applies, as for any other new file.
const NEW_FILE_MODE: u32 = 0o666;

/// What a language's tools have made of a project.
struct Built {
    component: Vec<u8>,
    files: Bundle,
}

impl Built {
    /// Bundles the project's folder `assets`. Compiled code needs no other files.
    fn with_assets(component: Vec<u8>, project: &Project) -> Result<Self> {
        let mut files = Bundle::default();
        // Listing a project takes long if it has compiled files that Git doesn't ignore.
        if project.folder.join("assets").is_dir() {
            let own = project.own_files()?.into_iter();
            files.add(&project.folder, own.filter(|path| path.starts_with("assets")));
        }
        Ok(Self { component, files })
    }
}

pub(crate) fn build(arguments: &Build) -> Result<Exit> {
    build_component(arguments)?;

    // With --output, the function may be one of several in this folder.
    if let Build { entry: Some(entry), output: None } = arguments {
        entry::save(CONFIG_FILE.as_ref(), entry).with_context(|| {
            format!("can't save the entry point; set `build.entry` in {CONFIG_FILE} yourself")
        })?;
        note(format!("saved {entry} in {CONFIG_FILE}; `dev`, `test` and `deploy` use it too"));
    }
    Ok(Exit::Done)
}

/// Fails if the file of `--config` names another function than the one that the project builds.
pub(super) fn refuse_other_entry(config: &Path) -> Result<()> {
    let Some(entry) = entry::read(config)? else { return Ok(()) };
    ensure!(
        entry::read(CONFIG_FILE.as_ref())?.as_ref() == Some(&entry),
        "`build.entry` counts only in the project's {CONFIG_FILE}, not in {}; run \
         `pumphouse build --entry {entry} --output FILE`, and deploy that file",
        config.display()
    );
    Ok(())
}

/// Returns the path of the component.
pub(super) fn build_component(arguments: &Build) -> Result<PathBuf> {
    let entry = match &arguments.entry {
        Some(entry) => Some(entry.clone()),
        None => entry::read(CONFIG_FILE.as_ref())?,
    };
    let project = Project::open(".".as_ref(), entry)?;
    let _lock = project.lock()?;
    project.refuse_links()?;

    let Built { mut component, files } = match project.language {
        Language::Python => python::build(&project),
        Language::JavaScript => javascript::build(&project),
        Language::Rust => rust::build(&project),
        Language::Go => go::build(&project),
        Language::C => c::build(&project),
    }?;
    files.append_to(&mut component)?;

    let default_output = PathBuf::from(format!("{}.wasm", project.name));
    let output = arguments.output.as_ref().unwrap_or(&default_output);
    replace(output, &component, NEW_FILE_MODE)
        .with_context(|| format!("can't write {}", output.display()))?;
    let from = project.entry.map(|entry| format!(" from {entry}")).unwrap_or_default();
    print(format!("created {} ({} KiB){from}", output.display(), component.len().div_ceil(1024)));
    Ok(output.to_owned())
}

/// Writes the file in one step, because a running host may be watching it.
fn replace(path: &Path, bytes: &[u8], mode: u32) -> std::io::Result<()> {
    let folder = path.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder)?;

    let permissions = std::fs::Permissions::from_mode(mode);
    let mut file = tempfile::Builder::new().permissions(permissions).tempfile_in(folder)?;
    file.write_all(bytes)?;
    file.persist(path)?;
    Ok(())
}
