//! Sends one HTTP request of a guest, and receives its response. Checks the request against the
//! handler's grant first, and answers some requests without a network.

use std::future::{pending, ready};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, EXPECT, HOST, HeaderMap, HeaderValue};
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{Method, Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use pumphouse_contract::ports::{ChildSpan, Operation, OperationResult};
use pumphouse_contract::tcp_rule::join_host_port;
use pumphouse_net::{Permit, Target, shorten_names};
use pumphouse_protocol::network::{HttpRule, LoggedRequest, Refusal, ServerFailure};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;
use wasmtime_wasi_http::{Error, RequestOptions, WasiBody};

use crate::call::Call;
use crate::connection::{HttpConnection, SendError};
use crate::errors::{self, Failure};
use crate::log::MIN_TIMEOUT;
use crate::open_requests::count_bytes;
use crate::request_body::{Progress, RequestBody};
use crate::response_body::{ResponseBody, Source};
use crate::traffic::header_size;
use crate::{google, mock, pool, receipt_handles};

/// Maximum number of 1xx responses to one request. Without a limit, a server could keep us busy
/// parsing them.
const MAX_INTERIM_RESPONSES: usize = 16;

/// A server may send a successful response while the request's body is still being uploaded. We
/// hold that response back until the upload ends, or until it has made no progress for this long.
/// The limit is needed because the upload may never end: the server may not want the rest, or the
/// guest may wait for the response before it writes more.
const MAX_UPLOAD_PAUSE: Duration = Duration::from_secs(1);

/// Keeps the connection running while the response is read. Dropping it closes the connection.
pub(crate) type Driver = Box<dyn Future<Output = Result<(), Error>> + Send>;

/// Sends a request, and records its method, host and result.
pub(crate) async fn run(
    call: &Arc<Call>,
    request: Request<WasiBody>,
    options: RequestOptions,
) -> Result<(Response<WasiBody>, Driver), Failure> {
    let method = request.method().clone();
    let target = Target::parse(request.uri()).ok_or(Error::HttpRequestUriInvalid)?;

    let span = start_span(call, &method, &target);
    let result =
        Exchange { call, target: &target, options, span: span.as_deref() }.run(request).await;
    if let Some(span) = span {
        span.end(match &result {
            Ok((response, _)) => OperationResult::Status(response.status().as_u16()),
            Err(failure) => OperationResult::Failed(failure.kind()),
        });
    }

    if let Err(refusal @ Failure::Refused(_)) = &result {
        call.report_refusal(call.client.explain(refusal, method.as_str(), &target));
    }
    if call.log.logs_requests() && call.may_log_request() {
        log(call, &method, &target, result.as_ref().map(|(response, _)| response));
    }
    result
}

/// Starts the request's span, if traces are on. The span omits the URL's path, which may contain a
/// secret or a part of the message.
fn start_span(call: &Call, method: &Method, target: &Target) -> Option<Box<dyn ChildSpan>> {
    let parent = call.trace.span.as_ref()?;
    let host = &call.log.redact(&target.host);
    parent.start_child(Operation::Request { method: method.as_str(), host, port: target.port })
}

fn log(
    call: &Call,
    method: &Method,
    target: &Target,
    result: Result<&Response<WasiBody>, &Failure>,
) {
    let outcome = match result {
        Ok(response) => response.status().as_u16().to_string(),
        Err(failure) => failure.to_string(),
    };
    let [method, host, outcome] =
        [method.as_str(), &target.host, &outcome].map(|text| call.log.redact(text));

    let (method, host) = shorten_names(&method, &host);
    call.log.log_request(LoggedRequest { method, host, outcome });
}

/// Logs a server that fails to answer a request. Most timeouts never show up as errors, because the
/// guest drops the request or its call ends first. So a `ServerWatch` also logs a timeout if it is
/// dropped after a long wait.
struct ServerWatch<'a> {
    call: &'a Call,
    target: &'a Target,
    waiting_since: Option<Instant>,
}

impl ServerWatch<'_> {
    fn finish(mut self, result: Result<StatusCode, &Failure>) {
        self.waiting_since = None;
        let failure = result.map_or_else(Failure::of_server, |status| {
            let has_failed = status.is_client_error() || status.is_server_error();
            has_failed.then_some(ServerFailure::Status(status.as_u16()))
        });
        if let Some(failure) = failure {
            self.report(failure);
        }
    }

    fn report(&self, failure: ServerFailure) {
        self.call.log.log_failure(&join_host_port(&self.target.host, self.target.port), failure);
    }
}

impl Drop for ServerWatch<'_> {
    fn drop(&mut self) {
        if self.waiting_since.is_some_and(|since| since.elapsed() >= MIN_TIMEOUT) {
            self.report(ServerFailure::Timeout);
        }
    }
}

struct Exchange<'a> {
    call: &'a Arc<Call>,
    target: &'a Target,
    options: RequestOptions,
    span: Option<&'a dyn ChildSpan>,
}

