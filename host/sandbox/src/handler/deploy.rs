//! Turns a file into a component: reads, compiles, checks and links it.

use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Arc;
use std::thread;

use super::component::{HandlerContext, LazyComponent, Parts};
use super::version::LoadedVersion;
use crate::engine::Profile;
use crate::errors::ComponentError;
use crate::file::{self, Fingerprint, RepeatCounter};
use crate::files::{self, Bundle};
use crate::os::lower_thread_priority;
use crate::resources::LoadedComponent;
use crate::util::sha256;
use crate::worlds::{compat, precheck};

/// Larger files are read at low priority. Hashing one takes as much processor time as thousands of
/// calls, and a tenant may deploy any number of them.
const LARGE_FILE_BYTES: u64 = 1 << 20;

/// What a handler's file contains.
enum Content {
    /// The version in use.
    Unchanged,
    /// A compatible component that the disk cache has.
    Cached(Arc<LazyComponent>),
    NotCompiled(Arc<LazyComponent>),
}

/// Loads the component in the handler's file. Returns none if the file still has the current
/// digest.
pub(super) async fn from_file(
    handler: &Arc<HandlerContext>,
    path: &Path,
    current_digest: Option<String>,
) -> Result<(Option<Arc<LazyComponent>>, Fingerprint), ComponentError> {
    let resources = &handler.resources;
    let is_watched = handler.spec.watch && handler.spec.component.as_deref() == Some(path);
    let (handler, path) = (handler.clone(), path.to_owned());
    let permit = resources.deploy_limit.acquire().await;
    let inspection = resources.run_blocking(move || {
        let work = || inspect(&handler, &path, current_digest.as_deref());
        let is_large = Fingerprint::read(&path).size > LARGE_FILE_BYTES;
        if is_large { run_at_low_priority(work) } else { work() }
    });

    let (content, fingerprint) = inspection.await?;
    drop(permit);
    let component = match content {
        Content::Unchanged => return Ok((None, fingerprint)),
        Content::Cached(component) => component,
        Content::NotCompiled(component) => {
            let compiling = CompilingGuard::new(&component);
            let loaded = tokio::select! {
                loaded = component.compile() => loaded,
                () = wait_until_replaced(&component, fingerprint), if is_watched => {
                    Err(ComponentError::FileChanged)
                }
            };
            drop(compiling);
            let loaded = loaded?;
            let record = move || {
                record_compatibility(&component, &loaded);
                Ok(component)
            };
            resources.run_blocking(record).await?
        }
    };
    Ok((Some(component), fingerprint))
}

/// Shows a compilation in the handler's status until it is dropped.
struct CompilingGuard<'a>(&'a LazyComponent);

impl<'a> CompilingGuard<'a> {
    fn new(component: &'a LazyComponent) -> Self {
        *component.handler.compiling.lock() = Some(component.digest.to_string());
        Self(component)
    }
}

impl Drop for CompilingGuard<'_> {
    fn drop(&mut self) {
        self.0.handler.compiling.lock().take_if(|digest| **digest == *self.0.digest);
    }
}

/// Returns when the handler's file has another content than this component, and is no longer being
/// written.
async fn wait_until_replaced(component: &LazyComponent, mut known: Fingerprint) {
    let resources = &component.handler.resources;
    let mut content = RepeatCounter::default();
    loop {
        tokio::time::sleep(resources.settings.scan_interval).await;
        let path = component.path.clone();
        let now = resources.run_blocking(move || Ok(Fingerprint::read(&path))).await;
        let Some(now) = now.ok().filter(|now| *now != known) else { continue };
        let Some(digest) = file_digest(&component.handler).await else { continue };

        if *digest == *component.digest {
            known = now;
        } else if content.record(digest) == 2 {
            return;
        }
    }
}

