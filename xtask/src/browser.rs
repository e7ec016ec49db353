//! Installs Playwright and a browser, and runs only the tests of the web UI.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result};

use crate::builds::Build;
use crate::cache::{add_to_search_path, cache, search_path};
use crate::debian::Packages;
use crate::run::{check, root, run};
use crate::{guests, languages};

/// What to do if [`install`] fails.
pub(crate) const ADVICE: &str = "install Node.js 20 or later with npm, and put `chromium` or `google-chrome` on the search path";

const UI: &str = "host/admin/ui";
const TESTS: &str = "tests/browser";

/// The tests start the program with this name.
const CHROMIUM: &str = "chromium";

/// The names of Chromium and Chrome on other systems.
const OTHER_NAMES: [&str; 2] = ["google-chrome", "chromium-browser"];

/// The browser, and the fonts in `tests/browser/chromium/fonts.conf`.
const PACKAGES: [&str; 4] = ["chromium", "chromium-common", "fonts-inter", "fonts-dejavu-core"];

/// Builds and installs what the tests need, and runs Playwright with these arguments.
pub(crate) fn test(arguments: &[&str]) -> Result<()> {
    install().context(ADVICE)?;
    run(Command::new("npm").args(["run", "build"]).current_dir(root().join(UI)))?;
    guests::build()?;
    // The minimal build is needed too, because it has the program that starts the tests' servers.
    Build::Minimal.build_binaries()?;
    Build::Full.build_binaries()?;

    let mut playwright = Command::new("npx");
    playwright.args(["playwright", "test"]).args(arguments);
    playwright.env("PATH", search_path()?).env("PUMPHOUSE_BINARY", Build::Full.pumphouse());
    run(playwright.current_dir(root().join(TESTS)))
}

/// Installs the bundler and Playwright, and puts `chromium` on the tests' search path.
pub(crate) fn install() -> Result<()> {
    languages::node()?;
    install_packages(UI)?;
    install_packages(TESTS)?;

    if check_version(CHROMIUM).is_ok() {
        return Ok(());
    }

    let program = installed_browser().map_or_else(unpack_chromium, Ok)?;
    add_to_search_path(&program, CHROMIUM)?;
    check_version(CHROMIUM)
}

fn install_packages(folder: &str) -> Result<()> {
    let folder = root().join(folder);
    let lock = folder.join("package-lock.json");
    let installed = folder.join("node_modules/installed-lock.json");
    if fs::read(&installed).ok() != Some(fs::read(&lock)?) {
        check(Command::new("npm").args(["ci", "--ignore-scripts"]).current_dir(&folder))?;
        fs::copy(&lock, &installed)?;
    }
    Ok(())
}

fn check_version(program: &str) -> Result<()> {
    check(Command::new(program).arg("--version").env("PATH", search_path()?))
}

fn installed_browser() -> Option<PathBuf> {
    let name = OTHER_NAMES.into_iter().find(|name| check_version(name).is_ok())?;
    let path = env::var_os("PATH")?;
    env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file())
}

/// Downloads and unpacks Chromium from Debian's packages. Returns a script that starts it.
fn unpack_chromium() -> Result<PathBuf> {
    let packages = Packages::new(cache().join(CHROMIUM))?;
    packages.download(&PACKAGES)?;
    packages.download_libraries_of(CHROMIUM)?;
    let folder = packages.unpack()?;

    for file in ["fonts.conf", "run.sh"] {
        fs::copy(root().join("tests/browser/chromium").join(file), folder.join(file))?;
    }
    Ok(folder.join("run.sh"))
}
