//! Implements `pumphouse:requests`, an interface for outgoing HTTP that needs fewer host calls than
//! `wasi:http`. `start` begins a request, and returns a pollable: a handle on which the guest can
//! wait. `finish` takes that pollable, and returns the response.

mod download;
mod headers;
mod request;

use std::time::Duration;

use futures_util::future::{MaybeDone, maybe_done};
use tokio::sync::oneshot;
use wasmtime::StoreContextMut;
use wasmtime::component::{ComponentType, Linker, Lower, Resource, ResourceTable};
use wasmtime_wasi::p2::{DynInputStream, DynPollable, Pollable, subscribe};
use wasmtime_wasi_http::p2::bindings::http::types::{self, ErrorCode, FutureIncomingResponse};
use wasmtime_wasi_http::{Error, RequestOptions, WasiHttpCtxView};

use crate::wasi::{HttpGuest, SendResult, start_request};
use download::Download;
use request::Content;

const INTERFACE: &str = "pumphouse:requests/client@1.0.0";

/// Maximum size of a request's body, which the guest passes in one piece. A larger body must be
/// streamed through `wasi:http`.
const MAX_BODY_BYTES: usize = 64 * 1024;

/// Links `pumphouse:requests`. Its handles are those of `wasi:io`.
pub fn add_requests_to_linker<T: HttpGuest>(linker: &mut Linker<T>) -> wasmtime::Result<()> {
    let mut client = linker.instance(INTERFACE)?;
    client.func_wrap("start", start::<T>)?;
    client.func_wrap_async(
        "finish",
        |mut store: StoreContextMut<'_, T>, (pollable,): (Resource<DynPollable>,)| {
            Box::new(async move { finish(store.data_mut(), pollable).await.map(|it| (it,)) })
        },
    )
}

#[derive(ComponentType, Lower)]
#[component(record)]
struct GuestResponse {
    status: u16,
    headers: String,
    body: Vec<u8>,
    rest: Option<Resource<DynInputStream>>,
}

/// A request in the guest's resource table. The request's pollable owns this entry, so both are
/// always deleted together.
struct StartedRequest {
    /// `None` until the pollable exists.
    indexes: Option<Indexes>,
    /// Dropping the receiver aborts the request.
    response: MaybeDone<oneshot::Receiver<SendResult>>,
}

/// Positions in the guest's table.
#[derive(Clone, Copy)]
struct Indexes {
    request: u32,
    pollable: u32,
}

#[wasmtime_wasi::async_trait]
impl Pollable for StartedRequest {
    async fn ready(&mut self) {
        (&mut self.response).await;
    }
}

impl StartedRequest {
    fn insert(self, table: &mut ResourceTable) -> wasmtime::Result<Resource<DynPollable>> {
        let entry = table.push(self)?;
        let request = entry.rep();
        let pollable = subscribe(table, entry)?;

        let entry = table.get_mut(&Resource::<Self>::new_borrow(request))?;
        entry.indexes = Some(Indexes { request, pollable: pollable.rep() });
        Ok(pollable)
    }

    /// Removes a pollable and its request from the table, and returns the request. This has to
    /// search the table, because Wasmtime doesn't reveal which entry a pollable waits for.
    fn remove(
        table: &mut ResourceTable,
        pollable: Resource<DynPollable>,
    ) -> wasmtime::Result<Self> {
        let indexes = table
            .iter_mut()
            .filter_map(|entry| entry.downcast_ref::<Self>()?.indexes)
            .find(|indexes| indexes.pollable == pollable.rep());
        let Some(indexes) = indexes else {
            wasmtime::bail!("the pollable doesn't belong to an HTTP request");
        };

        table.delete(pollable)?;
        Ok(table.delete(Resource::<Self>::new_own(indexes.request))?)
    }

    async fn wait(mut self) -> SendResult {
        (&mut self.response).await;
        match self.response {
            MaybeDone::Done(Ok(result)) => result,
            // The request was started in an earlier call, and was aborted when that call ended.
            _ => Err(Error::ConnectionTerminated),
        }
    }
}

type StartParameters = (String, String, String, Content, u32, u32);

fn start<T: HttpGuest>(
    mut store: StoreContextMut<'_, T>,
    (method, url, headers, content, connect_timeout, first_byte_timeout): StartParameters,
) -> wasmtime::Result<(Resource<DynPollable>,)> {
    let body = content.into_bytes();
    if body.as_ref().is_some_and(|body| body.len() > MAX_BODY_BYTES) {
        wasmtime::bail!("the body is larger than {}KiB; use `wasi:http`", MAX_BODY_BYTES / 1024);
    }

    let options = RequestOptions {
        connect_timeout: to_timeout(connect_timeout),
        first_byte_timeout: to_timeout(first_byte_timeout),
        between_bytes_timeout: None,
    };

    let guest = store.data_mut();
    let (state, table) = guest.begin_host_call();
    let response = match request::parse(&method, &url, &headers, body) {
        Ok(request) => maybe_done(start_request(state.call(), request, options)),
        Err(error) => MaybeDone::Done(Ok(Err(error))),
    };
    let pollable = StartedRequest { indexes: None, response }.insert(table)?;

    guest.check_request_memory()?;
    Ok((pollable,))
}

fn to_timeout(millis: u32) -> Option<Duration> {
    if millis == 0 { None } else { Some(Duration::from_millis(millis.into())) }
}

async fn finish<T: HttpGuest>(
    guest: &mut T,
    pollable: Resource<DynPollable>,
) -> wasmtime::Result<Result<GuestResponse, ErrorCode>> {
    let (state, table) = guest.begin_host_call();
    let request = StartedRequest::remove(table, pollable)?;
    let (response, driver) = match request.wait().await {
        Ok(parts) => parts,
        Err(error) => return Ok(Err(to_code(state.view(table), error)?)),
    };

    let (head, body) = response.into_parts();
    let mut download = Download::new(body, driver);
    let requests = &state.call().requests;
    let body = download.read_arrived(requests).await;
    let rest = match download.into_stream() {
        Some(stream) => Some(table.push(stream)?),
        None => None,
    };

    let headers = headers::format(&head.headers);
    Ok(Ok(GuestResponse { status: head.status.as_u16(), headers, body, rest }))
}

/// Converts an error to its code in `wasi:http`. The conversion in `wasmtime-wasi-http` is private,
/// so this wraps the error in a failed response, and asks that crate for the response's result.
fn to_code(mut view: WasiHttpCtxView<'_>, error: Error) -> wasmtime::Result<ErrorCode> {
    let failed = view.table.push(FutureIncomingResponse::Ready(Err(error)))?;
    let borrowed = Resource::new_borrow(failed.rep());
    let result = types::HostFutureIncomingResponse::get(&mut view, borrowed)?;
    view.table.delete(failed)?;

    match result {
        Some(Ok(Err(code))) => Ok(code),
        _ => Ok(ErrorCode::InternalError(None)),
    }
}
