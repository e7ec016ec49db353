//! Adapts third-party Go packages that need a patch or a build tag to work in a handler.
//! `guests/go/libraries/README.md` describes the files `library.toml` that list these changes.

use anyhow::{Context, Result, ensure};
use toml_span::de_helpers::TableHelper;
use toml_span::{DeserError, Deserialize, Value};

use super::packages::{Package, has_package};
use super::toolchain::Changes;
use crate::guests::Files;

/// The packages to adapt, from all files named `library.toml`.
pub(super) struct Libraries(Vec<AdaptedPackage>);

struct AdaptedPackage {
    path: String,
    /// The newest version of the package's module that we have tested.
    tested: String,
    /// A build tag to set if the program imports this package.
    tag: Option<String>,
    patches: Vec<Patch>,
}

/// In each line that contains the text `after` and isn't a comment, adds `insert` directly behind
/// that text. A patch adds no lines, so the line numbers in stack traces stay correct.
struct Patch {
    after: String,
    insert: String,
    is_optional: bool,
    /// An import path. If set, the patch is needed only if the program also imports that package.
    needed_with: Option<String>,
}

impl Libraries {
    pub(super) fn parse(files: &Files) -> Result<Self> {
        let mut packages = Vec::new();
        for (path, text) in files {
            packages.extend(parse_file(text).with_context(|| format!("can't read {path}"))?);
        }
        Ok(Self(packages))
    }

    /// The build tags for a program that consists of these packages.
    pub(super) fn tags(&self, packages: &[Package]) -> impl Iterator<Item = &str> {
        let imported = self.0.iter().filter(|it| has_package(packages, &it.path));
        imported.filter_map(|it| it.tag.as_deref())
    }

    /// Returns the patched files, and a note if a version is newer than the tested one. Fails if a
    /// needed patch matches no line.
    pub(super) fn patch(&self, packages: &[Package]) -> Result<(Changes, Option<String>)> {
        let mut changes = Changes::new();
        let (mut problems, mut untested) = (Vec::new(), Vec::new());
        for AdaptedPackage { path, tested, patches, .. } in &self.0 {
            // Skip a package that Go can't find or download. `go build` reports that later.
            let package = packages.iter().find(|it| it.import_path == *path && it.dir.is_some());
            let Some(package) = package else { continue };
            let version = &package.module.version;

            for patch in patches {
                let fits = patch.apply(package, &mut changes)?;
                if !fits && patch.is_needed(packages) {
                    problems.push(format!(
                        "  {path} {version} needs a patch, but lacks `{}`; \
                         require {tested}, which we have tested",
                        patch.after
                    ));
                }
            }
            let is_newer = release(version) > release(tested);
            if is_newer && patches.iter().any(|patch| patch.is_needed(packages)) {
                untested.push(format!("{path} {version} (tested: {tested})"));
            }
        }

        let problems = problems.join("\n");
        ensure!(
            problems.is_empty(),
            "these packages wouldn't work correctly in a handler:\n{problems}"
        );
        let note = (!untested.is_empty()).then(|| {
            let versions = untested.join(", ");
            format!("the needed patches fit, but these versions are untested: {versions}")
        });
        Ok((changes, note))
    }
}

impl Patch {
    fn is_needed(&self, packages: &[Package]) -> bool {
        !self.is_optional && self.needed_with.as_ref().is_none_or(|it| has_package(packages, it))
    }

    /// Adds the patched files to `changes`. Returns whether the patch fits, which means that it has
    /// changed at least one line.
    fn apply(&self, package: &Package, changes: &mut Changes) -> Result<bool> {
        let mut fits = false;
        for (path, original) in package.read_files().context("can't read a dependency")? {
            let text = changes.get(&path).unwrap_or(&original);
            let patched: String = text.split_inclusive('\n').map(|it| self.change(it)).collect();
            if patched != *text {
                changes.insert(path, patched);
                fits = true;
            }
        }
        Ok(fits)
    }

    fn change(&self, line: &str) -> String {
        match line.split_once(&self.after) {
            Some((start, end)) if !start.trim_start().starts_with("//") => {
                [start, &self.after, &self.insert, end].concat()
            }
            _ => line.to_owned(),
        }
    }
}