impl Exchange<'_> {
    async fn run(
        self,
        request: Request<WasiBody>,
    ) -> Result<(Response<WasiBody>, Driver), Failure> {
        let Self { call, target, .. } = self;
        if let Some(keys) = call.client.aws.as_ref().and_then(|aws| aws.answer(target, &request)) {
            return Ok(without_connection(keys.map(|body| count_bytes(&call.requests, body))));
        }
        if let Some(account) = &call.client.google
            && google::is_metadata_request(target, &request)
        {
            let uri = request.uri().clone();
            // Boxed so that it doesn't enlarge every request's future.
            let response = Box::pin(google::answer(&**account, uri)).await;
            return Ok(without_connection(response.map(|body| count_bytes(&call.requests, body))));
        }

        let rule = target.find_rule(&call.client.grant, request.method().as_str());
        let rule = rule.ok_or(Refusal::NoRule)?;

        // The permit is released when the response's headers arrive, not at the end of its body. A
        // guest may await all its responses before it reads any body, and would otherwise block
        // itself.
        let _pending = call.pending_requests.acquire().await;

        // Keep `source` until the response arrives, even if the whole body has been read from it.
        // The guest may still flush the stream to which it wrote the body.
        let (mut head, mut source) = request.into_parts();
        let body =
            RequestBody::read(&head.method, &mut head.headers, &mut source, &call.traffic).await?;
        if let Some((response, changes)) = receipt_handles::answer(&head.headers, body.start()) {
            call.message_requests.lock().add(changes);
            return Ok(without_connection(response.map(|body| count_bytes(&call.requests, body))));
        }
        if let Some(mock) = &call.client.mock {
            call.client.reserved.check_url(target, rule)?;
            self.add_trace(&mut head.headers);
            // Boxed so that it doesn't enlarge every request's future.
            let response = Box::pin(mock::send(&**mock, head, body)).await?;
            return Ok(without_connection(response));
        }
        self.prepare(&mut head)?;

        let permit = timeout_at(self.connect_deadline(), call.client.active_limit.acquire()).await;
        let permit = permit.ok().flatten().ok_or(Error::ConnectionLimitReached)?;
        // The connection drops the body when it has taken all of it. So this weak reference stays
        // alive only while the upload is unfinished.
        let unfinished_upload = body.progress().as_ref().map(Arc::downgrade);
        let server = ServerWatch { call, target, waiting_since: Some(Instant::now()) };
        let is_write = !head.method.is_safe();
        let sent = self.send(Request::from_parts(head, body), rule).await;
        server.finish(sent.as_ref().map(|(response, _)| response.status()));
        let (response, connection) = sent?;
        // Other redirects ask for the same request again, so their server has done nothing.
        let is_done = matches!(response.status(), StatusCode::FOUND | StatusCode::SEE_OTHER);
        if is_write && (response.status().is_success() || is_done) {
            call.log.log_write();
        }

        let (head, body) = response.into_parts();
        call.traffic.add_received(header_size(&head.headers));
        let (body, mut driver) =
            self.finish(body, connection, permit, pool::idle_timeout(&head.headers));
        if head.status.is_success()
            && let Some(progress) = unfinished_upload.and_then(|upload| upload.upgrade())
        {
            driver = finish_upload(driver, progress).await;
        }
        let body = ResponseBody::new(body, self.options.between_bytes_timeout, call.clone());
        Ok((Response::from_parts(head, body.boxed_unsync()), driver))
    }

    /// Sets the request's path and headers.
    fn prepare(&self, head: &mut Parts) -> Result<(), Error> {
        let path = head.uri.path_and_query().cloned();
        head.uri = Uri::from(path.unwrap_or_else(|| PathAndQuery::from_static("/")));
        let host = HeaderValue::try_from(self.target.host_header());
        head.headers.insert(HOST, host.map_err(|_| Error::HttpRequestUriInvalid)?);
        self.add_trace(&mut head.headers);

        // We send the body without waiting for `100 Continue`. A server that refuses the request
        // would assume that no body follows, and would read the body as the next request.
        head.headers.remove(EXPECT);

        self.call.traffic.add_request(&head.method);
        self.call.traffic.add_sent(header_size(&head.headers) + head.uri.path().len());
        Ok(())
    }

    fn add_trace(&self, headers: &mut HeaderMap) {
        self.call.trace.add_to(headers, self.span.map(ChildSpan::context));
    }

    /// Sends the request, on an idle connection if there is one. The server may close an idle
    /// connection at any moment. In that case, a request that is safe to repeat is sent again on a
    /// new connection.
    async fn send(
        &self,
        mut request: Request<RequestBody>,
        rule: &HttpRule,
    ) -> Result<(Response<Incoming>, HttpConnection), Failure> {
        let client = &self.call.client;
        if let Some(mut connection) = client.pool.take(self.target, rule) {
            let copy = copy_if_idempotent(&request);
            let mut error = match self.send_on(&mut connection, request).await? {
                Ok(response) => return Ok((response, connection)),
                Err(error) => error,
            };

            let unsent = error.take_message();
            let error = errors::from_request(&error.into_error());
            request = match (unsent, copy) {
                (Some(unsent), _) => unsent,
                (None, Some(copy)) if matches!(error, Error::ConnectionTerminated) => copy,
                (None, _) => return Err(error.into()),
            };
        }

        // Boxed so that the handshake doesn't enlarge every request's future.
        let connect =
            Box::pin(client.connector.connect(self.target, rule, self.connect_deadline()));
        let mut connection = connect.await?;
        let response = self.send_on(&mut connection, request).await?;
        let response = response.map_err(|error| errors::from_request(&error.into_error()))?;
        Ok((response, connection))
    }

    /// Sends the request on this connection. The outer error means a timeout or too many 1xx
    /// responses, which are never retried. The inner error is the connection's.
    async fn send_on(
        &self,
        connection: &mut HttpConnection,
        mut request: Request<RequestBody>,
    ) -> Result<Result<Response<Incoming>, SendError>, Error> {
        let flooded = watch_interim_responses(&mut request);
        let idle =
            wait_for_idle_timeout(self.options.first_byte_timeout, request.body().progress());
        tokio::select! {
            biased;
            () = flooded.cancelled() => Err(Error::HttpProtocolError),
            response = connection.send(request) => Ok(response),
            () = idle => Err(Error::ConnectionReadTimeout),
        }
    }

    /// Returns the source of the response's body, and the driver that receives it. The connection
    /// goes back to the pool when the bodies of the request and the response are complete.
    fn finish(
        &self,
        body: Incoming,
        mut connection: HttpConnection,
        permit: Permit,
        idle_timeout: Duration,
    ) -> (Source, Driver) {
        // A small body arrives together with its headers, so the connection may already be done.
        if connection.is_finished() {
            self.call.client.pool.put(connection, idle_timeout);
            return (Source::Complete(body), Box::new(ready(Ok(()))));
        }

        let call = self.call.clone();
        let (body, read_ahead) = Source::read_ahead(body);
        let driver = async move {
            let run = async {
                connection.finish().await;
                call.client.pool.put(connection, idle_timeout);
                drop(permit);
            };
            tokio::join!(run, read_ahead);
            Ok(())
        };
        (body, Box::new(driver))
    }

    fn connect_deadline(&self) -> Instant {
        let end =
            self.options.connect_timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        end.map_or(self.call.deadline, |end| end.min(self.call.deadline))
    }
}

