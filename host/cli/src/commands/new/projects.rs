//! The project templates by language. The SDKs are part of this program, so that a project matches
//! the host that created it.

use crate::args::Language;

/// Files with their texts, which may contain placeholders such as `{name}`.
type Files = &'static [(&'static str, &'static str)];

macro_rules! template {
    ($path:literal) => {
        include_str!(concat!("../../../template/", $path))
    };
}

macro_rules! guests {
    ($path:literal) => {
        include_str!(concat!("../../../../../guests/", $path))
    };
}

/// The cases for `pumphouse test`, which are the same in all languages.
const CASES: Files = &[
    ("test-cases/accepts-an-order.toml", template!("test-cases/accepts-an-order.toml")),
    ("test-cases/defers-a-large-order.toml", template!("test-cases/defers-a-large-order.toml")),
    ("test-cases/rejects-an-empty-order.toml", template!("test-cases/rejects-an-empty-order.toml")),
];

const RUST: Files = &[
    ("Cargo.toml", template!("rust/Cargo.toml.in")),
    (".cargo/config.toml", guests!(".cargo/config.toml")),
    (".gitignore", "/target\n/state\n*.wasm\n"),
    ("src/lib.rs", template!("rust/lib.rs.in")),
    ("src/pricing.rs", template!("rust/pricing.rs.in")),
    ("README.md", template!("rust/README.md.in")),
];

const RUST_SDK: Files = &[
    ("sdk/Cargo.toml", guests!("rust/Cargo.toml")),
    ("sdk/src/lib.rs", guests!("rust/src/lib.rs")),
    ("sdk/src/message.rs", guests!("rust/src/message.rs")),
    ("sdk/src/outcome.rs", guests!("rust/src/outcome.rs")),
    ("sdk/src/http.rs", guests!("rust/src/http.rs")),
    ("sdk/src/log.rs", guests!("rust/src/log.rs")),
    ("sdk/src/config.rs", guests!("rust/src/config.rs")),
    ("sdk/src/secrets.rs", guests!("rust/src/secrets.rs")),
    ("sdk/src/subscription.rs", guests!("rust/src/subscription.rs")),
    ("sdk/src/publisher.rs", guests!("rust/src/publisher.rs")),
    ("sdk/src/sql/mod.rs", guests!("rust/src/sql/mod.rs")),
    ("sdk/src/sql/array.rs", guests!("rust/src/sql/array.rs")),
    ("sdk/src/sql/error.rs", guests!("rust/src/sql/error.rs")),
    ("sdk/src/sql/from_sql.rs", guests!("rust/src/sql/from_sql.rs")),
    ("sdk/src/sql/row.rs", guests!("rust/src/sql/row.rs")),
    ("sdk/src/sql/testing.rs", guests!("rust/src/sql/testing.rs")),
    ("sdk/src/sql/to_sql.rs", guests!("rust/src/sql/to_sql.rs")),
    ("sdk/src/wit.rs", guests!("rust/src/wit.rs")),
    ("sdk/wit/handler.wit", guests!("rust/wit/handler.wit")),
    ("sdk/wit/deps/config/config.wit", guests!("rust/wit/deps/config/config.wit")),
    ("sdk/wit/deps/logging/logging.wit", guests!("rust/wit/deps/logging/logging.wit")),
];

const C: Files = &[
    ("handler.c", template!("c/handler.c.in")),
    ("pricing.h", guests!("c/probe/pricing.h")),
    ("pricing.c", guests!("c/probe/pricing.c")),
    ("test.c", template!("c/test.c.in")),
    ("Makefile", template!("c/Makefile.in")),
    (".gitignore", "/build\n/state\n*.wasm\n"),
    ("README.md", template!("c/README.md.in")),
    ("sdk/pumphouse.h", guests!("c/sdk/pumphouse.h")),
    ("sdk/pumphouse.c", guests!("c/sdk/pumphouse.c")),
    ("sdk/pumphouse_abi.h", guests!("c/sdk/pumphouse_abi.h")),
    ("sdk/pumphouse_abi.c", guests!("c/sdk/pumphouse_abi.c")),
    ("sdk/ph_json.h", guests!("c/sdk/ph_json.h")),
    ("sdk/ph_json.c", guests!("c/sdk/ph_json.c")),
];

