//! Limits the requests that a guest is still building. They use the host's memory, and need no
//! grant. The library already limits a request's scheme, path and headers.

use wasmtime::StoreContextMut;
use wasmtime::component::{LinkerInstance, Resource, ResourceTableError};
use wasmtime_wasi_http::WasiHttpView;
use wasmtime_wasi_http::p2::bindings::http::types::{
    Fields, HostOutgoingRequest, Method, OutgoingRequest,
};

/// Clients send a request as soon as they have built it, or have the start of its body.
const MAX_UNSENT_REQUESTS: usize = 256;

/// Maximum length of a method or an authority. No real one comes close.
const MAX_NAME_BYTES: usize = 1024;

type Request = Resource<OutgoingRequest>;
type SetResult = wasmtime::Result<(Result<(), ()>,)>;

/// Replaces functions of the library, so the linker must allow shadowing.
pub(crate) fn add_limits<T: WasiHttpView + 'static>(
    types: &mut LinkerInstance<'_, T>,
) -> wasmtime::Result<()> {
    types.func_wrap("[constructor]outgoing-request", new_request)?;
    types.func_wrap("[method]outgoing-request.set-method", set_method)?;
    types.func_wrap("[method]outgoing-request.set-authority", set_authority)
}

fn new_request<T: WasiHttpView>(
    mut store: StoreContextMut<'_, T>,
    (headers,): (Resource<Fields>,),
) -> wasmtime::Result<(Request,)> {
    let mut view = store.data_mut().http();
    let unsent = view.table.iter_mut().filter(|entry| entry.is::<OutgoingRequest>());
    if unsent.count() >= MAX_UNSENT_REQUESTS {
        return Err(ResourceTableError::Full.into());
    }
    Ok((HostOutgoingRequest::new(&mut view, headers)?,))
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Instant;

    use pumphouse_contract::Message;
    use tracing::Span;
    use wasmtime::component::ResourceTable;
    use wasmtime::{AsContextMut as _, Engine, Store};
    use wasmtime_wasi_http::WasiHttpCtxView;
    use wasmtime_wasi_http::p2::bindings::http::types::HostFields;

    use super::*;
    use crate::{HttpClients, HttpGrant, HttpState};

    struct Guest(HttpState, ResourceTable);

    impl WasiHttpView for Guest {
        fn http(&mut self) -> WasiHttpCtxView<'_> {
            self.0.view(&mut self.1)
        }
    }

    fn create(store: &mut Store<Guest>) -> wasmtime::Result<Request> {
        let headers = HostFields::new(&mut store.data_mut().http())?;
        Ok(new_request(store.as_context_mut(), (headers,))?.0)
    }

    #[tokio::test]
    async fn the_number_of_unsent_requests_is_limited() {
        let client = Arc::new(HttpClients::default().create("a/b", &HttpGrant::default()).unwrap());
        let (message, now) = (Message::default(), Instant::now());
        let state = HttpState::new(client, &message, Span::none(), now, |_| {}, str::to_owned);
        let mut store = Store::new(&Engine::default(), Guest(state, ResourceTable::new()));

        let mut requests: Vec<_> =
            (0..MAX_UNSENT_REQUESTS).map(|_| create(&mut store).unwrap()).collect();
        assert!(create(&mut store).unwrap_err().is::<ResourceTableError>());

        store.data_mut().1.delete(requests.pop().unwrap()).unwrap();
        assert!(create(&mut store).is_ok());
    }
}
