//! Runs tests as `cargo test` does, but more of them concurrently than there are cores, because
//! they mostly wait.

use std::process::ExitCode;
use std::sync::RwLock;

use libtest_mimic::{Arguments, Trial};

use crate::build::remove_binary_link;

/// A test for [`run_all`].
#[derive(Debug, Clone, Copy)]
pub struct Test {
    /// The path of the function.
    pub path: &'static str,
    /// The group of `cargo xtask test` that provides the server or tool that the test needs. It
    /// becomes the prefix of the test's name, so that a filter can select the group.
    pub group: Option<&'static str>,
    /// The function.
    pub run: fn(),
    /// Whether no other test may run meanwhile, because this one measures time.
    pub runs_alone: bool,
}

/// Lists the tests of a module for [`run_all`]. If a test isn't listed, the lints report it as an
/// unused function.
///
/// A test that needs a tool names its group, as in `a_test: python`, unless its module already has
/// the group's name. Tests in `[brackets]` at the end run alone.
#[macro_export]
macro_rules! tests {
    ($($name:ident $(: $group:ident)?,)* $([$alone:ident],)*) => {
        pub(crate) const TESTS: &[$crate::Test] = &[
            $($crate::tests!(@test $name, false, $($group)?),)*
            $($crate::tests!(@test $alone, true,),)*
        ];
    };
    (@test $name:ident, $runs_alone:literal, $($group:ident)?) => {
        $crate::Test {
            path: concat!(module_path!(), "::", stringify!($name)),
            group: $crate::tests!(@group $($group)?),
            run: $name,
            runs_alone: $runs_alone,
        }
    };
    (@group) => { None };
    (@group $group:ident) => { Some(stringify!($group)) };
}

/// Runs these tests, `concurrency` of them at a time unless the command line says otherwise.
#[must_use]
pub fn run_all(concurrency: usize, modules: &[&[Test]]) -> ExitCode {
    static RUNNING: RwLock<()> = RwLock::new(());
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(concurrency);
    let mut tests = modules.concat();
    tests.sort_by_key(|test| test.runs_alone);
    let trials = tests.into_iter().map(|Test { path, group, run, runs_alone }| {
        let name = path.split_once("::").map_or(path, |(_, rest)| rest);
        let name = group.map_or_else(|| name.to_owned(), |group| format!("{group}::{name}"));
        Trial::test(name, move || {
            // No need to unwrap: if a failed test has poisoned the lock, the error contains the
            // guard and so still holds the lock.
            let _exclusive = runs_alone.then(|| RUNNING.write());
            let _shared = (!runs_alone).then(|| RUNNING.read());
            run();
            Ok(())
        })
    });
    let conclusion = libtest_mimic::run(&arguments, trials.collect());
    remove_binary_link();
    conclusion.exit_code()
}
