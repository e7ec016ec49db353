//! `pumphouse deploy`, `history` and `rollback`.

mod canary;
mod deploy;
mod git;
mod history;
mod rollout;

pub(crate) use deploy::{deploy, rollback};
pub(crate) use history::history;
