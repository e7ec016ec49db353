//! Tests how a handler gets the tokens of its Google service account, from an imitation of Google's
//! metadata server. The host's requests to Google are tested in `pumphouse-pubsub`. Renewing
//! credentials works as for AWS, and is tested in `aws_role`.

use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use pumphouse_contract::FaultKind;
use pumphouse_contract::ports::{
    BoxFuture, CLOUD_SCOPE, GoogleIam, GoogleToken, GoogleTokenError, GoogleTokenKind, Handler,
};
use pumphouse_sandbox::{
    HandlerSpec, HttpGrant, InstancePolicy, LoadedHandler, Sandbox, SandboxSettings,
};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::aws_role::{TestSts, ask_for_keys, echo, with_role};
use crate::common::{self, call};
use crate::http::{echo_server, grant, rule, run, server, spec};

const ACCOUNT: &str = "orders@shop.iam.gserviceaccount.com";
const ACCOUNTS: &str = "/computeMetadata/v1/instance/service-accounts";
const MASKED: &str = "[secret GOOGLE_TOKEN]";

#[derive(Debug, Default)]
struct TestIam {
    /// Requests for audiences that start with this fail.
    failing: Mutex<Option<&'static str>>,
    issued: Mutex<Vec<GoogleTokenKind>>,
}

impl GoogleIam for TestIam {
    fn generate_token<'a>(
        &'a self,
        _: &'a str,
        kind: &'a GoogleTokenKind,
    ) -> BoxFuture<'a, Result<GoogleToken, GoogleTokenError>> {
        Box::pin(async move {
            if let GoogleTokenKind::Id(audience) = kind
                && self.failing.lock().unwrap().is_some_and(|start| audience.starts_with(start))
            {
                return Err(GoogleTokenError::Unavailable("down".into()));
            }

            let mut issued = self.issued.lock().unwrap();
            issued.push(kind.clone());
            Ok(GoogleToken {
                value: format!("token-{}-hidden", issued.len()),
                expires: SystemTime::now() + Duration::from_mins(30),
                host_project: Some("of-host".into()),
            })
        })
    }
}

fn sandbox(google_iam: Option<Arc<dyn GoogleIam>>) -> Sandbox {
    let settings = SandboxSettings {
        google_iam,
        sts: Some(Arc::new(TestSts::default())),
        max_instances: 2,
        ..common::settings()
    };
    pumphouse_sandbox::start(settings).unwrap()
}

fn with_account(mut spec: HandlerSpec) -> HandlerSpec {
    spec.grants.google_service_account = Some(ACCOUNT.into());
    spec
}

async fn load(grant: HttpGrant) -> (Sandbox, Arc<TestIam>, Arc<LoadedHandler>) {
    let iam = Arc::new(TestIam::default());
    let sandbox = sandbox(Some(iam.clone()));
    let mut spec = with_account(spec("google", grant));
    spec.grants.config = Some([("GOOGLE_CLOUD_REGION".into(), "us-east1".into())].into());
    let handler = sandbox.load(spec).await.unwrap();
    (sandbox, iam, handler)
}

fn request(path: &str) -> Value {
    let headers = [["metadata-flavor", "Google"]];
    json!({ "authority": "metadata.google.internal", "path": path, "headers": headers })
}

/// Makes the handler send a request. Returns the body after a success, and otherwise the status or
/// the error.
async fn send(handler: &LoadedHandler, request: Value) -> String {
    let answers = run(handler, &json!({ "requests": [request] }).to_string()).await;
    let answers: Value = serde_json::from_str(&answers).unwrap();
    match answers[0]["status"].as_u64() {
        Some(200) => answers[0]["body"].as_str().unwrap().to_owned(),
        Some(status) => status.to_string(),
        None => answers[0]["error"].to_string(),
    }
}

async fn ask(handler: &LoadedHandler, entry: &str) -> String {
    send(handler, request(&format!("{ACCOUNTS}/{entry}"))).await
}

