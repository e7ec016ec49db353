//! Loads artifacts and links them.

use std::collections::HashMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use wasmtime::Engine;
use wasmtime::component::{Component, Linker};

use crate::cache::{Cache, Kept};
use crate::compiler::{Compiled, Work};
use crate::engine::Profile;
use crate::entry::Entry;
use crate::errors::DeployError;
use crate::fit::{self, Misfit, Misfits, SPOKEN};
use crate::guest::{self, Guest};
use crate::machine::Machine;
use crate::pool::Pool;
use crate::settings::{Grants, HandlerSpec};
use crate::worlds::World;
use crate::{digest, text};

const LONGEST_TEXT: usize = 600;

/// The interfaces that a handler's grants allow, whatever their settings are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Interfaces {
    logging: bool,
    config: bool,
    secrets: bool,
    http: bool,
}

impl Interfaces {
    fn of(grants: &Grants) -> Self {
        Self {
            logging: grants.logging,
            config: grants.config.is_some(),
            secrets: !grants.secrets.is_empty(),
            http: grants.http.is_some(),
        }
    }
}

/// Linkers, shared by all handlers that use the same interfaces.
#[derive(Default)]
pub(crate) struct Linkers(Mutex<HashMap<(Profile, World, Interfaces), Arc<Linker<Guest>>>>);

impl std::fmt::Debug for Linkers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Linkers")
    }
}

impl Linkers {
    fn get(
        &self,
        pool: &Pool,
        world: World,
        grants: &Grants,
    ) -> wasmtime::Result<Arc<Linker<Guest>>> {
        let mut linkers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (pool.profile, world, Interfaces::of(grants));
        if let Some(linker) = linkers.get(&key) {
            return Ok(linker.clone());
        }
        let linker = Arc::new(guest::linker(&pool.engine, grants, world)?);
        linkers.insert(key, linker.clone());
        Ok(linker)
    }
}

/// Hashes everything about a handler that decides whether a component is compatible. Includes the build of the host,
/// because another build may decide differently.
pub(crate) fn fingerprint(build: &str, pool: &Pool, spec: &HandlerSpec) -> String {
    let (reach, limits) = (Interfaces::of(&spec.grants), &spec.limits);
    let memory = limits.memory;
    let all = format!("{build}/{SPOKEN}/{:?}/{reach:?}/{memory}", pool.profile);
    digest::of(all.as_bytes())
}

/// Identifies this build of the host.
pub(crate) fn build() -> String {
    let version = env!("CARGO_PKG_VERSION");
    match fs::metadata("/proc/self/exe") {
        Ok(found) => {
            let (size, time, nanos) = (found.size(), found.mtime(), found.mtime_nsec());
            format!("{version}/{size}/{time}.{nanos}")
        }
        // Unique for each start: checking again is safer than trusting the result of another build.
        Err(_) => format!("{version}/{}", std::process::id()),
    }
}

/// A component, and whether its artifact is in the cache.
#[derive(Clone)]
pub(crate) struct Found {
    pub(crate) component: Component,
    pub(crate) kept: bool,
}

/// Loads a component from the cache. Blocks for less than a millisecond, or for a few if the component is large.
pub(crate) fn cached(machine: &Machine, pool: &Pool, component: &str) -> Option<Found> {
    let kept = machine.cache.as_ref()?.get(component)?;
    match machine.mapping.load(&pool.engine, &kept) {
        Ok(component) => Some(Found { component, kept: true }),
        Err(error) => {
            tracing::warn!(%error, "cached component not usable: compiling it again");
            None
        }
    }
}

/// Loads a component that was just compiled. Blocks.
///
/// # Errors
/// The component doesn't fit into the pool, or its artifact was already removed from the cache.
pub(crate) fn compiled(
    machine: &Machine,
    pool: &Pool,
    path: &Path,
    compiled: &Compiled,
) -> Result<Found, DeployError> {
    if compiled.kept
        && let Some(found) = cached(machine, pool, &compiled.digest)
    {
        return Ok(found);
    }
    let Some(artifact) = &compiled.artifact else {
        let text = "what was compiled of it was removed while it was loaded; try again".to_owned();
        return Err(DeployError::Host { path: path.to_owned(), text });
    };
    // The artifact is valid, because the compiler has just created it. The engine rejects it only if it doesn't fit
    // into the pool.
    let component = deserialize(&pool.engine, artifact).map_err(|error| {
        let text = text::escaped(&format!("{error:#}"), LONGEST_TEXT);
        misfit(path, Misfit::NoInstance { text })
    })?;
    Ok(Found { component, kept: false })
}

