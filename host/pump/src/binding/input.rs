//! What a binding needs from the owner of a message.

use std::sync::Arc;

use pumphouse_contract::{Count, Decision, DeliveryInfo, Message};
use tracing::Span;

use crate::spans::DeliverySpan;

/// The owner takes the message back, because the pump stops or is paused, or the lease can't be
/// kept.
#[derive(Debug)]
pub(crate) struct MustRelease;

/// A message for a binding: one that the pump has received, or a redriven one.
///
/// The binding passes each long wait, and the call itself, to a `wait_` method. The message's owner
/// extends the lease around it, and ends it if the message must be released.
pub(crate) trait Input {
    /// Whether the message comes from a redrive instead of the source.
    const IS_REDRIVEN: bool;

    fn message(&self) -> &Arc<Message>;

    /// The delivery count that the handler sees.
    fn count(&self) -> Count;

    /// Whether the source delivers the message for the first time, as far as it counts.
    fn is_first_delivery(&self) -> bool;

    /// Why the broker couldn't decode the message, if it couldn't.
    fn decode_error(&self) -> Option<&str>;

    fn is_decodable(&self) -> bool {
        self.decode_error().is_none()
    }

    /// What the decisions need to know, as of now.
    fn info(&self) -> DeliveryInfo;

    /// The span of log lines about the message.
    fn span(&self) -> Span;

    /// The span that is exported if traces are on.
    fn delivery_span(&self) -> &DeliverySpan;

    /// Starts that span for this handler, unless it has already started.
    fn start_span(&mut self, handler: &str);

    /// Waits for a future before the call. Fails when a shutdown begins.
    async fn wait_before_call<F: Future>(&mut self, future: F) -> Result<F::Output, MustRelease>;

    /// Like [`Input::wait_before_call`], but a pause may end this wait too.
    async fn wait_for_instance<F: Future>(&mut self, future: F) -> Result<F::Output, MustRelease>;

    /// Waits for the call, or for a future after it. Fails when a shutdown aborts calls.
    async fn wait_during_call<F: Future>(&mut self, future: F) -> Result<F::Output, MustRelease>;

    /// Reports that the call was aborted, and returns the decision to release the message.
    fn call_aborted(&self) -> Decision;
}
