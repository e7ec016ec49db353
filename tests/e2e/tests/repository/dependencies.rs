//! Checks the dependencies between the crates of the host.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// A placeholder in the lists below. It stands for each crate in `host/brokers`, except the common
/// one and the embedded broker.
const CLOUD_BROKERS: &str = "a cloud broker";

/// The workspace crates on which a broker may depend.
const BROKER: &[&str] =
    &["pumphouse-contract", "pumphouse-reader", "pumphouse-roots", "pumphouse-broker-common"];

/// The workspace crates on which each crate of the host may depend.
const ALLOWED: &[(&str, &[&str])] = &[
    ("pumphouse-contract", &[]),
    ("pumphouse-pump", &["pumphouse-contract"]),
    ("pumphouse-dead-letters", &["pumphouse-contract", "pumphouse-pump", "pumphouse-store"]),
    ("pumphouse-disk", &[]),
    ("pumphouse-roots", &["pumphouse-contract"]),
    (
        "pumphouse-embedded",
        &["pumphouse-contract", "pumphouse-reader", "pumphouse-broker-common", "pumphouse-disk"],
    ),
    ("pumphouse-protocol", &["pumphouse-contract"]),
    ("pumphouse-net", &["pumphouse-contract", "pumphouse-protocol", "pumphouse-roots"]),
    // The supervisor is the trusted side of the sandbox. It must depend on neither the worker nor
    // any other crate with wasmtime.
    ("pumphouse-supervisor", &["pumphouse-contract", "pumphouse-net", "pumphouse-protocol"]),
    ("pumphouse-outbound", &["pumphouse-contract", "pumphouse-net", "pumphouse-protocol"]),
    ("pumphouse-session", &["pumphouse-contract"]),
    ("pumphouse-features", &[]),
    (
        "pumphouse-worker",
        &[
            "pumphouse-contract",
            "pumphouse-features",
            "pumphouse-outbound",
            "pumphouse-protocol",
            "pumphouse-session",
        ],
    ),
    ("pumphouse-sandbox", &["pumphouse-protocol", "pumphouse-supervisor", "pumphouse-worker"]),
    ("pumphouse-sql", &["pumphouse-contract", "pumphouse-postgres"]),
    ("pumphouse-store", &["pumphouse-contract"]),
    ("pumphouse-sqlite", &["pumphouse-contract", "pumphouse-disk", "pumphouse-store"]),
    ("pumphouse-postgres", &["pumphouse-contract", "pumphouse-roots", "pumphouse-store"]),
    ("pumphouse-reader", &["pumphouse-contract"]),
    ("pumphouse-broker-common", &["pumphouse-contract", "pumphouse-reader", "pumphouse-roots"]),
    ("pumphouse-config", &["pumphouse-contract", "pumphouse-reader", "pumphouse-broker-common"]),
    ("pumphouse-telemetry", &["pumphouse-contract"]),
    ("pumphouse-otel", &["pumphouse-contract", "pumphouse-roots", "pumphouse-telemetry"]),
    ("pumphouse-admin", &["pumphouse-contract", "pumphouse-roots", "pumphouse-store"]),
    (
        "pumphouse-pgmq",
        &[
            "pumphouse-contract",
            "pumphouse-reader",
            "pumphouse-broker-common",
            "pumphouse-postgres",
        ],
    ),
    (CLOUD_BROKERS, BROKER),
    ("pumphouse-build", &["pumphouse-contract", "pumphouse-protocol"]),
    (
        "pumphouse",
        &[
            "pumphouse-admin",
            "pumphouse-build",
            "pumphouse-embedded",
            "pumphouse-config",
            "pumphouse-contract",
            "pumphouse-net",
            "pumphouse-otel",
            "pumphouse-postgres",
            "pumphouse-sql",
            "pumphouse-pump",
            "pumphouse-reader",
            "pumphouse-roots",
            "pumphouse-runtime",
            "pumphouse-sandbox",
            CLOUD_BROKERS,
            "pumphouse-store",
            "pumphouse-telemetry",
            "pumphouse-broker-common",
        ],
    ),
    (
        "pumphouse-runtime",
        &[
            "pumphouse-admin",
            "pumphouse-embedded",
            "pumphouse-config",
            "pumphouse-contract",
            "pumphouse-dead-letters",
            "pumphouse-pump",
            "pumphouse-sandbox",
            "pumphouse-sqlite",
            "pumphouse-store",
            "pumphouse-telemetry",
            "pumphouse-broker-common",
        ],
    ),
];

