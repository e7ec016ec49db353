//! The commands, one per file.

pub(crate) mod build;
pub(crate) mod check;
pub(crate) mod dead_letters;
pub(crate) mod dev;
pub(crate) mod invoke;
pub(crate) mod logs;
pub(crate) mod new;
pub(crate) mod pause;
pub(crate) mod peek;
pub(crate) mod publish;
pub(crate) mod run;
pub(crate) mod sdk;
pub(crate) mod status;
pub(crate) mod tail;
pub(crate) mod tenants;
pub(crate) mod test;
mod timeline;
pub(crate) mod tokens;
pub(crate) mod ui;
mod usage;
pub(crate) mod values;
pub(crate) mod versions;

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
