//! Runs the Playwright tests of the web UI. Each file in `tests/browser/specs` counts as one test.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

use std::fs;
use std::process::{Command, ExitCode};

use libtest_mimic::{Arguments, Failed, Trial};
use pumphouse_e2e::{TIMEOUT, binary, guests, remove_binary_link, root, run_within};

const SUFFIX: &str = ".spec.js";

/// How many files run concurrently. Each starts a browser and hosts, which together keep one
/// processor busy.
const CONCURRENCY: usize = 2;

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(CONCURRENCY);

    let trials = names().into_iter().map(|name| Trial::test(name.clone(), move || run(&name)));
    let conclusion = libtest_mimic::run(&arguments, trials.collect());
    remove_binary_link();
    conclusion.exit_code()
}

fn names() -> Vec<String> {
    let entries = fs::read_dir(root().join("tests/browser/specs")).expect("the tests").flatten();
    let files = entries.filter_map(|entry| entry.file_name().into_string().ok());

    let mut names = Vec::from_iter(files.filter_map(|it| Some(it.strip_suffix(SUFFIX)?.into())));
    names.sort();
    names
}

fn run(name: &str) -> Result<(), Failed> {
    let _built = guests();
    let folder = root().join("tests/browser");

    let mut playwright = Command::new(folder.join("node_modules/.bin/playwright"));
    playwright.args(["test", &format!("specs/{name}{SUFFIX}")]);
    // Playwright empties this folder when it starts, so concurrent runs can't share it.
    playwright.args(["--output", &format!("test-results/{name}")]);
    playwright.current_dir(folder).env("PUMPHOUSE_BINARY", binary());

    let output = run_within(30 * TIMEOUT, &mut playwright, "");
    if output.code == 0 { Ok(()) } else { Err((output.stdout + &output.stderr).into()) }
}
