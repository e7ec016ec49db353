//! Finds the settings of a topic, its group and its servers that can drop, hide, reorder or refuse
//! records. Changes nothing. `tests/suite/settings.rs` lists all settings of a topic.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_broker_common::{Difference, ErrorKind, SourceInfo, Warning};
use rdkafka::types::RDKafkaResourceType::{
    RD_KAFKA_RESOURCE_BROKER, RD_KAFKA_RESOURCE_GROUP, RD_KAFKA_RESOURCE_TOPIC,
};

use crate::client::error::Error;
use crate::client::{BATCH_BYTES, Client, Inspector, PartitionInfo};
use crate::metadata::MAX_LENGTH;
use crate::settings::{GroupProtocol, Role, SourceSpec, Start, TopicSpec};
use crate::source::old_records_problem;

/// Kafka should keep dead letters and a group's offsets at least this long, so that an operator has
/// time to react.
const MIN_RETENTION_MINUTES: u64 = 24 * 60;
/// A topic should accept a record whose timestamp is this far from the server's time. The clocks
/// may differ, and a publish takes time.
const MIN_TIME_TOLERANCE_MS: u64 = 60_000;
/// The settings that limit how far a record's timestamp may be from the server's time. Kafka 4 no
/// longer has the last of them.
const TIME_TOLERANCES: [&str; 3] = [
    "message.timestamp.before.max.ms",
    "message.timestamp.after.max.ms",
    "message.timestamp.difference.max.ms",
];

/// The settings of one topic, group or cluster. `resource` names it in warnings.
struct Config {
    resource: String,
    values: BTreeMap<String, String>,
}

impl Config {
    /// The value of a numeric setting. `None` if the setting is unknown, or is -1 for "no limit".
    fn limit(&self, name: &str) -> Option<u64> {
        self.values.get(name)?.parse().ok()
    }

    fn has(&self, name: &str, word: &str) -> bool {
        self.values.get(name).is_some_and(|value| value.contains(word))
    }
}

#[derive(Default)]
pub(crate) struct Findings {
    pub(crate) info: SourceInfo,
    /// Why the topic can't be used.
    pub(crate) differences: Vec<Difference>,
}

/// Runs the checks that apply to the topic's role. Blocks.
pub(crate) fn run(
    client: &Client,
    TopicSpec { topic, role }: &TopicSpec,
) -> Result<Findings, Error> {
    let (inspector, mut found) = (client.inspector()?, Findings::default());
    let partitions = inspector.partitions(topic)?;
    let plural = if partitions.len() == 1 { "" } else { "s" };
    found.info.description = Some(format!("topic with {} partition{plural}", partitions.len()));

    let values = match inspector.config(RD_KAFKA_RESOURCE_TOPIC, topic) {
        // Fail rather than warn, so that the caller tries again. Without the settings, we would
        // accept a compacted topic for dead letters.
        Err(error) if error.kind.is_retryable() => return Err(error),
        values => values,
    };
    let config = found.config(format!("topic {topic}"), "compaction, retention and limits", values);
    found.read_limits(&config);
    found.check_losses(&config, role);
    found.check_permission(&inspector, topic, role);

    let Role::Source(spec) = role else {
        found.check_refusals(&config, role);
        return Ok(found);
    };
    found.check_protocol(client, &inspector);
    found.check_session(client, &inspector, &spec.group);
    found.check_start(&inspector, spec, &partitions);

    let values = match partitions.iter().find_map(|it| it.leader) {
        Some(server) => inspector.config(RD_KAFKA_RESOURCE_BROKER, &server.to_string()),
        None => Err(Error::unavailable("no partition has a leader")),
    };
    let config = found.config("the cluster".to_owned(), "limits that lose commits", values);
    found.check_cluster(&config);
    Ok(found)
}

impl Findings {
    /// Wraps the settings that were read. If reading has failed, warns that the resource wasn't
    /// checked for `risk`, and returns no settings.
    fn config(
        &mut self,
        resource: String,
        risk: &str,
        values: Result<BTreeMap<String, String>, Error>,
    ) -> Config {
        if let Err(error) = &values {
            self.warn_unverified(&resource, risk, "DescribeConfigs", error);
        }
        Config { resource, values: values.unwrap_or_default() }
    }

