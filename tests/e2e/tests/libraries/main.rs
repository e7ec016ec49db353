//! Builds handlers that use well-known libraries, and lets each library do its job against moto (an
//! emulator of AWS), httpbin and real servers. `tests/libraries/README.md` describes the projects.
//!
//! A *job* is the task that a test handler does with one library, when it gets a message with that
//! library's name.
//!
//! `cargo xtask test --all` runs only the projects named `common`. `cargo xtask libraries` sets
//! `PUMPHOUSE_ALL_LIBRARIES`, runs all, and writes `docs/results/libraries.md` if they pass. With
//! `--newest`, it also sets `PUMPHOUSE_NEWEST_LIBRARIES`, and doesn't write that page.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod failures;
mod google;
mod list;
mod newest;
mod own_commits;
mod project;
mod sockets;
mod sql_js;
mod table;
mod versions;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Arc;

use libtest_mimic::{Arguments, Trial};

use list::Language;
use newest::UpdatedCopy;

const COMMON: &str = "common";

fn main() -> ExitCode {
    let arguments = Arguments::from_args();
    let runs_all = std::env::var_os("PUMPHOUSE_ALL_LIBRARIES").is_some();
    let uses_newest = std::env::var_os("PUMPHOUSE_NEWEST_LIBRARIES").is_some();
    let languages: Vec<_> = Language::read_all().into_iter().map(Arc::new).collect();
    let page = table::page(&languages);

    let mut trials: Vec<_> =
        languages.iter().flat_map(|it| trials(it, runs_all, uses_newest)).collect();
    if !runs_all {
        let page = page.clone();
        trials.push(trial("the_table_lists_the_tested_libraries".into(), move || {
            table::check(&page)
        }));
    }

    let conclusion = libtest_mimic::run(&arguments, trials);
    pumphouse_e2e::remove_binary_link();
    let is_complete = runs_all && !arguments.list && conclusion.num_filtered_out == 0;
    if is_complete && !uses_newest && !conclusion.has_failed() {
        table::write(&page);
    }
    conclusion.exit_code()
}

/// One trial for each project, and one for each library that the build must refuse.
fn trials(language: &Arc<Language>, runs_all: bool, uses_newest: bool) -> Vec<Trial> {
    let projects: BTreeSet<_> = language.libraries.iter().flat_map(|it| &it.project).collect();
    let mut trials = Vec::new();
    for name in projects.into_iter().filter(|name| runs_all || *name == COMMON) {
        let (language, name) = (language.clone(), name.clone());
        let title = format!("{}::{name}", language.folder);
        trials.push(trial(title, move || {
            let copy = uses_newest.then(|| UpdatedCopy::create(&language, &name));
            let folder = copy.as_ref().map_or_else(|| language.path(&name), UpdatedCopy::path);
            match name.strip_prefix("google-") {
                Some("events") => google::parse_events(&folder),
                Some(_) => google::compare_requests(&folder),
                None => project::do_jobs(&language, &name, &folder),
            }
        }));
    }
    if !runs_all || uses_newest {
        return trials;
    }

    for library in language.libraries.iter().filter(|it| it.refused.is_some()) {
        let (language, library) = (language.clone(), library.clone());
        let title = format!("{}::refuses_{}", language.folder, library.name);
        trials.push(trial(title, move || project::expect_refusal(&language, &library)));
    }
    trials
}

fn trial(name: String, run: impl FnOnce() + Send + 'static) -> Trial {
    Trial::test(name, move || {
        run();
        Ok(())
    })
}
