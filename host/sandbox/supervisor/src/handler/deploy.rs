//! Turns a handler's file into a component that can be called: inspects, compiles, checks and links
//! it.

use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Instant;

use parking_lot::Mutex;
use pumphouse_protocol::common::lower_thread_priority;
use pumphouse_protocol::{PAGE_BYTES, check_initial_memory};
use tokio_util::sync::CancellationToken;

use super::component::{ComponentFile, HandlerContext, LazyComponent};
use super::version::LoadedVersion;
use crate::budget::{CompilerPermit, UnnamedFile};
use crate::compile::{Compiler, Inspection};
use crate::component::{ComponentReader, Fingerprint};
use crate::digest::sha256;
use crate::errors::ComponentError;
use crate::resources::LoadedComponent;
use crate::settings::InstancePolicy;
use crate::tenant::Tenant;

/// Larger files are read at low priority. Hashing one takes as much processor time as thousands of
/// calls, and a tenant may deploy any number of them.
const LARGE_FILE_BYTES: u64 = 1 << 20;
/// A compiler holds the whole file in memory, so a file may be at most a quarter as large as the
/// host's memory.
const MEMORY_DIVISOR: u64 = 4;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Priority {
    Background,
    /// For a rollback. Its file is read at the normal thread priority even if it is large, and
    /// doesn't wait behind deployments.
    Urgent,
}

/// The result of looking for a component in the disk cache.
enum Cached {
    /// The cache has an artifact that is known to be compatible. Loading it is left to the
    /// handler's first call.
    Compatible,
    Artifact(UnnamedFile),
    Nothing,
}

/// Loads the component in a file.
pub(super) async fn from_file(
    handler: &Arc<HandlerContext>,
    path: &Path,
    priority: Priority,
) -> Result<Arc<LazyComponent>, ComponentError> {
    let (context, cancel) = (handler.clone(), handler.resources.compiler.new_cancellation());
    let _cancel_on_drop = cancel.clone().drop_guard();
    let (component, cached) = read_in_turn(handler, path, priority, move |path, memory| {
        inspect(&context, path, memory, &cancel)
    })
    .await?;
    let loaded = match cached {
        Cached::Compatible => return Ok(component),
        Cached::Artifact(artifact) => component.load_cached(artifact).await?,
        Cached::Nothing => None,
    };
    let loaded = match loaded {
        Some(loaded) => loaded,
        None => {
            let _compiling = CompilingGuard::new(&component);
            component.compile().await?
        }
    };

    let record = move || {
        record_compatibility(&component, &loaded);
        component
    };
    Ok(handler.resources.run_blocking(record).await?)
}

/// Shows a compilation in the handler's status until it is dropped.
struct CompilingGuard<'a>(&'a LazyComponent);

impl<'a> CompilingGuard<'a> {
    fn new(component: &'a LazyComponent) -> Self {
        *component.handler.compiling.lock() = Some(component.file.digest.to_string());
        Self(component)
    }
}

impl Drop for CompilingGuard<'_> {
    fn drop(&mut self) {
        self.0.handler.compiling.lock().take_if(|digest| **digest == *self.0.file.digest);
    }
}

/// Links an earlier version's component again, for the handler's current limits and grants.
pub(super) async fn from_previous(
    handler: &Arc<HandlerContext>,
    previous: &LoadedVersion,
) -> Result<Arc<LazyComponent>, ComponentError> {
    let previous = previous.component();
    let loaded = previous.get().await.map_err(|fault| ComponentError::Host(fault.detail))?;
    let component = LazyComponent::new(handler, previous.file.clone(), previous.pool.clone());
    component.inherit(&loaded).await?;
    Ok(component)
}

pub(super) async fn file_digest(
    handler: &HandlerContext,
    path: &Path,
) -> Result<String, ComponentError> {
    let limit = handler.resources.settings.max_component_bytes;
    read_in_turn(handler, path, Priority::Background, move |path, _memory| {
        ComponentReader::open(path, limit)?.finish()
    })
    .await
}

/// Runs `work`, which reads a file, on one of the sandbox's blocking threads.
///
/// A read first waits for a permit of its tenant's semaphore, and only then for a permit of the
/// semaphore that all tenants share. So however many reads a tenant requests, only a few are ahead
/// of another tenant's. A rollback skips both queues, unless its tenant has used up the time that
/// it may spend on such urgent reads.
async fn read_in_turn<T: Send + 'static>(
    handler: &HandlerContext,
    path: &Path,
    priority: Priority,
    work: impl FnOnce(&Path, CompilerPermit) -> Result<T, ComponentError> + Send + 'static,
) -> Result<T, ComponentError> {
    let path = path.to_owned();
    if priority == Priority::Urgent {
        let memory = reserve_for_file(&handler.owner.tenant, &path).await?;
        let permit = handler.resources.rollback_limit.clone().acquire_owned().await;
        let tenant = handler.owner.tenant.clone();
        if tenant.rollback_budget.is_available() {
            let read = move || {
                let (_permit, start) = (permit, Instant::now());
                let result = work(&path, memory);
                tenant.rollback_budget.spend(start.elapsed());
                result
            };
            return handler.resources.run_blocking(read).await?;
        }
    }

    let tenant_permit = handler.owner.tenant.deploy_limit.clone().acquire_owned().await;
    let memory = reserve_for_file(&handler.owner.tenant, &path).await?;
    let host_permit = handler.resources.deploy_limit.clone().acquire_owned().await;

    let read = move || {
        // The permits move to the thread, because the read continues even if the caller stops
        // waiting.
        let _permits = (host_permit, tenant_permit);
        let is_large = Fingerprint::read(&path).size > LARGE_FILE_BYTES;
        if !is_large {
            return work(&path, memory);
        }
        run_at_low_priority(|| work(&path, memory)).unwrap_or(Err(ComponentError::ShutDown))
    };
    handler.resources.run_blocking(read).await?
}