    fn warn_unverified(&mut self, resource: &str, risk: &str, permission: &str, error: &Error) {
        let remedy = match error.kind {
            ErrorKind::Denied => format!("allow {permission} on it"),
            _ => "the servers didn't tell, so check it with Kafka's tools".to_owned(),
        };
        self.info
            .warnings
            .push(Warning::Unverified(format!("{resource} wasn't checked for {risk}; {remedy}")));
    }

    fn warn(
        &mut self,
        Config { resource, values }: &Config,
        name: &str,
        effect: &str,
        remedy: &str,
    ) {
        let value = values.get(name).map_or("", String::as_str);
        let text = format!("{resource} has {name}={value}, so {effect}; {remedy}");
        self.info.warnings.push(Warning::Setting(text));
    }

    fn warn_below(&mut self, config: &Config, name: &str, min: u64, effect: &str) {
        if config.limit(name).is_some_and(|value| value < min) {
            self.warn(config, name, effect, &format!("raise it to {min} or more"));
        }
    }

    fn read_limits(&mut self, config: &Config) {
        if config.has("cleanup.policy", "delete") {
            self.info.retention = config.limit("retention.ms").map(Duration::from_millis);
        }
        let sizes = ["max.message.bytes", "max.decompressed.message.bytes"].into_iter();
        self.info.max_message_bytes =
            sizes.filter_map(|name| config.limit(name)?.try_into().ok()).min();
    }

    fn check_losses(&mut self, config: &Config, role: &Role) {
        if config.has("cleanup.policy", "compact") {
            self.report_compaction(config, role);
        }
        if config.has("unclean.leader.election.enable", "true") {
            let effect = "a new leader can lose confirmed records";
            self.warn(config, "unclean.leader.election.enable", effect, "set it to false");
        }

        // The remaining checks are about retention. They skip a topic that handlers publish to,
        // because only its readers know how long records must stay.
        if *role == Role::Events || !config.has("cleanup.policy", "delete") {
            return;
        }
        if config.limit("retention.bytes").is_some() {
            let effect = "a full partition loses its oldest records, handled or not";
            self.warn(config, "retention.bytes", effect, "set it to -1");
        }
        if *role == Role::DeadLetters {
            let effect = "dead letters are deleted within a day";
            self.warn_below(config, "retention.ms", MIN_RETENTION_MINUTES * 60_000, effect);
        }
    }

    fn report_compaction(&mut self, config: &Config, role: &Role) {
        let (effect, remedy) = match role {
            Role::Source(_) => (
                "a newer record can replace an unhandled one with its key",
                "set it to delete if every record must run",
            ),
            Role::Events => ("it refuses records without a key", "publish with an ordering key"),
            Role::DeadLetters => {
                let problem = "it is compacted, so Kafka would keep only the last dead letter of each key; set its cleanup.policy to delete";
                return self.differences.push(Difference::Other(problem.to_owned()));
            }
        };
        self.warn(config, "cleanup.policy", effect, remedy);
    }

    fn check_refusals(&mut self, config: &Config, role: &Role) {
        let effect = "it can refuse smaller records that share a batch";
        self.warn_below(config, "max.message.bytes", BATCH_BYTES, effect);

        if config.has("message.timestamp.type", "CreateTime") {
            for name in TIME_TOLERANCES {
                let effect = "it refuses records if the host's clock is slightly wrong";
                self.warn_below(config, name, MIN_TIME_TOLERANCE_MS, effect);
            }
        }
        if *role == Role::DeadLetters && config.has("compression.type", "uncompressed") {
            let effect = "it refuses a dead letter that only fits compressed";
            self.warn(config, "compression.type", effect, "set it to producer");
        }
    }

    fn check_permission(&mut self, inspector: &Inspector<'_>, topic: &str, role: &Role) {
        let description = inspector.describe_topic(topic).ok();
        let (permission, is_allowed) = match role {
            Role::Source(_) => ("Read", description.and_then(|it| it.may_read)),
            Role::DeadLetters | Role::Events => ("Write", description.and_then(|it| it.may_write)),
        };
        self.info.warnings.push(match is_allowed {
            Some(true) => return,
            Some(false) => Warning::Denied(format!("topic {topic} denies {permission} to the host, so messages wait; allow it")),
            None => Warning::Unverified(format!("topic {topic} wasn't checked for the permission {permission}; check it with Kafka's tools")),
        });
    }

