//! Applies a changed configuration completely, or not at all.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_config::{Changes, Code, Config, Delta, HandlerConfig, Loaded, Subscription};
use pumphouse_contract::Rule;
use tokio::time::timeout;

use crate::connections::databases;
use crate::connections::open::{OpenAttempt, open_all};
use crate::error::{Error, Result, name_handler_if_several, run_blocking};
use crate::handlers;
use crate::plans::Plans;
use crate::plans::signups::check_configuration;
use crate::services::Services;
use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::registry::Registry;

/// How long a reload waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// Applies the configuration in the file. Keeps the current one if anything in it is wrong.
pub(super) async fn reload(path: &Path, services: &Services, plans: &Plans) -> Result<()> {
    let reload = load_and_apply(path, services, plans);
    match &services.loader.config_file {
        Some(config_file) => config_file.while_reloading(reload).await,
        None => reload.await,
    }
}

async fn load_and_apply(path: &Path, services: &Services, plans: &Plans) -> Result<()> {
    let old = services.registry.active();
    let (file, brokers) = (path.to_owned(), old.config.brokers.clone());
    let loaded = run_blocking(move || pumphouse_config::load(&file, &brokers)).await?;
    let loaded = loaded.map_err(Error::Config)?;
    log_warnings(&loaded);

    // The file may be empty by mistake, or because it is still being written. Applying it would
    // stop all subscriptions.
    if loaded.config.subscriptions.is_empty() && !old.config.subscriptions.is_empty() {
        return Err(Error::NoSubscriptions);
    }
    let changes = Config::changes(&old.config, &loaded.config);
    if changes.is_empty() {
        services.registry.set_config_digest(loaded.config.digest);
        tracing::info!("configuration unchanged");
        return Ok(());
    }

    // The sandbox's pools of instances keep their size until a restart. So keep the old
    // `max_instances`: the tenants' default limit and the status are derived from it, and must
    // match the real pools.
    let mut config = loaded.config;
    config.host.max_instances = old.config.host.max_instances;

    check_configuration(&services.store, Some(&old.config), &config).await?;
    let (new, attempts) = prepare(config, &changes, services).await?;
    let is_temporary = old.config.is_volatile() && services.store.cluster.is_none();
    if is_temporary && !new.config.is_volatile() {
        tracing::warn!(
            "state kept in memory, because the host started with only a broker in memory; restart it to use the disk"
        );
    }
    for (subscription, handler) in Config::forgotten_handlers(&old.config, &new.config) {
        tracing::warn!(
            subscription,
            handler,
            problem = "a name, `deduplicate` or `grants.database` changed, so duplicates and redeliveries are handled again",
            "handled messages forgotten"
        );
    }
    apply(&changes, services, new, attempts);
    if changes.plans {
        plans.apply_reload(&old.config);
    }
    Ok(())
}

/// Logs the warnings of a configuration. Call this function before you start a host. A reload calls
/// it automatically.
pub fn log_warnings(loaded: &Loaded) {
    // The warning that `max_deliveries` has no effect (F-3) is logged later, when the subscription
    // starts. By then the broker has reported whether it counts deliveries, which the file alone
    // may not show.
    let logged_later = Code::Rule(Rule::F3);
    for warning in loaded.warnings.iter().filter(|warning| warning.code != logged_later) {
        tracing::warn!(finding = %warning, "configuration warning");
    }
}

/// Does all steps of a reload that can fail, while the old configuration is still active. Opens
/// sources and destinations first. Loads the handlers last, because each loaded handler replaces
/// the old one in the sandbox's list.
async fn prepare(
    config: Config,
    changes: &Changes,
    services: &Services,
) -> Result<(Arc<ActiveConfig>, Vec<OpenAttempt>)> {
    let Services { registry, sandbox, loader, tenant_data, .. } = services;
    let old = &*registry.active();
    let connections = old.connections.reopen(&config).await?;
    let attempts = open_all(&to_start(&changes.subscriptions), &config, &connections).await;
    let unreadable_urls = databases::unreadable_urls(&config).await?;
    protect_working_subscriptions(&attempts, &unreadable_urls, registry)?;
    if config.handlers.keys().any(|name| !old.config.handlers.contains_key(name)) {
        // The reload adds a handler. Another host may just have removed an earlier one with the
        // same name, or erased its tenant, so refresh this host's copy of the tenants' data.
        // Otherwise the new handler could get the old one's code and secrets.
        let _ = timeout(STORE_TIMEOUT, tenant_data.refresh()).await;
    }
    // Loading depends on the tenants' limits, so apply them first. Restore the old ones if loading
    // fails.
    handlers::set_tenants(sandbox, &config, &changes.tenants);
    let names = to_start(&changes.handlers);
    let loaded = loader.load(&config, &names, &old.handlers).await;
    let loaded = loaded.inspect_err(|_| {
        handlers::set_tenants(sandbox, &old.config, &changes.tenants);
    })?;
    let mut handlers = old.handlers.clone();
    handlers.retain(|name, _| config.handlers.contains_key(name));
    handlers.extend(loaded);
    Ok((
        ActiveConfig::new(
            config,
            connections,
            handlers,
            tenant_data.clone(),
            &services.membership,
            Some(old),
        ),
        attempts,
    ))
}

