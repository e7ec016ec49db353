//! Builds a Go project that is a Google Cloud Run function (ADR 108). Such a project has no package
//! `main`, so the build generates a program that calls the function.

use std::fs;
use std::path::PathBuf;

use anyhow::{Result, ensure};

use super::packages::{Package, has_package, list, with_own_sdk};
use super::toolchain::{Changes, GOOGLE_PACKAGE, SDK_PACKAGE, Toolchain};

const FRAMEWORK_PACKAGE: &str = "github.com/GoogleCloudPlatform/functions-framework-go/functions";
const METADATA_PACKAGE: &str = "cloud.google.com/go/functions/metadata";

/// The folder of the generated program. It isn't on the disk: Go's flag `-overlay` makes it appear
/// inside the function's folder. It must be there, or the program couldn't import a function whose
/// package is below an `internal` folder.
const PROGRAM_FOLDER: &str = "pumphouse-main";

/// A Cloud Run function. Its package is directly in the project's folder.
pub(super) struct Function<'a> {
    package: &'a Package,
    /// The function's name. Empty if the user has named none. The program then calls the only
    /// function that the package registers with Google's framework.
    name: &'a str,
}

impl<'a> Function<'a> {
    /// Finds the project's function. Returns `None` if the project is an ordinary program instead.
    /// `own` has the packages in and below the project's folder.
    pub(super) fn find(
        go: &Toolchain,
        own: &'a [Package],
        entry: Option<&'a str>,
    ) -> Result<Option<Self>> {
        let package_in =
            |folder: &str| own.iter().find(|it| it.dir == Some(go.folder.join(folder)));
        let Some(package) = package_in("").filter(|it| it.name != "main") else { return Ok(None) };

        let is_function = match entry {
            Some(entry) => is_name(entry) && package_in(entry).is_none_or(|it| it.name != "main"),
            None => has_package(&list(go, &["-deps"])?, FRAMEWORK_PACKAGE),
        };
        Ok(is_function.then_some(Self { package, name: entry.unwrap_or_default() }))
    }

    /// Adds a program that calls the function to `changes`, and returns the program's folder.
    pub(super) fn add_program(
        &self,
        go: &Toolchain,
        packages: &[Package],
        changes: &mut Changes,
    ) -> Result<PathBuf> {
        let Self { package, name } = self;
        let framework = packages.iter().find(|it| it.import_path == FRAMEWORK_PACKAGE);
        let is_exported = package.read_files()?.iter().any(|(_, text)| exports(text, name));
        ensure!(
            is_exported || framework.is_some(),
            "entry point {name} is neither an exported function of the package `{}`, \
             nor a folder with a package `main`",
            package.name
        );

        let runtime = go.package_folder(GOOGLE_PACKAGE);
        let read = |path: &str| fs::read_to_string(runtime.join(path));
        let environment = "environment/environment.go";
        changes.insert(runtime.join(environment), read(environment)?.replace("ENTRY_POINT", name));
        if let Some(folder) = framework.and_then(|it| it.dir.as_ref()) {
            changes.insert(folder.join("functions.go"), read("functions/functions.go")?);
        }

        // To report where a panic happened, our SDK looks for the project's files in the stack
        // trace. It assumes that they are in its own parent folder. But this build puts the SDK
        // into Go's standard library, so patch the SDK to use the project's path.
        let errors = go.package_folder(SDK_PACKAGE).join("errors.go");
        let project = format!("`{}`", package.import_path);
        let text = fs::read_to_string(&errors)?.replace("path.Dir(library)", &project);
        changes.insert(errors, text);

        let (import_name, exported) =
            if is_exported { ("project", format!("project.{name}")) } else { ("_", "nil".into()) };
        let main = read("entry/main.go")?
            .replace("IMPORT_NAME", import_name)
            .replace("EXPORTED", &exported)
            .replace("IMPORT_PATH", &package.import_path);

        let program = go.folder.join(PROGRAM_FOLDER);
        changes.insert(program.join("main.go"), with_own_sdk(main, packages));
        if has_package(packages, METADATA_PACKAGE) {
            changes.insert(program.join("metadata.go"), read("entry/metadata.go")?);
        }
        Ok(program)
    }
}

/// Whether the entry point can be a function's name. Hyphens are allowed, because a function can be
/// registered under a name that isn't a Go identifier.
fn is_name(entry: &str) -> bool {
    entry.chars().all(|it| it.is_alphanumeric() || it == '_' || it == '-')
}

/// Whether a file exports a function or a variable with this name.
fn exports(source: &str, name: &str) -> bool {
    let declares = |line: &str| {
        let rest = line.strip_prefix("func ").or_else(|| line.strip_prefix("var "));
        rest.and_then(|rest| rest.trim_start().split([' ', '(', '=']).next()) == Some(name)
    };
    name.starts_with(char::is_uppercase) && source.lines().any(declares)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exported_declarations_are_found() {
        for (source, name, expected) in [
            ("package a\nfunc Hello(ctx context.Context) {}", "Hello", true),
            ("var Hello = traced(hello)", "Hello", true),
            ("func hello() {}", "hello", false),
            ("func HelloAgain() {}", "Hello", false),
            ("// func Hello() {}", "Hello", false),
            ("func (s server) Hello() {}", "Hello", false),
            ("func (s server) Hello() {}", "", false),
        ] {
            assert_eq!(exports(source, name), expected, "{source}");
        }
    }
}
