//! Runs a job on the host, and shows its progress.

use std::collections::BTreeMap;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, Result};
use indicatif::ProgressBar;
use pumphouse_contract::dead_letters::{DeadLetterReport, DeadLetterResult, JobStatus};
use pumphouse_telemetry::Escaped;
use serde_json::{Value, json};
use ureq::http::Method;

use super::show;
use crate::commands::client::Client;
use crate::exit::{Exit, note, print};

/// How often the progress is updated.
const WAIT: &str = "wait_ms=250";
/// The exit code of a program that SIGINT has ended.
const INTERRUPTED: i32 = 130;

/// Whether Ctrl-C should cancel a job instead of ending the program. Ctrl-C clears it.
static CAN_CANCEL: AtomicBool = AtomicBool::new(false);

/// How a job has ended.
pub(super) struct Ending {
    status: JobStatus,
    /// Whether the user has pressed Ctrl-C.
    pub(super) was_interrupted: bool,
}

impl Ending {
    pub(super) fn is_success(&self) -> bool {
        self.status.is_success()
    }

    /// Whether the job ran to its end. Single dead letters may still have failed.
    pub(super) fn is_complete(&self) -> bool {
        self.status.errors.is_empty() && !self.was_interrupted
    }

    /// Prints the job's errors.
    pub(super) fn report(&self) -> Exit {
        self.status.errors.iter().for_each(|error| note(format!("error: {}", Escaped(error))));
        if self.is_success() { Exit::Done } else { Exit::Failed }
    }
}

/// Prints the result of each dead letter, and then the totals.
pub(super) struct Results {
    as_json: bool,
    totals: BTreeMap<DeadLetterResult, u64>,
}

impl Results {
    pub(super) fn new(as_json: bool) -> Self {
        Self { as_json, totals: BTreeMap::new() }
    }

    pub(super) fn print(&mut self, report: &DeadLetterReport) {
        *self.totals.entry(report.result).or_default() += 1;
        print(if self.as_json { json!(report).to_string() } else { line(report) });
    }

    pub(super) fn has_failures(&self) -> bool {
        self.totals.keys().any(|result| !result.is_success())
    }

    pub(super) fn print_totals(&self, exit: Exit) {
        let totals =
            self.totals.iter().map(|(result, count)| format!("{count} {}", result.label()));
        match &*totals.collect::<Vec<_>>().join(", ") {
            "" if exit == Exit::Done => note(show::NO_MATCH),
            "" => {}
            totals if self.as_json => note(totals),
            totals => print(totals),
        }
    }
}

pub(super) fn line(DeadLetterReport { id, result, detail }: &DeadLetterReport) -> String {
    let colon = if result.is_success() { "" } else { ":" };
    format!("{}  {}{colon} {}", Escaped(id), result.label(), Escaped(detail))
}

/// Starts a job and waits for its end.
pub(super) fn run(
    client: &Client,
    operation: &str,
    request: &Value,
    mut on_result: impl FnMut(DeadLetterReport),
) -> Result<Ending> {
    catch_interrupts();
    CAN_CANCEL.store(true, Ordering::SeqCst);
    let progress = ProgressBar::new_spinner();
    let path = format!("/v1/dead-letters/{operation}?{WAIT}");
    let mut job: JobStatus = serde_json::from_value(client.post(&path, request)?)?;
    let interrupted =
        || format!("the {operation} was interrupted; it is safe to repeat, also on another host");
    loop {
        progress.suspend(|| job.results.drain(..).for_each(&mut on_result));
        if job.done {
            break;
        }
        let path = format!("/v1/jobs/{}", job.id);
        if CAN_CANCEL.load(Ordering::SeqCst) {
            progress.set_message(describe_progress(&job));
        } else {
            progress.set_message("finishing the messages in progress");
            client.send(Method::DELETE, &path).with_context(interrupted)?;
        }
        progress.tick();
        job = client.get(&format!("{path}?{WAIT}&after={}", job.next)).with_context(interrupted)?;
    }
    progress.finish_and_clear();
    let was_interrupted = !CAN_CANCEL.swap(false, Ordering::SeqCst);
    Ok(Ending { status: job, was_interrupted })
}

fn describe_progress(JobStatus { read, selected, next, waiting_for, .. }: &JobStatus) -> String {
    let done = if *selected > 0 { format!(", {next} of {selected} done") } else { String::new() };
    let waiting = waiting_for.as_ref().map(|what| format!("; waiting for {what}"));
    format!("{read} received from the broker{done}{}", waiting.unwrap_or_default())
}

/// If this fails, Ctrl-C ends the program, and the host stops the job later.
fn catch_interrupts() {
    static STARTED: Once = Once::new();
    STARTED.call_once(|| {
        std::thread::spawn(|| -> std::io::Result<()> {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
            loop {
                runtime.block_on(tokio::signal::ctrl_c())?;
                if !CAN_CANCEL.swap(false, Ordering::SeqCst) {
                    std::process::exit(INTERRUPTED);
                }
            }
        });
    });
}