/// Fails if the reload would stop a subscription that works. Any other subscription that can't be
/// opened waits, as at the start, so that it doesn't block the changes of other tenants.
fn protect_working_subscriptions(
    attempts: &[OpenAttempt],
    unreadable_urls: &BTreeMap<String, String>,
    registry: &Registry,
) -> Result<()> {
    let mut problems = Vec::new();
    for attempt in attempts {
        let name = &attempt.subscription.name;
        let url_error = || unreadable_url(&attempt.subscription, unreadable_urls);
        if let Some(error) = attempt.fatal_error().map(str::to_owned).or_else(url_error)
            && registry.get(name).is_some_and(|running| running.status().is_working())
        {
            problems.push(format!("subscription {name}: {error}"));
        }
    }
    if !problems.is_empty() {
        return Err(Error::Unusable(problems));
    }
    Ok(())
}

fn unreadable_url(
    subscription: &Subscription,
    unreadable_urls: &BTreeMap<String, String>,
) -> Option<String> {
    let mut handlers = subscription.handlers();
    let (handler, error) = handlers.find_map(|name| unreadable_urls.get_key_value(name))?;
    Some(name_handler_if_several(subscription, handler, error))
}

fn to_start(delta: &Delta) -> Vec<String> {
    delta.started.iter().chain(&delta.restarted).cloned().collect()
}

/// Makes the new configuration active. Doesn't wait: the replaced subscriptions finish their calls
/// in the background.
fn apply(
    changes: &Changes,
    services: &Services,
    new: Arc<ActiveConfig>,
    attempts: Vec<OpenAttempt>,
) {
    let registry = &services.registry;
    changes.subscriptions.stopped.iter().for_each(|name| registry.remove(name));
    let old = registry.active();
    old.connections.release_unused(&new.connections);
    new.connections.activate(&new.config);
    log_grant_changes(&changes.handlers, &old.config, &new.config);
    cancel_revoked_last_calls(&changes.handlers, &old, &new.config);
    registry.set_active(new);
    services.metering.collect(&registry.active());
    // Secrets may have changed while the new handlers were loaded.
    services.update_handlers();
    services.pumps.start_all(&registry.active(), attempts);
    let outdated = changes.handlers.stopped.iter().chain(&changes.handlers.restarted);
    outdated.filter_map(|name| old.handlers.get(name)).for_each(|handler| handler.unload());
    registry.warn_about_unread_queues();
    log_changes(changes);
}

/// An instance normally gets a last call before it ends, to finish its background work. That call
/// runs with the handler's old grants. So if the reload removes a handler, or takes away a grant
/// other than a setting, the old instances get no last calls.
fn cancel_revoked_last_calls(handlers: &Delta, old: &ActiveConfig, new: &Config) {
    for name in handlers.restarted.iter().chain(&handlers.stopped) {
        let Some(before) = old.config.handlers.get(name) else { continue };
        let is_revocation = handlers::revokes_grant(before, new.handlers.get(name));
        if is_revocation && let Some(handler) = old.handlers.get(name) {
            handler.loaded.cancel_last_calls();
        }
    }
}

fn log_grant_changes(handlers: &Delta, old: &Config, new: &Config) {
    for handler in handlers.started.iter().chain(&handlers.restarted).chain(&handlers.stopped) {
        let (before, after) = (old.handlers.get(handler), new.handlers.get(handler));
        for (change, grant) in HandlerConfig::compare_grants(before, after) {
            let change = change.label();
            tracing::info!(target: "pumphouse::audit", handler, change, grant, "grant changed");
        }
    }
}

fn log_changes(changes: &Changes) {
    let subscriptions = &changes.subscriptions;
    tracing::info!(
        started = subscriptions.started.join(", "),
        stopped = subscriptions.stopped.join(", "),
        restarted = subscriptions.restarted.join(", "),
        tenants = changes.tenants.join(", "),
        "configuration reloaded"
    );
    if !changes.at_restart.is_empty() {
        tracing::warn!(keys = changes.at_restart.join(", "), "restart needed for changed keys");
    }
}
