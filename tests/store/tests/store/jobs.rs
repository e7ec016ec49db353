//! Tests dead-letter jobs on two hosts that share a store and a destination.
//!
//! The destination opens only when a test allows it. Until then, a job holds its lock and removes
//! nothing, so the test can act in the middle of the job.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{BoxFuture, Sink, Source};
use pumphouse_contract::{DeadLetterResult, Outgoing, TextError};
use pumphouse_dead_letters::{Catalog, DeadLetterService, DestinationInfo, Target};
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_pump::SystemClock;
use pumphouse_store::Store;
use pumphouse_store::dead_letters::{
    DeadLetterReport, DeadLetters, Filter, JobRequest, JobStatus, Jobs, Operation,
};
use pumphouse_test_brokers::Postgres;
use tokio::sync::watch;

use crate::common::{eventually, open, shared_server, try_open};

const MINUTE: Duration = Duration::from_mins(1);

/// A configuration with the destination `dead`.
struct OneDestination {
    broker: EmbeddedQueues,
    /// Whether jobs may open the destination. A job waits for this on a receiver, so the number of
    /// receivers shows that a job has got that far.
    is_open: watch::Sender<bool>,
}

impl OneDestination {
    fn new(broker: EmbeddedQueues) -> Arc<Self> {
        Arc::new(Self { broker, is_open: watch::Sender::new(false) })
    }
}

impl Catalog for OneDestination {
    fn destinations(&self) -> Vec<DestinationInfo> {
        let (name, subscriptions) = ("dead".into(), vec!["work".into()]);
        vec![DestinationInfo { name, subscriptions, reports_depth: true, ..Default::default() }]
    }

    fn open_reader<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Source>, TextError>> {
        Box::pin(async {
            self.is_open.subscribe().wait_for(|is_open| *is_open).await.unwrap();
            Ok(self.broker.source(name).unwrap())
        })
    }

    fn depth<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Option<u64>> {
        Box::pin(async { self.broker.depth(name)?.messages })
    }

    fn is_native<'a>(&'a self, _: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async { false })
    }

    fn target(&self, _: &str) -> Option<Target> {
        None
    }

    fn open_publisher<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, TextError>> {
        Box::pin(async { Ok(self.broker.sink(name).unwrap()) })
    }
}

struct Fixture {
    a: DeadLetterService,
    b: DeadLetterService,
    /// A third host, which runs no jobs.
    store: Store,
    catalog: Arc<OneDestination>,
    url: String,
    _server: Arc<Postgres>,
}

impl Fixture {
    /// Starts the hosts, with three dead letters in the destination.
    async fn start() -> Self {
        let clock = Arc::new(SystemClock::new());
        let broker = EmbeddedQueues::memory(clock.clone());
        broker.create("dead").await.unwrap();
        let sink = broker.sink("dead").unwrap();
        for body in ["a", "b", "c"] {
            sink.publish(Outgoing { body: body.into(), ..Outgoing::default() }).await.unwrap();
        }

        let server = shared_server().await;
        let url = server.create_database().await.unwrap();
        let catalog = OneDestination::new(broker);
        let host = async || {
            DeadLetterService::new(&open(&url).await, catalog.clone(), clock.clone(), u64::MAX)
        };
        let (a, b) = (host().await, host().await);
        Self { a, b, store: open(&url).await, catalog, url, _server: server }
    }

    fn jobs(&self) -> &dyn Jobs {
        self.store.cluster.as_ref().unwrap().jobs()
    }

    async fn depth(&self) -> u64 {
        self.catalog.depth("dead").await.unwrap()
    }

    /// Starts a discard on the host `a`, and returns when it has locked the destination.
    async fn begin_discard(&self) -> String {
        let job = start(&self.a, Operation::Discard).await;
        let is_opening = async || (self.catalog.is_open.receiver_count() > 0).then_some(());
        eventually("a lease", is_opening).await;
        job
    }

    fn open_destination(&self) {
        self.catalog.is_open.send_replace(true);
    }

    async fn execute(&self, sql: &str) {
        Postgres::connect(&self.url).await.unwrap().batch_execute(sql).await.unwrap();
    }

    async fn count(&self, rows: &str) -> i64 {
        let client = Postgres::connect(&self.url).await.unwrap();
        client.query_one(&format!("SELECT count(*) FROM {rows}"), &[]).await.unwrap().get(0)
    }
}