/// Waits until the upload has finished or stalled, after a successful response has arrived early.
/// Otherwise the guest would drop the request when it sees the status, and the server would never
/// get the rest of the body.
async fn finish_upload(driver: Driver, progress: Progress) -> Driver {
    let mut driver = Box::into_pin(driver);
    tokio::select! {
        result = &mut driver => Box::new(ready(result)),
        () = wait_for_idle_timeout(Some(MAX_UPLOAD_PAUSE), Some(progress)) => Box::new(driver),
    }
}

/// Wraps a response that didn't come from a server, such as a mock's, so that it looks like any
/// other.
fn without_connection(mut response: Response<Bytes>) -> (Response<WasiBody>, Driver) {
    let length = response.body().len();
    response.headers_mut().entry(CONTENT_LENGTH).or_insert(length.into());
    let response = response.map(|body| Full::new(body).map_err(Error::from).boxed_unsync());
    (response, Box::new(ready(Ok(()))))
}

/// Returns a token that is cancelled when the server has sent too many 1xx responses.
fn watch_interim_responses(request: &mut Request<RequestBody>) -> CancellationToken {
    let flooded = CancellationToken::new();
    let (token, count) = (flooded.clone(), AtomicUsize::new(0));
    hyper::ext::on_informational(request, move |_| {
        if count.fetch_add(1, Ordering::Relaxed) == MAX_INTERIM_RESPONSES {
            token.cancel();
        }
    });
    flooded
}

fn copy_if_idempotent(request: &Request<RequestBody>) -> Option<Request<RequestBody>> {
    if !request.method().is_idempotent() {
        return None;
    }

    let mut copy = Request::new(request.body().try_clone()?);
    *copy.method_mut() = request.method().clone();
    *copy.uri_mut() = request.uri().clone();
    *copy.headers_mut() = request.headers().clone();
    Some(copy)
}

/// Returns when the request has made no progress for `timeout`. So a long upload doesn't time out
/// as long as it keeps sending.
async fn wait_for_idle_timeout(timeout: Option<Duration>, progress: Option<Progress>) {
    let Some(timeout) = timeout else { return pending().await };
    let mut remaining = timeout;
    while !remaining.is_zero() {
        sleep(remaining).await;
        let silence = progress.as_ref().map_or(timeout, |progress| progress.lock().elapsed());
        remaining = timeout.saturating_sub(silence);
    }
}
