//! Lists and links all capabilities.

use wasmtime::component::Linker;

use super::{
    Capability, cloud_event, config, filesystem, http, lambda, logging, native, publisher, secrets,
    sql, subscription, tcp, wasi,
};
use crate::guest::Guest;

/// In the order of linking: a later row may replace functions of an earlier one.
const ALL: &[Capability] = &[
    wasi::CAPABILITY,
    filesystem::CAPABILITY,
    http::WASI,
    http::REQUESTS,
    http::FETCH,
    tcp::CAPABILITY,
    logging::CAPABILITY,
    config::CAPABILITY,
    secrets::CAPABILITY,
    publisher::CAPABILITY,
    sql::CAPABILITY,
    subscription::CAPABILITY,
    lambda::CAPABILITY,
    cloud_event::CAPABILITY,
    native::CAPABILITY,
];

impl Capability {
    /// Finds the capability for an interface, by its name without a version.
    pub(crate) fn find(interface: &str) -> Option<&'static Self> {
        if http::SERVER_INTERFACES.contains(&interface) {
            return None;
        }

        let package = interface.split_once('/').map_or(interface, |(package, _)| package);
        ALL.iter().find(|it| it.names.contains(&interface) || it.names.contains(&package))
    }
}

pub(crate) fn add_to_linker(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    ALL.iter().try_for_each(|capability| (capability.link)(linker))
}
