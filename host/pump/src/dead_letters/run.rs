//! Chooses the destinations of a job, and reads them concurrently.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use futures_util::{StreamExt, stream};
use pumphouse_contract::dead_letters::Entry;

use super::MAX_CONCURRENT_DESTINATIONS;
use super::catalog::DestinationInfo;
use super::job::Job;
use super::pass::{Pass, PassResult};

/// Runs a job: one pass over each destination that may have selected entries.
pub(super) async fn run_all(job: Arc<Job>) {
    job.log_start();
    match find_destinations(&job).await {
        Ok(destinations) => {
            let passes: Vec<_> = destinations.iter().map(|it| Pass::new(&job, it).run()).collect();
            stream::iter(passes).buffer_unordered(MAX_CONCURRENT_DESTINATIONS).count().await;
        }
        Err(error) => job.status().errors.push(error.to_string()),
    }
    job.end();
}

async fn find_destinations(job: &Job) -> PassResult<Vec<DestinationInfo>> {
    let (filter, catalog) = (&job.request.filter, &job.shared.catalog);
    let mut with_matches = HashSet::new();
    let mut unknown_ids = filter.ids.clone();
    let (mut message_ids, mut ambiguous_id) = (HashSet::new(), None);
    if *filter != Default::default() {
        let visit = |entry: Entry| {
            if filter.matches(&entry) {
                unknown_ids.iter_mut().for_each(|ids| _ = ids.remove(&entry.id));
                let is_by_message_id =
                    filter.ids.as_ref().is_some_and(|ids| !ids.contains(&entry.id));
                if is_by_message_id && !message_ids.insert(entry.message_id.clone()) {
                    ambiguous_id = Some(entry.message_id);
                }
                with_matches.insert(entry.destination);
            }
            true
        };
        job.shared.visit_entries(None, visit).await?;
    }
    if let Some(id) = ambiguous_id.filter(|_| !job.is_scan()) {
        return Err(
            format!("several dead letters have the message id {id}; use their own ids").into()
        );
    }
    // Each id and each group belongs to one destination.
    let is_located = unknown_ids.as_ref().is_some_and(BTreeSet::is_empty)
        || (filter.group.is_some() && !with_matches.is_empty());
    let may_match = |name: &String| {
        let handler = || catalog.target(name).map(|target| target.handler);
        filter.subscription.as_ref().is_none_or(|wanted| wanted == name)
            && (filter.handler.is_none() || filter.handler == handler())
    };
    let mut destinations = catalog.destinations();
    destinations.retain(|it| {
        with_matches.contains(&it.name) || (!is_located && it.subscriptions.iter().any(may_match))
    });
    Ok(destinations)
}
