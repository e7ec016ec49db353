//! Builds projects in Python. The logic is in `guests/python/build.py`.

use std::fs;
use std::path::Path;

use anyhow::Result;

use crate::bundle::Built;
use crate::guests::PYTHON_BUILDER;
use crate::project::Project;
use crate::script;

/// The folder of the bundled files that has the installed packages. componentize-py chooses this
/// name.
const LIBRARIES_FOLDER: &str = "0";

pub(crate) fn build(project: &Project) -> Result<Built> {
    let mut built = script::build(project, "python3", "build.py", PYTHON_BUILDER)?;

    // The script lists the project's files that must not be bundled. For example, if the user has
    // installed packages into the project's folder, the script has put them into
    // `LIBRARIES_FOLDER`, and they would be bundled twice.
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

    /// The test project in `tests/libraries` has copies of these examples, because a build doesn't
    /// follow links. The copies must stay equal to the examples.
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
