//! Logs the usage of each active tenant once per minute.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::Usage;
use pumphouse_contract::ports::{TenantStatus, Tenants};
use pumphouse_sandbox::Sandbox;
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

const INTERVAL: Duration = Duration::from_secs(60);

/// Runs until the host stops, and then logs the remaining usage, so that all lines add up to the
/// total.
pub(crate) async fn log(sandbox: Sandbox, stop: CancellationToken) {
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut logged = Logged::default();
    loop {
        let stopped = tokio::select! {
            () = stop.cancelled() => true,
            _ = ticks.tick() => false,
        };
        logged.log_new(&Tenants::list(&sandbox));
        if stopped {
            return;
        }
    }
}

/// A macro because `tracing` needs a constant level for each line.
macro_rules! usage_line {
    ($level:ident, $key:ident = $name:expr, $usage:ident, $text:literal) => {
        tracing::$level!(
            $key = $name,
            messages = $usage.calls,
            faults = $usage.all_faults(),
            fault_kinds = fault_kinds(&$usage),
            cpu_ms = millis($usage.cpu),
            memory_peak = $usage.memory_recent_peak,
            host_calls = $usage.host_calls,
            bytes_in = $usage.bytes_in,
            bytes_out = $usage.bytes_out,
            log_dropped = $usage.log_dropped,
            waited_ms = millis($usage.waited),
            $text
        )
    };
}

/// The usage that was already logged, by the name of the tenant or handler.
#[derive(Debug, Default)]
struct Logged(BTreeMap<String, Usage>);

impl Logged {
    fn log_new(&mut self, tenants: &[TenantStatus]) {
        let with_handlers = tracing::enabled!(tracing::Level::DEBUG);
        for tenant in tenants {
            if let Some(new) = self.new_usage(&tenant.name, &tenant.usage) {
                usage_line!(info, tenant = tenant.name, new, "tenant usage");
            }
            if !with_handlers {
                continue;
            }
            for handler in &tenant.handlers {
                if let Some(new) = self.new_usage(&handler.name, &handler.usage) {
                    usage_line!(debug, handler = handler.name, new, "handler usage");
                }
            }
        }
    }

    /// The usage since the last line. `None` if there was none.
    fn new_usage(&mut self, name: &str, usage: &Usage) -> Option<Usage> {
        let before = self.0.insert(name.to_owned(), *usage).unwrap_or_default();
        let new = usage.since(&before);
        // An instance's last call, in which it finishes its background work, handles no message. So
        // its requests to the host may be the only sign that the handler has run.
        let has_run = new.calls > 0 || new.dropped > 0 || new.host_calls > 0;
        (has_run || new.log_dropped > 0).then_some(new)
    }
}

/// For example `memory=3 trap=1`.
fn fault_kinds(usage: &Usage) -> String {
    let kinds = usage.fault_kinds().map(|(kind, faults)| format!("{kind}={faults}"));
    kinds.collect::<Vec<_>>().join(" ")
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_has_the_usage_since_the_last_one() {
        let mut logged = Logged::default();
        let usage = |calls| Usage { calls, bytes_in: calls * 10, ..Usage::default() };
        assert_eq!(logged.new_usage("acme", &usage(0)), None, "an idle tenant gets no line");
        assert_eq!(logged.new_usage("acme", &usage(3)), Some(usage(3)));
        assert_eq!(logged.new_usage("acme", &usage(3)), None);
        assert_eq!(logged.new_usage("acme", &usage(5)), Some(usage(2)));
        assert_eq!(logged.new_usage("other", &usage(1)), Some(usage(1)));
    }
}
