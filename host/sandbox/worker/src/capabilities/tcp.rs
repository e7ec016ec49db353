//! TCP connections. `pumphouse_outbound::tcp` does the work.

use pumphouse_outbound::HttpGuest as _;
use pumphouse_outbound::tcp::{TcpConnections, TcpDialer, TcpGuest};
use wasmtime::component::ResourceTable;

use super::{Capability, Versions};
use crate::guest::Guest;

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:tcp/connections"],
    versions: Versions::Release("1.0.0"),
    grant: Some("tcp"),
    link: pumphouse_outbound::tcp::add_to_linker,
};

impl TcpGuest for Guest {
    fn begin_tcp_call(&mut self) -> &mut ResourceTable {
        &mut self.count_host_call().table
    }

    fn connections(&self) -> &TcpConnections {
        &self.tcp
    }

    fn dialer(&self) -> &dyn TcpDialer {
        &*self.tcp_dialer
    }

    fn check_connection_memory(&self) -> wasmtime::Result<()> {
        self.check_request_memory()
    }
}
