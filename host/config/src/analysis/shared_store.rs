//! With `host.store`, hosts replace each other, but an embedded queue stays on one host's disk.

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

        for (key, sink) in subscription.sinks() {
            if sink.endpoint.connection.is_embedded() {
                let message = format!(
                    "all hosts read {source}, but {} exists separately on each host's disk; use a destination that all hosts can reach",
                    sink.endpoint
                );
                report.error(&subscription.key_path(key), Problem::new(Code::Embedded, message));
            }
        }
    }
}
