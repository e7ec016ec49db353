//! Publishes messages to a queue.

use std::time::Duration;

use pumphouse_broker_common::ErrorKind;
use pumphouse_broker_common::batch::{BatchLimits, BatchSender, Batcher, SendResult};
use pumphouse_contract::ports::{BoxFuture, Depth, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError};
use tokio_postgres::types::Type;

use crate::pool::{CallError, column};
use crate::queue::{MAX_STATEMENTS, Queue};
use crate::source::SYSTEM;
use crate::wire::{MAX_BODY_BYTES, NewRow, encode};

const MAX_COUNTED_ROWS: i64 = 10_000;

/// How a sink measures its depth.
#[derive(PartialEq, Eq)]
pub(crate) enum Counting {
    /// Counts all rows. A job that reads dead letters, such as a redrive, needs the exact number to
    /// prove that it has seen them all.
    Exact,
    /// Counts up to `MAX_COUNTED_ROWS`, and estimates a larger number.
    Bounded,
}

pub(crate) struct PgmqSink {
    batcher: Batcher<Queue>,
    counting: Counting,
}

impl PgmqSink {
    pub(crate) fn new(queue: Queue, counting: Counting) -> Self {
        // Give the batcher a longer timeout than the statement. The statement must time out first,
        // because only its timeout closes the connections that have stopped answering.
        let timeout = queue.timeouts.publish * 11 / 10;
        Self { batcher: Batcher::new(queue, timeout), counting }
    }

    async fn send(&self, message: Outgoing) -> SendResult<()> {
        let row = encode(&message).map_err(|text| CallError::new(ErrorKind::Refused, text))?;
        self.batcher.publish(row).await
    }

    async fn read_depth(&self) -> Result<Depth, CallError> {
        let queue = self.batcher.sender();
        let limit = (self.counting == Counting::Bounded).then_some(MAX_COUNTED_ROWS);
        let row = queue.describe(include_str!("sql/depth.sql"), &[(&limit, Type::INT8)]).await?;

        let mut messages: i64 = column(&row, "messages")?;
        if messages == 0 && !column::<bool>(&row, "sees_all")? {
            return Err(CallError::new(ErrorKind::Denied, "row-level security may hide messages"));
        }
        if Some(messages) == limit {
            let estimate = queue.describe(include_str!("sql/estimate.sql"), &[]).await?;
            messages = messages.max(column(&estimate, "messages")?);
        }

        let age: Option<f64> = column(&row, "age")?;
        Ok(Depth {
            messages: messages.try_into().ok(),
            available: column::<i64>(&row, "available")?.try_into().ok(),
            oldest_age: age.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
        })
    }
}

impl Sink for PgmqSink {
    fn name(&self) -> &str {
        &self.batcher.sender().name
    }

    fn system(&self) -> &'static str {
        SYSTEM
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async {
            let is_copy = message.rejection.is_some();
            self.send(message).await.map_err(|it| it.into_publish_error(self.name(), is_copy))
        })
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        encode(message).map(drop)
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async {
            self.read_depth().await.map_err(|error| match error.kind {
                // Report a missing permission as a refusal, so that the host warns about it.
                // `into_publish_error` would report an outage, which the host ignores when it reads
                // a depth.
                ErrorKind::Denied => PublishError::Refused(self.name().to_owned(), error.text),
                _ => error.into_publish_error(self.name(), false),
            })
        })
    }

    fn max_message_bytes(&self) -> Option<usize> {
        Some(MAX_BODY_BYTES)
    }
}

impl BatchSender for Queue {
    type Message = NewRow;
    type Status = ();

    const LIMITS: BatchLimits =
        BatchLimits { max_messages: 100, max_bytes: 1 << 20, max_requests: MAX_STATEMENTS };

    fn size(row: &NewRow) -> usize {
        row.body.len() + row.headers.len()
    }

    async fn send(&self, rows: &[NewRow]) -> Result<Vec<SendResult<()>>, CallError> {
        let bodies =
            Vec::from_iter(rows.iter().map(|row| (!row.body.is_empty()).then_some(&row.body)));
        let headers = Vec::from_iter(rows.iter().map(|row| &row.headers));
        let delays = Vec::from_iter(rows.iter().map(|row| row.delay.as_secs_f64()));
        let parameters = [
            (&bodies as _, Type::TEXT_ARRAY),
            (&headers as _, Type::TEXT_ARRAY),
            (&delays as _, Type::FLOAT8_ARRAY),
        ];

        let sql = include_str!("sql/send.sql");
        let inserted = self.query_prepared(sql, &parameters, self.timeouts.publish).await?;
        // A trigger can skip rows, and we then can't tell which ids belong to which messages. So
        // refuse the batch. The batcher then sends each message alone, which duplicates those that
        // weren't skipped.
        if inserted.len() != rows.len() {
            return Err(CallError::new(ErrorKind::Refused, "a trigger skipped the row"));
        }
        Ok(inserted.iter().map(|row| column(row, "id")).collect())
    }
}
