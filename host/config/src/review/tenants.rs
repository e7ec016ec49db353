//! Contradictions between the settings of tenants and handlers.

use crate::diagnostic::Code;
use crate::report::{At, Note, join};
use crate::review::Review;
use crate::tenancy::{HandlerConfig, Limits};
use crate::units::Readable;

pub(crate) fn review(review: &Review<'_>) {
    for tenant in review.config.tenants.values() {
        cpu_above_deadline(review, &join("tenants", &tenant.name), &tenant.limits);
    }
    for handler in review.config.handlers.values() {
        let key = handler_key(handler);
        let has = |name: &str| review.report.has(&format!("{key}.limits.{name}"));
        if has("cpu") || has("deadline") {
            cpu_above_deadline(review, &key, &handler.limits);
        }
        granted_twice(review, handler);
    }
}

fn handler_key(handler: &HandlerConfig) -> String {
    let handlers = format!("{}.handlers", join("tenants", &handler.tenant));
    join(&handlers, handler.short_name())
}

fn cpu_above_deadline(review: &Review<'_>, key: &str, limits: &Limits) {
    let Some(cpu) = limits.cpu.filter(|cpu| *cpu > limits.deadline) else { return };
    let deadline = Readable(limits.deadline);
    let message =
        format!("limits.cpu = {} is longer than limits.deadline = {deadline}", Readable(cpu));
    let note =
        Note::new(Code::Contradiction, message).allowed(format!("duration up to {deadline}"));
    let at = |name| format!("{key}.limits.{name}");
    let key = if review.report.has(&at("cpu")) { at("cpu") } else { at("deadline") };
    review.report.error(&key, At::Value, note);
}

fn granted_twice(review: &Review<'_>, handler: &HandlerConfig) {
    let grants = &handler.grants.http;
    for (index, grant) in grants.iter().enumerate() {
        if grants.iter().take(index).any(|other| other.endpoint == grant.endpoint) {
            let message =
                format!("{} is granted twice: put all its methods into one entry", grant.endpoint);
            let key = format!("{}.grants.http", handler_key(handler));
            review.report.error(&key, At::Value, Note::new(Code::Contradiction, message));
        }
    }
}

pub(crate) fn files(review: &Review<'_>) {
    if let Some(path) = review.config.host.http_ca_file.as_ref().filter(|path| !path.is_file()) {
        let message = format!("there is no file {}", path.display());
        let note = Note::new(Code::MissingFile, message);
        review.report.error("host.http.ca_file", At::Value, note);
    }
}
