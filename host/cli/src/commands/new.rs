//! `pumphouse new`: creates a handler project that builds and passes its test.

mod projects;

use std::os::unix::fs::symlink;
use std::path::Path;

use anyhow::{Context, Result, bail};

use crate::args::{Language, New, quote};
use crate::exit::{Exit, note, print};
use crate::remote::target::{URL_VARIABLE, variable};

/// Names that cargo rejects or that have another meaning in the project.
const RESERVED: [&str; 16] = [
    "alloc",
    "core",
    "proc_macro",
    "proc-macro",
    "pumphouse-sdk",
    "serde",
    "std",
    "test",
    "crate",
    "fn",
    "impl",
    "mod",
    "self",
    "super",
    "type",
    "use",
];

const NEXT_STEPS: &str = "  pumphouse dev      # try it with messages that you type
  pumphouse test     # run its test cases
  pumphouse run      # start a host, and leave it running
  pumphouse deploy   # in another terminal: deploy to that host

To deploy to your team's host instead, set PUMPHOUSE_URL and PUMPHOUSE_TOKEN.";

const NEXT_STEPS_WITH_WIT: &str = "
The interface is in wit/handler.wit. README.md says how to build a component for it, and deploy it.";

pub(crate) fn new(arguments: &New) -> Result<Exit> {
    let name = check_name(&arguments.name)?;
    let folder = Path::new(name);
    if folder.exists() {
        bail!("{name} already exists; choose another name");
    }

    for (path, text) in projects::files(arguments.lang, name) {
        write(&folder.join(path), &text)?;
    }
    if arguments.lang != Language::Wit {
        pumphouse_build::write_sdk(folder)?;
    }
    if matches!(arguments.lang, Language::Js | Language::Ts) {
        // The link that `npm install` would create, so that unit tests work before that.
        std::fs::create_dir(folder.join("node_modules"))
            .and_then(|()| symlink("../pumphouse", folder.join("node_modules/pumphouse")))
            .context("can't link the SDK into node_modules")?;
    }

    let folder = arguments.folder.clone().unwrap_or_default().join(name);
    let folder = quote(&folder.to_string_lossy());
    let next_steps = if arguments.lang == Language::Wit { NEXT_STEPS_WITH_WIT } else { NEXT_STEPS };
    print(format!("created {folder}\n\n  cd {folder}\n{next_steps}"));
    if let Some(url) = variable(URL_VARIABLE) {
        note(format!("warning: {URL_VARIABLE} is already set, so `deploy` goes to {url}"));
    }
    Ok(Exit::Done)
}

/// Checks that cargo, the file system and the configuration accept the name.
fn check_name(name: &str) -> Result<&str> {
    let starts_with_letter = name.starts_with(|c: char| c.is_ascii_lowercase());
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_';
    if RESERVED.contains(&name) {
        bail!("invalid project name {name:?}: Rust or cargo reserves it");
    }

    if !starts_with_letter || !name.chars().all(is_allowed) || name.len() > 64 {
        bail!(
            "invalid project name {name:?}: use up to 64 lowercase letters, digits, `-` and `_`, starting with a letter"
        );
    }
    Ok(name)
}

fn write(path: &Path, text: &str) -> Result<()> {
    let folder = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder)
        .with_context(|| format!("can't create {}", folder.display()))?;
    std::fs::write(path, text).with_context(|| format!("can't write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_cargo_accepts_are_valid() {
        for good in ["orders", "order-audit", "a1_b"] {
            assert!(check_name(good).is_ok(), "{good}");
        }
        for bad in ["", "Orders", "1st", "../up", "a b", "test", "self", "pumphouse-sdk", "-x"] {
            assert!(check_name(bad).is_err(), "{bad}");
        }
    }
}
