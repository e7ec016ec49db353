//! Writes a project's copy of the SDK. No registry has the SDKs, so they are part of this program.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, Result, ensure};
use ignore::WalkBuilder;
use pumphouse_contract::text;

use crate::file::{NEW_FILE_MODE, replace};
use crate::guests::{C_SDK, Files, GO_SDK, JAVASCRIPT_SDK, PYTHON_SDK, RUST_SDK};
use crate::project::{Language, Project};

/// The import path of Go's SDK as it is written in `guests/go`. A project's copy gets a path in the
/// project's own module instead.
const GO_IMPORT_IN_SOURCE: &str = "\"orders/pumphouse\"";

/// The copy of the SDK that [`write_sdk`] has written.
#[derive(Debug)]
pub struct SdkCopy {
    /// Its absolute path.
    pub folder: PathBuf,
    /// Whether it replaced an earlier copy.
    pub is_update: bool,
    /// A sentence that tells the user how the project's code gets the SDK.
    pub usage: String,
    /// Source files in the folder that aren't part of this SDK, and were left alone. Their paths
    /// are relative to `folder`.
    pub other_files: Vec<PathBuf>,
}

struct Sdk {
    /// The name of its folder in a project.
    folder: &'static str,
    files: &'static Files,
    /// One of its files, and a text in that file that code which only uses the SDK doesn't have.
    /// They tell a copy of the SDK from a user's folder with the same name.
    signature: (&'static str, &'static str),
}

impl Sdk {
    fn of(language: Language) -> Self {
        let (folder, files, signature) = match language {
            Language::Go => ("pumphouse", GO_SDK, ("abi.go", "pumphouse:handler/")),
            Language::Python => ("pumphouse", PYTHON_SDK, ("__init__.py", "class Unacceptable(")),
            Language::Rust => ("sdk", RUST_SDK, ("Cargo.toml", "\nname = \"pumphouse-sdk\"\n")),
            Language::C => ("sdk", C_SDK, ("pumphouse_abi.c", "pumphouse:handler/")),
            Language::JavaScript => ("pumphouse", JAVASCRIPT_SDK, ("package.json", "\"#host\"")),
        };
        Self { folder, files, signature }
    }

    fn is_in(&self, folder: &Path) -> bool {
        let (file, part) = self.signature;
        // Git on Windows may have changed the line endings.
        let text = fs::read_to_string(folder.join(file));
        text.is_ok_and(|text| text.replace('\r', "").contains(part))
    }

    fn write_to(&self, folder: &Path, go_import: &str) -> io::Result<()> {
        for (path, text) in self.files {
            let text = text.replace(GO_IMPORT_IN_SOURCE, go_import);
            replace(&folder.join(path), text.as_bytes(), NEW_FILE_MODE)?;
        }
        Ok(())
    }

    /// Fails if the folder contains a link, because writing could follow it out of the project.
    fn find_other_files(&self, folder: &Path) -> Result<Vec<PathBuf>> {
        let mut others = Vec::new();
        for entry in WalkBuilder::new(folder).standard_filters(false).build() {
            let path = entry?.into_path();
            ensure!(!path.is_symlink(), "{} is a symbolic link; remove it", path.display());

            let path = path.strip_prefix(folder)?;
            let own_paths = || self.files.iter().map(|(own, _)| Path::new(own));
            let is_source = own_paths().any(|own| own.extension() == path.extension());
            if is_source && own_paths().all(|own| own != path) {
                others.push(path.to_owned());
            }
        }
        others.sort();
        Ok(others)
    }
}

/// Writes the SDK into the project in this folder, or updates the project's copy. In Go, the copy
/// is next to `go.mod`, which may be in a parent folder.
///
/// # Errors
/// A text for the user, if the folder has no project, or if something else has the name of the
/// SDK's folder. Nothing is written in those cases.
pub fn write_sdk(project: &Path) -> Result<SdkCopy> {
    let project = Project::open(project, None)?;
    let sdk = Sdk::of(project.language);
    ensure!(
        !project.folder.ancestors().any(|folder| folder.ends_with(sdk.folder) && sdk.is_in(folder)),
        "this folder is part of the SDK; run the command in the project's folder"
    );
    let folder = project.source_folder().join(sdk.folder);

    let is_update = folder.symlink_metadata().is_ok();
    let mut other_files = Vec::new();
    if is_update {
        let name = folder.display();
        ensure!(sdk.is_in(&folder), "{name} exists, and isn't the SDK; rename or remove it");
        other_files = sdk.find_other_files(&folder)?;
    }

    let mut go_import = GO_IMPORT_IN_SOURCE.to_owned();
    let usage = match project.language {
        Language::Go => {
            go_import = format!("\"{}/{}\"", read_go_module(&project)?, sdk.folder);
            format!("import it as {go_import}")
        }
        Language::Rust => r#"add `pumphouse-sdk = { path = "sdk" }` to your dependencies"#.into(),
        Language::C => r#"include it as "pumphouse.h""#.into(),
        Language::Python => "your editor and unit tests can use it".into(),
        Language::JavaScript => "for unit tests, run `npm install --save-dev ./pumphouse`".into(),
    };

    let written = sdk.write_to(&folder, &go_import);
    if written.is_err() && !is_update {
        // The next attempt could mistake an incomplete copy for a folder of the user's.
        let _ = fs::remove_dir_all(&folder);
    }
    written.with_context(|| format!("can't write the SDK to {}", folder.display()))?;
    Ok(SdkCopy { folder, is_update, usage, other_files })
}

