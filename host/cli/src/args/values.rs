//! The arguments of `pumphouse settings` and `pumphouse secrets`.

use clap::{Args, Subcommand};

use super::HandlerOptions;

#[derive(Debug, Args)]
pub(crate) struct Settings {
    #[command(subcommand)]
    pub(crate) action: SettingAction,
    #[command(flatten)]
    pub(crate) handler: HandlerOptions,
}

#[derive(Debug, Subcommand)]
pub(crate) enum SettingAction {
    /// Add or replace a setting
    Set {
        /// The setting's name, such as REGION
        name: String,
        /// Its value
        #[arg(allow_hyphen_values = true)]
        value: String,
        /// Change it even if the handler then can't start
        #[arg(long)]
        force: bool,
    },
    /// Show the settings and their values
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove a setting
    Unset {
        /// The setting's name
        name: String,
        /// Change it even if the handler then can't start
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Secrets {
    #[command(subcommand)]
    pub(crate) action: SecretAction,
    #[command(flatten)]
    pub(crate) handler: HandlerOptions,
}

#[derive(Debug, Subcommand)]
pub(crate) enum SecretAction {
    /// Add or replace a secret; asks for the value, or reads it from standard input
    Set {
        /// The secret's name, such as TOKEN
        name: String,
        // Refused later, because the parser's own error would print the value.
        #[arg(hide = true)]
        value: Vec<String>,
    },
    /// Show the names of the secrets; their values can't be read back
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove a secret
    Unset {
        /// The secret's name
        name: String,
    },
}
