//! The core of the SQS test proxy: forwards requests to the server, and applies the test's rules
//! for faults.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, HOST, HeaderMap, TRANSFER_ENCODING};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode, Uri};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::protocol::{Fault, SqsHttp};
use crate::proxy::{Action, Connection, Serve, Traffic};

// More than a full batch of the largest messages, with escapes.
const MAX_BODY_SIZE: usize = 16 * 1024 * 1024;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

// Longer than the maximum wait of a receive, which is 20 s.
const UPSTREAM_TIMEOUT: Duration = Duration::from_secs(60);

const JSON: &str = "application/x-amz-json-1.0";

/// The length that [`Fault::HeadersOnly`] announces, in bytes.
const ANNOUNCED_LENGTH: u64 = 4_096;

type ProxyResponse = Response<UnsyncBoxBody<Bytes, Infallible>>;

/// The error that closes a connection without an answer.
#[derive(Debug, thiserror::Error)]
#[error("connection closed on purpose, or because there is no answer from the server")]
pub(super) struct Closed;

/// The state of a proxy, shared by its connections.
pub(super) struct Forwarder {
    upstream: String,
    address: String,
    client: Client<HttpConnector, Full<Bytes>>,
    traffic: Arc<Traffic<SqsHttp>>,
}

impl Forwarder {
    pub(super) fn new(upstream: &str, address: SocketAddr, traffic: Arc<Traffic<SqsHttp>>) -> Self {
        let mut connector = HttpConnector::new();
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
        connector.set_nodelay(true);
        Self {
            upstream: upstream.trim_end_matches('/').to_owned(),
            address: format!("http://{address}"),
            client: Client::builder(TokioExecutor::new()).build(connector),
            traffic,
        }
    }

