//! The arguments with which commands find a configuration file, a running host or its handler.

use std::path::{Path, PathBuf};

use clap::Args;
use ureq::http::Uri;

/// The configuration file of a project, and the default one of a host.
pub(crate) const CONFIG_FILE: &str = "pumphouse.toml";

#[derive(Debug, Clone, Args)]
pub(crate) struct ConfigFile {
    /// The configuration file [default: pumphouse.toml]
    #[arg(long, short, global = true, value_name = "FILE", display_order = 100)]
    config: Option<PathBuf>,
}

impl ConfigFile {
    /// Whether the command line names the file.
    pub(crate) fn is_given(&self) -> bool {
        self.config.is_some()
    }

    pub(crate) fn path(&self) -> &Path {
        self.config.as_deref().unwrap_or(Path::new(CONFIG_FILE))
    }
}

// How every command finds a running host.
#[derive(Debug, Clone, Args)]
pub(crate) struct HostOptions {
    #[command(flatten)]
    pub(crate) config: ConfigFile,
    /// The host's address [default: `PUMPHOUSE_URL`, or the one in the configuration]
    #[arg(long, global = true, value_name = "URL", value_parser = parse_url, display_order = 99)]
    pub(crate) url: Option<String>,
    #[arg(from_global)]
    folder: Option<PathBuf>,
}

impl HostOptions {
    /// The host that runs this configuration file.
    pub(crate) fn from_config(path: &Path) -> Self {
        Self { config: ConfigFile { config: Some(path.to_owned()) }, url: None, folder: None }
    }

    /// Formats a command to suggest to the user. The command repeats these options, so that it
    /// reaches the same host.
    pub(crate) fn command_line(&self, command: &str) -> String {
        let folder = option("-C", self.folder.as_deref().map(Path::display));
        let config = option("--config", self.config.config.as_deref().map(Path::display));
        format!("pumphouse {command}{folder}{config}{}", option("--url", self.url.as_ref()))
    }
}

// How a command finds one handler of a running host.
#[derive(Debug, Args)]
pub(crate) struct HandlerOptions {
    /// The handler [default: the name of the folder]
    #[arg(long, global = true, value_name = "[TENANT/]NAME", display_order = 98)]
    pub(crate) handler: Option<String>,
    #[command(flatten)]
    pub(crate) host: HostOptions,
}

impl HandlerOptions {
    /// A command to suggest, for the same host and handler.
    pub(crate) fn command_line(&self, command: &str) -> String {
        self.host.command_line(command) + &option("--handler", self.handler.as_ref())
    }
}

fn option(flag: &str, value: Option<impl ToString>) -> String {
    value.map(|value| format!(" {flag} {}", quote(&value.to_string()))).unwrap_or_default()
}

/// Makes the text one word for a shell.
pub(crate) fn quote(text: &str) -> String {
    if text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:".contains(c)) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Normalizes an address to `SCHEME://HOST:PORT`. An address without a scheme must have a port, and
/// gets `http`.
pub(crate) fn parse_url(text: &str) -> Result<String, &'static str> {
    const EXPECTED: &str =
        "expected an address such as https://pumphouse.example.com:9180 or localhost:9180";

    let uri: Uri = text.parse().map_err(|_| EXPECTED)?;
    let (scheme, port) = match (uri.scheme_str(), uri.port_u16()) {
        (Some("https"), port) => ("https", port.unwrap_or(443)),
        (Some("http"), port) => ("http", port.unwrap_or(80)),
        (None, Some(port)) => ("http", port),
        _ => return Err(EXPECTED),
    };

    let is_only_address = matches!(uri.path(), "" | "/") && !text.contains(['@', '?', '#']);
    match uri.host() {
        Some(host) if is_only_address => Ok(format!("{scheme}://{host}:{port}")),
        _ => Err(EXPECTED),
    }
}
