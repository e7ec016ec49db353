//! Keeps artifacts on disk across restarts.
//!
//! Loading an artifact means running it as machine code. The cache therefore trusts an artifact
//! only if no other user can have written it, and if its digest is the one in its manifest, a JSON
//! file next to it. See docs/adr/0019.
//!
//! When the operator resets or removes a tenant, all its artifacts become invalid. This is called
//! an *erasure*, and each erasure has an id.
//!
//! A handler *pins* the artifact that it uses, so that the cache doesn't remove it to make room.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::files;
use crate::budget::{TenantBudget, UnnamedFile};
use crate::digest::sha256;
use crate::errors::SandboxError;
use crate::os::is_in_memory;

/// Change this whenever the format of the files changes.
const FORMAT: u32 = 4;
const ARTIFACT: &str = ".cwasm";
const MANIFEST: &str = ".json";
const TENANT_HASH_DIGITS: usize = 16;
const MAX_ARTIFACT_BYTES: u64 = 1024 * 1024 * 1024;
const MAX_MANIFEST_BYTES: u64 = 64 * 1024;
/// Maximum total size of the artifacts that no handler uses. See [`DiskCache::prune`].
const MAX_UNUSED_BYTES: u64 = 4 * 1024 * 1024 * 1024;
/// If the cache is on tmpfs, the limit for unused artifacts is a twentieth of the host's memory
/// instead.
const UNUSED_MEMORY_DIVISOR: u64 = 20;
/// A tenant with more than a sixteenth of the room for unused artifacts loses its own first.
const UNUSED_SHARE_DIVISOR: u64 = 16;
/// Maximum number of entries in a manifest's list `compatible`. Beyond it, the oldest entry is
/// dropped, and the component must be checked again if a handler has that entry's settings.
const MAX_RESULTS: usize = 32;

/// Identifies a component's artifact. `namespace` names the tenant. Tenants don't share artifacts,
/// because a fast deployment would reveal that another tenant has the same component.
pub(crate) fn artifact_key(namespace: &str, digest: &str) -> Arc<str> {
    format!("components/{namespace}/{digest}").into()
}

/// The folder of artifacts. Its functions identify a component by its [`artifact_key`].
pub(crate) struct DiskCache {
    folder: PathBuf,
    /// A hash of the engine's settings that affect the compiled code.
    engine: u64,
    max_unused_bytes: u64,
    /// The artifacts, by the name of their files without the suffix. So a tenant's are adjacent.
    index: Mutex<BTreeMap<String, IndexEntry>>,
    /// Held while a manifest is changed, so that concurrent changes aren't lost.
    write_lock: Mutex<()>,
    /// The id of the latest erasure, by tenant.
    erasures: Mutex<HashMap<String, u64>>,
}

#[derive(Default)]
struct IndexEntry {
    size: u64,
    /// When the artifact was stored, or when the cache last found it pinned. `None` if it was
    /// pinned but isn't stored yet.
    used_at: Option<SystemTime>,
    pin: ArtifactPin,
}

/// Keeps an artifact in the cache until the pin is dropped.
#[derive(Clone, Default)]
pub(crate) struct ArtifactPin(Arc<()>);

/// The metadata of an artifact, stored next to it.
#[derive(Serialize, Deserialize)]
struct Manifest {
    /// The name of the artifact's files, without the suffix. If it differs from their real name,
    /// somebody has renamed the files to pass them off as another component's.
    key: String,
    /// SHA-256 of the artifact.
    digest: String,
    size: u64,
    /// Digests of the handler settings that the component is compatible with, oldest first. After a
    /// restart, the host needn't load the component to check those settings again.
    compatible: Vec<String>,
}

impl DiskCache {
    /// Creates the folder if it is missing. Fails if it belongs to another user.
    pub(crate) fn open(folder: &Path, engine: u64, memory: u64) -> Result<Self, SandboxError> {
        let index = files::create_folder(folder).and_then(|()| build_index(folder));
        let index = index.map_err(|error| SandboxError::Cache(folder.to_owned(), error))?;

        let is_tmpfs = File::open(folder).is_ok_and(|folder| is_in_memory(&folder));
        Ok(Self {
            max_unused_bytes: if is_tmpfs {
                memory / UNUSED_MEMORY_DIVISOR
            } else {
                MAX_UNUSED_BYTES
            },
            folder: folder.to_owned(),
            engine,
            index: Mutex::new(index),
            write_lock: Mutex::new(()),
            erasures: Mutex::default(),
        })
    }

