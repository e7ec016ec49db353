//! The command line.

pub(crate) mod dead_letters;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use pumphouse_config::{parse_duration, parse_size};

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
    /// Show the state of a running host's subscriptions and handlers
    Status(Status),
    /// Show the deliveries of a running host as they happen
    Tail(Tail),
    /// Show rejected messages by cause, and redrive or discard them
    DeadLetters(Box<dead_letters::DeadLetters>),
    /// Stop receiving the messages of a subscription
    Pause(Pause),
    /// Receive the messages of a paused subscription again
    Resume(Pause),
    /// Show what the tenants of a running host use
    Tenants(Tenants),
    /// Create a handler project
    New(New),
    /// Turn a WebAssembly module, as C and Go compilers write it, into a handler component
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
    /// The configuration file
    pub(crate) config: PathBuf,
    /// Start all subscriptions paused, for example to work only on dead letters
    #[arg(long)]
    pub(crate) paused: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Check {
    /// The configuration file
    pub(crate) config: PathBuf,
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
    /// A message is { "body": "…" } with the optional fields "id", "source", "delivery_count", "headers", "content_type",
    /// "ordering_key" and "published_at". A binary body is "body_base64". The output of `peek --json`, `publish --json`
    /// and `aws sqs receive-message` works too.
    #[arg(required_unless_present = "body")]
    pub(crate) message: Option<PathBuf>,
    /// The body of the message, instead of a file
    #[arg(long, value_name = "TEXT", conflicts_with = "message", allow_hyphen_values = true)]
    pub(crate) body: Option<String>,
    /// Pass a dead letter with its rejection headers, instead of restoring the original message
    #[arg(long)]
    pub(crate) keep_rejection: bool,
    /// Use the grants and limits that this configuration file has for the component
    #[arg(long, value_name = "FILE", conflicts_with_all = ["settings", "secrets", "http", "wasi_async", "deadline", "memory"])]
    pub(crate) grants: Option<PathBuf>,
    /// Give the handler a setting; can be repeated
    #[arg(long = "config", value_name = "NAME=VALUE")]
    pub(crate) settings: Vec<String>,
    /// Give the handler a secret from a variable or a file; can be repeated
    #[arg(long = "secret", value_name = "NAME=env:VARIABLE|file:PATH")]
    pub(crate) secrets: Vec<String>,
    /// Let the handler call a host, such as `api.example.com`, `*.example.com` or `http://127.0.0.1:8080`; can be repeated
    #[arg(long = "http", value_name = "HOST")]
    pub(crate) http: Vec<String>,
    /// The allowed methods for --http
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

#[derive(Debug, Args)]
pub(crate) struct Publish {
    /// The configuration file
    pub(crate) config: PathBuf,
    /// The subscription whose source gets the message
    pub(crate) subscription: String,
    /// The body
    #[arg(long, value_name = "TEXT", group = "input", allow_hyphen_values = true)]
    pub(crate) body: Option<String>,
    /// A file with the body; `-` reads standard input
    #[arg(long, group = "input")]
    pub(crate) file: Option<PathBuf>,
    /// Publish each line of standard input as a separate message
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
pub(crate) struct Peek {
    /// The configuration file
    pub(crate) config: PathBuf,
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
pub(crate) struct RunningHost {
    /// The host's configuration file
    #[arg(default_value = "pumphouse.toml")]
    pub(crate) config: PathBuf,
    /// The host's admin address, instead of the configuration file
    #[arg(long, value_name = "ADDRESS", conflicts_with = "config")]
    pub(crate) admin: Option<std::net::SocketAddr>,
}

// Like `RunningHost`, for commands that have other positional arguments.
#[derive(Debug, Args)]
pub(crate) struct HostOptions {
    /// The host's configuration file
    #[arg(long, short, global = true, value_name = "FILE", default_value = "pumphouse.toml")]
    config: PathBuf,
    /// The host's admin address, instead of the configuration file
    #[arg(long, global = true, value_name = "ADDRESS", conflicts_with = "config")]
    admin: Option<std::net::SocketAddr>,
}

impl From<&HostOptions> for RunningHost {
    fn from(options: &HostOptions) -> Self {
        Self { config: options.config.clone(), admin: options.admin }
    }
}

#[derive(Debug, Args)]
pub(crate) struct Pause {
    /// The subscription
    pub(crate) subscription: String,
    #[command(flatten)]
    pub(crate) host: HostOptions,
}

#[derive(Debug, Args)]
pub(crate) struct Status {
    #[command(flatten)]
    pub(crate) host: RunningHost,
    /// Only check whether the host is ready; if not, say why and exit with 1
    #[arg(long)]
    pub(crate) ready: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Tail {
    #[command(flatten)]
    pub(crate) host: RunningHost,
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
    pub(crate) host: RunningHost,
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

fn duration(text: &str) -> Result<Duration, &'static str> {
    let duration =
        parse_duration(text).filter(|time| !time.is_zero() && *time <= Duration::from_hours(12));
    duration.ok_or("expected a duration from 1ms to 12h with a unit, for example 30s")
}

fn memory(text: &str) -> Result<u64, &'static str> {
    let bytes = parse_size(text).filter(|bytes| (64 << 10..=4 << 30).contains(bytes));
    bytes.ok_or("expected a size from 64KiB to 4GiB with a unit, for example 64MiB")
}
