//! Opens and checks the sources and destinations of one connection.

use std::sync::Arc;

use pumphouse_broker_common::{
    Bookmark, Connection, Endpoint, MemoryBookmark, OpenError, OpenSource, Position, Provision,
    ProvisionError, SinkInfo, SourceConfig, SourceInfo,
};
use pumphouse_contract::ports::{BoxFuture, Sink};

use crate::client::Client;
use crate::dead_letters::DeadLetterReader;
use crate::settings::{Role, SourceSpec, Start, TopicSpec};
use crate::sink::TopicSink;
use crate::source::{GroupSource, Memberships};
use crate::{provision, start};

pub(crate) struct Kafka {
    pub(crate) client: Arc<Client>,
    pub(crate) memberships: Arc<Memberships>,
}

fn source_spec(source: &SourceConfig) -> Result<&SourceSpec, ProvisionError> {
    match &source.endpoint.settings::<TopicSpec>()?.role {
        Role::Source(spec) => Ok(spec),
        _ => Err(ProvisionError::invalid(&source.endpoint.name, "it has no group".to_owned())),
    }
}

impl Kafka {
    async fn provision(&self, endpoint: &Endpoint) -> Result<SourceInfo, ProvisionError> {
        provision::topic(&self.client, endpoint.settings()?, endpoint.provision).await
    }

    async fn validate(&self, endpoint: &Endpoint) -> Result<SourceInfo, ProvisionError> {
        provision::topic(&self.client, endpoint.settings()?, Provision::Validate).await
    }
}

impl Connection for Kafka {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async { self.open_source_at(source, &MemoryBookmark::default()).await })
    }

    fn open_source_at<'a>(
        &'a self,
        source: &'a SourceConfig,
        bookmark: &'a dyn Bookmark,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            // Create the source before the slow checks. During a reload, it takes over the old
            // source's membership in the group, which would end when the old source closes.
            let spec = source_spec(source)?;
            let mut opened =
                GroupSource::new(self.client.clone(), spec.clone(), self.memberships.clone());

            let info = self.provision(&source.endpoint).await?;
            if spec.start == Start::Latest {
                opened.begin_at(start::find(&self.client, spec, bookmark).await?);
            }
            Ok(OpenSource { source: Arc::new(opened), info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        endpoint: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let spec = endpoint.settings::<TopicSpec>()?.clone();
            let max_bytes = self.provision(endpoint).await?.max_message_bytes;
            Ok(Arc::new(TopicSink::new(self.client.clone(), spec, max_bytes)) as Arc<dyn Sink>)
        })
    }

    fn open_reader<'a>(
        &'a self,
        reader: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let topic = &reader.endpoint.name;
            provision::check_exists(&self.client, topic).await?;

            let reader = DeadLetterReader::open(self.client.clone(), topic.clone()).await;
            let resource = format!("topic {topic}");
            let reader = reader
                .map_err(|error| error.into_provision_error(&resource, "reading its offsets"))?;
            Ok(OpenSource::new(Arc::new(reader)))
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(self.validate(&source.endpoint))
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(async {
            let SourceInfo { max_message_bytes, warnings, .. } = self.validate(sink).await?;
            Ok(SinkInfo { max_message_bytes, warnings })
        })
    }

    fn read_position<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Position, ProvisionError>> {
        Box::pin(async { provision::read_position(&self.client, source_spec(source)?).await })
    }

    fn other_reader<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Option<String>, ProvisionError>> {
        Box::pin(async { provision::other_group(&self.client, source_spec(source)?).await })
    }
}
