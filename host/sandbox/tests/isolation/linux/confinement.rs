//! Tests that seccomp and Landlock keep an attacker from files, sockets and other processes.

use std::fs;
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixListener;

use libtest_mimic::Trial;
use pumphouse_sandbox::{HandlerSpec, SandboxError, SandboxSettings};
use rustix::io::{FdFlags, fcntl_dupfd_cloexec, fcntl_setfd};

use super::common::{component, handler_with, no_deadline, read_wat};
use super::host::{Host, listen, local_rule, settings};
use super::system_calls::Targets;

const SECCOMP: i64 = libc::SYS_seccomp;
const LANDLOCK: i64 = libc::SYS_landlock_create_ruleset;

pub(super) fn trials() -> Vec<Trial> {
    trials![
        no_attempt_works_in_a_confined_worker,
        every_attempt_works_without_confinement,
        seccomp_alone_stops_every_attempt,
        no_worker_starts_without_seccomp_if_it_is_required,
        landlock_alone_protects_files_and_memory,
        a_worker_inherits_nothing_and_can_not_change_passed_files,
    ]
}

struct Attempts {
    /// The parts of the confinement that the host reports as missing.
    missing: Vec<String>,
    worked: Vec<String>,
    failed: Vec<String>,
}

/// Makes every attempt in `system_calls.rs`. The kernel refuses `refused_calls` to the worker, so
/// the worker can't set up the parts of its confinement that need them.
async fn try_without(refused_calls: &[i64]) -> Attempts {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("secret"), "secret").unwrap();
    fs::write(folder.path().join("victim"), "").unwrap();
    let _socket = UnixListener::bind(folder.path().join("socket")).unwrap();
    let ((_granted, granted_port), (_other, other_port)) = (listen().await, listen().await);

    let host = Host::with(settings(refused_calls));
    let missing = host.sandbox.check_isolation().await.unwrap().missing;
    let neighbour = host.neighbour().await;
    let attacker = host.attacker(no_deadline(), &[local_rule(granted_port)]).await;
    let targets = Targets {
        folder: folder.path().to_owned(),
        granted_port,
        other_port,
        host: std::process::id(),
        neighbour: neighbour.pid(),
    };

    // Spaces separate the arguments of an attack, so the JSON must not contain any.
    let targets = serde_json::to_string(&targets).unwrap().replace(' ', "\\u0020");
    let report = attacker.attack(&format!("system-calls {targets}")).await;
    let lines =
        |start| report.lines().filter_map(|it| Some(it.strip_prefix(start)?.to_owned())).collect();
    let missing = missing.iter().map(|it| it.part.to_string()).collect();
    Attempts { missing, worked: lines("can "), failed: lines("can't ") }
}

async fn no_attempt_works_in_a_confined_worker() {
    let Attempts { missing, worked, failed } = try_without(&[]).await;
    assert!(missing.is_empty(), "this system refuses {missing:?}");
    assert!(worked.is_empty() && !failed.is_empty(), "{worked:?}");
}

async fn every_attempt_works_without_confinement() {
    let Attempts { missing, failed, .. } = try_without(&[SECCOMP, LANDLOCK]).await;
    assert_eq!(missing, ["Landlock", "seccomp"]);
    assert!(failed.is_empty(), "{failed:?}");
}

async fn seccomp_alone_stops_every_attempt() {
    let Attempts { missing, worked, .. } = try_without(&[LANDLOCK]).await;
    assert_eq!(missing, ["Landlock"]);
    assert!(worked.is_empty(), "{worked:?}");
}

async fn no_worker_starts_without_seccomp_if_it_is_required() {
    let without =
        |call| Host::with(SandboxSettings { requires_seccomp: true, ..settings(&[call]) });
    without(LANDLOCK).sandbox.check_isolation().await.unwrap();

    let sandbox = without(SECCOMP).sandbox;
    assert!(matches!(sandbox.check_isolation().await, Err(SandboxError::NoSeccomp(_))));
    let file = component(&handler_with(&read_wat("handlers/ack.wat")));
    let error = sandbox.load(HandlerSpec::new("acme/ack", &*file)).await.unwrap_err();
    assert!(error.to_string().contains("requires seccomp"), "{error}");
}

/// Checks only what every version of Landlock denies. Newer kernels deny more.
async fn landlock_alone_protects_files_and_memory() {
    let Attempts { missing, failed, .. } = try_without(&[SECCOMP]).await;
    assert_eq!(missing, ["seccomp"]);
    for attempt in ["read a file", "create a file", "remove a file", "read a neighbour's memory"] {
        assert!(failed.iter().any(|it| it == attempt), "it can {attempt}");
    }
}

async fn a_worker_inherits_nothing_and_can_not_change_passed_files() {
    let inherited = fcntl_dupfd_cloexec(tempfile::tempfile().unwrap(), 200).unwrap();
    fcntl_setfd(&inherited, FdFlags::empty()).unwrap();

    let attacker = Host::new().attacker(no_deadline(), &[]).await;
    let found = attacker.attack(&format!("leftovers {}", inherited.as_raw_fd())).await;
    assert_eq!(found, "variables: 0, inherited: false, writable: 0 of 1");
}
