//! Gets tokens for the handlers' service accounts, by impersonating those accounts.
//!
//! Google's crate provides the host's own credentials. We request the access tokens and ID tokens
//! ourselves, because the crate's impersonated credentials don't tell when a token expires.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use google_cloud_auth::credentials::{CacheableResource, Credentials};
use pumphouse_broker_common::environment::check_variables;
use pumphouse_contract::ports::GoogleTokenError::{Denied, Invalid, Unavailable};
use pumphouse_contract::ports::{
    BoxFuture, GoogleIam, GoogleToken, GoogleTokenError, GoogleTokenKind, project_of_account,
};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{TextError, Timestamp, text, text_error, with_causes};
use reqwest::Client;
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use tokio::time::timeout;
use tonic::codegen::http::Extensions;

use crate::client::{UNTRIMMED_VARIABLES, install_crypto_provider};
use crate::{PubsubSettings, credentials, project};

const ENDPOINT: &str = "https://iamcredentials.googleapis.com";
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_MESSAGE_BYTES: usize = 500;

/// Calls the IAM Credentials API with Application Default Credentials. Its tokens last an hour.
#[derive(Debug, Default)]
pub struct IamClient {
    /// Created at the first use, because most hosts have no Google credentials.
    connection: OnceCell<IamConnection>,
}

impl GoogleIam for IamClient {
    fn generate_token<'a>(
        &'a self,
        account: &'a str,
        kind: &'a GoogleTokenKind,
    ) -> BoxFuture<'a, Result<GoogleToken, GoogleTokenError>> {
        Box::pin(async move {
            match timeout(TIMEOUT, self.impersonate(account, kind)).await {
                Ok(result) => result,
                Err(_) => Err(Unavailable(text_error!("no answer from Google within {TIMEOUT:?}"))),
            }
        })
    }
}

impl IamClient {
    async fn impersonate(
        &self,
        account: &str,
        kind: &GoogleTokenKind,
    ) -> Result<GoogleToken, GoogleTokenError> {
        let connection = self.connection.get_or_try_init(connect).await.map_err(Denied)?;
        // A handler must not get the host's own permissions. Check every time, because the host's
        // credentials can be replaced.
        if connection.is_own_account(account).await? {
            let problem = "it is the host's own account; give the handler a separate one";
            return Err(Denied(problem.into()));
        }

        let mut token = connection.request_token(account, kind).await?;
        if *kind == GoogleTokenKind::cloud() && project_of_account(account).is_none() {
            token.host_project = project::find(&PubsubSettings::default(), false).await;
        }
        Ok(token)
    }
}

#[derive(Debug)]
struct IamConnection {
    endpoint: String,
    credentials: Credentials,
    /// Uses the proxy and the certificate authorities that the environment names.
    http: Client,
    metadata: Client,
}

async fn connect() -> Result<IamConnection, TextError> {
    install_crypto_provider();
    check_variables(&UNTRIMMED_VARIABLES).map_err(TextError::new)?;
    let http = Client::builder().build().map_err(credentials::describe)?;
    let metadata = project::metadata_client().map_err(credentials::describe)?;
    let credentials = credentials::rotating(None)
        .await
        .map_err(|error| text_error!("the host has no Google credentials: {error}"))?;
    Ok(IamConnection { endpoint: ENDPOINT.to_owned(), credentials, http, metadata })
}

impl IamConnection {
    async fn is_own_account(&self, account: &str) -> Result<bool, GoogleTokenError> {
        if let Some(path) = credentials::default_file()
            && let Ok(bytes) = tokio::fs::read(path).await
        {
            // If the file is invalid, the host keeps using its old credentials. We can't tell which
            // account those belong to, so refuse.
            let file: Value = serde_json::from_reader(text::decode(&*bytes))
                .map_err(|_| Denied("the host's credentials file is not valid JSON".into()))?;
            return Ok(names_account(&file, account));
        }

        let path = "instance/service-accounts/default/email";
        match project::read_metadata(&self.metadata, path).await {
            Ok(own) => Ok(own.is_some_and(|own| own.eq_ignore_ascii_case(account))),
            Err(_) => Err(Unavailable(text_error!(
                "the host has no Google credentials file, and no metadata server answers; outside \
                 Google Cloud, set {} or run `gcloud auth application-default login`",
                credentials::KEY_FILE
            ))),
        }
    }