fn request(operation: Operation) -> JobRequest {
    JobRequest {
        operation,
        filter: Filter::default(),
        dry_run: false,
        started_by: "alice".into(),
        token: None,
    }
}

async fn start(host: &DeadLetterService, operation: Operation) -> String {
    host.start(request(operation)).await.unwrap().unwrap()
}

async fn finish(host: &DeadLetterService, job: &str) -> JobStatus {
    let status = host.wait(job, 0, MINUTE).await.unwrap().unwrap();
    assert!(status.done, "{status:?}");
    status
}

/// The status of an unfinished job, with the results numbered from `first` up to but excluding
/// `next`.
fn progress(first: usize, next: usize) -> JobStatus {
    let report = |n: usize| DeadLetterReport {
        id: n.to_string(),
        result: DeadLetterResult::Failed,
        detail: "\0 ' \\ ключ".into(),
    };
    let results = (first..next).map(report).collect();
    JobStatus { id: "job".into(), results, next, ..JobStatus::default() }
}

#[tokio::test]
async fn d_6_a_job_runs_without_a_request_and_each_host_lists_it_and_has_its_results() {
    let hosts = Fixture::start().await;
    let job = hosts.begin_discard().await;
    for host in [&hosts.a, &hosts.b] {
        let running = host.running_jobs().await.unwrap();
        assert_eq!(Vec::from_iter(running.iter().map(|it| &it.id)), [&job]);
    }

    hosts.open_destination();
    eventually("the end", async || hosts.b.running_jobs().await.unwrap().is_empty().then_some(()))
        .await;
    assert_eq!(hosts.depth().await, 0);

    let status = finish(&hosts.b, &job).await;
    assert!(status.is_success() && status.finished == 3, "{status:?}");
    assert_eq!(status.results, finish(&hosts.a, &job).await.results);
}

#[tokio::test]
async fn another_host_can_cancel_a_job() {
    let hosts = Fixture::start().await;
    let _first = hosts.begin_discard().await;
    let job = start(&hosts.a, Operation::Discard).await;

    assert_eq!(hosts.b.cancel(&job).await, Ok(true));

    let status = finish(&hosts.b, &job).await;
    assert_eq!(status.errors, ["stopped early, because it was cancelled; repeat it for the rest"]);
    assert!(status.cancelled);
}

#[tokio::test]
async fn the_store_keeps_no_job_that_its_host_has_refused_or_forgotten() {
    let hosts = Fixture::start().await;
    // A host runs at most 16 of the operator's jobs, so it refuses the last one.
    for _ in 0..17 {
        hosts.a.start(request(Operation::Discard)).await.unwrap();
    }
    assert_eq!(hosts.b.running_jobs().await.unwrap().len(), 16);

    // A host remembers only 100 finished jobs. These scans finish immediately, because they don't
    // read the destination.
    let filter = Filter { missing: true, ..Filter::default() };
    let scan = JobRequest { filter, ..request(Operation::Scan) };
    let mut scans = Vec::new();
    for _ in 0..101 {
        let job = hosts.b.start(scan.clone()).await.unwrap().unwrap();
        finish(&hosts.b, &job).await;
        scans.push(job);
    }

    let is_saved = async |job: &str| hosts.jobs().poll(job, 0).await.unwrap().is_some();
    eventually("no first scan", async || (!is_saved(&scans[0]).await).then_some(())).await;
    assert!(is_saved(&scans[100]).await);
}

#[tokio::test]
async fn a_job_waits_while_another_host_reads_its_destination() {
    let hosts = Fixture::start().await;
    let first = hosts.begin_discard().await;

    let second = start(&hosts.b, Operation::Discard).await;
    let waiting = hosts.b.wait(&second, 0, Duration::from_secs(1)).await.unwrap().unwrap();
    assert_eq!(waiting.waiting_for.as_deref(), Some("another job that reads dead"));

    hosts.a.cancel(&first).await.unwrap();
    hosts.open_destination();
    let status = finish(&hosts.b, &second).await;
    assert!(status.is_success(), "{status:?}");
    assert_eq!((status.results.len(), hosts.depth().await), (3, 0));
}

