//! Tests how a handler gets the keys of its AWS role. The host gets them from STS, the AWS Security
//! Token Service. The real STS is tested in `pumphouse-sqs`; the fake one here fails on demand and
//! issues short-lived keys.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::{Duration, SystemTime};

use pumphouse_contract::ports::{AwsKeys, AwsRole, BoxFuture, Handler, Sts, StsError};
use pumphouse_sandbox::{HandlerSpec, HttpGrant, InstancePolicy, Sandbox, SandboxSettings};
use serde_json::json;
use tokio::time::timeout;

use crate::common::{self, eventually};
use crate::http::{echo_server, grant, rule, run, spec};

const HOUR: Duration = Duration::from_secs(3_600);
const MOMENT: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(crate) struct TestSts {
    /// If this is 1, the first keys expire after a moment, and further requests fail until the test
    /// clears `fails`. If it is 0, all keys last an hour.
    short_lived: usize,
    fails: AtomicBool,
    issued: AtomicUsize,
}

impl Sts for TestSts {
    fn assume_role<'a>(&'a self, _: &'a AwsRole) -> BoxFuture<'a, Result<AwsKeys, StsError>> {
        Box::pin(async {
            if self.fails.load(SeqCst) {
                return Err(StsError::Denied("AccessDenied".into()));
            }

            let number = self.issued.fetch_add(1, SeqCst);
            self.fails.store(number < self.short_lived, SeqCst);
            Ok(AwsKeys {
                access_key_id: format!("key-id-{number}-hidden"),
                secret_access_key: format!("secret-{number}-hidden"),
                session_token: format!("session-{number}-hidden"),
                expires: SystemTime::now() + if number < self.short_lived { MOMENT } else { HOUR },
                region: "eu-west-1".into(),
            })
        })
    }
}

fn sandbox(sts: Option<Arc<dyn Sts>>) -> Sandbox {
    pumphouse_sandbox::start(SandboxSettings { sts, max_instances: 2, ..common::settings() })
        .unwrap()
}

pub(crate) fn with_role(name: &str, grant: HttpGrant) -> HandlerSpec {
    let mut spec = HandlerSpec { instances: Some(InstancePolicy::Reused), ..spec(name, grant) };
    spec.grants.aws_role = Some(AwsRole::new("arn:aws:iam::123456789012:role/orders", &spec.name));
    spec
}

pub(crate) fn ask_for_keys() -> String {
    let headers = [["authorization", "$AWS_CONTAINER_AUTHORIZATION_TOKEN"]];
    json!({ "requests": [{ "authority": "169.254.170.2", "headers": headers }] }).to_string()
}

/// Returns a message that makes the test handler send these values as headers to a server that
/// repeats them. `$NAME` stands for the handler's environment variable of that name.
pub(crate) fn echo(server: std::net::SocketAddr, values: &[&str]) -> String {
    let headers: Vec<_> = values.iter().map(|value| ["x", value]).collect();
    json!({ "requests": [{ "authority": server, "headers": headers }] }).to_string()
}

#[tokio::test]
async fn a_handler_gets_its_keys_without_a_rule_and_they_are_masked() {
    let sandbox = sandbox(Some(Arc::new(TestSts::default())));
    let handler = sandbox.load(with_role("role", HttpGrant::default())).await.unwrap();
    assert_eq!((handler.is_callable(), handler.status().problem), (true, None));

    let answer = run(&handler, &ask_for_keys()).await;
    for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"] {
        assert!(answer.contains(&format!("[secret {name}]")), "{answer}");
    }
    assert!(!answer.contains("hidden"), "{answer}");

    let other = sandbox.load(spec("no-role", HttpGrant::default())).await.unwrap();
    assert!(run(&other, &ask_for_keys()).await.contains("HttpRequestDenied"));
}

