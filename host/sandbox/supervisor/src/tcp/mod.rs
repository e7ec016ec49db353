//! Keeps the limits of `grants.tcp`, and decides when its connections end. See docs/adr/0100.
//!
//! Before a call starts, it reserves as many connections as its version's `demand` predicts
//! (`limit`). That only keeps calls from waiting during their deadline. The `table` counts the real
//! connections, whatever a worker does.

mod demand;
mod limit;
mod table;
#[cfg(test)]
mod tests;

pub(crate) use limit::{ConnectionPermit, InstanceConnections, TcpLimits, VersionConnections};
