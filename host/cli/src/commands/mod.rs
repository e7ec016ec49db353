//! The commands, one per file.

mod build;
mod check;
mod client;
mod dead_letters;
mod dev;
mod effects;
mod handler_name;
mod hosts;
mod invoke;
mod logs;
mod messages;
mod new;
mod pause;
mod peek;
mod publish;
mod render;
mod run;
mod status;
mod table;
mod tail;
mod target;
mod tenants;
mod test;
mod timeline;
mod tokens;
mod ui;
mod values;
mod versions;
mod wrap;

pub(crate) use build::build;
pub(crate) use check::check;
pub(crate) use dead_letters::dead_letters;
pub(crate) use dev::dev;
pub(crate) use invoke::invoke;
pub(crate) use logs::logs;
pub(crate) use new::new;
pub(crate) use pause::{pause, resume};
pub(crate) use peek::peek;
pub(crate) use publish::publish;
pub(crate) use run::run;
pub(crate) use status::status;
pub(crate) use tail::tail;
pub(crate) use tenants::tenants;
pub(crate) use test::test;
pub(crate) use tokens::tokens;
pub(crate) use ui::ui;
pub(crate) use values::{secrets, settings};
pub(crate) use versions::{deploy, history, rollback};
pub(crate) use wrap::wrap;

use anyhow::{Context, Result};
use clap::CommandFactory;

use crate::args::{Arguments, Completions};
use crate::exit::{Exit, print};

pub(crate) fn completions(arguments: &Completions) -> Result<Exit> {
    let mut text = Vec::new();
    clap_complete::generate(arguments.shell, &mut Arguments::command(), "pumphouse", &mut text);
    print(String::from_utf8_lossy(&text).trim_end());
    Ok(Exit::Done)
}

/// Checks a name before it becomes part of a URL.
fn check_name(what: &str, name: &str) -> Result<()> {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    anyhow::ensure!(
        !name.is_empty() && name.chars().all(is_valid),
        "invalid {what} name {name:?}; use letters, digits, `-`, `_` and `.`"
    );
    Ok(())
}

/// Splits `NAME=VALUE`.
fn split_pair(text: &str) -> Result<(String, String)> {
    let (name, value) =
        text.split_once('=').with_context(|| format!("{text:?} is not NAME=VALUE"))?;
    Ok((name.to_owned(), value.to_owned()))
}

/// The user's folder for caches.
fn cache_home() -> Option<std::path::PathBuf> {
    let configured = std::env::var_os("XDG_CACHE_HOME").map(std::path::PathBuf::from);
    configured
        .filter(|path| path.is_absolute())
        .or_else(|| Some(std::env::home_dir()?.join(".cache")))
}

/// Reads a file, or standard input for `-`.
fn read(path: &std::path::Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if path.as_os_str() == "-" {
        std::io::Read::read_to_end(&mut std::io::stdin().lock(), &mut bytes)
            .context("can't read standard input")?;
    } else {
        bytes = std::fs::read(path).with_context(|| format!("can't read {}", path.display()))?;
    }
    Ok(bytes)
}
