//! Runs the embedded broker on a disk that is full or read-only.

use std::os::unix::fs::symlink;
use std::time::Instant;

use pumphouse_e2e::script::{done, done_after, sequence};
use pumphouse_e2e::{SmallDisk, TIMEOUT, TestEnv};
use serde_json::json;

use crate::support::common::{set, work};

pumphouse_e2e::tests! {
    a_full_disk_refuses_publishing_and_loses_nothing: namespaces,
    log_lines_leave_the_last_space_to_messages: namespaces,
    a_read_only_disk_prevents_the_start: namespaces,
}

/// The host refuses new messages but still settles old ones. It loses nothing, even after SIGKILL.
fn a_full_disk_refuses_publishing_and_loses_nothing() {
    let env = TestEnv::new(&work("retry = { backoff = \"500ms\", max_backoff = \"2s\" }"));
    let disk = SmallDisk::mount(&env.path("state"), "40m");
    let compiled = std::fs::read_link(env.path("state/cache")).unwrap();
    symlink(compiled, disk.path().join("cache")).unwrap();
    let mut host = env.spawn_through(&disk.nsenter());
    host.wait_ready();
    let later = sequence(&[json!({ "do": "defer", "ms": 3_000 }), done_after(10)]);
    let mut published = env.publish_all("work", &[], &vec![later; 20]);

    disk.fill();
    let large = "x".repeat(400_000);
    let body = json!({ "do": "log", "text": "done", "then": "ack", "filling": large });
    let start = Instant::now();
    let refused = loop {
        let output = env.try_publish("work", &[], std::slice::from_ref(&body));
        if output.code != 0 {
            break output;
        }
        published.extend(output.published_ids());
        assert!(start.elapsed() < TIMEOUT, "the full disk still accepts messages");
    };
    assert_eq!(refused.code, 1);
    assert!(refused.stderr.contains("is full"), "{refused:#?}");
    assert!(refused.stderr.contains("no confirmed message is lost"), "{refused:#?}");
    assert!(!refused.stderr.contains("Too Many Requests"), "{refused:#?}");
    assert!(refused.stderr.contains("try again later"), "{refused:#?}");
    let all = set(&published);
    host.wait_until(TIMEOUT, "the earlier messages", || set(&env.done_ids()) == all);

    // A host that restarts on the full disk has lost nothing and still refuses messages.
    host.kill();
    let mut host = env.spawn_through(&disk.nsenter());
    host.wait_ready();
    let refused = env.try_publish("work", &[], &vec![body; 40]);
    assert_eq!(refused.code, 1, "{refused:#?}");
    published.extend(refused.published_ids());

    disk.free();
    host.wait_until(TIMEOUT, "a successful publish", || {
        let output = env.try_publish("work", &[], &[done_after(1)]);
        published.extend(output.published_ids());
        output.code == 0
    });
    let all = set(&published);
    host.wait_until(TIMEOUT, "everything handled", || {
        let done = set(&env.done_ids());
        all.is_subset(&done) && env.peek("work").is_empty()
    });
    assert_eq!(host.stop(), 0);
}

/// The host reserves space in files that it can delete when the disk is full. Those files take half
/// of this test's disk. With so little space left, the host must still handle messages, but store
/// none of the handler's log lines.
fn log_lines_leave_the_last_space_to_messages() {
    let env = TestEnv::new(&work(""));
    let disk = SmallDisk::mount(&env.path("state"), "24m");
    let compiled = std::fs::read_link(env.path("state/cache")).unwrap();
    symlink(compiled, disk.path().join("cache")).unwrap();
    let mut host = env.spawn_through(&disk.nsenter());
    host.wait_ready();
    host.wait_until_done(TIMEOUT, &[env.publish("work", &done())]);
    // Stop the host first, because a stopping host would store any log lines that are still
    // buffered.
    assert_eq!(host.stop(), 0);

    let mut host = env.spawn_through(&disk.nsenter());
    host.wait_ready();
    assert_eq!(env.for_handler("work", &["logs", "--json"]).ok().stdout, "");
}

/// The host exits with an error that names the state directory.
fn a_read_only_disk_prevents_the_start() {
    let env = TestEnv::new(&work(""));
    let disk = SmallDisk::mount(&env.path("state"), "32m");
    let mut host = env.spawn_through(&disk.nsenter());
    host.wait_ready();
    env.publish("work", &json!({ "do": "defer", "ms": 60_000 }));
    host.wait_until(TIMEOUT, "the deferral", || !env.calls().is_empty());
    assert_eq!(host.stop(), 0);
    disk.make_read_only();
    let mut host = env.spawn_through(&disk.nsenter());
    assert_eq!(host.wait_exit(TIMEOUT), 1);
    let text = host.log.text();
    assert!(text.contains("Read-only file system"), "{text}");
    assert!(text.contains(env.path("state").to_str().unwrap()), "{text}");
}
