//! Finds the handler that a command is about.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_admin::{Status, Tenant};
use pumphouse_config::{Config, HandlerConfig};
use pumphouse_contract::names::{ALL_TENANTS, split_tenant_subscription, tenant_of};

use crate::args::{CONFIG_FILE, HandlerOptions};
use crate::host;
use crate::output::render::escape;
use crate::remote::client::{Client, encode};

/// The most handlers that an error lists.
const MAX_LISTED: usize = 10;

/// Returns a client for the host, and the handler's name as `tenant/name`.
pub(crate) fn connect(options: &HandlerOptions) -> Result<(Client, String)> {
    let client = Client::find(&options.host)?;
    let handler = find_handler(&client, options.handler.as_deref())?;
    Ok((client, handler))
}

/// Finds a handler on the host, and returns its full name. Without `given`, looks for the current
/// folder's name, which `pumphouse build` also uses for the component's file.
pub(crate) fn find_handler(client: &Client, given: Option<&str>) -> Result<String> {
    let wanted = match given {
        Some(name) => name.to_owned(),
        None => folder_name()?,
    };

    // The status of all tenants omits one on a plan while it isn't loaded.
    let tenant = encode(tenant_of(&wanted));
    let of_tenant = format!("/status?local=true&tenant={tenant}");
    let status = match wanted.contains('/').then(|| client.get::<Status>(&of_tenant)) {
        Some(Ok(status)) => status,
        Some(Err(error)) if client.get::<Tenant>(&format!("/v1/tenants/{tenant}")).is_ok() => {
            return Err(error);
        }
        Some(Err(_)) | None => client.local_status()?,
    };

    // Only the operator sees a shared subscription. A short name must not select the handler of
    // whichever tenant on a plan happens to be loaded.
    let has_plans = status.subscriptions.iter().any(|it| tenant_of(&it.handler) == ALL_TENANTS);
    let on_plans = status.subscriptions.iter().filter_map(|it| split_tenant_subscription(&it.name));
    let on_plans = BTreeSet::from_iter(on_plans.map(|(_, tenant)| tenant));
    let names = status.handlers.iter().map(|it| &it.name);
    let all = Vec::from_iter(
        names.filter(|it| !(has_plans && on_plans.contains(tenant_of(it)))).map(|it| escape(it)),
    );
    ensure!(
        !all.is_empty() || !has_plans,
        "the host has no handler {wanted:?}; use --handler TENANT/NAME with a tenant that `pumphouse tenants` lists"
    );
    ensure!(!all.is_empty(), "the host has no handler for this token; ask its operator");
    let found = complete(&wanted, &all, "the host");
    match given {
        Some(_) => found,
        None => found.context("can't use the current folder's name as the handler's"),
    }
}

/// Finds `NAME` or `TENANT/NAME` in a configuration.
pub(crate) fn find_configured<'a>(config: &'a Config, wanted: &str) -> Result<&'a HandlerConfig> {
    let all = Vec::from_iter(config.handlers.keys().cloned());
    ensure!(!all.is_empty(), "the configuration has no handlers");
    let name = complete(wanted, &all, "the configuration")?;
    config.handlers.get(&name).context("unknown handler")
}

/// Reads the project's `pumphouse.toml`. `None` if the file is missing or has no handler, as is
/// usual for a Lambda function. In those cases, it fails instead if the user has named a handler
/// with `--handler`.
pub(crate) fn read_project_config(handler: Option<&str>) -> Result<Option<Config>> {
    let path = Path::new(CONFIG_FILE);
    let loaded = if path.exists() { Some(host::load(path)?) } else { None };
    let config = loaded.map(|it| it.config).filter(|config| !config.handlers.is_empty());
    ensure!(
        config.is_some() || handler.is_none(),
        "--handler names a handler in {CONFIG_FILE}, and the project has none there"
    );
    Ok(config)
}

/// Finds the one full name in `all` that matches `NAME` or `TENANT/NAME`. `owner` says in errors
/// where the list comes from.
fn complete(wanted: &str, all: &[String], owner: &str) -> Result<String> {
    let is_wanted = |name: &&String| *name == wanted || name.ends_with(&format!("/{wanted}"));
    let matches: Vec<_> = all.iter().filter(is_wanted).cloned().collect();

    match matches.as_slice() {
        [only] => Ok(only.clone()),
        [] => bail!(
            "{owner} has no handler {wanted:?}; add it to the configuration, or use --handler with {}",
            choices(all)
        ),
        _ => bail!("several tenants have {wanted:?}; use --handler with {}", choices(&matches)),
    }
}

pub(crate) fn folder_name() -> Result<String> {
    let folder = std::env::current_dir().context("can't read the current folder")?;
    Ok(folder.file_name().unwrap_or_default().to_string_lossy().into_owned())
}

fn choices(names: &[String]) -> String {
    match names.split_at_checked(MAX_LISTED) {
        Some((first, [_, ..])) => format!("one of {}, …", first.join(", ")),
        _ => names.join(" or "),
    }
}
