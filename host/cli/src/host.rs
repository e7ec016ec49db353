//! Loads the configuration and sets up the process for the commands.

use std::io::IsTerminal;
use std::path::Path;

use anyhow::Result;
use pumphouse_config::{Config, Diagnostics, Loaded};
use pumphouse_sandbox::WorkerProgram;
use pumphouse_telemetry::{LogSettings, init_logs};

use crate::exit::InvalidConfig;

/// The interface that handlers implement.
pub(crate) const WIT: &str = "pumphouse:handler@1.0.0";

/// The log directive that keeps audit records at every log level (D-9).
const AUDIT: &str = "pumphouse::audit=info";

/// The log directive that silences OpenTelemetry's library. Our exporter of traces reports its
/// problems itself, at a limited rate.
const OPENTELEMETRY: &str = "opentelemetry_sdk=off";

pub(crate) fn is_terminal() -> bool {
    std::io::stdout().is_terminal()
}

/// Loads the configuration and its warnings.
pub(crate) fn load(path: &Path) -> Result<Loaded, InvalidConfig> {
    pumphouse_config::load(path, &crate::brokers::all()).map_err(|findings| describe(&findings))
}

/// Loads the configuration on a machine that may lack the host's files, such as its certificate.
pub(crate) fn load_without_host_files(path: &Path) -> Result<Loaded, InvalidConfig> {
    let loaded = pumphouse_config::load_without_host_files(path, &crate::brokers::all());
    loaded.map_err(|findings| describe(&findings))
}

fn describe(findings: &Diagnostics) -> InvalidConfig {
    // Quote the file's lines only on a terminal. They may contain secrets, so they must not
    // reach a log.
    let is_terminal = std::io::stderr().is_terminal();
    InvalidConfig(if is_terminal { findings.render(true) } else { findings.to_string() })
}

/// Sets up logging as configured.
pub(crate) fn log(config: &Config) -> Result<()> {
    let format = config.host.log.format;
    let filter = filter(config.host.log.level);

    let mut directives: Vec<_> = config.brokers.iter().map(|it| it.info().log_filter).collect();
    directives.retain(|directive| !directive.is_empty());
    directives.extend([AUDIT, OPENTELEMETRY]);
    Ok(init_logs(&LogSettings { format, filter, library_filter: directives.join(",") })?)
}

/// The log filter for this level. Libraries never log below `info`: the compiler's traces would
/// delay the start by minutes, and an HTTP client's contain message bodies. `RUST_LOG` can override
/// this.
fn filter(level: &str) -> String {
    match level {
        "debug" | "trace" => format!("info,pumphouse={level}"),
        _ => level.to_owned(),
    }
}

/// The command with which the host starts a worker: this same program, in a child process that
/// compiles a component or runs a tenant's handlers.
pub(crate) fn worker_program() -> WorkerProgram {
    WorkerProgram::this_program("worker")
}
