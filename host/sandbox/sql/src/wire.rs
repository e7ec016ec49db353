//! Speaks PostgreSQL's extended query protocol on a handler's connection. Most functions only add a
//! request to the current batch. `end_batch` ends it, and `exchange` sends it and reads its reply.

use std::io;
use std::sync::Weak;
use std::time::Duration;

use bytes::{BufMut, BytesMut};
use postgres_protocol::IsNull;
use postgres_protocol::message::backend::{Header, Message};
use postgres_protocol::message::frontend;
use pumphouse_contract::ports::{CallMemory, Parameter, TransactionStatus};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::time::timeout;
use tokio_postgres::fallible_iterator::FallibleIterator;

use crate::address::Stream;
use crate::parameters::{Encoded, Format};
use crate::reply::{Reply, WireError};

/// The maximum size of a reply, including its notices and errors.
pub(crate) const MAX_REPLY_BYTES: usize = 10 << 20;
const MAX_ROWS: usize = 100_000;
/// Each value in a row counts this many extra bytes towards the maximum size of a reply. A `NULL`
/// has four bytes on the wire, but needs as much memory as an empty `String`.
const VALUE_OVERHEAD_BYTES: usize = 32;
/// The name of each statement that runs only once.
pub(crate) const ONCE: &str = "pumphouse_once";

const BUFFER_SIZE: usize = 16 << 10;
/// While we wait for the server to close the connection, we discard what it sends. We give up after
/// this time, or after `MAX_DISCARDED_BYTES`.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_DISCARDED_BYTES: u64 = 4 << 20;

/// The name and the SQL of a statement that the host prepares for its own use. `COMMIT` and
/// `ROLLBACK` must never be among the prepared statements: a handler could run them with `EXECUTE`.
pub(crate) type HostStatement<'a> = (&'a str, &'a str);

pub(crate) struct Wire {
    stream: Stream,
    input: BytesMut,
    output: BytesMut,
    /// A request in `output` couldn't be encoded.
    is_malformed: bool,
    /// The number of batches whose replies weren't read to the end.
    pub(crate) pending: usize,
    /// The transaction's status in the last reply. Never `PerCall`, which the server doesn't know.
    pub(crate) status: TransactionStatus,
    /// Since the login, `default_transaction_read_only` has changed to `on`.
    pub(crate) became_read_only: bool,
    /// Charges received bytes to the memory of the handler's call, while one of its statements
    /// runs.
    pub(crate) memory: Option<Weak<dyn CallMemory>>,
}

impl Wire {
    pub(crate) fn new(stream: Stream) -> Self {
        Self {
            stream,
            input: BytesMut::new(),
            output: BytesMut::new(),
            is_malformed: false,
            pending: 0,
            status: TransactionStatus::Idle,
            became_read_only: false,
            memory: None,
        }
    }

    pub(crate) fn prepare(&mut self, name: &str, text: &str, parameters: &[Parameter]) {
        let types = parameters.iter().map(|parameter| parameter.type_oid);
        self.is_malformed |= frontend::parse(name, text, types, &mut self.output).is_err();
    }

    /// Removes a prepared statement, if it exists.
    pub(crate) fn deallocate(&mut self, name: &str) {
        self.is_malformed |= frontend::close(b'S', name, &mut self.output).is_err();
    }

    /// Asks for the types of a prepared statement's parameters.
    pub(crate) fn describe(&mut self, name: &str) {
        self.is_malformed |= frontend::describe(b'S', name, &mut self.output).is_err();
    }

    /// Runs a prepared statement of the handler. Its results are text.
    pub(crate) fn execute_for_handler(&mut self, name: &str, parameters: &[Encoded<'_>]) {
        let formats = parameters.iter().map(|(format, _)| *format);
        let values = parameters.iter().map(|(_, value)| value.as_deref());
        self.bind(name, formats, values, Format::Text);
        self.is_malformed |= frontend::describe(b'P', "", &mut self.output).is_err();
        self.is_malformed |= frontend::execute("", 0, &mut self.output).is_err();
    }

    /// Runs a prepared statement of the host. Its values are binary, so no setting changes them.
    pub(crate) fn execute(&mut self, name: &str, values: &[&[u8]]) {
        self.bind(name, [Format::Binary], values.iter().copied().map(Some), Format::Binary);
        self.is_malformed |= frontend::execute("", 0, &mut self.output).is_err();
    }

    /// Like [`execute`](Self::execute), for a statement that isn't prepared.
    pub(crate) fn execute_once(&mut self, text: &str, values: &[&[u8]]) {
        self.deallocate(ONCE);
        self.prepare(ONCE, text, &[]);
        self.execute(ONCE, values);
    }

    /// Like [`execute_once`](Self::execute_once), but ignores the role's own settings until the
    /// transaction ends. Otherwise the role's `search_path` could make the statement call the
    /// handler's functions instead of PostgreSQL's built-in ones.
    pub(crate) fn execute_in_catalog(&mut self, text: &str, values: &[&[u8]]) {
        const SETTINGS: &str = "
            SELECT FROM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true) AS path,
                pg_catalog.set_config('role', 'none', true) AS role,
                pg_catalog.set_config('jit', 'off', true) AS jit
            OFFSET 1";
        self.execute_once(SETTINGS, &[]);
        self.execute_once(text, values);
    }

