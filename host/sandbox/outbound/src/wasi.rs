//! Implements `wasi:http` for a guest, with the settings and limits of its current call. The crate
//! `wasmtime-wasi-http`, called "the library" below, provides the interface's types. This module
//! sends the requests, and replaces a few of the library's functions.

use std::sync::Arc;
use std::time::Instant;

use http::{Request, Response};
use tokio::sync::oneshot;
use wasmtime::StoreContextMut;
use wasmtime::component::{Linker, Resource, ResourceTable};
use wasmtime_wasi_http::p2::bindings::http::outgoing_handler::Host as _;
use wasmtime_wasi_http::p2::bindings::http::types::{
    ErrorCode, FutureIncomingResponse, OutgoingRequest,
};
use wasmtime_wasi_http::{
    Error, RequestOptions, WasiBody, WasiHttpCtx, WasiHttpCtxView, WasiHttpHooks, WasiHttpView,
};

use crate::call::Call;
use crate::client::HttpClient;
use crate::errors;
use crate::exchange::{self, Driver};
use crate::fetch::{self, FetchRequest, FetchResponse};
use crate::log::RequestLog;
use crate::memory::{self, BODY_CHUNK};
use crate::open_requests::{MemoryGuard, OpenRequests};
use crate::receipt_handles::MessageRequests;
use crate::trace::CallTrace;
use crate::unsent;

/// The headers, requests and responses to which the guest has handles use our memory. We count that
/// memory again after this many calls to `wasi:http`. The library has no hook that would report
/// each new handle.
const CALLS_BETWEEN_COUNTS: u64 = 32;

/// The interfaces in which we replace functions. Their version must be the one that the library
/// implements.
const TYPES: &str = "wasi:http/types@0.2.12";
const OUTGOING_HANDLER: &str = "wasi:http/outgoing-handler@0.2.12";

/// Gives the HTTP functions access to an instance's state. The data in its Wasmtime store
/// implements this.
pub trait HttpGuest: WasiHttpView + Send + 'static {
    /// Counts a host call, and returns the call's HTTP state and the guest's handles.
    fn begin_host_call(&mut self) -> (&mut HttpState, &mut ResourceTable);

    /// Checks the guest's memory limit. Runs after each new request, because a guest can start many
    /// before it yields.
    ///
    /// # Errors
    /// [`OpenRequests::memory`] exceeds the guest's limit.
    fn check_request_memory(&self) -> wasmtime::Result<()>;
}

/// The state of outgoing HTTP in one call. Dropping it ends the call's requests, even if the guest
/// still has their handles.
pub struct HttpState {
    ctx: WasiHttpCtx,
    hooks: Hooks,
    host_calls: u64,
}

impl HttpState {
    /// Requests belong to `trace`, and are reported to `log`. `deadline` and the number of
    /// `messages` are the call's.
    pub fn new(
        client: Arc<HttpClient>,
        requests: Arc<OpenRequests>,
        trace: CallTrace,
        deadline: Instant,
        messages: usize,
        log: Arc<dyn RequestLog>,
    ) -> Self {
        let mut ctx = WasiHttpCtx::new();
        ctx.set_field_size_limit(errors::MAX_HEADER_BYTES);
        let call = Call::new(client, requests, trace, deadline.into(), messages, log);
        Self { ctx, hooks: Hooks { call: Arc::new(call) }, host_calls: 0 }
    }

    /// Returns the view that the functions of `wasi:http` work on.
    pub fn view<'a>(&'a mut self, table: &'a mut ResourceTable) -> WasiHttpCtxView<'a> {
        self.host_calls += 1;
        if self.host_calls.is_multiple_of(CALLS_BETWEEN_COUNTS) {
            self.hooks.call.requests.count_handles(table);
        }
        WasiHttpCtxView { ctx: &mut self.ctx, table, hooks: &mut self.hooks }
    }

    pub(crate) fn call(&self) -> &Arc<Call> {
        &self.hooks.call
    }

    /// Sends a request and reads the whole response, whose body must fit into `max_memory` bytes.
    /// With gzip, the packed and the unpacked body count together.
    ///
    /// # Errors
    /// There is no complete response. The text tells the handler's author why.
    pub async fn fetch(
        &self,
        request: FetchRequest,
        max_memory: u64,
    ) -> Result<FetchResponse, String> {
        fetch::fetch(&self.hooks.call, request, max_memory).await
    }

    /// How many requests this call has begun to send.
    pub fn requests(&self) -> u64 {
        self.hooks.call.traffic.requests()
    }

    /// Whether one of those requests may have changed something, as a POST does.
    pub fn has_written(&self) -> bool {
        self.hooks.call.traffic.has_write()
    }

    /// The bytes that this call's requests have sent.
    pub fn bytes_sent(&self) -> u64 {
        self.hooks.call.traffic.sent()
    }

    /// What the call has asked SQS to do with its own messages.
    pub fn take_message_requests(&self) -> MessageRequests {
        std::mem::take(&mut self.hooks.call.message_requests.lock())
    }

