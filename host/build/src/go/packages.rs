//! Asks `go list` about a project's packages.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use anyhow::{Context, Result, anyhow, bail};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::toolchain::{SDK_PACKAGE, Toolchain};
use crate::tool;

const FIELDS: &str = "-json=ImportPath,Name,Dir,Module,GoFiles,CgoFiles,Imports,Deps,Error";

/// If an import fails because of packages that it depends on, the error names at most this many of
/// them.
const MAX_CAUSES: usize = 3;

pub(super) const BROKER_ADVICE: &str = "instead of a client for Kafka, AMQP or SQS, receive \
                                        through a subscription, and send with `pumphouse.Publish`";

const NO_MAIN: &str = "the project has no package `main`; for a Cloud Run function, build in its \
                       folder, and use --entry with its name";

/// If a package that doesn't compile has one of these in its path, it is probably a client for a
/// message broker. The error then includes `BROKER_ADVICE`.
const BROKER_CLIENTS: [&str; 3] = ["kafka", "sarama", "amqp"];

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Package {
    pub(super) import_path: String,
    pub(super) name: String,
    /// Missing if Go can't find or download the package.
    pub(super) dir: Option<PathBuf>,
    pub(super) module: Module,
    go_files: Vec<String>,
    cgo_files: Vec<String>,
    imports: Vec<String>,
    /// Includes indirect imports.
    deps: Vec<String>,
    error: Option<IgnoredAny>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Module {
    pub(super) version: String,
    /// Whether it is the project's, and not a dependency.
    main: bool,
}

impl Package {
    /// Returns the path and the text of each file.
    pub(super) fn read_files(&self) -> io::Result<Vec<(PathBuf, String)>> {
        let mut files = Vec::new();
        let Some(folder) = &self.dir else { return Ok(files) };
        for name in &self.go_files {
            let path = folder.join(name);
            let text = fs::read_to_string(&path)?;
            files.push((path, text));
        }
        Ok(files)
    }

    /// Whether this is the project's copy of our SDK, from `pumphouse new` or `pumphouse sdk`.
    fn is_sdk(&self) -> bool {
        self.name == "pumphouse" && self.go_files.iter().any(|name| name == "abi.go")
    }

    /// Whether this is a version of logrus that can't compile for WASI. Early versions import
    /// `ssh/terminal`, which supports WASI only if it is new enough to use `x/term`.
    pub(super) fn is_logrus_with_old_terminal(&self) -> bool {
        let needs = |path: &str| self.deps.iter().any(|it| it == path);
        self.import_path == "github.com/sirupsen/logrus"
            && needs("golang.org/x/crypto/ssh/terminal")
            && !needs("golang.org/x/term")
    }
}

/// Runs `go list`. Packages with errors are listed too.
pub(super) fn list(go: &Toolchain, arguments: &[&str]) -> Result<Vec<Package>> {
    run_list(&mut go.command("list"), arguments)
}

pub(super) fn list_with_cgo(go: &Toolchain) -> Result<Vec<Package>> {
    run_list(go.command("list").env("CGO_ENABLED", "1"), &["-deps"])
}

fn run_list(list: &mut Command, arguments: &[&str]) -> Result<Vec<Package>> {
    let printed = tool::run(list.args(["-e", FIELDS]).args(arguments))?;
    let packages = serde_json::Deserializer::from_str(&printed).into_iter();
    packages.collect::<Result<_, _>>().context("can't read the output of `go list`")
}

pub(super) fn has_package(packages: &[Package], path: &str) -> bool {
    packages.iter().any(|package| package.import_path == path)
}

/// Changes the text of a Go file to import the project's copy of our SDK, if the project has one.
/// Otherwise, the program would contain both that copy and the one that we add to Go's standard
/// library, and their WebAssembly exports would collide.
pub(super) fn with_own_sdk(text: String, packages: &[Package]) -> String {
    match packages.iter().find(|package| package.is_sdk()) {
        Some(sdk) => text.replace(SDK_PACKAGE, &sdk.import_path),
        None => text,
    }
}

/// Returns the code of the project's own packages, as one text.
pub(super) fn own_sources(packages: &[Package]) -> io::Result<String> {
    let mut sources = String::new();
    for package in packages.iter().filter(|package| package.module.main) {
        sources.extend(package.read_files()?.into_iter().map(|(_, text)| text));
    }
    Ok(sources)
}

/// Returns the folder of the package `main` to build.
pub(super) fn find_main(
    packages: &[Package],
    folder: &Path,
    entry: Option<&str>,
) -> Result<PathBuf> {
    let mains = packages.iter().filter(|package| package.name == "main");
    let mains = mains.filter_map(|package| package.dir.as_ref()?.strip_prefix(folder).ok());
    Ok(folder.join(choose_main(&mains.collect::<Vec<_>>(), entry)?))
}

/// Chooses among the folders with a package `main`: the one that `entry` names, or else the
/// project's folder, or else the only one. The paths are relative, so the project's folder is the
/// empty path.
fn choose_main<'a>(mains: &[&'a Path], entry: Option<&str>) -> Result<&'a Path> {
    let wanted = Path::new(entry.unwrap_or_default());
    let wanted = wanted.strip_prefix(".").unwrap_or(wanted);
    if let Some(main) = mains.iter().find(|main| **main == wanted) {
        return Ok(main);
    }

    let names = mains.iter().map(|main| main.to_str().filter(|it| !it.is_empty()).unwrap_or("."));
    let choices = names.collect::<Vec<_>>().join(" or ");
    match (mains, entry) {
        ([], _) => bail!(NO_MAIN),
        (_, Some(entry)) => {
            bail!("entry point {entry} isn't a folder with a package `main`; use {choices}")
        }
        ([only], None) => Ok(only),
        (_, None) => bail!("the project has several programs; use --entry with {choices}"),
    }
}

