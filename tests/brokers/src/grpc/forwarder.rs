//! The core of the gRPC test proxy: forwards calls to the server, and applies the test's rules for
//! faults.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::http2::SendRequest;
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HOST, HeaderMap};
use hyper::http::request::Parts;
use hyper::service::service_fn;
use hyper::{Request, Response, Uri};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::body::{Closed, DRAIN_TIMEOUT, RequestBody, RequestStart, ResponseBody, drain_stream};
use super::limits::{
    FlowControl, Leases, MAX_STREAMS_PER_CONNECTION, QUOTA_EXCEEDED, is_administrator_operation,
};
use super::protocol::{Edit, Fault, Grpc};
use super::{code, rest};
use crate::proxy::{Action, Connection, Serve, Traffic};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The prefix of the names of streaming methods. HTTP doesn't show whether a call is a stream, but
/// the proxy must know: it reads a unary request completely before it checks the rules.
const STREAMING: &str = "Streaming";

type ProxyResponse = Response<ResponseBody>;
type Server = SendRequest<RequestBody>;

/// The state of a proxy, shared by its connections.
pub(super) struct Forwarder {
    /// The server's address, `HOST:PORT`.
    upstream: String,
    traffic: Arc<Traffic<Grpc>>,
    /// `None` if streams have no flow control.
    leases: Option<Arc<Leases>>,
}

impl Serve for Forwarder {
    /// Each client connection has its own connection to the server, and both end together.
    async fn serve(self: Arc<Self>, connection: Connection) {
        let Ok(is_grpc) = connection.is_http2().await else { return };
        let connecting = timeout(CONNECT_TIMEOUT, TcpStream::connect(&self.upstream)).await;
        let Ok(Ok(stream)) = connecting else { return };
        // Turns off Nagle's algorithm, which would hold back a small frame until the previous one
        // is acknowledged.
        let _ = stream.set_nodelay(true);
        if !is_grpc {
            return rest::forward(connection, stream, &self.traffic.quota).await;
        }
        let client = hyper::client::conn::http2::Builder::new(TokioExecutor::new());
        let Ok((server, to_server)) = client.handshake(TokioIo::new(stream)).await else { return };
        let service = service_fn(|call| self.clone().handle(server.clone(), call));
        let to_client = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
            .max_concurrent_streams(MAX_STREAMS_PER_CONNECTION)
            .serve_connection(TokioIo::new(connection), service);
        // Either side ends when its connection closes, possibly with an error. The other is then
        // dropped too.
        tokio::select! {
            _ = to_client => {}
            _ = to_server => {}
        }
    }
}

impl Forwarder {
    pub(super) fn new(upstream: &str, traffic: Arc<Traffic<Grpc>>, has_flow_control: bool) -> Self {
        let upstream = upstream.trim_start_matches("http://").trim_end_matches('/');
        Self { upstream: upstream.to_owned(), traffic, leases: has_flow_control.then(Arc::default) }
    }

    /// Handles one call. This future is dropped at any point if the client cancels the call or its
    /// connection ends.
    async fn handle(
        self: Arc<Self>,
        server: Server,
        call: Request<Incoming>,
    ) -> Result<ProxyResponse, Closed> {
        let (parts, body) = call.into_parts();
        let method = method_of(&parts).to_owned();
        let is_stream = method.starts_with(STREAMING);
        let start = RequestStart::read(body, is_stream).await?;
        let (in_flight, action) = self.traffic.begin(method, &start.message);
        if is_administrator_operation(method_of(&parts)) && !self.traffic.quota.allows() {
            return status(code::RESOURCE_EXHAUSTED, QUOTA_EXCEEDED);
        }
        let response = self.apply_action(action, server, &parts, start).await?;
        Ok(response.map(|body| body.in_flight(in_flight)))
    }

    async fn apply_action(
        &self,
        action: Option<Action<Fault>>,
        server: Server,
        parts: &Parts,
        start: RequestStart,
    ) -> Result<ProxyResponse, Closed> {
        let is_stream = start.is_stream;
        let edit = match action {
            None | Some(Action::DropAfter) => None,
            Some(Action::Other(Fault::Status { code, message })) => return status(code, &message),
            Some(Action::DropBefore) => return Err(Closed),
            Some(Action::Other(Fault::Hang)) => return std::future::pending().await,
            Some(Action::Other(Fault::Rewrite(ref edit))) => Some(edit.clone()),
        };
        let response = self.forward(server, parts, start, edit).await?;
        if !matches!(action, Some(Action::DropAfter)) {
            return Ok(response);
        }
        if !is_stream {
            response.into_body().collect().await.map_err(|_| Closed)?;
        }
        Err(Closed)
    }

    async fn forward(
        &self,
        server: Server,
        parts: &Parts,
        start: RequestStart,
        edit: Option<Arc<Edit>>,
    ) -> Result<ProxyResponse, Closed> {
        let uri: Uri =
            format!("http://{}{}", self.upstream, parts.uri.path()).parse().map_err(|_| Closed)?;
        let (message, is_stream) = (start.message.clone(), start.is_stream);
        let (guard, response_ended) = oneshot::channel();
        let mut request = Request::new(RequestBody::new(start, response_ended));
        *request.method_mut() = parts.method.clone();
        *request.uri_mut() = uri;
        *request.headers_mut() = forwarded_headers(&parts.headers);
        let mut response = send(server, request, is_stream).await?;
        if let Some(leases) = &self.leases {
            leases.update(method_of(parts), &message);
        }
        let leases = if is_stream { self.leases.clone() } else { None };
        let flow = leases.map(|leases| FlowControl::new(leases, &message));
        if edit.is_some() {
            response.headers_mut().remove(CONTENT_LENGTH);
        }
        Ok(response.map(|body| {
            ResponseBody::new(body, guard, is_stream)
                .with_edit(edit, message)
                .with_flow_control(flow)
        }))
    }
}

/// Sends a request, and returns the response as soon as its headers have arrived. If the client
/// cancels a stream before that, a task half-closes the stream and reads the rest, so that it isn't
/// reset.
async fn send(
    mut server: Server,
    request: Request<RequestBody>,
    is_stream: bool,
) -> Result<Response<Incoming>, Closed> {
    let sending = server.send_request(request);
    if !is_stream {
        return sending.await.map_err(|_| Closed);
    }
    let (mut sender, head) = oneshot::channel();
    tokio::spawn(async move {
        let mut sending = pin!(sending);
        let response = tokio::select! {
            response = &mut sending => response,
            () = sender.closed() => match timeout(DRAIN_TIMEOUT, sending).await {
                Ok(response) => response,
                Err(_) => return,
            },
        };
        if let Err(Ok(response)) = sender.send(response) {
            drain_stream(response.into_body()).await;
        }
    });
    head.await.map_err(|_| Closed)?.map_err(|_| Closed)
}

fn method_of(parts: &Parts) -> &str {
    parts.uri.path().rsplit('/').next().unwrap_or_default()
}

/// Returns the headers to send to the server. Removes `Host`, which names the proxy. Also removes
/// the accepted encodings, because rules can't read compressed answers.
fn forwarded_headers(headers: &HeaderMap) -> HeaderMap {
    let mut headers = headers.clone();
    headers.remove(HOST);
    headers.remove("grpc-accept-encoding");
    headers
}

/// A response that has only a status. The message must be ASCII.
fn status(code: u32, message: &str) -> Result<ProxyResponse, Closed> {
    Response::builder()
        .header(CONTENT_TYPE, "application/grpc")
        .header("grpc-status", code)
        .header("grpc-message", message)
        .body(ResponseBody::default())
        .map_err(|_| Closed)
}
