//! Leases rows and reads their text. A sender can put anything into a row, and that must neither
//! stop the queue nor overload the server.
//!
//! Printing can fail or take long for a large row. A failed statement rolls back its leases, so the
//! same rows would fail the next receive too. The statement that leases rows therefore prints only
//! the small ones. A separate statement reads each large row after the commit.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::Message;
use pumphouse_contract::message_memory::MAX_RECEIVE_BYTES;
use pumphouse_contract::ports::ReceiveRequest;
use tokio::time::Instant;
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::key_index::{self, KeyIndex};
use crate::pool::{CallError, column};
use crate::queue::Queue;
use crate::statements::Parameter;
use crate::wire::{MAX_BODY_BYTES, MAX_HEADER_BYTES, decode};

pub(crate) const MAX_BATCH: usize = 100;

/// A row is large if its body or its headers exceed this size.
const MAX_SMALL_BYTES: usize = 256 << 10;
/// The limit for a large row as `jsonb`. It must fit everything that the host can publish, and
/// `jsonb` can be much larger than the text: the array item `1,` takes 12 bytes.
const MAX_JSONB_BYTES: usize = 10 * MAX_BODY_BYTES;
/// The deepest nesting of JSON that is printed.
const MAX_DEPTH: usize = 1_000;
/// A row with at most this much `jsonb` is printed without checking its depth and its numbers. That
/// is safe. Each level of nesting takes 8 bytes, so the row can't exceed `MAX_DEPTH`. The worst
/// number, `1e131071`, takes 16 bytes and prints as 131,072 digits. So the row has at most 256 of
/// those, and at most 34 MB of text.
const MAX_UNCHECKED_BYTES: usize = 4 << 10;

/// If reading a large row times out, the row is tried again at its next delivery. Once it has had
/// this many deliveries, it counts as too large instead.
const MAX_SLOW_READS: i32 = 3;

/// If an ordered receive can't use the index of keys and takes longer than this, the subscription's
/// status shows a problem.
const SLOW_RECEIVE: Duration = Duration::from_millis(250);
/// How long the status shows that problem.
const PROBLEM_TIME: Duration = Duration::from_mins(1);

/// An ordered receive usually tries only a limited number of keys; see `heads.sql`. In a *full
/// search*, keys that have only delayed messages don't count towards that limit, so the search can
/// take any time. The pause before the next full search is this many times as long as the last one
/// took.
const FULL_SEARCH_PAUSE_FACTOR: u32 = 10;

/// A message without its id and time. If the message is undecodable, the second value says why.
pub(crate) type Content = (Message, Option<String>);

/// Whether a [`RowReader`] keeps the order of keys.
pub(crate) enum KeyOrder {
    Never,
    Always,
    /// From the first message with a key on.
    OnceSeen {
        /// Whether that message has come. All sources of a queue share this.
        has_keys: Arc<AtomicBool>,
        /// Whether to create the index of keys then.
        creates_index: bool,
    },
}

pub(crate) struct RowReader {
    order: KeyOrder,
    key_index: KeyIndex,
    last_slow_receive: Mutex<Option<Instant>>,
    next_full_search: Mutex<Instant>,
    read_statement: String,
    /// The most rows that the next receive leases. It drops to 1 after a failure, and doubles after
    /// a success. Otherwise a batch that is too much for the server or the network would fail
    /// forever.
    max_batch: AtomicUsize,
}

impl RowReader {
    pub(crate) fn new(order: KeyOrder) -> Self {
        let print_large = print_sql(0, MAX_JSONB_BYTES, MAX_BODY_BYTES, MAX_HEADER_BYTES);
        Self {
            order,
            key_index: KeyIndex::default(),
            last_slow_receive: Mutex::default(),
            next_full_search: Mutex::new(Instant::now()),
            read_statement: include_str!("sql/read.sql").to_owned() + &print_large,
            max_batch: AtomicUsize::new(MAX_BATCH),
        }
    }

    pub(crate) fn is_ordered(&self) -> bool {
        match &self.order {
            KeyOrder::Never => false,
            KeyOrder::Always => true,
            KeyOrder::OnceSeen { has_keys, .. } => has_keys.load(Relaxed),
        }
    }

