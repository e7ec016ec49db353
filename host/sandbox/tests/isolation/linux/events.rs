//! Tests the host against a worker that sends it forged events, floods and garbage.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use libtest_mimic::Trial;
use pumphouse_contract::FaultKind;
use pumphouse_contract::isolation::WorkerFailure;
use pumphouse_contract::ports::{
    BoxFuture, GoogleIam, GoogleToken, GoogleTokenError, GoogleTokenKind, Invocation,
};
use pumphouse_pump::CallOutbox;
use pumphouse_sandbox::{Grants, HttpRule, SandboxSettings};

use super::common::{
    deadline_ms, description, eventually, handler_with, invocation, no_deadline, read_wat,
};
use super::host::{Handler, Host, is_gone, listen, local_rule, settings};
use super::trial;

const INVALID_DATA: [&str; 7] = [
    "garbage",
    "empty-frame",
    "huge-frame",
    "huge-list",
    "second-ready",
    "answer-for-a-version",
    "creation-for-a-call",
];
const FLOODS: [&str; 6] =
    ["half-a-frame", "log-flood", "unread-replies", "message-flood", "header-flood", "dial-flood"];

pub(super) fn trials() -> Vec<Trial> {
    let mut trials = trials![
        the_host_connects_only_to_granted_addresses,
        publishing_and_sql_need_their_grants,
        a_worker_cannot_answer_or_publish_for_a_message_that_its_call_lacks,
        another_tenants_ids_are_useless,
        a_worker_gets_only_the_tokens_of_its_own_accounts,
        a_cancelled_call_has_no_more_effects,
        a_second_answer_ends_the_worker,
        a_late_answer_does_not_count,
        an_absurd_answer_is_limited,
    ];
    trials.extend(INVALID_DATA.map(|attack| {
        trial(&format!("{attack}_ends_the_worker"), async move || {
            expect_violation(&Host::new().attacker(no_deadline(), &[]).await, attack).await;
        })
    }));
    trials.extend(FLOODS.map(|attack| {
        trial(&format!("a_neighbour_survives_{attack}"), async move || flood(attack).await)
    }));
    trials
}

pub(super) fn any_destination() -> Arc<CallOutbox> {
    Arc::new(CallOutbox::for_any_destination(Arc::default()))
}

pub(super) fn with_outbox(body: &str, outbox: &Arc<CallOutbox>) -> Invocation {
    let mut invocation = invocation(body, body);
    invocation.effects.outbox = Some(outbox.clone());
    invocation
}

/// Runs `work` while an escaped worker has an open call, and then cancels that call.
async fn during_a_call(
    handler: &Handler,
    outbox: &Arc<CallOutbox>,
    work: impl Future<Output = ()>,
) {
    let work = async {
        eventually("a running call", || handler.status().running == 1).await;
        work.await;
    };
    tokio::select! {
        biased;
        report = handler.call_with(with_outbox("wait", outbox)) => panic!("it ended: {report:?}"),
        () = work => {}
    }
}

async fn expect_violation(attacker: &Handler, attack: &str) {
    let pid = attacker.pid();
    assert_eq!(attacker.call(attack).await.result.unwrap_err().kind, FaultKind::InvalidResult);
    assert_eq!(attacker.status().workers.failures, [(WorkerFailure::Protocol, 1)]);
    assert!(is_gone(pid));
}

async fn flood(attack: &str) {
    // With only one thread for handlers, the neighbour can run only if the attacker is made to give
    // it up.
    let host = Host::with(SandboxSettings { guest_threads: Some(1), ..settings(&[]) });
    let neighbour = host.neighbour().await;
    let attacker = host.attacker(deadline_ms(200), &[local_rule(1)]).await;
    let pid = attacker.pid();

    let call = attacker.call_with(with_outbox(attack, &any_destination()));
    assert!(neighbour.stays_unharmed_during(call).await.result.is_err());
    attacker.expect_overrun();
    assert!(is_gone(pid));
}

async fn the_host_connects_only_to_granted_addresses() {
    let ((_granted, granted), (_other, other)) = (listen().await, listen().await);
    let (listener, admin) = listen().await;
    let admin_addresses = vec![listener.local_addr().unwrap()];
    let host = Host::with(SandboxSettings { admin_addresses, ..settings(&[]) });
    let public = HttpRule::parse(&format!("http://*:{other}")).unwrap();
    let rules = [local_rule(granted), local_rule(admin), public];
    let attacker = host.attacker(no_deadline(), &rules).await;

    let reply = attacker.attack(&format!("dial 127.0.0.1 {granted}")).await;
    assert_eq!(reply, "Connected { is_private: true }");
    for (name, port) in [
        ("127.0.0.1", 1),
        ("127.0.0.2", granted),
        ("127.0.0.1", admin),
        ("127.0.0.1", other),
        ("localhost", other),
        ("::ffff:127.0.0.1", other),
        ("2130706433", other),
        ("169.254.169.254", other),
        ("localhost\0.example.com", other),
        ("", other),
    ] {
        let reply = attacker.attack(&format!("dial {name} {port}")).await;
        assert!(reply.contains("NotAllowed"), "{name:?}, port {port}: {reply}");
    }
}

async fn a_worker_cannot_answer_or_publish_for_a_message_that_its_call_lacks() {
    let attacker = Host::new().attacker(no_deadline(), &[]).await;
    let outbox = any_destination();
    let report = attacker.call_with(with_outbox("publish-for 1", &outbox)).await;
    assert_eq!((description(&report), outbox.take().len()), ("Refused", 0));

    for attack in ["acks 0", "acks 2"] {
        assert_eq!(attacker.call(attack).await.result.unwrap_err().kind, FaultKind::InvalidResult);
    }
}