    /// The name that stands for a tenant in keys. It changes with each erasure, so a later tenant
    /// of the same name can't find an old file, even one that wasn't deleted.
    pub(crate) fn namespace(&self, tenant: &str) -> String {
        match self.erasures.lock().get(tenant) {
            Some(erasure) => format!("{tenant}@{erasure}"),
            None => tenant.to_owned(),
        }
    }

    /// Deletes the tenant's files from before this erasure. If there are none, it neither uses the
    /// disk nor waits for a write.
    pub(crate) fn erase_tenant(&self, tenant: &str, erasure: u64) {
        if self.erasures.lock().insert(tenant.to_owned(), erasure) == Some(erasure) {
            return;
        }

        let (hash, suffix) = (tenant_hash(tenant), format!("@{erasure}"));
        // The tenant's keys continue with `-`, and `.` is the next character.
        let own = format!("{hash}-")..format!("{hash}.");
        let erased: Vec<_> =
            self.index.lock().extract_if(own, |key, _| !key.ends_with(&suffix)).collect();
        for (key, _) in erased {
            let _guard = self.write_lock.lock();
            self.remove_files(&key);
        }
    }

    /// Forgets a tenant's latest erasure. Its files stay, and [`Self::erase_tenant`] with the same
    /// id makes them usable again.
    pub(crate) fn forget_erasure(&self, tenant: &str) {
        self.erasures.lock().remove(tenant);
    }

    /// Keeps a component's artifact in the cache while a handler uses it. The artifact needn't be
    /// stored yet.
    pub(crate) fn pin(&self, component: &str) -> ArtifactPin {
        let mut index = self.index.lock();
        // Forget the entries of components that never compiled. Doing so only when the index's size
        // is a power of two keeps the average cost constant.
        if index.len().is_power_of_two() {
            index.retain(|_, entry| entry.used_at.is_some() || entry.is_pinned());
        }
        let entry = index.entry(self.key(component)).or_default();
        entry.mark_used();
        entry.pin.clone()
    }

    /// Whether the cache has an artifact of the component. Doesn't read or verify it.
    pub(crate) fn contains(&self, component: &str) -> bool {
        self.read_manifest(component).is_some_and(|manifest| self.has_artifact(&manifest))
    }

    /// Whether the component has passed an earlier check with the same handler settings, and its
    /// artifact still exists. `settings` is a digest of those settings.
    pub(crate) fn is_compatible(&self, component: &str, settings: &str) -> bool {
        let manifest = self.read_manifest(component).filter(|found| self.has_artifact(found));
        manifest.is_some_and(|manifest| manifest.compatible.iter().any(|known| known == settings))
    }

    pub(crate) fn add_compatibility(&self, component: &str, settings: String) {
        let _guard = self.write_lock.lock();
        let Some(mut manifest) = self.read_manifest(component) else { return };
        if !manifest.compatible.contains(&settings) {
            if manifest.compatible.len() >= MAX_RESULTS {
                manifest.compatible.remove(0);
            }
            manifest.compatible.push(settings);
            self.write_manifest(&manifest);
        }
    }

    /// Stores an artifact. Returns false if that failed, which only makes the next start slower.
    pub(crate) fn insert(&self, component: &str, artifact: impl Read) -> bool {
        let key = self.key(component);
        let _guard = self.write_lock.lock();
        if self.is_erased(component) {
            return false;
        }

        let Some((size, digest)) = self.write(&format!("{key}{ARTIFACT}"), artifact) else {
            return false;
        };
        let manifest = Manifest { key, digest, size, compatible: Vec::new() };
        if !self.write_manifest(&manifest) {
            return false;
        }

        let mut index = self.index.lock();
        // An erasure during the write couldn't find these files in the index.
        if self.is_erased(component) {
            self.remove_files(&manifest.key);
            return false;
        }
        let entry = index.entry(manifest.key).or_default();
        entry.size = size;
        entry.used_at = Some(SystemTime::now());
        drop(index);
        self.prune(self.max_unused_bytes);
        true
    }

