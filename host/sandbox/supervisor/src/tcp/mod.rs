//! Keeps the limits of `grants.tcp`, and decides when its connections end. See docs/adr/0100.
//!
//! The `table` counts the real connections, whatever a worker does. A call starts only if the table
//! has room for it, so that it rarely waits for a connection during its deadline. `limit` has the
//! handles through which calls and connections wait for room.

mod limit;
mod table;
#[cfg(test)]
mod tests;

pub(crate) use limit::{
    AdmittedCall, ConnectionPermit, InstanceConnections, TcpLimits, VersionConnections,
};
pub(crate) use table::CallEnd;
