//! The items about dead letters.

use std::collections::BTreeMap;

use pumphouse_contract::names::tenant_of;
use pumphouse_contract::routing::is_all_handlers;
use pumphouse_store::dead_letters::{Group, Summary};

use super::item::{count, error, warning};
use crate::json::AttentionItem as Item;

const KIND: &str = "dead-letters";

/// One item for each handler that has dead letters, and for each destination with unknown ones.
pub(super) fn items(summary: &Summary) -> Vec<Item> {
    // The summary has only the largest groups.
    let others = summary.total.saturating_sub(summary.groups.iter().map(|it| it.count).sum());
    let mut by_owner = BTreeMap::<&str, Vec<&Group>>::new();
    for group in &summary.groups {
        by_owner
            .entry(group.handler.as_ref().unwrap_or(&group.destination))
            .or_default()
            .push(group);
    }

    let owners =
        by_owner.into_iter().filter_map(|(owner, groups)| of_owner(owner, &groups, others > 0));
    let mut items = Vec::from_iter(owners);
    if others > 0 {
        let text = format!("have {}", count(others, "dead letter"));
        items.push(error(KIND, "smaller groups", &text).command(&[KIND]));
    }

    for destination in summary.destinations.iter().filter(|it| it.has_unknown()) {
        let unknown = destination.depth.unwrap_or_default() - destination.indexed;
        let text = format!("has {} that the host hasn't read", count(unknown, "dead letter"));
        items.push(warning(KIND, &destination.name, &text).command(&[KIND, "--scan"]));
    }
    items
}

/// `groups` are sorted by size, so the first has the most frequent cause.
fn of_owner(owner: &str, groups: &[&Group], may_have_more: bool) -> Option<Item> {
    let Group { id, handler, cause, .. } = groups.first()?;
    let amount = count(groups.iter().map(|it| it.count).sum(), "dead letter");
    let at_least = if may_have_more { "at least " } else { "" };
    let (subject, which) = match handler {
        Some(name) if is_all_handlers(name) => (tenant_of(name), " that no handler got"),
        Some(_) | None => (owner, ""),
    };

    let is_only_group = groups.len() == 1;
    let detail = if is_only_group { cause.clone() } else { format!("most often: {cause}") };
    let item = error(KIND, subject, &format!("has {at_least}{amount}{which}"));
    Some(Item {
        handler: handler.clone(),
        group: is_only_group.then(|| id.clone()),
        ..item.detail(&detail).command(&[KIND])
    })
}
