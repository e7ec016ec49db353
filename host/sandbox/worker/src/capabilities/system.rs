//! What the standard libraries of JavaScript and Go need, and WASI lacks: the modes of files, and
//! whether a lookup of a server's name can lead to a connection.

use wasmtime::component::Linker;

use super::{Capability, Versions};
use crate::guest::Guest;

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:system"],
    versions: Versions::Release("1.0.0"),
    grant: None,
    link,
};

fn link(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    let mut modes = linker.instance("pumphouse:system/file-modes@1.0.0")?;
    modes.func_wrap("get-mode", |mut store, (inode,): (u64,)| {
        Ok((store.data_mut().count_host_call().files().mode(inode),))
    })?;
    modes.func_wrap("set-mode", |mut store, (inode, mode): (u64, u32)| {
        Ok((store.data_mut().count_host_call().files().set_mode(inode, mode),))
    })?;

    let mut names = linker.instance("pumphouse:system/server-names@1.0.0")?;
    names.func_wrap("is-granted", |mut store, (name,): (String,)| {
        Ok((store.data_mut().count_host_call().tcp.is_granted(&name),))
    })
}
