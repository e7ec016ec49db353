//! What a connection regards as its transaction.

use std::collections::BTreeMap;

use crate::errors::{INVALID_SAVEPOINT, Result, error};
use crate::settings::{Settings, size_of};
use crate::statement::Effect;

/// About the memory of a [`Progress`] without its texts.
const PROGRESS_BYTES: usize = 128;

/// What ends a transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    /// The program has begun it, and must end it.
    Commit,
    /// The program may end it. Otherwise the handler's ack commits it.
    Ack,
    /// It has only one statement or script.
    EndOfRequest,
}

pub(crate) struct Transaction {
    /// Unique in the call.
    pub(crate) number: u64,
    pub(crate) until: Until,
    /// The statement that begins it on the server, with manual transactions. A single statement
    /// needs none.
    pub(crate) begin: Option<String>,
    pub(crate) has_failed: bool,
    pub(crate) progress: Progress,
    /// The savepoints that the program has named, oldest first.
    named: Vec<(String, Progress)>,
    named_bytes: usize,
}

/// What a rollback to a savepoint restores.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    pub(crate) effect: Effect,
    pub(crate) is_read_only: bool,
    /// The settings that the connection will have after a commit.
    pub(crate) settings: Settings,
    /// Those of `SET LOCAL`. `None` stands for the default.
    pub(crate) local: BTreeMap<String, Option<String>>,
}

impl Progress {
    fn size(&self) -> usize {
        let local =
            self.local.iter().map(|(name, it)| name.len() + it.as_ref().map_or(0, String::len));
        PROGRESS_BYTES + size_of(&self.settings) + local.sum::<usize>()
    }

    /// The settings in effect, for a connection with these defaults.
    pub(crate) fn effective(&self, defaults: &Settings) -> Settings {
        let mut all = self.settings.clone();
        for (name, value) in &self.local {
            all.remove(name);
            all.extend(value.clone().map(|value| (name.clone(), value)));
        }
        defaults.clone().into_iter().chain(all).collect()
    }
}

impl Transaction {
    pub(crate) fn new(
        number: u64,
        until: Until,
        begin: Option<String>,
        progress: Progress,
    ) -> Self {
        Self {
            number,
            until,
            begin,
            has_failed: false,
            progress,
            named: Vec::new(),
            named_bytes: 0,
        }
    }

    /// About the memory that it takes.
    pub(crate) fn size(&self) -> usize {
        self.progress.size() + self.named_bytes + self.begin.as_ref().map_or(0, String::len)
    }

    pub(crate) fn has_savepoints(&self) -> bool {
        !self.named.is_empty()
    }

    pub(crate) fn add_savepoint(&mut self, name: String) {
        self.named_bytes += name.len() + self.progress.size();
        self.named.push((name, self.progress.clone()));
    }

    /// Returns how many savepoints are older than the newest one with this name.
    pub(crate) fn find_savepoint(&self, name: &str) -> Result<usize> {
        let index = self.named.iter().rposition(|(other, _)| other == name);
        index
            .ok_or_else(|| error(INVALID_SAVEPOINT, format!("savepoint \"{name}\" does not exist")))
    }

    pub(crate) fn keep_savepoints(&mut self, count: usize) {
        for (name, progress) in self.named.drain(count..) {
            self.named_bytes -= name.len() + progress.size();
        }
    }

    pub(crate) fn roll_back_to(&mut self, index: usize) {
        self.keep_savepoints(index + 1);
        self.progress = self.named.last().map(|(_, it)| it.clone()).unwrap_or_default();
        self.has_failed = false;
    }
}
