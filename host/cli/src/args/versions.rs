//! The arguments of `deploy`, `history` and `rollback`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::{HandlerOptions, duration};

#[derive(Debug, Args)]
pub(crate) struct Deploy {
    /// The component [default: build the project in the current folder]
    pub(crate) file: Option<PathBuf>,
    /// The function to call in Python or JavaScript, as for `build`
    #[arg(long, value_name = "MODULE.FUNCTION", conflicts_with = "file")]
    pub(crate) entry: Option<String>,
    #[command(flatten)]
    pub(crate) handler: HandlerOptions,
    #[command(flatten)]
    pub(crate) wait: WaitOptions,
}

#[derive(Debug, Args)]
pub(crate) struct History {
    #[command(flatten)]
    pub(crate) handler: HandlerOptions,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Rollback {
    /// A number from `pumphouse history`, or the first six or more digits of a version [default:
    /// the version that ran before]
    #[arg(value_name = "VERSION")]
    pub(crate) to: Option<String>,
    #[command(flatten)]
    pub(crate) handler: HandlerOptions,
    #[command(flatten)]
    pub(crate) wait: WaitOptions,
}

#[derive(Debug, Args)]
pub(crate) struct WaitOptions {
    /// How long to wait until every host runs the version
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = duration)]
    pub(crate) timeout: Duration,
}
