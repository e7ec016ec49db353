//! Tests how the host grants Pub/Sub's service agent the two roles that a dead-letter policy needs.
//! Some errors of those calls cause only a warning, and the others stop the start (C-16).

use std::collections::HashMap;
use std::sync::Arc;

use googleapis_tonic_google_iam_v1::google::iam::v1::{Binding, Policy};
use googleapis_tonic_google_iam_v1::google::r#type::Expr;
use pumphouse_pubsub::{
    Mode, NativeDeadLetter, Provision, ProvisionError, Pubsub, PubsubSettings, SourceSpec,
};
use pumphouse_pump::SystemClock;
use tonic::Code;

use super::iam_server::{Call, IamServer, Role};
use super::{
    RawAdmin, UNREACHABLE, connect, emulator, native, settings, spec, subscription, topic, unique,
};
use crate::logs::{self, Warning};

const AGENT: &str = "serviceAccount:service-415104041262@gcp-sa-pubsub.iam.gserviceaccount.com";
const TOLERATED: [Code; 3] = [Code::Unimplemented, Code::PermissionDenied, Code::Unauthenticated];
const ROLES: [Role; 2] = [Role::Publisher, Role::Subscriber];

/// The names of a new subscription and its dead-letter topic.
struct Names {
    name: String,
    dead: String,
}

impl Names {
    fn new() -> Self {
        Self { name: unique("granted"), dead: unique("granted-dead") }
    }

    fn spec(&self) -> SourceSpec {
        let native = native(5, &self.dead);
        SourceSpec { mode: Mode::Pull, native, ..spec(&self.name, Provision::Create) }
    }

    fn resource(&self, call: Call, role: Role) -> String {
        match (call, role) {
            (Call::Project, _) => "projects/works".to_owned(),
            (_, Role::Publisher) => topic(&self.dead),
            (_, Role::Subscriber) => subscription(&self.name),
        }
    }
}

fn call_name(call: Call) -> &'static str {
    match call {
        Call::Project => "GetProject",
        Call::Get => "GetIamPolicy",
        Call::Set => "SetIamPolicy",
    }
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Publisher => "roles/pubsub.publisher",
        Role::Subscriber => "roles/pubsub.subscriber",
    }
}

/// Uses the scripted server for Resource Manager too.
async fn connect_to(server: &IamServer) -> Pubsub {
    let resource_manager = Some(server.endpoint.clone());
    let settings = PubsubSettings { resource_manager, ..settings(&server.endpoint) };
    Pubsub::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection")
}

/// Checks every field of the warning.
fn assert_warning(warning: &Warning, role: Role, call: Call, resource: &str, status: &str) {
    let part = |name| warning.get(name).map(String::as_str);
    assert_eq!(part("role"), Some(role_name(role)));
    assert_eq!(part("call"), Some(call_name(call)));
    assert_eq!(part("resource"), Some(resource));
    assert_eq!(part("status"), Some(status));
    assert_eq!(part("message"), Some("role not granted: native dead-lettering may be inactive"));
    assert!(part("helper").is_some());
}

fn members(policy: Option<&Policy>, role: &str) -> Vec<String> {
    let bindings = policy.map(|policy| policy.bindings.clone()).unwrap_or_default();
    let matching = bindings.into_iter().filter(|it| it.role == role && it.condition.is_none());
    matching.flat_map(|binding| binding.members).collect()
}

/// Returns who may publish to the dead-letter topic, and who may read the subscription.
fn grants(server: &IamServer, names: &Names) -> (Vec<String>, Vec<String>) {
    let script = server.script();
    (
        members(script.policies.get(&topic(&names.dead)), "roles/pubsub.publisher"),
        members(script.policies.get(&subscription(&names.name)), "roles/pubsub.subscriber"),
    )
}

#[tokio::test]
async fn c_16_get_project_tolerates_exactly_three_statuses() {
    try_every_status(Call::Project).await;
}

#[tokio::test]
async fn c_16_get_iam_policy_tolerates_exactly_three_statuses() {
    try_every_status(Call::Get).await;
}

#[tokio::test]
async fn c_16_set_iam_policy_tolerates_exactly_three_statuses() {
    try_every_status(Call::Set).await;
}

