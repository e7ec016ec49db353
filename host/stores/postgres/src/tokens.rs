//! The tokens with which tenants use the admin API, in the shared store. Times are milliseconds
//! since 1970.

use pumphouse_contract::Timestamp;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::tokens::{Role, Token, Tokens};

use crate::database::{Database, Result, Row};
use crate::parameter::Parameter;

const SELECT: &str = "
    SELECT * FROM pumphouse.tokens
    WHERE expires_at IS NULL OR expires_at > date_part('epoch', now()) * 1000 ORDER BY name";

const SELECT_OF_TENANT: &str = "
    SELECT * FROM pumphouse.tokens WHERE name >= $1 || '/' AND name < $1 || '0'
        AND coalesce(expires_at > date_part('epoch', now()) * 1000, true)
    ORDER BY name";

const SELECT_BY_HASH: &str = "
    SELECT * FROM pumphouse.tokens
    WHERE hash = ANY ($1) AND coalesce(expires_at > date_part('epoch', now()) * 1000, true)";

const SELECT_TENANTS_WITHOUT_PLAN: &str = "
    SELECT DISTINCT split_part(name, '/', 1) AS tenant FROM pumphouse.tokens
    WHERE NOT is_on_plan AND coalesce(expires_at > date_part('epoch', now()) * 1000, true)
    ORDER BY 1";

/// Without the cast, the comparison couldn't use the index. It skips locked rows, so that it can't
/// deadlock with the erasure of a tenant.
const DELETE_EXPIRED: &str = "
    DELETE FROM pumphouse.tokens WHERE name = ANY (ARRAY(
        SELECT name FROM pumphouse.tokens
        WHERE expires_at <= floor(date_part('epoch', now()) * 1000)::bigint FOR UPDATE SKIP LOCKED
    ))";

const INSERT: &str = "
    INSERT INTO pumphouse.tokens VALUES ($1, $2, $3, $4, $5)
    ON CONFLICT (name) DO NOTHING RETURNING name";

const DELETE: &str = "DELETE FROM pumphouse.tokens WHERE name = $1 RETURNING name";

pub(crate) struct PostgresTokens(pub(crate) Database);

impl Tokens for PostgresTokens {
    fn list(&self) -> StoreResult<'_, Vec<Token>> {
        Box::pin(async { self.0.query(SELECT, &[]).await?.iter().map(read_token).collect() })
    }

    fn list_of(&self, tenant: String) -> StoreResult<'_, Vec<Token>> {
        Box::pin(async move {
            self.0.query(SELECT_OF_TENANT, &[&tenant]).await?.iter().map(read_token).collect()
        })
    }

    fn find(&self, hashes: Vec<Vec<u8>>) -> StoreResult<'_, Vec<Token>> {
        Box::pin(async move {
            self.0.query(SELECT_BY_HASH, &[&hashes]).await?.iter().map(read_token).collect()
        })
    }

    fn tenants_without_plan(&self) -> StoreResult<'_, Vec<String>> {
        Box::pin(async {
            let rows = self.0.query(SELECT_TENANTS_WITHOUT_PLAN, &[]).await?;
            rows.iter().map(|row| row.get("tenant")).collect()
        })
    }

    fn add<'a>(&'a self, token: &'a Token) -> StoreResult<'a, bool> {
        Box::pin(async move {
            self.0.query(DELETE_EXPIRED, &[]).await?;

            let (role, created_at) = (token.role.label(), token.created_at.0.cast_signed());
            let expires_at = token.expires_at.map(|at| at.0.cast_signed());
            let parameters: [Parameter<'_>; _] =
                [&token.name, &role, &token.hash, &created_at, &expires_at];
            Ok(!self.0.query(INSERT, &parameters).await?.is_empty())
        })
    }

    fn remove<'a>(&'a self, name: &'a str) -> StoreResult<'a, bool> {
        Box::pin(async move { Ok(!self.0.query(DELETE, &[&name]).await?.is_empty()) })
    }
}

fn read_token(row: &Row<'_>) -> Result<Token> {
    let role: String = row.get("role")?;
    let expires_at: Option<i64> = row.get("expires_at")?;
    Ok(Token {
        name: row.get("name")?,
        // An unknown role gets the fewest rights.
        role: Role::from_label(&role).unwrap_or(Role::Read),
        hash: row.get("hash")?,
        created_at: row.time("created_at")?,
        expires_at: expires_at.map(|millis| Timestamp(millis.unsigned_abs())),
    })
}
