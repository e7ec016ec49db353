//! Makes the release's `.tar.gz`: the program, its shell completions and its source.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::contents::{Contents, README, VERSION, write};
use crate::run::{check, output, root, run};

/// Each shell, with the name of the file that it looks for.
const COMPLETIONS: [(&str, &str); 3] =
    [("bash", "pumphouse.bash"), ("fish", "pumphouse.fish"), ("zsh", "_pumphouse")];

pub(super) fn pack(contents: &Contents, staging: &Path, dist: &Path) -> Result<()> {
    let name = format!("pumphouse-{VERSION}-{}", contents.platform.target);
    let folder = staging.join(&name);
    contents.add_program(&folder)?;
    contents.add_licenses(&folder)?;
    write(&folder.join("README.md"), README)?;
    add_source(staging, &folder)?;
    for (shell, file) in COMPLETIONS {
        let script = output(Command::new(folder.join("pumphouse")).args(["completions", shell]))?;
        write(&folder.join("completions").join(file), &script)?;
    }

    let mut tar = Command::new("tar");
    // Record root as the owner. If root unpacks the archive, the files get the recorded owner,
    // which must not be the user who built it.
    if cfg!(target_os = "macos") {
        tar.args(["--uid=0", "--gid=0"]);
    } else {
        tar.args(["--owner=0", "--group=0"]);
    }
    tar.args(["--numeric-owner", "-czf"]).arg(dist.join(format!("{name}.tar.gz")));
    run(tar.arg(name).current_dir(staging))
}

/// Adds the whole last commit, because the documentation links to examples and other files in it.
fn add_source(staging: &Path, folder: &Path) -> Result<()> {
    let source = staging.join("source.tar");
    let mut git = Command::new("git");
    git.args(["-c", "tar.umask=022", "archive", "--prefix=source/", "--output"]).arg(&source);
    check(git.arg("HEAD").current_dir(root()))?;
    check(Command::new("tar").arg("-xf").arg(source).current_dir(folder))
}
