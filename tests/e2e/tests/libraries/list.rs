//! Reads the lists in `tests/libraries`.

use std::path::PathBuf;

use pumphouse_e2e::root;
use serde::Deserialize;
use serde_json::{Map, Value};

/// Each language's folder and title, in the order of `docs/results/libraries.md`.
const LANGUAGES: [(&str, &str); 4] =
    [("python", "Python"), ("javascript", "JavaScript"), ("go", "Go"), ("rust", "Rust")];

pub(crate) struct Language {
    pub(crate) folder: &'static str,
    pub(crate) title: &'static str,
    pub(crate) libraries: Vec<Library>,
}

/// An entry of `libraries.json`. A library that works has a `project` that uses it, and a `job`
/// that describes what the handler does with it. A library that the build must refuse has
/// `refused`, `requirement` and `source` instead.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Library {
    pub(crate) name: String,
    /// The name in the project's list of dependencies, if it isn't `name`. The table of results
    /// shows that package's version.
    pub(crate) package: Option<String>,
    /// Whether the runtime or the build provides the library, so that the project doesn't choose its
    /// version.
    #[serde(default)]
    pub(crate) is_provided: bool,
    pub(crate) project: Option<String>,
    pub(crate) job: Option<String>,
    /// How often the job runs, once by default. The test starts each run with a message whose body
    /// is the library's name.
    pub(crate) calls: Option<usize>,
    /// Whether the job runs again with `lambda_trigger = "sns"`.
    #[serde(default)]
    pub(crate) repeats_for_sns: bool,
    /// Whether a mail must arrive at the SMTP server.
    #[serde(default)]
    pub(crate) sends_mail: bool,
    /// Some fields of a message that the job must publish, as `pumphouse peek` shows them.
    pub(crate) publishes: Option<Map<String, Value>>,
    /// A part of the last dead letter's error, if each call of the job must fail.
    pub(crate) fails: Option<String>,
    /// A part of the error with which the build must refuse the library.
    pub(crate) refused: Option<String>,
    /// The refused library with its version, as `requirements.txt`, `npm install` or `go.mod`
    /// writes it.
    pub(crate) requirement: Option<String>,
    /// A line of code that imports the refused library.
    pub(crate) source: Option<String>,
    pub(crate) note: Option<String>,
}

impl Language {
    pub(crate) fn read_all() -> Vec<Self> {
        let read = |(folder, title)| {
            let mut language = Self { folder, title, libraries: Vec::new() };
            let path = language.path("libraries.json");
            let text = std::fs::read(&path).expect("a list of libraries");
            language.libraries = serde_json::from_slice(&text)
                .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            language
        };
        LANGUAGES.map(read).into()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        root().join("tests/libraries").join(self.folder).join(name)
    }
}
