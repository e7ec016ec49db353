//! Runs a guest in one task with its HTTP requests and TCP connections. So the call's limits on
//! time and memory apply to those too.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;

use pumphouse_outbound::OpenRequests;
use pumphouse_outbound::tcp::TcpConnections;
use tokio::task::coop;

use crate::memory::InstanceMemory;

/// This much memory for requests doesn't count towards `limits.memory`. A linear memory never
/// shrinks, so without this, an instance that has once reached its limit could never send a request
/// again.
pub(super) const UNCOUNTED_REQUEST_BYTES: u64 = 4 * 1024 * 1024;

/// A guest's requests and responses don't fit into the rest of its memory limit.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the open HTTP requests, responses and TCP connections need too much memory")]
pub(crate) struct RequestsTooLarge;

pub(crate) fn check_request_memory(
    requests: &OpenRequests,
    tcp: &TcpConnections,
    memory: &InstanceMemory,
) -> Result<(), RequestsTooLarge> {
    let bytes = (requests.memory() + tcp.memory()).saturating_sub(UNCOUNTED_REQUEST_BYTES);
    if memory.has_room_for(bytes) { Ok(()) } else { Err(RequestsTooLarge) }
}

/// Polls the guest's call, and the requests that it starts.
pub(crate) async fn run_with_requests<T>(
    mut call: Pin<&mut impl Future<Output = wasmtime::Result<T>>>,
    requests: Arc<OpenRequests>,
    tcp: &TcpConnections,
    memory: Arc<InstanceMemory>,
) -> wasmtime::Result<T> {
    // Requests go first, so that the guest sees a response without another wake-up. Tokio limits
    // how much I/O a task may do in one poll. If the requests use up that budget, the guest goes
    // first next time, so that it isn't starved.
    let mut requests_go_first = true;
    poll_fn(|cx| {
        if requests_go_first {
            requests.poll(cx);
            requests_go_first = coop::has_budget_remaining();
        } else {
            requests_go_first = true;
        }

        let answer = call.as_mut().poll(cx);
        if answer.is_pending() {
            requests.poll(cx);
            tcp.poll(cx);
            if let Err(error) = check_request_memory(&requests, tcp, &memory) {
                return Poll::Ready(Err(error.into()));
            }
        }
        answer
    })
    .await
}
