//! The trait that adapts the test proxy to a protocol, such as gRPC or the HTTP API of SQS.

use super::Rate;

/// The types of a protocol that the proxy speaks.
pub trait Protocol: 'static {
    /// The name or number by which requests are counted and matched.
    type Operation: Clone + Ord;
    /// The part of a request that a test can inspect.
    type Request: ?Sized + ToOwned<Owned: Clone>;
    /// The faults that only this protocol has.
    type Fault: Clone;

    /// The service's limit on administrative requests.
    const QUOTA: Option<Rate> = None;
}

/// What the proxy does with a request, instead of only forwarding it.
#[derive(Clone)]
pub(crate) enum Action<Fault> {
    DropBefore,
    DropAfter,
    Other(Fault),
}
