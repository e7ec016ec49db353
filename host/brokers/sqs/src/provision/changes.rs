//! Remembers the attributes that the host has just set. SQS takes up to a minute to show them
//! (`SetQueueAttributes` in its API reference), and the host would report them as missing.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use aws_sdk_sqs::types::QueueAttributeName;
use tokio::time::Instant;

const PROPAGATION_TIME: Duration = Duration::from_secs(60);

struct Change {
    url: String,
    name: QueueAttributeName,
    value: String,
    at: Instant,
}

#[derive(Default)]
pub(crate) struct RecentChanges(Mutex<Vec<Change>>);

impl RecentChanges {
    pub(super) fn add(&self, url: &str, name: QueueAttributeName, value: String) {
        let change = Change { url: url.to_owned(), name, value, at: Instant::now() };
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(change);
    }

    /// Adds the attributes that a queue doesn't show yet. Forgets those that it does show, so that
    /// the host notices if somebody removes them.
    pub(super) fn complete(&self, url: &str, attributes: &mut HashMap<QueueAttributeName, String>) {
        let mut changes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_shown = |it: &Change| attributes.get(&it.name).is_some_and(|text| !text.is_empty());
        changes.retain(|it| it.at.elapsed() < PROPAGATION_TIME && !(it.url == url && is_shown(it)));
        for change in changes.iter().filter(|it| it.url == url) {
            attributes.insert(change.name.clone(), change.value.clone());
        }
    }
}
