//! Bundles files into a component, so that its handler can read them at run time. They are stored
//! as a tar archive in a custom section.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use ignore::WalkBuilder;
use pumphouse_protocol::bundle::FILES_SECTION;
use wasm_encoder::{CustomSection, Section as _};

use crate::project::Project;

/// The files to bundle. Maps the path that the handler sees, without its leading slash, to the
/// file's path on this machine.
#[derive(Debug, Default)]
pub(crate) struct Bundle(BTreeMap<PathBuf, PathBuf>);

impl Bundle {
    /// Adds `files`, whose paths are relative to `folder`. The handler sees them under these paths.
    pub(crate) fn add(&mut self, folder: &Path, files: impl IntoIterator<Item = PathBuf>) {
        self.0.extend(files.into_iter().map(|path| (path.clone(), folder.join(path))));
    }

    /// Adds everything in a folder that a build has written, including what its links lead to.
    pub(crate) fn add_all(&mut self, folder: &Path) -> Result<()> {
        for entry in WalkBuilder::new(folder).standard_filters(false).follow_links(true).build() {
            let entry = entry?;
            if entry.file_type().is_some_and(|kind| kind.is_file()) {
                self.add(folder, [entry.path().strip_prefix(folder)?.to_owned()]);
            }
        }
        Ok(())
    }

    /// Takes a file out again, if it was added.
    pub(crate) fn remove(&mut self, path: &Path) {
        self.0.remove(path);
    }

    /// Returns the total size in bytes of each file or subfolder directly in the bundle's `folder`.
    pub(crate) fn sizes_in(&self, folder: &Path) -> Result<BTreeMap<String, u64>> {
        let mut sizes = BTreeMap::new();
        for (path, source) in &self.0 {
            if let Some(name) = path.strip_prefix(folder).ok().and_then(|it| it.iter().next()) {
                *sizes.entry(name.to_string_lossy().into()).or_default() +=
                    source.metadata()?.len();
            }
        }
        Ok(sizes)
    }

    /// Stores the files in a component. The same files always give the same bytes.
    pub(crate) fn append_to(&self, component: &mut Vec<u8>) -> Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }

        let mut archive = tar::Builder::new(Vec::new());
        for (path, source) in &self.0 {
            let bytes = std::fs::read(source)
                .with_context(|| format!("can't read {}", source.display()))?;
            let mut header = tar::Header::new_gnu();
            header.set_mode(0o444);
            header.set_size(bytes.len() as u64);
            archive.append_data(&mut header, path, bytes.as_slice())?;
        }

        let data = archive.into_inner()?.into();
        CustomSection { name: FILES_SECTION.into(), data }.append_to(component);
        Ok(())
    }
}

/// The result of a language's build: the component, and the files that must still be added to it.
pub(crate) struct Built {
    pub(crate) component: Vec<u8>,
    pub(crate) files: Bundle,
    /// The size in bytes of each package's code, by name. Empty for compiled languages.
    pub(crate) package_sizes: BTreeMap<String, u64>,
}

impl Built {
    pub(crate) fn new(component: Vec<u8>, files: Bundle) -> Self {
        Self { component, files, package_sizes: BTreeMap::new() }
    }

    /// For compiled languages. Bundles only the project's folder `assets`, because the handler
    /// doesn't need its source files at run time.
    pub(crate) fn with_assets(component: Vec<u8>, project: &Project) -> Result<Self> {
        let mut files = Bundle::default();
        // List the project's files only if it has assets. Listing is slow if the project has build
        // output that Git doesn't ignore.
        if project.folder.join("assets").is_dir() {
            let own = project.own_files()?.into_iter();
            files.add(&project.folder, own.filter(|path| path.starts_with("assets")));
        }
        Ok(Self::new(component, files))
    }
}
