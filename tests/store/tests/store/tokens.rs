//! Tokens.

use pumphouse_contract::Timestamp;
use pumphouse_contract::tokens::{Role, Token, hash};

use crate::common::Hosts;

on_every_store![a_token_exists_until_any_host_removes_it];

pub(crate) fn token(name: &str, role: Role) -> Token {
    Token { name: name.to_owned(), role, hash: hash(name), created_at: Timestamp(7) }
}

async fn a_token_exists_until_any_host_removes_it(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let (ci, laptop) = (token("acme/ci", Role::Deploy), token("acme/laptop", Role::Operate));
    assert_eq!(a.tokens.add(&laptop).await, Ok(true));
    assert_eq!(a.tokens.add(&ci).await, Ok(true));
    assert_eq!(b.tokens.add(&token("acme/ci", Role::Read)).await, Ok(false));
    assert_eq!(b.tokens.list().await.unwrap(), [ci, laptop.clone()]);

    assert_eq!(b.tokens.remove("acme/ci").await, Ok(true));
    assert_eq!(a.tokens.remove("acme/ci").await, Ok(false));
    assert_eq!(a.tokens.list().await.unwrap(), [laptop]);
}
