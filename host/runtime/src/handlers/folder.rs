//! The components of one handler on this host's disk.
//!
//! A component's file stays on the disk while a [`Component`] for it exists. The file of the
//! version that ran last also stays, so that the host can start while the store is unavailable. All
//! other files are deleted, because the store has their components.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use parking_lot::Mutex;
use pumphouse_admin::{DeploymentError, Upload};
use pumphouse_sandbox::ComponentError;
use pumphouse_store::versions::{CHUNK_BYTES, ChangeKind, Digest, Hasher, Settings, Versions};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter};

use super::compression::{compress, decompress};

/// The folder for components, in the state directory. It has a folder for each tenant, which has a
/// folder for each of the tenant's handlers.
const DIRECTORY: &str = "components";
/// Contains the digest of the version that ran last.
const LAST_RUN_FILE: &str = "last-run";

/// Deletes the components of all handlers but these, which have their full names. Blocks.
pub(crate) fn retain_handlers(state: &Path, handlers: &[String]) {
    // Some file systems ignore the case.
    let kept: HashSet<String> = handlers.iter().map(|name| name.to_ascii_lowercase()).collect();
    let list = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten();

    for tenant in list(&state.join(DIRECTORY)) {
        for handler in list(&tenant.path()) {
            let name =
                format!("{}/{}", tenant.file_name().display(), handler.file_name().display());
            // The operator may keep other files here, so delete only the folders that have the
            // host's `last-run` file.
            if !kept.contains(&name.to_ascii_lowercase())
                && handler.path().join(LAST_RUN_FILE).exists()
            {
                let _ = fs::remove_dir_all(handler.path());
                // Fails unless it is empty.
                let _ = fs::remove_dir(tenant.path());
            }
        }
    }
}

pub(crate) struct Folder {
    handler: String,
    path: PathBuf,
    store: Arc<dyn Versions>,
    /// The files that must not be deleted. A path is listed once for each [`KeptFile`] that refers
    /// to it.
    kept: Mutex<Vec<PathBuf>>,
}

impl Folder {
    pub(crate) fn new(state: &Path, handler: &str, store: Arc<dyn Versions>) -> Arc<Self> {
        let path = state.join(DIRECTORY).join(handler);
        Arc::new(Self { handler: handler.to_owned(), path, store, kept: Mutex::default() })
    }

    /// Keeps this version's file on the disk until the result is dropped. The file needn't exist
    /// yet.
    pub(crate) fn component(self: &Arc<Self>, digest: &Digest) -> Component {
        Component { file: self.keep(self.path_of(digest)), digest: digest.clone() }
    }

    pub(crate) fn last_run(&self) -> Option<Digest> {
        fs::read_to_string(self.path.join(LAST_RUN_FILE)).ok()?.try_into().ok()
    }

    /// The settings that an earlier version last had. `None` if the history doesn't have that
    /// version, or if the store fails.
    pub(crate) async fn last_settings_of(&self, digest: &Digest) -> Option<Settings> {
        let mut history = self.store.history(&self.handler).await.ok()?.value;
        Some(history.last_runs.remove(digest)?.settings)
    }

    /// Whether a rollback chose the active version. False if the store fails.
    pub(crate) async fn is_rollback(&self) -> bool {
        let Ok(history) = self.store.history(&self.handler).await else { return false };
        history.value.last_activation().is_some_and(|entry| entry.kind == ChangeKind::Rollback)
    }

    /// Forgets which version ran last. Also removes the file of that version, unless the file is in
    /// use.
    pub(crate) fn forget_last_run(&self) {
        let record = self.path.join(LAST_RUN_FILE);
        let _ = fs::remove_file(&record);
        self.release(&record);
    }

    fn path_of(&self, digest: &Digest) -> PathBuf {
        self.path.join(format!("{digest}.wasm"))
    }

    fn keep(self: &Arc<Self>, path: PathBuf) -> KeptFile {
        self.kept.lock().push(path.clone());
        KeptFile { folder: self.clone(), path }
    }

    /// Removes one entry for `path` from `kept`. Then deletes all files that are no longer needed,
    /// including files that a crash has left behind.
    fn release(&self, path: &Path) {
        let mut kept = self.kept.lock();
        if let Some(position) = kept.iter().position(|it| it == path) {
            kept.swap_remove(position);
        }

        let record = self.path.join(LAST_RUN_FILE);
        let last_run = self.last_run().map(|digest| self.path_of(&digest));
        for file in fs::read_dir(&self.path).into_iter().flatten().flatten().map(|it| it.path()) {
            if !kept.contains(&file) && file != record && last_run.as_ref() != Some(&file) {
                let _ = fs::remove_file(file);
            }
        }
    }
}

struct KeptFile {
    folder: Arc<Folder>,
    path: PathBuf,
}

