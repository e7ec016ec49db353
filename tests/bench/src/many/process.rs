//! Reads the resources that this process uses.

use std::fs;

use anyhow::{Context, Result};

#[derive(Debug, Clone, Copy)]
pub(super) struct ProcessStats {
    /// Memory that isn't backed by a file, in KiB.
    anonymous: u64,
    pub(super) files: usize,
    pub(super) maps: usize,
}

impl ProcessStats {
    pub(super) fn now() -> Result<Self> {
        let rollup = fs::read_to_string("/proc/self/smaps_rollup").context("smaps_rollup")?;
        let line = rollup.lines().find_map(|line| line.strip_prefix("Anonymous:"));
        let kib = line
            .and_then(|rest| rest.trim().strip_suffix("kB"))
            .context("smaps_rollup has no Anonymous line")?;
        Ok(Self {
            anonymous: kib.trim().parse()?,
            files: fs::read_dir("/proc/self/fd")?.count(),
            maps: fs::read_to_string("/proc/self/maps")?.lines().count(),
        })
    }

    /// The growth of anonymous memory since `before`, in KiB.
    pub(super) fn memory_growth(&self, before: &Self) -> f64 {
        self.anonymous as f64 - before.anonymous as f64
    }
}
