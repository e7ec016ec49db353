//! Runs the checks of `pumphouse_contract::review`, which find risky settings for retries, dead
//! letters and deduplication. Shows each finding at the key that causes it. The checks are the
//! rules F-1 to F-7 in `docs/how-it-works/rules.md`.

use pumphouse_broker_common::{Provision, SinkConfig};
use pumphouse_contract::{Rule, Severity, SubscriptionInfo, review};
use pumphouse_reader::{Code, Problem, Report, join};

use super::address::Addresses;
use crate::sections::root::Config;
use crate::sections::subscription::Subscription;

impl Config {
    /// The subscriptions in the form that `review` needs. The broker's own delivery limit is taken
    /// from the key `native`. A caller that has asked the broker can fill in the real settings,
    /// such as that limit or the retention.
    #[must_use]
    pub fn facts(&self) -> Vec<SubscriptionInfo> {
        let addresses = Addresses::new(self);
        self.subscriptions.iter().map(|it| to_facts(it, self, &addresses)).collect()
    }

    /// Sets `reads_dead_letters` for each subscription whose source is the `dead_letter` or
    /// `invalid_message` of a subscription.
    pub(crate) fn find_readers_of_dead_letters(&mut self) {
        let facts = self.facts();
        let destinations = facts.iter().flat_map(|it| [&it.dead_letter, &it.invalid_message]);
        let destinations: Vec<_> = destinations.flatten().collect();
        for (subscription, facts) in self.subscriptions.iter_mut().zip(&facts) {
            subscription.reads_dead_letters |= destinations.contains(&&facts.source);
        }
    }
}

fn to_facts(
    subscription: &Subscription,
    config: &Config,
    addresses: &Addresses<'_>,
) -> SubscriptionInfo {
    let resolve = |sink: &SinkConfig| addresses.resolve(&sink.endpoint);
    let dead_letter =
        subscription.dead_letter.as_ref().filter(|sink| !sink.endpoint.connection.is_store());
    let source = &subscription.source.endpoint;
    let counting_advice = source.broker().counting_advice;

    SubscriptionInfo {
        name: subscription.name.clone(),
        source: addresses.resolve_source(&subscription.source),
        fed_by: subscription.source.fed_by.as_ref().map(|topic| addresses.resolve(topic)),
        reads_dead_letters: subscription.reads_dead_letters,
        budget: subscription.policy.budget,
        handlers: u32::try_from(subscription.bindings.len()).unwrap_or(u32::MAX),
        native_limit: subscription.native_limit(),
        advisory_limit: None,
        uncounted_because: (!subscription.counts_deliveries()).then(|| counting_advice.into()),
        backoff: subscription.policy.backoff.base,
        max_backoff: subscription.policy.backoff.max,
        window: subscription.policy.window,
        lease: subscription.lease(&config.handlers).length(),
        dead_letter: dead_letter.map(resolve),
        invalid_message: subscription.invalid_message.as_ref().map(resolve),
        publishes_to: subscription.publishes_to().map(|it| addresses.resolve(it)).collect(),
        deduplicate_ttl: subscription.deduplicate.as_ref().map(|deduplicate| deduplicate.ttl),
        retention: None,
        expects_retention: source.broker().reports_retention
            && source.provision != Provision::Assume,
    }
}

/// Reports the findings. Omits a finding if one of its keys already has an error, which may be the
/// cause.
pub(crate) fn check(config: &Config, report: &Report<'_>) {
    for finding in review(&config.facts()) {
        // A shared subscription has no retries. Each plan's check covers those of its tenants.
        let is_shared =
            config.shared_subscriptions().any(|(it, _)| it.name == finding.subscription);
        if is_shared && finding.severity == Severity::Warning {
            continue;
        }

        let table = join("subscriptions", &finding.subscription);
        let mut keys = related_keys(finding.rule).iter().map(|key| format!("{table}.{key}"));
        if keys.clone().any(|key| report.has_error(&key)) {
            continue;
        }

        let problem = Problem::new(Code::Rule(finding.rule), finding.text);
        match (finding.severity, finding.rule) {
            // The only finding that is an error is a loop of messages. Show it at the destination
            // where the loop starts.
            (Severity::Error, _) => {
                let key =
                    finding.loop_start.and_then(|at| output_key(config, &finding.subscription, at));
                report.error(key.as_ref().unwrap_or(&table), problem);
            }
            // This warning is about missing keys, so show it at the subscription's table.
            (Severity::Warning, Rule::F4) => report.warn(&table, problem),
            (Severity::Warning, _) => {
                let key = keys.find(|key| report.is_set(key));
                report.warn(key.as_ref().unwrap_or(&table), problem);
            }
        }
    }
}

/// The keys of a subscription that can cause a finding, the most likely one first.
fn related_keys(rule: Rule) -> &'static [&'static str] {
    match rule {
        Rule::F1 => &["max_deliveries"],
        Rule::F2 => &["max_deliveries", "native"],
        Rule::F3 => &["max_deliveries", "reads_dead_letters", "native"],
        Rule::F4 => &["max_deliveries", "retry", "native"],
        Rule::F5 => &["dead_letter", "invalid_message"],
        Rule::F6 => &["retry.backoff", "max_deliveries", "retry"],
        Rule::F7 => &["deduplicate.ttl", "deduplicate", "retry"],
    }
}

/// The full key of one of a subscription's [outputs](Subscription::outputs).
fn output_key(config: &Config, name: &str, position: usize) -> Option<String> {
    let subscription = config.subscriptions.iter().find(|it| it.name == name)?;
    let sink_keys = subscription.sinks().map(|(key, _)| subscription.key_path(key));
    let grant_keys = subscription.publish_grants().map(|(key, _)| key);
    sink_keys.chain(grant_keys).nth(position)
}