async fn fail_after_asking(handler: &LoadedHandler, audience: &str) -> FaultKind {
    let request = request(&format!("{ACCOUNTS}/default/identity?audience={audience}"));
    let plan = json!({ "requests": [request], "fail": true }).to_string();
    call(handler, &plan).await.result.unwrap_err().kind
}

#[tokio::test]
async fn the_metadata_server_answers_what_the_libraries_ask() {
    let (_sandbox, _, handler) = load(HttpGrant::default()).await;
    for host in ["169.254.169.254", "metadata.google.internal.", "metadata"] {
        let mut ping = request("/");
        ping["authority"] = host.into();
        assert_eq!(send(&handler, ping).await, "computeMetadata/\n");
    }
    for (path, expected) in [
        ("instance", "region\nservice-accounts/\nzone\n"),
        ("instance/attributes/cluster-name", "404"),
        ("instance/region", "projects/shop/regions/us-east1"),
        ("instance/service-accounts/default/email", ACCOUNT),
        ("instance/service-accounts/default/identity", "400"),
        ("project/project-id", "shop"),
        ("universe/universe-domain", "googleapis.com"),
    ] {
        assert_eq!(send(&handler, request(&format!("/computeMetadata/v1/{path}"))).await, expected);
    }

    let details = ask(&handler, &format!("{ACCOUNT}/?recursive=true")).await;
    let expected = json!({ "aliases": ["default"], "email": ACCOUNT, "scopes": [CLOUD_SCOPE] });
    assert_eq!(serde_json::from_str::<Value>(&details).unwrap(), expected);

    let token: Value = serde_json::from_str(&ask(&handler, "default/token").await).unwrap();
    assert_eq!(token["access_token"], MASKED);
    assert!((1_200..=1_800).contains(&token["expires_in"].as_u64().unwrap()), "{token}");

    let plan =
        json!({ "requests": [request(&format!("{ACCOUNTS}/default/token"))], "fetch": true });
    assert!(run(&handler, &plan.to_string()).await.starts_with("200 application/json {"));
}

#[tokio::test]
async fn only_new_audiences_and_scopes_outside_the_cloud_cost_a_request() {
    let (_sandbox, iam, handler) = load(HttpGrant::default()).await;
    for entry in [
        "default/token?scopes=https://www.googleapis.com/auth/devstorage.full_control",
        "default/token?scopes=sheets,drive",
        "default/token?scopes=drive%2Csheets",
        "default/identity?format=full&audience=https://a.example",
        "default/identity?audience=https%3A%2F%2Fa.example",
    ] {
        assert!(ask(&handler, entry).await.contains(MASKED), "{entry}");
    }
    let expected = [
        GoogleTokenKind::cloud(),
        GoogleTokenKind::Access("drive sheets".into()),
        GoogleTokenKind::Id("https://a.example".into()),
    ];
    assert_eq!(*iam.issued.lock().unwrap(), expected);
}

#[tokio::test]
async fn a_url_a_redirect_and_a_forwarded_request_get_no_token() {
    let redirect = b"HTTP/1.1 302 Found\r\ncontent-length: 0\r\nlocation: \
        http://169.254.169.254/computeMetadata/v1/instance/service-accounts/default/token\r\n\r\n";
    let (address, _) = server(redirect).await;
    let (_sandbox, _, handler) = load(grant(vec![rule("127.0.0.1", address.port())])).await;

    let path = format!("{ACCOUNTS}/default/token");
    let forwarded = [["metadata-flavor", "Google"], ["x-forwarded-for", "192.0.2.1"]];
    for request in [
        json!({ "authority": "169.254.169.254", "path": path }),
        json!({ "authority": "169.254.169.254", "path": path, "headers": forwarded }),
        json!({ "authority": address, "follow": true }),
    ] {
        let answer = send(&handler, request).await;
        assert!(answer.contains("HttpRequestDenied"), "{answer}");
    }
}

