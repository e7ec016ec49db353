//! Applies a filter's `search`. The index can't, so this reads the messages that the filter's other
//! conditions select.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::ops::ControlFlow;

use pumphouse_contract::ports::StoreError;
use pumphouse_store::dead_letters::{Entry, Filter, Group, common_cause};

use crate::context::Context;

/// Returns the first `limit` matches after the entry with the id `after`.
pub(crate) async fn list(
    context: &Context,
    filter: &Filter,
    after: Option<String>,
    limit: usize,
) -> Result<Vec<Entry>, StoreError> {
    let mut entries = Vec::new();
    let add = |entry| {
        entries.push(entry);
        if entries.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    visit_matches(context, filter, after, add).await?;
    Ok(entries)
}

pub(crate) async fn ids(context: &Context, filter: &Filter) -> Result<HashSet<String>, StoreError> {
    let mut ids = HashSet::new();
    let add = |entry: Entry| {
        ids.insert(entry.id);
        ControlFlow::Continue(())
    };
    visit_matches(context, filter, None, add).await?;
    Ok(ids)
}

/// Returns all groups of the matches, the largest first.
pub(crate) async fn groups(context: &Context, filter: &Filter) -> Result<Vec<Group>, StoreError> {
    let mut groups = HashMap::new();
    let add = |entry: Entry| {
        let group = groups.entry(entry.group_id()).or_insert_with_key(|id| Group {
            id: id.clone(),
            count: 0,
            handler: entry.handler.clone(),
            destination: entry.destination.clone(),
            cause: entry.cause().to_owned(),
            first: entry.rejected_at,
            last: entry.rejected_at,
        });
        group.count += 1;
        group.last = entry.rejected_at;
        group.cause = common_cause(&group.cause, entry.cause());
        ControlFlow::Continue(())
    };
    visit_matches(context, filter, None, add).await?;

    let mut groups = Vec::from_iter(groups.into_values());
    groups.sort_by_key(|group| (Reverse(group.count), group.first));
    Ok(groups)
}

/// Visits them oldest first.
async fn visit_matches(
    context: &Context,
    filter: &Filter,
    mut after: Option<String>,
    mut visit: impl FnMut(Entry) -> ControlFlow<()>,
) -> Result<(), StoreError> {
    let query = context.query_for(filter);
    loop {
        let page = context.index.list_with_messages(query.clone(), after).await?;
        let Some((last, _)) = page.last() else { return Ok(()) };
        after = Some(last.id.clone());

        for (entry, message) in page {
            let in_memory = || Some(context.overflow.lock().get(&entry.id)?.message.clone());
            let message = message.or_else(in_memory);
            if filter.finds(&entry, message.as_ref()) && visit(entry).is_break() {
                return Ok(());
            }
        }
    }
}
