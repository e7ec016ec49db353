//! The command line.

pub(crate) mod dead_letters;
mod help;
mod host;
mod invoke;
mod project;
#[cfg(test)]
mod repository_tests;
#[cfg(test)]
mod tests;
mod time;
pub(crate) mod tokens;
pub(crate) mod values;
pub(crate) mod versions;

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use pumphouse_contract::Timestamp;

pub(crate) use self::help::parse;
pub(crate) use self::host::{
    CONFIG_FILE, ConfigFile, HandlerOptions, HostOptions, parse_url, quote,
};
pub(crate) use self::invoke::{DatabaseOption, Invoke, parse_secret};
pub(crate) use self::project::{Build, Dev, Language, New, Test, Wrap};
use self::time::time;

/// Runs message handlers as sandboxed WebAssembly components
#[derive(Debug, Parser)]
#[command(name = "pumphouse", version, disable_help_subcommand = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
    /// Work in this folder instead of the current one
    #[arg(long, short = 'C', global = true, display_order = 100)]
    pub(crate) folder: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a project with a handler
    New(New),
    /// Add the SDK to an existing project, or update its copy
    ///
    /// Projects in Go, Rust and C build with their own copy of the SDK. In Python, the copy is only
    /// for your editor and unit tests. An update overwrites any changes to the SDK's files.
    Sdk,
    /// Try the handler with messages that you type, and rebuild when you save
    Dev(Dev),
    /// Run the project's test cases
    Test(Test),
    /// Build the project into a component
    Build(Build),

    /// Build the project, and make it the handler's active version
    Deploy(versions::Deploy),
    /// Show a handler's deployments and rollbacks
    History(versions::History),
    /// Return a handler to an earlier version
    Rollback(versions::Rollback),
    /// Set, list and unset a handler's settings
    Settings(values::Settings),
    /// Set, list and unset a handler's secrets
    Secrets(values::Secrets),

    /// Show how subscriptions and handlers are doing
    Status(Status),
    /// Open the web UI in a browser
    Ui(Ui),
    /// Show a handler's last 1,000 log lines
    Logs(Logs),
    /// Show the deliveries of one host as they happen
    Tail(Tail),
    /// Show dead letters, and redrive or discard them
    DeadLetters(Box<dead_letters::DeadLetters>),

    /// Start a host
    Run(Run),
    /// Check the configuration, and with --connect also its servers
    Check(Check),
    /// Publish a message to the source of a subscription
    Publish(Publish),
    /// Stop receiving the messages of a subscription
    Pause(Pause),
    /// Receive the messages of a paused subscription again
    Resume(Pause),
    /// Show what tenants use, or add, suspend, reset, restore or erase one
    Tenants(Tenants),
    /// Create, list and revoke the tokens of tenants
    Tokens(tokens::Tokens),

    /// Call a component with a message, without a broker
    #[command(hide = true)]
    Invoke(Invoke),
    /// Show messages in a queue of the embedded broker, without receiving them
    #[command(hide = true)]
    Peek(Peek),
    /// Turn a WebAssembly module from another toolchain into a component
    #[command(hide = true)]
    Wrap(Wrap),
    /// Print shell completions
    #[command(hide = true)]
    Completions(Completions),
    /// Compile a component or run a tenant's handlers; the host starts this
    #[command(hide = true)]
    Worker(Worker),
}

#[derive(Debug, Args)]
pub(crate) struct Ui {
    #[command(flatten)]
    pub(crate) host: HostOptions,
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
    /// Only lines since then: `2h` (ago), or `2026-12-24T14:02:00Z`
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub(crate) since: Option<Timestamp>,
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
    /// Also try the secrets, cloud identities and all servers; receives nothing and changes nothing
    ///
    /// Exits with 78 if the host or a subscription can't work, and with 1 if a server doesn't
    /// answer. Warnings don't change the exit code.
    #[arg(long)]
    pub(crate) connect: bool,
    /// Print every key of tenants, handlers and subscriptions, defaults included
    #[arg(long, short)]
    pub(crate) verbose: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Clone, Args)]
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
    /// A file with whole messages, as from `dead-letters export`; `-` reads standard input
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
    /// Show only this tenant, even if it is on a plan and no host has loaded it
    #[arg(long, value_name = "NAME", conflicts_with_all = ["ready", "last_hour"])]
    pub(crate) tenant: Option<String>,
    /// Show or check only this subscription and its handlers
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
    #[command(subcommand)]
    pub(crate) command: Option<TenantCommand>,
    #[command(flatten)]
    pub(crate) host: HostOptions,
    /// Show the handlers of this tenant
    #[arg(long, value_name = "NAME")]
    pub(crate) tenant: Option<String>,
    /// Show only the tenants whose names contain this text
    #[arg(long, value_name = "TEXT", conflicts_with = "tenant")]
    pub(crate) search: Option<String>,
    /// Print JSON, with all tenants
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TenantCommand {
    /// Add a tenant on a plan, or move it to another plan
    Add {
        /// The tenant's name: at most 64 letters, digits, `-` and `_`
        tenant: String,
        /// A plan in the host's configuration
        #[arg(long, value_name = "NAME")]
        plan: String,
    },
    /// Stop the handlers and tokens of a tenant on a plan; its messages wait
    Suspend {
        /// The tenant's name
        tenant: String,
    },
    /// Show what each tenant has used in this month or another period, on all hosts
    Usage(TenantUsage),
    /// End a tenant's workers and delete its compiled code, on all hosts
    ///
    /// Use it if a handler may have escaped from the sandbox, after you deploy a safe version.
    /// Handlers are compiled again, and interrupted messages are delivered again. Versions,
    /// settings, secrets and logs stay.
    Reset {
        /// The tenant's name
        tenant: String,
    },
    /// End a tenant's suspension
    ///
    /// If you have removed the tenant from the configuration, first add it there again. It then gets
    /// its versions, settings and secrets back. If another team gets the name, use erase.
    Restore {
        /// The tenant's name
        tenant: String,
    },
    /// Permanently erase a tenant's versions, settings, secrets, usage, logs and dead letters
    ///
    /// A tenant on a plan is removed too, with the messages that wait for it. Any other tenant must
    /// first be removed from the configuration of every host.
    Erase {
        /// The tenant's name
        tenant: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct TenantUsage {
    /// Show only this tenant
    #[arg(long, value_name = "NAME")]
    pub(crate) tenant: Option<String>,
    /// The first day in UTC, such as 2027-01-01 [default: the first of this month]
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub(crate) since: Option<Timestamp>,
    /// The day after the last one [default: all days until now]
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub(crate) until: Option<Timestamp>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Worker {
    /// Written by the host
    #[arg(allow_hyphen_values = true)]
    pub(crate) arguments: Vec<std::ffi::OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Completions {
    /// The shell
    pub(crate) shell: clap_complete::Shell,
}
