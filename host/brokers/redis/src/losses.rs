//! Reports the messages that the server has destroyed before they were finished.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// How long the status shows a loss.
const SHOWN_FOR: Duration = Duration::from_hours(1);
/// The minimum time between two log lines about deleted entries. A sender that trims too much
/// causes a loss in every receive, which would flood the log.
const MIN_LOG_INTERVAL: Duration = Duration::from_mins(1);

pub(crate) struct Losses {
    stream: String,
    group: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    deleted_entries: u64,
    /// The value of `deleted_entries` in the last log line, and the time of that line.
    logged: Option<(u64, Instant)>,
    /// How many entries were ever added to the stream, according to the last answer.
    added_entries: u64,
    /// Whether the last answer has shown that the group exists.
    has_group: bool,
    last_loss: Option<(Instant, String)>,
}

impl Losses {
    pub(crate) fn new(stream: &str, group: &str) -> Self {
        Self { stream: stream.to_owned(), group: group.to_owned(), state: Mutex::default() }
    }

    /// Records how many deleted entries a script has found. Any answer from a script also proves
    /// that the group exists.
    pub(crate) fn record_answer(&self, deleted_entries: u64) {
        let mut state = self.state.lock();
        state.has_group = true;
        state.deleted_entries += deleted_entries;

        let total = state.deleted_entries;
        let describe = || {
            format!(
                "{total} entries of stream {} were deleted before group {} had finished them; trim only entries that all groups have acknowledged",
                self.stream, self.group
            )
        };
        if deleted_entries > 0 {
            state.last_loss = Some((Instant::now(), describe()));
        }

        // A loss that comes too soon after the last line is logged with a later answer.
        let needs_line = match state.logged {
            Some((logged, at)) => total > logged && at.elapsed() >= MIN_LOG_INTERVAL,
            None => total > 0,
        };
        if needs_line {
            state.logged = Some((total, Instant::now()));
            self.log(&describe());
        }
    }

    /// Records that the group is missing. That is a loss only if it has existed.
    pub(crate) fn record_missing_group(&self) {
        let mut state = self.state.lock();
        state.added_entries = 0;
        if std::mem::take(&mut state.has_group) {
            let problem = format!(
                "group {} of stream {} has disappeared, so its unfinished messages may be lost; check whether the server restarted without its data, or evicted the stream",
                self.group, self.stream
            );
            self.report(&mut state, problem);
        }
    }

    pub(crate) fn added_entries(&self) -> u64 {
        self.state.lock().added_entries
    }

    /// Records `now`, the number of entries that were ever added to the stream. Redis never lowers
    /// it, so a number below `before` means that the server has lost writes. The caller gets
    /// `before` from `added_entries` before it sends its request. We can't compare with the latest
    /// number instead: answers can be handled out of order, and a late one would look like a loss.
    pub(crate) fn record_added_entries(&self, before: u64, now: u64) {
        let mut state = self.state.lock();
        state.added_entries = now;
        if now < before {
            let problem = format!(
                "stream {} has gone back from {before} added entries to {now}, so its latest messages may be lost; check whether the server failed over, or restarted with older data, or whether somebody replaced the stream",
                self.stream
            );
            self.report(&mut state, problem);
        }
    }

    /// Logs a loss, and keeps it for the status.
    fn report(&self, state: &mut State, problem: String) {
        self.log(&problem);
        state.last_loss = Some((Instant::now(), problem));
    }

    fn log(&self, problem: &str) {
        tracing::error!(stream = self.stream, group = self.group, problem, "messages lost");
    }

    /// The number of deleted entries. It omits those of a lost group, because nobody can count them.
    pub(crate) fn count(&self) -> u64 {
        self.state.lock().deleted_entries
    }

    /// Describes the last loss, if it is recent.
    pub(crate) fn last(&self) -> Option<String> {
        let state = self.state.lock();
        let (at, problem) = state.last_loss.as_ref()?;
        (at.elapsed() < SHOWN_FOR).then(|| problem.clone())
    }
}
