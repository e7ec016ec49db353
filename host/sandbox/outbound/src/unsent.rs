//! Limits the memory of a `wasi:http` request that a guest is still building. Limits the length of
//! its method and authority, and refuses trailers. `wasmtime-wasi-http` already limits the scheme,
//! path and headers.

use wasmtime::StoreContextMut;
use wasmtime::component::{LinkerInstance, Resource};
use wasmtime_wasi_http::WasiHttpView;
use wasmtime_wasi_http::p2::bindings::http::types::{
    ErrorCode, Fields, HostOutgoingRequest as _, Method, OutgoingBody, OutgoingRequest,
};

/// Maximum length of a method or an authority. No real one comes close.
pub(crate) const MAX_NAME_BYTES: usize = 1024;

type Request = Resource<OutgoingRequest>;
type SetResult = wasmtime::Result<(Result<(), ()>,)>;

/// Replaces functions of `wasmtime-wasi-http`, so the linker must allow shadowing.
pub(crate) fn add_limits<T: WasiHttpView + 'static>(
    types: &mut LinkerInstance<'_, T>,
) -> wasmtime::Result<()> {
    types.func_wrap("[method]outgoing-request.set-method", set_method)?;
    types.func_wrap("[method]outgoing-request.set-authority", set_authority)?;
    types.func_wrap("[static]outgoing-body.finish", finish_body)
}

fn set_method<T: WasiHttpView>(
    mut store: StoreContextMut<'_, T>,
    (request, method): (Request, Method),
) -> SetResult {
    if matches!(&method, Method::Other(name) if name.len() > MAX_NAME_BYTES) {
        return Ok((Err(()),));
    }
    Ok((store.data_mut().http().set_method(request, method)?,))
}

fn set_authority<T: WasiHttpView>(
    mut store: StoreContextMut<'_, T>,
    (request, authority): (Request, Option<String>),
) -> SetResult {
    if authority.as_ref().is_some_and(|authority| authority.len() > MAX_NAME_BYTES) {
        return Ok((Err(()),));
    }
    Ok((store.data_mut().http().set_authority(request, authority)?,))
}

/// Ends a body. If the guest passes trailers, this aborts the body and returns an error. Trailers
/// would wait in the host's memory, and only some requests could send them anyway.
fn finish_body<T: WasiHttpView>(
    mut store: StoreContextMut<'_, T>,
    (body, trailers): (Resource<OutgoingBody>, Option<Resource<Fields>>),
) -> wasmtime::Result<(Result<(), ErrorCode>,)> {
    let table = store.data_mut().http().table;
    let body = table.delete(body)?;
    let trailers = trailers.map(|trailers| table.delete(trailers)).transpose()?;

    if trailers.is_some_and(|trailers| !trailers.is_empty()) {
        body.abort();
        let problem = "a handler can't send trailers; send them as headers".to_owned();
        return Ok((Err(ErrorCode::InternalError(Some(problem))),));
    }
    Ok((body.finish(None),))
}