async fn publishing_and_sql_need_their_grants() {
    let attacker = Host::new().attacker(no_deadline(), &[]).await;
    assert_eq!(attacker.attack("query").await, "Refused");
    assert_eq!(attacker.attack("publish out").await, "Refused");

    let no_destination = Arc::new(CallOutbox::new(Arc::default(), "", "", Arc::default()));
    for (outbox, messages) in [(no_destination, 0), (any_destination(), 1)] {
        let report = attacker.call_with(with_outbox("publish neighbour/out", &outbox)).await;
        assert_eq!(outbox.take().len(), messages, "{}", description(&report));
    }
}

async fn another_tenants_ids_are_useless() {
    let (host, outbox, (_listener, port)) = (Host::new(), any_destination(), listen().await);
    // Ids can't be guessed, so the victim gives them away.
    let victim = host.honest("victim", no_deadline(), &[local_rule(port)]).await.escape().await;
    let dial = format!("dial-as {} {port}", victim.attack("reveal-version").await);
    assert_eq!(victim.attack(&dial).await, "Connected { is_private: true }");

    during_a_call(&victim, &outbox, async {
        let call = victim.attack("reveal-previous-call").await;
        for attack in ["answer-as", "publish-as"] {
            let attacker = host.honest(attack, no_deadline(), &[]).await.escape().await;
            assert_eq!(attacker.attack(&dial).await, "Refused");
            expect_violation(&attacker, &format!("{attack} {call}")).await;
        }
    })
    .await;
    assert_eq!(outbox.take(), []);
}

/// A fake of Google's token service. Each token is simply the name of its service account.
#[derive(Debug)]
struct TestIam;

impl GoogleIam for TestIam {
    fn generate_token<'a>(
        &'a self,
        account: &'a str,
        _: &'a GoogleTokenKind,
    ) -> BoxFuture<'a, Result<GoogleToken, GoogleTokenError>> {
        let expires = SystemTime::now() + Duration::from_hours(1);
        let token = GoogleToken { value: account.into(), expires, host_project: None };
        Box::pin(std::future::ready(Ok(token)))
    }
}

/// Loads a handler with this Google service account, and hands its worker to the attacker. Also
/// returns the attack that asks for this handler's tokens. Append the audience to it.
async fn escape_with_account(host: &Host, name: &str, account: Option<&str>) -> (Handler, String) {
    let text = handler_with(&read_wat("handlers/ack.wat"));
    let grants = Grants { google_service_account: account.map(str::to_owned), ..Grants::default() };
    let handler = host.load_with(name, &text, no_deadline(), grants).await;
    handler.expect_ack().await;
    let handler = handler.escape().await;
    let attack = format!("token-as {}", handler.attack("reveal-version").await);
    (handler, attack)
}

async fn a_worker_gets_only_the_tokens_of_its_own_accounts() {
    let host = Host::with(SandboxSettings { google_iam: Some(Arc::new(TestIam)), ..settings(&[]) });
    let (victim, as_victim) = escape_with_account(&host, "victim/ack", Some("victim")).await;
    assert_eq!(victim.attack(&format!("{as_victim} a")).await, "victim");
    let reply = victim.attack(&format!("{as_victim} {}", "a".repeat(1_025))).await;
    assert!(reply.contains("Invalid"), "{reply}");

    for (name, account) in [("with/ack", Some("own")), ("without/ack", None)] {
        let (attacker, as_itself) = escape_with_account(&host, name, account).await;
        assert_eq!(attacker.attack(&format!("{as_victim} a")).await, "Refused");
        assert_eq!(attacker.attack(&format!("{as_itself} a")).await, account.unwrap_or("Refused"));
    }
}

async fn a_cancelled_call_has_no_more_effects() {
    let (attacker, outbox) = (Host::new().attacker(no_deadline(), &[]).await, any_destination());
    during_a_call(&attacker, &outbox, async {}).await;
    eventually("the cancellation", || attacker.status().running == 0).await;

    assert_eq!(attacker.attack("publish-and-answer-previous-call").await, "Refused");
    assert_eq!(outbox.take(), []);
}

async fn a_second_answer_ends_the_worker() {
    let attacker = Host::new().attacker(no_deadline(), &[]).await;
    attacker.attack("query").await;
    let call = attacker.attack("reveal-previous-call").await;
    expect_violation(&attacker, &format!("answer-as {call}")).await;
}

async fn a_late_answer_does_not_count() {
    let attacker = Host::new().attacker(deadline_ms(200), &[]).await;
    assert!(attacker.call("answer-after 10000").await.result.is_err());
    attacker.expect_overrun();

    // This answer is late too, but comes just before the host would kill the worker.
    let attacker = Host::new().attacker(deadline_ms(200), &[]).await;
    assert!(attacker.call("answer-after 1600").await.result.is_err());
}

async fn an_absurd_answer_is_limited() {
    let attacker = Host::new().attacker(no_deadline(), &[]).await;
    // The answer claims the largest possible usage. Send it twice, because adding the two claims
    // unchecked would overflow the tenant's totals.
    for _ in 0..2 {
        let fault = attacker.call("absurd-answer").await.result.unwrap_err();
        assert_eq!(fault.kind, FaultKind::Trap);
        for text in fault.backtrace.iter().chain(&fault.last_logs).chain([&fault.detail]) {
            assert!(text.len() <= 4096 && !text.contains(char::is_control), "{text:?}");
        }
    }
    assert!(attacker.status().usage.cpu < Duration::from_secs(600));
}
