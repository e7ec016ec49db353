//! Builds projects in Python. The logic is in `guests/python/build.py`.

use std::fs;
use std::path::Path;

use anyhow::Result;

use crate::bundle::Built;
use crate::project::Project;
use crate::script::{self, Sdk};

macro_rules! guests {
    ($path:expr) => {
        include_str!(concat!("../../../guests/", $path))
    };
}

macro_rules! own {
    ($path:literal) => {
        ($path, guests!(concat!("python/", $path)))
    };
}

const SDK: &Sdk = &[
    own!("build.py"),
    own!("builder/__init__.py"),
    own!("builder/installer.py"),
    own!("builder/libraries.py"),
    own!("builder/native.py"),
    own!("builder/repairs.py"),
    own!("builder/snapshot.py"),
    own!("builder/sources.py"),
    own!("builder/sql.py"),
    own!("builder/tools.py"),
    own!("builder/unused.py"),
    own!("builder/vendored.py"),
    own!("pumphouse/__init__.py"),
    own!("pumphouse/sql/__init__.py"),
    own!("pumphouse/sql/connection.py"),
    own!("pumphouse/sql/cursor.py"),
    own!("pumphouse/sql/dialect.py"),
    own!("pumphouse/sql/errors.py"),
    own!("pumphouse/sql/parameters.py"),
    own!("pumphouse/sql/results.py"),
    own!("pumphouse/sql/savepoints.py"),
    own!("pumphouse/sql/types.py"),
    own!("pumphouse_runtime/__init__.py"),
    own!("pumphouse_runtime/app.py"),
    own!("pumphouse_runtime/aws.py"),
    own!("pumphouse_runtime/aws_lambda.py"),
    own!("pumphouse_runtime/bytecode.py"),
    own!("pumphouse_runtime/clock.py"),
    own!("pumphouse_runtime/connection.py"),
    own!("pumphouse_runtime/env_file.py"),
    own!("pumphouse_runtime/errors.py"),
    own!("pumphouse_runtime/event_loop.py"),
    own!("pumphouse_runtime/exchange.py"),
    own!("pumphouse_runtime/fetch.py"),
    own!("pumphouse_runtime/handles.py"),
    own!("pumphouse_runtime/host.py"),
    own!("pumphouse_runtime/imports.py"),
    own!("pumphouse_runtime/patches.py"),
    own!("pumphouse_runtime/recorder.py"),
    own!("pumphouse_runtime/shortcuts.py"),
    own!("pumphouse_runtime/snapshot.py"),
    own!("pumphouse_runtime/sockets.py"),
    own!("pumphouse_runtime/threads.py"),
    own!("pumphouse_runtime/tls.py"),
    own!("wit/world.wit"),
];

pub(crate) fn build(project: &Project) -> Result<Built> {
    // The script reports imports of other files, which the handler wouldn't find.
    let own_files = project.own_files()?;
    let lines: Vec<_> = own_files.iter().map(|path| path.to_string_lossy()).collect();
    fs::write(project.work_folder()?.join("own-files.txt"), lines.join("\n"))?;

    let mut built = script::build(project, "python3", "build.py", SDK)?;

    // Packages that were installed into the project's folder are now among the libraries.
    let left_out = fs::read_to_string(project.work_folder()?.join("left-out.txt"))?;
    left_out.lines().for_each(|path| built.files.remove(Path::new(path)));
    Ok(built)
}

#[cfg(test)]
mod tests {
    /// A build doesn't follow links, so the project that tests the examples has copies.
    #[test]
    fn the_examples_are_tested_as_they_are() {
        assert_eq!(
            guests!("python/examples/s3-event/lambda_function.py"),
            guests!("../tests/libraries/python/common/s3_event.py")
        );
        assert_eq!(
            guests!("python/examples/signed-webhook/lambda_function.py"),
            guests!("../tests/libraries/python/common/signed_webhook.py")
        );
    }
}
