//! Unpacks packages of Debian or Ubuntu into a folder. Installing them would need root.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::run::{check, output};

/// A folder to download packages into. It has its own copy of apt's package lists, because only
/// root can update the system's.
pub(crate) struct Packages {
    folder: PathBuf,
}

impl Packages {
    /// Empties the folder, and downloads the lists.
    pub(crate) fn new(folder: PathBuf) -> Result<Self> {
        // The folder exists only after an earlier attempt.
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(folder.join("apt/lists/partial"))?;

        let packages = Self { folder };
        // Ignores errors: the update also fails if an unrelated source is unreachable, and the
        // download then still works.
        let _ = check(packages.apt().arg("update"));
        Ok(packages)
    }

    /// Downloads these packages, without their dependencies.
    pub(crate) fn download(&self, names: &[&str]) -> Result<()> {
        check(self.apt().arg("download").args(names))
    }

    /// Downloads the libraries that a package needs and this machine lacks.
    pub(crate) fn download_libraries_of(&self, name: &str) -> Result<()> {
        let simulate = ["--simulate", "--no-install-recommends", "install", name];
        let plan = output(self.apt().args(simulate))?;

        let libraries = missing_libraries(&plan);
        if libraries.is_empty() { Ok(()) } else { self.download(&libraries) }
    }

    /// Unpacks the downloads, and returns the folder.
    pub(crate) fn unpack(self) -> Result<PathBuf> {
        let script = r#"for package in ./*.deb; do dpkg -x "$package" .; done; rm -r ./*.deb apt"#;
        check(Command::new("sh").args(["-ec", script]).current_dir(&self.folder))?;
        Ok(self.folder)
    }

    fn apt(&self) -> Command {
        let lists = format!("Dir::State::Lists={}/apt/lists", self.folder.display());
        let cache = format!("Dir::Cache={}/apt", self.folder.display());

        let mut apt = Command::new("apt-get");
        apt.args(["-qq", "-o", &lists, "-o", &cache]).env("LC_ALL", "C").current_dir(&self.folder);
        apt
    }
}

/// The libraries that apt's simulated installation would add, from lines like
/// `Inst libogg0 (1.3.5-3 …)`. It skips upgrades, whose lines have the old version in square
/// brackets. An upgrade could bring a newer C library, which wouldn't match the system's loader.
fn missing_libraries(plan: &str) -> Vec<&str> {
    let installs = plan.lines().filter_map(|line| line.strip_prefix("Inst ")?.split_once(' '));
    let new = installs.filter(|(_, version)| !version.starts_with('[')).map(|(name, _)| name);
    new.filter(|name| name.starts_with("lib")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_libraries_that_are_not_installed_are_missing() {
        let plan = "Inst libc6 [2.36-8] (2.36-9 Debian:12/stable [amd64])\n\
            Inst libogg0 (1.3.5-3 Debian:12/stable [amd64])\n\
            Inst xdg-utils (1.1.3-4.1 Debian:12/stable [all])\n\
            Conf libogg0 (1.3.5-3 Debian:12/stable [amd64])\n";
        assert_eq!(missing_libraries(plan), ["libogg0"]);
    }
}
