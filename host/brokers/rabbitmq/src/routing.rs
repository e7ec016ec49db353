//! Finds out where a dead-letter exchange sends messages.

use std::collections::BTreeSet;

use pumphouse_broker_common::{ErrorKind, none_if_missing};
use serde_json::Value as Json;

use crate::amqp::{Error, escape};
use crate::client::Client;
use crate::settings::Route;
use crate::{management, policy};

/// The most queues that the search for a loop reads.
const MAX_QUEUES: usize = 8;

/// The queues that can get a dead letter that takes this route. If the route has no routing key,
/// each message keeps its own key, so any binding may match. An error says why the queues are
/// unknown.
pub(crate) async fn queues_behind(client: &Client, route: &Route) -> Result<Vec<String>, Error> {
    let unknown = |reason| Err(Error::new(ErrorKind::Refused, reason));
    let Route { exchange, routing_key: key } = route;
    if exchange.is_empty() && key.is_empty() {
        return unknown("each message's routing key chooses the queue");
    }
    if exchange.is_empty() {
        return Ok(vec![key.clone()]);
    }

    let path = format!("/api/exchanges/{}/{}", escape(client.virtual_host()), escape(exchange));
    let exchange = policy::request(client, &format!("{path}?disable_stats=true")).await;
    let Some(exchange) = none_if_missing(exchange)? else { return Ok(Vec::new()) };
    let bindings = policy::request(client, &format!("{path}/bindings/source")).await?;

    let mut queues = BTreeSet::new();
    for binding in bindings.as_array().into_iter().flatten() {
        let can_match = match text(&exchange, "type") {
            "direct" if !key.is_empty() => text(binding, "routing_key") == key,
            "topic" if !key.is_empty() => matches(text(binding, "routing_key"), key),
            _ => true,
        };
        if !can_match {
            continue;
        }
        if text(binding, "destination_type") != "queue" {
            return unknown("it leads to another exchange");
        }
        queues.insert(text(binding, "destination").to_owned());
    }
    Ok(Vec::from_iter(queues))
}

fn text<'a>(object: &'a Json, key: &str) -> &'a str {
    object.get(key).and_then(Json::as_str).unwrap_or_default()
}

/// Whether a message that takes this route can return to the queue `source`: directly, or by
/// expiring in other queues whose dead-letter exchanges pass it on.
pub(crate) async fn leads_to(client: &Client, route: &Route, source: &str) -> Result<bool, Error> {
    let (mut routes, mut seen) = (vec![route.clone()], BTreeSet::new());
    while let Some(route) = routes.pop() {
        for name in queues_behind(client, &route).await? {
            if name == source {
                return Ok(true);
            }
            if !seen.insert(name.clone()) {
                continue;
            }
            if seen.len() > MAX_QUEUES {
                return Err(Error::new(ErrorKind::Refused, "it leads to too many queues"));
            }

            let queue = none_if_missing(management::get_queue(client, &name).await)?;
            if let Some(mut next) =
                queue.filter(|it| it.ttl.is_some()).and_then(|it| it.dead_letter_route)
            {
                if next.routing_key.is_empty() {
                    next.routing_key.clone_from(&route.routing_key);
                }
                routes.push(next);
            }
        }
    }
    Ok(false)
}

/// Whether a routing key matches the pattern of a topic exchange's binding. `*` matches one word,
/// and `#` matches any number of words.
pub(crate) fn matches(pattern: &str, key: &str) -> bool {
    let words: Vec<&str> = key.split_terminator('.').collect();

    // Each entry is a number of leading words of the key that the pattern so far can match. The
    // entries are in ascending order.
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
