//! Reads a configuration from a file or a text, or reports everything that is wrong with it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use pumphouse_broker_common::Brokers;
use pumphouse_contract::{Severity, TextError, text};
use pumphouse_reader::{Code, Diagnostics, Problem, Report, join, read_document};
use pumphouse_reader::{Secret, SecretError};

use crate::analysis::{findings, plans, rules, shared_store, sharing};
use crate::sections::root::Config;
use crate::sections::tenant::{Grants, HandlerConfig};

const MAX_FILE_BYTES: u64 = 16 << 20;
const SUBSCRIPTIONS_WAIT: &str = "the handler's subscriptions wait until it is available, and a \
    host on which they already work refuses to reload this file";

/// A function that checks the URL in `host.store` or `grants.database`. It must not connect, and
/// its error must not quote the URL, which may contain a password.
pub type CheckDatabaseUrl = fn(&str) -> Result<(), &'static str>;

/// A valid configuration with its warnings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loaded {
    /// The configuration.
    pub config: Config,
    /// The warnings.
    pub warnings: Diagnostics,
}

/// Reads a file of at most 16 MiB. Blocks, so don't call it from async code. Doesn't check the
/// component files, because a host can start without them.
///
/// # Errors
/// Returns all errors and warnings if there is at least one error.
pub fn load(path: &Path, brokers: &Brokers) -> Result<Loaded, Diagnostics> {
    parse_and_check(&read_text(path)?, path, brokers, |config, report| {
        report.check_files();
        check_subscriptions(config, report);
    })
}

/// Does the same as [`load`], but doesn't check that the files in `[host]` exist. A program that
/// only publishes a message needs the broker's files, but not the host's certificate.
///
/// # Errors
/// Returns all errors and warnings if there is at least one error.
pub fn load_without_host_files(path: &Path, brokers: &Brokers) -> Result<Loaded, Diagnostics> {
    parse_and_check(&read_text(path)?, path, brokers, |_, report| {
        report.skip_files("host.");
        report.check_files();
    })
}

/// Warns if the file has no subscriptions. Call this after all other checks: if there is an error,
/// that may be why no subscription was read, and the warning would mislead.
fn check_subscriptions(config: &Config, report: &Report<'_>) {
    if config.subscriptions.is_empty() && !report.has_any_error() {
        let message = "the file has no subscriptions: a host would handle nothing, and one that has subscriptions refuses to reload it";
        report.add(Severity::Warning, "", 0..0, Problem::new(Code::Missing, message));
    }
}

/// Does the same as [`load`], and also checks each handler's component and secrets.
/// `check_component` returns the keys of the grants that the component uses, or why the host can't
/// run it. `check_url` is `None` if the program can't connect to PostgreSQL.
///
/// # Errors
/// Those of [`load`], and also missing or unusable components.
pub fn check(
    path: &Path,
    brokers: &Brokers,
    check_url: Option<CheckDatabaseUrl>,
    check_component: impl Fn(&HandlerConfig) -> Result<BTreeSet<&'static str>, TextError>,
) -> Result<Loaded, Diagnostics> {
    parse_and_check(&read_text(path)?, path, brokers, |config, report| {
        report.check_files();
        check_admin_token(config, report);
        if let Some(url) = &config.host.store {
            check_database_url(
                "host.store",
                url,
                check_url,
                "the host can't start without it",
                report,
            );
        }
        for handler in all_handlers(config) {
            let key = handler.key_path("component");
            check_secrets(handler, report);
            if let Some(database) = &handler.grants.database {
                let key = handler.key_path("grants.database.url");
                check_database_url(&key, &database.url, check_url, SUBSCRIPTIONS_WAIT, report);
            }

            let Some(component) = &handler.component else { continue };
            report.check_file(&key, component);
            match component.is_file().then(|| check_component(handler)) {
                Some(Ok(used)) => check_grants(handler, &used, report),
                Some(Err(message)) => report.error(&key, Problem::new(Code::Unsupported, message)),
                None => {}
            }
        }
        check_subscriptions(config, report);
    })
}

/// Reports the handler's settings and secrets that can't be read. That is only a warning, because
/// the configuration is often checked on a machine without the secrets.
fn check_secrets(handler: &HandlerConfig, report: &Report<'_>) {
    let Grants { config, secrets, .. } = &handler.grants;
    let settings =
        config.iter().map(|(name, value)| (join("grants.settings", name), value.resolve()));
    let secrets =
        secrets.iter().map(|(name, value)| (join("grants.secrets", name), value.resolve()));
    for (key, value) in settings.chain(secrets) {
        if let Err(error) = value {
            let message = format!("{error}; {SUBSCRIPTIONS_WAIT}");
            report.warn(&handler.key_path(&key), Problem::new(Code::Unreadable, message));
        }
    }
}

