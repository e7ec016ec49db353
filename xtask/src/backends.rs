//! Installs the backends that are registered in `tests/brokers/src/backends/mod.rs`.
//!
//! This asks that crate's program for them. As a dependency, the crate would have to be compiled
//! before every command of xtask.

use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::run::{cargo, check, output, run, target};
use crate::tools::{Missing, Tests, Tool};

/// Builds the program, and one small test. Without a test, cargo would choose other features for
/// the dependencies and compile them again later.
const BUILD: [&str; 6] =
    ["build", "--workspace", "--bin", "pumphouse-test-brokers", "--test", "servers"];

/// A tool that consists of servers.
pub(crate) struct Backend {
    pub(crate) tool: Tool,
    servers: Vec<&'static str>,
}

/// Builds the program, and returns its backends. They are never freed, so that they can be used like
/// the tools that are constants.
pub(crate) fn list() -> Result<&'static [Backend]> {
    run(&mut cargo(&BUILD))?;

    let mut backends = Vec::new();
    for line in output(program().arg("list"))?.lines() {
        backends.push(Backend::parse(line).with_context(|| format!("invalid backend: {line}"))?);
    }
    Ok(backends.leak())
}

/// Installs the backends. Returns those that are missing.
pub(crate) fn install(backends: &'static [Backend]) -> Vec<Missing> {
    backends.iter().filter_map(|backend| backend.tool.install(|| backend.install())).collect()
}

fn program() -> Command {
    Command::new(target().join("debug/pumphouse-test-brokers"))
}

impl Backend {
    pub(crate) fn install(&self) -> Result<()> {
        self.servers.iter().try_for_each(|server| check(program().args(["install", server])))
    }

    fn parse(line: &str) -> Option<Self> {
        let json: &'static Value = Box::leak(serde_json::from_str(line).ok()?);

        let mut tests = Vec::new();
        for pair in json["tests"].as_array()? {
            tests.push(Tests { program: pair[0].as_str()?, filter: pair[1].as_str()? });
        }
        let tool = Tool {
            name: json["title"].as_str()?,
            advice: json["advice"].as_str()?,
            broker: json["broker"].as_str(),
            tests: tests.leak(),
        };
        let servers = json["servers"].as_array()?.iter().filter_map(Value::as_str).collect();
        Some(Self { tool, servers })
    }
}
