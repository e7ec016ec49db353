//! The arguments of `pumphouse tokens`.

use std::num::NonZeroU32;

use clap::{Args, Subcommand};
use pumphouse_config::parse_duration;
use pumphouse_store::tokens::Role;

use super::HostOptions;

#[derive(Debug, Args)]
pub(crate) struct Tokens {
    #[command(subcommand)]
    pub(crate) action: Action,
    #[command(flatten)]
    pub(crate) host: HostOptions,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Create a token and print it; it can't be shown again
    Create {
        /// The tenant, and a name that says who uses the token, such as acme/ci
        #[arg(value_name = "TENANT/NAME", value_parser = token_name)]
        name: String,
        /// read, deploy or operate; each includes those before it
        ///
        /// read:    see the status, usage, history, logs and dead letters
        /// deploy:  also deploy, roll back, and change settings and secrets
        /// operate: also pause and resume, and scan, redrive and discard dead letters
        #[arg(long, value_parser = role, verbatim_doc_comment)]
        role: Role,
        /// How long the token works, such as 90d [default: until it is revoked]
        #[arg(long, value_name = "DURATION", value_parser = seconds)]
        expires_in: Option<NonZeroU32>,
    },
    /// Show the tokens of all tenants
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Revoke a token on all hosts
    Revoke {
        /// The token's name
        #[arg(value_name = "TENANT/NAME", value_parser = token_name)]
        name: String,
    },
}

fn token_name(text: &str) -> Result<String, &'static str> {
    let is_name = |part: &str| {
        !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
    };
    match text.split_once('/') {
        Some((tenant, name)) if is_name(tenant) && is_name(name) => Ok(text.to_owned()),
        _ => Err("expected a tenant and a name of letters, digits, `-` and `_`, such as acme/ci"),
    }
}

fn seconds(text: &str) -> Result<NonZeroU32, &'static str> {
    let seconds = parse_duration(text).and_then(|time| u32::try_from(time.as_secs()).ok());
    seconds
        .and_then(NonZeroU32::new)
        .ok_or("expected a duration of at least 1s, such as 12h or 90d")
}

fn role(text: &str) -> Result<Role, &'static str> {
    Role::from_label(text).ok_or("expected read, deploy or operate")
}
