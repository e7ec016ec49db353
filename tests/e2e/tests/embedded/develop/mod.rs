//! The commands for a handler's project.

pub(crate) mod dev;
pub(crate) mod effects;
#[cfg(feature = "cloud")]
pub(crate) mod effects_sql;
pub(crate) mod new_project;
pub(crate) mod next_steps;
pub(crate) mod real_effects;
#[cfg(feature = "cloud")]
pub(crate) mod sql_compiled;
pub(crate) mod test_cases;
pub(crate) mod untrusted;
