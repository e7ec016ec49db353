//! Says which dead letters a job redrives or discards.

use std::collections::HashSet;

use pumphouse_contract::Timestamp;
use pumphouse_store::dead_letters::{Entry, JobRequest};

pub(crate) struct Selection<'a> {
    pub(crate) request: &'a JobRequest,
    /// When the job started.
    pub(crate) started_at: Timestamp,
    /// The dead letters that the index had at the start, although their times are later. The hosts
    /// that rejected them have faster clocks.
    pub(crate) dated_ahead: HashSet<String>,
    /// The ids in the filter that the index knows as ids of dead letters. They never select by a
    /// message's id, which a sender may have chosen.
    pub(crate) known_ids: HashSet<String>,
}

impl Selection<'_> {
    /// Whether the job redrives or discards this dead letter.
    pub(crate) fn includes(&self, entry: &Entry) -> bool {
        let filter = &self.request.filter;
        let is_eligible = match &filter.ids {
            Some(ids) => self.names_of(entry).any(|name| ids.contains(name)),
            // A later rejection may be a message that this job has redriven.
            None => !self.is_after_start(entry),
        };
        !self.request.is_scan() && is_eligible && filter.matches(entry)
    }

    /// Whether the dead letter was rejected after the job's start.
    pub(crate) fn is_after_start(&self, entry: &Entry) -> bool {
        entry.rejected_at > self.started_at && !self.dated_ahead.contains(&entry.id)
    }

    /// The ids by which the filter can name a dead letter.
    pub(crate) fn names_of<'e>(&self, entry: &'e Entry) -> impl Iterator<Item = &'e String> {
        let message_id = (!self.known_ids.contains(&entry.message_id)).then_some(&entry.message_id);
        [&entry.id].into_iter().chain(message_id)
    }
}
