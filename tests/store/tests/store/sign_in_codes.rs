//! Tests the one-time codes with which users sign in to the web UI. Only the store in PostgreSQL
//! keeps them, so that any host can accept a code.

use std::sync::Arc;

use pumphouse_store::tokens::{SignInCode, SignInCodes, hash};

use crate::common::open;
use crate::shared::{database, execute};

async fn open_codes(url: &str) -> Arc<dyn SignInCodes> {
    open(url).await.cluster.unwrap().sign_in_codes()
}

fn code(token_name: &str, number: usize) -> SignInCode {
    let hash = hash(&format!("{token_name} {number}"));
    SignInCode { hash, token_name: token_name.to_owned(), encrypted_token: vec![0, 1, 2] }
}

#[tokio::test]
async fn any_host_takes_a_code_once_within_two_minutes() {
    let (url, _server) = database().await;
    let (a, b) = (open_codes(&url).await, open_codes(&url).await);
    let (old, new) = (code("acme/ci", 1), code("acme/ci", 2));
    let hashes = || vec![old.hash.clone(), new.hash.clone()];

    a.add(&old).await.unwrap();
    execute(&url, "UPDATE pumphouse.sign_in_codes SET expires_at = expires_at - interval '120 s'")
        .await;
    a.add(&new).await.unwrap();

    assert_eq!(b.take(hashes()).await, Ok(vec![new.clone()]));
    assert_eq!(a.take(hashes()).await, Ok(Vec::new()));
}

#[tokio::test]
async fn too_many_codes_replace_only_those_of_the_same_token() {
    let (url, _server) = database().await;
    let store = open_codes(&url).await;
    let mut codes = vec![code("other/ci", 0)];
    codes.extend((0..=SignInCode::MAX_PER_TOKEN).map(|number| code("acme/ci", number)));
    for code in &codes {
        store.add(code).await.unwrap();
    }

    let kept = store.take(codes.iter().map(|code| code.hash.clone()).collect()).await.unwrap();
    codes.retain(|code| !kept.contains(code));
    assert_eq!(codes, [code("acme/ci", 0)]);
}
