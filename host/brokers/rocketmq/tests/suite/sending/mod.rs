//! Publishes messages to real brokers, and checks their content, their queues and the errors.

mod common;
mod copies;
mod failing;
mod handlers;
mod queues;
