//! Builds projects in Go.
//!
//! Go's target for WASI has no network. So the build overlays a few files of the standard library,
//! which make `net/http` and `net` call the host (ADRs 41 and 103). A Lambda function also gets a
//! runtime, and a file that starts it (ADR 73). Neither Go's installation nor the project is
//! changed.

mod packages;
mod split;

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use self::packages::{BROKER_ADVICE, Package, find_main, list, own_sources};
use self::split::split_large_functions;
use crate::bundle::Built;
use crate::guests::{GO_LAMBDA, GO_OVERLAY, GO_SDK};
use crate::project::Project;
use crate::tool;
use crate::wrap::wrap_module;

/// Files of the standard library that the overlay needs changed, with a text and its replacement.
const PATCHES: [(&str, &str, &str); 3] = [
    ("runtime/lock_wasip1.go", "func beforeIdle(", "func _("),
    ("net/tcpsock.go", "ipEmptyString(a.IP)", "hostOfIP(a.IP)"),
    ("crypto/x509/root.go", "= loadSystemRoots()", "= loadHostRoots()"),
];

/// Our packages in the standard library. Go initializes packages in the order of their paths.
const LAMBDA_PACKAGE: &str = "0pumphouse/lambda";
const SDK_PACKAGE: &str = "0pumphouse/sdk";

/// Starts `main`, so it must follow the project's `init` functions. They run in the order of their
/// files' names.
const ENTRY_FILE: &str = "zzzz_pumphouse.go";

/// The text in the entry file that becomes the name of the function's trigger.
const TRIGGER_PLACEHOLDER: &str = "TRIGGER";

const AWS_LAMBDA_PACKAGE: &str = "github.com/aws/aws-lambda-go/lambda";

/// The build tags that a program gets if it imports a package.
const TAGS: [(&str, &str); 4] = [
    // `net/rpc` makes the linker keep every method of every type.
    (AWS_LAMBDA_PACKAGE, "lambda.norpc"),
    // Before 1.9.4, it compiles only for systems that it knows. This one has no terminal either.
    ("github.com/sirupsen/logrus", "nacl"),
    // Version 1.10 also compiles only for systems that it knows.
    ("github.com/lib/pq", "nacl"),
    // It loads the `TimeZone` of its connection string.
    ("gorm.io/driver/postgres", "timetzdata"),
];

pub(crate) fn build(project: &Project) -> Result<Built> {
    let scratch = tempfile::tempdir().context("can't create a temporary folder")?;
    let root = scratch.path().join("go");
    create_root(project, &root)?;

    let main = find_main(go(&project.folder, &root), &project.folder, project.entry.as_deref())?;
    let packages = list(go(&main, &root), &["-deps"])?;
    let tags = tags_flag(go(&main, &root), &packages)?;
    // Without `-trimpath`, Go's cache would miss, and each component would be different.
    let flags = ["-buildmode=c-shared", "-trimpath", &tags];

    let module = scratch.path().join("module.wasm");
    let mut build = go(&main, &root);
    build.arg("build").args(flags).arg("-o").arg(&module);
    if has_package(&packages, AWS_LAMBDA_PACKAGE) {
        let overlay = write_lambda_overlay(&root, &main, &packages);
        build.arg("-overlay").arg(overlay.context("can't add the runtime for Lambda")?);
    }
    tool::run(&mut build).map_err(|error| explain(&main, &root, &flags).unwrap_or(error))?;

    let module = split_large_functions(&fs::read(module)?).context("can't read Go's output")?;
    let component = wrap_module(&module).with_context(not_a_handler)?;
    Built::with_assets(component, project)
}

fn not_a_handler() -> String {
    format!(
        "the program isn't a handler; it must call `pumphouse.Handle` or `lambda.Start`, \
         or --entry must name one that does; {BROKER_ADVICE}"
    )
}

fn go(folder: &Path, root: &Path) -> Command {
    let mut go = Command::new(root.join("bin/go"));
    go.env("GOROOT", root).env("GOTOOLCHAIN", "local").current_dir(folder);
    // Go prefers this spelling of the folder, and the user's may contain links.
    go.env("PWD", folder);
    go.env("GOOS", "wasip1").env("GOARCH", "wasm").env("CGO_ENABLED", "0");
    // Go would store another index of the standard library for each temporary root.
    go.env("GODEBUG", "goindex=0");
    go
}

fn has_package(packages: &[Package], path: &str) -> bool {
    packages.iter().any(|package| package.import_path == path)
}

/// Repeats the tags from the user's `GOFLAGS`, which the flag replaces.
fn tags_flag(mut go: Command, packages: &[Package]) -> Result<String> {
    let format = r#"{{join context.BuildTags " "}}"#;
    let users = tool::run(go.args(["list", "-e", "-find", "-f", format]))?;
    let ours = TAGS.iter().filter(|(path, _)| has_package(packages, path)).map(|(_, tag)| *tag);
    let mut tags: Vec<_> = users.split_whitespace().chain(ours).collect();
    // This tag changes other libraries too, so only programs that can't compile without it get it.
    if packages.iter().any(Package::is_logrus_with_old_terminal) {
        tags.push("appengine");
    }
    Ok(format!("-tags={}", tags.join(",")))
}

