//! The tokens with which tenants use the admin API of a single host.

use pumphouse_contract::store::StoreResult;
use pumphouse_store::tokens::{Role, Token, Tokens};
use rusqlite::{Result, Row, params};

use super::TenantDatabase;
use crate::time::{from_sql, now, to_sql};

const SELECT: &str =
    "SELECT * FROM tokens WHERE expires_at IS NULL OR expires_at > ? ORDER BY name";

const DELETE_EXPIRED: &str = "DELETE FROM tokens WHERE expires_at <= ?";

impl Tokens for TenantDatabase {
    fn list(&self) -> StoreResult<'_, Vec<Token>> {
        self.run(|sql| sql.prepare_cached(SELECT)?.query_map([to_sql(now())], read)?.collect())
    }

    fn add<'a>(&'a self, token: &'a Token) -> StoreResult<'a, bool> {
        let Token { name, role, hash, created_at, expires_at } = token.clone();
        self.run(move |sql| {
            sql.execute(DELETE_EXPIRED, [to_sql(now())])?;
            let values =
                params![name, role.label(), hash, to_sql(created_at), expires_at.map(to_sql)];
            Ok(sql.execute("INSERT OR IGNORE INTO tokens VALUES (?, ?, ?, ?, ?)", values)? > 0)
        })
    }

    fn remove<'a>(&'a self, name: &'a str) -> StoreResult<'a, bool> {
        let name = name.to_owned();
        self.run(move |sql| Ok(sql.execute("DELETE FROM tokens WHERE name = ?", [name])? > 0))
    }
}

fn read(row: &Row<'_>) -> Result<Token> {
    let (name, role, hash, created_at, expires_at): (String, String, Vec<u8>, i64, Option<i64>) =
        row.try_into()?;
    // An unknown role gets the fewest rights.
    let role = Role::from_label(&role).unwrap_or(Role::Read);
    let (created_at, expires_at) = (from_sql(created_at), expires_at.map(from_sql));
    Ok(Token { name, role, hash, created_at, expires_at })
}
