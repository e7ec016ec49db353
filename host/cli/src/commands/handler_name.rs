//! Finds the handler that a command is about.

use anyhow::{Context, Result, bail};

use crate::args::HandlerOptions;
use crate::commands::client::Client;
use crate::commands::hosts::LOCAL_STATUS;
use crate::commands::render::{list, text};

/// The most handlers that an error lists.
const MAX_LISTED: usize = 10;

/// Returns a client for the host, and the handler's name as `tenant/name`.
pub(super) fn connect(options: &HandlerOptions) -> Result<(Client, String)> {
    let client = Client::find(&(&options.host).into())?;
    let handler = find_handler(&client, options.handler.as_deref())?;
    Ok((client, handler))
}

/// Without a name, the current folder's counts. `pumphouse build` gives it to the component too.
pub(super) fn find_handler(client: &Client, given: Option<&str>) -> Result<String> {
    let wanted = match given {
        Some(name) => name.to_owned(),
        None => folder_name()?,
    };

    let status = client.get(LOCAL_STATUS)?;
    let all: Vec<_> = list(&status, "handlers").iter().map(|it| text(it, "name")).collect();
    let is_wanted = |name: &&String| **name == wanted || name.ends_with(&format!("/{wanted}"));
    let matches: Vec<_> = all.iter().filter(is_wanted).cloned().collect();

    match matches.as_slice() {
        [only] => Ok(only.clone()),
        [] if all.is_empty() => bail!("the host has no handler for this token; ask its operator"),
        [] => bail!("the host has no handler {wanted:?}; use --handler with {}", choices(&all)),
        _ => bail!("several tenants have {wanted:?}; use --handler with {}", choices(&matches)),
    }
}

fn folder_name() -> Result<String> {
    let folder = std::env::current_dir().context("can't read the current folder")?;
    Ok(folder.file_name().unwrap_or_default().to_string_lossy().into_owned())
}

fn choices(names: &[String]) -> String {
    match names.split_at_checked(MAX_LISTED) {
        Some((first, [_, ..])) => format!("one of {}, …", first.join(", ")),
        _ => names.join(" or "),
    }
}
