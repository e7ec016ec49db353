//! Finds PostgreSQL's programs, and makes sure that the server's user can run them.

use std::path::{Path, PathBuf};
use std::{env, fs};

use tokio::process::Command;

use super::{NAME, server_user};
use crate::Error;

/// Debian and Ubuntu have a folder for each version here. None is on the search path.
const DEBIAN: &str = "/usr/lib/postgresql";

/// The folder of an installed server: the first on the search path, or else Debian's newest.
pub(crate) async fn find_installed() -> Option<PathBuf> {
    let entries = fs::read_dir(DEBIAN).into_iter().flatten().flatten();
    let mut versions: Vec<u32> =
        entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    versions.sort_unstable();

    let mut folders: Vec<PathBuf> = env::split_paths(&env::var_os("PATH")?).collect();
    folders.extend(versions.iter().rev().map(|version| format!("{DEBIAN}/{version}/bin").into()));

    for folder in folders {
        // Follows the link to the real folder, because the search path may have links to only some
        // of the programs.
        let Ok(initdb) = folder.join("initdb").canonicalize() else { continue };
        let folder = initdb.with_file_name("");
        if can_run(&folder).await {
            return Some(folder);
        }
    }
    None
}

/// Returns a folder from which the server's user can run the programs. That user can't reach a
/// download in root's home, so the programs are copied into the server's `folder` if necessary.
pub(super) async fn make_reachable(programs: PathBuf, folder: &Path) -> Result<PathBuf, Error> {
    if can_run(&programs).await {
        return Ok(programs);
    }

    let copy = folder.join("programs");
    let mut command = Command::new("sh");
    command.args(["-c", r#"cp -RP "$1" "$2" && chmod -R a+rX "$2""#, "sh"]);
    let output = command.arg(&programs).arg(&copy).output().await;
    let output = output.map_err(Error::path("copying", &programs))?;
    if !output.status.success() {
        let detail = String::from_utf8_lossy(&output.stderr).into_owned();
        return Err(Error::Start { server: NAME, detail });
    }
    Ok(copy)
}

/// A command that runs as the server's user.
pub(super) fn command(program: &Path) -> Command {
    let mut command = Command::new(program);
    if let Some(user) = server_user() {
        command.uid(user).gid(user).current_dir("/");
    }
    command
}

async fn can_run(programs: &Path) -> bool {
    let output = command(&programs.join("postgres")).arg("--version").output().await;
    output.is_ok_and(|output| output.status.success())
}
