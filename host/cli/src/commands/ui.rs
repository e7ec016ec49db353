//! `pumphouse ui`: opens the web UI, signed in with the command's token.

use std::env;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use pumphouse_admin::NewSignInCode;

use crate::args::Ui;
use crate::commands::client::Client;
use crate::commands::render::count;
use crate::exit::{Exit, note, print};
use crate::host::is_terminal;

pub(crate) fn ui(Ui { host }: &Ui) -> Result<Exit> {
    let link = Link::create(&Client::find(host)?)?;
    print(&link.url);

    let action = if link.open() { "opening your browser" } else { "open this link in a browser" };
    note(format!("{action}; the link works once, for {}", link.lifetime()));
    Ok(Exit::Done)
}

/// An address that signs in to the web UI.
pub(super) struct Link {
    pub(super) url: String,
    expires_in_seconds: u64,
}

impl Link {
    pub(super) fn create(client: &Client) -> Result<Self> {
        let NewSignInCode { code, expires_in_seconds } = client.post_empty("/v1/sign-in-codes")?;
        // The link goes to a terminal and to other programs, some of which are shell scripts.
        ensure!(code.chars().all(|c| c.is_ascii_alphanumeric()), "the host sent an invalid code");
        Ok(Self { url: format!("{}/#code={code}", client.url()), expires_in_seconds })
    }

    /// For example "2 minutes".
    pub(super) fn lifetime(&self) -> String {
        count(self.expires_in_seconds / 60, "minute")
    }

    /// Starts the user's browser, unless a script reads the output. Returns whether it did.
    pub(super) fn open(&self) -> bool {
        let Some(program) = find_browser().filter(|_| is_terminal()) else { return false };

        let mut browser = Command::new(program);
        browser.arg(&self.url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        // A later Ctrl-C in this terminal must not close the browser.
        browser.process_group(0).spawn().is_ok()
    }
}

fn find_browser() -> Option<OsString> {
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty());
    if let Some(program) = variable("BROWSER") {
        return Some(program);
    }

    if cfg!(target_os = "macos") {
        return variable("SSH_CONNECTION").is_none().then(|| "open".into());
    }
    variable("DISPLAY").or(variable("WAYLAND_DISPLAY")).map(|_| "xdg-open".into())
}
