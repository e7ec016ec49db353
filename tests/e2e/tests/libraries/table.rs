//! Writes `docs/results/libraries.md`, and checks that it is current.

use std::path::PathBuf;
use std::sync::Arc;

use pumphouse_e2e::root;

use crate::list::{Language, Library};
use crate::versions;

const INTRODUCTION: &str = "\
# Libraries

Look up whether a library works in a handler. The first 20 for Python and JavaScript are those that
a sample of public SQS consumers imported most.

A library counts as working if it did the job below in a running host. Requests went to
[moto](https://github.com/getmoto/moto), which checked their signatures, or to httpbin.
Clients with sockets used real servers.
Nothing has run against Google. Its clients used emulators for Storage, Pub/Sub and Firestore, and stubs for the rest.
Their requests equalled those of the same function outside the sandbox, over REST.
`cargo xtask libraries` runs all jobs and writes this page.

The version is the one that we test. *Provided* means that the runtime or the build chooses it.
";

fn path() -> PathBuf {
    root().join("docs/results/libraries.md")
}

pub(crate) fn page(languages: &[Arc<Language>]) -> String {
    let mut page = INTRODUCTION.to_owned();
    for language in languages {
        page += &format!("\n## {}\n\n", language.title);
        page +=
            "| library | version | works | what the test does | note |\n|---|---|---|---|---|\n";
        page.extend(language.libraries.iter().map(|library| row(language, library)));
    }
    page
}

fn row(language: &Language, library: &Library) -> String {
    let (works, job) = match &library.job {
        Some(job) => ("yes", job.as_str()),
        None => ("**no**", "sees that `pumphouse build` refuses it"),
    };
    let note = library.note.as_deref().unwrap_or_default();
    format!("| {} | {} | {works} | {job} | {note} |\n", library.name, version(language, library))
}

fn version(language: &Language, library: &Library) -> String {
    if library.is_provided {
        return "provided".to_owned();
    }
    if let Some(requirement) = &library.requirement {
        return requirement.rsplit(['=', '@', ' ']).next().expect("a version").to_owned();
    }

    let project = language.path(library.project.as_ref().expect("a project"));
    let package = library.package.as_ref().unwrap_or(&library.name);
    versions::pinned(language, &project).remove(package).unwrap_or_else(|| {
        panic!("{} doesn't pin {package}; set `package` or `is_provided`", project.display())
    })
}

pub(crate) fn check(page: &str) {
    let is_current = std::fs::read_to_string(path()).is_ok_and(|text| text == page);
    assert!(
        is_current,
        "docs/results/libraries.md is out of date; write it with `cargo xtask libraries`"
    );
}

pub(crate) fn write(page: &str) {
    std::fs::write(path(), page).expect("a written page");
}
