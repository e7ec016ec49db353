//! Finds out which systems can run a program.

use std::env::consts::{ARCH, OS};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::run::output;

/// The shared libraries that every Linux with glibc has, without their endings.
const C_RUNTIME: [&str; 9] = [
    "ld-linux-aarch64",
    "ld-linux-x86-64",
    "libc",
    "libdl",
    "libgcc_s",
    "libm",
    "libpthread",
    "librt",
    "libutil",
];

pub(super) struct Platform {
    /// Rust's name for the platform.
    pub(super) target: String,
    pub(super) wheel_tag: String,
    pub(super) node_os: &'static str,
    pub(super) node_cpu: &'static str,
}

impl Platform {
    /// Finds the platform's names, and the oldest system that can run the program. Fails if the
    /// program needs a library that a user's machine may lack.
    pub(super) fn inspect(program: &Path) -> Result<Self> {
        let (node_cpu, apple_cpu) = match ARCH {
            "x86_64" => ("x64", "x86_64"),
            "aarch64" => ("arm64", "arm64"),
            _ => bail!("can't make a release for {ARCH}"),
        };
        let headers = output(Command::new("objdump").arg("-p").arg(program).env("LC_ALL", "C"))?;
        let (system, node_os, wheel_tag) = match OS {
            "linux" => ("unknown-linux-gnu", "linux", format!("{}_{ARCH}", linux_tag(&headers)?)),
            "macos" => ("apple-darwin", "darwin", format!("{}_{apple_cpu}", macos_tag(&headers)?)),
            _ => bail!("can't make a release for {OS}"),
        };
        Ok(Self { target: format!("{ARCH}-{system}"), wheel_tag, node_os, node_cpu })
    }
}

fn linux_tag(headers: &str) -> Result<String> {
    check_libraries(values(headers, "NEEDED"), |library| {
        library.split_once(".so").is_some_and(|(name, _)| C_RUNTIME.contains(&name))
    })?;

    let mut minors = Vec::new();
    for version in headers.split_whitespace().filter_map(|word| word.strip_prefix("GLIBC_")) {
        let minor = version.split('.').nth(1).and_then(|minor| minor.parse::<u32>().ok());
        minors.push(minor.with_context(|| format!("can't tell which glibc has GLIBC_{version}"))?);
    }
    let newest = minors.iter().max().context("the program doesn't use glibc")?;
    Ok(format!("manylinux_2_{newest}"))
}

fn macos_tag(headers: &str) -> Result<String> {
    check_libraries(values(headers, "name"), |library| {
        library.starts_with("/usr/lib/") || library.starts_with("/System/")
    })?;

    let version = values(headers, "minos").pop().context("the program names no macOS version")?;
    Ok(format!("macosx_{}", version.replace('.', "_")))
}

fn check_libraries(mut libraries: Vec<&str>, is_in_system: fn(&str) -> bool) -> Result<()> {
    libraries.retain(|library| !is_in_system(library));
    ensure!(
        libraries.is_empty(),
        "the program needs shared libraries that users may lack: {}; link them statically",
        libraries.join(", ")
    );
    Ok(())
}

/// The second word of each line that starts with `key`.
fn values<'a>(headers: &'a str, key: &str) -> Vec<&'a str> {
    let mut values = Vec::new();
    for mut words in headers.lines().map(str::split_whitespace) {
        if words.next() == Some(key) {
            values.extend(words.next());
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINUX: &str = "
  NEEDED               libgcc_s.so.1
  NEEDED               libc.so.6
  required from libc.so.6:
    0x09691a75 0x00 02 GLIBC_2.2.5
    0x069691b4 0x00 03 GLIBC_2.34
    0x0d696919 0x00 04 GLIBC_2.9
";
    const MACOS: &str = "
    minos 11.0
         name /usr/lib/libSystem.B.dylib (offset 24)
";

    #[test]
    fn the_tag_names_the_oldest_system_that_can_run_the_program() {
        assert_eq!(linux_tag(LINUX).unwrap(), "manylinux_2_34");
        assert_eq!(macos_tag(MACOS).unwrap(), "macosx_11_0");
        // This name has no version number, so we can't tell which glibc the program needs.
        assert!(linux_tag(&format!("{LINUX} 0x00fd0e42 0x00 05 GLIBC_ABI_DT_RELR")).is_err());
    }

    #[test]
    fn a_program_that_needs_openssl_is_refused() {
        for result in [
            linux_tag(&format!("{LINUX} NEEDED libcrypto.so.3")),
            macos_tag(&format!("{MACOS} name /opt/homebrew/lib/libcrypto.3.dylib (offset 24)")),
        ] {
            assert!(result.unwrap_err().to_string().contains("libcrypto"));
        }
    }
}
