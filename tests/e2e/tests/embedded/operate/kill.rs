//! Kills the host or a worker, and checks that no message is lost. Each one must be handled,
//! dead-lettered or still in its queue.

use std::collections::BTreeSet;
use std::time::Duration;

use pumphouse_e2e::script::{done, done_after, hang_once, sequence};
use pumphouse_e2e::{Signal, TIMEOUT, TestEnv, wait_until, workers_of};
use rustix::process::{Pid, kill_process};
use serde_json::json;

use crate::support::common::{originals, set, work};

pumphouse_e2e::tests! {
    counts_delays_and_order_survive_a_kill,
    kills_during_rejection_and_deduplication_lose_nothing,
    a_second_host_on_the_same_state_directory_waits_for_the_first,
    on_linux_a_killed_worker_is_replaced_and_a_killed_host_leaves_none,
}

/// Much longer than a lease, which is 12 s.
const REDELIVERY_TIMEOUT: Duration = Duration::from_secs(90);

/// Kills the host twice while it handles messages. Delivery counts must keep rising, delays must
/// last, and each key must stay in order (rules C-1, C-3, C-19 and S-6).
fn counts_delays_and_order_survive_a_kill() {
    let env = TestEnv::new(&work("concurrency = 8\nretry = { backoff = \"100ms\" }"));
    let defer_once = sequence(&[json!({ "do": "defer", "ms": 4_000 }), done()]);
    let (mut all, mut deferred, mut postponed) = (Vec::new(), Vec::new(), Vec::new());
    let mut settled = BTreeSet::new();
    let mut by_key = [("a", Vec::new()), ("b", Vec::new())];
    for _ in 0..2 {
        let host = env.start();
        // This delay outlasts the test, however slow the machine is.
        postponed.push(env.publish("work", &json!({ "do": "defer", "ms": 3_600_000 })));
        host.wait_until(TIMEOUT, "the deferral", || set(&postponed).is_subset(&delayed(&env)));

        all.extend(env.publish_all("work", &[], &vec![done_after(400); 20]));
        deferred.extend(env.publish_all("work", &[], &vec![defer_once.clone(); 10]));
        for (key, ids) in &mut by_key {
            ids.extend(env.publish_all("work", &["--key", key], &vec![done_after(200); 10]));
        }
        let unfinished = env.publish_all("work", &[], &[hang_once()]);
        host.wait_for_calls(&unfinished);
        settled.extend(delayed(&env));
        host.kill();
        all.extend(unfinished);
    }
    all.extend(deferred.clone());
    all.extend(by_key.iter().flat_map(|(_, ids)| ids.clone()));

    let host = env.start();
    host.wait_until(REDELIVERY_TIMEOUT, "every message handled", || {
        set(&env.done_ids()) == set(&all)
    });
    host.wait_until(TIMEOUT, "the acknowledgements", || env.peek("work").len() <= postponed.len());
    let deliveries: Vec<_> =
        env.peek("work").iter().map(|it| it["delivery_count"].as_u64()).collect();
    assert_eq!((delayed(&env), deliveries), (set(&postponed), vec![Some(1); 2]));
    assert_eq!(host.stop(), 0);

    let calls = env.calls();
    for id in &all {
        let calls: Vec<_> = calls.iter().filter(|call| call.id == *id).collect();
        assert!(calls.is_sorted_by(|a, b| a.count < b.count), "{calls:?}");
        // Check the delay only if the handler asked for it and the broker stored it. The handler
        // defers only at the first delivery, which a kill may use up without a call. And a kill
        // right after that call may come before the broker has stored the delay.
        if deferred.contains(id) && settled.contains(id) && calls[0].count == 0 {
            assert!(calls[1].since(calls[0]) >= Duration::from_millis(3_900), "{calls:?}");
        }
    }
    by_key.iter().for_each(|(_, ids)| assert_order(&env, ids));
}

/// The messages that wait for the end of a delay. The broker shows a delay once it is on the disk.
fn delayed(env: &TestEnv) -> BTreeSet<String> {
    let delayed = env.peek("work").into_iter().filter(|message| message["state"] == "delayed");
    delayed.map(|message| message["id"].as_str().unwrap().to_owned()).collect()
}

/// Checks that each message was done before the handler was called with the next one.
fn assert_order(env: &TestEnv, ids: &[String]) {
    let lines = env.lines();
    let position = |id: &str, field: &str, value: &str| {
        lines
            .iter()
            .position(|line| line.field("message_id") == id && line.field(field) == value)
            .unwrap()
    };
    for pair in ids.windows(2) {
        let (done, called) =
            (position(&pair[0], "text", "done"), position(&pair[1], "context", "call"));
        assert!(done < called, "{} was called before {} was done", pair[1], pair[0]);
    }
}