#[tokio::test]
async fn the_project_is_the_handlers_or_the_accounts_or_the_hosts() {
    let server = echo_server().await;
    let sandbox = sandbox(Some(Arc::new(TestIam::default())));
    for (setting, account, project) in [
        ("GCP_PROJECT", ACCOUNT, "own"),
        ("OTHER", ACCOUNT, "shop"),
        ("OTHER", "1-compute@developer.gserviceaccount.com", "of-host"),
    ] {
        let mut spec = spec("google-project", grant(vec![rule("127.0.0.1", server.port())]));
        spec.grants.google_service_account = Some(account.into());
        spec.grants.config = Some([(setting.into(), "own".into())].into());
        let handler = sandbox.load(spec).await.unwrap();

        let plan = echo(server, &["$GCE_METADATA_HOST", "$GOOGLE_CLOUD_PROJECT"]);
        let answer = run(&handler, &plan).await;
        assert!(answer.contains(&format!("x=metadata.google.internal x={project}")), "{answer}");
    }
}

#[tokio::test]
async fn an_outage_is_the_hosts_fault_and_messages_wait_until_it_ends() {
    let (_sandbox, iam, handler) = load(HttpGrant::default()).await;
    *iam.failing.lock().unwrap() = Some("");
    assert_eq!(fail_after_asking(&handler, "a").await, FaultKind::Host);
    assert_eq!(handler.status().problem, Some(format!("can't impersonate {ACCOUNT}: down")));
    let mut room = handler.wait_for_room();
    assert!(timeout(Duration::from_millis(200), &mut room).await.is_err());

    *iam.failing.lock().unwrap() = None;
    timeout(Duration::from_secs(60), room).await.unwrap();
    assert_eq!(ask(&handler, "default/identity?audience=a").await, MASKED);
    assert_eq!(handler.status().problem, None);
}

#[tokio::test]
async fn an_outage_excuses_a_deferral_too_and_drops_the_instance() {
    for (fail, defer) in [(true, false), (false, true)] {
        let iam = Arc::new(TestIam::default());
        *iam.failing.lock().unwrap() = Some("");
        let sandbox = sandbox(Some(iam));
        let mut spec = with_account(spec("google-outage", HttpGrant::default()));
        spec.instances = Some(InstancePolicy::Reused);
        let handler = sandbox.load(spec).await.unwrap();

        let request = request(&format!("{ACCOUNTS}/default/identity?audience=a"));
        let plan = json!({ "requests": [request], "fail": fail, "defer": defer }).to_string();
        assert_eq!(call(&handler, &plan).await.result.unwrap_err().kind, FaultKind::Host);
        assert_eq!(sandbox.tenants()[0].usage.instances, 0, "{plan}");
    }
}

#[tokio::test]
async fn an_audience_that_always_fails_is_no_outage() {
    let (_sandbox, iam, handler) = load(HttpGrant::default()).await;
    *iam.failing.lock().unwrap() = Some("bad");
    assert_eq!(fail_after_asking(&handler, "bad").await, FaultKind::Error);
    assert_eq!((handler.is_callable(), handler.status().problem), (true, None));
}

#[tokio::test]
async fn a_handler_with_a_role_and_an_account_gets_both_and_needs_both() {
    let spec = with_account(with_role("google-and-aws", HttpGrant::default()));
    let complete = sandbox(Some(Arc::new(TestIam::default())));
    let handler = complete.load(spec.clone()).await.unwrap();
    assert_eq!(ask(&handler, "default/identity?audience=a").await, MASKED);
    assert!(run(&handler, &ask_for_keys()).await.contains("[secret AWS_SESSION_TOKEN]"));

    let without_google = sandbox(None);
    let handler = without_google.load(spec).await.unwrap();
    assert!(!handler.is_callable());
    assert!(handler.status().problem.unwrap().contains("build it with the feature `pubsub`"));
}
