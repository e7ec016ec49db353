//! Lists and links all capabilities.

use wasmtime::component::Linker;

use super::{
    Capability, background, cloud_event, config, filesystem, http, lambda, logging, native,
    publisher, secrets, sql, sql_session, subscription, system, tcp, wasi,
};
use crate::guest::Guest;

/// All capabilities, in the order of linking. A later one may replace functions of an earlier one.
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
    publisher::FOR_BATCHES,
    sql::CAPABILITY,
    sql_session::CAPABILITY,
    subscription::CAPABILITY,
    background::CAPABILITY,
    lambda::CAPABILITY,
    cloud_event::CAPABILITY,
    native::CAPABILITY,
    system::CAPABILITY,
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

#[cfg(test)]
mod tests {
    use super::*;

    const PUBLIC_WORLDS: &str = include_str!("../../../../../wit/deps/pumphouse-worlds.wit");

    /// The packages in `wit/internal`.
    const INTERNAL: [&str; 6] = [
        "pumphouse:aws",
        "pumphouse:google",
        "pumphouse:native",
        "pumphouse:requests",
        "pumphouse:sql",
        "pumphouse:system",
    ];

    #[test]
    fn the_world_full_lists_exactly_the_public_capabilities() {
        let (full, _) = PUBLIC_WORLDS.split_once("world middleware").unwrap();
        let imports = full.lines().filter_map(|line| line.trim().strip_prefix("import "));
        let imports = Vec::from_iter(imports.map(|import| import.split_once('@').unwrap().0));
        for import in &imports {
            assert!(Capability::find(import).is_some(), "the host doesn't offer {import}");
        }

        for name in ALL.iter().map(|capability| capability.names[0]) {
            let is_internal = INTERNAL.iter().any(|package| name.starts_with(package));
            let is_listed = imports.iter().any(|import| import.starts_with(name));
            assert_ne!(is_listed, is_internal, "{name} must be either in `full` or internal");
        }
    }
}
