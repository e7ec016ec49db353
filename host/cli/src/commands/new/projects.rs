//! The project templates by language. `pumphouse_build::write_sdk` adds the SDK to them.

use pumphouse_build::SECRET_FILES;
use pumphouse_build::guests::WIT;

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

/// The files that are the same in all languages.
const COMMON: Files = &[
    ("message.json", template!("message.json.in")),
    ("pumphouse.toml", template!("pumphouse.toml.in")),
    ("test-cases/accepts-an-order.toml", template!("test-cases/accepts-an-order.toml")),
    ("test-cases/defers-a-large-order.toml", template!("test-cases/defers-a-large-order.toml")),
    ("test-cases/rejects-an-empty-order.toml", template!("test-cases/rejects-an-empty-order.toml")),
];

/// What `.gitignore` has in all languages. The build's list of secret files follows it.
const IGNORED: &str = "/state
*.wasm
/report.xml

# Messages and secrets
/corrected.json
/dead-letter*.json
/discarded.json
";

const RUST: Files = &[
    ("Cargo.toml", template!("rust/Cargo.toml.in")),
    (".cargo/config.toml", guests!(".cargo/config.toml")),
    (".gitignore", "/target\n{ignored}"),
    ("src/lib.rs", template!("rust/lib.rs.in")),
    ("src/pricing.rs", template!("rust/pricing.rs.in")),
    ("README.md", template!("rust/README.md.in")),
];

const C: Files = &[
    ("handler.c", template!("c/handler.c.in")),
    ("pricing.h", guests!("c/tests/probe/pricing.h")),
    ("pricing.c", guests!("c/tests/probe/pricing.c")),
    ("test.c", template!("c/test.c.in")),
    ("Makefile", template!("c/Makefile.in")),
    (".gitignore", "/build\n{ignored}"),
    ("README.md", template!("c/README.md.in")),
];

const GO: Files = &[
    ("go.mod", template!("go/go.mod.in")),
    ("main.go", template!("go/main.go.in")),
    ("handler.go", template!("go/handler.go.in")),
    ("pricing.go", guests!("go/examples/orders/pricing.go")),
    ("handler_test.go", template!("go/handler_test.go.in")),
    (".gitignore", "{ignored}"),
    ("README.md", template!("go/README.md.in")),
];

const JS: Files = &[
    ("handler.js", template!("js/handler.js.in")),
    ("jsconfig.json", template!("js/jsconfig.json")),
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
    (".gitignore", "/node_modules\n{ignored}"),
    ("README.md", template!("js/README.md.in")),
    // Each build writes these too, but an editor needs the types before the first one.
    (".pumphouse/sdk/pumphouse.d.ts", guests!("javascript/sdk/pumphouse.d.ts")),
    (".pumphouse/.gitignore", "*\n"),
];

const PYTHON: Files = &[
    ("handler.py", template!("python/handler.py.in")),
    ("pricing.py", guests!("python/tests/orders/pricing.py")),
    ("test_handler.py", template!("python/test_handler.py.in")),
    ("requirements.txt", template!("python/requirements.txt")),
    ("mypy.ini", template!("python/mypy.ini")),
    (".gitignore", "/.venv\n__pycache__\n{ignored}"),
    ("README.md", template!("python/README.md.in")),
];

const ANY_TOOLCHAIN: Files = &[
    (".gitignore", "/.venv\n/node_modules\ntarget\n{ignored}"),
    ("README.md", template!("wit/README.md.in")),
];

/// The files that depend on the language, each group with its folder in the project.
fn folders(language: Language) -> &'static [(&'static str, Files)] {
    match language {
        Language::Rust => &[("", RUST)],
        Language::C => &[("", C)],
        Language::Go => &[("", GO)],
        Language::Js => &[("", JS), ("", NPM)],
        Language::Ts => &[("", TS), ("", NPM)],
        Language::Python => &[("", PYTHON)],
        Language::Wit => &[("", ANY_TOOLCHAIN), ("wit/", WIT)],
    }
}

/// The paths and texts of all files of a new project.
pub(super) fn files(language: Language, name: &str) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for (folder, files) in folders(language).iter().chain(&[("", COMMON)]) {
        all.extend(files.iter().map(|(path, text)| (format!("{folder}{path}"), fill(text, name))));
    }
    all
}

fn fill(text: &str, name: &str) -> String {
    text.replace("{deploy}", template!("deploy.md.in"))
        .replace("{ignored}", &format!("{IGNORED}{}\n", SECRET_FILES.join("\n")))
        .replace("{pricing}", template!("pricing.md.in"))
        .replace("\"orders/pumphouse\"", "\"{name}/pumphouse\"")
        .replace("{name}", name)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Language; 7] = [
        Language::Rust,
        Language::Js,
        Language::Ts,
        Language::Python,
        Language::C,
        Language::Go,
        Language::Wit,
    ];

    #[test]
    fn every_placeholder_is_replaced() {
        for language in ALL {
            for (_, text) in files(language, "my-orders") {
                for placeholder in ["{name}", "{deploy}"] {
                    assert!(!text.contains(placeholder), "{language:?}: {text}");
                }
            }
        }
    }

    #[test]
    fn git_ignores_the_private_files_that_the_guides_create() {
        for language in ALL {
            let files = std::collections::BTreeMap::from_iter(files(language, "orders"));
            for name in ["/discarded.json", "secrets-key", "admin-token"] {
                assert!(files[".gitignore"].lines().any(|line| line == name), "{language:?}");
            }
        }
    }

    #[test]
    fn the_interface_is_copied_unchanged() {
        for (path, text) in WIT {
            assert_eq!(fill(text, "orders"), *text, "{path}");
        }
    }

    #[test]
    fn an_editor_finds_the_types_before_the_first_build() {
        let types = ".pumphouse/sdk/pumphouse.d.ts";
        for (language, config) in [(Language::Js, "jsconfig.json"), (Language::Ts, "tsconfig.json")]
        {
            let files = std::collections::BTreeMap::from_iter(files(language, "orders"));
            assert!(files[config].contains(types), "{config}");
            assert_eq!(files[types], guests!("javascript/sdk/pumphouse.d.ts"));
        }
    }

    #[test]
    fn the_documentation_shows_the_examples_that_call_a_service() {
        let guides = concat!(
            include_str!("../../../../../docs/guides/handlers.md"),
            include_str!("../../../../../docs/guides/javascript.md"),
        );
        for (example, start) in [
            (guests!("python/tests/orders/pricing.py"), "import"),
            (guests!("javascript/tests/probe/pricing.js"), "export"),
        ] {
            let (_, code) = example.split_once(start).unwrap();
            assert!(guides.contains(code), "{code}");
        }
    }

    #[test]
    fn a_new_project_still_retries_after_five_minutes() {
        use pumphouse_contract::{Budget, Count, JitterSample};
        let files = files(Language::Rust, "orders");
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