    async fn request_token(
        &self,
        account: &str,
        kind: &GoogleTokenKind,
    ) -> Result<GoogleToken, GoogleTokenError> {
        let (method, body) = match kind {
            GoogleTokenKind::Access(scopes) => {
                let scopes: Vec<_> = scopes.split(' ').collect();
                ("generateAccessToken", json!({ "scope": scopes, "lifetime": "3600s" }))
            }
            GoogleTokenKind::Id(audience) => {
                ("generateIdToken", json!({ "audience": audience, "includeEmail": true }))
            }
        };
        let url = format!("{}/v1/projects/-/serviceAccounts/{account}:{method}", self.endpoint);
        let mut request =
            self.http.post(url).header("content-type", "application/json").body(body.to_string());

        let headers = self.credentials.headers(Extensions::new()).await.map_err(|error| {
            let text = text_error!("the host has no access token: {}", with_causes(&error));
            if error.is_transient() { Unavailable(text) } else { Denied(text) }
        })?;
        if let CacheableResource::New { data, .. } = headers {
            request = request.headers(data);
        }

        let unavailable = |error: reqwest::Error| Unavailable(credentials::describe(error));
        let response = request.send().await.map_err(unavailable)?;
        let status = response.status();
        let body = response.bytes().await.map_err(unavailable)?;
        let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
        if !status.is_success() {
            return Err(explain(status.as_u16(), &answer));
        }
        read_token(&answer, kind)
            .ok_or_else(|| Unavailable("Google's answer has no token with an expiry".into()))
    }
}

/// Whether a credentials file has the account's key, or impersonates it.
fn names_account(file: &Value, account: &str) -> bool {
    let field = |pointer: &str| text_at(file, pointer).unwrap_or_default().to_ascii_lowercase();
    let url = field("/service_account_impersonation_url").replace("%40", "@");
    field("/client_email") == account
        || field("/source_credentials/client_email") == account
        || url.contains(&format!("/{account}:"))
}

fn text_at<'a>(value: &'a Value, pointer: &str) -> Option<&'a str> {
    value.pointer(pointer)?.as_str()
}

fn read_token(answer: &Value, kind: &GoogleTokenKind) -> Option<GoogleToken> {
    let (value, expires) = match kind {
        GoogleTokenKind::Access(_) => {
            let Timestamp(millis) = Timestamp::parse(text_at(answer, "/expireTime")?)?;
            (text_at(answer, "/accessToken")?, UNIX_EPOCH + Duration::from_millis(millis))
        }
        GoogleTokenKind::Id(_) => {
            let token = text_at(answer, "/token")?;
            (token, read_expiry(token)?)
        }
    };
    Some(GoogleToken { value: value.to_owned(), expires, host_project: None })
}

