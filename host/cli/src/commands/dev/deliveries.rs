//! Follows each message of `dev` from its publication to its outcome, and shows what happens to it.
//!
//! The host makes one call at a time. So the log lines between the start of a call and the
//! host's decision belong to that call's messages.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use parking_lot::Mutex;
use pumphouse_admin::{CallResult, JsonOutcome};
use pumphouse_contract::ports::{
    Batch, BatchCall, BoxFuture, Call, Event, Handler, Observer, Queues, Version,
};
use pumphouse_contract::{
    BatchReport, CallReport, Decision, Fault, FaultKind, Outcome, Outgoing, Reason, Rejection,
};
use pumphouse_sandbox::{LoadedVersion, Sandbox};

use super::input::Reply;
use super::screen;
use crate::local::{LocalBatch, LocalEffects, Statements};
use crate::output::render;

pub(super) const QUEUE: &str = "dev";

/// Shows the deliveries to one version of the handler. The host calls this wrapper in place of the
/// handler, and also tells it, as an `Observer`, what it decides about each message.
#[derive(Clone)]
pub(super) struct Deliveries {
    sandbox: Sandbox,
    version: Arc<LoadedVersion>,
    /// Whether its grants or `--database` let it reach a server.
    can_write: bool,
    effects: LocalEffects,
    /// The names in `grants.publish`, if the project has a configuration. Unlike a real host, `dev`
    /// lets the handler publish to other destinations too, but prints a hint about the missing
    /// grant.
    granted: Option<Vec<String>>,
    progress: Arc<Mutex<Progress>>,
    /// Locked while a message is published. The host may call the handler before the publication
    /// has returned the message's id. That call waits for this lock, so that it finds its message
    /// in `Progress::open`.
    publishing: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
struct Progress {
    /// The messages that are still in the queue, by id.
    open: HashMap<String, OpenMessage>,
    /// The messages whose calls have ended, and that wait for the host's decision, by id.
    finished: HashMap<String, Finished>,
    is_calling: bool,
    /// Whether the handler has written to a server or the database since the last new message.
    has_written: bool,
}

struct Finished {
    report: CallReport,
    /// Whether the call had several messages. The printed outcome must then include the message's
    /// number.
    is_shared: bool,
    has_written: bool,
}

struct OpenMessage {
    number: u64,
    reply: Option<Reply>,
    /// The stack trace of the previous attempt, which needn't be shown again.
    backtrace: Vec<String>,
}

impl Deliveries {
    pub(super) fn new(
        sandbox: Sandbox,
        version: Arc<LoadedVersion>,
        can_write: bool,
        effects: LocalEffects,
        granted: Option<Vec<String>>,
    ) -> Self {
        let (progress, publishing) = Default::default();
        Self { sandbox, version, can_write, effects, granted, progress, publishing }
    }

    /// Whether sending the last message again could repeat a write.
    pub(super) fn may_have_written(&self) -> bool {
        let mut progress = self.progress.lock();
        progress.has_written |= self.version.take_has_written();
        progress.has_written || (progress.is_calling && self.can_write)
    }

    pub(super) async fn publish(
        &self,
        queues: &dyn Queues,
        number: u64,
        message: Outgoing,
        reply: Option<Reply>,
    ) -> Result<()> {
        let _publishing = self.publishing.lock().await;
        let id = queues.publish(QUEUE, message).await?;
        let mut progress = self.progress.lock();
        progress.open.insert(id, OpenMessage { number, reply, backtrace: Vec::new() });
        // Earlier writes belong to other messages.
        let _ = self.version.take_has_written();
        progress.has_written = false;
        Ok(())
    }