/// Checks that a component is compatible with its handler, and links the interfaces that the handler may use.
///
/// # Errors
/// The component is incompatible, or one of its interfaces differs from the host's.
pub(crate) fn link(
    machine: &Machine,
    pool: &Pool,
    spec: &HandlerSpec,
    component: &Component,
) -> Result<Entry, DeployError> {
    let path = &spec.component;
    let world = fit::check(&pool.engine, component, &spec.limits, &spec.grants)
        .map_err(|misfits| DeployError::Misfit { path: path.clone(), misfits })?;
    let linker = machine
        .linkers
        .get(pool, world, &spec.grants)
        .map_err(|error| DeployError::Host { path: path.clone(), text: format!("{error:#}") })?;
    linker.instantiate_pre(component).and_then(|pre| Entry::new(pre, world)).map_err(|error| {
        let text = text::escaped(&format!("{error:#}"), LONGEST_TEXT);
        misfit(path, Misfit::Shape { text })
    })
}

fn misfit(path: &Path, misfit: Misfit) -> DeployError {
    DeployError::Misfit { path: path.to_owned(), misfits: Misfits(vec![misfit]) }
}

/// Whether artifacts can be mapped into memory. Not if the file system of the cache is mounted `noexec`.
#[derive(Debug)]
pub(crate) struct Mapping(AtomicBool);

impl Default for Mapping {
    fn default() -> Self {
        Self(AtomicBool::new(true))
    }
}

impl Mapping {
    /// Maps the verified copy. Its pages belong to the page cache, so they don't add to this process's memory.
    fn load(&self, engine: &Engine, kept: &Kept) -> wasmtime::Result<Component> {
        if self.0.load(Ordering::Relaxed) {
            match map(engine, &kept.path()) {
                Ok(component) => return Ok(component),
                Err(error) => self.is_of_no_use(&error),
            }
        }
        deserialize(engine, &kept.bytes()?)
    }

    /// Stops mapping if the file system doesn't permit it.
    fn is_of_no_use(&self, error: &wasmtime::Error) {
        let forbidden = error.chain().any(|cause| {
            let denied = cause.downcast_ref::<std::io::Error>().map(std::io::Error::kind);
            denied == Some(std::io::ErrorKind::PermissionDenied)
        });
        if forbidden && self.0.swap(false, Ordering::Relaxed) {
            tracing::warn!(
                "compiled code can't be mapped from the cache (is it mounted noexec?): each handler needs more memory"
            );
        }
    }
}

#[expect(unsafe_code, reason = "loading machine code is what a compiler's cache is for")]
fn map(engine: &Engine, path: &Path) -> wasmtime::Result<Component> {
    // SAFETY: the path is that of a descriptor of this process. The file behind it has no name, so nobody else can open
    // it, and this host no longer writes to it. Its digest was compared, while the copy was made, with the digest that
    // was sealed when this host stored the artifact.
    unsafe { Component::deserialize_file(engine, path) }
}

#[expect(unsafe_code, reason = "loading machine code is what a compiler's cache is for")]
fn deserialize(engine: &Engine, artifact: &[u8]) -> wasmtime::Result<Component> {
    // SAFETY: the bytes come from this host's compiler or from the cache. In the second case, their digest was compared
    // with the digest that was sealed when this host stored them. They are in memory, so they can't change between the
    // comparison and loading.
    unsafe { Component::deserialize(engine, artifact) }
}

impl Work {
    /// Describes the compilation of a handler's component. `anew` is set if the cache has an artifact: it was tried
    /// before and is damaged or can't be loaded.
    pub(crate) fn of(machine: &Machine, spec: &HandlerSpec, digest: &str) -> Self {
        let tenant = machine.tenants.of_handler(&spec.name);
        Self {
            tenant: tenant.name.clone(),
            path: spec.component.clone(),
            digest: digest.to_owned(),
            most: machine.max_component,
            anew: machine.cache.as_ref().is_some_and(|cache| cache.has(digest)),
        }
    }
}

/// Keeps a component's artifact in the cache while a handler uses it.
pub(crate) fn hold(cache: Option<&Arc<Cache>>, component: &str) -> Option<crate::cache::Held> {
    cache.map(|cache| cache.hold(component))
}
