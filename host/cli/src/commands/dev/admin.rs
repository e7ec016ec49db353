//! The port and the token of the admin API during `dev`. Each build starts a new host. All of them
//! use the same port and token, so that the web UI stays signed in.

use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use anyhow::{Context, Result};
use pumphouse_config::{Host, Secret};
use tempfile::NamedTempFile;
use tokio::task::spawn_blocking;

use crate::commands::ui::Link;
use crate::remote::client::Client;
use crate::remote::target::Target;

pub(super) struct Admin {
    /// Stays open while one host replaces another. Otherwise, another program could take the port,
    /// and the web UI would send it the token.
    listener: TcpListener,
    address: SocketAddr,
    token: String,
    /// The file from which each host reads the token. Only this user can read it.
    token_file: NamedTempFile,
}

impl Admin {
    /// Listens on any free port, and generates a token.
    pub(super) fn bind() -> Result<Self> {
        let listener =
            TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("can't listen for the web UI")?;
        listener.set_nonblocking(true)?;

        let token = format!("{:032x}", rand::random::<u128>());
        let mut token_file = NamedTempFile::new().context("can't create a temporary file")?;
        token_file.write_all(token.as_bytes()).context("can't write a temporary file")?;
        Ok(Self { address: listener.local_addr()?, listener, token, token_file })
    }

    pub(super) fn configure(&self, host: &mut Host) {
        host.admin_listen = Some(self.address);
        host.admin_token = Some(Secret::File(self.token_file.path().to_owned()));
    }

    /// A duplicate of the socket, for one host.
    pub(super) fn listener(&self) -> Result<tokio::net::TcpListener> {
        Ok(self.listener.try_clone()?.try_into()?)
    }

    pub(super) async fn create_link(&self) -> Result<Link> {
        let client =
            Client::new(Target::plain(&self.address.to_string(), Some(self.token.clone())));
        spawn_blocking(move || Link::create(&client)).await?
    }
}
