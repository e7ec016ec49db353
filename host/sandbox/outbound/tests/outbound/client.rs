//! Test helpers that send requests in the way that Wasmtime does for a handler that uses
//! `wasi:http`.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::Request;
use http_body::{Body, Frame};
use http_body_util::{BodyExt as _, Full};
use pumphouse_outbound::{CallTrace, FetchRequest, HttpClient, HttpState, OpenRequests};
use pumphouse_protocol::network::{HttpGrant, HttpRule};
use tokio::sync::{Notify, mpsc};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;
use wasmtime::component::ResourceTable;
use wasmtime_wasi_http::{Error, RequestOptions, WasiBody};

use crate::host::Host;
use crate::server::Server;

const MINUTE: Duration = Duration::from_secs(60);

/// Allows all methods on public addresses.
pub(crate) fn public(origin: &str) -> HttpRule {
    let methods = HttpRule::ALL_METHODS.map(str::to_owned).to_vec();
    HttpRule { methods, ..HttpRule::parse(origin).unwrap() }
}

pub(crate) fn private(origin: &str) -> HttpRule {
    HttpRule { private: true, ..public(origin) }
}

/// One version of a handler.
pub(crate) struct Handler(pub(crate) Arc<HttpClient>);

impl Handler {
    pub(crate) fn new(host: &Host, name: &str, rules: &[HttpRule]) -> Self {
        let grant = HttpGrant { rules: rules.to_vec() };
        Self(Arc::new(host.create_client(name, &grant)))
    }

    pub(crate) fn of(server: &Server) -> Self {
        Self::new(&Host::default(), "acme/orders", &[private(&server.url(""))])
    }

    pub(crate) fn call(&self) -> Call {
        let (requests, started) = (Arc::new(OpenRequests::default()), Arc::new(Notify::new()));
        let runner = tokio::spawn(run_requests(requests.clone(), started.clone()));

        let (client, trace) = (self.0.clone(), CallTrace::default());
        let state =
            HttpState::new(client, requests, trace, Instant::now() + MINUTE, 1, Arc::new(()));
        Call { state, started, _runner: AbortOnDropHandle::new(runner) }
    }

    /// Sends a request in a separate call. Returns the response's body, or the error's name.
    pub(crate) async fn send(&self, request: Request<WasiBody>) -> String {
        let mut call = self.call();
        text(call.start(request).await.unwrap()).await
    }

    pub(crate) async fn get(&self, url: &str) -> String {
        self.send(request("GET", url, "")).await
    }

    /// Returns the error of `fetch`.
    pub(crate) async fn explain(&self, method: &str, url: &str) -> String {
        self.call().state.fetch(fetch_request(method, url), 1_000).await.err().unwrap()
    }
}

/// Polls a call's requests, as the sandbox does during a real call. `started` announces a new
/// request, which has no waker yet.
async fn run_requests(requests: Arc<OpenRequests>, started: Arc<Notify>) {
    loop {
        let mut started = pin!(started.notified());
        let run = poll_fn(|cx| {
            requests.poll(cx);
            started.as_mut().poll(cx)
        });
        run.await;
    }
}

pub(crate) struct Call {
    pub(crate) state: HttpState,
    started: Arc<Notify>,
    _runner: AbortOnDropHandle<()>,
}

type PendingResponse = AbortOnDropHandle<Result<Response, Error>>;

impl Call {
    pub(crate) fn start(&mut self, request: Request<WasiBody>) -> PendingResponse {
        self.start_with(request, RequestOptions::default())
    }

    pub(crate) fn start_with(
        &mut self,
        request: Request<WasiBody>,
        options: RequestOptions,
    ) -> PendingResponse {
        let mut table = ResourceTable::new();
        let hooks = self.state.view(&mut table).hooks;
        let response = hooks.send_request(request, Some(options), Box::new(async { Ok(()) }));
        self.started.notify_one();

        AbortOnDropHandle::new(tokio::spawn(async move {
            let (response, driver) = timeout(MINUTE, Box::into_pin(response)).await.unwrap()?;
            let _driver = AbortOnDropHandle::new(tokio::spawn(Box::into_pin(driver)));
            Ok(Response { body: response.into_body(), _driver })
        }))
    }
}

pub(crate) struct Response {
    pub(crate) body: WasiBody,
    _driver: AbortOnDropHandle<Result<(), Error>>,
}

/// Returns the response's body, or the error's name.
pub(crate) async fn text(response: Result<Response, Error>) -> String {
    let read = async { (&mut response?.body).collect().await };
    match timeout(MINUTE, read).await.unwrap() {
        Ok(body) => String::from_utf8_lossy(&body.to_bytes()).into_owned(),
        Err(error) => format!("{error:?}"),
    }
}

pub(crate) fn request(method: &str, url: &str, body: &'static str) -> Request<WasiBody> {
    let mut request = Request::builder().method(method).uri(url);
    if !body.is_empty() {
        request = request.header("content-length", body.len());
    }
    request.body(Full::new(body.into()).map_err(Error::from).boxed_unsync()).unwrap()
}

pub(crate) fn fetch_request(method: &str, url: &str) -> FetchRequest {
    FetchRequest { method: method.into(), url: url.into(), headers: Vec::new(), body: Vec::new() }
}

/// A `PUT` whose body ends when the sender is dropped.
pub(crate) fn upload(url: &str, length: Option<u64>) -> (Request<WasiBody>, mpsc::Sender<Bytes>) {
    let (sender, receiver) = mpsc::channel(2);
    let mut request = Request::put(url);
    if let Some(length) = length {
        request = request.header("content-length", length);
    }
    (request.body(Channel(receiver).boxed_unsync()).unwrap(), sender)
}

struct Channel(mpsc::Receiver<Bytes>);

impl Body for Channel {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        self.0.poll_recv(cx).map(|data| data.map(Frame::data).map(Ok))
    }
}
