//! The event and the context of AWS Lambda, for functions that were written for its SQS or SNS
//! trigger. A required field that the broker doesn't report gets a stand-in value (ADR 72).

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
    /// Returns the current message as a record, and the JSON pointer to its body.
    fn lambda_record(&mut self) -> Result<(Value, &'static str), String> {
        self.event_format = Some(EventFormat::Lambda);
        let Services { spec, identity, .. } = self.services();
        let region = environment::region(spec, identity.as_deref()).unwrap_or_default();

        match spec.lambda_trigger {
            LambdaTrigger::Sqs => Ok((sqs::record(&self.invocation, region)?, "/body")),
            LambdaTrigger::Sns => Ok((sns::record(&self.invocation, region)?, "/Sns/Message")),
        }
    }
}

fn format_event(record: &Value) -> String {
    format!(r#"{{"Records":[{record}]}}"#)
}

impl lambda::Host for Guest {
    fn event(&mut self) -> wasmtime::Result<Result<String, String>> {
        Ok(self.lambda_record().map(|(record, _)| format_event(&record)))
    }

    fn event_and_body(&mut self) -> wasmtime::Result<Result<(String, String), String>> {
        let (mut record, pointer) = match self.lambda_record() {
            Ok(found) => found,
            Err(problem) => return Ok(Err(problem)),
        };
        let Some(Value::String(body)) = record.pointer_mut(pointer).map(Value::take) else {
            wasmtime::bail!("the record has no body");
        };
        Ok(Ok((format_event(&record), body)))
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
