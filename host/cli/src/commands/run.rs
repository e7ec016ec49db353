//! `pumphouse run`: runs the host until a signal stops it.

use anyhow::Result;

use crate::args::Run;
use crate::exit::Exit;
use crate::host;

pub(crate) fn run(arguments: &Run) -> Result<Exit> {
    // Create the watch before reading the file, so that it notices changes during the start.
    let watch = host::Watch::new(arguments.config.path().to_owned());
    let loaded = host::load(arguments.config.path())?;
    host::log(&loaded.config)?;
    host::make_private(&loaded.config.host.state);
    // Handlers run on a separate runtime, so they can't delay the tasks on this one.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_name("pumphouse-io")
        .enable_all()
        .build()?;
    let exit = runtime.block_on(host::run(watch, loaded, arguments.paused))?;
    runtime.shutdown_timeout(std::time::Duration::from_secs(1));
    Ok(exit)
}
