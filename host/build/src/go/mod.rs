//! Builds projects in Go.
//!
//! Go's target for WASI has no network. So the build replaces a few files of the standard library
//! with ours, which make `net/http` and `net` call the host (ADRs 41 and 103). A function for AWS
//! Lambda (ADR 73) or Cloud Run (ADR 108) also gets our runtime for that service, and a file that
//! starts the runtime. All this happens in a temporary folder, so neither Go's installation nor the
//! project is changed.

mod google;
mod libraries;
mod packages;
mod split;
mod toolchain;

use std::io::Write;
use std::{fs, io};

use anyhow::{Context, Result};

use self::google::Function;
use self::libraries::Libraries;
use self::packages::{
    BROKER_ADVICE, Package, find_main, has_package, list, own_sources, with_own_sdk,
};
use self::split::split_large_functions;
use self::toolchain::{LAMBDA_PACKAGE, Toolchain};
use crate::bundle::Built;
use crate::guests::GO_LIBRARIES;
use crate::project::Project;
use crate::tool;
use crate::wrap::wrap_module;

/// The file that the build adds to a Lambda function. Its `init` starts `main`, so it must run
/// after the project's own `init` functions. Go runs them in the order of their files' names, hence
/// the `zzzz`.
const ENTRY_FILE: &str = "zzzz_pumphouse.go";

/// The text in the entry file that becomes the name of the function's trigger.
const TRIGGER_PLACEHOLDER: &str = "TRIGGER";

const AWS_LAMBDA_PACKAGE: &str = "github.com/aws/aws-lambda-go/lambda";

pub(crate) fn build(project: &Project) -> Result<Built> {
    let scratch = tempfile::tempdir().context("can't create a temporary folder")?;
    let mut go = Toolchain::create(&project.folder, scratch.path())?;

    // Google's build adds missing requirements to a Cloud Run function's `go.mod`, so we do that
    // too, in a copy. An ordinary program must have a complete `go.mod`, as Go normally demands.
    let completing = go.completing_modules().context("can't copy go.mod and go.sum")?;
    let own = list(&completing, &["-find", "./..."])?;
    let function = Function::find(&completing, &own, project.entry.as_deref())?;
    if function.is_some() {
        go = completing;
    } else {
        go.folder = find_main(&own, &project.folder, project.entry.as_deref())?;
    }

    let packages = list(&go, &["-deps"])?;
    let libraries = Libraries::parse(GO_LIBRARIES)?;
    let tags = tags_flag(&go, &libraries, &packages)?;
    // Each build uses a new temporary folder. Without `-trimpath`, that folder's path would end up
    // in the compiled code. Go could then never reuse its cache, and each build would give a
    // different component.
    go.flags.extend(["-trimpath".to_owned(), tags]);

    let (mut changes, note) = libraries.patch(&packages)?;
    if let Some(note) = note {
        let _ = writeln!(io::stderr(), "note: {note}");
    }

    let mut main = go.folder.clone();
    if let Some(function) = function {
        main = function.add_program(&go, &packages, &mut changes)?;
    } else if has_package(&packages, AWS_LAMBDA_PACKAGE) {
        let text = lambda_entry(&go, &packages).context("can't add the runtime for Lambda")?;
        changes.insert(main.join(ENTRY_FILE), text);
    }
    go.apply(&changes).context("can't write into the temporary folder")?;

    let module = scratch.path().join("module.wasm");
    let mut build = go.command("build");
    build.args(["-buildmode=c-shared", "-o"]).arg(&module).arg(main);
    tool::run(&mut build).map_err(|error| explain(&go).unwrap_or(error))?;

    let module = split_large_functions(&fs::read(module)?).context("can't read Go's output")?;
    let component = wrap_module(&module).with_context(not_a_handler)?;
    Built::with_assets(component, project)
}

fn not_a_handler() -> String {
    format!(
        "the program isn't a handler; it must call `pumphouse.Handle` or `lambda.Start`, \
         or --entry must name one that does; a Cloud Run function can't be in the package `main`; \
         {BROKER_ADVICE}"
    )
}

/// Returns the flag `-tags` with the tags that the program's libraries need. The flag overrides the
/// tags in the user's `GOFLAGS`, so it includes those too.
fn tags_flag(go: &Toolchain, libraries: &Libraries, packages: &[Package]) -> Result<String> {
    let format = r#"{{join context.BuildTags " "}}"#;
    let users = tool::run(go.command("list").args(["-e", "-find", "-f", format]))?;
    let mut tags: Vec<_> = users.split_whitespace().chain(libraries.tags(packages)).collect();
    // With the tag `appengine`, old versions of logrus compile for WASI. The tag changes other
    // libraries too, so set it only if the program can't compile without it.
    if packages.iter().any(Package::is_logrus_with_old_terminal) {
        tags.push("appengine");
    }
    Ok(format!("-tags={}", tags.join(",")))
}

/// Returns the text of the file that a Lambda function's package `main` gets.
fn lambda_entry(go: &Toolchain, packages: &[Package]) -> io::Result<String> {
    let text = fs::read_to_string(go.package_folder(LAMBDA_PACKAGE).join("entry/main.go"))?;
    let trigger = expected_trigger(&own_sources(packages)?).unwrap_or_default();
    Ok(with_own_sdk(text.replace(TRIGGER_PLACEHOLDER, trigger), packages))
}

/// Guesses which `lambda_trigger` a function needs, from the event type that its code mentions.
/// `None` if the code mentions both `SQSEvent` and `SNSEvent`, or neither.
fn expected_trigger(sources: &str) -> Option<&'static str> {
    match (sources.contains("events.SQSEvent"), sources.contains("events.SNSEvent")) {
        (true, false) => Some("sqs"),
        (false, true) => Some("sns"),
        _ => None,
    }
}

/// After a failed build, returns an error that names the packages that don't compile for WASI.
/// `None` if it finds no such package.
fn explain(go: &Toolchain) -> Option<anyhow::Error> {
    // With `-export`, Go compiles every package that it can, and records each failure.
    let compiled = list(go, &["-deps", "-export"]).ok()?;
    packages::explain(&compiled, &packages::list_with_cgo(go).ok()?)
}
