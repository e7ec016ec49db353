//! Regression tests for reported problems, and tests of the coarse clock.

use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{DeployError, Grants, HandlerSpec, Limits, Sandbox, SandboxSettings};

use crate::common::{self, call, component, description, fault, file, guest, handler_with, within};

const MIB: usize = 1 << 20;

/// The pool limits the core instances, memories and tables of a component. The error for a larger one must say so.
#[tokio::test]
async fn a_guest_of_many_instances_is_refused() {
    let more =
        "(core module $empty) ".to_owned() + &"(core instance (instantiate $empty)) ".repeat(100);
    let text = handler_with(&(more + &common::text_of("handlers/ack.wat")));
    let refused = common::load("instances", &component(&text), Limits::default()).await;
    let refused = refused.unwrap_err().to_string();
    assert!(refused.contains("than an instance of this host has"), "{refused}");
}

/// Two tenants with the same component must not see each other's settings.
#[tokio::test]
async fn one_tenants_grants_are_nothing_to_another() {
    let log = common::log();
    let granted = |tenant: &str, greeting: Option<&str>| HandlerSpec {
        name: format!("{tenant}/greeter"),
        grants: Grants {
            logging: true,
            config: Some(
                greeting.map(|text| ("greeting".into(), text.into())).into_iter().collect(),
            ),
            ..Grants::default()
        },
        ..common::spec("greeter", &guest("greeter"))
    };
    let sandbox = common::shared();
    let one = sandbox.load(granted("secret-one", Some("Secret of one"))).await.unwrap();
    let other = sandbox.load(granted("secret-other", None)).await.unwrap();
    for handler in [&one, &other, &one, &other] {
        assert_eq!(call(handler, "Ada").await.result, Ok(Outcome::Ack));
    }
    assert!(!log.lines_with("secret-one/greeter").is_empty());
    let others = log.lines_with("secret-other/greeter");
    assert!(others.iter().any(|line| line.contains("Hello, Ada!")), "{others:?}");
    assert!(!others.iter().any(|line| line.contains("Secret of one")), "{others:?}");
}

/// Components up to the maximum size must work. Larger ones must be rejected with the limit, before they are read.
#[tokio::test]
async fn a_component_has_one_limit_of_size() {
    let settings =
        SandboxSettings { max_component: 21 * MIB as u64, pool_slots: 2, ..common::settings() };
    let sandbox = Sandbox::new(settings).unwrap();
    for size in [1, 3, 20].map(|size| size * MIB) {
        let path = file(&padded(size));
        let handler = sandbox.load(common::spec("padded", &path)).await.unwrap();
        assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack), "{size} bytes");
    }
    let path = file(&padded(22 * MIB));
    let refused = sandbox.load(common::spec("padded", &path)).await.unwrap_err();
    assert!(matches!(refused, DeployError::TooLarge { .. }), "{refused}");
    assert!(refused.to_string().contains(&(21 * MIB).to_string()), "{refused}");
}

/// Creates an honest handler with a section of `size` bytes, so the file is slightly larger.
fn padded(size: usize) -> Vec<u8> {
    let mut bytes = wat::parse_str(handler_with(&common::text_of("handlers/ack.wat"))).unwrap();
    let name = b"padding";
    let mut length = size + 1 + name.len();
    bytes.push(0);
    while length > 0x7f {
        bytes.push(u8::try_from(length & 0x7f).unwrap() | 0x80);
        length >>= 7;
    }
    bytes.push(u8::try_from(length).unwrap());
    bytes.push(u8::try_from(name.len()).unwrap());
    bytes.extend_from_slice(name);
    bytes.resize(bytes.len() + size, 0);
    bytes
}

/// A finer clock would let a guest time the processor's caches and spy on other guests.
#[tokio::test]
async fn clocks_step_by_a_millisecond() {
    const STEP: u128 = 1_000_000;
    let handler = common::load("timer", &guest("hostile"), Limits::default()).await.unwrap();
    let ended = call(&handler, "clock-steps").await;
    let steps: Vec<u128> = description(&ended)
        .split(' ')
        .map(|part| part.split_once('=').unwrap().1.parse().unwrap())
        .collect();
    let [monotonic, wall, claimed] = steps[..] else { panic!("{steps:?}") };
    assert_eq!(claimed, STEP);
    assert!(monotonic >= STEP && monotonic.is_multiple_of(STEP));
    // The system's clock may be changed during the test, but the guest must still see whole steps.
    assert!(wall.is_multiple_of(STEP), "{wall}");
}

/// A guest can't use a handle that it didn't get from the host, and its handles are closed with its instance.
#[tokio::test]
async fn handles_are_the_instances_own() {
    let forged = component(&common::text_of("whole/handle-forged.wat"));
    let forged = common::load("forged", &forged, Limits::default()).await.unwrap();
    let fault = fault(&forged, "").await;
    assert_eq!(fault.kind, FaultKind::InvalidResult, "{fault:?}");
    assert_eq!(call(&forged, "good").await.result, Ok(Outcome::Ack));
    let keeper = common::load("keeper", &guest("hostile"), within(20_000)).await.unwrap();
    // One instance may not hold the handles of all these calls.
    for _ in 0..10 {
        assert_eq!(call(&keeper, "leaked-timers").await.result, Ok(Outcome::Ack));
    }
}
