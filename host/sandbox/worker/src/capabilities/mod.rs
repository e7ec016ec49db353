//! The functions that a guest can import. Each module implements one group of them, a capability,
//! and has an entry in `all.rs`.
//!
//! Every capability is always linked, even without a grant, because toolchains import many that a
//! handler never calls. The functions check the grant when they are called.

mod all;
mod background;
mod cloud_event;
mod config;
mod event_fields;
mod filesystem;
mod http;
mod lambda;
mod logging;
mod native;
mod publisher;
mod secrets;
mod sql;
mod sql_session;
mod subscription;
mod system;
mod tcp;
mod wasi;

use wasmtime::component::Linker;

use crate::guest::Guest;

pub(crate) use all::add_to_linker;
pub(crate) use native::InputTooLarge;
pub(crate) use publisher::MISSING_CAUSE;

/// The supported version of the package `pumphouse:handler`.
pub(crate) const WIT_VERSION: &str = "1.0.0";

/// A group of functions that guests can import.
pub(crate) struct Capability {
    /// The capability's interfaces, as `namespace:package/interface`, or whole packages. If an
    /// interface was renamed, its current name comes first.
    pub(crate) names: &'static [&'static str],
    pub(crate) versions: Versions,
    /// The key in `grants` that the capability needs. Without that grant, its functions return
    /// nothing or fail.
    pub(crate) grant: Option<&'static str>,
    link: fn(&mut Linker<Guest>) -> wasmtime::Result<()>,
}

/// The versions of a capability that components may import.
pub(crate) enum Versions {
    /// The versions that are compatible with the given one.
    Release(&'static str),
    /// Any draft of the interface whose functions are the same as in `version`.
    Draft {
        version: &'static str,
        /// Links the functions under another name and version.
        link_as: fn(&mut Linker<Guest>, &str) -> wasmtime::Result<()>,
    },
    /// The releases of WASI that the engine implements.
    Wasi,
}