/// Names the project's imports that don't compile. Go's own errors name only the failing package,
/// which is often an indirect dependency that the user doesn't know. They also don't mention cgo.
///
/// `compiled` comes from `go list -export`, and `with_cgo` from a `go list` that allows cgo.
pub(super) fn explain(compiled: &[Package], with_cgo: &[Package]) -> Option<anyhow::Error> {
    let uses_cgo = |package: &Package| {
        with_cgo.iter().any(|it| it.import_path == package.import_path && !it.cgo_files.is_empty())
    };
    // Blame one of the project's own packages only if it uses cgo. For other errors in the
    // project's code, Go's own message is more useful.
    let is_blamed = |package: &&Package| !package.module.main || uses_cgo(package);
    let failed = compiled.iter().filter(|package| package.error.is_some() && package.dir.is_some());
    let failed: Vec<_> = failed.filter(is_blamed).collect();

    let own = compiled.iter().filter(|package| package.module.main);
    let own: BTreeSet<_> = own.flat_map(|it| it.imports.iter().chain([&it.import_path])).collect();

    let mut problems = Vec::new();
    for import in compiled.iter().filter(is_blamed).filter(|it| own.contains(&it.import_path)) {
        let name = &import.import_path;
        let causes = failed.iter().filter(|it| import.deps.contains(&it.import_path));
        let causes: Vec<_> = causes.take(MAX_CAUSES).map(|it| it.import_path.as_str()).collect();

        if !causes.is_empty() {
            problems.push(format!("{name} (needs {})", causes.join(", ")));
        } else if import.error.is_some() && uses_cgo(import) {
            problems.push(format!("{name} (uses cgo)"));
        } else if import.error.is_some() && import.dir.is_some() {
            problems.push(name.clone());
        }
    }

    let mut problems = problems.join(", ");
    if BROKER_CLIENTS.iter().any(|client| problems.contains(client)) {
        problems = format!("{problems}; {BROKER_ADVICE}");
    }
    (!problems.is_empty()).then(|| {
        anyhow!("these packages don't compile for WASI; update, replace or remove them: {problems}")
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn the_program_is_the_named_one_or_the_folders_or_the_only_one() {
        for (mains, entry, expected) in [
            (&["", "cmd/a"][..], None, ""),
            (&["", "cmd/a"], Some("."), ""),
            (&["", "cmd/a"], Some("./cmd/a/"), "cmd/a"),
            (&["cmd/a"], None, "cmd/a"),
            (&[], None, NO_MAIN),
            (&["a", "b"], None, "the project has several programs; use --entry with a or b"),
            (
                &["", "a"],
                Some("bootstrap"),
                "entry point bootstrap isn't a folder with a package `main`; use . or a",
            ),
        ] {
            let mains: Vec<_> = mains.iter().map(Path::new).collect();
            let chosen = choose_main(&mains, entry).map(|path| path.display().to_string());
            assert_eq!(chosen.unwrap_or_else(|error| error.to_string()), expected);
        }
    }

    #[test]
    fn logrus_is_recognized_only_if_it_cannot_compile() {
        let (logrus, terminal) = ("github.com/sirupsen/logrus", "golang.org/x/crypto/ssh/terminal");
        for (path, deps, expected) in [
            (logrus, &[terminal][..], true),
            (logrus, &[terminal, "golang.org/x/term"], false),
            (logrus, &["os"], false),
            ("orders", &[terminal], false),
        ] {
            let package: Package = from_value(json!({ "ImportPath": path, "Deps": deps })).unwrap();
            assert_eq!(package.is_logrus_with_old_terminal(), expected, "{path} {deps:?}");
        }
    }

    #[test]
    fn all_imports_that_do_not_compile_are_named_and_no_others() {
        let packages = |list: Value| from_value::<Vec<Package>>(list).unwrap();
        let compiled = packages(json!([
            { "ImportPath": "agent/unix", "Dir": "/", "Error": {} },
            { "ImportPath": "agent", "Dir": "/", "Deps": ["agent/unix"] },
            { "ImportPath": "kafka", "Dir": "/", "Error": {} },
            { "ImportPath": "terminal", "Dir": "/", "Error": {} },
            { "ImportPath": "optional-cgo", "Dir": "/" },
            { "ImportPath": "not-downloaded", "Error": {} },
            {
                "ImportPath": "orders", "Dir": "/", "Module": { "Main": true }, "Error": {},
                "Imports": ["agent", "kafka", "terminal", "optional-cgo", "not-downloaded"],
            },
        ]));
        let with_cgo = packages(json!([
            { "ImportPath": "kafka", "CgoFiles": ["c.go"] },
            { "ImportPath": "optional-cgo", "CgoFiles": ["c.go"] },
        ]));

        let error = explain(&compiled, &with_cgo).unwrap().to_string();
        let names = "agent (needs agent/unix), kafka (uses cgo), terminal";
        assert!(error.ends_with(&format!(": {names}; {BROKER_ADVICE}")), "{error}");
        let error = explain(&compiled[3..], &with_cgo).unwrap().to_string();
        assert!(error.ends_with(": terminal"), "{error}");
        assert!(explain(&compiled[4..], &with_cgo).is_none());
    }
}
