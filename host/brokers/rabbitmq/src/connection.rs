//! Opens and checks the sources and destinations of one connection.

use std::sync::Arc;

use pumphouse_broker_common::{
    Connection, Endpoint, OpenError, OpenSource, Provision, ProvisionError, SinkInfo, SourceConfig,
    SourceInfo,
};
use pumphouse_contract::ports::{BoxFuture, Sink};

use crate::client::Client;
use crate::limit::{self, Limit};
use crate::provision;
use crate::settings::{SinkSpec, SourceSpec};
use crate::sink::RabbitmqSink;
use crate::source::QueueSource;

pub(crate) struct Rabbitmq(pub(crate) Arc<Client>);

impl Connection for Rabbitmq {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let spec: &SourceSpec = source.endpoint.settings()?;
            let queue = provision::source(&self.0, spec, source.endpoint.provision).await?;

            let mut info = SourceInfo::default();
            if let Some(Limit::Moves(deliveries)) =
                queue.as_ref().map(|queue| Limit::of(queue, spec))
            {
                info.native_limit = Some(deliveries);
            }
            let moves_to = queue.as_ref().and_then(|queue| limit::moves_to(queue, spec));
            info.native_queue = match source.native_dead_letter() {
                Some(sink) => moves_to.map(|_| sink.endpoint.clone()),
                None => moves_to.map(|name| Endpoint {
                    provision: Provision::Assume,
                    ..SinkSpec::to_queue(name).into_endpoint(&source.endpoint.connection)
                }),
            };

            let source = QueueSource::new(self.0.clone(), spec.clone(), queue);
            Ok(OpenSource { source: Arc::new(source), info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        endpoint: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let (spec, provision) = (endpoint.settings::<SinkSpec>()?, endpoint.provision);
            let sink = RabbitmqSink::new(self.0.clone(), spec);
            if provision != Provision::Assume {
                let queue = provision::sink_queue(&self.0, spec, provision).await?;
                provision::connect_publisher(&self.0, &sink.publisher, spec, provision).await?;
                if let (Some(queue), SinkSpec::Queue { reader: Some(reader), .. }) = (queue, spec) {
                    provision::warn_about_dead_letters(&self.0, &queue, reader).await;
                }
            }
            Ok(Arc::new(sink) as Arc<dyn Sink>)
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        let check = Box::pin(async {
            let spec = source.endpoint.settings()?;
            provision::source(&self.0, spec, Provision::Validate).await.map(drop)
        });
        Box::pin(async { check.await.map(|_| SourceInfo::default()) })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        let check = Box::pin(async {
            let spec = sink.settings()?;
            let queue = provision::sink_queue(&self.0, spec, Provision::Validate).await?;
            // This only shows in `status`. The subscription can still write its dead letters.
            if let (Some(queue), SinkSpec::Queue { name, reader: Some(reader), .. }) = (queue, spec)
                && let Err(problem) = limit::check_queue(&queue, reader)
            {
                return Err(ProvisionError::invalid(&format!("queue {name}"), problem.to_string()));
            }
            Ok(())
        });
        Box::pin(async { check.await.map(|_| SinkInfo::default()) })
    }

    /// Relies on the configuration, because a sender can forge the header that names the old queue.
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
        Box::pin(self.0.tasks.close())
    }
}
