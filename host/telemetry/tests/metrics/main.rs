//! Tests the metrics of a host from a scraper's point of view.

#![expect(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod alerts;
mod documentation;
mod prometheus;
mod scrape;
mod values;
