//! Reads the handler's settings. Needs `grants.settings = { NAME = "value" }`.
//!
//! In tests, set them with `config::set_for_test`.

use std::fmt;

use crate::Failure;

/// Returns a setting that the handler requires. For an optional one, use [`get`].
///
/// # Errors
///
/// Fails if the configuration doesn't contain it.
#[track_caller]
pub fn setting(key: &str) -> Result<String, Failure> {
    let missing = || {
        if cfg!(target_family = "wasm") {
            // The host adds advice on how to provide the setting.
            format!("no setting {key:?}")
        } else {
            format!("the setting is missing; call `config::set_for_test({key:?}, \"value\")`")
        }
    };
    Ok(get(key)?.ok_or_else(missing)?)
}

/// Why a setting can't be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The source of the settings returned an error.
    Upstream(String),
    /// Reading failed.
    Io(String),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Upstream(text) => write!(f, "the source of the settings failed: {text}"),
            Self::Io(text) => write!(f, "the settings can't be read: {text}"),
        }
    }
}

impl std::error::Error for Error {}

/// Returns the setting with this name, or `None` if the configuration doesn't contain it.
///
/// # Errors
///
/// Fails if the host can't read its settings. With `?`, the message is tried again later.
pub fn get(key: &str) -> Result<Option<String>, Error> {
    imp::get(key)
}

/// Returns all settings, sorted by name.
///
/// # Errors
///
/// Fails if the host can't read its settings. With `?`, the message is tried again later.
pub fn all() -> Result<Vec<(String, String)>, Error> {
    imp::all()
}

#[cfg(target_family = "wasm")]
mod imp {
    use super::Error;
    use crate::wit::bindings::wasi::config::store;

    pub(super) fn get(key: &str) -> Result<Option<String>, Error> {
        store::get(key).map_err(error)
    }

    pub(super) fn all() -> Result<Vec<(String, String)>, Error> {
        store::get_all().map_err(error)
    }

    fn error(error: store::Error) -> Error {
        match error {
            store::Error::Upstream(text) => Error::Upstream(text),
            store::Error::Io(text) => Error::Io(text),
        }
    }
}

#[cfg(not(target_family = "wasm"))]
pub use imp::set_for_test;

#[cfg(not(target_family = "wasm"))]
mod imp {
    use std::cell::RefCell;
    use std::collections::BTreeMap;

    use super::Error;

    thread_local! {
        static SETTINGS: RefCell<BTreeMap<String, String>> = const { RefCell::new(BTreeMap::new()) };
    }

    /// Sets a setting for the current test.
    pub fn set_for_test(key: impl Into<String>, value: impl Into<String>) {
        SETTINGS.with_borrow_mut(|settings| settings.insert(key.into(), value.into()));
    }

    pub(super) fn get(key: &str) -> Result<Option<String>, Error> {
        Ok(SETTINGS.with_borrow(|settings| settings.get(key).cloned()))
    }

    pub(super) fn all() -> Result<Vec<(String, String)>, Error> {
        Ok(SETTINGS.with_borrow(|settings| {
            settings.iter().map(|(key, value)| (key.clone(), value.clone())).collect()
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_sees_its_own_settings_in_the_order_of_the_names() {
        set_for_test("b", "1");
        set_for_test("a", "2");
        set_for_test("b", "3");
        assert_eq!(get("b"), Ok(Some("3".into())));
        assert_eq!(all(), Ok(vec![("a".into(), "2".into()), ("b".into(), "3".into())]));
    }

    #[test]
    fn a_name_that_nobody_set_is_none() {
        set_for_test("a", "1");
        // Each test runs on its own thread, so another thread stands for another test.
        assert_eq!(std::thread::spawn(|| get("a")).join().unwrap(), Ok(None));
        assert_eq!(get("c"), Ok(None));
    }
}
