//! The admin API: who may use it, and what a request can cost.

pub(crate) mod access;
pub(crate) mod bodies;
pub(crate) mod openapi;
pub(crate) mod sign_in;
pub(crate) mod tls;