/// Returns the path of the project's module. This needs no Go, so `pumphouse new` works without it.
fn read_go_module(project: &Project) -> Result<String> {
    let file = project.source_folder().join("go.mod");
    let text = text::read_file(&file).with_context(|| {
        format!("can't read {}; create it with `go mod init NAME`", file.display())
    })?;

    let code = text.lines().filter_map(|line| line.split("//").next());
    let mut words =
        code.flat_map(|line| line.split([' ', '\t', '('])).filter(|word| !word.is_empty());
    let path = words.find(|word| *word == "module").and_then(|_| words.next());
    let path = path.with_context(|| format!("{} has no line `module NAME`", file.display()))?;
    Ok(path.trim_matches(['"', '`']).to_owned())
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    fn project(files: &[(&str, &str)]) -> TempDir {
        let folder = tempfile::tempdir().unwrap();
        for (path, text) in files {
            replace(&folder.path().join(path), text.as_bytes(), NEW_FILE_MODE).unwrap();
        }
        folder
    }

    #[test]
    fn go_gets_the_sdk_at_the_root_of_its_module_and_with_its_path() {
        let go_mod = "// The module for orders.\nmodule \"example.com/shop\" // v1\n\ngo 1.24\n";
        let project = project(&[("go.mod", go_mod), ("cmd/mail/main.go", "")]);

        let copy = write_sdk(&project.path().join("cmd/mail")).unwrap();
        assert_eq!(copy.usage, r#"import it as "example.com/shop/pumphouse""#);
        let driver = fs::read_to_string(project.path().join("pumphouse/sqldriver/driver.go"));
        assert!(driver.unwrap().contains("\t\"example.com/shop/pumphouse\"\n"));
    }

    #[test]
    fn an_update_replaces_the_sdk_and_keeps_other_files() {
        for (marker, ending) in [
            ("go.mod", "go"),
            ("requirements.txt", "py"),
            ("Cargo.toml", "rs"),
            ("a.c", "c"),
            ("package.json", "js"),
        ] {
            let project = project(&[(marker, "module shop")]);
            let first = write_sdk(project.path()).unwrap();
            let sdk = Sdk::of(Project::open(project.path(), None).unwrap().language);
            let main_file = first.folder.join(sdk.signature.0);
            let current = fs::read_to_string(&main_file).unwrap();

            let own = PathBuf::from(format!("own.{ending}"));
            fs::write(first.folder.join(&own), "").unwrap();
            fs::write(&main_file, format!("{current}// changed")).unwrap();
            let second = write_sdk(project.path()).unwrap();

            assert!(!first.is_update && second.is_update, "{marker}");
            assert_eq!(fs::read_to_string(&main_file).unwrap(), current);
            assert!(first.folder.join(&own).exists());
            assert_eq!(second.other_files, [own]);

            let inside = write_sdk(&first.folder).unwrap_err().to_string();
            assert!(inside.contains("is part of the SDK"), "{marker}: {inside}");
        }
    }

    #[test]
    fn nothing_is_written_over_other_code_or_through_a_link() {
        let error = |project: &TempDir| write_sdk(project.path()).unwrap_err().to_string();

        let manifest = "[package]\nname = \"shop-sdk\"\n[dependencies]\npumphouse-sdk = {}\n";
        let own_crate = project(&[("Cargo.toml", ""), ("sdk/Cargo.toml", manifest)]);
        assert!(error(&own_crate).contains("isn't the SDK"));
        assert!(!own_crate.path().join("sdk/src").exists());

        let own_package =
            project(&[("go.mod", "module shop"), ("pumphouse/pumphouse.go", "package pumphouse")]);
        assert!(error(&own_package).contains("isn't the SDK"));

        let manifest = manifest.replace("shop-sdk", "pumphouse-sdk");
        let linked = project(&[("Cargo.toml", ""), ("sdk/Cargo.toml", &manifest)]);
        std::os::unix::fs::symlink(own_crate.path(), linked.path().join("sdk/src")).unwrap();
        assert!(error(&linked).contains("is a symbolic link"));
        assert!(!own_crate.path().join("lib.rs").exists());

        let without_module = project(&[("main.go", "")]);
        assert!(error(&without_module).contains("go mod init"));
        assert!(!without_module.path().join("pumphouse").exists());
    }
}
