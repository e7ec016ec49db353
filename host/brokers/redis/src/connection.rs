//! Opens and checks the sources and destinations of one server.

use std::sync::Arc;

use pumphouse_broker_common::{
    Bookmark, Connection, Endpoint, MemoryBookmark, OpenError, OpenSource, Position, Provision,
    ProvisionError, SinkInfo, SourceConfig, SourceInfo, Warning,
};
use pumphouse_contract::ports::{BoxFuture, Sink};

use crate::provision::{Admin, BEFORE_ALL};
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

    fn source(
        &self,
        stream: &Stream,
        mode: Provision,
        bookmark: Option<String>,
    ) -> Arc<GroupSource> {
        let bookmark = bookmark.unwrap_or_else(|| BEFORE_ALL.to_owned());
        Arc::new(GroupSource::new(self.server.clone(), stream.clone(), mode, bookmark))
    }
}

impl Connection for Redis {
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
            let (admin, provision) = (self.admin(&source.endpoint)?, source.endpoint.provision);
            let uses_bookmark = admin.stream.starts_at_end() && provision != Provision::Assume;
            let is_missing = uses_bookmark && admin.find_missing().await?.is_some();
            let lost_at = if is_missing { bookmark.read().await? } else { None };
            let warnings = admin.provision_at(provision, lost_at.as_deref()).await?;

            let position = if uses_bookmark { admin.last_finished_id().await } else { None };
            if let Some(position) = &position {
                bookmark.save(position.clone()).await;
            }

            let source = self.source(admin.stream, provision, position);
            if lost_at.is_some() {
                source.report_lost_group();
            }
            Ok(OpenSource { source, info: source_info(admin.stream, warnings) })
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
            admin.create(DEAD_LETTER_GROUP, BEFORE_ALL).await?;
            Ok(OpenSource::new(self.source(admin.stream, Provision::Assume, None)))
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
