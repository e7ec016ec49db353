//! Pauses a guest while it exceeds its allowance of memory.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use crate::memory::InstanceMemory;

/// Runs the guest's future. Whenever the guest exceeds its allowance, this first awaits a new one
/// from `request`, which gets the size in bytes. The host either grants that, or aborts the call.
pub(super) async fn run_within_allowance<F: Future, R: Future<Output = u64>>(
    mut guest: Pin<&mut F>,
    memory: &InstanceMemory,
    request: impl Fn(u64) -> R,
) -> F::Output {
    let mut reply = None;
    let mut poll_memory = |cx: &mut Context<'_>| {
        while memory.exceeds_allowance() {
            let allowance = reply.get_or_insert_with(|| Box::pin(request(memory.peak())));
            memory.set_allowance(ready!(allowance.as_mut().poll(cx)));
            reply = None;
        }
        Poll::Ready(())
    };

    poll_fn(|cx| {
        ready!(poll_memory(cx));
        let output = guest.as_mut().poll(cx);
        if output.is_pending() {
            // Ask now, because the guest may not be polled again soon.
            let _ = poll_memory(cx);
        }
        output
    })
    .await
}
