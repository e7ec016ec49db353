//! Turns a file into a version: reads, compiles, checks and links it.

use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Arc;
use std::thread::{self, ScopedJoinHandle};

use tokio::sync::Semaphore;

use crate::compiler::Work;
use crate::errors::DeployError;
use crate::file::{self, Look};
use crate::machine::Machine;
use crate::pool::Pool;
use crate::proof::Fit;
use crate::resident::Resident;
use crate::reuse::Shelf;
use crate::services::Services;
use crate::settings::HandlerSpec;
use crate::version::{Code, LoadedVersion};
use crate::worker::LOW_PRIORITY;
use crate::{digest, fit, load, needs};

/// The first bytes of a file. Components and core modules differ in the next four.
const MAGIC: &[u8] = b"\0asm";
const COMPONENT: [u8; 4] = [0x0d, 0, 1, 0];
const CORE_MODULE: [u8; 4] = [1, 0, 0, 0];

/// In bytes. Smaller files are hashed within a millisecond or two, which isn't worth a thread.
const LARGE: u64 = 1 << 20;
const LOOKING: &str = "pumphouse-look";

pub(crate) enum Found {
    /// The file contains the version in use.
    Same,
    New(Arc<LoadedVersion>),
}

/// The result of reading a file without compiling it.
enum Read {
    /// The file contains the version in use.
    Same,
    /// A compatible component that may not be in memory yet.
    Fits(Arc<Resident>),
    /// A component that must be compiled.
    Unknown(Arc<Resident>),
}

/// Loads the current content of the handler's file. A cached component isn't compiled again. If the memory for
/// components is full, it isn't loaded either: its first call does that.
///
/// # Errors
/// The file can't be read, isn't a component, or is incompatible with this host.
pub(crate) async fn load(
    machine: &Arc<Machine>,
    spec: &Arc<HandlerSpec>,
    places: &Arc<Semaphore>,
    known: Option<&str>,
) -> Result<(Found, Look), DeployError> {
    let (read, look) = read(machine, spec, known).await?;
    let resident = match read {
        Read::Same => return Ok((Found::Same, look)),
        Read::Fits(resident) => resident,
        Read::Unknown(resident) => {
            compile(machine, spec, &resident).await?;
            resident
        }
    };
    Ok((Found::New(version(machine, spec, places, resident)?), look))
}

/// Creates a version from an earlier version's component, with the handler's current limits and grants.
///
/// # Errors
/// The component is incompatible with them, or can't be loaded again.
pub(crate) async fn keep(
    machine: &Arc<Machine>,
    spec: &Arc<HandlerSpec>,
    places: &Arc<Semaphore>,
    before: &LoadedVersion,
) -> Result<Arc<LoadedVersion>, DeployError> {
    let before = before.component();
    let loaded = before.get(machine).await;
    let found = loaded.map_err(|fault| host(&spec.component, &fault.detail))?.found.clone();
    let resident = Resident::new(machine, spec.clone(), &before.digest, before.pool.clone());
    let (there, same) = (machine.clone(), resident.clone());
    blocking(machine, &spec.component, move || same.link(&there, found).map(drop)).await?;
    version(machine, spec, places, resident)
}

fn version(
    machine: &Arc<Machine>,
    spec: &HandlerSpec,
    places: &Arc<Semaphore>,
    resident: Arc<Resident>,
) -> Result<Arc<LoadedVersion>, DeployError> {
    let services = Services::new(&machine.outside, &spec.name, &spec.grants)
        .map_err(|text| host(&spec.component, &text))?;
    let owner = machine.tenants.owner(&spec.name);
    let services = services.of(owner.tenant.clone());
    Ok(Arc::new(LoadedVersion::new(Code {
        machine: machine.clone(),
        name: spec.name.as_str().into(),
        digest: resident.digest.clone(),
        shelf: Shelf::new(resident.pool.clone(), owner.clone(), spec.instances),
        owner,
        component: resident,
        limits: spec.limits,
        services: Arc::new(services),
        places: places.clone(),
    })))
}

async fn read(
    machine: &Arc<Machine>,
    spec: &Arc<HandlerSpec>,
    known: Option<&str>,
) -> Result<(Read, Look), DeployError> {
    // Limited, so that many deployments don't delay loading components for waiting messages.
    let _turn = machine.deploying.acquire().await;
    let (there, its, known) = (machine.clone(), spec.clone(), known.map(str::to_owned));
    blocking(machine, &spec.component, move || look_aside(&there, &its, known.as_deref())).await
}

/// Reads a large file at low priority. Hashing it takes as much processor time as thousands of calls, and a tenant may
/// deploy any number of files.
fn look_aside(
    machine: &Machine,
    spec: &Arc<HandlerSpec>,
    known: Option<&str>,
) -> Result<(Read, Look), DeployError> {
    if !Look::at(&spec.component).is_larger_than(LARGE) {
        return look_into(machine, spec, known);
    }
    thread::scope(|scope| {
        let aside = thread::Builder::new().name(LOOKING.to_owned()).spawn_scoped(scope, || {
            // If this fails, the thread works at normal priority.
            let _ = rustix::process::setpriority_process(None, LOW_PRIORITY);
            look_into(machine, spec, known)
        });
        match aside.map(ScopedJoinHandle::join) {
            Ok(Ok(found)) => found,
            Ok(Err(panic)) => resume_unwind(panic),
            // The thread couldn't be started, so use this one.
            Err(_) => look_into(machine, spec, known),
        }
    })
}

