//! Leases rows and reads their text. A sender can put anything into a row, and that must neither
//! stop the queue nor overload the server.
//!
//! A failed statement rolls back its leases, so the same rows would fail the next receive too.
//! So the leasing statement *prints* (converts to text) only small rows. A separate statement reads
//! each large row after the commit.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::Message;
use pumphouse_contract::ports::ReceiveRequest;
use tokio::time::Instant;
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::pool::{CallError, column};
use crate::queue::Queue;
use crate::wire::{MAX_BODY_BYTES, MAX_HEADER_BYTES, decode};

pub(crate) const MAX_BATCH: usize = 100;

const MAX_SMALL_BYTES: usize = 256 << 10;
/// Enough for everything that a sink accepts. In `jsonb`, the array item `1,` takes 12 bytes.
const MAX_JSONB_BYTES: usize = 10 * MAX_BODY_BYTES;
const MAX_DEPTH: usize = 1_000;

/// From this delivery on, a large row whose statement runs out of time counts as too large.
const MAX_SLOW_READS: i32 = 3;

/// A message without its id and time, and why it is undecodable if it is.
pub(crate) type Content = (Message, Option<String>);

pub(crate) struct RowReader {
    /// Each runs only if the previous one has found nothing.
    lease_statements: Vec<String>,
    read_statement: String,
    /// Drops to 1 after a failure, and doubles after a success. Otherwise a batch that is too much
    /// for the server or the network would fail forever.
    max_batch: AtomicUsize,
}

impl RowReader {
    pub(crate) fn new(is_ordered: bool) -> Self {
        let heads = |rows| include_str!("sql/heads.sql").replace("{rows}", rows);
        let conditions = if is_ordered {
            let all_rows = r#"(SELECT * FROM pgmq."q_{queue}" ORDER BY msg_id) AS all_rows"#;
            vec![heads(include_str!("sql/oldest.sql")), heads(all_rows)]
        } else {
            vec![include_str!("sql/due.sql").to_owned()]
        };

        let print_small = print_sql(MAX_SMALL_BYTES, MAX_SMALL_BYTES, MAX_SMALL_BYTES);
        let print_large = print_sql(MAX_JSONB_BYTES, MAX_BODY_BYTES, MAX_HEADER_BYTES);
        let lease = |due: &String| include_str!("sql/receive.sql").replace("{due}", due);
        Self {
            lease_statements: conditions.iter().map(|due| lease(due) + &print_small).collect(),
            read_statement: include_str!("sql/read.sql").to_owned() + &print_large,
            max_batch: AtomicUsize::new(MAX_BATCH),
        }
    }

    /// Leases the rows that are due. Omits those that it can't read now. They return when their
    /// leases end.
    pub(crate) async fn receive(
        &self,
        queue: &Queue,
        request: ReceiveRequest,
    ) -> Result<Vec<(Row, Content)>, CallError> {
        let max_batch = self.max_batch.load(Relaxed);
        let rows = self.lease(queue, ReceiveRequest { max: request.max.min(max_batch), ..request });
        let rows = rows.await.inspect_err(|_| self.max_batch.store(1, Relaxed))?;
        self.max_batch.store(MAX_BATCH.min(max_batch * 2), Relaxed);

        // Limit the time for large rows, so that the other rows' leases don't end meanwhile.
        let deadline = Instant::now() + queue.timeouts.poll_margin;
        let mut received = Vec::new();
        for row in rows {
            if let Some(content) = decode_row(&row)? {
                received.push((row, content));
            } else if Instant::now() < deadline {
                let id: String = column(&row, "id")?;
                match Box::pin(self.read_large(queue, &row, deadline)).await {
                    Ok(content) => received.extend(content.map(|content| (row, content))),
                    Err(CallError { text: error, .. }) => {
                        tracing::warn!(queue = queue.name, id, error, "large message not read");
                    }
                }
            }
        }
        Ok(received)
    }

    async fn lease(&self, queue: &Queue, request: ReceiveRequest) -> Result<Vec<Row>, CallError> {
        let max = i64::try_from(request.max).unwrap_or_default();
        let seconds = request.lease.as_secs_f64();
        let parameters = [(&max as _, Type::INT8), (&seconds as _, Type::FLOAT8)];

        for sql in &self.lease_statements {
            let rows = queue.query(sql, &parameters, queue.timeouts.poll_margin).await?;
            if !rows.is_empty() {
                return Ok(rows);
            }
        }
        Ok(Vec::new())
    }

    /// Returns `None` if the row no longer exists.
    async fn read_large(
        &self,
        queue: &Queue,
        leased: &Row,
        deadline: Instant,
    ) -> Result<Option<Content>, CallError> {
        let (msg_id, id): (i64, &str) = (column(leased, "msg_id")?, column(leased, "id")?);
        let parameters = [(&msg_id as _, Type::INT8), (&id as _, Type::TEXT)];
        let (started, timeout) = (Instant::now(), deadline - Instant::now());

        let problem = match queue.query(&self.read_statement, &parameters, timeout).await {
            Ok(rows) => match rows.first().map(decode_row).transpose()? {
                None => return Ok(None),
                Some(Some(content)) => return Ok(Some(content)),
                Some(None) => format!(
                    "the limits are {MAX_BODY_BYTES} bytes for the body, {MAX_HEADER_BYTES} for the \
                     headers, and {MAX_DEPTH} levels"
                ),
            },
            Err(error) if error.kind == ErrorKind::Refused => error.text,
            Err(error) => {
                let is_locked = error.kind == ErrorKind::Throttled;
                let is_slow = !is_locked && started.elapsed() > queue.timeouts.poll_margin / 2;
                if !is_slow || column::<i32>(leased, "read_ct")? < MAX_SLOW_READS {
                    return Err(error);
                }
                error.text
            }
        };

        // With a copy in the archive, the message can be rejected without its body.
        queue.query(include_str!("sql/archive.sql"), &parameters, queue.timeouts.admin).await?;
        let explanation = format!(
            "message too large: {problem}; it is in the table pgmq.\"a_{}\", with msg_id {msg_id}",
            queue.name
        );
        Ok(Some((Message::default(), Some(explanation))))
    }
}

fn print_sql(max_jsonb_bytes: usize, max_body_bytes: usize, max_header_bytes: usize) -> String {
    include_str!("sql/print.sql")
        .replace("{max_jsonb_bytes}", &max_jsonb_bytes.to_string())
        .replace("{max_body_bytes}", &max_body_bytes.to_string())
        .replace("{max_header_bytes}", &max_header_bytes.to_string())
        .replace("{excess_depth}", &(MAX_DEPTH + 1).to_string())
}

/// Returns `None` if the row exceeds the limits of its statement.
fn decode_row(row: &Row) -> Result<Option<Content>, CallError> {
    let (body, headers): (Option<&str>, Option<&str>) =
        (column(row, "body")?, column(row, "headers")?);
    Ok(body.zip(headers).map(|(body, headers)| decode(body, headers)))
}
