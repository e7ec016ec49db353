//! Embeds `wit/` and folders of `guests/` in the program, as the constants in `src/guests.rs`.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// For each constant: its name, its folder in the repository, and the files and subfolders to take
/// from that folder. `""` means the whole folder.
const CONSTANTS: &[(&str, &str, &[&str])] = &[
    ("WIT", "wit", &["", "README.md", "other-hosts/README.md"]),
    ("C_SDK", "guests/c/sdk", &[""]),
    ("GO_SDK", "guests/go/sdk", &[""]),
    (
        "JAVASCRIPT_SDK",
        "guests/javascript/sdk",
        &[
            "message.js",
            "node",
            "node/testing.d.ts",
            "outcomes.js",
            "package.json",
            "publish.js",
            "pumphouse.js",
        ],
    ),
    ("PYTHON_SDK", "guests/python/sdk/pumphouse", &[""]),
    ("RUST_SDK", "guests/rust", &["Cargo.toml", "src"]),
    ("GO_PLATFORM", "guests/go/platform", &[""]),
    ("GO_LIBRARIES", "guests/go", &["libraries"]),
    ("GO_CLOUD_RUN", "guests/go/triggers/cloud-run", &[""]),
    ("GO_LAMBDA", "guests/go/triggers/lambda", &[""]),
    (
        "PYTHON_BUILDER",
        "guests/python",
        &["build.py", "build", "engine", "libraries", "platform", "sdk", "triggers", "wit"],
    ),
    (
        "JAVASCRIPT_BUILDER",
        "guests/javascript",
        &[
            "build.js",
            "build",
            "engine",
            "intl/package-lock.json",
            "intl/package.json",
            "libraries",
            "package-lock.json",
            "package.json",
            "platform",
            "sdk",
            "sdk/node/testing.d.ts",
            "sdk/package.json",
            "sdk/pumphouse.d.ts",
            "triggers",
            "typescript/package-lock.json",
            "typescript/package.json",
            "wit",
        ],
    ),
];

/// Only these files are taken from a folder, so that caches and editors' backups stay out.
const SOURCE_ENDINGS: [&str; 9] = [".c", ".h", ".go", ".js", ".py", ".rs", ".toml", ".txt", ".wit"];

fn main() -> Result<(), Box<dyn Error>> {
    let mut code = String::new();
    for (name, folder, parts) in CONSTANTS {
        code += &format!("/// Files of `{folder}`.\npub const {name}: &Files = &[\n");

        let folder = Path::new("../..").join(folder);
        for part in *parts {
            // The folder `libraries` has our adaptations of third-party libraries. Adding one
            // changes no existing file, so Cargo must watch the folder itself to notice it.
            if *part == "libraries" {
                println!("cargo::rerun-if-changed={}", folder.join(part).display());
            }
            for file in list_sources(folder.join(part))? {
                // Watch the files, not their folders, or the program would be rebuilt whenever
                // Python writes a cache. We still notice a new file, because adding one normally
                // changes a watched file too, for example with an import.
                println!("cargo::rerun-if-changed={}", file.display());

                let source = format!(r#"concat!(env!("CARGO_MANIFEST_DIR"), "/", {file:?})"#);
                code += &format!("({:?}, include_str!({source})),\n", file.strip_prefix(&folder)?);
            }
        }
        code += "];\n";
    }
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("guests.rs"), code)?)
}

/// Lists the source files in and below a folder, without hidden files and tests. If `path` is a
/// file, returns only that file.
fn list_sources(path: PathBuf) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path]);
    }

    let mut files = Vec::new();
    for entry in fs::read_dir(path)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_source = path.is_dir() || SOURCE_ENDINGS.iter().any(|it| name.ends_with(it));
        if is_source && !name.starts_with('.') && !name.contains("_test.") {
            files.extend(list_sources(path)?);
        }
    }
    files.sort();
    Ok(files)
}
