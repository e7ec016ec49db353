//! The handler's secrets.

use wasmtime::component::HasSelf;

use super::{Capability, Versions, WIT_VERSION};
use crate::guest::bindings::pumphouse::handler::secrets;
use crate::guest::{Guest, MissingValue};

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:handler/secrets"],
    versions: Versions::Release(WIT_VERSION),
    grant: Some("secrets"),
    link: |linker| secrets::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

impl secrets::Host for Guest {
    fn get(&mut self, name: String) -> wasmtime::Result<Option<String>> {
        let secret = self.services().spec.grants.secrets.get(&name).cloned();
        if secret.is_none() {
            let missing = MissingValue::Secret(name);
            let line = missing.grant();
            let granted = self.services().spec.grants.secrets.keys();
            let others = if granted.len() == 0 {
                String::new()
            } else {
                format!(", or use one of {granted:?}")
            };
            self.log.warn_missing_value(&format!("a secret is not granted; add `{line}`{others}"));
            self.record_missing(missing);
        }

        self.bytes_read += secret.as_ref().map_or(0, String::len);
        Ok(secret)
    }
}
