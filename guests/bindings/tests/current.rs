//! Checks that each `bindings.rs` of the SDK matches its WIT files.
//!
//! They are committed because their generator takes longer to compile than a user's handler.

use std::path::{Path, PathBuf};
use std::{env, fs};

use wit_bindgen_core::wit_parser::Resolve;
use wit_bindgen_core::{Files, WorldGenerator};
use wit_bindgen_rust::{Opts, WithOption};

const WRITE: &str = "PUMPHOUSE_WRITE_BINDINGS";

#[test]
fn the_bindings_of_the_sdk_are_current() {
    // `handler!` calls the export macro from the user's crate.
    let options = Opts {
        pub_export_macro: true,
        export_macro_name: Some("export_handler".to_owned()),
        ..Opts::default()
    };
    let paths = [
        "../wit",
        "../wit/internal/aws.wit",
        "../wit/internal/google.wit",
        "../wit/internal/requests.wit",
        "../wit/internal/runtime.wit",
    ];
    check("rust/src/wit/bindings.rs", &generate(&paths, "base", options));

    // The first bindings have the types of messages.
    let mut options = Opts {
        pub_export_macro: true,
        export_macro_name: Some("export_batch_handler".to_owned()),
        ..Opts::default()
    };
    for name in ["types", "publisher"] {
        let module = format!("crate::wit::bindings::pumphouse::handler::{name}");
        options.with.push((format!("pumphouse:handler/{name}@1.0.0"), WithOption::Path(module)));
    }
    let paths = ["../wit", "bindings/batch.wit"];
    check("rust/src/wit/batch/bindings.rs", &generate(&paths, "batch", options));

    let paths = ["../wit", "bindings/tcp.wit"];
    check("rust/src/tcp/bindings.rs", &generate(&paths, "tcp", Opts::default()));
}

/// Each path comes after those that it uses. The last one has the world.
fn generate(paths: &[&str], world: &str, options: Opts) -> Vec<u8> {
    let mut resolve = Resolve::default();
    let mut package = None;
    for path in paths {
        package = Some(resolve.push_path(guests().join(path)).unwrap().0);
    }
    let world = resolve.select_world(&[package.unwrap()], Some(world)).unwrap();

    let mut files = Files::default();
    let mut generator = Opts { generate_all: true, format: true, ..options }.build();
    generator.generate(&mut resolve, world, &mut files).unwrap();
    let (_, code) = files.iter().next().unwrap();
    code.to_vec()
}

fn check(file: &str, generated: &[u8]) {
    let path = guests().join(file);
    if fs::read(&path).is_ok_and(|committed| committed == generated) {
        return;
    }

    assert!(
        env::var_os(WRITE).is_some(),
        "guests/{file} is out of date; run `{WRITE}=1 cargo test -p bindings` in guests/"
    );
    fs::write(path, generated).unwrap();
}

fn guests() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
