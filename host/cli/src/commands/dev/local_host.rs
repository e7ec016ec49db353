//! Builds the project, and runs that version on a host in memory.
//!
//! The host gets a generated configuration that has only the embedded broker. So nothing in the
//! project's `pumphouse.toml` can make it use a real queue, a store or a port (ADR 50).

use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;

use anyhow::{Context, Result};
use pumphouse_build::check_exit;
use pumphouse_config::{Config, HandlerConfig, Subscription};
use pumphouse_contract::Outgoing;
use pumphouse_contract::batch::messages_per_call;
use pumphouse_runtime::{Brokers, EmbeddedBroker, Host, to_spec};
use pumphouse_sandbox::{Grants, HandlerSpec};
use tempfile::TempDir;
use tokio::process::Command;

use super::admin::Admin;
use super::deliveries::{Deliveries, QUEUE};
use super::input::Reply;
use crate::args::Dev;
use crate::commands::invoke;
use crate::host;
use crate::local::sandbox::{HANDLER, load_component};
use crate::local::{LocalEffects, open_database};
use crate::output::progress::ProgressLines;
use crate::remote::handler_name::{find_configured, folder_name, read_project_config};

/// One version of the handler, with its queue. Dropping it discards the messages.
pub(super) struct LocalHost {
    host: Host,
    deliveries: Deliveries,
    /// A temporary folder for the component and the host's state. They can't go into the project's
    /// folder, because a `pumphouse run` may be using the files there.
    _folder: TempDir,
}

impl LocalHost {
    pub(super) async fn build(arguments: &Dev, admin: &Admin) -> Result<Self> {
        let folder = tempfile::tempdir().context("can't create a temporary folder")?;
        let component = folder.path().join("handler.wasm");

        let project = read_project_config(arguments.handler.as_deref())?;
        let handler = project.as_ref().map(|config| find_handler(config, arguments)).transpose()?;
        let spec = match handler {
            Some(handler) => to_spec(handler)?,
            None => HandlerSpec::new(HANDLER, &component),
        };
        let subscription = project.as_ref().and_then(|config| {
            config.subscriptions.iter().find(|it| it.handlers().any(|name| *name == spec.name))
        });
        let mut config = local_config(folder.path(), &spec, subscription)?;
        admin.configure(&mut config.host);

        // Use only the database of `--database`. The one in `grants.database` may be the production
        // database.
        let url = arguments.database.url_reader();
        let database = open_database(url, handler, spec.limits.deadline, true).await?;
        let Grants { http, tcp, .. } = &spec.grants;
        let can_write = http.is_some() || !tcp.is_empty() || database.is_some();
        let effects = LocalEffects { destinations: None, database, commits: true };
        let granted = handler.map(|handler| handler.grants.publish.keys().cloned().collect());

        build_component(&component).await?;
        let settings = project.as_ref().map(|config| &config.host);
        let progress = ProgressLines::start("compiling");
        let (sandbox, loaded) = load_component(&component, spec, settings).await?;
        drop(progress);

        let version = loaded.current().context("the component isn't loaded")?;
        let deliveries = Deliveries::new(sandbox.clone(), version, can_write, effects, granted);
        let shown = Arc::new(deliveries.clone());
        let source: Arc<str> = subscription.map_or(QUEUE, |it| &it.source.endpoint.name).into();
        let builder = Host::builder(config).sandbox(sandbox).handler(loaded);
        let builder = builder.admin_listener(admin.listener()?).customize(move |subscription| {
            subscription.source_name = source.clone();
            for binding in &mut subscription.bindings {
                binding.handler = shown.clone();
                binding.observer = shown.clone();
            }
        });
        Ok(Self { host: builder.start().await?, deliveries, _folder: folder })
    }

    pub(super) fn may_have_written(&self) -> bool {
        self.deliveries.may_have_written()
    }

    pub(super) async fn publish(
        &self,
        number: u64,
        message: Outgoing,
        reply: Option<Reply>,
    ) -> Result<()> {
        self.deliveries.publish(self.host.queues(), number, message, reply).await
    }
}

impl Drop for LocalHost {
    /// Aborts the running calls, so that one that hangs doesn't go on next to the new version.
    fn drop(&mut self) {
        self.host.abort();
    }
}

fn find_handler<'a>(config: &'a Config, arguments: &Dev) -> Result<&'a HandlerConfig> {
    match (&arguments.handler, invoke::only(config.handlers.values())) {
        (Some(name), _) => find_configured(config, name),
        (None, Some(only)) => Ok(only),
        (None, None) => find_configured(config, &folder_name()?),
    }
}

/// Generates the configuration of the local host. It takes only the limits, `batch` and the retry
/// policy from the project. The grants aren't in it, because the caller loads the handler from
/// `spec`, which has them. The handler gets every message, even if the project limits it to some
/// with `when`.
fn local_config(
    folder: &Path,
    spec: &HandlerSpec,
    subscription: Option<&Subscription>,
) -> Result<Config> {
    let text = format!(
        r#"
        embedded.mode = "memory"
        tenants.{tables} = {{}}

        [subscriptions.{QUEUE}]
        source.embedded.queue = "{QUEUE}"
        handler = "{HANDLER}"
        concurrency = 1
        "#,
        tables = HANDLER.replace('/', ".handlers."),
    );
    let brokers = Brokers::new().with(EmbeddedBroker::default());
    let path = folder.join("pumphouse.toml");
    let mut config = pumphouse_config::parse(&text, &path, &brokers)?.config;

    config.handlers.values_mut().for_each(|handler| handler.limits = spec.limits);
    for (local, configured) in config.subscriptions.iter_mut().zip(subscription) {
        local.policy = configured.policy.clone();
        local.batch = configured.batch;
        local.concurrency = messages_per_call(configured.batch);
    }
    Ok(config)
}

/// Runs `pumphouse build`, which prints its own errors. It runs as a child process, because a build
/// on a thread couldn't be stopped.
async fn build_component(output: &Path) -> Result<()> {
    let mut build = Command::new(host::worker_program().path);
    build.arg("build").arg("--output").arg(output);

    let status = build.stdin(Stdio::null()).stdout(Stdio::null()).kill_on_drop(true).status();
    check_exit("the build", status.await.context("can't start the build")?)
}