/// The major, minor and patch numbers of a version. Ignores a suffix such as `-rc1`.
fn release(version: &str) -> Vec<u64> {
    let parts = version.trim_start_matches('v').split(['.', '-', '+']);
    parts.take(3).map_while(|part| part.parse().ok()).collect()
}

fn parse_file(text: &str) -> Result<Vec<AdaptedPackage>, DeserError> {
    let mut table = TableHelper::new(&mut toml_span::parse(text)?)?;
    let packages = table.required("packages")?;
    table.finalize(None)?;
    Ok(packages)
}

impl<'de> Deserialize<'de> for AdaptedPackage {
    fn deserialize(value: &mut Value<'de>) -> Result<Self, DeserError> {
        let mut table = TableHelper::new(value)?;
        let package = Self {
            path: table.required("path")?,
            tested: table.required("tested")?,
            tag: table.optional("tag"),
            patches: table.optional("patches").unwrap_or_default(),
        };
        table.finalize(None)?;
        Ok(package)
    }
}

impl<'de> Deserialize<'de> for Patch {
    fn deserialize(value: &mut Value<'de>) -> Result<Self, DeserError> {
        let mut table = TableHelper::new(value)?;
        let patch = Self {
            after: table.required("after")?,
            insert: table.required("insert")?,
            is_optional: table.optional("is_optional").unwrap_or_default(),
            needed_with: table.optional("needed_with"),
        };
        table.finalize(None)?;
        Ok(patch)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::guests::GO_LIBRARIES;

    const MAILER: &str = r#"
        [[packages]]
        path = "mailer"
        tested = "v1.9.0"
        patches = [
            { after = "func Send() {", insert = "check();" },
            { after = "func Fast() {", insert = "skip();", is_optional = true },
            { after = "func Dial() {", insert = "refuse();", needed_with = "cloud" },
        ]"#;

    /// Returns the patched code and the note. The program also imports the package `other`.
    fn patch(version: &str, code: &str, other: &str) -> Result<(String, Option<String>)> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("a.go"), code).unwrap();
        let mailer = json!({
            "ImportPath": "mailer", "Module": { "Version": version },
            "Dir": folder.path(), "GoFiles": ["a.go"],
        });
        let packages: Vec<Package> = from_value(json!([mailer, { "ImportPath": other }])).unwrap();

        let (changes, note) = Libraries::parse(&[("mailer", MAILER)]).unwrap().patch(&packages)?;
        Ok((changes.into_values().collect(), note))
    }

    #[test]
    fn a_needed_patch_that_does_not_fit_fails_the_build() {
        let error = patch("v2.0.0", "// func Send() {\nfunc Post() {}", "os").unwrap_err();
        let problem = "mailer v2.0.0 needs a patch, but lacks `func Send() {`; require v1.9.0";
        assert!(error.to_string().contains(problem), "{error}");

        let error = patch("v1.9.0", "func Send() {}", "cloud").unwrap_err();
        assert!(error.to_string().contains("lacks `func Dial() {`"), "{error}");
    }

    #[test]
    fn a_newer_version_that_fits_only_gets_a_note() {
        let code = "func Send() {}\nfunc Dial() {}\n";
        let patched = "func Send() {check();}\nfunc Dial() {refuse();}\n";
        assert_eq!(patch("v1.9.0", code, "os").unwrap(), (patched.to_owned(), None));

        let (_, note) = patch("v1.10.0", "func Send() {}", "os").unwrap();
        assert!(note.unwrap().ends_with("untested: mailer v1.10.0 (tested: v1.9.0)"));
    }

    #[test]
    fn our_folders_are_valid_and_their_patches_keep_lines_in_place() {
        let Libraries(packages) = Libraries::parse(GO_LIBRARIES).unwrap();
        assert!(!packages.is_empty());
        assert!(packages.iter().all(|it| release(&it.tested).len() == 3));
        assert!(packages.iter().flat_map(|it| &it.patches).all(|it| !it.insert.contains('\n')));
    }
}
