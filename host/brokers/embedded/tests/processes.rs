//! Tests which messages survive if the host is killed, or if its disk is full, read-only or
//! failing. Each test starts this program again as a child process. An environment variable gives
//! the child its *role*, which is the scenario that it runs. The test then kills the child, or
//! gives it a separate mount namespace or resource limits.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "test helpers may panic"
)]

#[path = "broker/support.rs"]
mod support;

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use libtest_mimic::{Arguments, Failed, Trial};
use pumphouse_contract::ports::{
    Action, PublishError, ReceiveError, ReceiveRequest, SettleFailure,
};
use pumphouse_embedded::EmbeddedQueues;
use support::*;

const ROLE: &str = "PUMPHOUSE_BROKER_TEST_ROLE";
const DIRECTORY: &str = "PUMPHOUSE_BROKER_TEST_DIRECTORY";

fn main() -> ExitCode {
    let Ok(role) = std::env::var(ROLE) else {
        return libtest_mimic::run(&Arguments::from_args(), trials()).exit_code();
    };
    let directory = PathBuf::from(std::env::var(DIRECTORY).unwrap());
    runtime().block_on(async {
        match role.as_str() {
            "to-be-killed" => work_until_killed(&directory).await,
            "on-a-full-disk" => on_a_full_disk(&directory).await,
            "filling-the-disk" => filling_the_disk(&directory).await,
            "next-to-a-large-file" => next_to_a_large_file(&directory).await,
            "on-a-read-only-disk" => on_a_read_only_disk(&directory).await,
            "on-a-failing-disk" => on_a_failing_disk(&directory).await,
            other => panic!("no role {other}"),
        }
    });
    ExitCode::SUCCESS
}

fn trials() -> Vec<Trial> {
    vec![
        Trial::test("a_killed_host_loses_nothing_confirmed_and_keeps_counts", kill_host),
        Trial::test("a_second_host_is_refused_while_the_first_lives", second_host),
        small_disk_trial("a_full_disk_refuses_publishes_and_loses_nothing", "on-a-full-disk"),
        small_disk_trial("a_queue_gets_a_share_of_the_disk_and_returns_it", "filling-the-disk"),
        small_disk_trial(
            "a_full_disk_drains_and_accepts_messages_again_without_a_restart",
            "next-to-a-large-file",
        ),
        small_disk_trial("a_read_only_disk_is_reported_with_its_path", "on-a-read-only-disk"),
        Trial::test("a_failing_disk_stops_the_store_and_loses_nothing", failing_disk),
    ]
}

/// A test that runs a role on a small disk. It is ignored by default, because it needs Linux
/// namespaces.
fn small_disk_trial(name: &str, role: &'static str) -> Trial {
    Trial::test(format!("namespaces::{name}"), || run_in_namespace(role)).with_ignored_flag(true)
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Runtime::new().unwrap()
}

fn this_program() -> PathBuf {
    std::env::current_exe().unwrap()
}

async fn open(directory: &Path) -> TestQueue {
    open_with_clock(directory, TestClock::start()).await
}

async fn open_after_delays(directory: &Path) -> TestQueue {
    let clock = TestClock::start();
    clock.shift(2 * LONG_MILLIS);
    open_with_clock(directory, clock).await
}

async fn open_with_clock(directory: &Path, clock: Arc<TestClock>) -> TestQueue {
    let broker = EmbeddedQueues::open(directory, clock.clone()).await.unwrap();
    TestQueue::new(broker, clock, None).await
}

/// Sends a line to the parent process and flushes it.
fn report(line: &str) {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{line}").and_then(|()| out.flush()).unwrap();
}