/// Dependencies that only some crates may have.
const RESTRICTED: [(&str, &[&str]); 16] = [
    ("wasmtime", &["pumphouse-outbound", "pumphouse-worker"]),
    ("wasmtime-wasi", &["pumphouse-outbound", "pumphouse-worker"]),
    ("wasmtime-wasi-http", &["pumphouse-outbound", "pumphouse-worker"]),
    ("aws-sdk-sqs", &["pumphouse-sqs"]),
    ("google-cloud-pubsub", &["pumphouse-pubsub"]),
    ("tonic", &["pumphouse-pubsub"]),
    ("rocketmq-client-rust", &["pumphouse-rocketmq"]),
    ("rocketmq-runtime", &["pumphouse-rocketmq"]),
    ("rdkafka", &["pumphouse-kafka"]),
    ("rdkafka-sys", &["pumphouse-kafka"]),
    ("tokio-postgres", &["pumphouse-pgmq", "pumphouse-postgres", "pumphouse-sql"]),
    ("opentelemetry", &["pumphouse-otel"]),
    // The worker decodes for handlers. Everything else uses the contract's module `text`.
    ("encoding_rs", &["pumphouse-contract", "pumphouse-worker"]),
    ("axum", &["pumphouse-admin"]),
    ("anyhow", &["pumphouse", "pumphouse-build", "pumphouse-features"]),
    (
        "tokio",
        &[
            "pumphouse-pump",
            "pumphouse-dead-letters",
            "pumphouse-embedded",
            "pumphouse-outbound",
            "pumphouse-net",
            "pumphouse-supervisor",
            "pumphouse-worker",
            "pumphouse-sqlite",
            "pumphouse-postgres",
            "pumphouse-sql",
            "pumphouse-admin",
            "pumphouse-broker-common",
            CLOUD_BROKERS,
            "pumphouse-runtime",
            "pumphouse",
        ],
    ),
];

/// The project's requirements say that Pumphouse is built on these libraries. They must stay,
/// however long they take to compile.
const REQUIRED_LIBRARIES: [&str; 10] = [
    "wasmtime",
    "wasmtime-wasi",
    "tokio",
    "serde",
    "serde_json",
    "tracing",
    "aws-sdk-sqs",
    "google-cloud-pubsub",
    "rocketmq-client-rust",
    "anyhow",
];

/// The requirements also name these files and folders at the top of the repository.
const REQUIRED_ENTRIES: [&str; 7] =
    ["Cargo.toml", "wit", "host", "guests", "tests", "docker-compose.yaml", "README.md"];

/// The direct dependencies of every crate of the host, without those of its tests and build
/// scripts.
fn dependencies_by_crate() -> BTreeMap<String, BTreeSet<String>> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--no-deps"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let packages = metadata["packages"].as_array().unwrap().iter();
    let host_packages =
        packages.filter(|package| package["manifest_path"].as_str().unwrap().contains("/host/"));
    host_packages
        .map(|package| {
            let dependencies = package["dependencies"].as_array().unwrap().iter();
            let dependencies = dependencies.filter(|dependency| dependency["kind"].is_null());
            let dependencies = dependencies
                .map(|dependency| dependency["name"].as_str().unwrap().to_owned())
                .collect();
            (package["name"].as_str().unwrap().to_owned(), dependencies)
        })
        .collect()
}