    /// Returns a private copy of an artifact, or `None` if it is missing or doesn't match its
    /// manifest. Nobody can change or truncate the copy after the check, or while its code runs.
    pub(crate) fn verified_copy(
        &self,
        component: &str,
        budget: &Arc<TenantBudget>,
    ) -> Option<UnnamedFile> {
        let manifest = self.read_manifest(component)?;
        self.read(&manifest.artifact_name(), |file| {
            let mut copy = UnnamedFile::new(Some(&self.folder), budget)?;
            let (_, digest) = files::copy(file.take(MAX_ARTIFACT_BYTES), &mut copy)?;
            manifest.verify(&digest).map(|()| copy)
        })
    }

    /// The name of a component's files, without the suffix. `KIND/TENANT@ERASURE/NAME` becomes
    /// `TENANT_HASH-HASH@ERASURE`.
    fn key(&self, component: &str) -> String {
        let namespace = component.split('/').nth(1).unwrap_or_default();
        let hash = sha256(format!("{FORMAT}/{}/{component}", self.engine));
        match namespace.split_once('@') {
            Some((tenant, erasure)) => format!("{}-{hash}@{erasure}", tenant_hash(tenant)),
            None => format!("{}-{hash}", tenant_hash(namespace)),
        }
    }

    /// Whether the component's key is from before its tenant's latest erasure.
    fn is_erased(&self, component: &str) -> bool {
        let namespace = component.split('/').nth(1).unwrap_or_default();
        let tenant = namespace.split('@').next().unwrap_or_default();
        self.namespace(tenant) != namespace
    }

    fn remove_files(&self, key: &str) {
        let _ = fs::remove_file(self.folder.join(format!("{key}{MANIFEST}")));
        let _ = fs::remove_file(self.folder.join(format!("{key}{ARTIFACT}")));
    }

    fn has_artifact(&self, manifest: &Manifest) -> bool {
        let metadata = fs::symlink_metadata(self.folder.join(manifest.artifact_name()));
        metadata.is_ok_and(|metadata| metadata.is_file() && metadata.len() == manifest.size)
    }

    fn read_manifest(&self, component: &str) -> Option<Manifest> {
        let key = self.key(component);
        self.read(&format!("{key}{MANIFEST}"), |file| {
            let text = io::read_to_string(file.take(MAX_MANIFEST_BYTES))?;
            let manifest: Manifest = serde_json::from_str(&text)?;
            if manifest.key != key {
                return Err(io::Error::other("it belongs to another component"));
            }
            Ok(manifest)
        })
    }

    fn write_manifest(&self, manifest: &Manifest) -> bool {
        let name = format!("{}{MANIFEST}", manifest.key);
        serde_json::to_vec(manifest).is_ok_and(|json| self.write(&name, &json[..]).is_some())
    }

    /// Opens a trusted file and passes it to `parse`. Logs all failures, except that the file is
    /// missing.
    fn read<T>(&self, name: &str, parse: impl FnOnce(File) -> io::Result<T>) -> Option<T> {
        let result = files::open_trusted(&self.folder, name).and_then(parse);
        if let Err(error) = &result
            && error.kind() != io::ErrorKind::NotFound
        {
            let path = self.folder.join(name);
            tracing::warn!(path = %path.display(), %error, "cached component not usable: compiling it again");
        }
        result.ok()
    }

    /// Writes a file, and returns its size and digest. If that fails, logs the error and returns
    /// `None`.
    fn write(&self, name: &str, content: impl Read) -> Option<(u64, String)> {
        let result = files::replace(&self.folder, name, content);
        if let Err(error) = &result {
            let path = self.folder.join(name);
            tracing::warn!(path = %path.display(), %error, "compiled component not cached");
        }
        result.ok()
    }

    /// Removes unused artifacts until the remaining unused ones have at most `max_bytes`.
    fn prune(&self, max_bytes: u64) {
        let mut index = self.index.lock();
        index.values_mut().filter(|entry| entry.is_pinned()).for_each(IndexEntry::mark_used);
        let surplus = choose_surplus(&index, max_bytes);
        for key in &surplus {
            index.remove(key);
        }

        // Handlers that are loading needn't wait for the disk.
        drop(index);
        surplus.iter().for_each(|key| self.remove_files(key));
    }
}

