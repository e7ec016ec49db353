//! Lets a handler ask for a hold on its subscription.

use std::time::Duration;

use pumphouse_contract::hold::{MAX_HOLD, MIN_HOLD};
use wasmtime::component::HasSelf;

use super::{Capability, Versions, WIT_VERSION};
use crate::guest::Guest;
use crate::guest::bindings::pumphouse::handler::subscription;

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:handler/subscription"],
    versions: Versions::Release(WIT_VERSION),
    grant: None,
    link: |linker| subscription::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

impl subscription::Host for Guest {
    fn hold(&mut self, milliseconds: u64) -> wasmtime::Result<()> {
        let hold = Duration::from_millis(milliseconds).clamp(MIN_HOLD, MAX_HOLD);
        self.hold = self.hold.max(Some(hold));
        Ok(())
    }
}