/// Links an earlier version's component again, for the handler's current limits and grants.
pub(super) async fn from_previous(
    handler: &Arc<HandlerContext>,
    previous: &LoadedVersion,
) -> Result<Arc<LazyComponent>, ComponentError> {
    let previous = previous.component();
    compat::check_profile(previous.pool.profile, &handler.spec.grants)?;
    let loaded = previous.get().await.map_err(|fault| ComponentError::Host(fault.detail))?;
    let component = LazyComponent::new(handler, previous.parts(), previous.pool.clone());
    let link = move || {
        component.link(loaded.component.clone(), loaded.is_cached)?;
        Ok(component)
    };
    handler.resources.run_blocking(link).await
}

/// The digest of the handler's file. `None` if it can't be read.
pub(super) async fn file_digest(handler: &HandlerContext) -> Option<String> {
    let resources = &handler.resources;
    let path = handler.spec.component.clone()?;
    let limit = resources.settings.max_component_bytes;
    let _permit = resources.deploy_limit.acquire().await;
    let work = move || Ok(sha256(file::read(&path, limit)?.0));
    resources.run_blocking(move || run_at_low_priority(work)).await.ok()
}

/// Reads the handler's file, and looks for its component in the disk cache. Blocks.
fn inspect(
    handler: &Arc<HandlerContext>,
    path: &Path,
    current_digest: Option<&str>,
) -> Result<(Content, Fingerprint), ComponentError> {
    let HandlerContext { resources, spec, .. } = &**handler;
    let (bytes, fingerprint) = file::read(path, resources.settings.max_component_bytes)?;
    let digest = sha256(&bytes);
    if current_digest == Some(&digest) {
        return Ok((Content::Unchanged, fingerprint));
    }

    precheck::check_header(&bytes).map_err(ComponentError::NotAComponent)?;
    let (code, archive) = files::split(&bytes);
    let profile = Profile::choose(code);
    compat::check_profile(profile, &spec.grants)?;
    let pool = resources.pool(profile).map_err(ComponentError::NoPool)?;

    let digest = Arc::<str>::from(digest);
    let (code_digest, bundle) = match archive {
        Some(archive) => {
            let bundle = Bundle::read(archive, resources.settings.cache.as_deref());
            (sha256(code).into(), Arc::new(bundle.map_err(ComponentError::Invalid)?))
        }
        None => (digest.clone(), Bundle::empty()),
    };
    let parts = Parts { path: path.into(), digest, code_digest, bundle };
    let component = LazyComponent::new(handler, parts, pool);

    // If the memory cache is full, leave loading to the first call. Otherwise load now, because the
    // file may have changed by the time of that call.
    if resources.memory_cache.is_full()
        && let Some(cache) = &resources.disk_cache
        && cache.is_compatible(&component.key, &settings_digest(&component))
    {
        return Ok((Content::Cached(component), fingerprint));
    }

    if let Some(loaded) = component.load_cached().transpose()? {
        record_compatibility(&component, &loaded);
    } else {
        precheck::check_interfaces(code)?;
        return Ok((Content::NotCompiled(component), fingerprint));
    }

    Ok((Content::Cached(component), fingerprint))
}

fn record_compatibility(component: &LazyComponent, loaded: &LoadedComponent) {
    if let (true, Some(cache)) = (loaded.is_cached, &component.handler.resources.disk_cache) {
        cache.add_compatibility(&component.key, settings_digest(component));
    }
}

/// Hashes everything about a handler that decides whether a component is compatible. Includes the
/// build of the host, because another build may decide differently.
fn settings_digest(component: &LazyComponent) -> String {
    let HandlerContext { resources, spec, .. } = &*component.handler;
    let profile = component.pool.profile;
    sha256(format!("{}/{profile:?}/{}", resources.build_id, spec.limits.memory))
}

/// Uses a new thread, because a thread can't raise its priority again.
fn run_at_low_priority<T: Send>(work: impl Fn() -> T + Sync) -> T {
    thread::scope(|scope| {
        let thread =
            thread::Builder::new().name("pumphouse-read".into()).spawn_scoped(scope, || {
                lower_thread_priority();
                work()
            });
        match thread {
            Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            // The thread couldn't be started, so use this one.
            Err(_) => work(),
        }
    })
}