    async fn show_call(self, batch: Batch) -> BatchReport {
        drop(self.publishing.lock().await);
        let ids = Vec::from_iter(batch.iter().map(|invocation| invocation.message.id.clone()));
        screen::start_of_call();
        for (invocation, id) in batch.iter().zip(&ids) {
            let number = self.progress.lock().open.get(id).map_or(0, |message| message.number);
            screen::message(number, invocation.count, &invocation.message.body);
        }

        self.progress.lock().is_calling = true;
        let called = self.effects.call_batch(&*self.version, batch, &Statements::default()).await;
        let (report, mut has_written) = match called {
            Ok(LocalBatch { report, calls, has_changed_database, .. }) => {
                calls.iter().for_each(|call| screen::published(call, self.granted.as_deref()));
                calls.iter().take(1).for_each(screen::missing_database);
                let has_written = report.usage.has_written || has_changed_database;
                (report, has_written)
            }
            Err(error) => {
                (CallReport::fault(Fault::new(FaultKind::Host, format!("{error:#}"))).into(), false)
            }
        };

        let parts = report.clone().split(ids.len());
        if self.can_write && !has_written && parts.iter().any(|part| needs_retry(&part.result)) {
            // The call may have left a timer or an exit hook that writes.
            self.sandbox.finish_background_work().await;
            has_written = self.version.take_has_written();
        }

        let is_shared = ids.len() > 1;
        if let Err(fault) = &report.result
            && is_shared
        {
            screen::failed_batch(fault);
        }
        let finished = parts.into_iter().map(|report| Finished { report, is_shared, has_written });
        let mut progress = self.progress.lock();
        progress.is_calling = false;
        progress.has_written |= has_written;
        progress.finished.extend(ids.iter().cloned().zip(finished));
        if has_written { without_retries(report, ids.len()) } else { report }
    }

    fn show_decision(&self, id: &str, decision: &Decision, took: Duration) {
        let mut progress = self.progress.lock();
        let Some(Finished { report, is_shared, has_written }) = progress.finished.remove(id) else {
            return;
        };
        let Some(mut message) = progress.open.remove(id) else { return };

        let is_stopped = has_written && needs_retry(&report.result);
        let text = if is_stopped {
            render::result(&(&report).into())
        } else {
            describe(decision, &report)
        };
        let line = if is_shared { format!("#{} {text}", message.number) } else { text.clone() };
        screen::outcome(decision, report.result.as_ref().err(), &line, took);
        if let Err(fault) = report.result
            && fault.backtrace != message.backtrace
        {
            screen::backtrace(fault.frames_to_show());
            message.backtrace = fault.backtrace;
        }
        if is_stopped {
            screen::not_repeated(message.number);
        }

        if let Some(reply) = message.reply.take() {
            // The sender may have stopped waiting.
            let _ = reply.try_send(Ok(format!("#{} {text}", message.number)));
        }
        if matches!(decision, Decision::Release { .. }) {
            progress.open.insert(id.to_owned(), message);
        }
    }
}

fn needs_retry(result: &Result<Outcome, Fault>) -> bool {
    matches!(result, Err(_) | Ok(Outcome::Defer(_)))
}

/// Rejects the messages that the host would retry, because a retry would repeat the call's writes.
fn without_retries(report: BatchReport, messages: usize) -> BatchReport {
    let to_outcome = |part: CallReport| match part.result {
        Ok(outcome @ (Outcome::Ack | Outcome::Reject(_))) => outcome,
        _ => {
            let result = render::result(&(&part).into());
            let description = format!("not retried, because the call has written: {result}");
            Outcome::Reject(Rejection { reason: Reason::DeliveryError, description })
        }
    };
    let outcomes = report.clone().split(messages).into_iter().map(to_outcome).collect();
    report.map_result(|_| Ok(outcomes))
}

/// What the host does with the message, in the words of `pumphouse tail`.
fn describe(decision: &Decision, report: &CallReport) -> String {
    let outcome = match decision {
        Decision::Ack => Outcome::Ack,
        Decision::Release { delay, .. } => Outcome::Defer(Some(round(*delay))),
        Decision::Reject(reason, cause) => {
            Outcome::Reject(Rejection { reason: *reason, description: cause.to_string() })
        }
    };

    render::result(&CallResult { outcome: Some(JsonOutcome::from(&outcome)), ..report.into() })
}

/// Rounds a delay of a second or more to whole seconds. Jitter produces delays such as 13s482ms,
/// which are hard to read.
fn round(delay: Duration) -> Duration {
    if delay.as_secs() == 0 { delay } else { Duration::from_secs_f64(delay.as_secs_f64().round()) }
}

impl Handler for Deliveries {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.clone())
    }

    fn max_calls(&self) -> Option<usize> {
        Some(1)
    }
}

impl Version for Deliveries {
    fn name(&self) -> &str {
        self.version.name()
    }

    fn digest(&self) -> &str {
        self.version.digest()
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        let this = self.clone();
        let call: Box<dyn Call> = Box::new(BatchCall(move |batch| this.show_call(batch)));
        Box::pin(std::future::ready(Ok(call)))
    }
}

impl Observer for Deliveries {
    fn record(&self, event: Event<'_>) {
        if let Event::CallEnded { message_id, decision, took, .. } = event {
            self.show_decision(message_id, decision, took);
        }
    }
}
