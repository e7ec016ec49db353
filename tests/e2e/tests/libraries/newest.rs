//! Copies a project, and updates its direct dependencies to their newest releases.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use pumphouse_e2e::{BUILD_TIMEOUT, copy_folder, root, run_within};
use tempfile::TempDir;

use crate::list::Language;
use crate::versions::{self, Versions};

/// Lock files, and the results of earlier builds.
const NOT_COPIED: [&str; 6] =
    [".pumphouse", "Cargo.lock", "__pycache__", "node_modules", "package-lock.json", "target"];

/// How a project's files refer to the repository.
const PATH_TO_ROOT: &str = "../../../..";

/// A temporary copy of a project, with the newest dependencies. It prints the changed versions when
/// it is dropped, so they also appear after a failure.
pub(crate) struct UpdatedCopy<'a> {
    language: &'a Language,
    name: &'a str,
    parent: TempDir,
}

impl<'a> UpdatedCopy<'a> {
    pub(crate) fn create(language: &'a Language, name: &'a str) -> Self {
        let (original, parent) = (language.path(name), TempDir::new().expect("a folder"));
        let folder = parent.path().join(name);
        copy_folder(&original, &folder, &NOT_COPIED);

        let pins = versions::pinned(language, &original);
        let latest = pins.keys().map(|package| format!("{package}@latest"));
        match language.folder {
            "python" => {
                edit_lines(&folder.join("requirements.txt"), |line| line.replace("==", ">="))
            }
            "javascript" => {
                let options = ["install", "--package-lock-only", "--save-exact", "--no-audit"];
                run(Command::new("npm").args(options).args(latest), &folder);
            }
            "go" => {
                edit_lines(&folder.join("go.mod"), with_absolute_path);
                run(Command::new("go").args(["get", "./..."]).args(latest), &folder);
            }
            _ => {
                let manifest = folder.join("Cargo.toml");
                edit_lines(&manifest, |line| with_newer_versions(&with_absolute_path(line)));
                run(Command::new("cargo").arg("generate-lockfile"), &folder);
            }
        }
        Self { language, name, parent }
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.parent.path().join(self.name)
    }

    fn new_versions(&self, old: &Versions) -> Versions {
        if self.language.folder != "python" {
            return versions::pinned(self.language, &self.path());
        }
        // Python's build chooses the versions, and has no lock file.
        let pin =
            |package: &String| Some((package.clone(), installed_version(&self.path(), package)?));
        old.keys().filter_map(pin).collect()
    }
}

impl Drop for UpdatedCopy<'_> {
    fn drop(&mut self) {
        let old = versions::pinned(self.language, &self.language.path(self.name));
        let project = format!("{}::{}", self.language.folder, self.name);
        for (package, new) in self.new_versions(&old) {
            if let Some(old) = old.get(&package).filter(|old| **old != new) {
                let _ = writeln!(io::stderr(), "{project} has {package} {new} instead of {old}");
            }
        }
    }
}

/// The version of a Python package that the build has installed. It comes from a folder's name,
/// such as `python_dotenv-1.2.4.dist-info` for `python-dotenv[cli]`.
fn installed_version(project: &Path, package: &str) -> Option<String> {
    let prefix = package.split('[').next()?.to_lowercase().replace('-', "_") + "-";
    fs::read_dir(project.join(".pumphouse/files/0")).ok()?.flatten().find_map(|entry| {
        let name = entry.file_name().to_string_lossy().to_lowercase();
        Some(name.strip_prefix(&prefix)?.strip_suffix(".dist-info")?.to_owned())
    })
}

fn edit_lines(path: &Path, edit: impl Fn(&str) -> String) {
    let text = fs::read_to_string(path).expect("a list of dependencies");
    let edited: String = text.lines().map(|line| edit(line) + "\n").collect();
    fs::write(path, edited).expect("a written file");
}

fn with_absolute_path(line: &str) -> String {
    line.replace(PATH_TO_ROOT, &root().display().to_string())
}

/// Turns `version = "0.6.8"` into `version = ">=0.6.8"`.
fn with_newer_versions(line: &str) -> String {
    line.replace("version = \"", "version = \">=")
}

fn run(command: &mut Command, folder: &Path) {
    let output = run_within(BUILD_TIMEOUT, command.current_dir(folder), "");
    assert!(output.code == 0, "{output:#?}");
}
