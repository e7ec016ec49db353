//! `pumphouse ui`: opens the web UI, signed in with the command's token.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, fs};

use anyhow::{Result, ensure};
use pumphouse_admin::NewSignInCode;
use pumphouse_store::tokens::SignInCode;

use crate::args::Ui;
use crate::exit::{Exit, note, print};
use crate::host::is_terminal;
use crate::output::render::count;
use crate::remote::client::Client;

/// Begins the name of each temporary file that redirects to a link.
const FILE_PREFIX: &str = "pumphouse-ui-";

pub(crate) fn ui(Ui { host }: &Ui) -> Result<Exit> {
    let link = Link::create(&Client::find(host)?)?;
    print(&link.url);

    let advice = if link.open() {
        "opening your browser; if that fails, open this link"
    } else {
        "open this link in a browser"
    };
    note(format!("{advice}; it works once, for {}", link.lifetime()));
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
        // The link is printed to a terminal, so a malicious host must not be able to put control
        // characters into it.
        ensure!(code.chars().all(|c| c.is_ascii_alphanumeric()), "the host sent an invalid code");
        Ok(Self { url: format!("{}/#code={code}", client.url()), expires_in_seconds })
    }

    /// For example "2 minutes".
    pub(super) fn lifetime(&self) -> String {
        count(self.expires_in_seconds / 60, "minute")
    }

    /// Starts the user's browser, if the output goes to a terminal. Returns whether the browser was
    /// started.
    pub(super) fn open(&self) -> bool {
        if !is_terminal() {
            return false;
        }
        let Some(program) = find_browser() else { return false };
        // Don't pass the link as an argument, because other users of this machine can read a
        // program's arguments, and could sign in first. Pass a private file that redirects to the
        // link.
        let Ok(file) = write_redirect(&self.url) else { return false };

        let mut browser = Command::new(program);
        browser.arg(file).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        // A later Ctrl-C in this terminal must not close the browser.
        browser.process_group(0).spawn().is_ok()
    }
}

/// Writes a page that only this user can read, and that sends the browser to `url`.
fn write_redirect(url: &str) -> io::Result<PathBuf> {
    remove_expired_redirects();

    let url = url.replace('&', "&amp;").replace('"', "&quot;");
    let mut file = tempfile::Builder::new().prefix(FILE_PREFIX).suffix(".html").tempfile()?;
    writeln!(file, r#"<!doctype html><meta http-equiv="refresh" content="0;url={url}">"#)?;
    Ok(file.into_temp_path().keep()?)
}

/// Removes the redirect files of earlier runs, if their links have expired. A run can't remove its
/// own file, because it may end before the browser has read it.
fn remove_expired_redirects() {
    let Ok(entries) = fs::read_dir(env::temp_dir()) else { return };
    let redirects =
        entries.flatten().filter(|it| it.file_name().to_string_lossy().starts_with(FILE_PREFIX));

    for redirect in redirects {
        let modified = redirect.metadata().and_then(|metadata| metadata.modified());
        if modified.is_ok_and(|at| at.elapsed().is_ok_and(|age| age > SignInCode::LIFETIME)) {
            // Removing fails if the file belongs to another user.
            let _ = fs::remove_file(redirect.path());
        }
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
