//! Lets a conformance case act as an operator who redrives and discards dead letters.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::DeadLetterResult;
use pumphouse_contract::ports::Ordering;
use pumphouse_store::dead_letters::{
    DeadLetters, Entry, Filter, JobRequest, JobStatus, Operation, Redrive, Via,
};
use serde_json::{Value, json};

use crate::backend::{QueueOptions, Role};
use crate::fixture::{Fixture, Queues, ensure_eq};
use crate::host::{Host, HostOptions};

pub(crate) struct Operator {
    pub(crate) queues: Queues,
    pub(crate) host: Arc<Host>,
    /// The options with which `replace_host` starts the next host.
    pub(crate) options: HostOptions,
}

impl Operator {
    /// Starts a host with `max_deliveries = 1`.
    pub(crate) async fn start(fixture: &Fixture) -> Result<Self> {
        Self::start_with(fixture, HostOptions::budget(1)).await
    }

    /// Starts a host with these options, but without `invalid_message`. All rejected messages then
    /// go to `dead_letter`.
    pub(crate) async fn start_with(fixture: &Fixture, options: HostOptions) -> Result<Self> {
        let queues = QueueOptions { is_redriven: true, ..QueueOptions::default() };
        let queues = fixture.create_queues_with(queues).await?;
        let options = HostOptions { invalid_message: None, ..options };
        let host = queues.start_host(options.clone()).await?;
        Ok(Self { queues, host, options })
    }

    /// Continues with another host, which has seen none of the dead letters.
    pub(crate) async fn replace_host(&mut self) -> Result<()> {
        self.host.stop().await?;
        self.host = self.queues.start_host(self.options.clone()).await?;
        Ok(())
    }

    pub(crate) fn dead_letters(&self) -> &dyn DeadLetters {
        self.host.runtime.dead_letters()
    }

    /// Creates a dead letter, and returns its entry. The handler rejects the message with the tag
    /// as the description. If the message is redriven, the handler runs the command `then`.
    pub(crate) async fn poison(&self, key: &str, tag: &str, then: Value) -> Result<Entry> {
        let before = self.host.events.count("CopyPublished");
        self.queues.send_keyed(key, tag, until_redriven(tag, then)).await?;
        self.host.wait_for_events("CopyPublished", before + 1).await?;
        // Makes sure that the next rejection has a later timestamp, so the entries stay in order.
        tokio::time::sleep(Duration::from_millis(2)).await;
        self.entries().await?.pop().context("the index is empty")
    }

    pub(crate) async fn entries(&self) -> Result<Vec<Entry>> {
        Ok(self.dead_letters().list(Filter::default(), None, 100).await?.entries)
    }

    pub(crate) async fn begin(&self, request: JobRequest) -> Result<String> {
        self.dead_letters().start(request).await?.context("the job didn't start")
    }

    /// Waits for a job's end.
    pub(crate) async fn finish(&self, job: &str) -> Result<JobStatus> {
        let status = self.dead_letters().wait(job, 0, Duration::from_secs(120)).await?;
        status.filter(|status| status.done).context("the job didn't end")
    }

    /// Runs a job, and checks its results. Their order doesn't matter, but `expected` must be
    /// sorted.
    pub(crate) async fn run(
        &self,
        job: JobRequest,
        expected: &[DeadLetterResult],
    ) -> Result<JobStatus> {
        let status = self.finish(&self.begin(job).await?).await?;
        let mut results: Vec<_> = status.results.iter().map(|report| report.result).collect();
        results.sort();
        ensure!(status.errors.is_empty(), "{status:?}");
        ensure_eq(&format!("results of {status:?}"), &*results, expected)?;
        Ok(status)
    }

    /// Waits until the dead-letter queue has this many messages. Asks the broker, not the host's
    /// index.
    pub(crate) async fn wait_for_depth(&self, messages: u64) -> Result<()> {
        self.queues.wait_for_depth(Role::DeadLetter, messages).await
    }

    pub(crate) fn can_publish(&self) -> bool {
        !self.queues.fixture.configuration().needs_envelope
    }

    pub(crate) fn is_ordered(&self) -> bool {
        self.host.capabilities().ordering == Ordering::Key
    }
}

pub(crate) fn until_redriven(text: &str, then: Value) -> Value {
    json!({ "do": "reject-until-redriven", "reason": "delivery-error", "text": text, "then": then })
}

/// A job for these entries, or for all if there are none.
pub(crate) fn job(operation: Operation, entries: &[&Entry]) -> JobRequest {
    let ids = (!entries.is_empty()).then(|| entries.iter().map(|entry| entry.id.clone()).collect());
    let filter = Filter { ids, ..Filter::default() };
    JobRequest { operation, filter, dry_run: false, started_by: "alice".to_owned(), token: None }
}

pub(crate) fn via(via: Via) -> Operation {
    Operation::Redrive(Redrive { via, ..Redrive::default() })
}
