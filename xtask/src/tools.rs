//! The tools that some tests need in addition to Rust, and the tests that need them.
//!
//! A test fails if its tool is missing. `cargo xtask test` therefore skips it by name, and lists it
//! in the summary.

use anyhow::Result;

/// Something that may be missing on a contributor's machine.
#[derive(Debug)]
pub(crate) struct Tool {
    pub(crate) name: &'static str,
    /// How to get it.
    pub(crate) advice: &'static str,
    /// The broker whose trials the conformance suite skips without it.
    pub(crate) broker: Option<&'static str>,
    pub(crate) tests: &'static [Tests],
}

/// The tests of one program whose names contain `filter`.
#[derive(Debug)]
pub(crate) struct Tests {
    /// `package/target`
    pub(crate) program: &'static str,
    pub(crate) filter: &'static str,
}

/// A tool that can't be found or installed.
#[derive(Debug)]
pub(crate) struct Missing {
    pub(crate) tool: &'static Tool,
    pub(crate) cause: String,
}

impl Tool {
    /// Runs the tool's installation. Returns the cause if it fails.
    pub(crate) fn install(&'static self, install: impl FnOnce() -> Result<()>) -> Option<Missing> {
        match install() {
            Ok(()) => {
                println!("ready: {}", self.name);
                None
            }
            Err(error) => {
                println!("missing: {}: {error:#}", self.name);
                Some(Missing { tool: self, cause: format!("{error:#}") })
            }
        }
    }
}

/// Whether a missing tool is a failure.
pub(crate) fn are_required() -> bool {
    std::env::var("CI").is_ok_and(|value| value == "true")
}

/// All tools but the servers. Those are registered in `tests/brokers/src/backends/mod.rs`.
pub(crate) const ALL: &[&Tool] =
    &[&PROMTOOL, &OPENAPI, &BROWSER, &NAMESPACES, &C, &GO, &JAVASCRIPT, &PYTHON];

const CLOUD: &str = "pumphouse-e2e/cloud";
const EMBEDDED: &str = "pumphouse-e2e/embedded";
const LIBRARIES: &str = "pumphouse-e2e/libraries";
const WEB_UI: &str = "pumphouse-e2e/browser";
const LANGUAGES: &str = "pumphouse-sandbox/reuse";
const EVERY_TEST: &str = "";

const PYTHON_ADVICE: &str = "install Python 3.10 or later, with pip and venv";

pub(crate) const PROMTOOL: Tool = Tool {
    name: "promtool",
    advice: "put `promtool` from https://prometheus.io/download/ on the search path",
    broker: None,
    tests: &[Tests { program: "pumphouse-telemetry/metrics", filter: "queries::" }],
};

pub(crate) const OPENAPI: Tool = Tool {
    name: "schemathesis and openapi-spec-validator",
    advice: PYTHON_ADVICE,
    broker: None,
    tests: &[Tests { program: EMBEDDED, filter: "openapi::" }],
};

pub(crate) const BROWSER: Tool = Tool {
    name: "Chromium and Playwright",
    advice: "install Node.js 20 or later with npm, and put `chromium` or `google-chrome` on the \
             search path",
    broker: None,
    tests: &[Tests { program: WEB_UI, filter: EVERY_TEST }],
};

pub(crate) const NAMESPACES: Tool = Tool {
    name: "Linux namespaces",
    advice: "install util-linux, and allow unprivileged user namespaces",
    broker: None,
    tests: &[
        Tests { program: "pumphouse-embedded/processes", filter: "small_disk::" },
        Tests { program: EMBEDDED, filter: "disk::" },
        Tests { program: EMBEDDED, filter: "on_a_full_disk" },
        Tests { program: EMBEDDED, filter: "as_process_1" },
        Tests { program: CLOUD, filter: "on_a_small_disk" },
    ],
};

pub(crate) const C: Tool = Tool {
    name: "the compiler for handlers in C",
    advice: PYTHON_ADVICE,
    broker: None,
    tests: &[
        Tests { program: LANGUAGES, filter: "::in_c" },
        Tests { program: LANGUAGES, filter: "::c::" },
        Tests { program: EMBEDDED, filter: "a_new_c_project" },
        Tests { program: EMBEDDED, filter: "dev::" },
        Tests { program: EMBEDDED, filter: "next_steps::" },
        Tests { program: EMBEDDED, filter: "effects_sql::dev_" },
    ],
};

pub(crate) const GO: Tool = Tool {
    name: "Go",
    advice: "install Go 1.25 or later",
    broker: None,
    tests: &[
        Tests { program: LANGUAGES, filter: "::in_go" },
        Tests { program: LANGUAGES, filter: "::go::" },
        Tests { program: EMBEDDED, filter: "a_new_go_project" },
    ],
};

pub(crate) const JAVASCRIPT: Tool = Tool {
    name: "the tools for handlers in JavaScript",
    advice: "install Node.js 20 or later, with npm",
    broker: None,
    tests: &[
        Tests { program: LANGUAGES, filter: "::in_ts" },
        Tests { program: LANGUAGES, filter: "::javascript::" },
        Tests { program: EMBEDDED, filter: "a_new_javascript_project" },
        Tests { program: EMBEDDED, filter: "a_new_typescript_project" },
        Tests { program: EMBEDDED, filter: "pages::the_tutorial_works_in_typescript" },
        Tests { program: EMBEDDED, filter: "pages::a_tenant_deploys" },
        Tests { program: EMBEDDED, filter: "pages::the_readme_runs_a_lambda" },
        Tests { program: LIBRARIES, filter: "javascript::" },
    ],
};

pub(crate) const PYTHON: Tool = Tool {
    name: "the tools for handlers in Python",
    advice: PYTHON_ADVICE,
    broker: None,
    tests: &[
        Tests { program: LANGUAGES, filter: "::in_python" },
        Tests { program: LANGUAGES, filter: "::python::" },
        Tests { program: EMBEDDED, filter: "a_new_python_project" },
        Tests { program: EMBEDDED, filter: "_works_in_python" },
        Tests { program: LIBRARIES, filter: "python::" },
    ],
};

/// Two backends for the tests of xtask.
#[cfg(test)]
pub(crate) mod samples {
    use super::{CLOUD, EVERY_TEST, Tests, Tool};

    pub(crate) const SQS: Tool = Tool {
        name: "the SQS servers",
        advice: "install npm",
        broker: Some("sqs"),
        tests: &[
            Tests { program: CLOUD, filter: "sqs::" },
            Tests { program: CLOUD, filter: "hosts::" },
        ],
    };

    pub(crate) const PUBSUB: Tool = Tool {
        name: "the Pub/Sub emulator",
        advice: "install Java",
        broker: Some("pubsub"),
        tests: &[
            Tests { program: "pumphouse-pubsub/suite", filter: EVERY_TEST },
            Tests { program: CLOUD, filter: "pubsub::" },
            Tests { program: "pumphouse-e2e/random", filter: "pubsub::" },
        ],
    };
}