async fn reserve_for_file(tenant: &Tenant, path: &Path) -> Result<CompilerPermit, ComponentError> {
    let size = Fingerprint::read(path).size;
    let limit = tenant.budget.shared.capacity / MEMORY_DIVISOR;
    if size > limit {
        return Err(ComponentError::TooLargeForHost { size, limit });
    }

    Ok(Compiler::admit_inspection(tenant, size).await)
}

/// Lets a compiler inspect a file, and looks for its component in the disk cache. Blocks.
fn inspect(
    handler: &Arc<HandlerContext>,
    path: &Path,
    memory: CompilerPermit,
    cancel: &CancellationToken,
) -> Result<(Arc<LazyComponent>, Cached), ComponentError> {
    let HandlerContext { resources, spec, owner, .. } = &**handler;
    let Inspection { digest, summary, bundle } =
        resources.compiler.inspect(&owner.tenant, path, memory, cancel)?;
    // This checks only the largest memory. The worker checks the sum of all memories when an
    // instance starts.
    check_initial_memory(summary.memory_pages, spec.limits.memory)
        .map_err(ComponentError::Incompatible)?;
    let pool = resources.pool(summary.profile).map_err(ComponentError::NoPool)?;

    let digest = Arc::<str>::from(digest);
    let to_text = |digest: [u8; 32]| Arc::from(hex::encode(digest));
    let file = ComponentFile {
        path: path.into(),
        code_digest: summary.code_digest.map_or_else(|| digest.clone(), to_text),
        digest,
        code_bytes: summary.code_bytes,
        interpreter: summary.interpreter.map(to_text),
        bundle: bundle.map(Arc::new),
        default_policy: if summary.reuses_instances {
            InstancePolicy::Reused
        } else {
            InstancePolicy::Fresh
        },
        has_last_call: summary.has_last_call,
        has_middleware: summary.has_middleware,
        initial_memory: summary.memory_pages * PAGE_BYTES,
    };
    let component = LazyComponent::new(handler, file, pool);

    // The artifact is normally loaded now, and not at the first call. By then, the disk cache may
    // have lost it, and the file may have changed, so that it can't be compiled again. But if the
    // memory cache is full and the component is known to be compatible, leave the loading to that
    // call.
    if resources.memory_cache.is_full()
        && let Some(cache) = &resources.disk_cache
        && cache.is_compatible(&component.key(), &settings_digest(&component))
    {
        return Ok((component, Cached::Compatible));
    }
    if let Some(artifact) = component.open_cached() {
        return Ok((component, Cached::Artifact(artifact)));
    }

    Ok((component, Cached::Nothing))
}

fn record_compatibility(component: &LazyComponent, loaded: &LoadedComponent) {
    if let (true, Some(cache)) = (loaded.is_cached, &component.handler.resources.disk_cache) {
        cache.add_compatibility(&component.key(), settings_digest(component));
    }
}

/// Hashes everything about a handler that decides whether a component is compatible. Includes the
/// build of the host, because another build may decide differently.
fn settings_digest(component: &LazyComponent) -> String {
    let HandlerContext { resources, spec, .. } = &*component.handler;
    let profile = component.pool.profile;
    sha256(format!("{}/{profile:?}/{}", resources.build_id, spec.limits.memory))
}

/// Runs `work` at low priority, and waits for it. Uses a new thread, because a thread can't raise
/// its priority again.
fn run_at_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> Option<T> {
    let work = Mutex::new(Some(work));
    let run = || work.lock().take().map(|work| work());
    thread::scope(|scope| {
        let thread =
            thread::Builder::new().name("pumphouse-read".into()).spawn_scoped(scope, || {
                lower_thread_priority();
                run()
            });
        match thread {
            Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            // The thread couldn't be started, so use this one.
            Err(_) => run(),
        }
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::handler::LoadedHandler;
    use crate::resources::Resources;
    use crate::settings::{HandlerSpec, SandboxSettings};

    #[tokio::test]
    async fn a_rollback_is_urgent_until_its_tenant_has_spent_its_budget() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(LARGE_FILE_BYTES + 1).unwrap();
        let settings = SandboxSettings { max_instances: 2, ..SandboxSettings::default() };
        let resources =
            Arc::new(Resources::new(settings, Arc::new(crate::no_worker::NoWorker)).unwrap());
        resources.tenants.owner("greedy/a").tenant.rollback_budget.spend(Duration::from_secs(60));

        for (name, priority, expected) in [
            ("acme/a", Priority::Background, true),
            ("acme/a", Priority::Urgent, false),
            ("greedy/a", Priority::Urgent, true),
        ] {
            let handler =
                LoadedHandler::new(resources.clone(), HandlerSpec::new(name, file.path()));
            let has_low_priority = read_in_turn(&handler.context, file.path(), priority, |_, _| {
                Ok(thread::current().name() == Some("pumphouse-read"))
            });
            assert_eq!(has_low_priority.await.unwrap(), expected, "{name}");
        }
    }
}
