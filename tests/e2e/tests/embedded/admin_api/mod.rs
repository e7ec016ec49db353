//! Tests of the admin API: who may use it, and how much a request can cost the host.

pub(crate) mod access;
pub(crate) mod bodies;
pub(crate) mod openapi;
pub(crate) mod sign_in;
pub(crate) mod tls;
