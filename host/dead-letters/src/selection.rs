//! Says which dead letters a job redrives or discards.

use std::collections::HashSet;

use parking_lot::Mutex;
use pumphouse_contract::{Message, Timestamp};
use pumphouse_store::dead_letters::{Entry, JobRequest};

pub(crate) struct Selection<'a> {
    pub(crate) request: &'a JobRequest,
    /// When the job started.
    pub(crate) started_at: Timestamp,
    /// The ids of the dead letters that the index already had at the job's start, although their
    /// rejection times are later. They come from hosts whose clocks are ahead.
    pub(crate) dated_ahead: HashSet<String>,
    /// Those of the filter's ids that identify a dead letter in the index. The filter's other ids
    /// are compared with the ids of the original messages, but these never are. Otherwise a sender
    /// could give its message the id of a dead letter, and the job would select that message too.
    pub(crate) known_ids: HashSet<String>,
    /// The ids of the dead letters that the filter's `search` has found so far.
    pub(crate) found: Mutex<HashSet<String>>,
}

impl Selection<'_> {
    /// Whether the job redrives or discards this dead letter.
    pub(crate) fn includes(&self, entry: &Entry) -> bool {
        let filter = &self.request.filter;
        let is_eligible = match &filter.ids {
            Some(ids) => self.names_of(entry).any(|name| ids.contains(name)),
            // Skip later rejections. One may be a message that this job has redriven, and the job
            // would then redrive it again and again.
            None => !self.is_after_start(entry),
        };
        let is_found = || filter.search.is_none() || self.found.lock().contains(&entry.id);
        !self.request.is_scan() && is_eligible && filter.matches(entry) && is_found()
    }

    /// Whether the filter matches a dead letter that a pass has received. Call it before
    /// [`Self::includes`], because the index may not have had the message for the search.
    pub(crate) fn check_received(&self, entry: &Entry, message: &Message) -> bool {
        let filter = &self.request.filter;
        let is_match = filter.matches(entry) && filter.finds(entry, Some(message));
        if is_match && filter.search.is_some() {
            self.found.lock().insert(entry.id.clone());
        }
        is_match
    }

    /// Whether the dead letter was rejected after the job's start.
    pub(crate) fn is_after_start(&self, entry: &Entry) -> bool {
        entry.rejected_at > self.started_at && !self.dated_ahead.contains(&entry.id)
    }

    /// The ids by which the filter can name a dead letter: its own, and usually that of its
    /// message.
    pub(crate) fn names_of<'e>(&self, entry: &'e Entry) -> impl Iterator<Item = &'e String> {
        let message_id = (!self.known_ids.contains(&entry.message_id)).then_some(&entry.message_id);
        [&entry.id].into_iter().chain(message_id)
    }
}
