//! Adapts the embedded broker to a host: reads the section `[embedded]`, and opens queues as
//! sources and destinations.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, EMBEDDED, Endpoint,
    OpenError, OpenSource, Provision, ProvisionError, Section, SinkInfo, SourceConfig, SourceInfo,
};
use pumphouse_contract::ports::{BoxFuture, Queues, Sink};
use pumphouse_contract::{TextError, text_error, with_causes};
use pumphouse_reader::Table;
use pumphouse_reader::parser::{is_name, one_of, string};

use crate::disk::Disk;
use crate::{CAPABILITIES, EmbeddedQueues, Limits};

const MAX_QUEUE_LEN: usize = 120;
/// The size limit of a message. It is the same in memory and on the disk.
const MAX_MESSAGE_BYTES: usize = Limits::MEMORY.message_bytes;

/// The embedded broker as a [`Broker`]. By default, each host opens its own broker.
#[derive(Debug, Clone, Default)]
pub struct EmbeddedBroker {
    shared: Option<EmbeddedQueues>,
}

impl EmbeddedBroker {
    /// Makes hosts use a broker that is already open. They don't close it.
    #[must_use]
    pub fn sharing(queues: EmbeddedQueues) -> Self {
        Self { shared: Some(queues) }
    }

    /// The directory of the durable broker, within a host's state directory.
    #[must_use]
    pub fn directory(state_directory: &Path) -> PathBuf {
        state_directory.join("broker")
    }

    /// Checks the durable broker's file, and changes nothing. Blocks.
    ///
    /// # Errors
    /// This program would misread it.
    pub fn check_file(state_directory: &Path) -> Result<(), OpenError> {
        Disk::check_file(&Self::directory(state_directory)).map_err(OpenError::fatal)
    }
}

impl Broker for EmbeddedBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            reports_first_delivery: true,
            reports_depth: true,
            max_silence: Duration::ZERO,
            ..BrokerInfo::new(EMBEDDED)
        }
    }

    fn read_section(&self, section: &Table<'_>) -> Section {
        let is_volatile = section.optional("mode", one_of([("durable", false), ("memory", true)]));
        Section { is_volatile: is_volatile.unwrap_or(false), ..Section::default() }
    }

    fn read_source(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        let queue = keys.required("queue", string("queue name", parse_queue))?;
        Some(SourceConfig::new(Endpoint::new(connection, &queue), CAPABILITIES))
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let queues = match &self.shared {
                Some(queues) => queues.clone(),
                None if config.section.is_volatile => EmbeddedQueues::memory_with_limits(
                    context.clock.clone(),
                    Limits::MEMORY.within(context.message_memory.capacity()),
                ),
                None => open_durable(context).await?,
            };
            let connection = EmbeddedConnection { queues, is_shared: self.shared.is_some() };
            Ok(Arc::new(connection) as Arc<dyn Connection>)
        })
    }
}

fn parse_queue(name: &str) -> Result<String, TextError> {
    if !is_name(name, "-_.", MAX_QUEUE_LEN) {
        return Err(text_error!(
            "invalid queue name {name:?}; use letters, digits, `-`, `_` and `.`, at most {MAX_QUEUE_LEN}"
        ));
    }
    Ok(name.to_owned())
}

async fn open_durable(context: &ConnectContext) -> Result<EmbeddedQueues, OpenError> {
    let directory = EmbeddedBroker::directory(&context.state_directory);
    let limits = Limits::DURABLE.within(context.message_memory.capacity());
    EmbeddedQueues::open_with_limits(&directory, context.clock.clone(), limits).await.map_err(
        |error| {
            OpenError::fatal(format!(
                "the embedded broker can't be opened: {}",
                with_causes(&error)
            ))
        },
    )
}

fn source_info() -> SourceInfo {
    SourceInfo {
        max_message_bytes: Some(MAX_MESSAGE_BYTES),
        description: Some("embedded queue".to_owned()),
        ..SourceInfo::default()
    }
}

struct EmbeddedConnection {
    queues: EmbeddedQueues,
    is_shared: bool,
}

impl Connection for EmbeddedConnection {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let queue = &source.endpoint.name;
            self.queues.create(queue).await.map_err(OpenError::fatal)?;
            Ok(OpenSource {
                source: self.queues.source(queue).map_err(OpenError::fatal)?,
                info: source_info(),
            })
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            if sink.provision != Provision::Assume {
                self.queues.create(&sink.name).await.map_err(OpenError::fatal)?;
            }
            self.queues.sink(&sink.name).map_err(OpenError::fatal)
        })
    }

    fn validate_source<'a>(
        &'a self,
        _source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(async { Ok(source_info()) })
    }

    fn validate_sink<'a>(
        &'a self,
        _sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(async {
            Ok(SinkInfo { max_message_bytes: Some(MAX_MESSAGE_BYTES), warnings: Vec::new() })
        })
    }

    fn queues(&self) -> Option<Arc<dyn Queues>> {
        Some(Arc::new(self.queues.clone()))
    }

    fn depths(&self) -> BTreeMap<String, u64> {
        let with_depth = |queue: String| {
            let messages = self.depth_of(&queue)?;
            Some((queue, messages))
        };
        self.queues.names().into_iter().filter_map(with_depth).collect()
    }

    fn depth_of(&self, queue: &str) -> Option<u64> {
        self.queues.depth(queue)?.messages
    }

    fn has_failed(&self) -> bool {
        self.queues.problem().is_some()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if !self.is_shared {
                self.queues.close().await;
            }
        })
    }
}
