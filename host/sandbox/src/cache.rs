//! Keeps compiled components on disk across restarts.
//!
//! Loading an artifact means running it as machine code in this process. The cache therefore trusts an artifact only if
//! nobody else can write to its folder and its digest was sealed with the host's own key. It loads a private copy
//! without a name, made while the digest was computed.

use std::fs::{self, DirBuilder, File, Metadata, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use rustix::fs::OFlags;
use wasmtime::Engine;

use crate::digest;
use crate::errors::SandboxError;
use crate::proof::{Fit, Proof, Subject};
use crate::seal::Seal;
use crate::stock::Stock;

/// Change this whenever the format of the files changes.
const FORMAT: &str = "2";
const ARTIFACT: &str = "cwasm";
const PROOF: &str = "proof";
/// The extension of the first format's digest files.
const DIGEST: &str = "sha256";
const UNFINISHED: &str = "tmp";
const KEY: &str = "key";
const OTHERS_WRITE: u32 = 0o022;
const LARGEST: u64 = 1024 * 1024 * 1024;
const LARGEST_PROOF: u64 = 64 * 1024;
/// How long an artifact may exist without its proof, because another host may be writing it.
const UNPAIRED: Duration = Duration::from_secs(600);

/// The folder of compiled components.
#[derive(Debug)]
pub(crate) struct Cache {
    folder: PathBuf,
    engine: String,
    seal: Seal,
    most_unused: u64,
    temporary: AtomicU64,
    stock: Mutex<Stock>,
    /// Held while a proof is changed, so that concurrent changes aren't lost.
    proofs: Mutex<()>,
}

/// Keeps the artifact of a component in the cache until dropped.
#[derive(Debug)]
pub(crate) struct Held {
    cache: Arc<Cache>,
    key: Box<str>,
}

impl Drop for Held {
    fn drop(&mut self) {
        self.cache.stock().release(&self.key);
    }
}

/// A verified copy of an artifact. It has no name, so nobody else can open it and change or truncate it while its code
/// runs.
#[derive(Debug)]
pub(crate) struct Kept {
    copy: File,
    proof: Proof,
}

impl Kept {
    /// A path to the copy, valid until `self` is dropped.
    pub(crate) fn path(&self) -> PathBuf {
        PathBuf::from(format!("/proc/self/fd/{}", self.copy.as_raw_fd()))
    }

    pub(crate) fn bytes(&self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(usize::try_from(self.proof.size).unwrap_or(0));
        (&self.copy).seek(SeekFrom::Start(0))?;
        (&self.copy).take(LARGEST).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

impl Cache {
    /// Creates the folder and its key if they are missing. Rejects them if other users can access them.
    ///
    /// # Errors
    /// The text names the problem and its solution.
    pub(crate) fn open(
        folder: &Path,
        key: Option<&Path>,
        engine: &Engine,
        most_unused: u64,
    ) -> Result<Self, SandboxError> {
        let refused = |text: String| SandboxError::Cache { path: folder.to_owned(), text };
        let mut builder = DirBuilder::new();
        builder.recursive(true).mode(0o700);
        builder.create(folder).map_err(|error| refused(format!("can't be made: {error}")))?;
        let found =
            fs::metadata(folder).map_err(|error| refused(format!("can't be read: {error}")))?;
        check_owner(&found).map_err(refused)?;
        let beside = folder.with_extension(KEY);
        let (seal, new) = Seal::open(key.unwrap_or(&beside)).map_err(refused)?;
        let stock =
            take_stock(folder, new).map_err(|error| refused(format!("can't be read: {error}")))?;
        Ok(Self {
            folder: folder.to_owned(),
            engine: digest::of_hash(&engine.precompile_compatibility_hash()),
            seal,
            most_unused,
            temporary: AtomicU64::new(0),
            stock: Mutex::new(stock),
            proofs: Mutex::new(()),
        })
    }

    /// Marks a component as used by a handler, even if it isn't in the cache yet.
    pub(crate) fn hold(self: &Arc<Self>, component: &str) -> Held {
        let key = self.key(component).into_boxed_str();
        self.stock().hold(&key);
        Held { cache: self.clone(), key }
    }

    /// Whether the cache has an artifact of the component. Doesn't read or verify it.
    pub(crate) fn has(&self, component: &str) -> bool {
        let proof = self.proof(component);
        proof.is_some_and(|proof| self.is_there(component, &proof))
    }

    /// Returns the stored result if the component was already found to be compatible with a handler and its artifact
    /// still exists.
    pub(crate) fn fit(&self, component: &str, handler: &str) -> Option<Fit> {
        let proof = self.proof(component)?;
        let fit = proof.fit(handler)?;
        self.is_there(component, &proof).then(|| fit.clone())
    }

    /// Stores that a component is compatible with a handler. A failure only makes the next start slower.
    pub(crate) fn add_fit(&self, component: &str, fit: Fit) {
        let _alone = self.proofs.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(mut proof) = self.proof(component) else { return };
        if proof.fit(&fit.handler) == Some(&fit) {
            return;
        }
        proof.add(fit);
        let path = self.path(component, PROOF);
        if let Err(error) = self.replace(&path, self.sealed(component, &proof).as_bytes()) {
            tracing::warn!(path = %path.display(), %error, "compiled component not cached");
        }
    }

    /// Returns the artifact of a component if it exists and is unchanged. Copies it piece by piece, so it needs little
    /// memory.
    pub(crate) fn get(&self, component: &str) -> Option<Kept> {
        let proof = self.proof(component)?;
        let path = self.path(component, ARTIFACT);
        let file = match open(&path) {
            Ok(Some((file, _))) => file,
            Ok(None) => return None,
            Err(error) => {
                poisoned(&path, &error.to_string());
                return None;
            }
        };
        let copied = self.unnamed().and_then(|copy| {
            let digest = digest::of_copied((&file).take(LARGEST), &copy)?;
            Ok((digest, copy))
        });
        match copied {
            Ok((digest, copy)) if digest == proof.digest => return Some(Kept { copy, proof }),
            Ok(_) => poisoned(&path, "its bytes are others"),
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "compiled component not read from the cache");
            }
        }
        None
    }

    /// Creates a file without a name on the same disk.
    fn unnamed(&self) -> io::Result<File> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).mode(0o600);
        let flags = i32::try_from(OFlags::TMPFILE.bits()).unwrap_or_default();
        if let Ok(file) = options.clone().custom_flags(flags).open(&self.folder) {
            return Ok(file);
        }
        // Not every file system supports `O_TMPFILE`.
        let path = self.temporary(&self.folder.join("copy"));
        let file = options.create_new(true).open(&path)?;
        fs::remove_file(&path)?;
        Ok(file)
    }

    /// Stores an artifact. Returns false if that failed, which only makes the next start slower.
    pub(crate) fn put(&self, component: &str, artifact: &[u8]) -> bool {
        let path = self.path(component, ARTIFACT);
        let proof = Proof::new(digest::of(artifact), artifact.len() as u64);
        let _alone = self.proofs.lock().unwrap_or_else(PoisonError::into_inner);
        let stored = self.replace(&path, artifact).and_then(|()| {
            let sealed = self.sealed(component, &proof);
            self.replace(&self.path(component, PROOF), sealed.as_bytes())
        });
        if let Err(error) = &stored {
            tracing::warn!(path = %path.display(), %error, "compiled component not cached");
            return false;
        }
        self.stock().put(&self.key(component), proof.size, SystemTime::now());
        self.prune();
        true
    }

    fn key(&self, component: &str) -> String {
        digest::of(format!("{FORMAT}/{}/{component}", self.engine).as_bytes())
    }

    fn path(&self, component: &str, extension: &str) -> PathBuf {
        self.folder.join(self.key(component)).with_extension(extension)
    }

    fn subject<'a>(&'a self, component: &'a str) -> Subject<'a> {
        Subject { component, engine: &self.engine }
    }

    fn sealed(&self, component: &str, proof: &Proof) -> String {
        proof.sealed(&self.subject(component), &self.seal)
    }

    fn proof(&self, component: &str) -> Option<Proof> {
        let path = self.path(component, PROOF);
        let text = match open(&path) {
            Ok(Some((file, _))) => {
                let mut text = String::new();
                file.take(LARGEST_PROOF).read_to_string(&mut text).map(|_| text)
            }
            Ok(None) => return None,
            Err(error) => Err(error),
        };
        let sealed = text.map_err(|error| error.to_string()).and_then(|text| {
            Proof::open(&text, &self.subject(component), &self.seal)
                .ok_or_else(|| "it was not sealed with this host's key".to_owned())
        });
        sealed.inspect_err(|touched| poisoned(&path, touched)).ok()
    }

    fn is_there(&self, component: &str, proof: &Proof) -> bool {
        let found = fs::symlink_metadata(self.path(component, ARTIFACT));
        found.is_ok_and(|found| found.is_file() && found.len() == proof.size)
    }

    /// Replaces a file atomically, so readers never see half of it.
    fn replace(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let temporary = self.temporary(path);
        let written = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o400)
            .open(&temporary)
            .and_then(|mut file| file.write_all(bytes))
            .and_then(|()| rename(&temporary, path));
        if written.is_err() {
            drop(fs::remove_file(&temporary));
        }
        written
    }

    /// A unique path in the same folder.
    fn temporary(&self, path: &Path) -> PathBuf {
        let number = self.temporary.fetch_add(1, Ordering::Relaxed);
        path.with_extension(format!("{}-{number}.{UNFINISHED}", std::process::id()))
    }

    /// Removes the oldest unused artifacts if they exceed the maximum size.
    fn prune(&self) {
        let surplus = self.stock().surplus(self.most_unused);
        for key in surplus {
            let path = self.folder.join(&*key);
            drop(fs::remove_file(path.with_extension(PROOF)));
            drop(fs::remove_file(path.with_extension(ARTIFACT)));
        }
    }

    fn stock(&self) -> MutexGuard<'_, Stock> {
        self.stock.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn check_owner(found: &Metadata) -> Result<(), String> {
    let (owner, own) = (found.uid(), rustix::process::geteuid().as_raw());
    if owner != own {
        return Err(format!(
            "belongs to user {owner} and the host runs as user {own}; give the host a folder of its own"
        ));
    }
    if found.mode() & OTHERS_WRITE != 0 {
        return Err(format!(
            "can be written by others (mode {:o}), who could plant machine code; run `chmod 700`",
            found.mode() & 0o7777
        ));
    }
    Ok(())
}