#[tokio::test]
async fn the_account_is_the_roles_unless_the_handler_has_its_own_keys() {
    let server = echo_server().await;
    let sandbox = sandbox(Some(Arc::new(TestSts::default())));

    for (setting, is_set) in [("OTHER", true), ("AWS_ACCESS_KEY_ID", false)] {
        let mut spec = with_role("role-account", grant(vec![rule("127.0.0.1", server.port())]));
        spec.grants.config = Some([(setting.into(), "value".into())].into());
        let handler = sandbox.load(spec).await.unwrap();

        let answer = run(&handler, &echo(server, &["$AWS_ACCOUNT_ID"])).await;
        assert_eq!(answer.contains("x=123456789012"), is_set, "{setting}: {answer}");
    }
}

#[tokio::test]
async fn the_region_is_the_hosts_unless_the_handler_sets_one() {
    let server = echo_server().await;
    let sandbox = sandbox(Some(Arc::new(TestSts::default())));

    for (setting, region) in
        [("OTHER", "eu-west-1"), ("AWS_REGION", "us-east-2"), ("AWS_DEFAULT_REGION", "us-east-2")]
    {
        let mut spec = with_role("role-region", grant(vec![rule("127.0.0.1", server.port())]));
        spec.grants.config = Some([(setting.into(), "us-east-2".into())].into());
        let handler = sandbox.load(spec).await.unwrap();

        let answer = run(&handler, &echo(server, &["$AWS_REGION", "$AWS_DEFAULT_REGION"])).await;
        assert!(answer.contains(&format!("x={region} x={region}")), "{setting}: {answer}");
    }
}

#[tokio::test]
async fn while_keys_cannot_be_renewed_no_message_is_received_and_the_status_says_why() {
    let server = echo_server().await;
    let sts = Arc::new(TestSts { short_lived: 1, ..TestSts::default() });
    let sandbox = sandbox(Some(sts.clone()));
    let spec = with_role("role-renewed", grant(vec![rule("127.0.0.1", server.port())]));
    let handler = sandbox.load(spec).await.unwrap();

    let problem = "can't assume arn:aws:iam::123456789012:role/orders: AccessDenied";
    eventually("the keys expire", || !handler.is_callable()).await;
    eventually("the status says why", || handler.status().problem.as_deref() == Some(problem))
        .await;
    let mut room = handler.wait_for_room();
    assert!(timeout(MOMENT, &mut room).await.is_err());

    sts.fails.store(false, SeqCst);
    timeout(Duration::from_secs(60), room).await.unwrap();
    assert_eq!((handler.is_callable(), handler.status().problem), (true, None));

    let answer = run(&handler, &echo(server, &["secret-0-hidden", "secret-1-hidden"])).await;
    assert_eq!(answer.matches("[secret AWS_SECRET_ACCESS_KEY]").count(), 2, "{answer}");
}

#[tokio::test]
async fn a_running_instance_gets_the_renewed_keys() {
    let sts = Arc::new(TestSts { short_lived: 1, ..TestSts::default() });
    let sandbox = sandbox(Some(sts.clone()));
    let handler = sandbox.load(with_role("role-running", HttpGrant::default())).await.unwrap();
    let first = run(&handler, &ask_for_keys()).await;

    eventually("the keys expire", || !handler.is_callable()).await;
    sts.fails.store(false, SeqCst);
    eventually("the keys are renewed", || handler.is_callable()).await;
    assert_eq!(sandbox.tenants()[0].usage.instances, 1);

    // The keys are masked in the answer, but their expiry isn't. So a different answer shows that
    // they are new.
    let second = run(&handler, &ask_for_keys()).await;
    assert!(second.contains("Expiration") && second != first, "{first} {second}");
}

#[tokio::test]
async fn a_host_that_cannot_assume_roles_says_what_it_lacks() {
    let sandbox = sandbox(None);
    let handler = sandbox.load(with_role("role-missing", HttpGrant::default())).await.unwrap();
    assert!(!handler.is_callable());
    assert!(handler.status().problem.unwrap().contains("build it with the feature `sqs`"));
}
