//! Checks that involve several keys: references, contradictions, and the limits of each broker.

use std::time::Duration;

use pumphouse_broker_common::SubscriptionView;
use pumphouse_contract::Rule;
use pumphouse_contract::ports::Ordering;
use pumphouse_contract::settings::DeduplicationKey;
use pumphouse_reader::units::format_duration;
use pumphouse_reader::{Code, Problem, Report, join};

use super::address::Addresses;
use super::effective::EffectiveSubscription;
use super::{batches, concurrency};
use crate::sections::root::Config;
use crate::sections::subscription::{Semantics, Subscription, all_publish_grants, sinks};
use crate::sections::tenant::{HandlerConfig, tenant_path};

/// A handler whose deadline is at most this long gets no warning that a shutdown may abort its
/// calls, because such calls are cheap to repeat.
const MAX_SHORT_CALL: Duration = Duration::from_mins(1);

/// Shows the subscriptions to each kind of broker. A broker checks its own rules, and may fill in
/// settings of its sources that depend on the rest of the subscription.
pub(crate) fn review_by_brokers(config: &mut Config, report: &Report<'_>) {
    let mut views = Vec::new();
    for subscription in &mut config.subscriptions {
        let lease = subscription.lease(&config.handlers).renewable_length();
        let shared = subscription.shared.as_deref();
        let deduplicate = shared.map_or(&subscription.deduplicate, |it| &it.per_tenant.deduplicate);
        let key = deduplicate.as_ref().map(|deduplicate| &deduplicate.key);
        views.push(SubscriptionView {
            path: join("subscriptions", &subscription.name),
            concurrency: subscription.concurrency,
            lease: subscription.has_known_handlers(&config.handlers).then_some(lease),
            delivery_limit: subscription.delivery_limit(),
            handlers: subscription.bindings.len(),
            deduplicates_by_id: key == Some(&DeduplicationKey::Id),
            discards: subscription.dead_letter.is_none(),
            sinks: sinks(&subscription.dead_letter, &subscription.invalid_message).collect(),
            publishes_to: all_publish_grants(&subscription.bindings, shared).collect(),
            source: &mut subscription.source,
        });
    }

    for broker in config.brokers.iter() {
        broker.review(&mut views, report);
    }
}

pub(crate) fn check(config: &Config, report: &Report<'_>) {
    check_admin_listener(config, report);

    let addresses = Addresses::new(config);
    for subscription in &config.subscriptions {
        // A tenant's subscription has the key of its shared one, where it does have an effect.
        if !subscription.source.endpoint.connection.is_backlog() {
            check_unmatched(subscription, report);
        }
        check_guarantees(subscription, report);
        check_marks(subscription, config, report);
        check_backoff(subscription, report);
        check_native_loop(subscription, &addresses, report);
    }
    for effective in config.effective_subscriptions() {
        check_max_delay(effective, report);
        check_max_lease(effective, report);
        batches::check(effective, report);
        concurrency::check(config, effective, report);
    }
    for handler in config.handlers.values() {
        check_shutdown_timeout(handler, config.host.shutdown_timeout, report);
        check_manual_publishing(handler, report);
    }
}

fn check_admin_listener(config: &Config, report: &Report<'_>) {
    if let Some(address) = config.host.admin_listen.filter(|it| !it.ip().is_loopback())
        && config.host.admin_tls.is_none()
    {
        let message = format!(
            "{address} isn't on loopback, and `admin.tls` isn't set: tokens and secrets cross the network unencrypted, unless a proxy encrypts them"
        );
        report.warn("host.admin.listen", Problem::new(Code::Exposed, message));
    }
}

fn check_unmatched(subscription: &Subscription, report: &Report<'_>) {
    let key = subscription.key_path("unmatched");
    let has_error = report.has_error(&key) || report.has_error(&subscription.key_path("handlers"));
    if report.is_set(&key) && !has_error && !subscription.may_leave_unmatched() {
        let message = "`unmatched` has no effect, because a handler without `when` gets every message; remove it";
        report.warn(&key, Problem::new(Code::Contradiction, message));
    }
}

