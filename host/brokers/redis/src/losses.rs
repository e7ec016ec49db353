//! Reports the messages that the server has destroyed before they were finished.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// How long the status shows a loss.
const SHOWN_FOR: Duration = Duration::from_hours(1);
/// A sender that trims too much causes a loss in every receive.
const MIN_LOG_INTERVAL: Duration = Duration::from_mins(1);

pub(crate) struct Losses {
    stream: String,
    group: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    deleted_entries: u64,
    /// Whether the last answer has shown that the group exists.
    has_group: bool,
    last_loss: Option<(Instant, String)>,
    last_log: Option<Instant>,
}

impl Losses {
    pub(crate) fn new(stream: &str, group: &str) -> Self {
        Self { stream: stream.to_owned(), group: group.to_owned(), state: Mutex::default() }
    }

    /// Records the answer of a script, which has found this many entries deleted. Any answer also
    /// proves that the group exists.
    pub(crate) fn record_answer(&self, deleted_entries: u64) {
        let mut state = self.state.lock();
        state.has_group = true;
        if deleted_entries == 0 {
            return;
        }

        state.deleted_entries += deleted_entries;
        let problem = format!(
            "{} entries of stream {} were deleted before group {} had finished them; trim only entries that all groups have acknowledged",
            state.deleted_entries, self.stream, self.group
        );
        self.report(&mut state, problem);
    }

    /// Records that the group is missing. That is a loss only if it has existed.
    pub(crate) fn record_missing_group(&self) {
        let mut state = self.state.lock();
        if std::mem::take(&mut state.has_group) {
            let problem = format!(
                "group {} of stream {} has disappeared, so its unfinished messages may be lost; check whether the server restarted without its data, or evicted the stream",
                self.group, self.stream
            );
            self.report(&mut state, problem);
        }
    }

    fn report(&self, state: &mut State, problem: String) {
        let now = Instant::now();
        if state.last_log.is_none_or(|at| now - at >= MIN_LOG_INTERVAL) {
            state.last_log = Some(now);
            tracing::error!(stream = self.stream, group = self.group, problem, "messages lost");
        }
        state.last_loss = Some((now, problem));
    }

    /// The number of deleted entries. It omits those of a lost group, because nobody can count them.
    pub(crate) fn count(&self) -> u64 {
        self.state.lock().deleted_entries
    }

    /// Describes the last loss, if it is recent.
    pub(crate) fn problem(&self) -> Option<String> {
        let state = self.state.lock();
        let (at, problem) = state.last_loss.as_ref()?;
        (at.elapsed() < SHOWN_FOR).then(|| problem.clone())
    }
}