/// A kill may come after the host has stored a dead letter but before it has removed the original.
/// It may also come after the host has marked a message as handled but before it has acknowledged
/// it. In both cases the message is delivered again. It must not become a second dead letter, and
/// must not be lost (rules C-9, C-19 and S-5).
fn kills_during_rejection_and_deduplication_lose_nothing() {
    let env = TestEnv::new(&work(
        "concurrency = 8\ndead_letter = { embedded.queue = \"dead\" }\ndeduplicate = {}\nretry = { backoff = \"100ms\" }",
    ));
    let (mut rejected, mut handled) = (BTreeSet::new(), BTreeSet::new());
    let bodies = [json!({ "do": "reject", "text": "no" }), done()];
    for round in 0..12 {
        let host = env.start();
        let min_copies = 1 + round % 7;
        std::thread::scope(|scope| {
            let publishing =
                bodies.each_ref().map(|body| scope.spawn(|| publish_until_killed(&env, body)));
            host.wait_until(TIMEOUT, "copies", || {
                host.log.with_message("message rejected").len() >= min_copies
            });
            host.kill();
            let [to_reject, to_handle] = publishing.map(|thread| thread.join().unwrap());
            rejected.extend(to_reject);
            handled.extend(to_handle);
        });
    }
    let host = env.start();
    host.wait_until(REDELIVERY_TIMEOUT, "an empty queue", || env.peek("work").is_empty());

    let copies = originals(&env, "dead");
    assert_eq!(rejected.difference(&set(&copies)).count(), 0, "rejected messages were lost");
    // The embedded broker drops a second copy of the same rejection.
    assert_eq!(copies.len(), set(&copies).len());
    let done = set(&env.done_ids());
    assert_eq!(handled.difference(&done).count(), 0, "messages were lost");
    assert_eq!(host.stop(), 0);
}

/// Publishes eight messages, or fewer if the host dies first. Returns the ids that the host
/// confirmed.
fn publish_until_killed(env: &TestEnv, body: &serde_json::Value) -> Vec<String> {
    env.try_publish("work", &[], &vec![body.clone(); 8]).published_ids()
}

fn a_second_host_on_the_same_state_directory_waits_for_the_first() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    let other = TestEnv::new(&work(""));
    let text = other
        .text(&work(""))
        .replace(other.path("state").to_str().unwrap(), env.path("state").to_str().unwrap());
    std::fs::write(other.config(), text).unwrap();
    let mut second = other.spawn();
    let line = second.wait_for_line("another host is using host.state; waiting up to a minute");
    assert_eq!(line.field("folder"), env.path("state").to_str().unwrap());
    // The first host keeps working.
    let id = env.publish("work", &done());
    host.wait_until_done(TIMEOUT, &[id]);
    assert_eq!(host.stop(), 0);
    second.wait_ready();
    assert_eq!(second.stop(), 0);
}

fn on_linux_a_killed_worker_is_replaced_and_a_killed_host_leaves_none() {
    // Use a long deadline, so that the hanging call still runs when the test kills its worker.
    let env = TestEnv::new(&work("retry.backoff = \"0s\"").replace("\"2s\"", "\"2m\""));
    let host = env.start();
    let ids = env.publish_all("work", &[], &[hang_once()]);
    host.wait_for_calls(&ids);
    let find_worker = || {
        host.wait_for(TIMEOUT, "one worker", || match workers_of(host.id(), "acme").as_slice() {
            [worker] => Pid::from_raw(worker.cast_signed()),
            _ => None,
        })
    };

    kill_process(find_worker(), Signal::KILL).unwrap();
    host.wait_until_done(TIMEOUT, &ids);

    let line = host.wait_for_line("worker failed");
    assert_eq!([line.field("tenant"), line.field("reason")], ["acme", "killed"]);
    let labels = [("tenant", "acme"), ("reason", "killed")];
    host.wait_for_metric("pumphouse_worker_failures_total", &labels, 1);
    let status = env.command("status", &[]).ok().stdout;
    let names_both = |line: &str| line.starts_with("acme ") && line.contains("it was killed");
    assert!(status.lines().any(names_both), "{status}");

    // The host sometimes pauses a worker with SIGSTOP. Even a paused worker must end when its host
    // dies.
    let worker = find_worker();
    kill_process(worker, Signal::STOP).unwrap();
    host.signal(Signal::KILL);
    let command_line = format!("/proc/{}/cmdline", worker.as_raw_nonzero());
    wait_until(TIMEOUT, "the end of the worker", || {
        std::fs::read(&command_line).unwrap_or_default().is_empty()
    });
}