/// Reports an admin token that isn't a valid token. Ignores a token that can't be read, because it
/// may exist only on the machine where the host runs.
fn check_admin_token(config: &Config, report: &Report<'_>) {
    if let Some(token) = &config.host.admin_token
        && let Err(error @ SecretError::Token(_)) = token.resolve_token()
    {
        report.error("host.admin.token", Problem::wrong_value(error.to_string()));
    }
}

/// Reports an invalid database URL. A URL that can't be read gets only a warning, because it may
/// exist only on the machine where the host runs. The text `if_unreadable` is appended to that
/// warning.
fn check_database_url(
    key: &str,
    url: &Secret,
    check_url: Option<CheckDatabaseUrl>,
    if_unreadable: &str,
    report: &Report<'_>,
) {
    let Some(check_url) = check_url else {
        let message = "this program was built without the feature `postgres`";
        return report.error(key, Problem::new(Code::Unsupported, message));
    };

    match url.resolve().map(|url| check_url(&url)) {
        Ok(Ok(())) => {}
        Ok(Err(message)) => report.error(key, Problem::wrong_value(message)),
        Err(error) => {
            report.warn(key, Problem::new(Code::Unreadable, format!("{error}; {if_unreadable}")))
        }
    }
}

fn check_grants(handler: &HandlerConfig, used: &BTreeSet<&str>, report: &Report<'_>) {
    let Grants { config, secrets, http, tcp, publish, database, .. } = &handler.grants;
    for (key, is_missing) in [
        ("settings", config.is_empty()),
        ("secrets", secrets.is_empty()),
        ("http", http.is_empty()),
        ("tcp", tcp.is_empty()),
        ("publish", publish.is_empty()),
        ("database", database.is_none()),
    ] {
        if is_missing && used.contains(key) {
            let message =
                format!("the component imports {key}, but the handler has no `grants.{key}`");
            report.warn(&handler.key_path("component"), Problem::new(Code::Grant, message));
        }
    }
}

/// Reads a text as if it were the file at this path. Relative paths start at its directory. Reads
/// no other file.
///
/// # Errors
/// Returns all errors and warnings if there is at least one error.
pub fn parse(text: &str, path: &Path, brokers: &Brokers) -> Result<Loaded, Diagnostics> {
    parse_and_check(text, path, brokers, |_, _| {})
}

fn parse_and_check(
    text: &str,
    path: &Path,
    brokers: &Brokers,
    check_files: impl FnOnce(&Config, &Report<'_>),
) -> Result<Loaded, Diagnostics> {
    let report = Report::new(path, text);
    let Some(mut config) = read_document(&report, |root| Config::read(root, brokers)) else {
        return Err(report.finish());
    };

    // This check must come first. It lets a tenant read another tenant's dead letters only if the
    // file sets `reads_dead_letters`. The next step sets that field for every subscription that
    // reads dead letters, and the check would then always pass.
    sharing::check(&config, &report);
    config.find_readers_of_dead_letters();
    config.apply_batches();
    rules::review_by_brokers(&mut config, &report);
    rules::check(&config, &report);
    shared_store::check(&config, &report);
    findings::check(&config, &report);
    plans::check(&config, &report);
    all_handlers(&config).for_each(|handler| handler.warn_about_private_hosts(&report));
    all_handlers(&config).for_each(|handler| handler.warn_about_tcp_rules(&report));
    check_files(&config, &report);
    let diagnostics = report.finish();
    if diagnostics.errors() > 0 {
        return Err(diagnostics);
    }
    Ok(Loaded { config, warnings: diagnostics })
}

/// The handlers of tenants and of plans.
fn all_handlers(config: &Config) -> impl Iterator<Item = &HandlerConfig> {
    config.handlers.values().chain(config.plans.values().flat_map(|plan| plan.handlers.values()))
}

fn read_text(path: &Path) -> Result<String, Diagnostics> {
    let fail = |message: &str, text: &str, offset| {
        let report = Report::new(path, text);
        report.add(Severity::Error, "", offset..offset, Problem::new(Code::Unreadable, message));
        report.finish()
    };
    let bytes = read_bytes(path).map_err(|error| {
        fail(&format!("the configuration {} can't be read: {error}", path.display()), "", 0)
    })?;

    // After an error, `text` has everything before the invalid byte.
    let mut text = String::new();
    match text::decode(&*bytes).read_to_string(&mut text) {
        Ok(_) => Ok(text),
        Err(error) => Err(fail(&error.to_string(), &text, text.len())),
    }
}

fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    // Check before opening: opening a pipe would block until something writes to it.
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(io::Error::other("it is longer than 16 MiB"));
    }
    Ok(bytes)
}