/// Acknowledges or releases some messages, keeps others leased, and then publishes until it is
/// killed. Reports each confirmed step as a line `STATE ID NUMBER`. For a received message, the
/// number is its delivery count.
async fn work_until_killed(directory: &Path) {
    let queue = Arc::new(open(directory).await);
    for n in 0..40 {
        queue.publish(Some(&format!("key-{}", n % 20)), &format!("old-{n}")).await;
    }
    let mut leased = queue.receive(20, NOW, LONG).await;
    queue.release(&leased.remove(0), NOW).await;
    leased.push(queue.receive_one(LONG).await);
    for (n, delivery) in leased.iter().enumerate() {
        let id = &delivery.message.id;
        match n % 4 {
            0 => {
                queue.ack(delivery).await;
                report(&format!("acked {id} 0"));
            }
            1 => {
                queue.release(delivery, NOW).await;
                report(&format!("ready {id} {}", count(delivery)));
            }
            2 => {
                queue.release(delivery, LONG).await;
                report(&format!("delayed {id} {}", count(delivery)));
            }
            _ => report(&format!("leased {id} {}", count(delivery))),
        }
    }
    report("prepared - 0");
    let publishers = (0..8).map(|publisher| {
        let queue = Arc::clone(&queue);
        tokio::spawn(async move {
            for n in 0_u64.. {
                let id = queue.publish(Some(&format!("new-{publisher}")), &n.to_string()).await;
                report(&format!("published {id} {n}"));
            }
        })
    });
    for publisher in publishers.collect::<Vec<_>>() {
        publisher.await.unwrap();
    }
}

/// A child process in a role, and its output.
struct ChildHost {
    child: Child,
    lines: std::io::Lines<BufReader<std::process::ChildStdout>>,
}

impl ChildHost {
    fn start(role: &str, directory: &Path) -> Self {
        let mut child = Command::new(this_program())
            .env(ROLE, role)
            .env(DIRECTORY, directory)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, lines }
    }

    /// The state, message id and number in the next line that `work_until_killed` has reported.
    fn next(&mut self) -> Option<(String, String, u32)> {
        let line = self.lines.next()?.unwrap();
        let mut words = line.split(' ').map(str::to_owned);
        let (state, id) = (words.next()?, words.next()?);
        Some((state, id, words.next()?.parse().ok()?))
    }
}

fn kill_host() -> Result<(), Failed> {
    let directory = tempfile::tempdir()?;
    let mut host = ChildHost::start("to-be-killed", directory.path());
    let mut reported: BTreeMap<String, (String, u32)> = BTreeMap::new();
    let mut confirmed = 0;
    while confirmed < 500 {
        let (state, id, number) = host.next().unwrap();
        confirmed += u32::from(state == "published");
        reported.insert(id, (state, number));
    }
    host.child.kill()?;
    // Also read the lines that it wrote before it died.
    while let Some((state, id, number)) = host.next() {
        reported.insert(id, (state, number));
    }
    host.child.wait()?;
    runtime().block_on(compare(directory.path(), reported));
    Ok(())
}

/// Receives all messages, including delayed ones, and compares them with the host's output.
async fn compare(directory: &Path, reported: BTreeMap<String, (String, u32)>) {
    let before = open(directory).await;
    let mut found: BTreeMap<String, (String, u32)> = BTreeMap::new();
    let mut orders: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    drain(&before, &mut found, &mut orders).await;
    for (id, (state, _)) in &reported {
        let is_unavailable = state == "delayed" || state == "acked" || state == "prepared";
        assert_eq!(found.contains_key(id), !is_unavailable, "{state} {id}");
    }
    before.broker.close().await;
    let after = open_after_delays(directory).await;
    drain(&after, &mut found, &mut orders).await;
    for (id, (state, number)) in &reported {
        let expected = match state.as_str() {
            "acked" | "prepared" => None,
            "published" => Some(0),
            _ => Some(number + 1),
        };
        assert_eq!(found.get(id).map(|(_, count)| *count), expected, "{state} {id}");
    }
    for (key, order) in orders {
        assert!(order.is_sorted(), "{key}: {order:?}");
    }
}

