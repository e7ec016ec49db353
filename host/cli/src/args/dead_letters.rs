//! The command line of `pumphouse dead-letters`.

use std::num::NonZeroU32;
use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use pumphouse_contract::{Reason, TextError, Timestamp};
use pumphouse_store::dead_letters::{Filter, Search};

use super::HostOptions;
use super::time::time;

#[derive(Debug, Args)]
pub(crate) struct DeadLetters {
    #[command(subcommand)]
    pub(crate) command: Option<DeadLetterCommand>,
    #[command(flatten)]
    pub(crate) host: HostOptions,
    /// Read the destinations first, to find dead letters that this host hasn't seen
    #[arg(long, global = true)]
    pub(crate) scan: bool,
    /// Print JSON
    #[arg(long, global = true)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) filter: FilterOptions,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DeadLetterCommand {
    /// List dead letters, oldest first
    List {
        #[command(flatten)]
        selection: Selection,
        /// Maximum number of dead letters to show
        #[arg(long, default_value_t = 50, conflicts_with = "all")]
        max: usize,
    },
    /// Show why a message failed, with its stack trace, log lines, headers and body
    Show {
        #[command(flatten)]
        selection: Selection,
        /// How to show the body [default: text, or hex if it isn't text]
        #[arg(long, value_enum)]
        format: Option<BodyFormat>,
    },
    /// Hand dead letters back to their handlers, and remove those that succeed
    Redrive(RedriveOptions),
    /// Remove dead letters permanently
    Discard(DiscardOptions),
    /// Print dead letters as JSON, one per line, for `invoke` and `publish --message`
    Export(Selection),
    /// Save a dead letter in the current project, as a case for `pumphouse test` that expects `ack`
    SaveTest(SaveTestOptions),
    /// List the scans, redrives and discards that are running
    Jobs {
        /// Cancel this job instead
        #[arg(long, value_name = "ID")]
        cancel: Option<String>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct SaveTestOptions {
    /// The id of a dead letter, or of its original message
    pub(crate) id: String,
    /// The name of the case [default: dead-letter-ID]
    #[arg(long)]
    pub(crate) name: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct Selection {
    /// Ids of dead letters, or of their original messages
    #[arg(value_name = "ID")]
    pub(crate) ids: Vec<String>,
    /// All dead letters, or all that match the filters
    #[arg(long, conflicts_with = "ids")]
    pub(crate) all: bool,
}

#[derive(Debug, Args)]
pub(crate) struct DiscardOptions {
    #[command(flatten)]
    pub(crate) selection: Selection,
    /// Append each dead letter to this file before it is removed, like `export`
    #[arg(long, value_name = "FILE", value_parser = file_for_saving)]
    pub(crate) save: Option<PathBuf>,
    /// Only show what would be removed
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Don't ask before removing the given ids; with --save, the command never asks
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Remove all that match, without asking and without a copy
    #[arg(long, conflicts_with = "save")]
    pub(crate) unsaved: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RedriveOptions {
    #[command(flatten)]
    pub(crate) selection: Selection,
    /// Only show what would go where
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Maximum number of messages per second
    #[arg(long, value_name = "NUMBER")]
    pub(crate) rate: Option<NonZeroU32>,
    /// Replace the body of one dead letter with this file, or the body in its edited export; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    pub(crate) with_body: Option<PathBuf>,
    /// Call the handler that failed, or publish to the source of a subscription with one handler
    #[arg(long, value_parser = ["handler", "source"], default_value = "handler")]
    pub(crate) via: String,
    /// Redrive even if that may repeat a committed transaction, an HTTP write or a known duplicate
    #[arg(long)]
    pub(crate) force: bool,
    /// The subscription for dead letters that the broker moved, or whose subscription was renamed
    #[arg(long, value_name = "SUBSCRIPTION")]
    pub(crate) to: Option<String>,
    /// A handler for dead letters that the broker moved, or whose handler was renamed; repeatable
    #[arg(long = "to-handler", value_name = "[TENANT/]NAME")]
    pub(crate) to_handlers: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum BodyFormat {
    Text,
    Json,
    Hex,
}

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Filters")]
pub(crate) struct FilterOptions {
    /// Only messages with all these words in their id, body, headers or error, in any letter case
    #[arg(long, global = true, value_name = "TEXT", value_parser = words)]
    search: Option<String>,
    /// Only this group of the summary
    #[arg(long, global = true, value_name = "ID")]
    group: Option<String>,
    /// Only messages of this subscription
    #[arg(long, global = true, value_name = "NAME")]
    subscription: Option<String>,
    /// Only messages that this handler rejected; `TENANT/*` for those that no handler got
    #[arg(long, global = true, value_name = "[TENANT/]NAME")]
    handler: Option<String>,
    /// Only messages that were rejected for this reason
    #[arg(long, global = true, value_parser = Reason::ALL.map(Reason::label))]
    reason: Option<String>,
    /// Only messages whose error contains this text
    #[arg(long, global = true, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    text: Option<String>,
    /// Only messages that were rejected since then: `2h` (ago), or `2026-12-24T14:02:00Z`
    #[arg(long, global = true, value_name = "TIME", value_parser = time)]
    since: Option<Timestamp>,
    /// Only messages that were rejected until then
    #[arg(long, global = true, value_name = "TIME", value_parser = time)]
    until: Option<Timestamp>,
    /// Only messages whose last redrive had the result `duplicate`
    #[arg(long, global = true)]
    duplicates: bool,
    /// The dead letters that only the index still has, or whose destination was renamed
    #[arg(long, global = true, conflicts_with = "scan")]
    missing: bool,
}

impl FilterOptions {
    pub(crate) fn with_ids(&self, ids: &[String]) -> Result<Filter, TextError> {
        let Self {
            search,
            group,
            subscription,
            handler,
            reason,
            text,
            since,
            until,
            duplicates,
            missing,
        } = self.clone();
        let ids = (!ids.is_empty()).then(|| ids.iter().cloned().collect());
        Ok(Filter {
            ids,
            group,
            subscription,
            handler,
            reason,
            text,
            search: search.map(Search::try_from).transpose()?,
            since,
            until,
            duplicates,
            missing,
            owner: None,
        })
    }
}

fn words(text: &str) -> Result<String, TextError> {
    text.parse::<Search>().map(String::from)
}

fn file_for_saving(text: &str) -> Result<PathBuf, &'static str> {
    if text == "-" {
        return Err("expected a file, because each message must be on a disk before it is removed");
    }
    Ok(text.into())
}