impl Drop for KeptFile {
    fn drop(&mut self) {
        self.folder.release(&self.path);
    }
}

/// Keeps the file of a version on the disk.
pub(crate) struct Component {
    file: KeptFile,
    pub(crate) digest: Digest,
}

impl Component {
    pub(crate) fn path(&self) -> &Path {
        &self.file.path
    }

    /// Writes the file from an upload with this digest.
    pub(crate) async fn receive(&self, upload: &mut Upload) -> Result<(), DeploymentError> {
        let mut new = NewFile::create(&self.file.folder).await.map_err(disk_unavailable)?;
        while let Some(bytes) = upload.read().await? {
            new.writer.write_all(&bytes).await.map_err(disk_unavailable)?;
        }
        new.persist(self.path()).await.map_err(disk_unavailable)
    }

    /// Copies the file into the store.
    pub(crate) async fn copy_to_store(&self) -> Result<(), DeploymentError> {
        let Folder { handler, store, .. } = &*self.file.folder;

        let mut file = File::open(self.path()).await.map_err(disk_unavailable)?;
        let mut index = 0;
        while let Some(chunk) = read_chunk(&mut file).await.map_err(disk_unavailable)? {
            let chunk = compress(chunk).await.map_err(disk_unavailable)?;
            store.put_chunk(handler, &self.digest, index, chunk).await?;
            index += 1;
        }
        Ok(())
    }

    /// Copies the file from the store, unless it is already on the disk and intact.
    pub(crate) async fn fetch(&self) -> Result<(), ComponentError> {
        if digest_of(self.path()).await.is_ok_and(|found| found == self.digest) {
            return Ok(());
        }

        let Folder { handler, store, .. } = &*self.file.folder;
        let mut new = NewFile::create(&self.file.folder).await.map_err(disk_error)?;
        let mut hasher = Hasher::default();
        for index in 0..u32::MAX {
            let chunk = store.chunk(handler, &self.digest, index).await;
            let chunk = chunk.map_err(|error| ComponentError::Host(error.text))?;
            let Some(chunk) = chunk else { break };

            // After a damaged chunk, the digest can't match.
            let Some(chunk) = decompress(chunk).await.map_err(disk_error)? else { break };
            hasher.update(&chunk);
            new.writer.write_all(&chunk).await.map_err(disk_error)?;
        }

        if hasher.finish() != self.digest {
            let problem = "its copy in the store is missing or damaged; deploy it again";
            return Err(ComponentError::Host(problem.to_owned()));
        }
        new.persist(self.path()).await.map_err(disk_error)
    }

    /// Records this version as the one that ran last. Its file then stays on the disk for the
    /// host's next start, instead of the previous version's file.
    pub(crate) async fn record_as_last_run(&self) -> io::Result<()> {
        let folder = &self.file.folder;
        if folder.last_run().as_ref() == Some(&self.digest) {
            return Ok(());
        }

        let mut new = NewFile::create(folder).await?;
        new.writer.write_all(self.digest.as_str().as_bytes()).await?;
        new.persist(&folder.path.join(LAST_RUN_FILE)).await
    }
}

/// A file that is written under a temporary name, and renamed when it is complete.
struct NewFile {
    writer: BufWriter<File>,
    temporary: KeptFile,
}

impl NewFile {
    async fn create(folder: &Arc<Folder>) -> io::Result<Self> {
        let temporary = folder.keep(folder.path.join(format!("{:x}.new", rand::random::<u64>())));
        tokio::fs::create_dir_all(&folder.path).await?;

        let file = File::create(&temporary.path).await?;
        Ok(Self { writer: BufWriter::with_capacity(CHUNK_BYTES, file), temporary })
    }

    async fn persist(mut self, path: &Path) -> io::Result<()> {
        self.writer.flush().await?;
        self.writer.get_ref().sync_all().await?;
        tokio::fs::rename(&self.temporary.path, path).await
    }
}

async fn digest_of(path: &Path) -> io::Result<Digest> {
    let (mut file, mut hasher) = (File::open(path).await?, Hasher::default());
    while let Some(chunk) = read_chunk(&mut file).await? {
        hasher.update(&chunk);
    }
    Ok(hasher.finish())
}

/// Returns `None` at the end of the file.
async fn read_chunk(file: &mut File) -> io::Result<Option<Vec<u8>>> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    let size = file.take(CHUNK_BYTES as u64).read_to_end(&mut chunk).await?;
    Ok((size > 0).then_some(chunk))
}

fn disk_unavailable(error: io::Error) -> DeploymentError {
    DeploymentError::Unavailable(disk_error(error).to_string())
}

fn disk_error(error: io::Error) -> ComponentError {
    ComponentError::Host(format!("the host's disk failed: {error}"))
}
