//! Connects `wasi:http` with the settings and limits of one call.

use std::sync::Arc;
use std::time::Instant;

use http::{Request, Response};
use pumphouse_contract::Message;
use tracing::{Instrument as _, Span};
use wasmtime::StoreContextMut;
use wasmtime::component::{Linker, Resource, ResourceTable};
use wasmtime_wasi_http::p2::bindings::http::types::ErrorCode;
use wasmtime_wasi_http::{
    Error, RequestOptions, WasiBody, WasiHttpCtx, WasiHttpCtxView, WasiHttpHooks, WasiHttpView,
};

use crate::call::Call;
use crate::client::HttpClient;
use crate::errors::{self, Failure};
use crate::exchange::{self, Driver};
use crate::fetch::{self, FetchRequest, FetchResponse};
use crate::unsent;

/// Maximum size of the headers in one resource, and of the part of a body that waits to be sent. A
/// guest can hold about a thousand of each.
const MAX_FIELD_BYTES: usize = errors::MAX_HEADER_BYTES;
const BODY_CHUNK: usize = 64 * 1024;

/// The interface, with the library's version.
const TYPES: &str = "wasi:http/types@0.2.12";

/// The state of outgoing HTTP in one call. Dropping it ends the call's requests, even if the guest
/// still has their handles.
pub struct HttpState {
    ctx: WasiHttpCtx,
    hooks: Hooks,
}

impl HttpState {
    /// Requests carry the message's trace context, and are logged in `span`. `deadline` is the
    /// call's. If a request isn't allowed, `on_denied` gets a text that says what to change.
    /// `redact` removes secrets from a text for the log.
    pub fn new(
        client: Arc<HttpClient>,
        message: &Message,
        span: Span,
        deadline: Instant,
        on_denied: impl Fn(&str) + Send + Sync + 'static,
        redact: impl Fn(&str) -> String + Send + Sync + 'static,
    ) -> Self {
        let mut ctx = WasiHttpCtx::new();
        ctx.set_field_size_limit(MAX_FIELD_BYTES);
        let call =
            Call::new(client, message, deadline.into(), Box::new(on_denied), Box::new(redact));
        Self { ctx, hooks: Hooks { call: Arc::new(call), span } }
    }

    /// Returns the view that the functions of `wasi:http` work on.
    pub fn view<'a>(&'a mut self, table: &'a mut ResourceTable) -> WasiHttpCtxView<'a> {
        WasiHttpCtxView { ctx: &mut self.ctx, table, hooks: &mut self.hooks }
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
        let Hooks { call, span } = &self.hooks;
        fetch::fetch(call, request, max_memory).instrument(span.clone()).await
    }

    /// The bytes that this call's requests have sent.
    pub fn bytes_sent(&self) -> u64 {
        self.hooks.call.traffic.sent()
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
        self.hooks.call.ended.cancel();
    }
}

struct Hooks {
    call: Arc<Call>,
    span: Span,
}

type SendResult = Result<(Response<WasiBody>, Driver), Error>;

impl WasiHttpHooks for Hooks {
    fn send_request(
        &mut self,
        request: Request<WasiBody>,
        options: Option<RequestOptions>,
        _response_read: Box<dyn Future<Output = Result<(), Error>> + Send>,
    ) -> Box<dyn Future<Output = SendResult> + Send> {
        let call = self.call.clone();
        let send = async move {
            let result = exchange::run(&call, request, options.unwrap_or_default()).await;
            result.map_err(Failure::into_error)
        };
        Box::new(send.instrument(self.span.clone()))
    }

    fn p2_outgoing_body_chunk_size(&mut self) -> usize {
        BODY_CHUNK
    }

    fn p3_outgoing_body_chunk_size(&mut self) -> usize {
        BODY_CHUNK
    }
}

/// Links outgoing HTTP. This includes the types for incoming requests, but the host never sends a
/// guest any.
pub fn add_to_linker<T: WasiHttpView + 'static>(linker: &mut Linker<T>) -> wasmtime::Result<()> {
    wasmtime_wasi_http::p2::add_only_http_to_linker_async(linker)?;
    linker.allow_shadowing(true);
    let mut types = linker.instance(TYPES)?;
    types.func_wrap("http-error-code", error_code)?;
    unsent::add_limits(&mut types)?;
    linker.allow_shadowing(false);
    Ok(())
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
