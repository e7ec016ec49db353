//! Loads compiled components, and runs their instances.

mod advice;
mod allowance;
mod call;
mod drop_queue;
mod error_text;
mod faults;
mod instance;

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_protocol::common::ThreadError;
use pumphouse_protocol::{LoadError, PoolSizes, Profile};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use wasmtime::Engine;
use wasmtime::component::Component;

use crate::confine;
use crate::engine::{self, Ticker};
use crate::worlds::{LinkedComponent, Linkers};
use drop_queue::DropQueue;

pub(crate) use instance::{GuestCall, Instance};

pub(crate) struct Executor {
    sizes: PoolSizes,
    /// One engine for each kind of component. Each is created when a component needs it.
    engines: Mutex<BTreeMap<Profile, Engine>>,
    /// One semaphore for each engine, with a permit for every instance that fits into the engine's
    /// pool.
    pools: BTreeMap<Profile, Arc<Semaphore>>,
    ticker: Ticker,
    linkers: Linkers,
    drop_queue: DropQueue,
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
    pub(crate) fn new(sizes: PoolSizes) -> Result<Arc<Self>, ThreadError> {
        let new_pool = |profile| (profile, Semaphore::new(sizes.instances(profile)).into());
        Ok(Arc::new(Self {
            pools: [Profile::Lean, Profile::Heavy, Profile::Composed].map(new_pool).into(),
            sizes,
            engines: Mutex::default(),
            ticker: Ticker::start()?,
            linkers: Linkers::default(),
            drop_queue: DropQueue::spawn()?,
        }))
    }

    /// Returns the engine for a kind of component. Creates it and its pool at the first use. If
    /// that fails, the next use tries again.
    fn engine(&self, profile: Profile) -> Result<Engine, String> {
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
        artifact: File,
        profile: Profile,
        max_memory: u64,
    ) -> Result<Code, LoadError> {
        let engine = self
            .engine(profile)
            .map_err(|error| LoadError::Host(format!("can't reserve an instance pool: {error}")))?;
        let component = deserialize(&engine, artifact)
            .map_err(|error| LoadError::Rejected(format!("{error:#}")))?;
        let linked = self.linkers.link(&component, profile, max_memory)?;
        Ok(Code { executor: self.clone(), profile, component, linked })
    }
}

impl Code {
    /// Waits until the engine's pool has room for a new instance. The host limits the instances
    /// too, but that isn't enough. When it cancels a call, it counts the call's instance as gone,
    /// and may send the next call before this process has dropped that instance.
    pub(crate) async fn wait_for_room_in_pool(&self) -> Option<OwnedSemaphorePermit> {
        self.executor.pools.get(&self.profile)?.clone().acquire_owned().await.ok()
    }
}

impl Drop for Code {
    fn drop(&mut self) {
        self.executor.drop_queue.push(self.component.clone());
    }
}

/// Loads a compiled component by mapping its file. The pages belong to the page cache, so they
/// don't add to this process's memory.
#[expect(unsafe_code, reason = "loads machine code")]
fn deserialize(engine: &Engine, artifact: File) -> wasmtime::Result<Component> {
    // SAFETY: an artifact is the output of this host's compiler, in a file that nobody can change.
    let map = |path: &str| unsafe { Component::deserialize_file(engine, path) };
    let file = match confine::with_path(artifact, map) {
        (Err(_), Some(file)) => file,
        (result, _) => return result,
    };

    // Mapping has failed, so copy the file into memory. Some systems don't map unsigned files as
    // code.
    let mut bytes = vec![0; file.metadata()?.len().try_into()?];
    file.read_exact_at(&mut bytes, 0)?;
    // SAFETY: as above.
    unsafe { Component::deserialize(engine, bytes) }
}