    fn check_protocol(&mut self, client: &Client, inspector: &Inspector<'_>) {
        if client.settings.group_protocol == Some(GroupProtocol::Consumer)
            && inspector.group_protocol() == Ok(GroupProtocol::Classic)
        {
            let text = "the servers lack the group protocol \"consumer\": remove `group_protocol`";
            self.differences.push(Difference::Other(text.to_owned()));
        }
    }

    /// Warns if the servers end a silent member's session sooner than `session_timeout`. The
    /// classic protocol needs no check, because there the client chooses the session's length.
    fn check_session(&mut self, client: &Client, inspector: &Inspector<'_>, group: &str) {
        const NAME: &str = "consumer.session.timeout.ms";
        if client.group_protocol() == Ok(GroupProtocol::Classic) {
            return;
        }

        let values = inspector.config(RD_KAFKA_RESOURCE_GROUP, group);
        let config = self.config(
            format!("group {group}"),
            "a session shorter than `session_timeout`",
            values,
        );
        let session = config.limit(NAME).map(Duration::from_millis);
        if session.is_some_and(|it| it < client.settings.session_timeout) {
            let effect = "a host that is cut off can run records out of order";
            self.warn(&config, NAME, effect, "lower `session_timeout` to that");
        }
    }

    fn check_start(
        &mut self,
        inspector: &Inspector<'_>,
        spec: &SourceSpec,
        partitions: &[PartitionInfo],
    ) {
        match find_old_records(inspector, spec, partitions) {
            Ok(problem) => self.info.warnings.extend(problem.map(Warning::Setting)),
            Err(error) => {
                let risk = "partitions without an offset, whose old records would run";
                self.warn_unverified(&format!("group {}", spec.group), risk, "Read", &error);
            }
        }
    }

    fn check_cluster(&mut self, config: &Config) {
        let effect = "it refuses commits with many unfinished records";
        self.warn_below(config, "offset.metadata.max.bytes", MAX_LENGTH as u64, effect);
        let effect = "records run again if all hosts stop for that long";
        self.warn_below(config, "offsets.retention.minutes", MIN_RETENTION_MINUTES, effect);
    }
}

/// Returns the text of a warning if the handler will get existing records despite
/// `start = "latest"`. That setting applies only to a group without any commit. If the group has a
/// commit for one partition, a partition without one is read from its beginning.
fn find_old_records(
    inspector: &Inspector<'_>,
    spec: &SourceSpec,
    partitions: &[PartitionInfo],
) -> Result<Option<String>, Error> {
    if spec.start == Start::Earliest {
        return Ok(None);
    }
    let commits = inspector.commits(&spec.group, &spec.topic, partitions)?;
    if commits.is_empty() {
        return Ok(None);
    }

    let (mut numbers, mut records) = (Vec::new(), 0);
    for partition in partitions.iter().filter(|it| !commits.contains_key(&it.number)) {
        let offsets = inspector.offsets(&spec.topic, partition.number)?;
        if !offsets.is_empty() {
            numbers.push(partition.number);
            records += offsets.end.abs_diff(offsets.start);
        }
    }
    numbers.sort_unstable();
    Ok((records > 0).then(|| old_records_problem(spec, &numbers, records)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This is a unit test, because the suite can't change these settings on a running server.
    #[test]
    fn the_limits_of_commits_cause_a_warning_if_they_are_low() {
        for (name, value, warnings) in [
            ("offset.metadata.max.bytes", "4096", 0),
            ("offset.metadata.max.bytes", "4095", 1),
            ("offsets.retention.minutes", "1440", 0),
            ("offsets.retention.minutes", "60", 1),
        ] {
            let (mut found, values) = (Findings::default(), [(name.into(), value.into())].into());
            found.check_cluster(&Config { resource: String::new(), values });
            assert_eq!(found.info.warnings.len(), warnings, "{name}={value}");
        }
    }
}
