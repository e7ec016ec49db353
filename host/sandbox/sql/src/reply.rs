//! Collects PostgreSQL's reply to a batch of requests. Also defines the errors of a batch.

use std::io;
use std::time::Duration;

use postgres_protocol::message::backend::{
    DataRowBody, ErrorResponseBody, Message, RowDescriptionBody,
};
use pumphouse_contract::ports::{Column, QueryResult, SqlError};
use tokio_postgres::fallible_iterator::FallibleIterator;

/// Longer parts of an error are cut off.
const MAX_ERROR_FIELD_BYTES: usize = 8 << 10;

#[derive(Default)]
pub(crate) struct Reply {
    columns: Option<RowDescriptionBody>,
    /// The rows of all statements.
    pub(crate) rows: Vec<DataRowBody>,
    /// The tag of the last statement that succeeded, such as `UPDATE 2`.
    pub(crate) tag: String,
    pub(crate) error: Option<ServerError>,
    /// The OIDs of the parameters, if the batch has asked for them.
    pub(crate) parameter_types: Vec<u32>,
    pub(crate) was_parsed: bool,
    /// The server has planned the statement and accepted its parameters.
    pub(crate) was_bound: bool,
    /// One of the settings that the server reports, such as the time zone, has changed.
    pub(crate) changed_setting: bool,
}

/// Why a batch failed. The connection remains usable only after `Refused`.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WireError {
    #[error("connection lost: {0}")]
    Lost(#[from] io::Error),
    #[error("the server doesn't answer")]
    Unresponsive,
    #[error("the database has become read-only")]
    ReadOnly,
    #[error(
        "the server doesn't answer a statement on `pumphouse_marks` within {0:?}; check the server, \
         and the table's locks and triggers"
    )]
    MarksTimeout(Duration),
    #[error(
        "the result has more than 100,000 rows or 10 MiB, counting 32 extra bytes for each value"
    )]
    TooLarge,
    #[error("{}", .0.error)]
    Refused(ServerError),
}

#[derive(Debug)]
pub(crate) struct ServerError {
    pub(crate) error: Box<SqlError>,
    /// Whether the error comes from a `RAISE`. A handler can raise any error code, so the code then
    /// says nothing about the state of the server.
    pub(crate) was_raised: bool,
}

impl Reply {
    /// Adds a message other than a row. Fails if it means that the session is over.
    pub(crate) fn add(&mut self, message: Message) -> io::Result<()> {
        match message {
            Message::ParseComplete => self.was_parsed = true,
            Message::BindComplete => self.was_bound = true,
            Message::ParameterDescription(body) => {
                self.parameter_types = body.parameters().collect()?;
            }
            Message::RowDescription(columns) => self.columns = Some(columns),
            Message::CommandComplete(body) => body.tag()?.clone_into(&mut self.tag),
            Message::ErrorResponse(body) => self.error = Some(ServerError::parse(&body)?),
            Message::CloseComplete
            | Message::EmptyQueryResponse
            | Message::NoData
            | Message::NoticeResponse(_)
            | Message::NotificationResponse(_) => {}
            _ => return Err(io::Error::other("the server sent an unexpected message")),
        }
        Ok(())
    }

    pub(crate) fn into_result(mut self) -> Result<Self, WireError> {
        match self.error.take() {
            Some(error) => Err(WireError::Refused(error)),
            None => Ok(self),
        }
    }

    /// A value in the last row. Empty if it is `NULL` or missing.
    pub(crate) fn value(&self, column: usize) -> &[u8] {
        self.column(column).next_back().unwrap_or_default()
    }

    /// A column's value in each row. A value is empty if it is `NULL` or missing.
    pub(crate) fn column(&self, column: usize) -> impl DoubleEndedIterator<Item = &[u8]> {
        self.rows.iter().map(move |row| {
            let range = row.ranges().nth(column).ok().flatten().flatten();
            range.and_then(|range| row.buffer().get(range)).unwrap_or_default()
        })
    }

    pub(crate) fn text(&self, column: usize) -> String {
        String::from_utf8_lossy(self.value(column)).into_owned()
    }

    /// The number of rows that the last statement returned or changed.
    pub(crate) fn row_count(&self) -> u64 {
        let count = self.tag.rsplit(' ').next().and_then(|count| count.parse().ok());
        count.unwrap_or(self.rows.len() as u64)
    }

    /// Converts the reply for the handler. Fails if a value isn't UTF-8.
    pub(crate) fn to_query_result(&self) -> io::Result<QueryResult> {
        let columns = match &self.columns {
            Some(columns) => columns
                .fields()
                .map(|it| Ok(Column { name: it.name().to_owned(), type_oid: it.type_oid() }))
                .collect()?,
            None => Vec::new(),
        };

        Ok(QueryResult {
            rows: self.rows.iter().map(to_texts).collect::<io::Result<_>>()?,
            columns,
            command: self.tag.split(' ').next().unwrap_or_default().to_owned(),
            row_count: self.row_count(),
        })
    }
}

fn to_texts(row: &DataRowBody) -> io::Result<Vec<Option<String>>> {
    let to_text = |range: std::ops::Range<usize>| {
        let bytes = row.buffer().get(range).unwrap_or_default();
        str::from_utf8(bytes).map(str::to_owned).map_err(io::Error::other)
    };

    // `collect` would allocate up to four times as much.
    let mut texts = Vec::with_capacity(row.ranges().count()?);
    for range in row.ranges().iterator() {
        texts.push(range?.map(to_text).transpose()?);
    }
    Ok(texts)
}

impl ServerError {
    /// Parses the server's error. Returns `Err` if the error is fatal, which ends the session.
    fn parse(body: &ErrorResponseBody) -> io::Result<Self> {
        let mut error = Box::<SqlError>::default();
        let (mut is_fatal, mut was_raised) = (false, false);

        let mut fields = body.fields();
        while let Some(field) = fields.next()? {
            let bytes = field.value_bytes();
            let text = String::from_utf8_lossy(bytes.get(..MAX_ERROR_FIELD_BYTES).unwrap_or(bytes));
            match field.type_() {
                b'C' => error.code = text.into_owned(),
                b'M' => error.message = text.into_owned(),
                b'D' => error.detail = Some(text.into_owned()),
                b'H' => error.hint = Some(text.into_owned()),
                b'n' => error.constraint = Some(text.into_owned()),
                b'V' => is_fatal = text != "ERROR",
                b'R' => was_raised = text == "exec_stmt_raise",
                _ => {}
            }
        }

        if is_fatal { Err(io::Error::other(error)) } else { Ok(Self { error, was_raised }) }
    }

    /// Describes an error that the handler's SQL may have caused, for logs and dead letters.
    ///
    /// Many of PostgreSQL's messages quote a value, which may be a secret. This crate doesn't know
    /// the handler's secrets, and can't mask them. So this includes the message only for errors
    /// about constraints, transactions, conflicts and the server's resources. Other errors get only
    /// their code.
    pub(crate) fn without_values(&self) -> String {
        let code = &self.error.code;
        let is_safe = ["23", "25", "40", "53"].iter().any(|class| code.starts_with(class));
        if is_safe && !self.was_raised {
            self.error.to_string()
        } else {
            format!("SQLSTATE {code}")
        }
    }

    /// A serialization failure or a deadlock.
    pub(crate) fn is_conflict(&self) -> bool {
        matches!(self.error.code.as_str(), "40001" | "40P01")
    }
}
