//! The tokens with which tenants use the admin API of a single host.

use std::collections::BTreeSet;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::tokens::{Role, Token, Tokens};
use rusqlite::{Result, Row, params};

use super::{TenantDatabase, names_of};
use crate::time::{from_sql, now, to_sql};

const SELECT: &str = "
    SELECT name, role, hash, created_at, expires_at FROM tokens
    WHERE coalesce(expires_at > ?, true) ORDER BY name";

const SELECT_OF_TENANT: &str = "
    SELECT name, role, hash, created_at, expires_at FROM tokens
    WHERE coalesce(expires_at > ?, true) AND name >= ? AND name < ? ORDER BY name";

const SELECT_BY_HASH: &str = "
    SELECT name, role, hash, created_at, expires_at FROM tokens
    WHERE coalesce(expires_at > ?, true) AND hash = ?";

const SELECT_TENANTS_WITHOUT_PLAN: &str = "
    SELECT DISTINCT substr(name, 1, instr(name, '/') - 1) FROM tokens INDEXED BY tokens_without_plan
    WHERE NOT is_on_plan AND coalesce(expires_at > ?, true) ORDER BY 1";

const INSERT: &str = "
    INSERT OR IGNORE INTO tokens VALUES (?1, ?2, ?3, ?4, ?5,
        EXISTS (SELECT 1 FROM signups WHERE name = substr(?1, 1, instr(?1, '/') - 1)))";

const DELETE_EXPIRED: &str = "DELETE FROM tokens WHERE expires_at <= ?";

impl Tokens for TenantDatabase {
    fn list(&self) -> StoreResult<'_, Vec<Token>> {
        self.run(|sql| sql.prepare_cached(SELECT)?.query_map([to_sql(now())], read)?.collect())
    }

    fn list_of(&self, tenant: String) -> StoreResult<'_, Vec<Token>> {
        let [from, to] = names_of(&tenant);
        self.run(move |sql| {
            let mut select = sql.prepare_cached(SELECT_OF_TENANT)?;
            select.query_map((to_sql(now()), from, to), read)?.collect()
        })
    }

    fn find(&self, hashes: Vec<Vec<u8>>) -> StoreResult<'_, Vec<Token>> {
        self.run(move |sql| {
            let (mut select, mut found) = (sql.prepare_cached(SELECT_BY_HASH)?, Vec::new());
            for hash in BTreeSet::from_iter(hashes) {
                for token in select.query_map((to_sql(now()), hash), read)? {
                    found.push(token?);
                }
            }
            Ok(found)
        })
    }

    fn tenants_without_plan(&self) -> StoreResult<'_, Vec<String>> {
        self.run(|sql| {
            let mut select = sql.prepare_cached(SELECT_TENANTS_WITHOUT_PLAN)?;
            select.query_map([to_sql(now())], |row| row.get(0))?.collect()
        })
    }

    fn add<'a>(&'a self, token: &'a Token) -> StoreResult<'a, bool> {
        let Token { name, role, hash, created_at, expires_at } = token.clone();
        self.run(move |sql| {
            sql.execute(DELETE_EXPIRED, [to_sql(now())])?;
            let values =
                params![name, role.label(), hash, to_sql(created_at), expires_at.map(to_sql)];
            Ok(sql.execute(INSERT, values)? > 0)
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
