//! Tests instances that are reused for several messages, and our libraries for Python, JavaScript,
//! Go and C.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a panic in a helper fails the test"
)]

/// Runs each test once for each of its languages, as in `a_test: c go;`.
macro_rules! in_languages {
    ($($test:ident: $($language:ident)+;)+) => {
        $(mod $test {
            $(
                #[tokio::test]
                #[ignore = "needs `cargo xtask guests --all`"]
                async fn $language() {
                    super::$test(stringify!($language)).await;
                }
            )+
        })+
    };
}

mod borrowed;
#[allow(dead_code, reason = "shared with the other tests of the sandbox")]
#[path = "../sandbox/common.rs"]
mod common;
mod instances;
mod languages;
mod last_call;
mod libraries;
