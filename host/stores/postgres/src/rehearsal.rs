//! Checks that a host could use a database as its store, without creating or changing anything.

use pumphouse_contract::TextError;
use pumphouse_contract::ports::ReadUrl;
use tokio::time::timeout;
use tokio_postgres::error::SqlState;

use crate::advice::describe;
use crate::connect::check_version;
use crate::database::REQUEST_TIMEOUT;
use crate::login::{LoginError, log_in};
use crate::schema::{FIRST_VERSION, VERSION};
use crate::{migrations, schema};

const CANNOT_CREATE: &str = "the role may not create the store's tables; grant it CREATE on the \
    database, or on a schema named pumphouse";

const CANNOT_CONVERT: &str = "the role may not convert the store's tables to this release; make it \
    their owner, and grant it CREATE on the schema pumphouse";

/// Why a host couldn't use a database as its store.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct RehearsalError {
    /// The problem, and how to solve it.
    pub text: TextError,
    /// Whether the problem may pass without a change of the URL or the database.
    pub is_outage: bool,
}

impl From<LoginError> for RehearsalError {
    fn from(error: LoginError) -> Self {
        Self { text: error.text, is_outage: !error.is_denied }
    }
}

impl From<tokio_postgres::Error> for RehearsalError {
    fn from(error: tokio_postgres::Error) -> Self {
        let is_outage = error.code() != Some(&SqlState::INSUFFICIENT_PRIVILEGE);
        Self { text: describe(&error), is_outage }
    }
}

/// Checks the login, and that the store's tables have our version, or can be created or converted.
///
/// # Errors
/// A host couldn't use the store now.
pub async fn rehearse(read_url: ReadUrl) -> Result<(), RehearsalError> {
    let check = async {
        let session = log_in(read_url, REQUEST_TIMEOUT).await?;
        let result = match schema::read_version(&session.client).await? {
            Some(FIRST_VERSION..VERSION) if !migrations::may_convert(&session.client).await? => {
                Err(CANNOT_CONVERT.into())
            }
            Some(found) => check_version(found).map_err(TextError::new),
            None if schema::may_create(&session.client).await? => Ok(()),
            None => Err(CANNOT_CREATE.into()),
        };
        result.map_err(|text| RehearsalError { text, is_outage: false })
    };
    let result = timeout(REQUEST_TIMEOUT, check).await;
    result.unwrap_or_else(|_| Err(RehearsalError { text: "no answer".into(), is_outage: true }))
}

/// Whether every server in the URL can be reached, and refuses the login.
pub async fn is_login_denied(read_url: ReadUrl) -> bool {
    let result = timeout(REQUEST_TIMEOUT, log_in(read_url, REQUEST_TIMEOUT)).await;
    matches!(result, Ok(Err(LoginError { is_denied: true, .. })))
}
