//! Collects the results of the conformance suite.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use parking_lot::Mutex;

use crate::configuration::{Configuration, Dispatch};

/// The result of a case for one configuration and dispatch mode. The variants go from best to
/// worst, so `max` picks the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
    /// The rule holds.
    Holds,
    /// The configuration lacks the feature, and behaves as documented without it.
    NotApplicable,
    /// A trial failed.
    Failed,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Cell {
    title: String,
    configuration: String,
    dispatch: Dispatch,
}

/// The results of a run. They don't depend on the order of the trials.
#[derive(Debug, Default)]
pub struct Results {
    marks: Mutex<BTreeMap<Cell, Mark>>,
    /// The requests that the host made to the broker, by operation and configuration.
    calls: Mutex<BTreeMap<(&'static str, String), String>>,
    pub(crate) is_filtered: bool,
    pub(crate) has_failed: AtomicBool,
}

impl Results {
    /// Whether no trial failed.
    pub fn has_passed(&self) -> bool {
        !self.has_failed.load(Ordering::SeqCst)
    }

    /// The exit code for the test program.
    pub fn exit_code(&self) -> ExitCode {
        if self.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    /// Whether the command line selected only some trials.
    pub fn is_filtered(&self) -> bool {
        self.is_filtered
    }

    /// Returns the result of a case for the configuration with this name. If it ran on several
    /// servers, this is the worst of their results. `None` if no trial ran.
    pub fn mark(&self, title: &str, configuration: &str, dispatch: Dispatch) -> Option<Mark> {
        let cell =
            Cell { title: title.to_owned(), configuration: configuration.to_owned(), dispatch };
        self.marks.lock().get(&cell).copied()
    }

    /// The calls to the broker that an operation made, such as `1 Acknowledge`.
    pub fn calls(&self, operation: &'static str, configuration: &str) -> Option<String> {
        self.calls.lock().get(&(operation, configuration.to_owned())).cloned()
    }

    pub(crate) fn record(
        &self,
        title: String,
        configuration: Configuration,
        dispatch: Dispatch,
        mark: Mark,
    ) {
        let mut marks = self.marks.lock();
        let cell = Cell { title, configuration: configuration.name.to_owned(), dispatch };
        let worst = marks.entry(cell).or_insert(mark);
        *worst = mark.max(*worst);
    }

    /// Records the requests that an operation made to the broker. Fails if another trial of the
    /// same configuration has recorded different ones.
    pub(crate) fn record_calls(
        &self,
        configuration: Configuration,
        operation: &'static str,
        calls: &str,
    ) -> Result<()> {
        let mut all = self.calls.lock();
        let expected = all
            .entry((operation, configuration.name.to_owned()))
            .or_insert_with(|| calls.to_owned());
        ensure!(
            expected == calls,
            "{operation} made {expected} in one trial and {calls} in another"
        );
        Ok(())
    }
}