    /// Leases the rows that are due, and returns each with its content. Omits large rows that can't
    /// be read now; those are delivered again later.
    pub(crate) async fn receive(
        &self,
        queue: &Queue,
        request: ReceiveRequest,
    ) -> Result<Vec<(Row, Content)>, CallError> {
        let is_ordered = self.is_ordered();
        let received = self.lease_and_read(queue, request, is_ordered).await?;
        let KeyOrder::OnceSeen { has_keys, creates_index } = &self.order else {
            return Ok(received);
        };
        let has_key = |(_, (message, _)): &(Row, Content)| message.ordering_key.is_some();
        if is_ordered || !received.iter().any(has_key) {
            return Ok(received);
        }

        // These rows may have overtaken others with their key, so undo the receive.
        let is_first = !has_keys.swap(true, Relaxed);
        let rows = Vec::from_iter(received.into_iter().map(|(row, _)| row));
        let undone = Box::pin(put_back(queue, &rows)).await;
        if is_first && *creates_index {
            // Order works without the index, and the host's checks report that it is missing.
            let _ = Box::pin(key_index::create_if_possible(queue)).await;
        }
        undone?;
        Box::pin(self.lease_and_read(queue, request, true)).await
    }

    async fn lease_and_read(
        &self,
        queue: &Queue,
        request: ReceiveRequest,
        is_ordered: bool,
    ) -> Result<Vec<(Row, Content)>, CallError> {
        let max_batch = self.max_batch.load(Relaxed);
        let request = ReceiveRequest { max: request.max.min(max_batch), ..request };
        let rows = self.lease(queue, request, is_ordered);
        let rows = rows.await.inspect_err(|_| self.max_batch.store(1, Relaxed))?;
        self.max_batch.store(MAX_BATCH.min(max_batch * 2), Relaxed);

        // Limit the time for large rows, so that the other rows' leases don't end meanwhile.
        let deadline = Instant::now() + queue.timeouts.poll_margin;
        let (mut received, mut large_bytes, mut surplus) = (Vec::new(), 0, Vec::new());
        for row in rows {
            if let Some(content) = decode_row(&row)? {
                received.push((row, content));
            } else if large_bytes >= MAX_RECEIVE_BYTES {
                // This receive has reached its limit in bytes, so the row goes back to the queue.
                // The statement leased too many rows, because it saw only their compressed sizes.
                surplus.push(row);
            } else if Instant::now() < deadline {
                let id: String = column(&row, "id")?;
                match Box::pin(self.read_large(queue, &row, deadline)).await {
                    Ok(None) => {}
                    Ok(Some(content)) => {
                        large_bytes += content.0.footprint();
                        received.push((row, content));
                    }
                    Err(CallError { text: error, .. }) => {
                        tracing::warn!(queue = queue.name, id, error, "large message not read");
                    }
                }
            }
        }

        if !surplus.is_empty()
            && let Err(CallError { text: error, .. }) = Box::pin(put_back(queue, &surplus)).await
        {
            tracing::warn!(queue = queue.name, error, "large messages not put back");
        }
        Ok(received)
    }

    async fn lease(
        &self,
        queue: &Queue,
        request: ReceiveRequest,
        is_ordered: bool,
    ) -> Result<Vec<Row>, CallError> {
        static ANY_DUE: LazyLock<String> = LazyLock::new(|| lease_sql(include_str!("sql/due.sql")));
        static HEADS: LazyLock<String> = LazyLock::new(|| lease_sql(include_str!("sql/heads.sql")));

        let max = i64::try_from(request.max).unwrap_or_default();
        let seconds = request.lease.as_secs_f64();
        let started = Instant::now();
        let is_full_search = started >= *self.next_full_search.lock();
        let parameters = [
            (&max as _, Type::INT8),
            (&seconds as _, Type::FLOAT8),
            (&is_full_search as _, Type::BOOL),
        ];

        if is_ordered && !self.key_index.is_usable(queue).await? {
            let rows = Box::pin(lease_without_index(queue, &parameters)).await;
            if started.elapsed() > SLOW_RECEIVE {
                *self.last_slow_receive.lock() = Some(Instant::now());
            }
            return rows;
        }
        let statement = if is_ordered { &HEADS } else { &ANY_DUE };
        let rows = queue.query_prepared(statement, &parameters, queue.timeouts.poll_margin).await;
        if is_full_search {
            *self.next_full_search.lock() =
                Instant::now() + started.elapsed() * FULL_SEARCH_PAUSE_FACTOR;
        }
        rows
    }

