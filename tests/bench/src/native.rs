//! A handler without a sandbox, to measure the cost of everything else.

use std::future::ready;
use std::hint::black_box;
use std::sync::Arc;

use pumphouse_contract::ports::{BoxFuture, Call, Handler, Invocation, Version};
use pumphouse_contract::{CallReport, CallUsage, Fault, Outcome};

/// Acknowledges every message, like the guests.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Native;

impl Handler for Native {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(Self)
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

impl Version for Native {
    fn name(&self) -> &'static str {
        "bench/native"
    }

    fn digest(&self) -> &'static str {
        "0000000000000000000000000000000000000000000000000000000000000000"
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        let call = |invocation: Invocation| async move { call(&invocation) };
        Box::pin(ready(Ok(Box::new(call) as Box<dyn Call>)))
    }
}

pub(crate) fn call(invocation: &Invocation) -> CallReport {
    let result = Ok(handle(invocation));
    CallReport { result, usage: CallUsage::default(), output: Vec::new(), hold: None }
}

/// Copies the message, because a guest gets a copy too.
pub(crate) fn handle(invocation: &Invocation) -> Outcome {
    let message = &invocation.message;
    black_box((message.id.clone(), message.headers.clone(), message.body.to_vec()));
    Outcome::Ack
}
