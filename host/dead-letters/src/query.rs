//! Answers requests for a summary or a list of dead letters. The answers come from the store's
//! *index*, which has an *entry* for each dead letter that a host has seen. A summary also asks the
//! brokers for the *depth* (the number of messages) of each dead-letter queue, or *destination*.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::try_join;
use pumphouse_contract::ports::StoreError;
use pumphouse_store::dead_letters::{
    DestinationCount, Entry, EntryCount, EntryState, Filter, MAX_GROUPS, Page, Query, Stored,
    Summary,
};
use tokio::time::sleep;

use crate::context::{Context, Depths, NO_ROOM};
use crate::owner::OwnerCheck;

/// How long a summary waits for the brokers.
const DEPTH_TIMEOUT: Duration = Duration::from_millis(500);
/// How long the index may lag behind a destination, because the host records a dead letter after
/// the broker's confirmation.
const RECORD_DELAY: Duration = Duration::from_millis(200);

/// Groups and counts the dead letters that match. If a broker counts more than the index, the index
/// may only be lagging, so it is read once more after a short delay.
pub(crate) async fn summarize(context: &Context, filter: &Filter) -> Result<Summary, StoreError> {
    let depths = context.depths(context.destination_names_for(filter));
    let depths: Depths = depths.take_until(sleep(DEPTH_TIMEOUT)).collect().await;
    let summary = count(context, filter, &depths).await?;
    if !summary.destinations.iter().any(DestinationCount::has_unknown) {
        return Ok(summary);
    }

    sleep(RECORD_DELAY).await;
    count(context, filter, &depths).await
}

async fn count(context: &Context, filter: &Filter, depths: &Depths) -> Result<Summary, StoreError> {
    let configured = context.destination_names_for(filter);
    let new_count = |name: &String| DestinationCount {
        name: name.clone(),
        is_configured: configured.contains(name),
        indexed: 0,
        missing: 0,
        depth: depths.get(name).copied().flatten(),
    };
    let mut counts: HashMap<_, _> =
        configured.iter().map(|name| (name.clone(), new_count(name))).collect();

    let groups = context.index.groups(query_for(context, filter));
    let entry_counts = match &filter.owner {
        Some(owner) => context.index.counts_of(owner.destinations.clone()),
        None => context.index.counts(),
    };
    let (groups, mut entry_counts) = try_join(groups, entry_counts).await?;

    // Count the `Resolved` entries last, because their arm below needs the number of waiting ones.
    entry_counts.sort_by_key(|entries| entries.state == EntryState::Resolved);
    for EntryCount { destination, state, count: entries, .. } in entry_counts {
        let count = counts.entry(destination).or_insert_with_key(new_count);
        match state {
            EntryState::Waiting if count.is_configured => count.indexed += entries,
            EntryState::Waiting | EntryState::Missing => count.missing += entries,
            // These were redriven or discarded, but their removal wasn't confirmed, so they may be
            // gone. Count only as many as the broker's depth leaves room for. With a depth of 10
            // and 8 waiting entries, at most 2 count.
            EntryState::Resolved => {
                let unknown = count.depth.map(|depth| depth.saturating_sub(count.indexed));
                count.indexed += entries.min(unknown.unwrap_or(entries));
            }
            EntryState::Removed => {}
        }
    }

    let mut total: u64 = groups.iter().map(|group| group.count).sum();
    let mut with_matches: HashSet<_> = groups.iter().map(|it| it.destination.clone()).collect();
    if groups.len() == MAX_GROUPS {
        // The list of groups may have been cut off, so count the matches separately. That count can
        // be lower than the sum of the groups, if dead letters were removed between the two
        // requests. Use the higher number.
        let matches = context.index.count_matches(query_for(context, filter)).await?;
        total = total.max(matches.values().sum());
        with_matches.extend(matches.into_keys());
    }
    if *filter == Filter::default() {
        // Without a filter, also show the destinations with dead letters that only the index still
        // has, such as a destination that was renamed or removed.
        let with_missing = counts.values().filter(|count| count.missing > 0);
        with_matches.extend(with_missing.map(|count| count.name.clone()));
    }
    let destinations = context.destinations_for(filter, &with_matches, depths);
    let destinations = destinations.iter().filter_map(|it| counts.remove(&it.name)).collect();
    Ok(Summary { total, groups, destinations })
}

pub(crate) async fn list(
    context: &Context,
    filter: &Filter,
    after: Option<String>,
    limit: usize,
) -> Result<Page, StoreError> {
    let query = query_for(context, filter);
    let mut entries = context.index.list(query, after, limit.saturating_add(1)).await?;

    let has_more = entries.len() > limit;
    entries.truncate(limit);
    let next = if has_more { entries.last().map(|last| last.id.clone()) } else { None };

    let mut withheld = find_unknown_owners(context, filter, &entries).await;
    entries.retain(|entry| !withheld.contains_key(&entry.id));
    for id in find_without_message(context, &entries).await? {
        withheld.insert(id, NO_ROOM.to_owned());
    }
    Ok(Page { entries, next, withheld })
}

/// The entries that the filter selects by subscription, handler or group, although a sender may
/// have forged that metadata. Returns the reason to withhold each, by its id.
async fn find_unknown_owners(
    context: &Context,
    filter: &Filter,
    entries: &[Entry],
) -> BTreeMap<String, String> {
    let mut unknown = BTreeMap::new();
    let names = entries.iter().map(|entry| entry.destination.clone()).collect();
    for destination in context.visible_destinations(filter, &names) {
        let owners = OwnerCheck::new(context, &destination);
        for entry in entries {
            if entry.destination == destination.name
                && let Err(why) = owners.check_selection(filter, entry).await
            {
                unknown.insert(entry.id.clone(), why.to_string());
            }
        }
    }
    unknown
}

/// The ids of the dead letters whose messages the host doesn't have.
async fn find_without_message(
    context: &Context,
    entries: &[Entry],
) -> Result<Vec<String>, StoreError> {
    let ids: Vec<_> = entries.iter().map(|entry| entry.id.clone()).collect();
    let stored = context.index.stored(ids.clone()).await?;

    let overflow = context.overflow.lock();
    let mut without_message = Vec::new();
    for (id, stored) in ids.into_iter().zip(stored) {
        if stored != Stored::Message && overflow.get(&id).is_none() {
            without_message.push(id);
        }
    }
    Ok(without_message)
}

pub(crate) fn query_for(context: &Context, filter: &Filter) -> Query {
    Query {
        filter: filter.clone(),
        configured: Vec::from_iter(context.destination_names_for(filter)),
    }
}
