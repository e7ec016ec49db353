//! The admin token: how a host gets it, and how the commands of the same user find it.
//!
//! Without `host.admin.token`, a host generates a token at each start. It writes the token and the
//! address of the admin API to its state directory. The host also creates a symlink to that
//! directory in the user's home, so that a command can find the token from the port alone. See ADR
//! 30.

use std::fs;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::fs::{OpenOptionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use pumphouse_config::{Host, Secret};
use pumphouse_contract::with_causes;
use tokio::sync::watch;

use crate::error::{Error, Result};

pub(crate) const TOKEN_FILE: &str = "admin.token";
pub(crate) const ADDRESS_FILE: &str = "admin.address";
/// How often the host reads its token again.
const READ_INTERVAL: Duration = Duration::from_secs(1);

/// The token of the running host.
pub(crate) struct AdminToken {
    current: watch::Receiver<String>,
    link: Option<PathBuf>,
}

impl AdminToken {
    /// Reads or generates the token. The caller must have locked the state directory and bound the
    /// port.
    pub(crate) fn open(host: &Host, address: SocketAddr) -> Result<Self> {
        let secret = match &host.admin_token {
            Some(secret) => {
                // Remove any token that an earlier start has generated, so that commands don't use
                // it.
                let _ = fs::remove_file(host.state.join(TOKEN_FILE));
                secret.clone()
            }
            None => generate(&host.state, address)?,
        };

        let token = secret.resolve_token();
        let token =
            token.map_err(|source| Error::Secret { key: "host.admin.token".to_owned(), source })?;
        let (sender, current) = watch::channel(token);
        tokio::spawn(poll_token(secret, sender));
        Ok(Self { current, link: create_link(&host.state, address.port()) })
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<String> {
        self.current.clone()
    }
}

impl Drop for AdminToken {
    fn drop(&mut self) {
        if let Some(link) = &self.link {
            let _ = fs::remove_file(link);
        }
    }
}

fn generate(state: &Path, address: SocketAddr) -> Result<Secret> {
    let file = state.join(TOKEN_FILE);
    let token = format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>());
    let written = write_atomically(&file, &token)
        .and_then(|()| write_atomically(&state.join(ADDRESS_FILE), &address.to_string()));

    match written {
        Ok(()) => {}
        // Go on with the existing token file. A host must be able to start on a full disk, because
        // handling messages frees space.
        Err(error) if file.exists() => {
            tracing::warn!(path = %file.display(), %error, "admin token not renewed");
        }
        Err(error) => return Err(Error::file("write", &file, error)),
    }
    Ok(Secret::File(file))
}

/// Replaces a file with a new one that has this line, and that only its owner can read. Readers see
/// either the old or the new line, never a part of one.
fn write_atomically(path: &Path, line: &str) -> io::Result<()> {
    let temporary = path.with_extension("new");
    let _ = fs::remove_file(&temporary);

    let mut file = fs::File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;
    writeln!(file, "{line}")?;
    fs::rename(temporary, path)
}

/// Reads the secret repeatedly, and sends each new value to `token`. While the secret's file is
/// missing or invalid, the previous token stays valid.
async fn poll_token(secret: Secret, token: watch::Sender<String>) {
    let mut has_warned = false;
    while !token.is_closed() {
        tokio::time::sleep(READ_INTERVAL).await;
        let secret = secret.clone();
        let Ok(result) = tokio::task::spawn_blocking(move || secret.resolve_token()).await else {
            return;
        };

        match &result {
            Ok(new) if *new != *token.borrow() => {
                token.send_replace(new.clone());
                tracing::info!(target: "pumphouse::audit", "admin token replaced");
            }
            Err(error) if !has_warned => {
                let error = with_causes(error);
                tracing::warn!(error, "admin token not replaced; the earlier one stays valid");
            }
            Ok(_) | Err(_) => {}
        }
        has_warned = result.is_err();
    }
}

/// Creates the symlink to the state directory. Returns `None` if the user has no writable home
/// directory. The commands then need the configuration file to find the token.
fn create_link(state: &Path, port: u16) -> Option<PathBuf> {
    let link = link_path(port)?;
    fs::create_dir_all(link.parent()?).ok()?;
    let _ = fs::remove_file(&link);
    symlink(state.canonicalize().ok()?, &link).ok()?;
    Some(link)
}

/// Where this user's host on this port puts the symlink to its state directory.
pub fn link_path(port: u16) -> Option<PathBuf> {
    let configured = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from);
    let directory = configured
        .filter(|path| path.is_absolute())
        .or_else(|| Some(std::env::home_dir()?.join(".local/state")))?;
    Some(directory.join(format!("pumphouse/hosts/{port}")))
}

/// A token, and the only address to which it may be sent.
#[derive(Debug, PartialEq)]
pub struct FoundToken {
    /// The address of the admin API.
    pub listen: SocketAddr,
    /// The bearer token.
    pub token: String,
}

impl FoundToken {
    /// The token that the last host with this state directory generated.
    pub fn from_state_directory(state: &Path) -> Option<Self> {
        let listen = fs::read_to_string(state.join(ADDRESS_FILE)).ok()?.trim().parse().ok()?;
        let token = Secret::File(state.join(TOKEN_FILE)).resolve_token().ok()?;
        Some(Self { listen, token })
    }

    /// The token of the host with this configuration.
    pub fn from_config(host: &Host) -> Option<Self> {
        let Some(secret) = &host.admin_token else {
            return Self::from_state_directory(&host.state);
        };
        Some(Self { listen: host.admin_listen?, token: secret.resolve_token().ok()? })
    }
}
