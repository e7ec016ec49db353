//! Shares the snapshots of the interpreters between projects.
//!
//! Each build makes a snapshot with different bytes, so a host can't reuse the compiled code of
//! another build. Compiling takes a minute for Python. To save that time, only the tests of
//! `pumphouse new` build from nothing. The tests of the documentation's pages copy the resulting
//! snapshots into their projects. A build still checks that a snapshot fits its project, and
//! replaces it otherwise.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::SystemTime;

use parking_lot::Mutex;

const WORK_FOLDER: &str = ".pumphouse";

pub(crate) static PYTHON: Snapshot =
    Snapshot::new(&["component.wasm", "snapshot.json", "libraries.json", "files/0"]);

/// TypeScript has the same snapshot.
pub(crate) static JAVASCRIPT: Snapshot = Snapshot::new(&[
    "component.wasm",
    "snapshot.json",
    "package-sizes.json",
    "files/.pumphouse/libraries.files",
    "files/.pumphouse/libraries.places",
]);

pub(crate) struct Snapshot {
    /// Its files and folders in a project's work folder.
    names: &'static [&'static str],
    /// Empty until a test has built it.
    contents: Mutex<Vec<SavedFile>>,
    first_deployment: OnceLock<()>,
}

struct SavedFile {
    name: PathBuf,
    bytes: Vec<u8>,
    /// The copy must keep this time, because a build compares it to decide whether the snapshot is
    /// current.
    modified: SystemTime,
}

impl Snapshot {
    const fn new(names: &'static [&'static str]) -> Self {
        Self { names, contents: Mutex::new(Vec::new()), first_deployment: OnceLock::new() }
    }

    /// Runs `build`, and keeps the snapshot that it leaves in `project`.
    pub(crate) fn create(&self, project: &Path, build: impl FnOnce()) {
        let mut contents = self.contents.lock();
        build();
        let work = project.join(WORK_FOLDER);
        *contents = self.names.iter().flat_map(|name| read_all(&work, Path::new(name))).collect();
    }

    /// Copies the snapshot into a project. Waits if another test is creating it, and copies nothing
    /// if no test has created it.
    pub(crate) fn copy_to(&self, project: &Path) {
        let contents = self.contents.lock();
        for SavedFile { name, bytes, modified } in contents.iter() {
            let path = project.join(WORK_FOLDER).join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            let mut file = File::create(path).unwrap();
            file.write_all(bytes).unwrap();
            file.set_modified(*modified).unwrap();
        }
    }

    /// Runs `deploy`. The first deployment compiles the snapshot. Later ones wait for it, and then
    /// find the compiled code in the cache that the tests' hosts share.
    pub(crate) fn deploy<T>(&self, deploy: impl Fn() -> T) -> T {
        let mut result = None;
        self.first_deployment.get_or_init(|| result = Some(deploy()));
        result.unwrap_or_else(deploy)
    }
}

/// Reads a file, or all files in a folder.
fn read_all(work: &Path, name: &Path) -> Vec<SavedFile> {
    let path = work.join(name);
    if path.is_dir() {
        let names = fs::read_dir(path).unwrap().map(|entry| name.join(entry.unwrap().file_name()));
        return names.flat_map(|name| read_all(work, &name)).collect();
    }

    let modified = fs::metadata(&path).unwrap().modified().unwrap();
    vec![SavedFile { name: name.to_owned(), bytes: fs::read(path).unwrap(), modified }]
}
