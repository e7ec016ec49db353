//! The rules for a subscription that involve several keys.

use pumphouse_broker_common::{ConnectionConfig, Endpoint, Provision, Settings, SubscriptionView};
use pumphouse_contract::Rule;
use pumphouse_reader::{Code, Problem, Report};

use crate::limit::Limit;
use crate::management::Queue;
use crate::settings::{ClientSettings, Purpose, SinkSpec, SourceSpec};

/// Tells a source what its subscription needs, and checks that.
pub(crate) fn review(subscription: &mut SubscriptionView<'_>, report: &Report<'_>) {
    let Some(spec) = subscription.source.endpoint.settings.get::<SourceSpec>() else { return };
    let purpose = Purpose::Subscription {
        budget: subscription.delivery_limit,
        handlers: u32::try_from(subscription.handlers).unwrap_or(u32::MAX),
        needs_ids: subscription.deduplicates_by_id
            || subscription.handlers > 1
            || !subscription.publishes_to.is_empty(),
    };
    let has_dead_letter = subscription.sinks.iter().any(|(key, _)| *key == "dead_letter");
    let spec = SourceSpec { purpose, has_dead_letter, ..spec.clone() };

    check_limit(subscription, &spec, report);
    check_loops(subscription, &spec, report);
    subscription.source.endpoint.settings = Settings::new(spec);
}

/// The queue's arguments are unknown until the host starts. So the default limit is only a warning.
fn check_limit(subscription: &SubscriptionView<'_>, spec: &SourceSpec, report: &Report<'_>) {
    let queue = Queue { kind: spec.kind, ..Queue::default() };
    let problem = Limit::of(&queue, spec).check(spec.purpose).err();
    // With `native`, the start checks that the limit moves messages.
    let Some(problem) = problem.filter(|_| spec.native.is_none()) else { return };

    let key = format!("{}.max_deliveries", subscription.path);
    let key = if report.is_set(&key) { &key } else { &subscription.path };
    // The advice ends with setting `management_port`, so that must end the warning.
    let source = &subscription.source.endpoint;
    if source.provision != Provision::Create && !reads_policies(&source.connection) {
        let message = format!(
            "the host won't start if queue {} has the default limit: {problem}",
            spec.queue
        );
        report.warn(key, Problem::new(Code::Rule(Rule::F2), message));
    }
}

pub(crate) fn reads_policies(connection: &ConnectionConfig) -> bool {
    connection.settings::<ClientSettings>().is_ok_and(|it| it.management_port.is_some())
}

/// The general rule F-5 sees only names. It can't know that an exchange leads to the source.
fn check_loops(subscription: &SubscriptionView<'_>, spec: &SourceSpec, report: &Report<'_>) {
    let source = &subscription.source.endpoint;
    let leads_back = |to: &Endpoint| {
        let Some(route) = to.settings.get().and_then(SinkSpec::route) else { return false };
        to.connection.has_same_broker(&source.connection)
            && to.resource.scope == source.resource.scope
            && spec.bindings.iter().any(|binding| {
                binding.exchange == route.exchange
                    && matches(&binding.routing_key, &route.routing_key)
            })
    };

    let sinks = subscription.sinks.iter();
    let sinks = sinks.map(|(key, sink)| (format!("{}.{key}", subscription.path), &sink.endpoint));
    for (key, _) in sinks.chain(subscription.publishes_to.clone()).filter(|(_, to)| leads_back(to))
    {
        let message = format!(
            "messages would go in a loop: their routing key leads back to {source}; use another key or exchange"
        );
        report.error(&key, Problem::new(Code::Rule(Rule::F5), message));
    }
}

/// Whether a topic exchange routes this key to a binding. `*` is one word, and `#` is any number.
fn matches(pattern: &str, key: &str) -> bool {
    let words: Vec<&str> = key.split_terminator('.').collect();

    // The numbers of words that the pattern so far can stand for, in ascending order.
    let mut lengths = vec![0];
    for part in pattern.split('.') {
        lengths = match (part, lengths.first()) {
            ("#", Some(&shortest)) => (shortest..=words.len()).collect(),
            _ => {
                let fits =
                    |at: &usize| words.get(*at).is_some_and(|word| part == "*" || part == *word);
                lengths.into_iter().filter(fits).map(|at| at + 1).collect()
            }
        };
    }
    lengths.contains(&words.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_is_one_word_and_a_hash_is_any_number() {
        for (pattern, key, is_match) in [
            ("order.placed", "order.placed", true),
            ("order.placed", "order.paid", false),
            ("order.*", "order.paid", true),
            ("order.*", "order", false),
            ("order.*", "order.paid.late", false),
            ("order.#", "order", true),
            ("#.late", "order.paid.late", true),
            ("#.paid", "order.paid.late", false),
            ("#", "", true),
            ("*", "", false),
        ] {
            assert_eq!(matches(pattern, key), is_match, "{pattern} {key}");
        }
    }
}