/// Reads the claim `exp` of an ID token, which is a JWT.
fn read_expiry(id_token: &str) -> Option<SystemTime> {
    let claims = URL_SAFE_NO_PAD.decode(id_token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    UNIX_EPOCH.checked_add(Duration::from_secs(claims.get("exp")?.as_u64()?))
}

fn explain(status: u16, answer: &Value) -> GoogleTokenError {
    let message = text_at(answer, "/error/message").unwrap_or("no details");
    let text = text_error!("Google answered {status}: {}", shorten(message, MAX_MESSAGE_BYTES));
    let details = answer.pointer("/error/details").and_then(Value::as_array);
    let reason = details.into_iter().flatten().find_map(|detail| text_at(detail, "/reason"));

    let advice = match (status, reason) {
        (400, _) => return Invalid(text),
        (403, Some("SERVICE_DISABLED")) => {
            "the API iamcredentials.googleapis.com is disabled; enable it in the host's project"
        }
        (403, Some("ACCESS_TOKEN_SCOPE_INSUFFICIENT")) => {
            "give the host's machine the access scope cloud-platform"
        }
        (403, _) => "grant the host roles/iam.serviceAccountTokenCreator on this account",
        (401 | 404, _) => return Denied(text),
        _ => return Unavailable(text),
    };
    Denied(text_error!("{advice} ({text})"))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    const ACCOUNT: &str = "orders@shop.iam.gserviceaccount.com";

    /// Requests a token from a fake server that gives `answer`. Checks that the request has this
    /// `method` and `body`, and returns the token.
    async fn exchange(kind: GoogleTokenKind, method: &str, body: Value, answer: Value) -> String {
        install_crypto_provider();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let http = Client::builder().no_proxy().build().unwrap();
        let connection = IamConnection {
            endpoint: format!("http://{}", listener.local_addr().unwrap()),
            credentials: google_cloud_auth::credentials::api_key_credentials::Builder::new(
                "own-key",
            )
            .build(),
            metadata: http.clone(),
            http,
        };
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = String::new();
            while !request.ends_with('}') {
                request.push(char::from(stream.read_u8().await.unwrap()));
            }
            stream.write_all(format!("HTTP/1.0 200 OK\r\n\r\n{answer}").as_bytes()).await.unwrap();
            request
        };
        let (token, request) = tokio::join!(connection.request_token(ACCOUNT, &kind), serve);

        let (head, sent) = request.split_once("\r\n\r\n").unwrap();
        let start = format!("POST /v1/projects/-/serviceAccounts/{ACCOUNT}:{method} ");
        assert!(head.starts_with(&start) && head.contains("own-key"), "{head}");
        assert_eq!(serde_json::from_str::<Value>(sent).unwrap(), body);
        let token = token.unwrap();
        assert_eq!(token.expires, UNIX_EPOCH + Duration::from_secs(1_800_000_000));
        token.value
    }

    #[tokio::test]
    async fn an_access_token_expires_when_the_answer_says() {
        let kind = GoogleTokenKind::Access("one two".into());
        let body = json!({ "scope": ["one", "two"], "lifetime": "3600s" });
        let answer = json!({ "accessToken": "ya29.a", "expireTime": "2027-01-15T08:00:00Z" });
        assert_eq!(exchange(kind, "generateAccessToken", body, answer).await, "ya29.a");
    }

    #[tokio::test]
    async fn an_id_token_expires_when_its_claims_say() {
        let kind = GoogleTokenKind::Id("a\"b".into());
        let body = json!({ "audience": "a\"b", "includeEmail": true });
        let token = format!("e30.{}.c2ln", URL_SAFE_NO_PAD.encode(r#"{"exp":1800000000}"#));
        assert_eq!(exchange(kind, "generateIdToken", body, json!({ "token": token })).await, token);
    }

    #[test]
    fn errors_say_who_must_act_and_how() {
        for (reason, advice) in [
            ("IAM_PERMISSION_DENIED", "roles/iam.serviceAccountTokenCreator"),
            ("SERVICE_DISABLED", "iamcredentials.googleapis.com is disabled"),
            ("ACCESS_TOKEN_SCOPE_INSUFFICIENT", "access scope"),
        ] {
            let error =
                explain(403, &json!({ "error": { "details": [{}, { "reason": reason }] } }));
            assert!(matches!(error, Denied(_)) && error.to_string().contains(advice), "{error}");
        }
        assert!(matches!(explain(400, &Value::Null), Invalid(_)));
        assert!(matches!(explain(429, &Value::Null), Unavailable(_)));
        assert!(matches!(explain(503, &Value::Null), Unavailable(_)));
    }

    #[test]
    fn the_hosts_account_is_found_in_each_kind_of_file() {
        let url = format!("{ENDPOINT}/v1/projects/-/serviceAccounts/{ACCOUNT}:generateAccessToken");
        for file in [
            json!({ "client_email": ACCOUNT }),
            json!({ "source_credentials": { "client_email": ACCOUNT } }),
            json!({ "service_account_impersonation_url": url }),
        ] {
            assert!(names_account(&file, ACCOUNT), "{file}");
            // This address is the end of `ACCOUNT`, and must not match.
            assert!(!names_account(&file, "ders@shop.iam.gserviceaccount.com"), "{file}");
        }
    }
}
