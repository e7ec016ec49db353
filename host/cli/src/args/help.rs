//! The first screen of `--help`. Clap can't group commands, so this writes their list.

use std::path::Path;
use std::sync::LazyLock;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, CommandFactory, Error, FromArgMatches};

use super::{Arguments, quote};
use crate::{brokers, host};

pub(super) const GROUPS: [(&str, &[&str]); 4] = [
    ("Develop", &["new", "sdk", "dev", "test", "build"]),
    ("Deploy", &["deploy", "history", "rollback", "settings", "secrets"]),
    ("Watch", &["status", "ui", "logs", "tail", "dead-letters"]),
    ("Operate", &["run", "check", "publish", "pause", "resume", "tenants", "tokens"]),
];

/// Rarely needed commands. `--help` lists their names, but doesn't describe them.
pub(super) const RARE: [&str; 4] = ["invoke", "peek", "wrap", "completions"];

const FOOTER: &str = "\
Start with `pumphouse new orders`. Every command has --help.
Commands use the host of pumphouse.toml. For another, set PUMPHOUSE_URL and PUMPHOUSE_TOKEN.";

pub(crate) fn parse() -> Result<Arguments, Error> {
    Arguments::from_arg_matches(&command().try_get_matches().map_err(suggest_flag)?)
}

pub(super) fn command() -> Command {
    static VERSION: LazyLock<String> = LazyLock::new(|| {
        let brokers = brokers::all().keys().join(", ");
        format!("{} (brokers: {brokers}; handlers: {})", env!("CARGO_PKG_VERSION"), host::WIT)
    });

    let command = Arguments::command();
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());

    let mut lines = vec!["{about}\n\n{usage-heading} {usage}".to_owned()];
    for (group, names) in GROUPS {
        lines.push(format!("\n{header}{group}:{header:#}"));
        lines.extend(names.iter().filter_map(|name| {
            let about = command.find_subcommand(name)?.get_about()?;
            Some(format!("  {literal}{name:14}{literal:#}{about}"))
        }));
    }
    lines.push(format!("\n{header}Rarely needed:{header:#} {}", RARE.join(", ")));
    lines.push(format!("\n{header}Options:{header:#}\n{{options}}\n\n{FOOTER}"));

    command.version(VERSION.as_str()).help_template(lines.join("\n"))
}

/// If an unexpected argument is a folder or a `.toml` file, adds a tip about the flag that it
/// needs. People forget the flag, because other programs take such paths without one.
pub(super) fn suggest_flag(mut error: Error) -> Error {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidArg) else { return error };
    let tip = match Path::new(word) {
        _ if error.kind() != ErrorKind::UnknownArgument => return error,
        path if path.extension().is_some_and(|it| it == "toml") => "a configuration, use --config",
        path if path.is_dir() => "a folder, use -C",
        _ => return error,
    };

    let tip = format!("to name {tip} {}", quote(word));
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    error
}