/// Returns a file for `go build -overlay`, which adds the entry file to the package `main`.
fn write_lambda_overlay(root: &Path, main: &Path, packages: &[Package]) -> io::Result<PathBuf> {
    let entry = root.join("src").join(LAMBDA_PACKAGE).join("entry/main.go");
    let trigger = expected_trigger(&own_sources(packages)?).unwrap_or_default();
    let mut text = fs::read_to_string(&entry)?.replace(TRIGGER_PLACEHOLDER, trigger);
    // Two copies of the library would export the same functions.
    if let Some(sdk) = packages.iter().find(|package| package.is_sdk()) {
        text = text.replace(SDK_PACKAGE, &sdk.import_path);
    }
    fs::write(&entry, text)?;

    let overlay = root.with_file_name("overlay.json");
    let added = main.join(ENTRY_FILE);
    let json = json!({ "Replace": { added.to_string_lossy(): entry.to_string_lossy() } });
    fs::write(&overlay, json.to_string())?;
    Ok(overlay)
}

/// The `lambda_trigger` that a program needs, if its code names only one of the two events.
fn expected_trigger(sources: &str) -> Option<&'static str> {
    match (sources.contains("events.SQSEvent"), sources.contains("events.SNSEvent")) {
        (true, false) => Some("sqs"),
        (false, true) => Some("sns"),
        _ => None,
    }
}

/// Creates an installation of Go that consists of the overlay, and of links to the project's Go.
fn create_root(project: &Project, root: &Path) -> Result<()> {
    let real = tool::run(Command::new("go").args(["env", "GOROOT"]).current_dir(&project.folder))?;
    symlink(real.trim(), root)?;

    for (file, old, new) in PATCHES {
        let path = Path::new("src").join(file);
        let text = fs::read_to_string(root.join(&path)).unwrap_or_default();
        ensure!(text.contains(old), "this version of Go isn't supported; use Go 1.26");
        replace_file(root, &path, &text.replace(old, new))
            .with_context(|| format!("can't write {file} into {}", root.display()))?;
    }

    let folders = [("", GO_OVERLAY), (LAMBDA_PACKAGE, GO_LAMBDA), (SDK_PACKAGE, GO_SDK)];
    for (folder, files) in folders {
        for (path, text) in files {
            replace_file(root, &Path::new("src").join(folder).join(path), text)
                .with_context(|| format!("can't write {path} into {}", root.display()))?;
        }
    }
    Ok(())
}

/// Writes a file in a tree of links, without changing anything that they lead to.
fn replace_file(root: &Path, path: &Path, text: &str) -> io::Result<()> {
    let mut at = root.to_owned();
    for name in path {
        make_own_folder(&at)?;
        at.push(name);
    }

    if at.is_symlink() {
        fs::remove_file(&at)?;
    }
    fs::write(at, text)
}

/// Creates a folder. If a link to one is in its place, it gets a link to each entry of that.
fn make_own_folder(path: &Path) -> io::Result<()> {
    if !path.is_symlink() {
        return fs::create_dir_all(path);
    }

    let real = fs::read_link(path)?;
    fs::remove_file(path)?;
    fs::create_dir(path)?;
    for entry in fs::read_dir(real)? {
        let entry = entry?;
        symlink(entry.path(), path.join(entry.file_name()))?;
    }
    Ok(())
}

/// Finds the packages that a failed build should be blamed on.
fn explain(main: &Path, root: &Path, flags: &[&str]) -> Option<anyhow::Error> {
    // With `-export`, Go compiles every package that it can, and records each failure.
    let compiled = list(go(main, root), &[&["-deps", "-export"], flags].concat()).ok()?;

    let mut with_cgo = go(main, root);
    with_cgo.env("CGO_ENABLED", "1");
    packages::explain(&compiled, &list(with_cgo, &["-deps"]).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_real_installation_is_not_changed() {
        let folder = tempfile::tempdir().unwrap();
        let (real, root) = (folder.path().join("real"), folder.path().join("root"));
        fs::create_dir_all(real.join("src")).unwrap();
        for name in ["src/kept.go", "src/replaced.go"] {
            fs::write(real.join(name), "real").unwrap();
        }
        symlink(&real, &root).unwrap();

        for path in ["src/replaced.go", "src/new/added.go"] {
            replace_file(&root, Path::new(path), "ours").unwrap();
        }

        let texts = |root: &Path| {
            ["src/kept.go", "src/replaced.go", "src/new/added.go"]
                .map(|path| fs::read_to_string(root.join(path)).unwrap_or_default())
        };
        assert_eq!(texts(&root), ["real", "ours", "ours"]);
        assert_eq!(texts(&real), ["real", "real", ""]);
    }
}
