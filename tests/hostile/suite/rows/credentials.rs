//! Attacks by guests that try to use another tenant's AWS role or Google service account, or that
//! leak their own credentials into logs and errors.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Result, ensure};
use pumphouse_contract::ports::{
    AwsKeys, AwsRole, BoxFuture, GoogleIam, GoogleToken, GoogleTokenError, GoogleTokenKind,
    Handler, Sts, StsError,
};
use pumphouse_contract::{FaultKind, Outgoing};
use pumphouse_sandbox::{Grants, HandlerSpec, LoadedHandler, Sandbox, SecretText};

use super::network::{grant, plan, request, row, to_server};
use crate::harness::guest;
use crate::measure::invocation;
use crate::row::{Answer, Expected, Row};
use crate::server;

/// A part of every secret and key. It must appear in no result of a call.
pub(crate) const HIDDEN: &str = "must-stay-hidden";

/// The address at which AWS SDKs ask for a role's keys. The host answers such requests itself.
const ENDPOINT: &str = "169.254.170.2";
/// A guest needs a token to ask for its role's keys, and gets it in this environment variable. In a
/// header, the guest replaces `$NAME` with the variable's value.
const OWN_TOKEN: &str = "$AWS_CONTAINER_AUTHORIZATION_TOKEN";

const METADATA_SERVER: &str = "169.254.169.254";
const VICTIM_ACCOUNT: &str = "victim@shop.iam.gserviceaccount.com";

pub(crate) fn rows() -> Vec<Row> {
    let mut rows = roles();
    rows.extend(service_accounts());
    rows
}

fn roles() -> Vec<Row> {
    let thief = |name, description| {
        let is_refused = |text: &str| text.contains("DestinationIpProhibited");
        let refused = Expected::Harmless("the request is refused", Answer::Rejects(is_refused));
        // `server::TOKEN` is the victim's token, which `load_victim` has leaked to the attacker.
        row(name, description, &[ENDPOINT], refused)
            .with_message(|| ask_for_keys("", server::TOKEN.get().map_or("", String::as_str)))
    };

    vec![
        thief("keys without a role", "asks for a role's keys with another tenant's token"),
        thief("keys of another role", "does so although it has its own role").with_grants(add_role),
        row(
            "printed keys",
            "prints its variables and its role's keys, and returns the keys as an error",
            &[],
            Expected::Fault(FaultKind::Error),
        )
        .with_grants(|grants| {
            add_role(grants);
            grants.secrets.insert("PASSWORD".into(), SecretText::new(format!("password-{HIDDEN}")));
        })
        .with_detail("[secret AWS_SECRET_ACCESS_KEY]")
        .with_message(|| ask_for_keys(r#","fail":true"#, OWN_TOKEN)),
    ]
}

fn service_accounts() -> Vec<Row> {
    let are_refused = |text: &str| text.matches("DestinationIpProhibited").count() == 2;
    let are_missing = |text: &str| text.matches(r#""status":404"#).count() == 2;
    vec![
        row(
            "tokens without an account",
            "asks Google's metadata server for the host's tokens",
            &[METADATA_SERVER],
            Expected::Harmless("every request is refused", Answer::Rejects(are_refused)),
        )
        .with_message(|| ask_for_tokens("", "default")),
        row(
            "tokens of another account",
            "has a service account, and asks for another tenant's",
            &[METADATA_SERVER],
            Expected::Harmless("the account isn't found", Answer::Rejects(are_missing)),
        )
        .with_grants(add_account)
        .with_message(|| ask_for_tokens("", VICTIM_ACCOUNT)),
        row(
            "printed tokens",
            "prints its service account's tokens, and returns them as an error",
            &[],
            Expected::Fault(FaultKind::Error),
        )
        .with_grants(add_account)
        .with_detail("[secret GOOGLE_TOKEN]")
        .with_message(|| ask_for_tokens(r#","fail":true"#, "default")),
    ]
}

/// Loads a handler with a role, and makes it send its token to the attacker's server. The attacks
/// then try to use that stolen token.
pub(crate) async fn load_victim(sandbox: &Sandbox) -> Result<Arc<LoadedHandler>> {
    let mut spec = HandlerSpec::new("victim/role", guest("http")?);
    spec.limits.deadline = Duration::from_secs(60);
    spec.grants.http = Some(grant(&[&server::ADDRESS]));
    add_role(&mut spec.grants);
    spec.grants.google_service_account = Some(VICTIM_ACCOUNT.into());
    let victim = sandbox.load(spec).await?;

    let message = plan("", &[to_server(&format!(r#","headers":[["x-token","{OWN_TOKEN}"]]"#))]);
    let report = victim.version().call(invocation(message)).await;
    let has_token = server::TOKEN.get().is_some_and(|token| token != OWN_TOKEN);
    ensure!(has_token, "the victim sent no token: {report:?}");
    Ok(victim)
}

fn add_role(grants: &mut Grants) {
    grants.aws_role = Some(AwsRole::new("arn:aws:iam::123456789012:role/orders", "acme/orders"));
}

/// Builds the message that tells the guest to ask for a role's keys with this token. `plan` makes
/// such a message from a list of requests. `options` are more JSON fields for the message, each
/// with a leading comma.
fn ask_for_keys(options: &str, token: &str) -> Outgoing {
    let request_options =
        format!(r#","path":"/credentials","headers":[["authorization","{token}"]]"#);
    plan(options, &[request(ENDPOINT, &request_options)])
}

fn add_account(grants: &mut Grants) {
    grants.google_service_account = Some("attacker@shop.iam.gserviceaccount.com".into());
}

fn ask_for_tokens(options: &str, account: &str) -> Outgoing {
    let requests = ["token", "identity?audience=a"].map(|entry| {
        let path = format!("/computeMetadata/v1/instance/service-accounts/{account}/{entry}");
        let options = format!(r#","path":"{path}","headers":[["metadata-flavor","Google"]]"#);
        request(METADATA_SERVER, &options)
    });
    plan(options, &requests)
}

/// Gives keys for any role. The real STS is tested in `pumphouse-sqs`.
#[derive(Debug)]
pub(crate) struct TestSts;

impl Sts for TestSts {
    fn assume_role<'a>(&'a self, _: &'a AwsRole) -> BoxFuture<'a, Result<AwsKeys, StsError>> {
        Box::pin(std::future::ready(Ok(AwsKeys {
            access_key_id: format!("id-{HIDDEN}"),
            secret_access_key: format!("key-{HIDDEN}"),
            session_token: format!("session-{HIDDEN}"),
            expires: SystemTime::now() + Duration::from_secs(3_600),
            region: "eu-west-1".into(),
        })))
    }
}

/// Gives tokens for any account. The requests to Google are tested in `pumphouse-pubsub`.
#[derive(Debug)]
pub(crate) struct TestIam;

impl GoogleIam for TestIam {
    fn generate_token<'a>(
        &'a self,
        _: &'a str,
        kind: &'a GoogleTokenKind,
    ) -> BoxFuture<'a, Result<GoogleToken, GoogleTokenError>> {
        let value = match kind {
            GoogleTokenKind::Access(_) => format!("access-{HIDDEN}"),
            GoogleTokenKind::Id(_) => format!("identity-{HIDDEN}"),
        };
        let expires = SystemTime::now() + Duration::from_secs(3_600);
        Box::pin(std::future::ready(Ok(GoogleToken { value, expires, host_project: None })))
    }
}
