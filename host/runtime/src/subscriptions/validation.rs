//! Repeats the checks of a subscription's source and destinations while the subscription runs. If
//! somebody deletes or changes a queue, the pump's own requests don't always fail.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pumphouse_contract::{Finding, Rule, SubscriptionInfo};
use tokio::time::{Instant, sleep, sleep_until};

use super::active::ActiveConfig;
use super::subscription::SubscriptionState;
use crate::connections::Endpoints;
use crate::connections::inspect::Inspector;
use crate::connections::notes::{Note, NoteKind};

const MIN_INTERVAL: Duration = Duration::from_secs(15);
/// The interval between checks is at least this long for each subscription of the host, because
/// brokers limit the rate of these requests.
const INTERVAL_PER_SUBSCRIPTION: Duration = Duration::from_millis(250);
/// The same for an idle subscription, if the broker meters these requests. A check takes up to ten,
/// and Pub/Sub allows a project 6,000 a minute, for all its hosts and other programs.
const IDLE_INTERVAL_PER_SUBSCRIPTION: Duration = Duration::from_secs(5);

/// Keeps a subscription's problem, warnings and retention up to date, until it stops.
pub(crate) fn spawn(state: &Arc<SubscriptionState>, active: &ActiveConfig, endpoints: &Endpoints) {
    let Some(configured) = active.subscription_info(state.name()).cloned() else { return };
    let inspector = Inspector::after_opening(&active.connections, &state.config, endpoints);
    let is_route_broken = endpoints.sinks.is_route_broken.clone();
    let validator = Validator { state: state.clone(), configured, inspector, is_route_broken };
    *state.retention.lock() = validator.inspector.retention();
    validator.show_warnings(Vec::new());

    let all = &active.config.subscriptions;
    let position = all.iter().position(|it| it.name == state.name()).unwrap_or(0);
    let is_metered = state.config.source.endpoint.broker().meters_checks;
    let checks = validator.repeat(Schedule::new(position, all.len(), is_metered));
    tokio::spawn(state.stopping.clone().run_until_cancelled_owned(checks));
}

struct Validator {
    state: Arc<SubscriptionState>,
    /// The subscription as the configuration describes it, without the broker's answers.
    configured: SubscriptionInfo,
    inspector: Inspector,
    is_route_broken: Arc<AtomicBool>,
}

impl Validator {
    async fn repeat(mut self, mut schedule: Schedule) {
        // The first round skips the source, because opening it has reported its warnings.
        let mut failures = Vec::new();
        loop {
            failures.extend(Box::pin(self.inspector.read_destinations(schedule.interval)).await);
            self.show(failures);

            let counts = self.state.status().activity.counts;
            let is_idle = || {
                let status = self.state.status();
                status.activity.counts == counts
                    && status.in_flight == 0
                    && status.problem.is_none()
            };
            schedule.wait(is_idle).await;
            failures = Box::pin(self.inspector.read_source()).await;
            *self.state.retention.lock() = self.inspector.retention();
            self.is_route_broken.store(!self.inspector.routes_rejections(), Ordering::Relaxed);
        }
    }

    /// `failures` say why some settings couldn't be read in this round.
    fn show(&self, mut failures: Vec<Note>) {
        failures.sort();
        failures.dedup();
        match failures.first().map(|worst| worst.kind) {
            Some(NoteKind::Error) => self.show_errors(&failures),
            // The broker didn't answer. The pump already reports outages, so keep showing the
            // result of the last round.
            Some(NoteKind::Unreachable) => return,
            _ => self.clear_errors(),
        }

        failures.retain(|note| note.kind == NoteKind::Unverified);
        self.show_warnings(failures);
    }

    fn show_errors(&self, notes: &[Note]) {
        let errors = notes.iter().filter(|note| note.kind == NoteKind::Error);
        let problem = Vec::from_iter(errors.map(|note| note.text.as_str())).join("; ");
        if self.state.set_broker_problem(Some(problem.clone())) {
            let subscription = self.state.name();
            tracing::warn!(subscription, problem, "source or destination changed");
        }
    }

