//! `pumphouse run`: runs the host until a signal stops it.

use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_config::{Config, Loaded};
use pumphouse_runtime::{ConfigWatcher, Host, check_state_folder, log_warnings};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::args::Run;
use crate::exit::Exit;
use crate::traces::Traces;
use crate::{brokers, host, store, systemd};

pub(crate) fn run(arguments: &Run) -> Result<Exit> {
    // This runtime is for the host's I/O. Handlers run on another one, so they can't delay its
    // tasks.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_name("pumphouse-io")
        .enable_all()
        .build()?;
    runtime.spawn(keep_a_blocking_thread());

    let path = arguments.config.path();
    let watcher = runtime.block_on(async { ConfigWatcher::start(path) });
    let loaded = host::load(path)?;

    host::log(&loaded.config)?;
    pumphouse_runtime::make_private(&loaded.config.host.state);
    pumphouse_sandbox::raise_open_files();

    let traces = Traces::from_env();
    let exit = runtime.block_on(run_until_stopped(arguments, loaded, watcher, &traces))?;
    runtime.shutdown_timeout(Duration::from_secs(1));
    traces.shut_down();
    Ok(exit)
}

async fn run_until_stopped(
    arguments: &Run,
    loaded: Loaded,
    watcher: ConfigWatcher,
    traces: &Traces,
) -> Result<Exit> {
    // Install the signal handlers first, so that a signal during a slow start doesn't kill the
    // process.
    let mut stop = StopSignals::new()?;
    let hang_up = listen(SignalKind::hangup())?;
    log_warnings(&loaded);

    let host = tokio::select! {
        started = start(arguments, loaded.config, traces) => started?,
        () = stop.recv() => return Ok(Exit::Done),
    };

    let reloading = reload_on_change(&host, arguments.config.path(), watcher, hang_up);
    let running = async {
        tokio::join!(reloading, systemd::notify_until_ready(&host));
    };
    tokio::select! {
        () = running => {}
        () = host.failed() => {}
        () = stop.recv() => {}
    }

    let mut stopping = pin!(host.stop());
    loop {
        tokio::select! {
            stopped = &mut stopping => return Ok(if stopped.clean { Exit::Done } else { Exit::Failed }),
            () = stop.recv() => host.abort(),
        }
    }
}

async fn start(arguments: &Run, config: Config, traces: &Traces) -> Result<Host> {
    let (state, store_url) = (config.host.state.clone(), config.host.store.clone());
    let mut builder = Host::builder(config)
        .worker_program(host::worker_program())
        .sts(brokers::sts())
        .google_iam(brokers::google_iam())
        .tracer(traces.tracer())
        .config_file(arguments.config.path())
        .paused(arguments.paused);

    if let Some(databases) = store::databases(store_url.as_ref()) {
        builder = builder.databases(databases);
    }
    if let Some(url) = store_url {
        // Refuse a state folder that a newer version of Pumphouse wrote. The builder checks that
        // too, but by then, opening the store would already have created tables in the database.
        check_state_folder(&state)?;
        builder = builder.store(store::open(&url).await?);
    }
    Ok(builder.start().await?)
}

/// Reloads the configuration when its file changes, and on SIGHUP. Never returns.
async fn reload_on_change(
    host: &Host,
    path: &Path,
    mut watcher: ConfigWatcher,
    mut hang_up: Signal,
) {
    loop {
        tokio::select! {
            () = watcher.changed() => {}
            _ = hang_up.recv() => {}
        }
        // The host logs the error, and keeps its configuration.
        let _ = host.reload(path).await;
    }
}

/// Listens for SIGTERM and SIGINT. In a container, the host may be process 1, which ignores these
/// signals unless it handles them.
pub(super) struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    pub(super) fn new() -> Result<Self> {
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
        })
    }

    pub(super) async fn recv(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

fn listen(kind: SignalKind) -> Result<Signal> {
    signal(kind).context("can't listen for signals")
}

/// Keeps one thread of Tokio's blocking pool alive. Tokio ends such a thread after ten idle
/// seconds. If it has none left and the system refuses a new one, `spawn_blocking` panics. As long
/// as one thread exists, the work waits for it instead.
async fn keep_a_blocking_thread() {
    loop {
        let _ = tokio::task::spawn_blocking(|| ()).await;
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
}
