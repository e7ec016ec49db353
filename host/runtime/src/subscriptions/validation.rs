//! Repeats the startup checks, because a deleted or changed queue doesn't always cause an error.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::SourceInfo;
use pumphouse_contract::SubscriptionInfo;
use tokio::time::sleep;

use super::active::ActiveConfig;
use super::subscription::SubscriptionState;
use crate::connections::Connections;
use crate::connections::inspect::Inspection;
use crate::connections::notes::{Note, NoteKind, Phase};
use crate::connections::open::broker_findings;

const MIN_INTERVAL: Duration = Duration::from_secs(15);
/// Many subscriptions are checked less often, because brokers limit the rate of these requests.
const INTERVAL_PER_SUBSCRIPTION: Duration = Duration::from_millis(250);

/// Keeps a subscription's problem and warnings up to date, until it stops. `source` is what the
/// broker reported at the start.
pub(crate) fn spawn(state: &Arc<SubscriptionState>, active: &ActiveConfig, source: &SourceInfo) {
    let Some(facts) = active.facts_of(state.name()).cloned() else { return };
    let validator = Validator { state: state.clone(), facts, source: source.clone() };
    validator.show_warnings(Vec::new());

    let subscriptions = u32::try_from(active.config.subscriptions.len()).unwrap_or(u32::MAX);
    let first_delay = INTERVAL_PER_SUBSCRIPTION.saturating_mul(subscriptions);
    let checks = validator.repeat(active.connections.clone(), first_delay);
    tokio::spawn(state.stopping.clone().run_until_cancelled_owned(checks));
}

struct Validator {
    state: Arc<SubscriptionState>,
    facts: SubscriptionInfo,
    /// The last settings that the broker has reported.
    source: SourceInfo,
}

impl Validator {
    /// The first check comes early, because opening a destination doesn't report its warnings.
    async fn repeat(mut self, connections: Connections, mut delay: Duration) {
        loop {
            // The jitter spreads the requests of subscriptions that started together.
            sleep(delay.mul_f64(1.0 + rand::random::<f64>() / 2.0)).await;
            delay = delay.max(MIN_INTERVAL);

            let inspection = connections.inspect(&self.state.config, Phase::Running, delay);
            let Inspection { source, notes } = Box::pin(inspection).await;
            let (failures, warnings): (Vec<_>, _) =
                notes.into_iter().partition(|it| it.kind < NoteKind::Warning);
            match failures.first().map(|worst| worst.kind) {
                // The pump reports outages, and the last result stays.
                Some(NoteKind::Unreachable) => continue,
                Some(_) => {
                    self.show_errors(&failures);
                    self.source.warnings.clear();
                }
                None => self.clear_errors(),
            }

            self.source = source.unwrap_or(self.source);
            self.show_warnings(warnings);
        }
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

    /// Shows these notes and the last known ones about the source. Logs those that are new.
    fn show_warnings(&self, mut notes: Vec<Note>) {
        let Self { state, facts, source } = self;
        notes.extend(Note::from_warnings(
            &source.warnings,
            &state.config.source.endpoint,
            Phase::Running,
        ));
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

        // The start logs the findings.
        notes.extend(broker_findings(facts, &state.config, source).iter().map(Note::from));
        state.set_warnings(notes.into_iter().map(|note| note.text).collect());
    }
}
