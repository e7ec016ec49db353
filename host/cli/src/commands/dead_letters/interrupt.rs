//! Catches signals while a job runs, so that the command can cancel the job before it exits.

use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use anyhow::{Context, Result};
use tokio::signal::unix::{SignalKind, signal};

use crate::exit::note;

/// The hint for a job whose id or state the command doesn't know.
pub(super) const MAY_CONTINUE: &str = "the job may continue on the host; `pumphouse dead-letters \
    jobs` shows it, and `--cancel ID` stops it";

static IS_LISTENING: AtomicBool = AtomicBool::new(false);
static HAS_JOB: AtomicBool = AtomicBool::new(false);
static IS_REQUESTED: AtomicBool = AtomicBool::new(false);

/// While this guard exists, a signal doesn't end the program, and only makes [`is_requested`]
/// return true. A second Ctrl-C still ends the program.
pub(super) struct SignalGuard(());

impl SignalGuard {
    pub(super) fn new() -> Result<Self> {
        if !IS_LISTENING.swap(true, SeqCst) {
            listen().context("can't listen for signals")?;
        }

        HAS_JOB.store(true, SeqCst);
        Ok(Self(()))
    }
}

impl Drop for SignalGuard {
    fn drop(&mut self) {
        HAS_JOB.store(false, SeqCst);
    }
}

/// Asks the command to cancel its job.
pub(super) fn request() {
    IS_REQUESTED.store(true, SeqCst);
}

pub(super) fn is_requested() -> bool {
    IS_REQUESTED.load(SeqCst)
}

/// Installs the signal handlers before it returns, so that no job can start without them.
fn listen() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let mut kinds = vec![SignalKind::interrupt(), SignalKind::terminate()];
    if !is_hangup_ignored() {
        kinds.push(SignalKind::hangup());
    }

    for kind in kinds {
        let mut signals = runtime.block_on(async { signal(kind) })?;
        runtime.spawn(async move {
            while signals.recv().await.is_some() {
                on_signal(kind);
            }
        });
    }
    std::thread::Builder::new().spawn(move || runtime.block_on(std::future::pending::<()>()))?;
    Ok(())
}

fn on_signal(kind: SignalKind) {
    if HAS_JOB.load(SeqCst) {
        // Only a second Ctrl-C exits: shells and `timeout` may send SIGTERM or SIGHUP twice.
        let is_repeated = IS_REQUESTED.swap(true, SeqCst);
        if !is_repeated || kind != SignalKind::interrupt() {
            return;
        }
        note(MAY_CONTINUE);
    }

    // Exit with the code that a shell reports for a program that this signal has killed.
    std::process::exit(128 + kind.as_raw_value());
}

/// Whether SIGHUP is ignored, as under `nohup`. The command must then install no handler for it, or
/// closing the terminal would cancel the job. Always false without Linux's `/proc`.
fn is_hangup_ignored() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).is_some_and(|it| it & 1 == 1)
}