    /// The bytes that this call's requests have received.
    pub fn bytes_received(&self) -> u64 {
        self.hooks.call.traffic.received()
    }

    /// Explains the last request of this call that wasn't allowed. `wasi:http` gives the guest only
    /// a code.
    pub fn last_refusal(&self) -> Option<String> {
        self.hooks.call.last_refusal()
    }
}

impl Drop for HttpState {
    fn drop(&mut self) {
        self.hooks.call.requests.end_all();
    }
}

struct Hooks {
    call: Arc<Call>,
}

pub(crate) type SendResult = Result<(Response<WasiBody>, Driver), Error>;

impl WasiHttpHooks for Hooks {
    /// Starts the request within the guest's call. The returned futures only wait for the result,
    /// because the library runs them in separate tasks, whose processor time isn't charged to the
    /// guest.
    fn send_request(
        &mut self,
        request: Request<WasiBody>,
        options: Option<RequestOptions>,
        _response_read: Box<dyn Future<Output = Result<(), Error>> + Send>,
    ) -> Box<dyn Future<Output = SendResult> + Send> {
        let response = start_request(&self.call, request, options.unwrap_or_default());
        Box::new(async { response.await.unwrap_or(Err(Error::ConnectionTerminated)) })
    }

    fn p2_outgoing_body_chunk_size(&mut self) -> usize {
        BODY_CHUNK
    }
}

/// Starts a request within the call, and returns the receiver for its response. Dropping the
/// receiver aborts the request. So does dropping the `Driver` that arrives with the response.
pub(crate) fn start_request(
    call: &Arc<Call>,
    request: Request<WasiBody>,
    options: RequestOptions,
) -> oneshot::Receiver<SendResult> {
    let memory = MemoryGuard::new(&call.requests, memory::of_request(&request));
    let (respond, response) = oneshot::channel();
    call.requests.start(Box::pin(send(call.clone(), request, options, respond, memory)));
    response
}

/// Runs a request until its response is complete, or until the guest drops its handles.
async fn send(
    call: Arc<Call>,
    request: Request<WasiBody>,
    options: RequestOptions,
    mut respond: oneshot::Sender<SendResult>,
    _memory: MemoryGuard,
) {
    let result = tokio::select! {
        biased;
        () = respond.closed() => return,
        result = exchange::run(&call, request, options) => result,
    };
    let (response, driver) = match result {
        Ok(parts) => parts,
        Err(failure) => return drop(respond.send(Err(failure.into_error()))),
    };

    let (mut finish, finished) = oneshot::channel();
    let finished: Driver = Box::new(async { finished.await.unwrap_or(Ok(())) });
    drop(respond.send(Ok((response, finished))));
    tokio::select! {
        biased;
        () = finish.closed() => {}
        result = Box::into_pin(driver) => drop(finish.send(result)),
    }
}

/// Links outgoing HTTP. This includes the types for incoming requests, but the host never sends a
/// guest any.
pub fn add_to_linker<T: HttpGuest>(linker: &mut Linker<T>) -> wasmtime::Result<()> {
    wasmtime_wasi_http::p2::add_only_http_to_linker_async(linker)?;
    linker.allow_shadowing(true);
    let mut types = linker.instance(TYPES)?;
    types.func_wrap("http-error-code", error_code)?;
    unsent::add_limits(&mut types)?;
    linker.instance(OUTGOING_HANDLER)?.func_wrap("handle", handle)?;
    linker.allow_shadowing(false);
    Ok(())
}

/// Replaces the library's function, which takes the options from the guest but never frees them.
fn handle<T: HttpGuest>(
    mut store: StoreContextMut<'_, T>,
    (request, options): (Resource<OutgoingRequest>, Option<Resource<RequestOptions>>),
) -> wasmtime::Result<(Result<Resource<FutureIncomingResponse>, ErrorCode>,)> {
    let mut view = store.data_mut().http();
    let borrowed = options.as_ref().map(|options| Resource::new_borrow(options.rep()));
    let result = view.handle(request, borrowed);
    if let Some(options) = options {
        view.table.delete(options)?;
    }
    store.data().check_request_memory()?;

    match result {
        Ok(response) => Ok((Ok(response),)),
        Err(error) => Ok((Err(error.downcast()?),)),
    }
}

type IoError = wasmtime_wasi::p2::bindings::io::error::Error;

/// Replaces the library's function, which doesn't know the errors of a response's body.
fn error_code<T: WasiHttpView>(
    mut store: StoreContextMut<'_, T>,
    (error,): (Resource<IoError>,),
) -> wasmtime::Result<(Option<ErrorCode>,)> {
    let view = store.data_mut().http();
    let error = view.table.get(&error)?;
    let body_error = error.downcast_ref::<Error>().and_then(errors::to_code);
    Ok((body_error.or_else(|| error.downcast_ref::<ErrorCode>().cloned()),))
}
