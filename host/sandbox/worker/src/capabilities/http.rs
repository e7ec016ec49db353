//! Outgoing HTTP: `wasi:http`, `pumphouse:requests` and `fetch`. `pumphouse_outbound` does the
//! work.

use pumphouse_outbound::{CallTrace, FetchRequest, FetchResponse, HttpGuest, HttpState};
use wasmtime::component::{HasSelf, ResourceTable};
use wasmtime_wasi_http::{WasiHttpCtxView, WasiHttpView};

use super::{Capability, Versions, WIT_VERSION};
use crate::guest::bindings::pumphouse::handler::http;
use crate::guest::{Guest, check_request_memory};

pub(super) const WASI: Capability = Capability {
    names: &["wasi:http"],
    versions: Versions::Wasi,
    grant: Some("http"),
    link: pumphouse_outbound::add_to_linker,
};

pub(super) const REQUESTS: Capability = Capability {
    names: &["pumphouse:requests/client"],
    versions: Versions::Release("1.0.0"),
    grant: Some("http"),
    link: pumphouse_outbound::add_requests_to_linker,
};

pub(super) const FETCH: Capability = Capability {
    names: &["pumphouse:handler/http"],
    versions: Versions::Release(WIT_VERSION),
    grant: Some("http"),
    link: |linker| http::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

/// The interfaces of `wasi:http` that receive requests. Only web servers offer them, so the host
/// refuses a component that imports one.
pub(super) const SERVER_INTERFACES: [&str; 2] = ["wasi:http/incoming-handler", "wasi:http/handler"];

impl WasiHttpView for Guest {
    fn http(&mut self) -> WasiHttpCtxView<'_> {
        let (state, table) = self.begin_host_call();
        state.view(table)
    }
}

impl HttpGuest for Guest {
    fn begin_host_call(&mut self) -> (&mut HttpState, &mut ResourceTable) {
        self.count_host_call().http_state()
    }

    fn check_request_memory(&self) -> wasmtime::Result<()> {
        check_request_memory(&self.requests, &self.tcp, &self.limiter.memory)?;
        self.limiter.interrupt_above_allowance();
        Ok(())
    }
}

impl http::Host for Guest {
    async fn fetch(
        &mut self,
        request: http::Request,
    ) -> wasmtime::Result<Result<http::Response, String>> {
        let http::Request { method, url, headers, body } = request;
        let max_memory = self.limiter.memory.max_response_bytes();
        let (state, _) = self.http_state();
        let response = state.fetch(FetchRequest { method, url, headers, body }, max_memory).await;
        Ok(response.map(|FetchResponse { status, headers, body }| http::Response {
            status,
            headers,
            body,
        }))
    }
}

impl Guest {
    /// Returns the call's HTTP state, which is created at its first request. Also returns the
    /// resource table, because `wasi:http` needs to borrow both together.
    fn http_state(&mut self) -> (&mut HttpState, &mut ResourceTable) {
        let Self { http, table, log, requests, batch, deadline, .. } = self;
        let state = http.get_or_insert_with(|| {
            let client = log.services.http.clone();
            // A request continues the trace of the call's message. The messages of a batch may
            // belong to different traces, so a batch uses an empty message, which has none.
            let message = batch.only().map(|only| only.message.clone()).unwrap_or_default();
            let trace = CallTrace::new(&message, batch.first().effects.span.clone());
            let (requests, log) = (requests.clone(), log.clone());
            Box::new(HttpState::new(client, requests, trace, *deadline, batch.size(), log))
        });
        (state, table)
    }
}
