//! Links and calls components. A component implements one of three WIT worlds: Pumphouse's own,
//! `wasi:messaging`, or that of Spin's SQS trigger.

pub(crate) mod compat;
mod handler;
pub(crate) mod messaging;
pub(crate) mod middleware;
pub(crate) mod precheck;
mod spin_sqs;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::Outcome;
use pumphouse_contract::ports::{Batch, Invocation};
use pumphouse_protocol::{LoadError, Profile};
use wasmtime::component::{Component, ComponentExportIndex, Func, HasSelf, InstancePre, Linker};
use wasmtime::error::Context as _;
use wasmtime::{Engine, Store};
use wasmtime_wasi::I32Exit;

use crate::capabilities::{self, MISSING_CAUSE};
use crate::guest::{Guest, check_result_size};
use compat::{World, find_export};

/// The error that a handler returned. The text is untrusted and may contain secrets.
#[derive(Debug, thiserror::Error)]
#[error("the handler returned an error")]
pub(crate) struct HandlerError(pub(crate) String);

const TAKES_NO_BATCHES: &str = "its subscription has `batch`, but it doesn't export \
    pumphouse:batch/batch-handler; build it with a function for batches, or remove `batch`; see \
    docs/guides/batches.md";

type LinkerKey = (Profile, World);

/// One linker for each combination of engine and world. All handlers with that combination share
/// it.
#[derive(Default)]
pub(crate) struct Linkers(Mutex<HashMap<LinkerKey, Arc<Linker<Guest>>>>);

impl Linkers {
    /// Checks that a component is compatible with its handler, and links its imports.
    pub(crate) fn link(
        &self,
        component: &Component,
        profile: Profile,
        max_memory: u64,
    ) -> Result<LinkedComponent, LoadError> {
        let world = compat::check(component, max_memory).map_err(LoadError::Incompatible)?;
        self.get(component.engine(), (profile, world))
            .and_then(|linker| compat::add_other_drafts(linker, component))
            .map_err(|error| LoadError::Host(format!("{error:#}")))?
            .instantiate_pre(component)
            .and_then(|pre| LinkedComponent::new(pre, world))
            .map_err(|error| {
                LoadError::Incompatible(compat::describe(&[compat::explain_link_error(&error)]))
            })
    }

    fn get(&self, engine: &Engine, key: LinkerKey) -> wasmtime::Result<Arc<Linker<Guest>>> {
        let mut linkers = self.0.lock();
        if let Some(linker) = linkers.get(&key) {
            return Ok(linker.clone());
        }

        let (_, world) = key;
        let mut linker = Linker::new(engine);
        capabilities::add_to_linker(&mut linker)?;
        if world == World::Messaging {
            messaging::types::add_to_linker::<_, HasSelf<_>>(&mut linker, Guest::count_host_call)?;
        }

        Ok(linkers.entry(key).or_insert(Arc::new(linker)).clone())
    }
}

/// A component that can be instantiated.
pub(crate) struct LinkedComponent {
    pre: InstancePre<Guest>,
    world: World,
    /// The function that takes messages.
    export: ComponentExportIndex,
    /// The optional function that takes batches.
    batch: Option<ComponentExportIndex>,
    /// The optional function that checks a new version.
    load: Option<ComponentExportIndex>,
    /// The optional function that finishes background work.
    last_call: Option<ComponentExportIndex>,
}

/// The functions of one instance.
#[derive(Clone, Copy)]
pub(crate) struct Functions {
    handle: Func,
    handle_batch: Option<Func>,
    pub(crate) last_call: Option<Func>,
}

