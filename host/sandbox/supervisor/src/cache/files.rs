//! File operations for the cache of compiled code. They trust a file only if no other user than the
//! host's can have written it.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::Path;

use ring::digest::{Context, SHA256};
use rustix::fs::{Mode, OFlags};

/// The suffix of a file that is still being written.
pub(super) const TEMPORARY: &str = ".tmp";
const WRITABLE_BY_OTHERS: u32 = 0o022;
const COPY_BUFFER_BYTES: usize = 64 * 1024;
const READ_ONLY: OFlags = OFlags::RDONLY.union(OFlags::CLOEXEC);

/// Creates the folder if it is missing. Fails if it belongs to another user.
pub(super) fn create_folder(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    if let Ok(true) = make_private(folder) {
        tracing::warn!(folder = %folder.display(), "other users could write to the cache folder; made it private");
    }
    open_folder(folder).map(drop)
}

/// Takes away other users' access to the folder, if it is ours and they can write to it. Returns
/// whether that was the case. With `fsGroup`, Kubernetes makes the folder writable at each mount.
///
/// The files in it keep their modes, so those that others could have changed stay untrusted.
fn make_private(folder: &Path) -> io::Result<bool> {
    let flags = READ_ONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW;
    let folder = File::from(rustix::fs::open(folder, flags, Mode::empty())?);
    let metadata = folder.metadata()?;
    if metadata.uid() != rustix::process::geteuid().as_raw()
        || metadata.mode() & WRITABLE_BY_OTHERS == 0
    {
        return Ok(false);
    }
    folder.set_permissions(Permissions::from_mode(0o700)).map(|()| true)
}

/// Opens a file if no other user can write to it or to its folder. Doesn't follow links or block on
/// pipes.
pub(super) fn open_trusted(folder: &Path, name: &str) -> io::Result<File> {
    // The folder is checked every time, because a user who can write to its parent could replace
    // it.
    let flags = READ_ONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK;
    let file = File::from(rustix::fs::openat(open_folder(folder)?, name, flags, Mode::empty())?);
    if !file.metadata()?.is_file() {
        return Err(io::Error::other("it is not a file"));
    }
    check_owner(file)
}

fn open_folder(folder: &Path) -> io::Result<File> {
    check_owner(rustix::fs::open(folder, READ_ONLY | OFlags::DIRECTORY, Mode::empty())?.into())
}

fn check_owner(file: File) -> io::Result<File> {
    let metadata = file.metadata()?;
    let owner = metadata.uid();
    let user = rustix::process::geteuid().as_raw();
    if owner != user {
        return Err(io::Error::other(format!(
            "it belongs to user {owner}, but the host runs as user {user}; use a separate folder"
        )));
    }

    if metadata.mode() & WRITABLE_BY_OTHERS != 0 {
        return Err(io::Error::other(format!(
            "other users can write to it (mode {:o}) and could inject machine code; run `chmod 700`",
            metadata.mode() & 0o7777
        )));
    }

    Ok(file)
}

/// Replaces a file atomically, so readers never see half of it. Also replaces a directory of that
/// name. Returns the size and the SHA-256 digest of the content.
pub(super) fn replace(folder: &Path, name: &str, content: impl Read) -> io::Result<(u64, String)> {
    let mut file = tempfile::Builder::new()
        .suffix(TEMPORARY)
        .permissions(Permissions::from_mode(0o400))
        .tempfile_in(folder)?;
    let size_and_digest = copy(content, &mut file)?;
    let path = folder.join(name);
    if fs::symlink_metadata(&path).is_ok_and(|metadata| metadata.is_dir()) {
        fs::remove_dir_all(&path)?;
    }

    file.persist(path)?;
    Ok(size_and_digest)
}

/// Copies all bytes, and returns their number and their SHA-256 digest.
pub(super) fn copy(source: impl Read, mut target: impl Write) -> io::Result<(u64, String)> {
    let mut source = BufReader::with_capacity(COPY_BUFFER_BYTES, source);
    let (mut size, mut digest) = (0, Context::new(&SHA256));
    while !source.fill_buf()?.is_empty() {
        size += source.buffer().len() as u64;
        digest.update(source.buffer());
        target.write_all(source.buffer())?;
        source.consume(source.buffer().len());
    }
    Ok((size, hex::encode(digest.finish())))
}
