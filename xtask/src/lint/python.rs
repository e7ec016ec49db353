//! Formats and lints our Python code, with Ruff and mypy.

use super::check::Check;
use super::sources::Sources;
use super::tools::{pip_program, results};

pub(super) fn formatter(sources: &Sources, writes: bool) -> Check {
    Check::new("ruff format", pip_program("ruff"), &["format", "--no-cache", "--force-exclude"])
        .args((!writes).then_some("--check"))
        .args(sources.find("", &["py"]))
}

pub(super) fn import_sorter(sources: &Sources) -> Check {
    let arguments = ["check", "--no-cache", "--select=I", "--fix-only"];
    Check::new("ruff's sorting", pip_program("ruff"), &arguments).args(sources.find("", &["py"]))
}

pub(super) fn linters(sources: &Sources) -> Vec<Check> {
    let ruff = Check::new("ruff check", pip_program("ruff"), &["check", "--no-cache"])
        .args(sources.find("", &["py"]));

    let options = ["--python-version=3.10", "--check-untyped-defs", "--cache-dir"];
    let mypy = Check::new("mypy", pip_program("mypy"), &options)
        .args([results("mypy")])
        .args(sources.find("guests/python/sdk", &["py"]));
    vec![ruff, mypy]
}