const GO: Files = &[
    ("go.mod", template!("go/go.mod.in")),
    ("main.go", template!("go/main.go.in")),
    ("handler.go", template!("go/handler.go.in")),
    ("pricing.go", guests!("go/orders/pricing.go")),
    ("handler_test.go", template!("go/handler_test.go.in")),
    (".gitignore", "/state\n*.wasm\n"),
    ("README.md", template!("go/README.md.in")),
    ("pumphouse/pumphouse.go", guests!("go/orders/pumphouse/pumphouse.go")),
    ("pumphouse/errors.go", guests!("go/orders/pumphouse/errors.go")),
    ("pumphouse/services.go", guests!("go/orders/pumphouse/services.go")),
    ("pumphouse/publish.go", guests!("go/orders/pumphouse/publish.go")),
    ("pumphouse/sql.go", guests!("go/orders/pumphouse/sql.go")),
    ("pumphouse/abi.go", guests!("go/orders/pumphouse/abi.go")),
    ("pumphouse/abi_effects.go", guests!("go/orders/pumphouse/abi_effects.go")),
    ("pumphouse/native.go", guests!("go/orders/pumphouse/native.go")),
    ("pumphouse/sqldriver/arrays.go", guests!("go/orders/pumphouse/sqldriver/arrays.go")),
    ("pumphouse/sqldriver/driver.go", guests!("go/orders/pumphouse/sqldriver/driver.go")),
    ("pumphouse/sqldriver/rows.go", guests!("go/orders/pumphouse/sqldriver/rows.go")),
    ("pumphouse/sqldriver/savepoints.go", guests!("go/orders/pumphouse/sqldriver/savepoints.go")),
    ("pumphouse/sqldriver/values.go", guests!("go/orders/pumphouse/sqldriver/values.go")),
];

const JS: Files = &[
    ("handler.js", template!("js/handler.js.in")),
    ("package.json", template!("js/package.json.in")),
];

const TS: Files = &[
    ("handler.ts", template!("ts/handler.ts.in")),
    ("tsconfig.json", template!("ts/tsconfig.json")),
    ("package.json", template!("ts/package.json.in")),
];

/// The files that JavaScript and TypeScript share.
const NPM: Files = &[
    ("handler.test.js", template!("js/handler.test.js.in")),
    (".gitignore", "/node_modules\n/state\n*.wasm\n"),
    ("README.md", template!("js/README.md.in")),
];

const PYTHON: Files = &[
    ("handler.py", template!("python/handler.py.in")),
    ("pricing.py", guests!("python/orders/pricing.py")),
    ("test_handler.py", template!("python/test_handler.py.in")),
    ("requirements.txt", template!("python/requirements.txt")),
    (".gitignore", "/.venv\n/state\n__pycache__\n*.wasm\n"),
    ("README.md", template!("python/README.md.in")),
];

const PYTHON_SDK: Files = &[
    ("pumphouse/__init__.py", guests!("python/pumphouse/__init__.py")),
    ("pumphouse/sql/__init__.py", guests!("python/pumphouse/sql/__init__.py")),
    ("pumphouse/sql/connection.py", guests!("python/pumphouse/sql/connection.py")),
    ("pumphouse/sql/cursor.py", guests!("python/pumphouse/sql/cursor.py")),
    ("pumphouse/sql/dialect.py", guests!("python/pumphouse/sql/dialect.py")),
    ("pumphouse/sql/errors.py", guests!("python/pumphouse/sql/errors.py")),
    ("pumphouse/sql/parameters.py", guests!("python/pumphouse/sql/parameters.py")),
    ("pumphouse/sql/results.py", guests!("python/pumphouse/sql/results.py")),
    ("pumphouse/sql/savepoints.py", guests!("python/pumphouse/sql/savepoints.py")),
    ("pumphouse/sql/types.py", guests!("python/pumphouse/sql/types.py")),
];

