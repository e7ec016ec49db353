//! Makes the release's Python wheel. It contains the program, and the Python SDK for editors and
//! unit tests.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::contents::{Contents, LICENSE, README, SUMMARY, VERSION, copy_tracked, write};
use crate::run::{check, root, run};

pub(super) fn pack(contents: &Contents, staging: &Path, dist: &Path) -> Result<()> {
    // A wheel's version can't contain a hyphen. Python's tools read `0.1.0rc.1` as the pre-release
    // `0.1.0-rc.1`.
    let version = VERSION.replace('-', "");
    let folder = staging.join("wheel");
    contents.add_program(&folder.join(format!("pumphouse-{version}.data/scripts")))?;
    copy_tracked("guests/python/sdk", &["pumphouse"], &folder)?;
    write(&folder.join("pumphouse/py.typed"), "")?;

    let info = folder.join(format!("pumphouse-{version}.dist-info"));
    contents.add_licenses(&info.join("licenses"))?;
    write(&info.join("METADATA"), &metadata(&version))?;
    let tag = &contents.platform.wheel_tag;
    let header = "Wheel-Version: 1.0\nGenerator: xtask\nRoot-Is-Purelib: false";
    write(&info.join("WHEEL"), &format!("{header}\nTag: py3-none-{tag}\n"))?;

    let venv = staging.join("venv");
    check(Command::new("python3").args(["-m", "venv"]).arg(&venv))?;
    let mut pip = Command::new(venv.join("bin/pip"));
    pip.args(["install", "--only-binary=:all:", "--require-hashes", "--requirement"]);
    check(pip.arg(root().join("xtask/dist/requirements.txt")))?;
    run(Command::new(venv.join("bin/wheel")).args(["pack", "--dest-dir"]).arg(dist).arg(folder))
}

fn metadata(version: &str) -> String {
    format!(
        "Metadata-Version: 2.4
Name: pumphouse
Version: {version}
Summary: {SUMMARY}
License-Expression: {LICENSE}
License-File: LICENSE-APACHE
License-File: LICENSE-MIT
License-File: THIRD-PARTY-NOTICES
Requires-Python: >=3.10
Description-Content-Type: text/markdown

{README}"
    )
}
