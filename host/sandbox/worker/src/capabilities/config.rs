//! `wasi:config`: the handler's settings.

use std::collections::BTreeMap;

use wasmtime::component::HasSelf;

use super::{Capability, Versions};
use crate::guest::bindings::wasi::config::store;
use crate::guest::{Guest, MissingValue};

pub(super) const CAPABILITY: Capability = Capability {
    names: &["wasi:config/store", "wasi:config/runtime"],
    versions: Versions::Draft {
        version: "0.2.0-rc.1",
        link_as: |linker, name| {
            let instance = &mut linker.instance(name)?;
            store::add_to_linker_instance::<_, HasSelf<_>>(instance, Guest::count_host_call)
        },
    },
    grant: Some("settings"),
    link: |linker| store::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

impl store::Host for Guest {
    fn get(&mut self, key: String) -> wasmtime::Result<Result<Option<String>, store::Error>> {
        let value = self.settings(&key).and_then(|config| config.get(&key).cloned());
        self.bytes_read += value.as_ref().map_or(0, String::len);
        if value.is_none() {
            self.record_missing(MissingValue::Setting(key));
        }
        Ok(Ok(value))
    }

    fn get_all(&mut self) -> wasmtime::Result<Result<Vec<(String, String)>, store::Error>> {
        // The guest has asked for no particular setting, so the warning about missing settings
        // shows `NAME` in place of a name.
        let all = self.settings("NAME").into_iter().flatten();
        let all: Vec<_> = all.map(|(name, value)| (name.clone(), value.clone())).collect();
        let bytes = all.iter().map(|(name, value)| name.len() + value.len());
        self.bytes_read += bytes.sum::<usize>();
        Ok(Ok(all))
    }
}

impl Guest {
    /// Returns the handler's settings. If it has none at all, warns that `name` is missing. There
    /// is no warning if only one setting is missing, because that may be optional.
    fn settings(&self, name: &str) -> Option<&BTreeMap<String, String>> {
        let settings = self.services().spec.grants.config.as_ref();
        if settings.is_none() {
            let line = MissingValue::Setting(name.to_owned()).grant();
            self.log.warn_missing_value(&format!("the handler has no settings; add `{line}`"));
        }
        settings
    }
}