#[tokio::test]
async fn a_job_whose_lock_has_expired_removes_nothing_and_can_be_repeated_on_another_host() {
    let hosts = Fixture::start().await;
    let frozen = hosts.begin_discard().await;
    hosts.execute("UPDATE pumphouse.keys SET expires_at = now() - interval '1 s'").await;
    hosts.open_destination();

    let status = finish(&hosts.a, &frozen).await;
    assert!(status.errors.concat().contains("the job lost its lock"), "{status:?}");
    assert_eq!(hosts.depth().await, 3);

    let status = finish(&hosts.b, &start(&hosts.b, Operation::Discard).await).await;
    assert!(status.is_success(), "{status:?}");
    assert_eq!((status.results.len(), hosts.depth().await), (3, 0));
}

#[tokio::test]
async fn a_job_ends_with_its_host_and_takes_no_results_if_the_host_returns() {
    let hosts = Fixture::start().await;
    hosts.jobs().save(&progress(0, 2)).await.unwrap();
    hosts.execute("UPDATE pumphouse.jobs SET saved_at = now() - interval '11 s'").await;

    assert!(hosts.jobs().save(&progress(2, 3)).await.unwrap().has_ended);

    let status = finish(&hosts.b, "job").await;
    assert_eq!(status.results, progress(0, 2).results);
    assert!(status.errors.concat().contains("its host died"), "{status:?}");
    assert!(hosts.b.running_jobs().await.unwrap().is_empty());
}

#[tokio::test]
async fn a_host_stops_a_job_that_has_ended_for_the_others() {
    let hosts = Fixture::start().await;
    let _first = hosts.begin_discard().await;
    // This job waits for the first one's lock, so it keeps running until its host stops it.
    let job = start(&hosts.b, Operation::Discard).await;
    let freeze =
        format!("UPDATE pumphouse.jobs SET saved_at = now() - interval '11 s' WHERE id = '{job}'");
    hosts.execute(&freeze).await;

    let status = finish(&hosts.b, &job).await;

    assert!(status.errors.concat().contains("its host was frozen"), "{status:?}");
    assert_eq!(hosts.depth().await, 3);
}

#[tokio::test]
async fn results_arrive_once_and_in_order_although_saves_are_repeated_or_late() {
    let hosts = Fixture::start().await;
    let last = JobStatus { done: true, ..progress(900, 1_500) };
    for status in [progress(0, 600), progress(0, 900), last.clone(), last, progress(0, 600)] {
        hosts.jobs().save(&status).await.unwrap();
    }

    for (skip, next, done) in
        [(0, 1_000, false), (1_000, 1_500, true), (usize::MAX, usize::MAX, true)]
    {
        let status = hosts.b.wait("job", skip, MINUTE).await.unwrap().unwrap();
        assert_eq!((status.next, status.done), (next, done));
        assert_eq!(status.results, progress(skip, next).results);
    }
}

#[tokio::test]
async fn old_jobs_are_unknown_and_are_deleted_with_their_results() {
    let hosts = Fixture::start().await;
    hosts.jobs().save(&progress(0, 5_001)).await.unwrap();
    hosts.execute("UPDATE pumphouse.jobs SET saved_at = now() - interval '61 minutes'").await;
    hosts.jobs().save(&JobStatus { id: "new".into(), ..progress(0, 1) }).await.unwrap();

    for job in ["job", "\0"] {
        assert!(hosts.b.wait(job, 0, MINUTE).await.unwrap().is_none());
        assert_eq!(hosts.b.cancel(job).await, Ok(false));
    }

    eventually("only the new job is left", async || {
        // Starts another host, because each host deletes old jobs when it starts.
        let _host = open(&hosts.url).await;
        (hosts.count("pumphouse.jobs").await == 1).then_some(())
    })
    .await;
    assert_eq!(hosts.count("pumphouse.job_results").await, 1);
}

#[tokio::test]
async fn without_the_store_a_request_for_a_job_fails() {
    let store = try_open("postgres://nobody@127.0.0.1:1/none").await.unwrap();
    let clock = Arc::new(SystemClock::new());
    let catalog = OneDestination::new(EmbeddedQueues::memory(clock.clone()));
    let host = DeadLetterService::new(&store, catalog, clock, u64::MAX);

    assert!(host.start(request(Operation::Scan)).await.is_err());
    assert!(host.wait("job", 0, MINUTE).await.is_err());
    assert!(host.cancel("job").await.is_err());
    assert!(host.running_jobs().await.is_err());
}