impl Functions {
    /// Lets the guest finish its background work.
    pub(crate) async fn run_last_call(
        self,
        store: &mut Store<Guest>,
        time_limit: Duration,
    ) -> wasmtime::Result<()> {
        let Some(function) = self.last_call else { return Ok(()) };
        store.set_hostcall_fuel(store.data().max_passed_bytes());
        let function = function.typed::<(u32,), (Result<(), String>,)>(&*store)?;
        match function.call_async(store, (time_limit.as_millis().try_into()?,)).await {
            Ok((result,)) => Ok(result.map_err(HandlerError)?),
            // Exiting with status 0 counts as success. A last call runs the program's hook for
            // SIGTERM, and such hooks often end with an exit.
            Err(error) if matches!(error.downcast_ref(), Some(I32Exit(0))) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

impl LinkedComponent {
    /// Fails if the component's exports differ from the host's definition of the world.
    fn new(pre: InstancePre<Guest>, world: World) -> wasmtime::Result<Self> {
        let export = match world {
            World::Handler => find_export::<handler::Input<'_>, handler::Output>(&pre, world)?,
            World::Messaging => find_export::<messaging::Handle, messaging::Output>(&pre, world)?,
            World::SpinSqs => find_export::<spin_sqs::Input, spin_sqs::Output>(&pre, world)?,
        };
        let (load, last_call) = (compat::find_load(&pre)?, compat::find_last_call(&pre)?);
        let batch = compat::find_batch::<handler::BatchInput<'_>, handler::BatchOutput>(&pre)?;
        Ok(Self { pre, world, export, batch, load, last_call })
    }

    /// Creates an instance.
    pub(crate) async fn instantiate(
        &self,
        store: &mut Store<Guest>,
    ) -> wasmtime::Result<Functions> {
        let instance = self.pre.instantiate_async(&mut *store).await?;
        let handle =
            instance.get_func(&mut *store, self.export).context("the export is missing")?;
        let handle_batch = self.batch.and_then(|export| instance.get_func(&mut *store, export));
        let last_call = self.last_call.and_then(|export| instance.get_func(store, export));
        Ok(Functions { handle, handle_batch, last_call })
    }

    /// Runs all code that an instance runs before it looks at its first message.
    pub(crate) async fn start(
        &self,
        store: &mut Store<Guest>,
        needs_batches: bool,
    ) -> wasmtime::Result<()> {
        if needs_batches && self.batch.is_none() {
            return Err(HandlerError(TAKES_NO_BATCHES.to_owned()).into());
        }
        let instance = self.pre.instantiate_async(&mut *store).await?;
        if let Some(load) = self.load {
            let load = instance.get_typed_func::<(), (Result<(), String>,)>(&mut *store, load)?;
            let (result,) = load.call_async(&mut *store, ()).await?;
            result.map_err(HandlerError)?;
        }

        // A component with an interpreter always has the export for batches, even if its program
        // has no such function. So pass an empty batch to find out.
        if needs_batches
            && let Some(function) =
                self.batch.and_then(|export| instance.get_func(&mut *store, export))
        {
            handler::call_batch(function, store, &[]).await?.map_err(HandlerError)?;
        }
        Ok(())
    }

    /// Passes messages to the guest and returns its outcomes. The caller must check that there is
    /// one for each message.
    pub(crate) async fn call(
        &self,
        functions: Functions,
        store: &mut Store<Guest>,
        batch: &Batch,
    ) -> wasmtime::Result<Vec<Outcome>> {
        store.set_hostcall_fuel(store.data().max_passed_bytes());
        let mut answer = match (batch.only(), functions.handle_batch) {
            (Some(only), _) => {
                self.call_alone(functions.handle, store, only).await?.map(|it| vec![it])
            }
            (None, Some(function)) => {
                handler::call_batch(function, store, &Vec::from_iter(batch.iter())).await?
            }
            (None, None) => Err(TAKES_NO_BATCHES.to_owned()),
        };
        if answer.is_ok() && store.data().has_published_without_cause {
            answer = Err(MISSING_CAUSE.to_owned());
        }

        check_result_size(match &answer {
            Ok(outcomes) => outcomes.iter().map(Outcome::text_bytes).sum(),
            Err(text) => text.len(),
        })?;
        Ok(answer.map_err(HandlerError)?)
    }

    async fn call_alone(
        &self,
        function: Func,
        store: &mut Store<Guest>,
        invocation: &Invocation,
    ) -> wasmtime::Result<Result<Outcome, String>> {
        match self.world {
            World::Handler => handler::call(function, store, invocation).await,
            World::Messaging => messaging::call(function, store, invocation).await,
            World::SpinSqs => spin_sqs::call(function, store, invocation).await,
        }
    }
}