/// Opens a file if it exists and only this host's user can write to it. Doesn't follow links or block on pipes.
fn open(path: &Path) -> io::Result<Option<(File, Metadata)>> {
    let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK;
    let file = OpenOptions::new()
        .read(true)
        .custom_flags(i32::try_from(flags.bits()).unwrap_or_default())
        .open(path);
    let file = match file {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let found = file.metadata()?;
    if !found.is_file() {
        return Err(io::Error::other("it is not a file"));
    }
    check_owner(&found).map_err(|text| io::Error::other(format!("it {text}")))?;
    Ok(Some((file, found)))
}

/// Also replaces a directory.
fn rename(from: &Path, to: &Path) -> io::Result<()> {
    match fs::rename(from, to) {
        Err(error) if error.kind() == io::ErrorKind::IsADirectory => {
            fs::remove_dir_all(to)?;
            fs::rename(from, to)
        }
        renamed => renamed,
    }
}

fn poisoned(path: &Path, touched: &str) {
    tracing::warn!(
        path = %path.display(),
        touched,
        "cached component changed on disk: compiling it again"
    );
}

/// Lists the artifacts in the folder. Removes unfinished files and those of older formats, and everything if the key is
/// new. Another host that is storing an artifact right now may lose it and stores it again at its next start.
fn take_stock(folder: &Path, new_key: bool) -> io::Result<Stock> {
    let (mut stock, mut distrusted) = (Stock::default(), 0);
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let extension = path.extension().and_then(|extension| extension.to_str());
        match extension {
            Some(UNFINISHED | DIGEST) => drop(fs::remove_file(&path)),
            Some(PROOF) if new_key => drop(fs::remove_file(&path)),
            Some(ARTIFACT) if new_key => {
                distrusted += 1;
                drop(fs::remove_file(&path));
            }
            Some(ARTIFACT) => take_in(&mut stock, &path),
            _ => {}
        }
    }
    if distrusted > 0 {
        tracing::warn!(
            folder = %folder.display(),
            components = distrusted,
            "cache key replaced: compiling all components again"
        );
    }
    Ok(stock)
}

fn take_in(stock: &mut Stock, path: &Path) {
    let Ok(found) = fs::symlink_metadata(path) else { return };
    let stored = found.modified().unwrap_or(SystemTime::UNIX_EPOCH);
    if !path.with_extension(PROOF).exists() {
        if stored.elapsed().is_ok_and(|age| age > UNPAIRED) {
            drop(fs::remove_file(path));
        }
        return;
    }
    if let Some(key) = path.file_stem().and_then(|stem| stem.to_str()) {
        stock.put(key, found.len(), stored);
    }
}

#[cfg(test)]
#[path = "cache_tests.rs"]
mod tests;