/// Checks that the subscription can provide the `semantics` and `ordering` that it declares (S-1).
fn check_guarantees(subscription: &Subscription, report: &Report<'_>) {
    let Subscription { source, semantics, ordering, deduplicate, .. } = subscription;
    if *semantics == Some(Semantics::Deduplicated) && deduplicate.is_none() {
        let message = "`semantics = \"deduplicated\"` needs `deduplicate`";
        report.error(&subscription.key_path("semantics"), Problem::new(Code::S1, message));
    }
    // Destinations must be durable too. The host removes a message from its source as soon as a
    // destination confirms the dead letter, or the messages that the handler published.
    let in_memory = subscription.endpoints().find(|it| it.connection.section.is_volatile);
    if let (Some(_), Some(endpoint)) = (semantics, in_memory) {
        let message = format!(
            "{endpoint} is in memory, and loses its messages when the host stops; remove `semantics`, or set `embedded.mode = \"durable\"`"
        );
        report.error(&subscription.key_path("semantics"), Problem::new(Code::S1, message));
    }
    if *ordering == Some(Ordering::Key) && source.capabilities.ordering == Ordering::None {
        let source = &source.endpoint;
        let remedy = source.broker().ordering_advice;
        let message = format!("{source} is unordered; for `ordering = \"key\"`, {remedy}");
        report.error(&subscription.key_path("ordering"), Problem::new(Code::S1, message));
    }
}

/// Refuses `deduplicate` for a handler with manual transactions (T-8). A message's mark must be
/// committed together with all changes of the call, which is impossible if the handler commits
/// separately.
fn check_marks(subscription: &Subscription, config: &Config, report: &Report<'_>) {
    if subscription.deduplicate.is_none() {
        return;
    }

    let handlers = subscription.handlers().filter_map(|name| config.handlers.get(name));
    for HandlerConfig { name, .. } in handlers.filter(|it| it.has_manual_transactions()) {
        let message = format!(
            "handler {name} has manual transactions, so its changes can't be applied only once; remove `deduplicate` or `grants.database.transactions`"
        );
        let problem = Problem::new(Code::Contradiction, message);
        report.error(&subscription.key_path("deduplicate"), problem);
    }
}

/// Warns about a handler that has manual transactions and publishes (T-8). Its commit stays even if
/// the host then fails to publish its messages.
fn check_manual_publishing(handler: &HandlerConfig, report: &Report<'_>) {
    if handler.has_manual_transactions() && !handler.grants.publish.is_empty() {
        let message = format!(
            "handler {} commits before its messages are published, so a failure in between loses them; let a retry publish again, even if its rows already exist",
            handler.name
        );
        let key = handler.key_path("grants.database.transactions");
        report.warn(&key, Problem::new(Code::Grant, message));
    }
}

fn check_backoff(subscription: &Subscription, report: &Report<'_>) {
    let backoff = subscription.policy.backoff;
    if backoff.base > backoff.max {
        let (base, max) = (format_duration(backoff.base), format_duration(backoff.max));
        let message = format!("retry.backoff = {base} is longer than retry.max_backoff = {max}");
        let problem = Problem::new(Code::Contradiction, message);
        report.error(&subscription.key_path("retry.backoff"), problem);
    }
}

/// Refuses a broker's own dead-letter policy (`native`) whose destination is the source itself.
fn check_native_loop(subscription: &Subscription, addresses: &Addresses<'_>, report: &Report<'_>) {
    let Some(destination) = subscription.source.native_dead_letter() else { return };
    let Some(keys) = destination.endpoint.broker().native_keys else { return };

    if addresses.resolve(&destination.endpoint) == addresses.resolve_source(&subscription.source) {
        let key = subscription.key_path(&format!("native.dead_letter.{}", keys.dead_letter));
        let message = "the native policy would move messages back to their own source";
        report.error(&key, Problem::new(Code::Rule(Rule::F5), message));
    }
}

