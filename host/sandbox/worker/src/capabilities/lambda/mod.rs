//! The event and the context of AWS Lambda, for functions that were written for its SQS or SNS
//! trigger. A required field that the broker doesn't report gets a made-up value, a stand-in. See
//! docs/adr/0072.

mod record;
mod sns;
mod sqs;

use std::time::Instant;

use pumphouse_contract::lambda::LambdaTrigger;
use serde_json::Value;
use wasmtime::component::HasSelf;

use super::{Capability, Versions};
use crate::guest::bindings::pumphouse::aws::lambda;
use crate::guest::{EventFormat, Guest, Services, environment};

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:aws/lambda"],
    versions: Versions::Release("1.0.0"),
    grant: None,
    link: |linker| lambda::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

impl Guest {
    /// Returns a record for each of the call's messages.
    fn lambda_records(&mut self) -> wasmtime::Result<Result<Vec<Value>, String>> {
        self.request_event(EventFormat::Lambda)?;
        let Services { spec, identity, .. } = self.services();
        let region = environment::region(spec, identity.as_deref()).unwrap_or_default();

        let record = |(position, invocation)| match spec.lambda_trigger {
            LambdaTrigger::Sqs => sqs::record(invocation, position, region),
            LambdaTrigger::Sns => sns::record(invocation, region),
        };
        Ok(self.batch.iter().enumerate().map(record).collect())
    }
}

fn format_event(records: Vec<Value>) -> String {
    format!(r#"{{"Records":{}}}"#, Value::Array(records))
}

impl lambda::Host for Guest {
    fn event(&mut self) -> wasmtime::Result<Result<String, String>> {
        Ok(self.lambda_records()?.map(format_event))
    }

    /// Returns the event of a single message with `null` in place of its body, and the body as a
    /// separate string.
    fn event_and_body(&mut self) -> wasmtime::Result<Result<(String, String), String>> {
        let mut records = match self.lambda_records()? {
            Ok(records) => records,
            Err(problem) => return Ok(Err(problem)),
        };
        let [record] = records.as_mut_slice() else {
            return Ok(Err("the call has several messages, and so several bodies".to_owned()));
        };

        let pointer = match self.services().spec.lambda_trigger {
            LambdaTrigger::Sqs => "/body",
            LambdaTrigger::Sns => "/Sns/Message",
        };
        let Some(Value::String(body)) = record.pointer_mut(pointer).map(Value::take) else {
            wasmtime::bail!("the record has no body");
        };
        Ok(Ok((format_event(records), body)))
    }

    fn get_context(&mut self) -> wasmtime::Result<lambda::Context> {
        let services = self.services();
        let name = &services.spec.name;
        let remaining = self.deadline.saturating_duration_since(Instant::now());

        Ok(lambda::Context {
            function_name: name.split_once('/').map_or(&**name, |(_, name)| name).to_owned(),
            function_version: services.digest.to_string(),
            memory_limit: (services.spec.limits.memory >> 20).try_into()?,
            remaining_milliseconds: remaining.as_millis().try_into()?,
        })
    }
}
