//! Makes the release for this platform. All packages carry the same program.
//! See `docs/adr/0096-release-packages.md`.

mod archive;
mod contents;
mod notices;
mod npm;
mod platform;
mod wheel;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use self::contents::{Contents, FEATURES, VERSION, write};
use self::platform::Platform;
use crate::run::{cargo, output, recreate_folder, run, target};
use crate::updates::require_newest_patches;

pub(crate) fn dist() -> Result<()> {
    require_newest_patches()?;

    let program = match std::env::var_os("PUMPHOUSE_BINARY") {
        Some(program) => std::path::absolute(program)?,
        None => build()?,
    };
    let version = output(Command::new(&program).arg("--version"))?;
    ensure!(
        version.split_whitespace().nth(1) == Some(VERSION),
        "{} doesn't have version {VERSION}",
        program.display()
    );

    let platform = Platform::inspect(&program)?;
    let notices = notices::collect()?;
    let contents = Contents { program, platform, notices };

    let staging = recreate_folder("dist-staging")?;
    let dist = recreate_folder("dist")?;
    archive::pack(&contents, &staging, &dist)?;
    wheel::pack(&contents, &staging, &dist)?;
    npm::pack(&contents, &staging, &dist)?;
    fs::remove_dir_all(staging)?;

    let checksums = checksums(&dist)?;
    write(&dist.join("SHA256SUMS"), &checksums)?;
    print!("\nThe release is in {}:\n{checksums}", dist.display());
    Ok(())
}

pub(crate) fn print_notices() -> Result<()> {
    print!("{}", notices::collect()?);
    Ok(())
}

fn build() -> Result<PathBuf> {
    let target = std::path::absolute(target())?;
    let mut build = cargo(&["build", "--locked", "--profile", "fast", "--package", "pumphouse"]);
    build.args(["--features", FEATURES]).env("LIBZ_SYS_STATIC", "1");
    if cfg!(target_os = "macos") {
        // Without this, the compiled C libraries would require this machine's version of macOS.
        build.env("MACOSX_DEPLOYMENT_TARGET", "11.0");
    }
    run(build.arg("--target-dir").arg(&target))?;
    Ok(target.join("fast/pumphouse"))
}

fn checksums(folder: &Path) -> Result<String> {
    let program = if cfg!(target_os = "macos") { "shasum -a 256" } else { "sha256sum" };
    output(Command::new("sh").args(["-c", &format!("{program} *")]).current_dir(folder))
}
