//! Checks that each `bindings.rs` matches its WIT files.
//!
//! The bindings are committed because their generator takes longer to compile than the handlers.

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

#[test]
fn the_bindings_of_the_test_handlers_are_current() {
    for (package, wit, world) in [
        ("testing/hostile", "testing/hostile/wit", "calls"),
        ("testing/worlds/messaging", "../wit/other-hosts/messaging", "messaging"),
        ("testing/worlds/spin-sqs", "../wit/other-hosts/spin-sqs", "spin-sqs"),
    ] {
        check(&format!("{package}/src/bindings.rs"), &generate(&[wit], world, Opts::default()));
    }

    let paths = [
        "../wit",
        "../wit/internal/google.wit",
        "../wit/internal/sql.wit",
        "testing/random/wit/world.wit",
    ];
    check("testing/random/src/google/bindings.rs", &generate(&paths, "google", Opts::default()));
    let background = generate(&paths, "background", Opts::default());
    check("testing/random/src/background/bindings.rs", &background);
    let mut options = Opts::default();
    let module =
        WithOption::Path("pumphouse_sdk::wit::bindings::pumphouse::handler::sql".to_owned());
    options.with.push(("pumphouse:handler/sql@1.0.0".to_owned(), module));
    check("testing/random/src/session/bindings.rs", &generate(&paths, "sessions", options));

    let paths = ["../wit", "testing/settings/wit/world.wit"];
    check("testing/settings/src/bindings.rs", &generate(&paths, "settings", Opts::default()));
}

#[test]
fn the_bindings_for_requests_are_current() {
    let paths = ["../wit", "../wit/internal/requests.wit", "testing/requests/wit/world.wit"];

    // The crate `wasip2` has the bindings of WASI.
    let mut options = Opts::default();
    for name in ["io/error", "io/poll", "io/streams", "clocks/monotonic-clock", "http/types"] {
        let module = format!("wasip2::{}", name.replace('/', "::").replace('-', "_"));
        options.with.push((format!("wasi:{name}@0.2.12"), WithOption::Path(module)));
    }
    check("testing/requests/src/bindings.rs", &generate(&paths, "requests", options));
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
