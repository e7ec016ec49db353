//! Builds projects in Python and JavaScript, with a script in the same language.
//!
//! The script's arguments are the project's folder, the *work folder* for intermediate results, the
//! folder for tools, and the entry point if there is one. In the work folder, we write
//! `own-files.txt`, which lists the project's files that the component gets. The script writes
//! `component.wasm` there, and puts more files to bundle into the subfolder `files`. It prints its
//! own errors.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};

use crate::bundle::{Built, Bundle};
use crate::guests::Files;
use crate::project::Project;
use crate::{tool, wit};

/// Writes `sdk` into the work folder, and runs the file `script` from there with `program`. `sdk`
/// has the script's own files, and the runtime that the script builds into the component.
pub(crate) fn build(project: &Project, program: &str, script: &str, sdk: &Files) -> Result<Built> {
    let work = project.work_folder()?;
    replace_files(&work.join("sdk"), sdk)?;
    write_files(&work.join("sdk/wit/deps"), &wit::packages())?;

    let own_files = project.own_files()?;
    let names = Vec::from_iter(own_files.iter().map(|path| path.to_string_lossy()));
    fs::write(work.join("own-files.txt"), names.join("\n"))?;

    let mut command = Command::new(program);
    command.arg(work.join("sdk").join(script));
    command.args([&project.folder, &work, &project.tools_folder()?]).args(&project.entry);
    tool::run(command.stdout(Stdio::inherit()))?;

    let mut files = Bundle::default();
    files.add(&project.folder, own_files);
    files.add_all(&work.join("files"))?;
    Ok(Built::new(fs::read(work.join("component.wasm"))?, files))
}

/// Empties the folder before writing the files. Otherwise, a file from an earlier release of
/// Pumphouse would stay, and could be imported instead of a current one.
fn replace_files(folder: &Path, files: &Files) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder).with_context(|| format!("can't remove {}", folder.display()))?;
    }
    write_files(folder, files)
}

fn write_files(folder: &Path, files: &Files) -> Result<()> {
    for (path, text) in files {
        let path = folder.join(path);
        fs::create_dir_all(path.parent().unwrap_or(folder))
            .and_then(|()| fs::write(&path, text))
            .with_context(|| format!("can't write {}", path.display()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_an_earlier_release_are_removed() {
        let work = tempfile::tempdir().unwrap();
        let sdk = work.path().join("sdk");

        replace_files(&sdk, &[("overlay/settings.py", "old")]).unwrap();
        replace_files(&sdk, &[("settings.py", "new")]).unwrap();

        assert!(!sdk.join("overlay").exists());
        assert_eq!(fs::read_to_string(sdk.join("settings.py")).unwrap(), "new");
    }
}
