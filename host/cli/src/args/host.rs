//! The arguments with which commands find a configuration file, a running host or its handler.

use std::path::{Path, PathBuf};

use clap::Args;
use ureq::http::Uri;

#[derive(Debug, Args)]
pub(crate) struct ConfigFile {
    /// The configuration file [default: pumphouse.toml]
    #[arg(value_name = "CONFIG", conflicts_with = "config")]
    config_argument: Option<PathBuf>,
    /// The same as CONFIG
    #[arg(long, short, global = true, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl ConfigFile {
    /// Whether the command line names the file.
    pub(crate) fn is_given(&self) -> bool {
        self.config.is_some() || self.config_argument.is_some()
    }

    pub(crate) fn path(&self) -> &Path {
        self.config
            .as_deref()
            .or(self.config_argument.as_deref())
            .unwrap_or(Path::new("pumphouse.toml"))
    }
}

// How every command finds a running host.
#[derive(Debug, Args)]
pub(crate) struct HostOptions {
    #[command(flatten)]
    pub(crate) config: ConfigFile,
    /// The host's address, instead of the one in the configuration file [env: `PUMPHOUSE_URL`]
    #[arg(long, global = true, value_name = "URL", value_parser = parse_url)]
    pub(crate) url: Option<String>,
}

impl HostOptions {
    /// The host that runs this configuration file.
    pub(crate) fn from_config(path: &Path) -> Self {
        (&RemoteOptions { config: Some(path.to_owned()), url: None }).into()
    }
}

// The same for commands that need their positional arguments for something else.
#[derive(Debug, Args)]
pub(crate) struct RemoteOptions {
    /// The configuration file of a host on this machine [default: pumphouse.toml]
    #[arg(long, short, global = true, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The host's address, instead of the one in the configuration file [env: `PUMPHOUSE_URL`]
    #[arg(long, global = true, value_name = "URL", value_parser = parse_url)]
    url: Option<String>,
}

// How a command finds one handler of a running host.
#[derive(Debug, Args)]
pub(crate) struct HandlerOptions {
    /// The handler, as NAME or TENANT/NAME [default: the name of the current folder]
    #[arg(long, global = true, value_name = "NAME")]
    pub(crate) handler: Option<String>,
    #[command(flatten)]
    pub(crate) host: RemoteOptions,
}

impl From<&RemoteOptions> for HostOptions {
    fn from(RemoteOptions { config, url }: &RemoteOptions) -> Self {
        let config = ConfigFile { config_argument: None, config: config.clone() };
        Self { config, url: url.clone() }
    }
}

/// Returns `SCHEME://HOST:PORT`. Without a scheme, it needs a port and means HTTP.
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

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::args::{
        Arguments, Check, Command, Pause, Peek, Publish, Run, Status, Tail, Tenants, Ui,
    };

    fn parse(line: &str) -> Command {
        let words = ["pumphouse"].into_iter().chain(line.split_whitespace());
        Arguments::try_parse_from(words).unwrap_or_else(|error| panic!("{line}: {error}")).command
    }

    /// The configuration file and the admin address.
    fn host_of(line: &str) -> (PathBuf, Option<String>) {
        let host = match parse(line) {
            Command::Run(Run { config, .. }) | Command::Check(Check { config, .. }) => {
                HostOptions { config, url: None }
            }
            Command::Publish(Publish { host, .. })
            | Command::Peek(Peek { host, .. })
            | Command::Status(Status { host, .. })
            | Command::Ui(Ui { host })
            | Command::Tail(Tail { host, .. })
            | Command::Tenants(Tenants { host, .. })
            | Command::Pause(Pause { host, .. })
            | Command::Resume(Pause { host, .. }) => host,
            Command::DeadLetters(command) => command.host,
            other => panic!("{other:?}"),
        };
        (host.config.path().to_owned(), host.url)
    }

    #[test]
    fn every_command_finds_its_file_and_host_in_the_same_way() {
        for (name, rest) in [
            ("run", ""),
            ("check", ""),
            ("publish", "orders --body x"),
            ("peek", "orders"),
            ("status", ""),
            ("ui", ""),
            ("tail", ""),
            ("tenants", ""),
            ("pause", "orders"),
            ("resume", "orders"),
            ("dead-letters", ""),
            ("dead-letters", "list"),
        ] {
            assert_eq!(host_of(&format!("{name} {rest}")), ("pumphouse.toml".into(), None));
            for line in [
                format!("{name} a.toml {rest}"),
                format!("{name} --config a.toml {rest}"),
                format!("{name} {rest} -c a.toml"),
            ] {
                assert_eq!(host_of(&line), ("a.toml".into(), None), "{line}");
            }

            if !["run", "check"].contains(&name) {
                for address in ["localhost:9180", "http://localhost:9180/"] {
                    let (_, url) = host_of(&format!("{name} {rest} --url {address}"));
                    assert_eq!(url.as_deref(), Some("http://localhost:9180"), "{name}");
                }
            }
        }
    }
}
