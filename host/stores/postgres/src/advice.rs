//! Describes the errors of a connection for operators.

use pumphouse_contract::{TextError, text_error, with_causes};

/// One line, with advice for the usual mistakes. Omits the server's details, which may quote rows.
pub fn describe(error: &tokio_postgres::Error) -> TextError {
    with_advice(match error.as_db_error() {
        Some(error) => error.message().to_owned(),
        None => with_causes(error),
    })
}

/// Appends what to do about an error, if it comes from a usual mistake.
pub fn with_advice(text: String) -> TextError {
    // Match the text, because tokio-postgres has no error kinds for these cases.
    let advice = if text.contains("UnknownIssuer") {
        "; add `sslrootcert=PATH` to the URL, with the certificate of the server's authority"
    } else if text.contains("server does not support TLS") {
        "; enable TLS on the server, or add `sslmode=disable` to the URL"
    } else if text.contains("prepared statement \"") {
        "; if you connect through a pooler, it must be in session mode"
    } else {
        ""
    };
    text_error!("{text}{advice}")
}
