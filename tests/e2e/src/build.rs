//! Builds the binary and the guests for the tests.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use serde_json::Value;
use sha2::{Digest, Sha256};

/// Environment variable with the path of a prebuilt binary. It needs the same transports as this crate.
const BUILT: &str = "PUMPHOUSE_BINARY";

/// Name of this test process's link to the binary, without the process id at its end.
const OWN: &str = "pumphouse-for-tests-";

static BINARY: OnceLock<PathBuf> = OnceLock::new();

/// The root folder of the repository.
#[must_use]
pub fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.canonicalize().expect("the repository")
}

/// The `pumphouse` binary from `PUMPHOUSE_BINARY`, or one built with the same transports as this crate.
///
/// Returns a hard link that only this test process uses. Another build can't replace the binary during the tests.
#[must_use]
pub fn binary() -> &'static Path {
    BINARY.get_or_init(|| {
        let built = std::env::var_os(BUILT).map_or_else(build, PathBuf::from);
        let own = shared_folder(&built).join(format!("{OWN}{}", std::process::id()));
        let _ = std::fs::remove_file(&own);
        std::fs::hard_link(&built, &own).expect("a second name for the binary");
        own
    })
}

/// Removes this test process's link to the binary.
pub(crate) fn forget_own() {
    if let Some(own) = BINARY.get() {
        let _ = std::fs::remove_file(own);
    }
}

/// A folder in the target folder, kept from one test run to the next.
pub(crate) fn shared_folder(binary: &Path) -> PathBuf {
    let folder = binary.parent().and_then(Path::parent).expect("a target folder").join("e2e");
    std::fs::create_dir_all(&folder).expect("a folder in the target folder");
    forget_ended(&folder);
    folder
}

/// Removes the links of test processes that have ended.
fn forget_ended(folder: &Path) {
    let entries = std::fs::read_dir(folder).expect("a folder").filter_map(Result::ok);
    for entry in entries {
        let name = entry.file_name().to_string_lossy().into_owned();
        let id = name.strip_prefix(OWN);
        if id.is_some_and(|id| !Path::new("/proc").join(id).exists()) {
            let _ = std::fs::remove_file(entry.path());
        }
    }
}

fn build() -> PathBuf {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "-p", "pumphouse", "--message-format=json-render-diagnostics"]);
    if cfg!(not(all(feature = "sqs", feature = "pubsub", feature = "rocketmq"))) {
        cargo.arg("--no-default-features");
        for (with, feature) in [
            (cfg!(feature = "sqs"), "sqs"),
            (cfg!(feature = "pubsub"), "pubsub"),
            (cfg!(feature = "rocketmq"), "rocketmq"),
        ] {
            if with {
                cargo.args(["--features", feature]);
            }
        }
    }
    // Cargo sets these variables for this package. Build scripts that read them would run again, and Cargo would
    // recompile everything that depends on them.
    for (name, _) in std::env::vars_os() {
        let bytes = name.as_encoded_bytes();
        if bytes.starts_with(b"CARGO_PKG_") || bytes.starts_with(b"CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    let output = cargo.current_dir(root()).stderr(Stdio::inherit()).output().expect("cargo runs");
    assert!(output.status.success(), "the binary does not build");
    let text = String::from_utf8(output.stdout).expect("text");
    let messages = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let executable = messages
        .filter(|message| message["target"]["name"] == "pumphouse")
        .find_map(|message| message["executable"].as_str().map(PathBuf::from));
    executable.expect("cargo names the executable")
}

/// The folder of the built guests. Builds them if one is missing.
#[must_use]
pub fn guests() -> PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    let folder = BUILT.get_or_init(|| {
        let folder = root().join("guests/target/wasm32-wasip2/release");
        let needed = [
            "conformance",
            "orders",
            "version_one",
            "version_two",
            "greeter",
            "secrets",
            "http",
            "hostile",
        ];
        if needed.iter().any(|name| !folder.join(name).with_extension("wasm").exists()) {
            let mut cargo = Command::new(env!("CARGO"));
            cargo.args(["build", "--release", "--target", "wasm32-wasip2"]);
            // The path above is in the default target folder.
            cargo.env_remove("CARGO_TARGET_DIR").current_dir(root().join("guests"));
            assert!(cargo.status().expect("cargo runs").success(), "the guests do not build");
        }
        folder
    });
    folder.clone()
}

/// The path of a built guest.
#[must_use]
pub fn guest(name: &str) -> PathBuf {
    let path = guests().join(name).with_extension("wasm");
    assert!(path.exists(), "{} is not among the guests", path.display());
    path
}

/// The text of a component in `guests/hostile/wat`. Files in `handlers/` are inserted into `handler.wat`.
#[must_use]
pub fn component_text(name: &str) -> String {
    let folder = root().join("guests/hostile/wat");
    let read =
        |name: &str| std::fs::read_to_string(folder.join(name)).expect("a component in text");
    let text = read(name);
    if name.starts_with("handlers/") {
        return read("handler.wat").replace(";; FIELDS", &text);
    }
    text
}

/// Converts a component from text to binary.
#[must_use]
pub fn assembled(text: &str) -> Vec<u8> {
    wat::parse_str(text).expect("a component")
}

/// The SHA-256 of a component, which identifies the handler's version.
#[must_use]
pub fn digest(path: &Path) -> String {
    let bytes = std::fs::read(path).expect("a component");
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}
