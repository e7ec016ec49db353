//! Opens the connections of handlers. This crate is trusted and runs in the host.
//!
//! A worker can't open sockets, so it asks the host. Start at [`Connector::connect`]. It checks the
//! worker's request against the handler's grant (`target`) and waits for the tenant's `limit`. Then
//! it looks up the server's addresses (`dns`), checks all of them (`address`, `reserved`) and
//! connects to one of them (`tcp`), perhaps through a `proxy`. It never looks the name up again,
//! because a second lookup could return an unchecked address. [`Connector::connect_tcp`] takes
//! these steps for `grants.tcp`, without the proxy.
//!
//! TLS and HTTP run in the worker, in `pumphouse-outbound`. The host only reads the certificate
//! authorities for it (`roots`). The worker also uses [`Target`], [`ReservedServers`] and
//! [`Limit`], to refuse and queue requests early. The host doesn't trust the worker, so it checks
//! each server again.

mod address;
mod connector;
mod dns;
mod limit;
mod network;
mod proxy;
mod reserved;
mod roots;
mod target;
mod tcp;

pub use connector::{Connector, GrantedSocket};
pub use limit::{Limit, Permit};
pub use network::{Network, NetworkSettings};
pub use reserved::ReservedServers;
pub use roots::parse_roots;
pub use target::{Target, shorten_names};
