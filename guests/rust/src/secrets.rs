//! Reads the handler's secrets. Needs `grants.secrets.NAME = { env = "VARIABLE" }`.
//!
//! If a secret appears in a log line, an error or a rejection, the host replaces it with
//! `[secret NAME]`. It doesn't recognize a secret that you have encoded or split. In tests, set
//! secrets with `secrets::set_for_test`.

use crate::Failure;

/// Returns a secret that the handler requires. For an optional one, use [`get`].
///
/// # Errors
///
/// Fails if the configuration doesn't grant it.
#[track_caller]
pub fn secret(key: &str) -> Result<String, Failure> {
    Ok(get(key).ok_or_else(|| {
        if cfg!(target_family = "wasm") {
            // The host adds advice on how to provide the secret.
            format!("no secret {key:?}")
        } else {
            format!("the secret is missing; call `secrets::set_for_test({key:?}, \"value\")`")
        }
    })?)
}

/// Returns the secret with this name, or `None` if the configuration doesn't grant it.
pub fn get(key: &str) -> Option<String> {
    imp::get(key)
}

#[cfg(target_family = "wasm")]
use crate::wit::bindings::pumphouse::handler::secrets as imp;

#[cfg(not(target_family = "wasm"))]
pub use imp::set_for_test;

#[cfg(not(target_family = "wasm"))]
mod imp {
    use std::cell::RefCell;
    use std::collections::BTreeMap;

    thread_local! {
        static SECRETS: RefCell<BTreeMap<String, String>> = const { RefCell::new(BTreeMap::new()) };
    }

    /// Sets a secret for the current test.
    pub fn set_for_test(key: impl Into<String>, value: impl Into<String>) {
        SECRETS.with_borrow_mut(|secrets| secrets.insert(key.into(), value.into()));
    }

    pub(super) fn get(key: &str) -> Option<String> {
        SECRETS.with_borrow(|secrets| secrets.get(key).cloned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_sees_its_own_secrets() {
        set_for_test("token", "1");
        assert_eq!(get("token").as_deref(), Some("1"));
        assert_eq!(get("other"), None);
        assert!(format!("{:?}", secret("other")).contains("secrets::set_for_test"));
        // Each test runs on its own thread, so another thread stands for another test.
        assert_eq!(std::thread::spawn(|| get("token")).join().unwrap(), None);
    }
}
