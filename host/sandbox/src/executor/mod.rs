//! Loads compiled code and runs guests. Each worker has an executor; without isolation, the host has
//! one for all tenants.

mod advice;
mod call;
mod error_text;
mod faults;
mod instance;

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::sync::{Arc, Once};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use wasmtime::Engine;
use wasmtime::component::Component;

use crate::cache::DropQueue;
use crate::confine;
use crate::engine::{self, PoolSizes, Profile, Ticker};
use crate::errors::{ComponentError, SandboxError};
use crate::util::read_whole;
use crate::worlds::{LinkedComponent, Linkers};

pub(crate) use call::FinishedCall;
pub use instance::Purpose;
pub(crate) use instance::{GuestCall, Instance};

pub(crate) struct Executor {
    sizes: PoolSizes,
    /// Each is created when a component needs it.
    engines: Mutex<BTreeMap<Profile, Engine>>,
    ticker: Ticker,
    linkers: Linkers,
    drop_queue: DropQueue,
}

/// The compiler's output for a component. Loading it means trusting it as machine code.
pub(crate) enum Artifact {
    /// A verified copy that has no name, so nobody can change it.
    File(File),
    Bytes(Vec<u8>),
}

/// Why an artifact can't be loaded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum LoadError {
    /// The engine rejects the artifact.
    Rejected(String),
    /// The component doesn't fit this host or its handler.
    Incompatible(String),
    /// The cause has nothing to do with the component.
    Host(String),
}

/// A component that can be called.
pub(crate) struct Code {
    executor: Arc<Executor>,
    pub(crate) profile: Profile,
    component: Component,
    linked: LinkedComponent,
}

impl Executor {
    /// Starts all threads that the executor will ever need.
    pub(crate) fn new(sizes: PoolSizes) -> Result<Arc<Self>, SandboxError> {
        Ok(Arc::new(Self {
            sizes,
            engines: Mutex::default(),
            ticker: Ticker::start()?,
            linkers: Linkers::default(),
            drop_queue: DropQueue::spawn()?,
        }))
    }

    /// Reserves the engine's pool at its first use. If that fails, the next use tries again.
    pub(crate) fn engine(&self, profile: Profile) -> Result<Engine, SandboxError> {
        let mut engines = self.engines.lock();
        if let Some(engine) = engines.get(&profile) {
            return Ok(engine.clone());
        }
        let engine = engine::with_pool(profile, self.sizes)?;
        self.ticker.add_engine(&engine);
        Ok(engines.entry(profile).or_insert(engine).clone())
    }

    /// Loads, checks and links a component for a handler with this memory limit. Blocks.
    pub(crate) fn load(
        self: &Arc<Self>,
        artifact: Artifact,
        profile: Profile,
        max_memory: u64,
    ) -> Result<Code, LoadError> {
        let engine = self.engine(profile).map_err(|error| LoadError::Host(error.to_string()))?;
        let component = deserialize(&engine, artifact)
            .map_err(|error| LoadError::Rejected(format!("{error:#}")))?;
        self.link(component, profile, max_memory)
    }

    fn link(
        self: &Arc<Self>,
        component: Component,
        profile: Profile,
        max_memory: u64,
    ) -> Result<Code, LoadError> {
        match self.linkers.link(&component, profile, max_memory) {
            Ok(linked) => Ok(Code { executor: self.clone(), profile, component, linked }),
            Err(ComponentError::Incompatible(reason)) => Err(LoadError::Incompatible(reason)),
            Err(ComponentError::Host(reason)) => Err(LoadError::Host(reason)),
            Err(other) => Err(LoadError::Host(other.to_string())),
        }
    }
}

impl Code {
    /// Checks and links the same component for another memory limit. Blocks.
    pub(crate) fn with_memory_limit(&self, max_memory: u64) -> Result<Self, LoadError> {
        self.executor.link(self.component.clone(), self.profile, max_memory)
    }
}

impl Drop for Code {
    fn drop(&mut self) {
        self.executor.drop_queue.push(self.component.clone());
    }
}

/// Maps a file if possible. Mapped pages belong to the page cache, so they don't add to this
/// process's memory.
#[expect(unsafe_code, reason = "loads machine code")]
fn deserialize(engine: &Engine, artifact: Artifact) -> wasmtime::Result<Component> {
    let bytes = match artifact {
        Artifact::Bytes(bytes) => bytes,
        // SAFETY: an artifact is the unchanged output of this host's compiler.
        Artifact::File(file) => match confine::with_path(file, |path| unsafe {
            Component::deserialize_file(engine, path)
        }) {
            (Err(error), Some(file)) => {
                let mut causes =
                    error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
                if causes.any(|cause| cause.kind() == io::ErrorKind::PermissionDenied) {
                    warn_about_noexec();
                }
                read_whole(&file)?
            }
            (result, _) => return result,
        },
    };

    // SAFETY: as above.
    unsafe { Component::deserialize(engine, bytes) }
}

pub(crate) fn warn_about_noexec() {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        tracing::warn!("compiled code can't be mapped from the cache (mounted noexec?): handlers need more memory");
    });
}
