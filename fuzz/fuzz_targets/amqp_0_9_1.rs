//! See `pumphouse_fuzzing::amqp_0_9_1`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| pumphouse_fuzzing::amqp_0_9_1(data));
