//! `pumphouse deploy`, `history` and `rollback`.

mod canary;
mod deploy;
mod history;
mod rollout;

pub(crate) use deploy::{deploy, rollback};
pub(crate) use history::history;
