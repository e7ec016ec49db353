//! Runs tests as `cargo test` does, but more of them concurrently than there are cores, because they mostly wait.

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};

use crate::build::remove_binary_link;

/// A test's path and function.
pub type Test = (&'static str, fn());

/// Lists the tests of a module for [`run_all`]. If a test is missing, the lints report an unused function.
#[macro_export]
macro_rules! tests {
    ($($name:ident),+ $(,)?) => {
        pub(crate) const TESTS: &[$crate::Test] =
            &[$((concat!(module_path!(), "::", stringify!($name)), $name)),+];
    };
}

/// Runs these tests, `concurrency` of them concurrently unless the command line says otherwise.
#[must_use]
pub fn run_all(concurrency: usize, modules: &[&[Test]]) -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(concurrency);
    let trials = modules.iter().copied().flatten().map(|&(path, test)| {
        let name = path.split_once("::").map_or(path, |(_, rest)| rest);
        Trial::test(name, move || {
            test();
            Ok(())
        })
    });
    let conclusion = libtest_mimic::run(&arguments, trials.collect());
    remove_binary_link();
    conclusion.exit_code()
}
