//! The arguments of `pumphouse invoke`.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use pumphouse_config::{Secret, parse_size};
use pumphouse_contract::ports::ReadUrl;

use super::time::duration;

#[derive(Debug, Args)]
pub(crate) struct Invoke {
    /// The component
    pub(crate) component: PathBuf,
    /// A file with messages as JSON; `-` reads standard input
    ///
    /// A message is { "body": "…" } with the optional fields "id", "source", "delivery_count",
    /// "headers", "content_type", "ordering_key" and "published_at". A binary body is
    /// "body_base64". The output of `peek --json`, `publish --json` and `aws sqs receive-message`
    /// works too, and so does a function's test event for SQS, SNS or Pub/Sub.
    #[arg(required_unless_present = "body")]
    pub(crate) message: Option<PathBuf>,
    /// The body of the message, instead of a file
    #[arg(long, value_name = "TEXT", conflicts_with = "message", allow_hyphen_values = true)]
    pub(crate) body: Option<String>,
    /// Pass a dead letter with its rejection headers, instead of restoring the original message
    #[arg(long)]
    pub(crate) keep_rejection: bool,
    /// Use the handler's grants and limits from this configuration file
    #[arg(long, short, value_name = "FILE",
        conflicts_with_all = ["settings", "secrets", "http", "deadline", "memory"])]
    pub(crate) config: Option<PathBuf>,
    /// The handler in that file [default: the one with this component, or the one that rejected the
    /// message]
    #[arg(long, value_name = "[TENANT/]NAME", requires = "config")]
    pub(crate) handler: Option<String>,
    #[command(flatten)]
    pub(crate) database: DatabaseOption,
    /// If the handler acknowledges, commit its transaction, and publish its messages to the
    /// destinations in --config
    #[arg(long)]
    pub(crate) commit: bool,
    /// Give the handler a setting; can be repeated
    #[arg(long = "setting", value_name = "NAME=VALUE")]
    pub(crate) settings: Vec<String>,
    /// Give the handler a secret from a variable or a file; can be repeated
    #[arg(long = "secret", value_name = "NAME=env:VARIABLE|file:PATH")]
    pub(crate) secrets: Vec<String>,
    /// Let the handler call a server, such as `api.example.com`, `*.example.com` or
    /// `http://127.0.0.1:8080`; can be repeated
    #[arg(long = "http", value_name = "SERVER")]
    pub(crate) http: Vec<String>,
    /// The allowed methods for --http, or * for all
    #[arg(
        long = "http-methods",
        value_name = "METHODS",
        value_delimiter = ',',
        default_value = "GET,HEAD",
        requires = "http"
    )]
    pub(crate) methods: Vec<String>,
    /// Allow private and loopback addresses for --http
    #[arg(long = "http-private", requires = "http")]
    pub(crate) private: bool,
    /// The time for one message, like `limits.deadline`
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration)]
    pub(crate) deadline: Duration,
    /// The memory limit, like `limits.memory`
    #[arg(long, value_name = "SIZE", default_value = "64MiB", value_parser = memory)]
    pub(crate) memory: u64,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

// How `invoke`, `test` and `dev` get a database.
#[derive(Debug, Args)]
pub(crate) struct DatabaseOption {
    /// Give the handler a PostgreSQL database; to hide a password from other users, write
    /// `env:VARIABLE` or `file:PATH`
    #[arg(long, value_name = "URL")]
    database: Option<String>,
}

impl DatabaseOption {
    /// A function that reads the database's URL. `None` without `--database`. Clap doesn't check
    /// the URL, because its error would print the password. The command checks it when it connects.
    pub(crate) fn url_reader(&self) -> Option<ReadUrl> {
        let text = self.database.clone()?;
        Some(match parse_secret(&text) {
            Some(secret) => pumphouse_runtime::url_reader(&secret),
            None => Arc::new(move || Ok(text.clone())),
        })
    }
}

/// Parses `env:VARIABLE` and `file:PATH`.
pub(crate) fn parse_secret(text: &str) -> Option<Secret> {
    match text.split_once(':')? {
        ("env", variable) => Some(Secret::Env(variable.to_owned())),
        ("file", path) => Some(Secret::File(path.into())),
        _ => None,
    }
}

fn memory(text: &str) -> Result<u64, &'static str> {
    let bytes = parse_size(text).filter(|bytes| (64 << 10..=4 << 30).contains(bytes));
    bytes.ok_or("expected a size from 64KiB to 4GiB with a unit, for example 64MiB")
}
