//! Tests that an attacker can do no more in a last call than in a call for a message.

use libtest_mimic::Trial;
use pumphouse_contract::Outcome;
use pumphouse_sandbox::Grants;

use super::common::{deadline_ms, eventually, handler_with, read_wat};
use super::events::{any_destination, with_outbox};
use super::host::{Handler, Host, listen};
use super::tcp::{expect_closed_connection, rule};

pub(super) fn trials() -> Vec<Trial> {
    trials![
        a_last_call_has_no_effects,
        an_endless_last_call_ends_its_worker,
        a_connection_ends_with_the_last_call,
    ]
}

async fn attack_in_last_call(attacker: &Handler, attack: &str) {
    let message = with_outbox(&format!("in-last-call {attack}"), &any_destination());
    assert_eq!(attacker.call_with(message).await.result, Ok(Outcome::Ack));
}

/// Loads a handler, and hands its worker to the attacker. Each message gets a new instance, so each
/// is followed by a last call.
async fn escape(host: &Host, grants: Grants) -> Handler {
    let text = handler_with(&read_wat("handlers/last-call.wat"));
    let handler = host.load_with("attacker/last-call", &text, deadline_ms(3000), grants).await;
    handler.expect_ack().await;
    host.sandbox.finish_background_work().await;
    handler.escape().await
}

async fn a_last_call_has_no_effects() {
    let host = Host::new();
    let attacker = escape(&host, Grants::default()).await;
    for attack in ["publish out", "query"] {
        attack_in_last_call(&attacker, attack).await;
        host.sandbox.finish_background_work().await;
        assert_eq!(attacker.attack("repeat-report").await, "Refused", "{attack}");
    }
}

async fn an_endless_last_call_ends_its_worker() {
    let host = Host::new();
    let (attacker, neighbour) = (escape(&host, Grants::default()).await, host.neighbour().await);
    attack_in_last_call(&attacker, "spin").await;

    // `finish_background_work` must return although the last call never does, because a stopping
    // host waits for that function.
    neighbour.stays_unharmed_during(host.sandbox.finish_background_work()).await;
    eventually("the worker's end", || attacker.status().workers.last_failure.is_some()).await;
    attacker.expect_overrun();
}

async fn a_connection_ends_with_the_last_call() {
    let (host, (listener, port)) = (Host::new(), listen().await);
    let tcp = vec![rule(&format!("127.0.0.1:{port}"), 8)];
    let attacker = escape(&host, Grants { tcp, ..Grants::default() }).await;
    attack_in_last_call(&attacker, &format!("keep-tcp {port} ack")).await;
    expect_closed_connection(&listener).await;
}