/// Chooses the unused artifacts to remove, so that the remaining unused ones have at most
/// `max_bytes`.
///
/// Artifacts that were recently used should stay, because a rollback may need them, or their tenant
/// may be loaded again. So those that were used longest ago go first. But before that, the tenants
/// with more than their share lose theirs, starting with the largest tenant. A tenant that deploys
/// all day can therefore take only that share from the others.
fn choose_surplus(index: &BTreeMap<String, IndexEntry>, max_bytes: u64) -> Vec<String> {
    let unused = || index.iter().filter(|(_, entry)| !entry.is_pinned());
    let mut total: u64 = unused().map(|(_, entry)| entry.size).sum();
    if total <= max_bytes {
        return Vec::new();
    }

    let mut tenants: HashMap<&str, Unused<'_>> = HashMap::new();
    for (key, entry) in unused() {
        let tenant = key.split_once('-').map_or("", |(tenant, _)| tenant);
        let tenant = tenants.entry(tenant).or_default();
        tenant.bytes += entry.size;
        tenant.artifacts.push(Reverse((entry.used_at, key, entry.size)));
    }

    let share = max_bytes / UNUSED_SHARE_DIVISOR;
    let mut order: BinaryHeap<_> =
        tenants.iter().filter_map(|(name, tenant)| Some((tenant.rank(share)?, *name))).collect();
    let mut surplus = Vec::new();
    while total > max_bytes
        && let Some((_, name)) = order.pop()
        && let Some(tenant) = tenants.get_mut(name)
        && let Some(Reverse((_, key, size))) = tenant.artifacts.pop()
    {
        tenant.bytes -= size;
        total -= size;
        surplus.push(key.to_owned());
        order.extend(tenant.rank(share).map(|rank| (rank, name)));
    }
    surplus
}

fn tenant_hash(tenant: &str) -> String {
    let mut hash = sha256(tenant);
    hash.truncate(TENANT_HASH_DIGITS);
    hash
}

/// The artifacts of one tenant that no handler uses.
#[derive(Default)]
struct Unused<'a> {
    bytes: u64,
    /// The time of last use, key and size of each. The one that was used longest ago is on top.
    artifacts: BinaryHeap<Reverse<(Option<SystemTime>, &'a str, u64)>>,
}

impl Unused<'_> {
    /// The tenant with the highest rank loses an artifact next. `None` if it has none.
    fn rank(&self, share: u64) -> Option<(u64, Reverse<Option<SystemTime>>)> {
        let Reverse((used_at, ..)) = self.artifacts.peek()?;
        Some((self.bytes.saturating_sub(share), Reverse(*used_at)))
    }
}

impl IndexEntry {
    fn mark_used(&mut self) {
        if let Some(time) = &mut self.used_at {
            *time = SystemTime::now();
        }
    }

    fn is_pinned(&self) -> bool {
        Arc::strong_count(&self.pin.0) > 1
    }
}

impl Manifest {
    fn verify(&self, digest: &str) -> io::Result<()> {
        if digest == self.digest { Ok(()) } else { Err(io::Error::other("digest mismatch")) }
    }

    fn artifact_name(&self) -> String {
        format!("{}{ARTIFACT}", self.key)
    }
}

/// Lists the artifacts in the folder, and removes unfinished files. If another host shares the
/// folder and is writing such a file right now, that host loses the artifact, and stores it again
/// at its next start.
fn build_index(folder: &Path) -> io::Result<BTreeMap<String, IndexEntry>> {
    let mut index = BTreeMap::new();
    for file in fs::read_dir(folder)? {
        let file = file?;
        let name = file.file_name().to_string_lossy().into_owned();
        if name.ends_with(files::TEMPORARY) {
            let _ = fs::remove_file(file.path());
        } else if let Some(key) = name.strip_suffix(ARTIFACT)
            && let Ok(metadata) = file.metadata()
        {
            let size = metadata.len();
            let used_at = metadata.modified().ok();
            index.insert(key.to_owned(), IndexEntry { size, used_at, pin: Default::default() });
        }
    }

    Ok(index)
}

#[cfg(test)]
#[path = "disk_tests.rs"]
mod tests;
