//! Formats and lints our JavaScript and TypeScript, with Prettier, ESLint and TypeScript's
//! compiler.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use anyhow::Result;

use super::check::Check;
use super::sources::Sources;
use super::tools::{config, npm_folder, npm_program, results};
use crate::run::{recreate_folder, root};

const SDK_TYPES: &str = "guests/javascript/sdk/pumphouse.d.ts";
const SDK_MANIFEST: &str = "guests/javascript/sdk/package.json";

/// Declares the host's interfaces without types, so that tsc accepts imports of them.
const HOST_TYPES: &str = r#"declare module "pumphouse:*"; declare module "wasi:*";"#;

const CACHE: [&str; 3] = ["--cache", "--cache-strategy=content", "--cache-location"];

pub(super) fn formatter(sources: &Sources, writes: bool) -> Check {
    Check::new("prettier", npm_program("prettier"), &[if writes { "--write" } else { "--check" }])
        .args(CACHE)
        .args([results("prettier.json")])
        .args(sources.find("", &["cjs", "js", "mjs", "ts"]))
}

pub(super) fn linters(sources: &Sources) -> Result<Vec<Check>> {
    let settings = npm_folder().join("eslint.config.js");
    fs::create_dir_all(npm_folder())?;
    fs::copy(config("eslint.config.js"), &settings)?;
    let eslint = Check::new("eslint", npm_program("eslint"), &["--max-warnings=0", "--config"])
        .args([settings])
        .args(CACHE)
        .args([results("eslint.json")])
        .args(sources.find("", &["cjs", "js", "mjs"]));

    let example = ["--project", "guests/javascript/examples/orders"];
    let typescript = Check::new("tsc for TypeScript", npm_program("tsc"), &example);
    let mut javascript = Check::new("tsc for JavaScript", npm_program("tsc"), &[]);
    javascript.command.current_dir(copy_for_tsc(sources)?);
    Ok(vec![eslint, typescript, javascript])
}

/// Copies the JavaScript SDK and examples into a folder for tsc, and returns that folder. In the
/// repository, `pumphouse.d.ts` is next to `pumphouse.js`, so tsc would read the types instead of
/// the code for each import. The copy has the types in another folder.
fn copy_for_tsc(sources: &Sources) -> Result<PathBuf> {
    let folder = recreate_folder("lint/tsc")?;
    fs::copy(config("tsconfig.json"), folder.join("tsconfig.json"))?;
    fs::copy(root().join(SDK_TYPES), folder.join("pumphouse.d.ts"))?;
    fs::write(folder.join("host.d.ts"), HOST_TYPES)?;
    symlink(npm_folder().join("node_modules"), folder.join("node_modules"))?;

    // The SDK imports from `engine` and `platform`, so they are copied too, but not checked. They
    // add properties to objects freely, which tsc refuses.
    let unchecked = "// @ts-nocheck\n";
    let parts = [("sdk", ""), ("examples", ""), ("engine", unchecked), ("platform", unchecked)];
    for (part, first_line) in parts {
        for file in sources.find(&format!("guests/javascript/{part}"), &["js"]) {
            let copy = folder.join(file);
            fs::create_dir_all(copy.with_file_name(""))?;
            fs::write(copy, first_line.to_owned() + &fs::read_to_string(root().join(file))?)?;
        }
    }
    fs::copy(root().join(SDK_MANIFEST), folder.join(SDK_MANIFEST))?;
    Ok(folder)
}
