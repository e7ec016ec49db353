//! The Lua scripts. The server runs each without interruption, so hosts never see half of a change.

use std::sync::LazyLock;

use redis::Script;

/// Puts `common.lua` before a script. `first_line` can give the server flags.
macro_rules! script {
    ($file:literal $(, $first_line:literal)?) => {
        LazyLock::new(|| {
            Script::new(concat!($($first_line,)? include_str!("lua/common.lua"), include_str!($file)))
        })
    };
}

pub(crate) static RECEIVE: LazyLock<Script> = script!("lua/receive.lua");
pub(crate) static SETTLE: LazyLock<Script> = script!("lua/settle.lua");
pub(crate) static ARCHIVE: LazyLock<Script> = script!("lua/archive.lua");
pub(crate) static DEPTH: LazyLock<Script> = script!("lua/depth.lua");
pub(crate) static DENIED: LazyLock<Script> = script!("lua/denied.lua");

/// The flag `allow-oom` lets this script run on a server that is out of memory. An operator may
/// want to discard dead letters then, and reading them needs a group.
pub(crate) static CREATE: LazyLock<Script> = script!("lua/create.lua", "#!lua flags=allow-oom\n");
