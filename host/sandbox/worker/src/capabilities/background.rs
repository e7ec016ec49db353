//! Takes a handler's reports about its background work, such as timers: when the next work is due,
//! that some has failed, or that the instance should get no more messages (`retire`).

use std::time::{Duration, Instant};

use wasmtime::StoreContextMut;
use wasmtime::component::Linker;

use super::{Capability, Versions};
use crate::guest::{Guest, check_result_size};

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:background/work"],
    versions: Versions::Release("1.0.0"),
    grant: None,
    link,
};

fn link(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    let mut work = linker.instance("pumphouse:background/work@1.0.0")?;
    work.func_wrap("set-next-due", set_next_due)?;
    work.func_wrap("report-failure", report_failure)?;
    work.func_wrap("retire", retire)
}

#[expect(clippy::unnecessary_wraps, reason = "the linker needs a result")]
fn set_next_due(
    mut store: StoreContextMut<'_, Guest>,
    (milliseconds,): (Option<u64>,),
) -> wasmtime::Result<()> {
    let due = milliseconds.and_then(|it| Instant::now().checked_add(Duration::from_millis(it)));
    store.data_mut().count_host_call().next_due = due;
    Ok(())
}

fn report_failure(
    mut store: StoreContextMut<'_, Guest>,
    (error,): (String,),
) -> wasmtime::Result<()> {
    check_result_size(error.len())?;
    store.data_mut().count_host_call().log.report_background_failure(&error);
    Ok(())
}

#[expect(clippy::unnecessary_wraps, reason = "the linker needs a result")]
fn retire(mut store: StoreContextMut<'_, Guest>, (): ()) -> wasmtime::Result<()> {
    store.data_mut().count_host_call().has_retired = true;
    Ok(())
}
