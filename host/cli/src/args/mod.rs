//! The command line.

pub(crate) mod dead_letters;
pub(crate) mod tokens;
pub(crate) mod values;
pub(crate) mod versions;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use pumphouse_config::{Secret, parse_duration, parse_size};
use pumphouse_contract::ports::ReadUrl;
use ureq::http::Uri;

/// Runs message handlers as sandboxed WebAssembly components
#[derive(Debug, Parser)]
#[command(name = "pumphouse", version, disable_help_subcommand = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run the handlers until SIGTERM or SIGINT
    Run(Run),
    /// Check a configuration file, without connecting to a broker
    Check(Check),
    /// Call a handler with a message, without a broker
    Invoke(Invoke),
    /// Publish a message to the source of a subscription
    Publish(Publish),
    /// Show messages in a queue of the embedded broker, without receiving them
    Peek(Peek),
    /// Show the state of subscriptions and handlers, on all hosts that share a store
    Status(Status),
    /// Show the deliveries of one host as they happen
    Tail(Tail),
    /// Show rejected messages by cause, and redrive or discard them
    DeadLetters(Box<dead_letters::DeadLetters>),
    /// Stop receiving the messages of a subscription
    Pause(Pause),
    /// Receive the messages of a paused subscription again
    Resume(Pause),
    /// Show what the tenants use on one host
    Tenants(Tenants),
    /// Create, list and revoke the tokens with which tenants use a host
    Tokens(tokens::Tokens),
    /// Set, list and unset a handler's settings
    Settings(values::Settings),
    /// Set, list and unset a handler's secrets
    Secrets(values::Secrets),
    /// Show a handler's last 1,000 log lines and faults, from all hosts
    Logs(Logs),
    /// Create a handler project
    New(New),
    /// Try a project with messages that you type, and build it again when you save
    Dev(Dev),
    /// Build a handler project, with its dependencies, into one .wasm file
    Build(Build),
    /// Build a handler project and run its test cases, without the network
    Test(Test),
    /// Upload a new version of a handler, and wait until every host runs it
    Deploy(versions::Deploy),
    /// Show the deployments and rollbacks of a handler
    History(versions::History),
    /// Return a handler to an earlier version
    Rollback(versions::Rollback),
    /// Turn a WebAssembly module from another toolchain into a handler component
    Wrap(Wrap),
    /// Print the version
    Version(Version),
    /// Print shell completions
    Completions(Completions),
    /// Compile one component; the host starts this
    #[command(hide = true)]
    CompileWorker(CompileWorker),
}

#[derive(Debug, Args)]
pub(crate) struct Run {
    #[command(flatten)]
    pub(crate) config: ConfigFile,
    /// Start all subscriptions paused, for example to work only on dead letters
    #[arg(long)]
    pub(crate) paused: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Logs {
    /// Keep showing new lines
    #[arg(long, short)]
    pub(crate) follow: bool,
    /// Print one JSON object for each line
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) handler: HandlerOptions,
}

#[derive(Debug, Args)]
pub(crate) struct Check {
    #[command(flatten)]
    pub(crate) config: ConfigFile,
    /// Print every setting of tenants, handlers and subscriptions, defaults included
    #[arg(long, short)]
    pub(crate) verbose: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Invoke {
    /// The component
    pub(crate) component: PathBuf,
    /// A file with messages as JSON; `-` reads standard input
    ///
    /// A message is { "body": "…" } with the optional fields "id", "source", "delivery_count",
    /// "headers", "content_type", "ordering_key" and "published_at". A binary body is
    /// "body_base64". The output of `peek --json`, `publish --json` and `aws sqs receive-message`
    /// works too, and so does a test event for Lambda.
    #[arg(required_unless_present = "body")]
    pub(crate) message: Option<PathBuf>,
    /// The body of the message, instead of a file
    #[arg(long, value_name = "TEXT", conflicts_with = "message", allow_hyphen_values = true)]
    pub(crate) body: Option<String>,
    /// Pass a dead letter with its rejection headers, instead of restoring the original message
    #[arg(long)]
    pub(crate) keep_rejection: bool,
    /// Use the handler's grants and limits from this configuration file
    #[arg(long, short = 'c', visible_alias = "config", value_name = "FILE", value_parser = grants_file,
        conflicts_with_all = ["settings", "secrets", "http", "wasi_async", "deadline", "memory"])]
    pub(crate) grants: Option<PathBuf>,
    /// The handler in that file [default: the one with this component, or the one that rejected the
    /// message]
    #[arg(long, value_name = "TENANT/NAME", requires = "grants")]
    pub(crate) handler: Option<String>,
    #[command(flatten)]
    pub(crate) database: DatabaseOption,
    /// If the handler acknowledges, commit its transaction, and publish its messages to the
    /// destinations in --grants
    #[arg(long)]
    pub(crate) commit: bool,
    /// Give the handler a setting; can be repeated
    #[arg(long = "setting", value_name = "NAME=VALUE")]
    pub(crate) settings: Vec<String>,
    /// Give the handler a secret from a variable or a file; can be repeated
    #[arg(long = "secret", value_name = "NAME=env:VARIABLE|file:PATH")]
    pub(crate) secrets: Vec<String>,
    /// Let the handler call a host, such as `api.example.com`, `*.example.com` or
    /// `http://127.0.0.1:8080`; can be repeated
    #[arg(long = "http", value_name = "HOST")]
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
    /// Allow a component that uses async functions or WASI 0.3 (experimental)
    #[arg(long = "async")]
    pub(crate) wasi_async: bool,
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
    /// The URL is checked later, because clap's errors would print its password.
    pub(crate) fn url_reader(&self) -> Option<ReadUrl> {
        let text = self.database.clone()?;
        Some(match parse_secret(&text) {
            Some(secret) => pumphouse_runtime::url_reader(&secret),
            None => Arc::new(move || Ok(text.clone())),
        })
    }
}