    fn clear_errors(&self) {
        if self.state.set_broker_problem(None) {
            let subscription = self.state.name();
            tracing::info!(subscription, "source and destinations are valid again");
        }
    }

    /// Shows these notes, and the warnings about the known settings. Logs those that are new.
    fn show_warnings(&self, mut notes: Vec<Note>) {
        let Self { state, configured, inspector, .. } = self;
        notes.extend(inspector.warnings());
        notes.sort();
        notes.dedup();

        let (subscription, known) = (state.name(), state.warnings());
        for Note { kind, text: warning } in notes.iter().filter(|it| !known.contains(&it.text)) {
            if *kind == NoteKind::Unverified {
                tracing::info!(subscription, warning, "broker setting not verified");
            } else {
                tracing::warn!(subscription, warning, "risky broker setting");
            }
        }

        for finding @ Finding { rule, text, .. } in &inspector.findings(configured) {
            let note = Note::from(finding);
            // Don't log that `max_deliveries` has no effect (F-3). `starter.rs` logs that, and only
            // once for each subscription.
            if *rule != Rule::F3 && !known.contains(&note.text) {
                tracing::warn!(subscription, %rule, finding = text, "finding");
            }
            notes.push(note);
        }
        state.set_warnings(notes.into_iter().map(|note| note.text).collect());
    }
}

/// When a subscription is checked.
struct Schedule {
    interval: Duration,
    idle_interval: Duration,
    /// Each subscription has its own turn in the idle interval, so that the requests are spread evenly.
    next_turn: Instant,
}

impl Schedule {
    /// For the subscription at `position` among `count`.
    fn new(position: usize, count: usize, is_metered: bool) -> Self {
        let [position, count] = [position, count].map(|it| u32::try_from(it).unwrap_or(u32::MAX));
        let interval = INTERVAL_PER_SUBSCRIPTION.saturating_mul(count).max(MIN_INTERVAL);
        let step = if is_metered { IDLE_INTERVAL_PER_SUBSCRIPTION } else { Duration::ZERO };
        let idle_interval = step.saturating_mul(count).max(interval);
        Self { interval, idle_interval, next_turn: Instant::now() + step.saturating_mul(position) }
    }

    /// Waits for the interval, and while the subscription stays idle, until its turn.
    async fn wait(&mut self, is_idle: impl Fn() -> bool) {
        while self.next_turn <= Instant::now() {
            self.next_turn += self.idle_interval;
        }
        // The jitter spreads the requests of busy subscriptions that started together.
        sleep(self.interval.mul_f64(1.0 + rand::random::<f64>() / 2.0)).await;
        while is_idle() && Instant::now() < self.next_turn {
            sleep_until(self.next_turn.min(Instant::now() + self.interval)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_idle_subscription_is_checked_rarely_until_it_is_used() {
        for (idle_seconds, expected) in [(0, 15..23), (100, 100..116), (1_000, 300..301)] {
            let start = Instant::now();
            let is_idle = || start.elapsed().as_secs() < idle_seconds;

            Schedule::new(0, 60, true).wait(is_idle).await;

            assert!(expected.contains(&start.elapsed().as_secs()), "{:?}", start.elapsed());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn idle_subscriptions_that_started_together_are_checked_in_turn() {
        let start = Instant::now();
        let minutes_of_checks = |position| async move {
            let (mut schedule, mut minutes) = (Schedule::new(position, 60, true), Vec::new());
            while start.elapsed() < Duration::from_hours(1) {
                schedule.wait(|| true).await;
                minutes.push(start.elapsed().as_secs() / 60);
            }
            minutes
        };
        let all = futures_util::future::join_all((0..60).map(minutes_of_checks)).await.concat();

        for minute in 1..60 {
            assert_eq!(all.iter().filter(|it| **it == minute).count(), 12, "minute {minute}");
        }
    }
}
