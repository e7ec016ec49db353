//! Logs in to the PostgreSQL server that a URL names. If the URL names several servers, chooses the
//! one that allows writes.

use std::time::Duration;

use pumphouse_contract::TextError;
use pumphouse_contract::ports::ReadUrl;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_postgres::config::TargetSessionAttrs;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::task::AbortOnDropHandle;

use crate::advice::describe;
use crate::url::{Server, read_settings};

/// Each server of a URL is tried this much later than the one before it.
const NEXT_SERVER_DELAY: Duration = Duration::from_millis(250);

const DENIALS: [SqlState; 4] = [
    SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
    SqlState::INVALID_PASSWORD,
    SqlState::INVALID_CATALOG_NAME,
    SqlState::INSUFFICIENT_PRIVILEGE,
];

/// An open connection.
pub struct Session {
    /// Runs statements.
    pub client: Client,
    /// Closes the socket on drop, even if the server is silent.
    _io: AbortOnDropHandle<Result<(), tokio_postgres::Error>>,
}

/// Why a login failed.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct LoginError {
    /// The problem, and how to solve it.
    pub text: TextError,
    /// Whether each server has refused the role, its password or the database.
    pub is_denied: bool,
}

impl From<TextError> for LoginError {
    fn from(text: TextError) -> Self {
        Self { text, is_denied: false }
    }
}

/// Reads the URL as it is now, and logs in. `timeout` is the caller's own time limit, which the
/// caller must enforce. This function uses it only to divide the time between attempts.
///
/// # Errors
/// The URL is invalid, or no server accepts the connection.
pub async fn log_in(read_url: ReadUrl, timeout: Duration) -> Result<Session, LoginError> {
    let (url, tls) = read_settings(read_url).await?;
    match <[Server; 1]>::try_from(url.servers()) {
        Ok([server]) => log_in_to(server.config, tls, timeout).await,
        Err(servers) => find_primary(servers, &tls, timeout).await,
    }
}

/// Connects to the first server that allows writes. The attempts overlap, because a frozen server
/// would use up the whole time limit.
async fn find_primary(
    servers: Vec<Server>,
    tls: &MakeRustlsConnect,
    timeout: Duration,
) -> Result<Session, LoginError> {
    // Time out before the caller does, so that the error lists each server's failure.
    let deadline = Instant::now() + timeout * 4 / 5;
    let mut attempts = JoinSet::new();
    for (index, Server { name, mut config }) in (0..).zip(servers) {
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
        let attempt = log_in_to(config, tls.clone(), timeout);
        attempts.spawn(async move {
            sleep(NEXT_SERVER_DELAY * index).await;
            let result = timeout_at(deadline, attempt).await;
            (name, result.unwrap_or_else(|_| Err(TextError::new("no answer").into())))
        });
    }

    let (mut errors, mut is_denied) = (Vec::new(), true);
    while let Some(result) = attempts.join_next().await {
        match result.map_err(TextError::new)? {
            (_, Ok(session)) => return Ok(session),
            (name, Err(error)) => {
                errors.push(format!("{name}: {error}"));
                is_denied &= error.is_denied;
            }
        }
    }
    errors.sort_unstable();
    Err(LoginError { text: TextError::new(errors.join("; ")), is_denied })
}

async fn log_in_to(
    mut config: Config,
    tls: MakeRustlsConnect,
    timeout: Duration,
) -> Result<Session, LoginError> {
    if config.get_application_name().is_none() {
        config.application_name("pumphouse");
    }
    // Use only half of the time, so that the next address can be tried if the server's name has
    // several.
    if config.get_connect_timeout().is_none() {
        config.connect_timeout(timeout / 2);
    }

    let (client, io) = config.connect(tls).await.map_err(|error| LoginError {
        text: describe(&error),
        is_denied: error.code().is_some_and(|state| DENIALS.contains(state)),
    })?;
    Ok(Session { client, _io: AbortOnDropHandle::new(tokio::spawn(io)) })
}