/// Lets `call` return each of gRPC's 17 status codes, once for each role.
async fn try_every_status(call: Call) {
    let emulator = emulator().await;
    let raw = RawAdmin::connect(&emulator).await;
    let codes = (0..17).map(Code::from_i32);
    for (code, role) in codes.flat_map(|code| ROLES.map(|role| (code, role))) {
        let server = IamServer::start(&emulator).await;
        server.script().codes = HashMap::from([((call, role), code)]);
        let (pubsub, names) = (connect_to(&server).await, Names::new());
        let response = pubsub.source(names.spec()).await.map(drop);
        let case = format!("{code:?} to {call:?} of {role:?}");
        let warnings = logs::take();
        let (published, subscribed) = grants(&server, &names);
        let granted = (published.len(), subscribed.len());
        if code == Code::Ok {
            assert_eq!((response, warnings, granted), (Ok(()), vec![], (1, 1)), "{case}");
        } else if TOLERATED.contains(&code) {
            assert_eq!(response, Ok(()), "{case}");
            assert_eq!(warnings.len(), 1, "{case}: {warnings:?}");
            assert_warning(
                &warnings[0],
                role,
                call,
                &names.resource(call, role),
                &format!("{code:?}"),
            );
            let others = if role == Role::Publisher { (0, 1) } else { (1, 0) };
            assert_eq!(granted, others, "{case}: the other role is still granted");
            assert!(raw.read(&names.name).await.is_some(), "{case}");
        } else {
            let error = response.err().unwrap_or_else(|| panic!("{case} is swallowed"));
            let text = error.to_string();
            assert!(
                text.contains(call_name(call)) && text.contains(&format!("{code:?}")),
                "{text}"
            );
            assert!(!matches!(error, ProvisionError::Denied { .. }), "{text}");
            assert_eq!(warnings, vec![], "{case}");
        }
    }
}

#[tokio::test]
async fn c_16_a_denied_grant_makes_no_further_call() {
    let emulator = emulator().await;
    // `expected` counts the requests for `Project`, `Get` and `Set`. There are two roles, and each
    // is given up at the denied call.
    for (call, expected) in
        [(Call::Project, (2, 0, 0)), (Call::Get, (2, 2, 0)), (Call::Set, (2, 2, 2))]
    {
        let server = IamServer::start(&emulator).await;
        server.script().codes = ROLES.map(|role| ((call, role), Code::PermissionDenied)).into();
        connect_to(&server).await.source(Names::new().spec()).await.expect("a source");
        let script = server.script();
        let calls = (script.count(Call::Project), script.count(Call::Get), script.count(Call::Set));
        assert_eq!(calls, expected, "{call:?}");
        let warnings: Vec<_> = logs::take().iter().map(|it| it["role"].clone()).collect();
        assert_eq!(warnings, ROLES.map(role_name), "one warning each");
    }
}

#[tokio::test]
async fn c_16_the_service_agent_gets_both_roles() {
    let server = IamServer::start(&emulator().await).await;
    let (pubsub, names) = (connect_to(&server).await, Names::new());
    pubsub.source(names.spec()).await.expect("a source");
    assert_eq!(grants(&server, &names), (vec![AGENT.into()], vec![AGENT.into()]));
    assert_eq!(logs::take(), vec![]);
    // Roles that were already granted aren't written again.
    pubsub.source(names.spec()).await.expect("a source");
    assert_eq!(server.script().count(Call::Set), 2);
    // The service agent's name contains the project's number, so a project without one is an error.
    server.script().project = Some("projects/works".into());
    let error = pubsub.source(Names::new().spec()).await.err().expect("no number");
    assert!(matches!(error, ProvisionError::Refused { call: "GetProject", .. }), "{error}");
}

