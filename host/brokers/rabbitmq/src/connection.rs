//! Opens and checks the sources and destinations of one connection.

use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_broker_common::{
    Connection, Endpoint, ErrorKind, OpenError, OpenSource, Position, Provision, ProvisionError,
    SinkInfo, SourceConfig, SourceInfo, Warning, none_if_missing,
};
use pumphouse_contract::ports::{BoxFuture, Sink};

use crate::amqp::{Links, queue_address};
use crate::client::Client;
use crate::management::{self, Lifetime, Queue};
use crate::publisher::Publisher;
use crate::settings::{Purpose, SinkSpec, SourceSpec};
use crate::sink::RabbitmqSink;
use crate::source::QueueSource;
use crate::{inspect, limit, provision};

pub(crate) struct Rabbitmq {
    client: Arc<Client>,
    /// The queues whose permissions `find_denial` needn't test. Either an earlier test has passed,
    /// or a subscription reads the queue, and its receives would report a missing permission.
    tested_queues: Mutex<HashSet<String>>,
}

impl Rabbitmq {
    pub(crate) fn new(client: Client) -> Self {
        Self { client: Arc::new(client), tested_queues: Mutex::default() }
    }

    /// Whether RabbitMQ has a memory or disk alarm that would block the checks of `queue`. Always
    /// false if there is no queue to check.
    ///
    /// An alarm blocks the requests that check a queue, and may last until this host has consumed
    /// enough messages to free the space. Waiting for it could therefore take forever. So callers
    /// postpone their checks during an alarm, and let the host start.
    async fn has_alarm(&self, queue: Option<&str>) -> Result<bool, ProvisionError> {
        let Some(queue) = queue else { return Ok(false) };
        management::has_alarm(&self.client).await.map_err(|error| {
            error.into_provision_error(&format!("queue {queue}"), "reading its settings")
        })
    }

    /// Checks or creates a source's queue. Returns the queue's settings, and a description with
    /// warnings. The settings are `None` if the queue is missing and `provision = "assume"` allows
    /// that.
    async fn check_source(
        &self,
        source: &SourceConfig,
        provision: Provision,
    ) -> Result<(Option<Queue>, SourceInfo), ProvisionError> {
        let spec: &SourceSpec = source.endpoint.settings()?;
        let Some(queue) = provision::source(&self.client, spec, provision).await? else {
            return Ok((None, SourceInfo::default()));
        };
        let mut info = Box::pin(inspect::source(&self.client, source, spec, &queue)).await;

        // Check the queue in `native.dead_letter` here. RabbitMQ moves messages there itself, so
        // the host never opens it as a destination, which would check it. If that queue is missing,
        // `provision::source` above has reported that.
        if let Some(native) = source.native_dead_letter() {
            let reader: &SourceSpec = native.reader.endpoint.settings()?;
            if let Ok(dead_letters) = management::get_queue(&self.client, &reader.queue).await {
                info.warnings
                    .extend(Box::pin(self.check_dead_letters(&dead_letters, reader)).await);
            }
        }
        Ok((Some(queue), info))
    }

    /// Returns an error text if the user lacks a permission that receiving needs.
    ///
    /// AMQP can test a permission only by opening a link. The test's receiver grants no credit, so
    /// RabbitMQ sends it no message.
    async fn find_denial(&self, queue: &Queue, spec: &SourceSpec) -> Option<String> {
        // The test's receiver counts as a consumer. Closing it would delete an auto-delete queue,
        // and restart the timer of a queue that expires.
        if matches!(queue.lifetime, Lifetime::AutoDelete | Lifetime::Expiring)
            || self.tested_queues.lock().contains(&spec.queue)
        {
            return None;
        }

        let address = queue_address(&spec.queue);
        let mut links = vec![Links::Receiver(&address)];
        if limit::republishes(queue, spec) {
            links.push(Links::Sender(&address));
        }
        for link in links {
            match self.client.connect(link).await {
                Ok(_) => {}
                Err(error) if error.kind == ErrorKind::Denied => {
                    return Some(format!("{}; grant that permission", error.text));
                }
                Err(_) => return None,
            }
        }
        self.tested_queues.lock().insert(spec.queue.clone());
        None
    }

