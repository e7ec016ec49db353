//! Holds a guest back while it needs more memory than the supervisor has reserved for it.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use crate::memory::InstanceMemory;

/// Runs the guest. If it exceeds its allowance, awaits a new one from `request` first. The supervisor
/// grants that, or aborts the call.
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
