//! Times the commands and the API, with a small input and with ten times a large one.
//!
//! A command's time includes its requests, so a request has its own row only if it reads a list.
//! Commands that run until they are stopped have no row, and neither has `wrap`, whose input comes
//! from another toolchain.

mod messages;
mod project;
mod tenants;

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use pumphouse_e2e::{TestEnv, request, run_within};
use serde_json::Value;

use super::is_selected;
use crate::setup::Setup;

const LIMIT: Duration = Duration::from_mins(15);

type Scenario = fn(usize) -> Result<Stopwatch>;

/// What grows, its small and its largest number, and the commands.
const SCENARIOS: [(&str, [usize; 2], Scenario); 3] = [
    ("messages", [1_000, 100_000], messages::time),
    ("tenants", [10, 1_000], tenants::time),
    ("test cases", [10, 1_000], project::time),
];

pub(super) fn measure(setup: &Setup, names: &[String]) -> Result<()> {
    for (what, sizes, scenario) in SCENARIOS {
        if !is_selected(what, names) {
            continue;
        }

        let [few, many] = if setup.is_quick { [5, 20] } else { sizes };
        println!("\n| | {few} {what} | {many} {what} |\n|---|---|---|");
        let (few, many) = (scenario(few)?.times, scenario(many)?.times);
        for ((label, few), (_, many)) in few.into_iter().zip(many) {
            println!("| `{label}` | {:.2} s | {:.2} s |", few.as_secs_f64(), many.as_secs_f64());
        }
    }
    Ok(())
}

/// Runs commands in a test's folder, and keeps their times. A command that fails ends the benchmark.
struct Stopwatch {
    env: TestEnv,
    times: Vec<(String, Duration)>,
}

impl Stopwatch {
    fn new(env: TestEnv) -> Self {
        Self { env, times: Vec::new() }
    }

    fn time<T>(&mut self, label: &str, work: impl FnOnce(&TestEnv) -> T) -> T {
        let started = Instant::now();
        let result = work(&self.env);
        self.times.push((label.to_owned(), started.elapsed()));
        result
    }

    /// Returns the command's output.
    fn command(&mut self, line: &str) -> String {
        self.command_with(line, &[], "")
    }

    /// The `extra` arguments are left out of the label.
    fn command_with(&mut self, line: &str, extra: &[&str], input: &str) -> String {
        self.time(line, |env| {
            let mut command = env.pumphouse(&Vec::from_iter(line.split(' ')));
            run_within(LIMIT, command.args(extra), input).ok().stdout
        })
    }

    fn get(&mut self, path: &str) -> Result<()> {
        let response = self.time(&format!("GET {path}"), |env| {
            request("GET", &(env.admin() + path), &env.token(), &Value::Null)
        });
        ensure!(response.status == 200, "GET {path}: {}", response.text);
        eprintln!("GET {path}: {} bytes", response.text.len());
        Ok(())
    }
}
