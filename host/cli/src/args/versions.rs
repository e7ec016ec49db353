//! The arguments of `deploy`, `history` and `rollback`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::HandlerOptions;
use super::time::duration;

#[derive(Debug, Args)]
pub(crate) struct Deploy {
    /// The component [default: build the project]
    pub(crate) file: Option<PathBuf>,
    /// Deploy the version even if it was rolled back before
    #[arg(long)]
    pub(crate) force: bool,
    #[command(flatten)]
    pub(crate) canary: CanaryOptions,
    #[command(flatten)]
    pub(crate) handler: HandlerOptions,
    #[command(flatten)]
    pub(crate) wait: WaitOptions,
}

#[derive(Debug, Args)]
pub(crate) struct CanaryOptions {
    /// Try the version on this share of the messages first, such as 10%, and roll it back if it
    /// fails
    #[arg(long = "canary", value_name = "PERCENT", value_parser = percent)]
    pub(crate) percent: Option<u8>,
    /// How long the canary must run to be promoted [default: 5m]
    #[arg(long, value_name = "DURATION", requires = "percent", value_parser = duration)]
    pub(crate) min_time: Option<Duration>,
    /// How many messages the canary must handle to be promoted [default: 100]
    #[arg(long, value_name = "NUMBER", requires = "percent")]
    pub(crate) min_messages: Option<u64>,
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
    /// the version that ran before; a second rollback in a row needs a VERSION]
    #[arg(value_name = "VERSION")]
    pub(crate) to: Option<String>,
    /// Return to VERSION even if it was rolled back before
    #[arg(long, requires = "to")]
    pub(crate) force: bool,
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

fn percent(text: &str) -> Result<u8, &'static str> {
    let number = text.strip_suffix('%').unwrap_or(text).parse().ok();
    number.filter(|it| (1..=100).contains(it)).ok_or("expected a share from 1% to 100%")
}
