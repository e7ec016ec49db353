//! Builds projects in Python. The logic is in `guests/python/build.py`.

use std::fs;
use std::path::Path;

use anyhow::Result;

use crate::bundle::Built;
use crate::guests::PYTHON_BUILDER;
use crate::project::Project;
use crate::script;

/// Where the component has the installed packages.
const LIBRARIES_FOLDER: &str = "0";

pub(crate) fn build(project: &Project) -> Result<Built> {
    let mut built = script::build(project, "python3", "build.py", PYTHON_BUILDER)?;

    // Packages that were installed into the project's folder are now among the libraries.
    let left_out = fs::read_to_string(project.work_folder()?.join("left-out.txt"))?;
    left_out.lines().for_each(|path| built.files.remove(Path::new(path)));
    built.package_sizes = built.files.sizes_in(LIBRARIES_FOLDER.as_ref())?;
    Ok(built)
}

#[cfg(test)]
mod tests {
    macro_rules! guests {
        ($path:expr) => {
            include_str!(concat!("../../../guests/", $path))
        };
    }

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
