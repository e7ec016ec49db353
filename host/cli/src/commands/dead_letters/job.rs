//! Runs a dead-letter job on the host, and shows its progress.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::{Result, anyhow};
use indicatif::ProgressBar;
use pumphouse_contract::DeadLetterResult;
use pumphouse_store::dead_letters::{DeadLetterReport, JobStatus};
use pumphouse_telemetry::Escaped;
use serde::Serialize;
use serde_json::json;
use ureq::http::Method;

use super::interrupt::{self, SignalGuard};
use super::show;
use crate::exit::{self, Exit, note, print, try_print};
use crate::remote::client::{Client, encode};

/// The query parameter that makes the host answer within 250 ms, so that the progress is updated
/// that often.
const WAIT: &str = "wait_ms=250";
/// How often the command checks whether it must cancel its job.
const CANCEL_INTERVAL: Duration = Duration::from_millis(20);

/// How a job has ended.
pub(super) struct Ending {
    status: JobStatus,
    /// Whether the command got a signal, or its output was closed.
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

    /// Prints the job's errors, and returns the command's exit code.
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
        if !try_print(if self.as_json { json!(report).to_string() } else { line(report) }) {
            interrupt::request();
        }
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

/// Starts a job and waits for its end. A signal or a closed pipe cancels it.
pub(super) fn run(
    client: &Client,
    operation: &str,
    request: &impl Serialize,
    on_result: impl FnMut(DeadLetterReport),
) -> Result<Ending> {
    let _signals = SignalGuard::new()?;
    let path = format!("/v1/dead-letters/{operation}?{WAIT}");
    let job: JobStatus = client.post(&path, request).map_err(explain_failed_start)?;

    let id = &job.id.clone();
    let status = std::thread::scope(|scope| {
        // Cancel from a separate thread. This thread prints the results, so it blocks if the output
        // goes to a pager that has stopped reading.
        let (_sender, following) = channel();
        scope.spawn(move || cancel_on_request(client, id, &following));
        follow(client, job, on_result)
    });

    let status = status.map_err(|error| {
        let lost = format!("lost contact with the {operation}, which is safe to repeat");
        with_hint(&error.context(lost), &how_to_stop(id))
    })?;
    Ok(Ending { status, was_interrupted: interrupt::is_requested() })
}

pub(super) fn cancel(client: &Client, id: &str) -> Result<()> {
    client.send(Method::DELETE, &format!("/v1/jobs/{}", encode(id)))
}

/// Passes on all results, and returns the job's last status.
fn follow(
    client: &Client,
    mut job: JobStatus,
    mut on_result: impl FnMut(DeadLetterReport),
) -> Result<JobStatus> {
    let progress = ProgressBar::new_spinner();
    loop {
        progress.suspend(|| job.results.drain(..).for_each(&mut on_result));
        if job.done {
            progress.finish_and_clear();
            return Ok(job);
        }

        progress.set_message(describe_progress(&job));
        progress.tick();
        job = client.get(&format!("/v1/jobs/{}?{WAIT}&after={}", job.id, job.next))?;
    }
}

/// Cancels the job after a signal or a closed pipe. Returns without cancelling if the channel
/// `following` closes first, which means that the command has stopped waiting for the job. Exits
/// the program if the cancellation fails, because the user has asked it to stop.
fn cancel_on_request(client: &Client, id: &str, following: &Receiver<()>) {
    while !interrupt::is_requested() {
        if following.recv_timeout(CANCEL_INTERVAL) != Err(RecvTimeoutError::Timeout) {
            return;
        }
    }

    if let Err(error) = cancel(client, id) {
        exit::report(&with_hint(&error.context("the cancellation failed"), &how_to_stop(id)));
        std::process::exit(1);
    }
}

/// Puts the hint on its own line, after the causes.
fn with_hint(error: &anyhow::Error, hint: &str) -> anyhow::Error {
    anyhow!("{error:#}\n{hint}")
}

fn how_to_stop(id: &str) -> String {
    format!(
        "the job continues if its host runs; `pumphouse dead-letters jobs --cancel {id}` stops it"
    )
}

/// Adds a hint if the request may have reached the host, because the job may then be running.
fn explain_failed_start(error: anyhow::Error) -> anyhow::Error {
    let may_have_started = match error.downcast_ref::<ureq::Error>() {
        Some(ureq::Error::Io(cause)) => matches!(
            cause.kind(),
            ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof | ErrorKind::TimedOut
        ),
        Some(ureq::Error::Timeout(_)) => true,
        _ => false,
    };
    if may_have_started { with_hint(&error, interrupt::MAY_CONTINUE) } else { error }
}

fn describe_progress(job: &JobStatus) -> String {
    let JobStatus { read, selected, finished, waiting_for, cancelled, .. } = job;
    if *cancelled {
        return "cancelled; finishing the messages in progress".to_owned();
    }

    let done =
        if *selected > 0 { format!(", {finished} of {selected} done") } else { String::new() };
    let waiting = waiting_for.as_ref().map(|what| format!("; waiting for {what}"));
    format!("{read} received from the broker{done}{}", waiting.unwrap_or_default())
}