/// The agent already has the role under a condition, which doesn't count as granted.
#[tokio::test]
async fn c_16_existing_bindings_are_kept() {
    let server = IamServer::start(&emulator().await).await;
    let (pubsub, names) = (connect_to(&server).await, Names::new());
    let role = "roles/pubsub.publisher";
    let binding = |role: &str, member: &str, condition: Option<&str>| Binding {
        role: role.to_owned(),
        members: vec![member.to_owned()],
        condition: condition.map(|it| Expr { expression: it.to_owned(), ..Expr::default() }),
    };
    let existing = vec![
        binding("roles/viewer", "user:anna@example.com", None),
        binding(role, AGENT, Some("false")),
        binding(role, "user:anna@example.com", None),
    ];
    let policy = Policy { version: 3, bindings: existing.clone(), ..Policy::default() };
    server.script().policies.insert(topic(&names.dead), policy);
    pubsub.source(names.spec()).await.expect("a source");
    let mut expected = existing;
    expected[2].members.push(AGENT.to_owned());
    let policy = server.script().policies[&topic(&names.dead)].clone();
    assert_eq!((policy.bindings, policy.version), (expected, 3));
}

/// Someone else writes the policy after the host has read it.
#[tokio::test]
async fn c_16_an_etag_conflict_is_retried_up_to_five_times() {
    let server = IamServer::start(&emulator().await).await;
    let (pubsub, names) = (connect_to(&server).await, Names::new());
    server.script().races = 2;
    pubsub.source(names.spec()).await.expect("a source");
    {
        let script = server.script();
        assert_eq!((script.count(Call::Get), script.count(Call::Set)), (4, 4));
    }
    assert_eq!(grants(&server, &names).0, [AGENT]);
    {
        let mut script = server.script();
        script.races = u32::MAX;
        script.calls.clear();
    }
    let error = pubsub.source(Names::new().spec()).await.err().expect("it never ends");
    assert!(error.is_retryable() && error.to_string().contains("SetIamPolicy"), "{error}");
    assert_eq!(server.script().count(Call::Set), 5);
}

/// The emulator has no IAM policies, and the host doesn't call Resource Manager for an emulator. So
/// it only warns.
#[tokio::test]
async fn c_16_a_dead_letter_policy_can_be_created_on_the_emulator() {
    let pubsub = connect(&emulator().await).await;
    let names = Names::new();
    let source = pubsub.source(names.spec()).await.expect("a source");
    assert!(source.capabilities().count_advances);
    let warnings = logs::take();
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    for (warning, role) in warnings.iter().zip(ROLES) {
        assert_warning(warning, role, Call::Project, "projects/works", "Unauthenticated");
    }
}

#[tokio::test]
async fn c_16_a_resource_manager_without_a_client_or_a_connection_is_tolerated() {
    let endpoint = emulator().await;
    let with = |address: &str| {
        let resource_manager = Some(address.to_owned());
        Pubsub::connect(
            PubsubSettings { resource_manager, ..settings(&endpoint) },
            Arc::new(SystemClock::new()),
        )
    };
    for (address, status) in [("no address", "no client"), (UNREACHABLE, "unreachable")] {
        let pubsub = with(address).await.expect("a connection");
        pubsub.source(Names::new().spec()).await.expect("a source");
        let warnings = logs::take();
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        for (warning, role) in warnings.iter().zip(ROLES) {
            assert_warning(warning, role, Call::Project, "projects/works", status);
        }
    }
}

#[tokio::test]
async fn c_16_a_configured_member_needs_no_resource_manager() {
    let server = IamServer::start(&emulator().await).await;
    let (names, member) = (Names::new(), "serviceAccount:own@example.com".to_owned());
    let mut spec = names.spec();
    spec.native.as_mut().expect("a policy").service_agent = Some(member.clone());
    connect_to(&server).await.source(spec).await.expect("a source");
    assert_eq!(grants(&server, &names), (vec![member.clone()], vec![member]));
    assert_eq!(server.script().count(Call::Project), 0);
}

#[tokio::test]
async fn c_16_roles_are_granted_only_with_create_and_a_policy() {
    let server = IamServer::start(&emulator().await).await;
    let (pubsub, names) = (connect_to(&server).await, Names::new());
    pubsub.source(names.spec()).await.expect("a source");
    let calls = server.script().calls.len();
    for provision in [Provision::Validate, Provision::Assume] {
        let again = SourceSpec { provision, ..names.spec() };
        pubsub.source(again).await.expect("a source");
    }
    let found = SourceSpec { native: None::<NativeDeadLetter>, ..names.spec() };
    pubsub.source(found).await.expect("a source");
    assert_eq!(server.script().calls.len(), calls);
}