fn look_into(
    machine: &Machine,
    spec: &Arc<HandlerSpec>,
    known: Option<&str>,
) -> Result<(Read, Look), DeployError> {
    let (bytes, look) = read_file(machine, spec)?;
    let digest = digest::of(&bytes);
    if known == Some(digest.as_str()) {
        return Ok((Read::Same, look));
    }
    recognise(&spec.component, &bytes)?;
    let pool = pool(machine, spec, &bytes)?;
    drop(bytes);
    let resident = Resident::new(machine, spec.clone(), &digest, pool);
    // If there is room, load the component now: its file may have changed by the time of its first message.
    if !machine.residents.has_room()
        && let Some(fit) =
            machine.cache.as_ref().and_then(|cache| cache.fit(&digest, resident.handler()))
    {
        say_network(spec, fit.wants_network);
        return Ok((Read::Fits(resident), look));
    }
    match load::cached(machine, &resident.pool, &digest) {
        Some(found) => {
            take_in(machine, spec, &resident, found)?;
            Ok((Read::Fits(resident), look))
        }
        None => Ok((Read::Unknown(resident), look)),
    }
}

fn read_file(machine: &Machine, spec: &HandlerSpec) -> Result<(Vec<u8>, Look), DeployError> {
    file::read(&spec.component, machine.max_component)
}

async fn compile(
    machine: &Arc<Machine>,
    spec: &Arc<HandlerSpec>,
    resident: &Arc<Resident>,
) -> Result<(), DeployError> {
    let compiled = machine.compiler.compile(Work::of(machine, spec, &resident.digest)).await?;
    let (there, its, resident) = (machine.clone(), spec.clone(), resident.clone());
    let taken = blocking(machine, &spec.component, move || {
        let found = load::compiled(&there, &resident.pool, &its.component, &compiled)?;
        take_in(&there, &its, &resident, found)
    });
    taken.await
}

/// Checks that a component is compatible with its handler, and links it.
fn take_in(
    machine: &Machine,
    spec: &Arc<HandlerSpec>,
    resident: &Arc<Resident>,
    found: load::Found,
) -> Result<(), DeployError> {
    let wants_network = fit::wants_network(&resident.pool.engine, &found.component);
    let kept = found.kept;
    resident.link(machine, found)?;
    say_network(spec, wants_network);
    if let (true, Some(cache)) = (kept, &machine.cache) {
        cache.add_fit(
            &resident.digest,
            Fit { handler: resident.handler().to_owned(), wants_network },
        );
    }
    Ok(())
}

fn say_network(spec: &HandlerSpec, wants_network: bool) {
    if wants_network {
        tracing::warn!(handler = spec.name, "component imports sockets, which handlers can't use");
    }
}

/// Runs work that may block its thread.
async fn blocking<T: Send + 'static>(
    machine: &Machine,
    path: &Path,
    work: impl FnOnce() -> Result<T, DeployError> + Send + 'static,
) -> Result<T, DeployError> {
    let done = machine.guests().spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(host(path, &error.to_string())))
}

/// Rejects limits that the pool can't provide.
pub(crate) fn check_limits(machine: &Machine, spec: &HandlerSpec) -> Result<(), DeployError> {
    let (asked, most) = (spec.limits.memory, machine.max_memory);
    if asked > most {
        return Err(DeployError::Limit {
            handler: spec.name.clone(),
            key: "limits.memory",
            asked,
            most,
        });
    }
    Ok(())
}

fn pool(machine: &Machine, spec: &HandlerSpec, component: &[u8]) -> Result<Arc<Pool>, DeployError> {
    let pool = machine.pool(needs::profile(component));
    pool.map_err(|error| DeployError::NoPool { path: spec.component.clone(), error })
}

fn recognise(path: &Path, bytes: &[u8]) -> Result<(), DeployError> {
    let not = |text: &str| {
        Err(DeployError::NotAComponent { path: path.to_owned(), text: text.to_owned() })
    };
    match (bytes.get(..4), bytes.get(4..8)) {
        (Some(MAGIC), Some(version)) if *version == COMPONENT => Ok(()),
        (Some(MAGIC), Some(version)) if *version == CORE_MODULE => not(
            "it is a core module; build it for the target wasm32-wasip2, or wrap it with `wasm-tools component new`",
        ),
        (Some(MAGIC), Some(_)) => {
            not("it is in a version of the format that this host does not know")
        }
        _ if bytes.is_empty() => not("the file is empty"),
        _ => not("the file does not begin as WebAssembly does"),
    }
}

fn host(path: &Path, text: &str) -> DeployError {
    DeployError::Host { path: path.to_owned(), text: text.to_owned() }
}
