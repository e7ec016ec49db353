//! The tokens of a single host.

use pumphouse_contract::Timestamp;
use pumphouse_contract::store::StoreResult;
use pumphouse_contract::tokens::{Role, Token, Tokens};
use rusqlite::{Result, Row, params};

use super::TenantDatabase;
use crate::store::to_sql;

impl Tokens for TenantDatabase {
    fn list(&self) -> StoreResult<'_, Vec<Token>> {
        self.run(|sql| {
            sql.prepare_cached("SELECT * FROM tokens ORDER BY name")?.query_map([], read)?.collect()
        })
    }

    fn add<'a>(&'a self, token: &'a Token) -> StoreResult<'a, bool> {
        let Token { name, role, hash, created_at } = token.clone();
        self.run(move |sql| {
            let values = params![name, role.label(), hash, to_sql(created_at)];
            Ok(sql.execute("INSERT OR IGNORE INTO tokens VALUES (?, ?, ?, ?)", values)? > 0)
        })
    }

    fn remove<'a>(&'a self, name: &'a str) -> StoreResult<'a, bool> {
        let name = name.to_owned();
        self.run(move |sql| Ok(sql.execute("DELETE FROM tokens WHERE name = ?", [name])? > 0))
    }
}

fn read(row: &Row<'_>) -> Result<Token> {
    let (name, role, hash, created_at): (String, String, Vec<u8>, i64) = row.try_into()?;
    let role = Role::from_label(&role).unwrap_or(Role::Read);
    Ok(Token { name, role, hash, created_at: Timestamp(created_at.unsigned_abs()) })
}
