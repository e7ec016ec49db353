//! Opens and checks the sources and destinations of one server.

use std::sync::Arc;

use pumphouse_broker_common::{
    Connection, Endpoint, OpenError, OpenSource, Position, Provision, ProvisionError, SinkInfo,
    SourceConfig, SourceInfo, Warning,
};
use pumphouse_contract::ports::{BoxFuture, Sink};

use crate::provision::Admin;
use crate::server::Server;
use crate::settings::{DEAD_LETTER_GROUP, Stream};
use crate::sink::StreamSink;
use crate::source::GroupSource;
use crate::wire::Limits;

pub(crate) struct Redis {
    pub(crate) server: Arc<Server>,
}

impl Redis {
    fn admin<'a>(&'a self, endpoint: &'a Endpoint) -> Result<Admin<'a>, ProvisionError> {
        Ok(self.server.admin(endpoint.settings()?))
    }

    fn source(&self, stream: &Stream, provision: Provision) -> Arc<GroupSource> {
        Arc::new(GroupSource::new(self.server.clone(), stream.clone(), provision))
    }
}

impl Connection for Redis {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let (admin, provision) = (self.admin(&source.endpoint)?, source.endpoint.provision);
            let info = source_info(admin.stream, admin.provision(provision).await?);
            Ok(OpenSource { source: self.source(admin.stream, provision), info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let admin = self.admin(sink)?;
            admin.provision(sink.provision).await?;
            if sink.provision == Provision::Create {
                self.server.add_own_destination(admin.stream);
            }
            Ok(Arc::new(StreamSink {
                server: self.server.clone(),
                stream: admin.stream.clone(),
                provision: sink.provision,
            }) as Arc<dyn Sink>)
        })
    }

    fn open_reader<'a>(
        &'a self,
        reader: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let admin = self.admin(&reader.endpoint)?;
            if reader.endpoint.provision != Provision::Create && !admin.has_stream().await? {
                return Err(ProvisionError::missing("stream", &admin.stream.name).into());
            }
            // The group for reading dead letters belongs to the host, so the host creates it
            // whatever `provision` says.
            admin.create_from_start(DEAD_LETTER_GROUP).await?;
            Ok(OpenSource::new(self.source(admin.stream, Provision::Assume)))
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(async {
            let admin = self.admin(&source.endpoint)?;
            Ok(source_info(admin.stream, admin.provision(Provision::Validate).await?))
        })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(async {
            let admin = self.admin(sink)?;
            let warnings = admin.provision(Provision::Validate).await?;
            Ok(SinkInfo { max_message_bytes: Some(Limits::of(admin.stream).bytes), warnings })
        })
    }

    fn read_position<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Position, ProvisionError>> {
        Box::pin(async { self.admin(&source.endpoint)?.read_position().await })
    }

    fn other_reader<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Option<String>, ProvisionError>> {
        Box::pin(async { self.admin(&source.endpoint)?.other_group().await })
    }
}

fn source_info(stream: &Stream, warnings: Vec<Warning>) -> SourceInfo {
    SourceInfo {
        max_message_bytes: Some(Limits::of(stream).bytes),
        description: Some("stream".to_owned()),
        warnings,
        ..SourceInfo::default()
    }
}
