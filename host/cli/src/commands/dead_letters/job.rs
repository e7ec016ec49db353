//! Runs a job on the host, and shows its progress.

use std::collections::BTreeMap;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, Result};
use indicatif::ProgressBar;
use pumphouse_contract::dead_letters::{EntryReport, JobStatus};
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

/// Prints the result of each entry, and the totals.
pub(super) fn run_and_print(
    client: &Client,
    operation: &str,
    request: &Value,
    as_json: bool,
) -> Result<Exit> {
    let mut totals = BTreeMap::<_, u64>::new();
    let exit = run(client, operation, request, |report| {
        *totals.entry(report.result).or_default() += 1;
        print(if as_json { json!(report).to_string() } else { line(&report) });
    })?;
    let totals = totals.iter().map(|(result, count)| format!("{count} {}", result.label()));
    match &*totals.collect::<Vec<_>>().join(", ") {
        "" if exit == Exit::Done => note(show::NO_MATCH),
        "" => {}
        totals if as_json => note(totals),
        totals => print(totals),
    }
    Ok(exit)
}

pub(super) fn line(EntryReport { id, result, detail }: &EntryReport) -> String {
    let colon = if result.is_success() { "" } else { ":" };
    format!("{}  {}{colon} {}", Escaped(id), result.label(), Escaped(detail))
}

/// Starts a job and waits for its end. Prints its errors.
pub(super) fn run(
    client: &Client,
    operation: &str,
    request: &Value,
    mut on_result: impl FnMut(EntryReport),
) -> Result<Exit> {
    catch_interrupts();
    CAN_CANCEL.store(true, Ordering::SeqCst);
    let progress = ProgressBar::new_spinner();
    let path = format!("/v1/dead-letters/{operation}?{WAIT}");
    let mut job: JobStatus = serde_json::from_value(client.post(&path, request)?)?;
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
            client.send(Method::DELETE, &path)?;
        }
        progress.tick();
        job = client
            .get(&format!("{path}?{WAIT}&after={}", job.next))
            .with_context(|| format!("the {operation} was interrupted; it is safe to repeat"))?;
    }
    progress.finish_and_clear();
    CAN_CANCEL.store(false, Ordering::SeqCst);
    job.errors.iter().for_each(|error| note(format!("error: {}", Escaped(error))));
    Ok(if job.is_success() { Exit::Done } else { Exit::Failed })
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