    /// Says why receives are slow, if they are and the index would help.
    pub(crate) fn problem(&self) -> Option<String> {
        let is_slow = self.last_slow_receive.lock().is_some_and(|at| at.elapsed() < PROBLEM_TIME);
        if !is_slow {
            return None;
        }
        let cause = self.key_index.problem()?;
        Some(format!("the ordered queue is slow, because {cause}"))
    }

    /// Reads a leased row that was too large for the statement that leased it. Returns `None` if
    /// the row no longer exists. A row that is too large even for this is copied to the queue's
    /// archive table, and returned as an empty, undecodable message.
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

        // Copy the row to the archive first. The host will reject the message without its body, so
        // the archive must keep the data.
        let copy = queue.query(include_str!("sql/archive.sql"), &parameters, queue.timeouts.admin);
        if copy.await?.is_empty() {
            return Err(CallError::new(ErrorKind::Refused, "the archive didn't take the row"));
        }
        let explanation = format!(
            "message too large: {problem}; it is in the table pgmq.\"a_{}\", with msg_id {msg_id}",
            queue.name
        );
        Ok(Some((Message::default(), Some(explanation))))
    }
}

/// Ends the leases of these rows, and lowers their delivery counts again.
async fn put_back(queue: &Queue, rows: &[Row]) -> Result<(), CallError> {
    let (mut ids, mut receipts) = (Vec::<i64>::new(), Vec::new());
    for row in rows {
        ids.push(column(row, "msg_id")?);
        receipts.push(format!("{}/{}", column::<&str>(row, "id")?, column::<i32>(row, "read_ct")?));
    }

    let parameters = [(&ids as _, Type::INT8_ARRAY), (&receipts as _, Type::TEXT_ARRAY)];
    queue.query(include_str!("sql/put_back.sql"), &parameters, queue.timeouts.settle).await?;
    Ok(())
}

/// Leases the first due message of each key, without the index of keys. Tries the oldest rows
/// first, and reads the whole queue only if none of those can be leased.
async fn lease_without_index(
    queue: &Queue,
    parameters: &[Parameter<'_>],
) -> Result<Vec<Row>, CallError> {
    static STATEMENTS: LazyLock<[String; 2]> = LazyLock::new(|| {
        let all_rows = r#"(SELECT * FROM pgmq."q_{queue}" ORDER BY msg_id) AS all_rows"#;
        [include_str!("sql/oldest.sql"), all_rows].map(|rows| {
            lease_sql(&include_str!("sql/heads_without_index.sql").replace("{rows}", rows))
        })
    });

    for sql in &*STATEMENTS {
        let leased = queue.query_prepared(sql, parameters, queue.timeouts.poll_margin).await?;
        if !leased.is_empty() {
            return Ok(leased);
        }
    }
    Ok(Vec::new())
}

/// The statement that leases the rows of the query `due`, and prints the small ones.
fn lease_sql(due: &str) -> String {
    include_str!("sql/receive.sql").replace("{due}", &key_index::expand(due))
        + &print_sql(MAX_UNCHECKED_BYTES, MAX_SMALL_BYTES, MAX_SMALL_BYTES, MAX_SMALL_BYTES)
}

fn print_sql(
    max_unchecked_bytes: usize,
    max_jsonb_bytes: usize,
    max_body_bytes: usize,
    max_header_bytes: usize,
) -> String {
    include_str!("sql/print.sql")
        .replace("{max_unchecked_bytes}", &max_unchecked_bytes.to_string())
        .replace("{max_jsonb_bytes}", &max_jsonb_bytes.to_string())
        .replace("{max_body_bytes}", &max_body_bytes.to_string())
        .replace("{max_header_bytes}", &max_header_bytes.to_string())
        .replace("{excess_depth}", &(MAX_DEPTH + 1).to_string())
}

/// Decodes a printed row. Returns `None` if the statement didn't print the row because it is too
/// large.
fn decode_row(row: &Row) -> Result<Option<Content>, CallError> {
    let (body, headers): (Option<&str>, Option<&str>) =
        (column(row, "body")?, column(row, "headers")?);
    Ok(body.zip(headers).map(|(body, headers)| decode(body, headers)))
}
