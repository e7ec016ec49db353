//! Finds the folder of the crate `pgmq`, so that `src/provision.rs` can include its SQL and its
//! license. The crate's own installer would need a second PostgreSQL client, sqlx.

use std::env;
use std::error::Error;
use std::path::Path;
use std::process::{Command, Stdio};

fn main() -> Result<(), Box<dyn Error>> {
    let output = Command::new(env::var("CARGO")?)
        .args(["metadata", "--format-version=1", "--locked", "--filter-platform"])
        .arg(env::var("TARGET")?)
        .stderr(Stdio::inherit())
        .output()?;

    // A JSON parser would have to be compiled a second time, for this script.
    let folder = str::from_utf8(&output.stdout)?
        .split('"')
        .filter_map(|text| text.strip_suffix("/Cargo.toml"))
        .find(|folder| Path::new(folder).join("src/install/embedded/sql/pgmq.sql").exists())
        .ok_or("`cargo metadata` lists no crate with pgmq.sql; if you are offline, run `cargo fetch` first")?;

    println!("cargo::rustc-env=PGMQ_FOLDER={folder}");
    println!("cargo::rerun-if-changed=Cargo.toml");
    Ok(())
}
