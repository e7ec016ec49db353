//! The types that describe a backend. `backends/mod.rs` has the list.

use std::any::Any;
use std::path::PathBuf;
use std::pin::Pin;

use crate::Error;

/// Some tests: their program as `package/target`, and a text that their names contain.
type Tests = (&'static str, &'static str);

/// The text that the names of all tests contain.
pub(crate) const EVERY_TEST: &str = "";

type Task<T> = Pin<Box<dyn Future<Output = Result<T, Error>>>>;

/// A service that some tests need. `cargo xtask test` installs its servers. If that fails, it skips
/// those tests and shows the advice.
#[derive(Debug)]
pub struct Backend {
    /// Its name in a sentence.
    pub title: &'static str,
    /// Its name in a configuration, if it is a broker.
    pub broker: Option<&'static str>,
    /// The programs that implement it.
    pub servers: &'static [ServerKind],
    /// How to get the tools that install and run its servers.
    pub advice: &'static str,
    /// The tests that need it, apart from those that every broker has.
    pub(crate) other_tests: &'static [Tests],
}

impl Backend {
    /// All tests that need it: their programs, and texts that their names contain. The conformance
    /// suite isn't among them, because it takes the names of the brokers to skip.
    #[must_use]
    pub fn tests(&self) -> Vec<(String, String)> {
        let mut tests = Vec::new();
        if let Some(broker) = self.broker {
            tests.push((format!("pumphouse-{broker}/suite"), EVERY_TEST.to_owned()));
            tests.push(("pumphouse-e2e/cloud".to_owned(), format!("{broker}::")));
            tests.push(("pumphouse-e2e/random".to_owned(), format!("{broker}::")));
        }
        tests.extend(self.other_tests.iter().map(|&(program, text)| (program.into(), text.into())));
        tests
    }
}

/// A server, as the command line installs and starts it. Tests use its own type instead.
#[derive(Debug)]
pub struct ServerKind {
    /// Its name on the command line.
    pub name: &'static str,
    /// Installs it if necessary, and returns where it is.
    pub install: fn() -> Task<PathBuf>,
    /// Starts it, with settings for trying things by hand.
    pub start: fn() -> Task<RunningServer>,
}

/// A server of any kind.
#[derive(Debug)]
pub struct RunningServer {
    /// What a client connects to.
    pub address: String,
    /// The server ends when this is dropped.
    pub handle: Box<dyn Any>,
}
