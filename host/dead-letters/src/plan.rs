//! Plans a dead-letter job: which destinations it must read, and which dead letters it selects
//! there. The plan is based on the store's index of known dead letters.

use std::collections::{HashMap, HashSet};

use futures_util::StreamExt;
use pumphouse_store::dead_letters::{Entry, EntryState, Filter, Stored};

use crate::catalog::DestinationInfo;
use crate::context::{Context, JobResult, PAGE_SIZE};
use crate::job::Job;
use crate::search;
use crate::selection::Selection;

pub(crate) struct Plan<'a> {
    pub(crate) selection: Selection<'a>,
    pub(crate) destinations: Vec<DestinationInfo>,
}

impl<'a> Plan<'a> {
    /// Plans the job. A filter's id can be that of a dead letter or of its original message. A
    /// redrive or discard fails here if such a message id belongs to several dead letters.
    pub(crate) async fn new(context: &Context, job: &'a Job) -> JobResult<Self> {
        let (request, filter) = (&job.request, &job.request.filter);
        let (started_at, dated_ahead) = (job.started_at, find_dated_ahead(context, job).await?);
        let found = match filter.search {
            Some(_) if !request.is_scan() => search::ids(context, filter).await?,
            _ => HashSet::new(),
        };
        let found = found.into();
        let selection =
            |known_ids| Selection { request, started_at, dated_ahead, known_ids, found };
        if request.is_scan() && filter.missing {
            // Only the index still has the missing dead letters, so there is nothing to read.
            return Ok(Self { selection: selection(HashSet::new()), destinations: Vec::new() });
        }

        let mut matches = Matches { configured: context.destination_names(), ..Matches::default() };
        if *filter != Filter::default() {
            context.for_each_entry(None, |entry| matches.add(filter, entry)).await?;
        }
        let has_found_all =
            filter.ids.as_ref().is_some_and(|ids| ids.len() == matches.known_ids.len());
        matches.add_removed_ids(context, filter).await?;
        if !request.is_scan()
            && let Some(id) = matches.ambiguous_message_id()
        {
            let error = format!(
                "several dead letters have the message id {id}; add --handler, or use their own \
                ids, which `pumphouse dead-letters list {id}` shows"
            );
            return Err(error.into());
        }

        let unused = context.catalog.destinations().into_iter().filter(|it| it.is_unused);
        let depths = context.depths(unused.map(|it| it.name)).collect().await;
        let mut destinations = context.destinations_for(filter, &matches.destinations, &depths);
        if has_found_all {
            destinations.retain(|destination| matches.destinations.contains(&destination.name));
        }
        Ok(Self { selection: selection(matches.known_ids), destinations })
    }
}

/// The ids of the dead letters that are already in the index, although their rejection times are
/// later than the job's start. A host whose clock is ahead has rejected them. The job skips later
/// rejections, but must not skip these.
async fn find_dated_ahead(context: &Context, job: &Job) -> JobResult<HashSet<String>> {
    let (since, missing) = (Some(job.started_at), job.request.filter.missing);
    let filter = Filter { since, missing, ..Filter::default() };
    let query = context.query_for(&filter);

    let (mut ids, mut after) = (HashSet::new(), None);
    loop {
        let page = context.index.list(query.clone(), after, PAGE_SIZE).await?;
        after = page.get(PAGE_SIZE - 1).map(|last| last.id.clone());
        ids.extend(page.into_iter().map(|entry| entry.id));
        if after.is_none() {
            return Ok(ids);
        }
    }
}

/// The matches that the index has for a filter.
#[derive(Default)]
struct Matches {
    /// The destinations in the configuration, which are the only ones that a job can read. So a job
    /// ignores a `Resolved` dead letter in any other destination: it was already redriven or
    /// discarded, and the job couldn't remove it.
    configured: HashSet<String>,
    /// The destinations with matching dead letters.
    destinations: HashSet<String>,
    /// Those of the filter's ids that identify a dead letter, as opposed to an original message.
    known_ids: HashSet<String>,
    /// For each message id in the filter, the number of dead letters that match it.
    by_message_id: HashMap<String, usize>,
}

impl Matches {
    fn add(&mut self, filter: &Filter, entry: Entry) {
        if filter.owner.as_ref().is_some_and(|owner| !owner.owns(&entry)) {
            return;
        }

        let is_match = filter.matches(&entry);
        if is_match
            && (entry.state != EntryState::Resolved || self.configured.contains(&entry.destination))
        {
            self.destinations.insert(entry.destination);
        }

        let Some(ids) = &filter.ids else { return };
        if ids.contains(&entry.id) {
            self.known_ids.insert(entry.id);
        } else if is_match {
            *self.by_message_id.entry(entry.message_id).or_default() += 1;
        }
    }

    /// Adds the ids of already removed dead letters to `known_ids`, so that they aren't matched
    /// against message ids. Otherwise a sender could take a dead letter's id from a dry run and use
    /// it as a message id. Once that dead letter was removed, the id would select the sender's
    /// message.
    async fn add_removed_ids(&mut self, context: &Context, filter: &Filter) -> JobResult {
        let mut unknown = Vec::from_iter(filter.ids.iter().flatten().cloned());
        unknown.retain(|id| !self.known_ids.contains(id));

        for ids in unknown.chunks(PAGE_SIZE) {
            let stored = context.index.stored(ids.to_vec()).await?;
            for (id, stored) in ids.iter().zip(stored) {
                if stored != Stored::Nothing {
                    self.known_ids.insert(id.clone());
                }
            }
        }
        Ok(())
    }

    fn ambiguous_message_id(&self) -> Option<&String> {
        let mut counts = self.by_message_id.iter();
        counts.find(|(id, count)| **count > 1 && !self.known_ids.contains(*id)).map(|(id, _)| id)
    }
}