/// Checks that the broker can delay a retry for as long as `retry.max_backoff` (S-2).
fn check_max_delay(effective: EffectiveSubscription<'_>, report: &Report<'_>) {
    let subscription = effective.subscription;
    let capabilities = &subscription.source.capabilities;
    let deadline = effective.lease().deadline;
    // Some brokers, such as SQS, measure their maximum delay from the moment when the message was
    // received. The time that the handlers may take is then no longer available for the delay.
    let (elapsed, reason) = match subscription.bindings.len() {
        _ if !capabilities.delay_counts_from_receive => (Duration::ZERO, ""),
        _ if !subscription.lease_for_batches.is_zero() => {
            (deadline, ", because a batch's calls count towards its limit")
        }
        1 => (deadline, ", because the handler's deadline counts towards its limit"),
        _ => (deadline, ", because the handlers' deadlines count towards its limit"),
    };
    let max_delay = capabilities.max_delay.saturating_sub(elapsed);
    let backoff = subscription.policy.backoff;
    if backoff.max > max_delay {
        let message = format!(
            "{} can't delay a message for {}: at most {}{reason}",
            subscription.source.endpoint.broker().key,
            format_duration(backoff.max),
            format_duration(max_delay)
        );
        let key = if backoff.base > max_delay { "retry.backoff" } else { "retry.max_backoff" };
        report.error(&subscription.key_path(key), Problem::new(Code::S2, message));
    }
}

fn check_max_lease(effective: EffectiveSubscription<'_>, report: &Report<'_>) {
    let subscription = effective.subscription;
    let capabilities = &subscription.source.capabilities;
    let lease = effective.lease();
    let is_renewed_without_limit =
        capabilities.extends_lease && !capabilities.delay_counts_from_receive;
    if is_renewed_without_limit || lease.length() <= capabilities.max_lease {
        return;
    }

    if !subscription.lease_for_batches.is_zero() {
        let message = format!(
            "if the batches of subscription `{}` fail, their messages run alone, which needs a lease of {}, but {} allows at most {}; lower `batch.size`, `concurrency` or the handler's deadline",
            subscription.name,
            format_duration(lease.length()),
            subscription.source.endpoint.broker().key,
            format_duration(capabilities.max_lease),
        );
        return report.error(&subscription.key_path("batch"), Problem::new(Code::Lease, message));
    }

    let (key, deadline) = match *effective.handlers().collect::<Vec<_>>() {
        [handler] => (deadline_key(handler, report), "deadline"),
        _ => (subscription.key_path("handlers"), "sum of deadlines"),
    };
    let margin = lease.length().saturating_sub(lease.deadline);
    let message = format!(
        "a {deadline} of {} needs a lease of {} for subscription `{}`, but {} allows at most {}: the {deadline} can be at most {}",
        format_duration(lease.deadline),
        format_duration(lease.length()),
        subscription.name,
        subscription.source.endpoint.broker().key,
        format_duration(capabilities.max_lease),
        format_duration(capabilities.max_lease.saturating_sub(margin))
    );
    report.error(&key, Problem::new(Code::Lease, message));
}

/// The key that sets a handler's deadline: its own or its tenant's.
fn deadline_key(handler: &HandlerConfig, report: &Report<'_>) -> String {
    let key = handler.key_path("limits.deadline");
    if report.is_set(&key) {
        return key;
    }
    format!("{}.limits.deadline", tenant_path(&handler.tenant))
}

fn check_shutdown_timeout(handler: &HandlerConfig, timeout: Duration, report: &Report<'_>) {
    let deadline = handler.limits.deadline;
    if deadline <= (2 * timeout).max(MAX_SHORT_CALL) {
        return;
    }

    let message = format!(
        "calls of {} may take {}, but a shutdown aborts them within {}, which costs each message a delivery; raise `host.shutdown_timeout`, or lower the deadline",
        handler.name,
        format_duration(deadline),
        format_duration(timeout)
    );
    report.warn(&deadline_key(handler, report), Problem::new(Code::Shutdown, message));
}
