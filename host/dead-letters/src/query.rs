//! Answers requests for a summary or a list of dead letters. The answers come from the index. A
//! summary also asks the brokers for the depth of each destination.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::try_join;
use pumphouse_contract::ports::StoreError;
use pumphouse_store::dead_letters::{
    BODY_START_BYTES, DestinationCount, Entry, EntryCount, EntryState, Filter, MAX_GROUPS, Page,
    Summary,
};
use tokio::time::sleep;

use crate::context::{Context, Depths, NO_ROOM};
use crate::owner::OwnerCheck;
use crate::search;

/// How long a summary waits for the brokers.
const DEPTH_TIMEOUT: Duration = Duration::from_millis(500);
/// How long the index may lag behind a destination, because the host records a dead letter after
/// the broker's confirmation.
const RECORD_DELAY: Duration = Duration::from_millis(200);

/// Groups and counts the dead letters that match. If a broker counts more than the index, the index
/// may only be lagging, so it is read once more after a short delay, unless it takes a search.
pub(crate) async fn summarize(context: &Context, filter: &Filter) -> Result<Summary, StoreError> {
    let depths = context.depths(context.destination_names_for(filter));
    let depths: Depths = depths.take_until(sleep(DEPTH_TIMEOUT)).collect().await;
    let summary = count(context, filter, &depths).await?;
    if filter.search.is_some() || !summary.destinations.iter().any(DestinationCount::has_unknown) {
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

    let groups = async {
        match filter.search {
            Some(_) => search::groups(context, filter).await,
            None => context.index.groups(context.query_for(filter)).await,
        }
    };
    let entry_counts = match &filter.owner {
        Some(owner) => context.index.counts_of(owner.destinations.clone()),
        None => context.index.counts(),
    };
    let (mut groups, mut entry_counts) = try_join(groups, entry_counts).await?;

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
    groups.truncate(MAX_GROUPS);
    if groups.len() == MAX_GROUPS && filter.search.is_none() {
        // The list of groups may have been cut off, so count the matches separately. That count can
        // be lower than the sum of the groups, if dead letters were removed between the two
        // requests. Use the higher number.
        let matches = context.index.count_matches(context.query_for(filter)).await?;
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
    let has_hidden = filter.owner.as_ref().is_some_and(|owner| {
        let used = context.catalog.destinations_of(&owner.tenant);
        used.iter().any(|it| !it.is_unused && !owner.destinations.contains(&it.name))
    });
    Ok(Summary { total, groups, destinations, has_hidden })
}

pub(crate) async fn list(
    context: &Context,
    filter: &Filter,
    after: Option<String>,
    limit: usize,
) -> Result<Page, StoreError> {
    let with_next = limit.saturating_add(1);
    let mut entries = match filter.search {
        Some(_) => search::list(context, filter, after, with_next).await?,
        None => context.index.list(context.query_for(filter), after, with_next).await?,
    };

    let has_more = entries.len() > limit;
    entries.truncate(limit);
    let next = if has_more { entries.last().map(|last| last.id.clone()) } else { None };

    let mut withheld = find_unknown_owners(context, filter, &entries).await;
    entries.retain(|entry| !withheld.contains_key(&entry.id));
    let body_starts = read_body_starts(context, &entries).await?;
    for entry in entries.iter().filter(|entry| !body_starts.contains_key(&entry.id)) {
        withheld.insert(entry.id.clone(), NO_ROOM.to_owned());
    }
    Ok(Page { entries, next, withheld, body_starts })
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

/// Has no entry for a dead letter whose message the host doesn't have.
async fn read_body_starts(
    context: &Context,
    entries: &[Entry],
) -> Result<BTreeMap<String, String>, StoreError> {
    let ids = entries.iter().map(|entry| entry.id.clone()).collect();
    let stored = context.index.body_starts(ids).await?;

    let overflow = context.overflow.lock();
    let start_of = |Entry { id, .. }: &Entry| {
        let in_memory = overflow.get(id).map(|letter| &*letter.message.body);
        let body = stored.get(id).map(Vec::as_slice).or(in_memory)?;
        let start = String::from_utf8_lossy(body.get(..BODY_START_BYTES).unwrap_or(body));
        // The end may be half of a character.
        Some((id.clone(), start.trim_end_matches(char::REPLACEMENT_CHARACTER).to_owned()))
    };
    Ok(entries.iter().filter_map(start_of).collect())
}
