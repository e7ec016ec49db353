//! The archive: the program with its completions and documentation.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::contents::{Contents, VERSION, copy_tracked, write};
use crate::run::{output, run};

/// Each shell, with the name of the file that it looks for.
const COMPLETIONS: [(&str, &str); 3] =
    [("bash", "pumphouse.bash"), ("fish", "pumphouse.fish"), ("zsh", "_pumphouse")];

pub(super) fn pack(contents: &Contents, staging: &Path, dist: &Path) -> Result<()> {
    let name = format!("pumphouse-{VERSION}-{}", contents.platform.target);
    let folder = staging.join(&name);
    contents.add_program(&folder)?;
    contents.add_licenses(&folder)?;
    copy_tracked("", &["README.md", "CHANGELOG.md", "deploy", "docs"], &folder)?;
    for (shell, file) in COMPLETIONS {
        let script = output(Command::new(folder.join("pumphouse")).args(["completions", shell]))?;
        write(&folder.join("completions").join(file), &script)?;
    }

    let mut tar = Command::new("tar");
    // If root unpacks the archive, the files get the owner that it names.
    if cfg!(target_os = "macos") {
        tar.args(["--uid=0", "--gid=0"]);
    } else {
        tar.args(["--owner=0", "--group=0"]);
    }
    tar.args(["--numeric-owner", "-czf"]).arg(dist.join(format!("{name}.tar.gz")));
    run(tar.arg(name).current_dir(staging))
}