/// Receives and acknowledges all available messages. Records each message's key and delivery count
/// in `found`, by id, and the numbers in the bodies in `orders`, by key.
async fn drain(
    queue: &TestQueue,
    found: &mut BTreeMap<String, (String, u32)>,
    orders: &mut BTreeMap<String, Vec<u64>>,
) {
    loop {
        let deliveries = queue.receive(128, SHORT, LONG).await;
        if deliveries.is_empty() {
            return;
        }
        for delivery in deliveries {
            let key = delivery.message.ordering_key.clone().unwrap();
            let number = body(&delivery).trim_start_matches("old-").parse().unwrap();
            orders.entry(key.clone()).or_default().push(number);
            let before = found.insert(delivery.message.id.clone(), (key, count(&delivery)));
            assert_eq!(before, None, "delivered twice");
            queue.ack(&delivery).await;
        }
    }
}

fn second_host() -> Result<(), Failed> {
    let directory = tempfile::tempdir()?;
    let mut host = ChildHost::start("to-be-killed", directory.path());
    host.next().unwrap();
    let opened = runtime().block_on(EmbeddedQueues::open(directory.path(), TestClock::start()));
    let error = opened.unwrap_err().to_string();
    assert!(error.contains(&format!("process {}", host.child.id())), "{error}");
    host.child.kill()?;
    host.child.wait()?;
    // A lock that outlives its process would lock out every later host.
    let opened = runtime().block_on(EmbeddedQueues::open(directory.path(), TestClock::start()));
    opened.map(drop)?;
    Ok(())
}

/// Runs a role in a separate mount namespace.
fn run_in_namespace(role: &str) -> Result<(), Failed> {
    // Users other than root need a user namespace first.
    let choices: [&[&str]; 2] = [&["--mount"], &["--mount", "--map-root-user"]];
    let is_allowed = |options: &&[&str]| {
        let output = Command::new("unshare").args(*options).arg("true").output();
        output.is_ok_and(|output| output.status.success())
    };
    let options = choices.into_iter().find(is_allowed).ok_or(
        "this test mounts a small disk: install `unshare`, and allow unprivileged user namespaces",
    )?;

    let directory = tempfile::tempdir()?;
    let output = Command::new("unshare")
        .args(options)
        .arg(this_program())
        .env(ROLE, role)
        .env(DIRECTORY, directory.path())
        .output()?;
    check_success(&output)
}

fn check_success(output: &std::process::Output) -> Result<(), Failed> {
    if output.status.success() {
        return Ok(());
    }
    Err(format!("{}\n{}", output.status, String::from_utf8_lossy(&output.stderr)).into())
}

fn mount(arguments: &[&str], directory: &Path) {
    let mounted = Command::new("mount").args(arguments).arg(directory).output().unwrap();
    assert!(mounted.status.success(), "{}", String::from_utf8_lossy(&mounted.stderr));
}

/// Publishes until the broker refuses. Returns the confirmed ids and the error.
async fn publish_until_refused(queue: &TestQueue, body: &str) -> (Vec<String>, PublishError) {
    let mut confirmed = Vec::new();
    loop {
        match queue.sink.publish(outgoing(None, body)).await {
            Ok(id) => confirmed.push(id),
            Err(error) => return (confirmed, error),
        }
        assert!(confirmed.len() < 10_000, "the disk never fills");
    }
}

