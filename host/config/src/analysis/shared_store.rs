//! Reports embedded queues in a configuration that has `host.store`. Hosts that share a store are
//! meant to take over each other's work, but an embedded queue exists only on one host's disk.

use pumphouse_reader::{Code, Problem, Report};

use crate::sections::root::Config;

pub(crate) fn check(config: &Config, report: &Report<'_>) {
    if config.host.store.is_none() {
        return;
    }

    for subscription in &config.subscriptions {
        let source = &subscription.source.endpoint;
        if source.connection.is_embedded() {
            let message = format!(
                "{source} stays on its host despite `host.store`: no other host handles its messages, and they are lost with the host's disk"
            );
            report.warn(&subscription.key_path("source"), Problem::new(Code::Embedded, message));
            continue;
        }

        let sinks = subscription.sinks();
        let sinks = sinks.map(|(key, sink)| (subscription.key_path(key), &sink.endpoint));
        for (key, destination) in sinks.chain(subscription.publish_grants()) {
            // Several subscriptions may have the same handler, so its grant may already have this
            // error.
            if destination.connection.is_embedded() && !report.has_error(&key) {
                let message = format!(
                    "all hosts read {source}, but {destination} exists separately on each host's disk; use a destination that all hosts can reach"
                );
                report.error(&key, Problem::new(Code::Embedded, message));
            }
        }
    }
}
