//! The one-time codes that sign in to the web UI. They are in the store so that any host can accept
//! them.

use pumphouse_contract::store::StoreResult;
use pumphouse_store::tokens::{SignInCode, SignInCodes};

use crate::database::{Database, Result, Row};
use crate::parameter::Parameter;

/// Adds a code, and deletes the oldest codes of its token so that at most `$5` remain. Concurrent
/// inserts can exceed that limit. The next insert removes the excess.
const INSERT: &str = "
    WITH oldest AS (
        DELETE FROM pumphouse.sign_in_codes WHERE hash IN (
            SELECT hash FROM pumphouse.sign_in_codes WHERE token_name = $2
            ORDER BY expires_at DESC OFFSET $5 - 1 FOR UPDATE SKIP LOCKED
        )
    )
    INSERT INTO pumphouse.sign_in_codes VALUES ($1, $2, $3, now() + make_interval(secs => $4))";

const TAKE: &str =
    "DELETE FROM pumphouse.sign_in_codes WHERE hash = ANY ($1) AND expires_at > now() RETURNING *";

pub(crate) struct PostgresSignInCodes(pub(crate) Database);

impl SignInCodes for PostgresSignInCodes {
    fn add<'a>(&'a self, code: &'a SignInCode) -> StoreResult<'a, ()> {
        Box::pin(async move {
            let seconds = SignInCode::LIFETIME.as_secs_f64();
            let max_codes = SignInCode::MAX_PER_TOKEN as i64;
            let parameters: [Parameter<'_>; _] =
                [&code.hash, &code.token_name, &code.encrypted_token, &seconds, &max_codes];
            self.0.query(INSERT, &parameters).await.map(drop)
        })
    }

    fn take(&self, hashes: Vec<Vec<u8>>) -> StoreResult<'_, Vec<SignInCode>> {
        Box::pin(async move {
            let rows = self.0.query(TAKE, &[&hashes]).await?;
            rows.iter().map(read_code).collect()
        })
    }
}

fn read_code(row: &Row<'_>) -> Result<SignInCode> {
    Ok(SignInCode {
        hash: row.get("hash")?,
        token_name: row.get("token_name")?,
        encrypted_token: row.get("encrypted_token")?,
    })
}