    /// Binds values to a prepared statement. If `formats` has only one entry, it applies to all
    /// values.
    fn bind<'a>(
        &mut self,
        name: &str,
        formats: impl IntoIterator<Item = Format>,
        values: impl Iterator<Item = Option<&'a [u8]>>,
        result_format: Format,
    ) {
        let write = |value: Option<&[u8]>, output: &mut BytesMut| {
            output.put_slice(value.unwrap_or_default());
            Ok(if value.is_some() { IsNull::No } else { IsNull::Yes })
        };
        let formats = formats.into_iter().map(|format| format as i16);
        let results = [result_format as i16];
        let bound = frontend::bind("", name, formats, values, write, results, &mut self.output);
        self.is_malformed |= bound.is_err();
    }

    /// Ends the current batch. If one of its requests fails, the server skips the rest up to this
    /// point.
    pub(crate) fn end_batch(&mut self) {
        frontend::sync(&mut self.output);
        self.pending += 1;
    }

    /// Ends the batch, and waits for its reply. An error of the server is an `Err`.
    pub(crate) async fn run(&mut self) -> Result<Reply, WireError> {
        self.end_batch();
        self.exchange(MAX_REPLY_BYTES).await?.into_result()
    }

    /// Sends all batches, and reads the next reply.
    pub(crate) async fn exchange(&mut self, max_bytes: usize) -> Result<Reply, WireError> {
        self.send().await?;

        let mut reply = Reply::default();
        let mut bytes_left = max_bytes;
        loop {
            match self.receive(&mut bytes_left).await? {
                Message::ReadyForQuery(body) => {
                    self.status = match body.status() {
                        b'I' => TransactionStatus::Idle,
                        b'T' => TransactionStatus::Open,
                        _ => TransactionStatus::Failed,
                    };
                    break;
                }
                Message::DataRow(_) if reply.rows.len() == MAX_ROWS => {
                    return Err(WireError::TooLarge);
                }
                Message::DataRow(row) => {
                    let overhead = row.ranges().count()? * VALUE_OVERHEAD_BYTES;
                    bytes_left = bytes_left.checked_sub(overhead).ok_or(WireError::TooLarge)?;
                    self.count(overhead);
                    reply.rows.push(row);
                }
                Message::ParameterStatus(body) => {
                    reply.changed_setting = true;
                    if body.name()? == "default_transaction_read_only" {
                        self.became_read_only = body.value()? == "on";
                    }
                }
                message => reply.add(message)?,
            }
        }

        self.pending = self.pending.saturating_sub(1);
        if max_bytes - bytes_left > BUFFER_SIZE {
            // An idle connection shouldn't keep a large buffer.
            self.input = BytesMut::from(&*self.input);
        }
        Ok(reply)
    }

    async fn send(&mut self) -> io::Result<()> {
        if self.is_malformed {
            return Err(io::Error::other("a request can't be encoded"));
        }

        let is_large = self.output.len() > BUFFER_SIZE;
        self.stream.write_all_buf(&mut self.output).await?;
        if is_large {
            self.output = BytesMut::new();
        }
        self.stream.flush().await
    }

    /// Reads the next message, and subtracts its size from `bytes_left`. Checks the size in the
    /// message's header first, so a message that is too large is never buffered.
    async fn receive(&mut self, bytes_left: &mut usize) -> Result<Message, WireError> {
        loop {
            if let Some(header) = Header::parse(&self.input)? {
                let size = usize::try_from(header.len()).unwrap_or(usize::MAX).saturating_add(1);
                let rest = bytes_left.checked_sub(size).ok_or(WireError::TooLarge)?;
                if let Some(message) = Message::parse(&mut self.input)? {
                    *bytes_left = rest;
                    return Ok(message);
                }
            }

            if self.input.capacity() == self.input.len() {
                self.input.reserve(BUFFER_SIZE);
            }
            match self.stream.read_buf(&mut self.input).await? {
                0 => return Err(io::Error::other("the server closed it").into()),
                length => self.count(length),
            }
        }
    }

    fn count(&self, bytes: usize) {
        if let Some(memory) = self.memory.as_ref().and_then(Weak::upgrade) {
            memory.add(bytes);
        }
    }

    /// Asks the server to end the session after the running statement.
    pub(crate) async fn request_close(&mut self) {
        self.input = BytesMut::new();
        // If a batch was only partly sent, drop the rest and send nothing. More bytes could
        // complete the batch, and the server would run it.
        if std::mem::take(&mut self.output).is_empty() {
            frontend::terminate(&mut self.output);
            let _ = timeout(CLOSE_TIMEOUT, self.send()).await;
        }
    }

    /// Waits briefly for the server to close the connection, which it does when its process exits.
    pub(crate) async fn is_closed(&mut self) -> bool {
        self.closes_within(CLOSE_TIMEOUT).await
    }

    /// Whether the server closes the connection in time. Gives up early if the server keeps sending.
    pub(crate) async fn closes_within(&mut self, limit: Duration) -> bool {
        let mut rest = (&mut self.stream).take(MAX_DISCARDED_BYTES);
        match timeout(limit, copy(&mut rest, &mut sink())).await {
            Ok(Ok(discarded)) => discarded < MAX_DISCARDED_BYTES,
            Ok(Err(_)) => true,
            Err(_) => false,
        }
    }
}
