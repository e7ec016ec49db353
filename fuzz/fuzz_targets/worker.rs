//! See `pumphouse_fuzzing::worker`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| pumphouse_fuzzing::worker(data));