/// Whether an entry of the lists above means this crate.
fn means(entry: &str, name: &str) -> bool {
    if entry != CLOUD_BROKERS {
        return entry == name;
    }
    let brokers = pumphouse_e2e::root().join("host/brokers");
    let folder = name.strip_prefix("pumphouse-");
    folder.is_some_and(|folder| folder != "embedded" && brokers.join(folder).is_dir())
}

fn is_among(entries: &[&str], name: &str) -> bool {
    entries.iter().any(|entry| means(entry, name))
}

#[test]
fn crates_depend_only_on_allowed_crates() {
    let crates = dependencies_by_crate();
    for (entry, _) in ALLOWED {
        assert!(crates.keys().any(|name| means(entry, name)), "{entry} doesn't exist");
    }

    for (name, dependencies) in &crates {
        let row = ALLOWED.iter().find(|(entry, _)| means(entry, name));
        assert!(row.is_some(), "{name} is missing in `ALLOWED`");
        let (_, allowed) = row.unwrap();
        let forbidden = dependencies.iter().filter(|dependency| {
            dependency.starts_with("pumphouse") && !is_among(allowed, dependency)
        });
        assert_eq!(
            forbidden.collect::<Vec<_>>(),
            Vec::<&String>::new(),
            "{name} has dependencies that aren't allowed"
        );
    }
}

#[test]
fn restricted_libraries_stay_in_their_crates() {
    for (library, allowed) in RESTRICTED {
        for (name, dependencies) in dependencies_by_crate() {
            assert!(
                !dependencies.contains(library) || is_among(allowed, &name),
                "{name} depends on {library}, but only {allowed:?} may"
            );
        }
    }
}

/// Each required library must be a dependency of the program, not only of its tests. Listing one
/// without using it doesn't help, because `cargo xtask lint` fails on unused dependencies.
#[test]
fn the_required_libraries_and_top_level_entries_stay() {
    let mut crates = dependencies_by_crate();
    // This crate doesn't count: it has no code, and names libraries only to choose their features.
    crates.remove("pumphouse-features");

    let (mut in_program, mut pending) = (BTreeSet::new(), vec!["pumphouse".to_owned()]);
    while let Some(name) = pending.pop() {
        pending.extend(crates.remove(&name).into_iter().flatten());
        in_program.insert(name);
    }
    for library in REQUIRED_LIBRARIES {
        assert!(in_program.contains(library), "the program must be built on {library}");
    }

    let root = pumphouse_e2e::root();
    let sdk = std::fs::read_to_string(root.join("guests/rust/Cargo.toml")).unwrap();
    let uses_wit_bindgen = sdk.lines().any(|line| line.starts_with("wit-bindgen"));
    assert!(uses_wit_bindgen, "the Rust SDK must be built on wit-bindgen");
    for entry in REQUIRED_ENTRIES {
        assert!(root.join(entry).exists(), "the top level must have {entry}");
    }
}

pub(crate) fn files_in(directory: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_in(&path) } else { vec![path] }).collect()
}

/// Checks only code, because comments may name a broker as an example.
#[test]
fn shared_code_names_no_cloud_broker() {
    let host = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../host");
    let crates = ["config", "dead-letters", "pump", "config/reader", "runtime", "brokers/common"];
    let folders = std::fs::read_dir(host.join("brokers")).unwrap();
    let mut names =
        Vec::from_iter(folders.map(|it| it.unwrap().file_name().into_string().unwrap()));
    names.retain(|name| name != "common" && name != "embedded");
    names.push("pub/sub".to_owned());

    for path in crates.iter().flat_map(|name| files_in(&host.join(name).join("src"))) {
        let text = std::fs::read_to_string(&path).unwrap().to_lowercase();
        for line in text.lines().filter(|line| !line.trim_start().starts_with("//")) {
            assert!(!names.iter().any(|name| line.contains(name)), "{}: {line}", path.display());
        }
    }
}
