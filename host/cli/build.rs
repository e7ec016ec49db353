//! Links debug builds so that they load at a fixed address, which makes them start faster. The
//! tests start the program thousands of times. The conformance suite uses this script too, because
//! it starts itself as its workers.
//!
//! With a random address, the loader has to relocate about 300,000 addresses at each start of a
//! command or a worker. Release builds keep their random address, which makes attacks harder.

use std::env;

fn main() {
    // Without any such line, each change in the package would run the script again.
    println!("cargo::rerun-if-env-changed=PROFILE");

    let is_debug = env::var("PROFILE").is_ok_and(|profile| profile == "debug");
    let uses_glibc = env::var("TARGET").is_ok_and(|target| target.ends_with("-linux-gnu"));
    if is_debug && uses_glibc {
        println!("cargo::rustc-link-arg=-no-pie");
    }
}
