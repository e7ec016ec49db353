//! Compresses the files in `ui/public`, and lists them for `src/http/ui.rs`.

use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hasher};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use flate2::Compression;
use flate2::write::GzEncoder;

const FOLDER: &str = "ui/public";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed={FOLDER}");

    let mut table = String::new();
    for path in list_files()? {
        let name = path.strip_prefix(FOLDER)?;
        let plain = fs::read(&path)?;
        writeln!(
            table,
            r#"File {{ name: {name:?}, etag: "W/\"{:016x}\"", plain: b"{}", gzip: b"{}" }},"#,
            hash(&plain),
            plain.escape_ascii(),
            compress(&plain)?.escape_ascii(),
        )?;
    }

    let output = Path::new(&env::var("OUT_DIR")?).join("ui_files.rs");
    Ok(fs::write(output, format!("&[{table}]"))?)
}

/// Skips hidden files, such as those of editors.
fn list_files() -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(FOLDER)? {
        let entry = entry?;
        if !entry.file_name().as_encoded_bytes().starts_with(b".") {
            files.push(entry.path());
        }
    }

    files.sort();
    Ok(files)
}

fn hash(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish()
}

fn compress(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(bytes)?;
    encoder.finish()
}