#[derive(Debug, Args)]
#[command(allow_missing_positional = true)]
pub(crate) struct Publish {
    #[command(flatten)]
    pub(crate) host: HostOptions,
    /// The subscription whose source gets the message
    pub(crate) subscription: String,
    /// The body
    #[arg(long, value_name = "TEXT", group = "input", allow_hyphen_values = true)]
    pub(crate) body: Option<String>,
    /// A file with the body; `-` reads standard input
    #[arg(long, group = "input")]
    pub(crate) file: Option<PathBuf>,
    /// Publish each line of standard input as a separate message, except blank lines
    #[arg(long, group = "input")]
    pub(crate) lines: bool,
    /// A file with whole messages, in a format that `invoke` accepts; `-` reads standard input
    #[arg(long, value_name = "FILE", group = "input")]
    pub(crate) message: Option<PathBuf>,
    /// A header; can be repeated
    #[arg(long = "header", value_name = "NAME=VALUE", allow_hyphen_values = true)]
    pub(crate) headers: Vec<String>,
    /// The ordering key
    #[arg(long, value_name = "KEY", allow_hyphen_values = true)]
    pub(crate) key: Option<String>,
    /// The media type of the body
    #[arg(long, value_name = "TYPE")]
    pub(crate) content_type: Option<String>,
    /// Number of copies to publish
    #[arg(long, default_value_t = 1)]
    pub(crate) count: u32,
    /// Print each published message as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
#[command(allow_missing_positional = true)]
pub(crate) struct Peek {
    #[command(flatten)]
    pub(crate) host: HostOptions,
    /// The queue
    pub(crate) queue: String,
    /// Show only the message with this id, or the dead letter that had it; searches the first 100
    #[arg(long, conflicts_with = "max")]
    pub(crate) id: Option<String>,
    /// Maximum number of messages to show
    #[arg(long, default_value_t = 10)]
    pub(crate) max: usize,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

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

#[derive(Debug, Args)]
#[command(allow_missing_positional = true)]
pub(crate) struct Pause {
    #[command(flatten)]
    pub(crate) host: HostOptions,
    /// The subscription
    pub(crate) subscription: String,
}

#[derive(Debug, Args)]
pub(crate) struct Status {
    #[command(flatten)]
    pub(crate) host: HostOptions,
    /// Only check whether this host, its configuration and its subscriptions work; if not, say why
    /// and exit with 1
    #[arg(long)]
    pub(crate) ready: bool,
    /// Show each subscription's last hour, with its deployments
    #[arg(long, conflicts_with = "ready")]
    pub(crate) last_hour: bool,
    /// Show or check only this subscription and its handler
    #[arg(long, value_name = "NAME")]
    pub(crate) subscription: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Tail {
    #[command(flatten)]
    pub(crate) host: HostOptions,
    /// Show only this subscription
    #[arg(long, value_name = "NAME")]
    pub(crate) subscription: Option<String>,
    /// Print JSON, one object per delivery
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Tenants {
    #[command(flatten)]
    pub(crate) host: HostOptions,
    /// Show the handlers of this tenant
    #[arg(long, value_name = "TENANT")]
    pub(crate) handlers: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct New {
    /// Name of the project and its folder
    pub(crate) name: String,
    /// Where to create the folder
    #[arg(long, default_value = ".")]
    pub(crate) directory: PathBuf,
    /// The handler's language
    #[arg(long, value_enum, default_value_t = Language::Rust)]
    pub(crate) lang: Language,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Language {
    Rust,
    /// JavaScript
    Js,
    /// TypeScript
    Ts,
    Python,
    C,
    Go,
}

#[derive(Debug, Args)]
pub(crate) struct Dev {
    /// The project's folder
    #[arg(default_value = ".")]
    pub(crate) folder: PathBuf,
    /// The function to call in Python or JavaScript, as for `build`
    #[arg(long, value_name = "MODULE.FUNCTION")]
    pub(crate) entry: Option<String>,
    /// The handler in the project's pumphouse.toml whose grants and limits apply, if it has several
    #[arg(long, value_name = "TENANT/NAME")]
    pub(crate) handler: Option<String>,
    /// The port on 127.0.0.1 that takes messages over HTTP [default: 9190, or any free one]
    #[arg(long)]
    pub(crate) port: Option<u16>,
    #[command(flatten)]
    pub(crate) database: DatabaseOption,
}

#[derive(Debug, Args)]
pub(crate) struct Build {
    /// The project's folder
    #[arg(default_value = ".")]
    pub(crate) folder: PathBuf,
    /// The function to call in Python or JavaScript, written as for Lambda: `index.handler`
    /// [default: the only one with a usual name]
    #[arg(long, value_name = "MODULE.FUNCTION")]
    pub(crate) entry: Option<String>,
    /// Where to write the component [default: the folder's name with `.wasm`, inside it]
    #[arg(long, short, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, Args)]
#[command(after_help = "\
Each .toml file in the project's folder `test-cases` is a case:

  [message]
  body = '{\"quantity\": 2}'

  [expect]
  outcome = \"ack\"    # or defer, reject, fault

  [[expect.published]]    # optional, like all that follows
  destination = \"shipping\"
  body = '{\"parcels\": 1}'

  [secrets]          # or [settings]
  token = \"test-token\"

  [[http]]
  url = \"https://api.example.com/price\"
  response.body = '{\"cents\": 250}'")]
pub(crate) struct Test {
    /// Run only the cases that have this text in their name
    #[arg(value_name = "NAME")]
    pub(crate) filter: Option<String>,
    /// Also write the results to this file, as JUnit XML
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    /// The project's folder
    #[arg(long, default_value = ".")]
    pub(crate) directory: PathBuf,
    /// The function to call in Python or JavaScript, as for `build`
    #[arg(long, value_name = "MODULE.FUNCTION")]
    pub(crate) entry: Option<String>,
    /// Test this component instead of building the project
    #[arg(long, value_name = "FILE", conflicts_with = "entry")]
    pub(crate) component: Option<PathBuf>,
    /// The handler in the project's pumphouse.toml whose grants and limits apply [default: the one
    /// with this component]
    #[arg(long, value_name = "TENANT/NAME")]
    pub(crate) handler: Option<String>,
    #[command(flatten)]
    pub(crate) database: DatabaseOption,
}

#[derive(Debug, Args)]
pub(crate) struct Wrap {
    /// The module; `-` reads standard input
    pub(crate) module: PathBuf,
    /// Where to write the component
    #[arg(long, short)]
    pub(crate) output: PathBuf,
}

#[derive(Debug, Args)]
pub(crate) struct Version {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct CompileWorker {
    /// Written by the host
    pub(crate) arguments: Vec<std::ffi::OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Completions {
    /// The shell
    pub(crate) shell: clap_complete::Shell,
}

/// Also accepts a URL, as `curl` takes it.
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

/// Parses `env:VARIABLE` and `file:PATH`.
pub(crate) fn parse_secret(text: &str) -> Option<Secret> {
    match text.split_once(':')? {
        ("env", variable) => Some(Secret::Env(variable.to_owned())),
        ("file", path) => Some(Secret::File(path.into())),
        _ => None,
    }
}

fn grants_file(text: &str) -> Result<PathBuf, &'static str> {
    if text.contains('=') && !Path::new(text).exists() {
        return Err("expected a file; for a setting, use --setting NAME=VALUE");
    }
    Ok(text.into())
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    let duration =
        parse_duration(text).filter(|time| !time.is_zero() && *time <= Duration::from_hours(12));
    duration.ok_or("expected a duration from 1ms to 12h with a unit, for example 30s")
}

fn memory(text: &str) -> Result<u64, &'static str> {
    let bytes = parse_size(text).filter(|bytes| (64 << 10..=4 << 30).contains(bytes));
    bytes.ok_or("expected a size from 64KiB to 4GiB with a unit, for example 64MiB")
}

#[cfg(test)]
mod tests {
    use super::*;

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