pub(super) struct Project {
    files: &'static [Files],
}

impl Project {
    pub(super) fn of(language: Language) -> Self {
        match language {
            Language::Rust => Self { files: &[RUST, RUST_SDK] },
            Language::C => Self { files: &[C] },
            Language::Go => Self { files: &[GO] },
            Language::Js => Self { files: &[JS, NPM] },
            Language::Ts => Self { files: &[TS, NPM] },
            Language::Python => Self { files: &[PYTHON, PYTHON_SDK] },
        }
    }

    /// All files of the project, with their paths inside it.
    pub(super) fn files(&self, name: &str) -> Vec<(&'static str, String)> {
        let message = ("message.json", template!("message.json.in"));
        let config = ("pumphouse.toml", template!("pumphouse.toml.in"));
        let files = self.files.iter().copied().flatten().chain(CASES).chain([&message, &config]);
        files.map(|(path, text)| (*path, fill(text, name))).collect()
    }
}

fn fill(text: &str, name: &str) -> String {
    text.replace("{deploy}", template!("deploy.md.in"))
        .replace("{pricing}", template!("pricing.md.in"))
        .replace("\"orders/pumphouse\"", "\"{name}/pumphouse\"")
        .replace("{name}", name)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Language; 6] =
        [Language::Rust, Language::Js, Language::Ts, Language::Python, Language::C, Language::Go];

    #[test]
    fn every_placeholder_is_replaced() {
        for language in ALL {
            for (_, text) in Project::of(language).files("my-orders") {
                for placeholder in ["{name}", "{deploy}"] {
                    assert!(!text.contains(placeholder), "{language:?}: {text}");
                }
            }
        }
    }

    #[test]
    fn the_libraries_are_copied_unchanged() {
        for language in ALL {
            let project = Project::of(language);
            for (path, text) in project.files.iter().copied().flatten() {
                if path.starts_with("sdk/") || path.contains("pumphouse") {
                    // With this name, the imports of Go's SQL driver stay the same too.
                    assert_eq!(fill(text, "orders"), *text, "{path}");
                }
            }
        }
    }

    #[test]
    fn the_documentation_shows_the_examples_that_call_a_service() {
        let guides = concat!(
            include_str!("../../../../../docs/guides/handlers.md"),
            include_str!("../../../../../docs/guides/compiled.md"),
        );
        for (example, start) in [
            (guests!("python/orders/pricing.py"), "import"),
            (guests!("javascript/probe/pricing.js"), "export"),
            (guests!("go/orders/pricing.go"), "func"),
            (guests!("c/probe/pricing.c"), "const"),
            (template!("rust/pricing.rs.in"), "use"),
        ] {
            let (_, code) = example.split_once(start).unwrap();
            assert!(guides.contains(code), "{code}");
        }
    }

    #[test]
    fn a_new_project_still_retries_after_five_minutes() {
        use pumphouse_contract::{Budget, Count, JitterSample};
        let files = Project::of(Language::Rust).files("orders");
        let (path, text) = files.iter().find(|(path, _)| *path == "pumphouse.toml").unwrap();
        let loaded = pumphouse_config::parse(text, path.as_ref(), &crate::brokers::all()).unwrap();
        assert!(loaded.warnings.is_empty());
        let policy = &loaded.config.subscriptions[0].policy;
        let Budget::Deliveries(max) = policy.budget else { panic!("no max_deliveries") };
        let shortest =
            (0..max - 1).map(|count| policy.backoff.after(Count(count), JitterSample::new(0.0)));
        assert!(shortest.sum::<std::time::Duration>().as_secs() >= 300);
    }
}
