//! `pumphouse deploy`, `history` and `rollback`.

mod canary;
mod deploy;
mod history;
mod rollout;

use std::time::Duration;

pub(crate) use deploy::{deploy, rollback};
pub(crate) use history::history;
use indicatif::ProgressBar;

/// Shows a message while the command waits, if it runs in a terminal.
fn spinner(message: &'static str) -> ProgressBar {
    let spinner = ProgressBar::new_spinner().with_message(message);
    spinner.enable_steady_tick(Duration::from_millis(100));
    spinner
}