/// A queue fills its share of the disk. Rejecting all its messages must still work, and removing
/// the dead letters must shrink the database.
async fn filling_the_disk(directory: &Path) {
    mount(&["-t", "tmpfs", "-o", "size=96m", "none"], directory);
    let queue = open(directory).await;
    for size in [100_000, 4_000_000] {
        let body = "x".repeat(size);
        let messages = queue.fill(QUEUE, &body).await;
        assert!(messages * size as u64 > 20 << 20, "{messages}");
        assert!(queue.fill("other", &body).await > 0, "another queue has room");

        queue.reject_all("no").await;
        assert_eq!(queue.broker.depth(DEAD).unwrap().messages, Some(messages));

        queue.ack_all(DEAD).await;
        queue.ack_all("other").await;
        let start = Instant::now();
        while std::fs::metadata(directory.join("broker.sqlite")).unwrap().len() > 8 << 20 {
            assert!(start.elapsed() < 4 * TIMEOUT, "the database keeps its space");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Another file takes all the space that the messages leave, and is never deleted. Rejecting and
/// removing the messages must still work, and make room for new ones.
async fn next_to_a_large_file(directory: &Path) {
    mount(&["-t", "tmpfs", "-o", "size=96m", "none"], directory);
    let queue = open(directory).await;
    queue.broker.create(DEAD).await.unwrap();
    let body = "x".repeat(100_000);
    let messages = queue.fill(QUEUE, &body).await;
    fill(&directory.join("ballast"));

    queue.reject_all("no").await;
    assert_eq!(queue.broker.depth(DEAD).unwrap().messages, Some(messages));

    queue.ack_all(DEAD).await;
    publish_with_retries(&queue).await;
    assert!(directory.join("broker.reserve").exists());
}

/// Fills a queue's share of the disk with messages, and the rest with another file.
async fn on_a_full_disk(directory: &Path) {
    mount(&["-t", "tmpfs", "-o", "size=24m", "none"], directory);
    let first = open(directory).await;
    let (mut confirmed, refusal) = publish_until_refused(&first, &"x".repeat(20_000)).await;
    assert!(confirmed.len() > 50, "{}", confirmed.len());
    assert!(matches!(&refusal, PublishError::Full(..)), "{refusal}");
    let ballast = directory.join("ballast");
    fill(&ballast);
    assert!(first.sink.publish(outgoing(None, "x")).await.is_err(), "small messages fail too");
    assert_eq!(first.broker.problem(), None, "a full disk is not a failure");

    // A dead letter is still accepted, because the broker deletes its reserve file to make room.
    let delivery = first.receive(1, NOW, LONG).await.pop().unwrap();
    confirmed.push(first.sink.publish(rejected(&delivery.message, QUEUE, "no")).await.unwrap());
    first.ack(&delivery).await;
    confirmed.retain(|id| *id != delivery.message.id);
    assert!(!directory.join("broker.reserve").exists());

    // The queue still delivers messages, so it can free space. This works even if another file
    // takes all the space it can get.
    for n in 0..30 {
        let delivery = first.receive(1, NOW, LONG).await.pop().unwrap();
        assert_eq!(count(&delivery), 0);
        confirmed.retain(|id| *id != delivery.message.id);
        first.ack(&delivery).await;
        if n >= 20 {
            fill(&ballast);
        }
    }
    let leased = first.receive(1, NOW, LONG).await.pop().unwrap();
    assert!(first.sink.publish(outgoing(None, "x")).await.is_err());
    assert_eq!(first.depth(), confirmed.len() as u64, "refused messages are not stored");
    first.broker.close().await;

    // Restart on a completely full disk without the reserve. Receiving then fails, because the new
    // delivery counts can't be stored.
    let _ = std::fs::remove_file(directory.join("broker.reserve"));
    fill(&ballast);
    let second = open(directory).await;
    assert_eq!(second.depth(), confirmed.len() as u64);
    assert!(second.sink.publish(outgoing(None, "x")).await.is_err());
    let refused = second.source.receive(ReceiveRequest { max: 128, wait: NOW, lease: LONG }).await;
    assert!(matches!(&refused, Err(ReceiveError::Unavailable(_, text)) if text.contains("full")));

    std::fs::remove_file(&ballast).unwrap();
    confirmed.push(publish_with_retries(&second).await);
    second.broker.close().await;
    let found = read_delivery_counts(directory).await;
    confirmed.sort();
    assert_eq!(found.keys().cloned().collect::<Vec<_>>(), confirmed);
    let has_right_count =
        |(id, count): (&String, &u32)| *count == u32::from(*id == leased.message.id);
    assert!(found.iter().all(has_right_count), "failed receives do not count");
}

/// All messages in a directory's store with their delivery counts, after all leases have expired.
async fn read_delivery_counts(directory: &Path) -> BTreeMap<String, u32> {
    let queue = open_after_delays(directory).await;
    let mut found = BTreeMap::new();
    loop {
        let deliveries = queue.receive(128, NOW, LONG).await;
        if deliveries.is_empty() {
            return found;
        }
        found.extend(
            deliveries.iter().map(|delivery| (delivery.message.id.clone(), count(delivery))),
        );
    }
}

async fn publish_with_retries(queue: &TestQueue) -> String {
    for _ in 0..600 {
        match queue.sink.publish(outgoing(None, "there is room again")).await {
            Ok(id) => return id,
            Err(error) => assert!(matches!(error, PublishError::Full(..)), "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("the broker still reports a full disk");
}

/// Fills the rest of the disk.
fn fill(ballast: &Path) {
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open(ballast).unwrap();
    while file.write_all(&[0; 512]).is_ok() {}
}

async fn on_a_read_only_disk(directory: &Path) {
    mount(&["-t", "tmpfs", "-o", "size=24m", "none"], directory);
    let first = open(directory).await;
    let id = first.publish(None, "a").await;
    first.broker.close().await;
    mount(&["-o", "remount,bind,ro"], directory);
    let error = EmbeddedQueues::open(directory, TestClock::start()).await.unwrap_err();
    let text = format!("{error}: {:?}", std::error::Error::source(&error).map(ToString::to_string));
    assert!(text.contains(&directory.display().to_string()), "{text}");
    assert!(text.to_lowercase().contains("read-only"), "{text}");
    mount(&["-o", "remount,bind,rw"], directory);
    assert_eq!(Vec::from_iter(read_delivery_counts(directory).await.into_keys()), [id]);
}

/// Runs the broker with a limit on the size of files. Once the write-ahead log reaches that limit,
/// writes fail with a disk error other than "disk full".
fn failing_disk() -> Result<(), Failed> {
    let directory = tempfile::tempdir()?;
    let output = Command::new("sh")
        .args(["-c", "trap '' XFSZ; ulimit -f 20000; exec \"$0\""])
        .arg(this_program())
        .env(ROLE, "on-a-failing-disk")
        .env(DIRECTORY, directory.path())
        .output()?;
    check_success(&output)?;
    let confirmed: Vec<String> =
        String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect();
    assert!(confirmed.len() > 20, "{}", confirmed.len());
    let found = runtime().block_on(read_delivery_counts(directory.path()));
    for id in &confirmed {
        assert!(found.contains_key(id), "{id} is lost");
    }
    Ok(())
}

async fn on_a_failing_disk(directory: &Path) {
    let queue = open(directory).await;
    queue.publish(None, "to be received").await;
    let leased = queue.receive_one(Duration::from_millis(1)).await;
    let again = queue.wait_for_one(LONG).await;
    assert_eq!(leased.message.id, again.message.id);
    let (confirmed, error) = publish_until_refused(&queue, &"x".repeat(20_000)).await;
    confirmed.iter().for_each(|id| report(id));
    assert!(matches!(&error, PublishError::Unavailable(..)), "{error}");
    assert!(error.to_string().contains("until the host is restarted"), "{error}");
    assert!(queue.broker.problem().is_some());
    // The store refuses even small writes from now on.
    assert!(matches!(
        queue.sink.publish(outgoing(None, "x")).await,
        Err(PublishError::Unavailable(..))
    ));
    let received = queue.source.receive(ReceiveRequest { max: 1, wait: NOW, lease: LONG }).await;
    assert!(matches!(received, Err(ReceiveError::Unavailable(..))));
    assert_eq!(queue.settle(&again, Action::Remove).await, Err(SettleFailure::Refused));
    assert!(queue.broker.create("other").await.is_err());
    queue.broker.close().await;
}