    /// Handles one request. This future is dropped at any point if the client or the proxy closes
    /// the connection.
    pub(super) async fn handle(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> Result<ProxyResponse, Closed> {
        let (parts, body) = request.into_parts();
        let body =
            Limited::new(body, MAX_BODY_SIZE).collect().await.map_err(|_| Closed)?.to_bytes();
        let operation = operation(&parts, &body);
        let json: Value = serde_json::from_slice(&body).unwrap_or_default();
        let (_in_flight, action) = self.traffic.begin(operation.clone(), &json);
        if operation == "ListSubscriptionsByTopic" && !self.traffic.quota.allows() {
            return throttled();
        }
        match action {
            None => self.forward(&operation, &parts, body).await.map(box_body),
            Some(Action::DropBefore) => Err(Closed),
            Some(Action::DropAfter) => {
                self.forward(&operation, &parts, body).await?;
                Err(Closed)
            }
            Some(Action::Other(fault)) => self.inject(fault, &operation, &parts, body).await,
        }
    }

    async fn inject(
        &self,
        fault: Fault,
        operation: &str,
        parts: &Parts,
        body: Bytes,
    ) -> Result<ProxyResponse, Closed> {
        match fault {
            Fault::Error { status, error_header, body } => {
                error_response(status, error_header, body)
            }
            Fault::Hang => std::future::pending().await,
            Fault::HeadersOnly => Ok(headers_only()),
            Fault::Rewrite(edit) => {
                let request = serde_json::from_slice(&body).unwrap_or_default();
                let response = self.forward(operation, parts, body).await?;
                Ok(box_body(
                    response.map(|response| edit_json(response, |json| edit(&request, json))),
                ))
            }
            Fault::FailEntries { first, code, sender_fault } => {
                let (rest, failed) = split(&body, first, &code, sender_fault);
                let response = match rest {
                    Some(rest) => self.forward(operation, parts, rest).await?,
                    None => Response::new(Bytes::from_static(b"{}")),
                };
                Ok(box_body(
                    response.map(|response| edit_json(response, |json| add_failed(json, failed))),
                ))
            }
        }
    }

    async fn forward(
        &self,
        operation: &str,
        parts: &Parts,
        body: Bytes,
    ) -> Result<Response<Bytes>, Closed> {
        let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
        let uri: Uri = format!("{}{path}", self.upstream).parse().map_err(|_| Closed)?;
        let mut request = Request::new(Full::new(body));
        *request.method_mut() = parts.method.clone();
        *request.uri_mut() = uri;
        *request.headers_mut() = forwarded_headers(&parts.headers);
        let exchange = async {
            let response = self.client.request(request).await.map_err(|_| Closed)?;
            let (parts, body) = response.into_parts();
            let body = Limited::new(body, MAX_BODY_SIZE).collect().await.map_err(|_| Closed)?;
            Ok((parts, body.to_bytes()))
        };
        let (mut parts, body) = timeout(UPSTREAM_TIMEOUT, exchange).await.map_err(|_| Closed)??;
        parts.headers = forwarded_headers(&parts.headers);
        Ok(Response::from_parts(parts, self.replace_address(operation, body)))
    }

    fn replace_address(&self, operation: &str, body: Bytes) -> Bytes {
        if !matches!(operation, "CreateQueue" | "GetQueueUrl" | "ListQueues") {
            return body;
        }
        String::from_utf8_lossy(&body).replace(&self.upstream, &self.address).into()
    }
}

impl Serve for Forwarder {
    async fn serve(self: Arc<Self>, connection: Connection) {
        let service = service_fn(|request| self.clone().handle(request));
        // An error means that the client closed the connection, or a rule did.
        let _ = http1::Builder::new().serve_connection(TokioIo::new(connection), service).await;
    }
}

fn operation(parts: &Parts, body: &Bytes) -> String {
    let target = parts.headers.get("x-amz-target").and_then(|value| value.to_str().ok());
    if let Some(target) = target {
        return target.rsplit('.').next().unwrap_or(target).to_owned();
    }
    std::str::from_utf8(body)
        .ok()
        .and_then(|form| form.split('&').find_map(|pair| pair.strip_prefix("Action=")))
        .map_or_else(|| format!("{} {}", parts.method, parts.uri.path()), str::to_owned)
}

/// Removes the headers that belong to one connection or depend on the body.
fn forwarded_headers(headers: &HeaderMap) -> HeaderMap {
    let mut headers = headers.clone();
    for name in [CONNECTION, CONTENT_LENGTH, HOST, TRANSFER_ENCODING] {
        headers.remove(name);
    }
    headers.remove("keep-alive");
    headers
}

fn box_body(response: Response<Bytes>) -> ProxyResponse {
    response.map(|body| Full::new(body).boxed_unsync())
}

fn error_response(status: u16, error_header: String, body: Bytes) -> Result<ProxyResponse, Closed> {
    let response = Response::builder()
        .status(status)
        .header(CONTENT_TYPE, JSON)
        .header("x-amzn-query-error", error_header);
    response.body(body).map(box_body).map_err(|_| Closed)
}

/// SNS's answer to a request above its quota.
fn throttled() -> Result<ProxyResponse, Closed> {
    let body = "<ErrorResponse><Error><Type>Sender</Type><Code>Throttling</Code>\
                <Message>Rate exceeded</Message></Error></ErrorResponse>";
    let response = Response::builder().status(400).header(CONTENT_TYPE, "text/xml");
    response.body(body.into()).map(box_body).map_err(|_| Closed)
}

fn headers_only() -> ProxyResponse {
    let mut response = Response::new(PendingBody.boxed_unsync());
    *response.status_mut() = StatusCode::OK;
    response.headers_mut().insert(CONTENT_TYPE, hyper::header::HeaderValue::from_static(JSON));
    response
}

fn edit_json(response: Bytes, edit: impl FnOnce(&mut Value)) -> Bytes {
    let Ok(mut json) = serde_json::from_slice(&response) else { return response };
    edit(&mut json);
    json.to_string().into()
}

/// Removes the first entries from a batch. Returns the remaining request, if any, and the failures
/// to report.
fn split(body: &Bytes, first: usize, code: &str, fault: bool) -> (Option<Bytes>, Vec<Value>) {
    let mut request: Value = serde_json::from_slice(body).unwrap_or_default();
    let Some(entries) = request.get_mut("Entries").and_then(Value::as_array_mut) else {
        return (Some(body.clone()), Vec::new());
    };
    let failed = entries
        .drain(..first.min(entries.len()))
        .filter_map(|entry| entry.get("Id").cloned())
        .map(|id| json!({ "Id": id, "Code": code, "SenderFault": fault, "Message": "simulated" }))
        .collect();
    let rest = (!entries.is_empty()).then(|| request.to_string().into());
    (rest, failed)
}

fn add_failed(response: &mut Value, failed: Vec<Value>) {
    let Some(response) = response.as_object_mut() else { return };
    response.entry("Successful").or_insert_with(|| json!([]));
    let list = response.entry("Failed").or_insert_with(|| json!([]));
    if let Some(list) = list.as_array_mut() {
        list.extend(failed);
    }
}

/// A body that never arrives.
struct PendingBody;

impl Body for PendingBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        _context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Poll::Pending
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(ANNOUNCED_LENGTH)
    }
}