    async fn check_sink(&self, spec: &SinkSpec) -> Result<SinkInfo, ProvisionError> {
        let mut info = SinkInfo::default();
        let publisher = Publisher::new(self.client.clone(), spec.address());
        let queue = provision::sink(&publisher, spec, Provision::Validate).await?;
        info.max_message_bytes = publisher.max_message_bytes();
        let (Some(queue), SinkSpec::Queue { name, reader, .. }) = (queue, spec) else {
            return Ok(info);
        };

        info.warnings = match reader {
            Some(reader) => self.check_dead_letters(&queue, reader).await,
            None => inspect::any_queue(&self.client, name, &queue, false),
        };
        Ok(info)
    }

    async fn check_dead_letters(&self, queue: &Queue, reader: &SourceSpec) -> Vec<Warning> {
        let mut warnings = inspect::any_queue(&self.client, &reader.queue, queue, true);
        warnings.extend(inspect::find_moved_dead_letters(&self.client, reader, queue).await);
        let problem = match limit::check_queue(queue, reader) {
            Ok(()) => self.find_denial(queue, reader).await,
            Err(problem) => Some(problem.to_string()),
        };
        if let Some(problem) = problem {
            let text = format!("dead letters can't be listed or redriven: {problem}");
            warnings.push(inspect::setting(&reader.queue, &text));
        }
        warnings
    }
}

impl Connection for Rabbitmq {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let (spec, provision) =
                (source.endpoint.settings::<SourceSpec>()?, source.endpoint.provision);
            let (queue, info) = if spec.purpose != Purpose::DeadLetters
                && self.has_alarm(Some(&spec.queue)).await?
            {
                // The alarm blocks the usual checks. The first receive checks whether the source
                // can safely start during the alarm.
                let native_queue = source.native_dead_letter().map(|sink| sink.endpoint.clone());
                let warnings = vec![inspect::alarm(&spec.queue)];
                (None, SourceInfo { native_queue, warnings, ..SourceInfo::default() })
            } else {
                self.check_source(source, provision).await?
            };
            if spec.purpose != Purpose::DeadLetters {
                self.tested_queues.lock().insert(spec.queue.clone());
            }
            let source = QueueSource::new(self.client.clone(), spec.clone(), provision, queue);
            Ok(OpenSource { source: Arc::new(source), info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        endpoint: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let (spec, provision) = (endpoint.settings::<SinkSpec>()?, endpoint.provision);
            let sink = RabbitmqSink::new(self.client.clone(), spec.clone(), provision);
            if provision != Provision::Assume && !self.has_alarm(spec.queue()).await? {
                sink.provision().await?;
            }
            Ok(Arc::new(sink) as Arc<dyn Sink>)
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(async {
            let spec: &SourceSpec = source.endpoint.settings()?;
            let (queue, mut info) = self.check_source(source, Provision::Validate).await?;
            if let Some(queue) = queue
                && let Some(denial) = self.find_denial(&queue, spec).await
            {
                let text =
                    format!("queue {}: the host can't receive from it: {denial}", spec.queue);
                info.warnings.push(Warning::Denied(text));
            }
            Ok(info)
        })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(async { self.check_sink(sink.settings()?).await })
    }

    fn read_position<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Position, ProvisionError>> {
        Box::pin(async {
            let SourceSpec { queue, .. } = source.endpoint.settings()?;
            let consumers = none_if_missing(management::count_consumers(&self.client, queue).await);
            let consumers = consumers.map_err(|error| {
                error.into_provision_error(&format!("queue {queue}"), "counting its consumers")
            })?;
            Ok(Position { consumers: consumers.flatten(), ..Position::default() })
        })
    }

    /// Whether RabbitMQ itself moves the source's failed messages to `destination`. We answer from
    /// the configuration alone. A moved message does have a header that names its old queue, but a
    /// sender can forge that header.
    fn moves_messages<'a>(
        &'a self,
        source: &'a SourceConfig,
        destination: &'a Endpoint,
    ) -> BoxFuture<'a, bool> {
        let native = source.native_dead_letter().map(|sink| &sink.endpoint);
        Box::pin(std::future::ready(native.is_some_and(|native| {
            native.connection == destination.connection && native.name == destination.name
        })))
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.client.tasks.close())
    }
}
