//! See `pumphouse_fuzzing::amqp_1_0`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| pumphouse_fuzzing::amqp_1_0(data));
