//! The items about one subscription.

use std::cmp::Reverse;

use pumphouse_contract::routing::is_all_handlers;

use super::item::{count, duration, error, warning};
use crate::json::{AttentionItem as Item, Subscription};
use crate::ports::TimelineChart;

/// A backlog must grow by this many messages to need attention.
const MIN_GROWTH: u64 = 100;
/// A backlog must grow in two periods of this length in a row, so that a burst doesn't count.
const GROWTH_MINUTES: usize = 3;
/// A message that has been retried for this long needs attention.
const UNFINISHED_SECONDS: u64 = 180;

/// The names of the subscriptions whose backlog may be growing, the largest first.
pub(crate) fn with_backlog(subscriptions: &[Subscription]) -> Vec<&str> {
    let mut found = Vec::from_iter(
        subscriptions.iter().filter(|it| is_running(it) && it.waiting >= Some(MIN_GROWTH)),
    );
    found.sort_by_key(|it| Reverse(it.waiting));
    found.into_iter().map(|it| &*it.name).collect()
}

pub(super) fn items(
    subscription: &Subscription,
    chart: Option<&TimelineChart>,
) -> impl Iterator<Item = Item> {
    let Subscription { name, handler, notices, .. } = subscription;
    let notices = notices.iter().map(|(text, detail)| warning("notice", name, text).detail(detail));
    let others = [growing_backlog(subscription, chart), unfinished(subscription)];

    let items =
        condition(subscription).into_iter().chain(notices).chain(others.into_iter().flatten());
    items.map(|item| Item {
        subscription: Some(name.clone()),
        handler: (!is_all_handlers(handler)).then(|| handler.clone()),
        ..item
    })
}

fn is_running(subscription: &Subscription) -> bool {
    subscription.healthy && subscription.condition == "running"
}

fn condition(subscription: &Subscription) -> Option<Item> {
    let Subscription { name, healthy, condition, problem, waiting, .. } = subscription;
    let (state, explanation) = match &**condition {
        // A used-up quota has a notice, and an undeployed handler has its own item.
        "running" | "over-limit" | "undeployed" if *healthy => return None,
        "running" => ("has a problem".to_owned(), None),
        "starting" => ("is starting".to_owned(), Some("its broker hasn't answered yet")),
        "held" => ("is held".to_owned(), Some("its handler has asked for a hold")),
        "draining" => ("is draining".to_owned(), Some("it finishes its last messages")),
        "paused" if subscription.in_flight > 0 => {
            ("is paused".to_owned(), Some("its handler still runs for the messages in progress"))
        }
        other => (format!("is {other}"), None),
    };
    let text = match waiting.unwrap_or_default() {
        0 => state,
        waiting => format!("{state}, with {}", count(waiting, "waiting message")),
    };

    let item = match &**condition {
        "paused" => warning("paused", name, &text).command(&["resume", name]),
        _ if *healthy => warning("subscription", name, &text),
        _ => error("subscription", name, &text),
    };
    Some(Item { detail: problem.as_deref().or(explanation).map(str::to_owned), ..item })
}

fn growing_backlog(subscription: &Subscription, chart: Option<&TimelineChart>) -> Option<Item> {
    let series = chart?.subscriptions.get(&subscription.name)?;
    let before = |minutes: usize| *series.waiting.iter().rev().nth(minutes)?;
    let (first, middle) = (before(2 * GROWTH_MINUTES)?, before(GROWTH_MINUTES)?);
    let waiting = subscription.waiting?;

    (first < middle && middle < waiting && waiting - first >= MIN_GROWTH).then(|| {
        let (minutes, rate) = (2 * GROWTH_MINUTES, subscription.messages_per_second);
        let cause = subscription.explain_concurrency().map(|it| format!("; {it}")).unwrap_or_default();
        warning("backlog", &subscription.name, "has a growing backlog").detail(&format!(
            "{waiting} messages wait, up from {first} about {minutes} minutes ago; more arrive than the {rate} a second that it handles{cause}"
        ))
    })
}

fn unfinished(subscription: &Subscription) -> Option<Item> {
    let oldest = subscription.oldest_unfinished.as_ref()?;
    (oldest.age_seconds >= UNFINISHED_SECONDS).then(|| {
        let text =
            format!("has a message that is unfinished after {}", duration(oldest.age_seconds));
        let key =
            oldest.key.as_ref().map(|key| format!(", with the key {key}")).unwrap_or_default();
        warning("unfinished", &subscription.name, &text).detail(&format!("{}{key}", oldest.id))
    })
}
