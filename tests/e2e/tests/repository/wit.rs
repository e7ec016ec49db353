//! Holds `wit/` to additions, so that deployed components keep running.

use std::collections::BTreeSet;
use std::fs;

use pumphouse_e2e::root;
use sha2::{Digest, Sha256};

use crate::dependencies::files_in;

/// The package's name and the digest of its code, without comments and layout. `None` if the
/// package has no version: it then has only worlds, which no component imports.
fn describe_package(text: &str) -> Option<String> {
    let lines = text.lines().filter_map(|line| line.split("//").next());
    let code = Vec::from_iter(lines.flat_map(str::split_whitespace)).join(" ");
    let (name, _) = code.strip_prefix("package ").unwrap().split_once(';').unwrap();

    let digest = Vec::from_iter(Sha256::digest(&code).iter().map(|byte| format!("{byte:02x}")));
    name.contains('@').then(|| format!("{name} {}", digest.concat()))
}

#[test]
fn no_released_package_changes() {
    let files = files_in(&root().join("wit")).into_iter();
    let files = files.filter(|path| path.extension().is_some_and(|it| it == "wit"));
    let current: BTreeSet<_> =
        files.filter_map(|path| describe_package(&fs::read_to_string(path).unwrap())).collect();
    let frozen = fs::read_to_string(root().join("tests/frozen/wit.txt")).unwrap();
    let frozen: BTreeSet<_> = frozen.lines().map(str::to_owned).collect();

    let (changed, new) = (&frozen - &current, &current - &frozen);
    assert!(changed.is_empty(), "restore these packages, and add a new one instead: {changed:#?}");
    assert!(new.is_empty(), "add these new packages to tests/frozen/wit.txt: {new:#?}");
}
