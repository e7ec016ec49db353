//! Copies and builds the projects of handlers.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::{Output, TestEnv, run_within, shared_user_cache};

/// The time limit for downloading, building or compiling on a busy machine.
pub const BUILD_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// Runs `pumphouse build` in `folder`. The component is `handler.wasm` in the test's own folder.
#[must_use]
pub fn build_project(env: &TestEnv, folder: &Path) -> Output {
    let mut build = env.pumphouse(&["build", "--output"]);
    build.arg(env.path("handler.wasm")).arg("-C").arg(folder);
    build.env("XDG_CACHE_HOME", shared_user_cache());
    run_within(BUILD_TIMEOUT, &mut build, "")
}

/// Copies a folder with all its contents, except the files and folders with the `skipped` names.
/// The folder `to` may exist already.
pub fn copy_folder(from: &Path, to: &Path, skipped: &[&str]) {
    fs::create_dir_all(to).expect("a folder");
    for entry in fs::read_dir(from).unwrap_or_else(|error| panic!("{}: {error}", from.display())) {
        let name = entry.expect("a file").file_name();
        if skipped.iter().any(|skipped| name == *skipped) {
            continue;
        }

        let (from, to) = (from.join(&name), to.join(&name));
        if from.is_dir() {
            copy_folder(&from, &to, skipped);
        } else {
            fs::copy(from, to).expect("a copied file");
        }
    }
}
