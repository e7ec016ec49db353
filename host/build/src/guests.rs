//! The files of `wit/` and `guests/` that are part of the program. `build.rs` chooses them.

/// The relative paths of files, with their texts.
pub type Files = [(&'static str, &'static str)];

include!(concat!(env!("OUT_DIR"), "/guests.rs"));
