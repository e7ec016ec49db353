//! `pumphouse dev`: runs a project on a host in memory, and builds it again when a file changes.
//!
//! The modules `keyboard` and `http` turn what the user sends into [`Input`]s. This file publishes
//! them to a `local_host`, which it replaces after each build. `deliveries` follows each message
//! through that host, `admin` keeps the web UI at one address, and `screen` has all output.

mod admin;
mod deliveries;
mod http;
mod input;
mod keyboard;
mod local_host;
mod logs;
mod screen;
mod watch;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use pumphouse_build::Sources;
use pumphouse_contract::Outgoing;
use tokio::sync::mpsc;

use self::admin::Admin;
use self::input::{Input, Reply};
use self::local_host::LocalHost;
use self::watch::Watcher;
use crate::args::Dev;
use crate::commands::run::StopSignals;
use crate::commands::ui::Link;
use crate::exit::Exit;

/// How many of the last messages are kept, so that the user can send them again.
const MAX_HISTORY: usize = 100;

pub(crate) fn dev(arguments: &Dev) -> Result<Exit> {
    let sources = Sources::open(".".as_ref())?;
    logs::init()?;
    pumphouse_sandbox::raise_open_files();

    // It must outlive the runtime, in which a host keeps reading the token's file.
    let admin = Admin::bind()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let exit = runtime.block_on(async {
        let mut stop = StopSignals::new()?;
        tokio::select! {
            // Check for the signal first. Ctrl-C also kills a running build, and that failure must
            // not be shown as an error.
            biased;
            () = stop.recv() => Ok(Exit::Done),
            exit = run(arguments, &admin, sources) => exit,
        }
    });
    runtime.shutdown_timeout(Duration::from_secs(1));
    exit
}

/// Runs the session until standard input ends. Inputs wait during a build, so a message that the
/// user sends after saving a file reaches the new version.
async fn run(arguments: &Dev, admin: &Admin, sources: Sources) -> Result<Exit> {
    let (sender, mut inputs) = mpsc::channel(1);
    let address = http::listen(arguments.port, sender.clone()).await?;
    let mut watcher = Watcher::new(sources);
    let history = VecDeque::new();
    let mut session = Session { arguments, admin, host: None, history, has_written: false };

    screen::status("building");
    let mut is_current = session.rebuild().await;
    screen::help(address, session.create_link().await.ok().as_ref());
    keyboard::start(sender)?;

    loop {
        tokio::select! {
            Some(files) = watcher.changed() => {
                screen::changed(&files);
                is_current = session.rebuild().await;
            }
            input = inputs.recv() => match input {
                Some(Input::Message(message, reply)) => session.send(*message, Some(reply)).await,
                Some(Input::Again(number, reply)) => session.send_again(number, reply).await,
                Some(Input::OpenUi) => session.open_ui().await,
                Some(Input::End) | None => {
                    return Ok(if is_current { Exit::Done } else { Exit::Failed });
                }
            },
        }
    }
}

struct Session<'a> {
    arguments: &'a Dev,
    admin: &'a Admin,
    /// `None` until a build has succeeded.
    host: Option<LocalHost>,
    /// The last messages with their numbers, oldest first.
    history: VecDeque<(u64, Outgoing)>,
    /// Whether the last message may have made an earlier version write to a server.
    has_written: bool,
}

impl Session<'_> {
    /// Builds the project, replaces the host, and sends the last message again if that repeats no
    /// write. Returns whether the new version runs.
    async fn rebuild(&mut self) -> bool {
        let started = Instant::now();
        match LocalHost::build(self.arguments, self.admin).await {
            Ok(host) => {
                self.has_written |=
                    self.host.replace(host).is_some_and(|old| old.may_have_written());
            }
            Err(error) => {
                screen::not_replaced(&error, self.host.is_some());
                return false;
            }
        }
        screen::status(&format!("ready in {:.1}s", started.elapsed().as_secs_f64()));

        match self.history.back() {
            Some((number, _)) if self.has_written => screen::not_repeated(*number),
            Some((_, message)) => self.send(message.clone(), None).await,
            None => {}
        }
        true
    }

    async fn send_again(&mut self, wanted: Option<u64>, reply: Reply) {
        let is_wanted = |number: u64| wanted.is_none_or(|wanted| wanted == number);
        match self.history.iter().rfind(|(number, _)| is_wanted(*number)) {
            Some((_, message)) => self.send(message.clone(), Some(reply)).await,
            None => screen::error(&format!("no such message among the last {MAX_HISTORY}")),
        }
    }

    async fn send(&mut self, message: Outgoing, reply: Option<Reply>) {
        let number = self.history.back().map_or(1, |(last, _)| last + 1);
        if self.history.len() == MAX_HISTORY {
            self.history.pop_front();
        }
        self.history.push_back((number, message.clone()));
        self.has_written = false;

        if let Err(error) = self.publish(number, message, reply.clone()).await {
            let error = error.context(format!("#{number} not sent"));
            screen::error(&format!("{error:#}"));
            if let Some(reply) = reply {
                let _ = reply.try_send(Err(error));
            }
        }
    }

    async fn publish(&self, number: u64, message: Outgoing, reply: Option<Reply>) -> Result<()> {
        self.host()?.publish(number, message, reply).await
    }

    async fn open_ui(&self) {
        match self.create_link().await {
            Ok(link) => {
                screen::link(&link);
                link.open();
            }
            Err(error) => screen::error(&format!("no web UI: {error:#}")),
        }
    }

    async fn create_link(&self) -> Result<Link> {
        // Fail early if no build has succeeded yet. The admin port is open, but no host would
        // answer the request.
        self.host()?;
        self.admin.create_link().await
    }

    fn host(&self) -> Result<&LocalHost> {
        self.host.as_ref().context("no build has succeeded yet")
    }
}
