//! Builds the `pumphouse` binary for the tests, and the guests in `guests/` that the tests run.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};
use serde_json::Value;
use sha2::{Digest, Sha256};

/// Environment variable with the path of a prebuilt binary. That binary must support the same
/// brokers as this crate's features select.
const BINARY_VARIABLE: &str = "PUMPHOUSE_BINARY";

/// Name of this test process's link to the binary, without the process id at its end.
const LINK_PREFIX: &str = "pumphouse-for-tests-";

static BINARY: OnceLock<PathBuf> = OnceLock::new();

/// The root folder of the repository.
#[must_use]
pub fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.canonicalize().expect("the repository")
}

/// The `XDG_CACHE_HOME` in which tests and `cargo xtask` share the compilers for handlers.
#[must_use]
pub fn shared_user_cache() -> PathBuf {
    let downloads = std::env::var_os("PUMPHOUSE_TEST_CACHE");
    root().join(downloads.unwrap_or_else(|| "target/test-servers".into())).join("user-cache")
}

/// The `pumphouse` binary from `PUMPHOUSE_BINARY`, or one built with the same brokers as this
/// crate.
///
/// Returns a hard link that only this test process uses, so that a concurrent build can't replace
/// the binary during the tests.
#[must_use]
pub fn binary() -> &'static Path {
    BINARY.get_or_init(|| {
        let built = std::env::var_os(BINARY_VARIABLE).map_or_else(build, PathBuf::from);
        let link = shared_folder(&built).join(format!("{LINK_PREFIX}{}", std::process::id()));
        let _ = std::fs::remove_file(&link);
        std::fs::hard_link(&built, &link).expect("a link to the binary");
        link
    })
}

/// Removes this test process's link to the binary.
pub fn remove_binary_link() {
    if let Some(link) = BINARY.get() {
        let _ = std::fs::remove_file(link);
    }
}

/// A folder in the target folder, kept from one test run to the next.
fn shared_folder(binary: &Path) -> PathBuf {
    let folder = binary.parent().and_then(Path::parent).expect("a target folder").join("e2e");
    std::fs::create_dir_all(&folder).expect("a folder in the target folder");
    remove_stale_links(&folder);
    folder
}

/// Removes the links of test processes that have ended.
fn remove_stale_links(folder: &Path) {
    let entries = std::fs::read_dir(folder).expect("a folder").filter_map(Result::ok);
    for entry in entries {
        let name = entry.file_name().to_string_lossy().into_owned();
        let id = name.strip_prefix(LINK_PREFIX).and_then(|id| Pid::from_raw(id.parse().ok()?));
        if id.is_some_and(|id| test_kill_process(id) == Err(Errno::SRCH)) {
            let _ = std::fs::remove_file(entry.path());
        }
    }
}

fn build() -> PathBuf {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "-p", "pumphouse", "--message-format=json-render-diagnostics"]);
    if cfg!(not(feature = "cloud")) {
        cargo.arg("--no-default-features");
    }
    // Cargo has set these variables for this test process. If the nested build inherited them,
    // build scripts that read them would run again, and many crates would be recompiled.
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

/// The folder of the built guests. Builds the guests if any is missing.
#[must_use]
pub fn guests() -> PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    let folder = BUILT.get_or_init(|| {
        let folder = root().join("guests/target/wasm32-wasip2/release");
        let needed = [
            "bench",
            "conformance",
            "orders",
            "version_one",
            "version_two",
            "greeter",
            "secrets",
            "settings",
            "http",
            "sql",
            "tcp",
            "hostile",
            "ledger",
            "random",
        ];
        if needed.iter().any(|name| !folder.join(name).with_extension("wasm").exists()) {
            let mut cargo = Command::new(env!("CARGO"));
            cargo.args(["build", "--release", "--target", "wasm32-wasip2"]);
            // `folder` is in Cargo's default target folder, so the build must write there.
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
    assert!(path.exists(), "{} doesn't exist", path.display());
    path
}

/// The SHA-256 of a component, which identifies the handler's version.
#[must_use]
pub fn digest(path: &Path) -> String {
    let bytes = std::fs::read(path).expect("a component");
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}
