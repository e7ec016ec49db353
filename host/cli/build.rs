//! Links debug builds so that they load at a fixed address, which makes them start faster. The
//! tests start the program thousands of times.
//!
//! With a random address, the loader has to relocate about 300,000 addresses at each start of a
//! command or a worker. Release builds keep their random address, which makes attacks harder.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");

    let is_debug = env::var("PROFILE").is_ok_and(|profile| profile == "debug");
    let uses_glibc = env::var("TARGET").is_ok_and(|target| target.ends_with("-linux-gnu"));
    if is_debug && uses_glibc {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
