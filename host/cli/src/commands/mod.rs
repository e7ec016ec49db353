//! The commands, one per file.

mod build;
mod check;
mod dead_letters;
mod dev;
mod invoke;
mod logs;
mod new;
mod pause;
mod peek;
mod publish;
mod run;
mod status;
mod tail;
mod tenants;
mod test;
mod timeline;
mod tokens;
mod ui;
mod values;
mod versions;

pub(crate) use build::{build, wrap};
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

use anyhow::Result;
use clap::CommandFactory;

use crate::args::{Arguments, Completions};
use crate::exit::{Exit, print};

pub(crate) fn completions(arguments: &Completions) -> Result<Exit> {
    let mut text = Vec::new();
    clap_complete::generate(arguments.shell, &mut Arguments::command(), "pumphouse", &mut text);
    print(String::from_utf8_lossy(&text).trim_end());
    Ok(Exit::Done)
}
