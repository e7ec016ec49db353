//! Tests how the stores keep the tokens with which tenants use the API.

use std::time::UNIX_EPOCH;

use pumphouse_contract::Timestamp;
use pumphouse_store::tokens::{Role, Token, hash};

use crate::common::Hosts;

on_every_store![
    a_token_exists_until_any_host_removes_it,
    an_expired_token_is_gone_and_its_name_is_free
];

pub(crate) fn token(name: &str, role: Role) -> Token {
    Token {
        name: name.to_owned(),
        role,
        hash: hash(name),
        created_at: Timestamp(7),
        expires_at: None,
    }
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

async fn an_expired_token_is_gone_and_its_name_is_free(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let now = UNIX_EPOCH.elapsed().unwrap().as_secs() * 1000;
    let until = |at| Token { expires_at: Some(Timestamp(at)), ..token("acme/ci", Role::Deploy) };

    assert_eq!(a.tokens.add(&until(now - 1000)).await, Ok(true));
    assert_eq!(b.tokens.list().await.unwrap(), []);

    let valid = until(now + 3_600_000);
    assert_eq!(b.tokens.add(&valid).await, Ok(true));
    assert_eq!(a.tokens.add(&valid).await, Ok(false));
    assert_eq!(a.tokens.list().await.unwrap(), [valid]);
}
