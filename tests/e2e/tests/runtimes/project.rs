//! Finds the projects in `tests/runtimes`.

use std::fs;
use std::path::{Path, PathBuf};

use pumphouse_e2e::{copy_folder, root};

/// A folder of projects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suite {
    Cases,
    Npm,
    Pypi,
    Reported,
    /// One project for each language, whose only case runs the SQL that it gets.
    Transactions,
}

impl Suite {
    /// The suites whose verdicts are on the page.
    const ON_PAGE: [Self; 4] = [Self::Cases, Self::Npm, Self::Pypi, Self::Reported];

    fn folder(self) -> &'static str {
        match self {
            Self::Cases => "cases",
            Self::Npm => "npm",
            Self::Pypi => "pypi",
            Self::Reported => "reported",
            Self::Transactions => "transactions",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    JavaScript,
    Python,
    Go,
}

impl Language {
    fn of(project: &Path) -> Self {
        let has = |name: &str| project.join(name).exists();
        if has("cases.js") {
            Self::JavaScript
        } else if has("cases.py") || has("cases/__init__.py") {
            Self::Python
        } else if project.ends_with("go") {
            Self::Go
        } else {
            panic!("{} has neither cases.js nor cases.py", project.display())
        }
    }

    /// The name of the language's folder in `workers`, and of its group of tests.
    fn name(self) -> &'static str {
        match self {
            Self::JavaScript => "javascript",
            Self::Python => "python",
            Self::Go => "go",
        }
    }
}

/// The cases that share one component.
#[derive(Debug)]
pub(crate) struct Project {
    pub(crate) suite: Suite,
    pub(crate) language: Language,
    /// The name of its folder.
    pub(crate) name: String,
}

pub(crate) fn sources() -> PathBuf {
    root().join("tests/runtimes")
}

impl Project {
    pub(crate) fn list() -> Vec<Self> {
        Self::list_in(&Suite::ON_PAGE)
    }

    pub(crate) fn list_in(suites: &[Suite]) -> Vec<Self> {
        let mut projects = Vec::new();
        for &suite in suites {
            for folder in list_folder(&sources().join(suite.folder())) {
                let name = folder.file_name().expect("a name").to_string_lossy().into_owned();
                projects.push(Self { suite, language: Language::of(&folder), name });
            }
        }
        projects
    }

    /// The name of the project's test, for example `python::cases` or `javascript::npm::ajv`.
    pub(crate) fn trial(&self) -> String {
        let suite = format!("{}::{}", self.language.name(), self.suite.folder());
        if matches!(self.suite, Suite::Cases | Suite::Transactions) {
            suite
        } else {
            format!("{suite}::{}", self.name)
        }
    }

    /// Writes a complete project: the cases, and the code that runs them on each side.
    pub(crate) fn copy_to(&self, folder: &Path) {
        copy_folder(&sources().join("workers").join(self.language.name()), folder, &[]);
        copy_folder(&sources().join(self.suite.folder()).join(&self.name), folder, &[]);
        if self.language == Language::Go {
            copy_folder(&root().join("guests/go/sdk"), &folder.join("pumphouse"), &[]);
            // The driver imports the SDK by its module's name, which `pumphouse sdk` replaces too.
            for file in list_folder(&folder.join("pumphouse/sqldriver")) {
                let source = fs::read_to_string(&file).expect("a file");
                fs::write(file, source.replace("\"orders/", "\"cases/")).expect("a file");
            }
        }
    }
}

fn list_folder(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap_or_else(|it| panic!("{}: {it}", folder.display()));
    let mut paths = Vec::from_iter(entries.map(|entry| entry.expect("a file").path()));
    paths.sort();
    paths
}
