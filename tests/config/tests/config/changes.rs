//! Tests which subscriptions a reload of the configuration starts, stops or restarts. These tests
//! are here rather than in `host/config` because they need several brokers, or a cloud broker.

use pumphouse_config::{Changes, Config, Delta};

use crate::common::{parse_valid, with_pubsub, with_rocketmq, with_subscription};

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

fn changes(old: &str, new: &str) -> Changes {
    Config::changes(&parse_valid(old), &parse_valid(new))
}

fn restarted(subscriptions: &[&str], handlers: &[&str]) -> Changes {
    Changes {
        subscriptions: Delta { restarted: names(subscriptions), ..Delta::default() },
        handlers: Delta { restarted: names(handlers), ..Delta::default() },
        ..Changes::default()
    }
}

const SECOND: &str =
    "[subscriptions.second]\nsource = { sqs.queue = \"q\" }\nhandler = \"acme/orders\"\n";

#[test]
fn a_reload_affects_only_changed_subscriptions() {
    let base = with_subscription("");
    let extended = format!("{base}{SECOND}");
    assert!(changes(&base, &base).is_empty());
    assert!(changes(&extended, &format!("# a comment\n{extended}")).is_empty());
    assert_eq!(changes(&base, &extended).subscriptions.started, ["second"]);
    assert_eq!(changes(&extended, &base).subscriptions.stopped, ["second"]);
    assert_eq!(
        changes(&extended, &extended.replace("max_deliveries = 3", "max_deliveries = 4")),
        restarted(&["orders"], &[])
    );
    let region = format!("{extended}[sqs]\nregion = \"eu-west-1\"\n");
    assert_eq!(changes(&extended, &region), restarted(&["second"], &[]));
}

#[test]
fn a_brokers_section_and_a_sources_keys_restart_the_subscription() {
    let pubsub = with_pubsub("subscription = \"work\"", "");
    let rocketmq = with_rocketmq("topic = \"orders\", group = \"work\"", "");
    for (old, new) in [
        (&pubsub, format!("{pubsub}[pubsub]\nproject = \"p\"\n")),
        (&pubsub, format!("{pubsub}[pubsub]\nprovision = \"assume\"\n")),
        (&pubsub, pubsub.replace("\"work\"", "\"work\", mode = \"pull\"")),
        (&rocketmq, rocketmq.replace("[rocketmq]", "[rocketmq]\nnamespace = \"acme\"")),
        (&rocketmq, rocketmq.replace("\"work\"", "\"work\", tags = \"a\"")),
    ] {
        assert!(changes(old, old).is_empty());
        assert_eq!(changes(old, &new), restarted(&["orders"], &[]), "{new}");
    }
}
