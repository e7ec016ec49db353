//! Waits until a stream has a new entry.
//!
//! A blocking command stops its whole connection, so each source has a separate one for this. The
//! command is `XREAD`, which leases nothing. So a receive can stop waiting at any time without
//! losing a delivery.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::BoxFuture;
use redis::cmd;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use crate::client::{Client, Link};

/// How long one command waits.
const BLOCK: Duration = Duration::from_secs(5);

/// The connection ends after it has read this many bytes, and the next wait opens another. That
/// bounds our memory, because `XREAD` returns the new entry, which can have 512 MiB in each field.
const MAX_READ_BYTES: u64 = 32 << 20;

/// If `XREAD` fails, a source polls at this interval instead. Its receives report any outage.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) struct Watcher {
    client: Arc<Client>,
    stream: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The connection, between two commands.
    idle_link: Option<Link>,
    /// The command in progress. It returns its connection for reuse, or `None` after a failure.
    read: Option<BoxFuture<'static, Option<Link>>>,
}

impl Watcher {
    pub(crate) fn new(client: Arc<Client>, stream: String) -> Self {
        Self { client, stream, state: Mutex::default() }
    }

    /// Waits until the stream has an entry after this id. It may also return without one.
    ///
    /// Cancel-safe: the next call continues the same command, so the connection stays open.
    pub(crate) async fn wait_for_entry_after(&self, id: String) {
        let State { idle_link, read } = &mut *self.state.lock().await;
        let start = || {
            let (client, stream) = (self.client.clone(), self.stream.clone());
            Box::pin(read_or_pause(client, idle_link.take(), stream, id)) as BoxFuture<'static, _>
        };
        *idle_link = read.get_or_insert_with(start).await;
        *read = None;
    }
}

async fn read_or_pause(
    client: Arc<Client>,
    link: Option<Link>,
    stream: String,
    id: String,
) -> Option<Link> {
    let read = async {
        let mut link = match link {
            Some(link) => link,
            None => client.connect(MAX_READ_BYTES).await.ok()?,
        };
        let mut command = cmd("XREAD");
        command.arg("COUNT").arg(1).arg("BLOCK").arg(BLOCK.as_millis() as u64);
        command.arg("STREAMS").arg(stream).arg(id);
        command.exec_async(&mut link.connection).await.ok()?;
        Some(link)
    };

    let link = timeout(BLOCK + client.timeouts.poll_margin, read).await.ok().flatten();
    if link.is_none() {
        sleep(POLL_INTERVAL).await;
    }
    link
}
