//! Replaces the network while test cases run. Answers the handler's HTTP requests with the case's
//! prepared responses, and gives it fake credentials for AWS and Google.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use http::{Request, Response, Uri};
use parking_lot::Mutex;
use pumphouse_contract::ports::{
    AwsKeys, AwsRole, BoxFuture, GoogleIam, GoogleToken, GoogleTokenError, GoogleTokenKind, Sts,
    StsError,
};
use pumphouse_sandbox::HttpMock;
use tokio::sync::Notify;

use super::case::Exchange;
use super::difference;
use super::servers::TestServers;

/// The most problems that are reported for one case. A handler may send wrong requests in a loop
/// until its deadline.
const MAX_PROBLEMS: usize = 20;
/// A case may test how the handler copes without a grant. After more attempts, its client is
/// probably retrying until the deadline.
const MAX_DENIED_CONNECTIONS: usize = 2;

/// Answers with the responses of the current case, each of them once.
#[derive(Debug)]
pub(super) struct TestNetwork {
    case: Mutex<CurrentCase>,
    servers: TestServers,
    refused_connection: Notify,
}

#[derive(Debug, Default)]
struct CurrentCase {
    unused: Vec<Exchange>,
    used: Vec<Exchange>,
    problems: Vec<String>,
    denied_connections: usize,
}

impl TestNetwork {
    pub(super) fn new(servers: TestServers) -> Self {
        Self { case: Mutex::default(), servers, refused_connection: Notify::new() }
    }

    /// Waits until the handler needs a server that the test doesn't have.
    pub(super) async fn wait_for_missing_server(&self) {
        self.refused_connection.notified().await;
    }

    pub(super) fn start_case(&self, exchanges: Vec<Exchange>) {
        *self.case.lock() = CurrentCase { unused: exchanges, ..CurrentCase::default() };
    }

    /// Returns what was wrong with the requests of the case. `has_ended` is false after an abort.
    pub(super) fn finish_case(&self, has_ended: bool) -> Vec<String> {
        let CurrentCase { unused, mut problems, .. } = std::mem::take(&mut *self.case.lock());
        if !has_ended {
            return problems;
        }
        problems.extend(unused.iter().map(|Exchange { method, url, .. }| {
            format!("the response for {method} {url} was never used")
        }));
        problems
    }
}

impl HttpMock for TestNetwork {
    fn answer(&self, request: &Request<Bytes>) -> Option<Response<Bytes>> {
        let mut state = self.case.lock();
        let name = format!("{} {}", request.method(), request.uri());

        // Concurrent requests arrive in any order. So of the unused responses for this method and
        // URL, take the one whose expected headers and body differ least from the request.
        let candidates = state.unused.iter().enumerate().filter(|(_, it)| is_for(it, request));
        let candidates = candidates.map(|(index, it)| (index, difference::of_request(it, request)));
        let Some((index, differences)) = candidates.min_by_key(|(_, it)| it.len()) else {
            let advice = if state.used.iter().any(|it| is_for(it, request)) {
                "each is used once, so add another [[http]] table"
            } else {
                "add an [[http]] table"
            };
            state.add_problem(format!("{name} has no prepared response; {advice}"));
            return None;
        };

        for difference in differences {
            state.add_problem(format!("{name} {difference}"));
        }
        let exchange = state.unused.remove(index);
        let response = exchange.response.clone();
        state.used.push(exchange);
        Some(response)
    }

    fn report_refusal(&self, explanation: &str) {
        self.case.lock().add_problem(format!("{explanation} (in pumphouse.toml)"));
    }

    fn redirect(&self, host: &str, port: u16, is_granted: bool) -> Option<(String, u16)> {
        if !is_granted {
            let mut case = self.case.lock();
            case.denied_connections += 1;
            if case.denied_connections <= MAX_DENIED_CONNECTIONS {
                return None;
            }
        }
        let report = |problem| {
            self.case.lock().add_problem(problem);
            self.refused_connection.notify_waiters();
        };
        self.servers.find(host, port, is_granted).map_err(report).ok()
    }
}

impl CurrentCase {
    fn add_problem(&mut self, problem: String) {
        if self.problems.len() < MAX_PROBLEMS && !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }
}

/// Whether the request has the exchange's method and URL. An expected URL without a query matches
/// any query.
fn is_for(exchange: &Exchange, request: &Request<Bytes>) -> bool {
    let (expected, actual) = (&exchange.url, request.uri());
    exchange.method == request.method()
        && origin(expected) == origin(actual)
        && expected.path() == actual.path()
        && (expected.query().is_none() || expected.query() == actual.query())
}

fn origin(url: &Uri) -> (Option<&str>, Option<String>, u16) {
    let default_port = if url.scheme_str() == Some("https") { 443 } else { 80 };
    let host = url.host().map(str::to_ascii_lowercase);
    (url.scheme_str(), host, url.port_u16().unwrap_or(default_port))
}

/// A fake ID token. It must be a well-formed JWT, because Google's libraries read its expiry, which
/// is in the year 2100.
const EXAMPLE_ID_TOKEN: &str = "eyJhbGciOiJSUzI1NiJ9.eyJleHAiOjQxMDI0NDQ4MDB9.ZXhhbXBsZQ";

/// Gives every role and service account useless credentials, so that SDKs can send their requests.
#[derive(Debug)]
pub(super) struct ExampleKeys;

impl GoogleIam for ExampleKeys {
    fn generate_token<'a>(
        &'a self,
        _: &'a str,
        kind: &'a GoogleTokenKind,
    ) -> BoxFuture<'a, Result<GoogleToken, GoogleTokenError>> {
        let value = match kind {
            GoogleTokenKind::Access(_) => "example-access-token",
            GoogleTokenKind::Id(_) => EXAMPLE_ID_TOKEN,
        };
        Box::pin(std::future::ready(Ok(GoogleToken {
            value: value.into(),
            expires: SystemTime::now() + Duration::from_hours(1),
            host_project: Some("example-project".into()),
        })))
    }
}

impl Sts for ExampleKeys {
    fn assume_role<'a>(&'a self, _: &'a AwsRole) -> BoxFuture<'a, Result<AwsKeys, StsError>> {
        Box::pin(std::future::ready(Ok(AwsKeys {
            access_key_id: "example-access-key-id".into(),
            secret_access_key: "example-secret-access-key".into(),
            session_token: "example-session-token".into(),
            expires: SystemTime::now() + Duration::from_hours(1),
            region: "us-east-1".into(),
        })))
    }
}
