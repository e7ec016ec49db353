//! The tokens of all hosts.

use pumphouse_contract::Timestamp;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::tokens::{Role, Token, Tokens};
use tokio_postgres::Row;

use crate::database::{Database, Result};
use crate::parameter::Parameter;

const SELECT: &str = "
    SELECT * FROM pumphouse.tokens
    WHERE expires_at IS NULL OR expires_at > date_part('epoch', now()) * 1000 ORDER BY name";

const DELETE_EXPIRED: &str =
    "DELETE FROM pumphouse.tokens WHERE expires_at <= date_part('epoch', now()) * 1000";

const INSERT: &str = "
    INSERT INTO pumphouse.tokens VALUES ($1, $2, $3, $4, $5)
    ON CONFLICT (name) DO NOTHING RETURNING name";

const DELETE: &str = "DELETE FROM pumphouse.tokens WHERE name = $1 RETURNING name";

pub(crate) struct PostgresTokens(pub(crate) Database);

impl PostgresTokens {
    fn read(&self, row: &Row) -> Result<Token> {
        let role: String = self.0.get(row, "role")?;
        let time = |millis: i64| Timestamp(millis.unsigned_abs());
        Ok(Token {
            name: self.0.get(row, "name")?,
            role: Role::from_label(&role).unwrap_or(Role::Read),
            hash: self.0.get(row, "hash")?,
            created_at: time(self.0.get(row, "created_at")?),
            expires_at: self.0.get::<Option<i64>>(row, "expires_at")?.map(time),
        })
    }
}

impl Tokens for PostgresTokens {
    fn list(&self) -> StoreResult<'_, Vec<Token>> {
        Box::pin(async {
            self.0.query(SELECT, &[]).await?.iter().map(|row| self.read(row)).collect()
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
