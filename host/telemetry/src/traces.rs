//! Tells whether the environment variables ask for traces. This isn't in `pumphouse_otel`, because
//! a program that was built without that exporter needs the answer too.

/// Reads an environment variable. As OpenTelemetry demands, an empty one counts as unset.
#[must_use]
pub fn read_variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name)?;
    (!value.is_empty()).then(|| value.to_string_lossy().into_owned())
}

/// Whether OpenTelemetry's variables name an endpoint or an exporter, and don't turn traces off.
/// `read` is usually [`read_variable`].
pub fn are_traces_requested(read: impl Fn(&str) -> Option<String>) -> bool {
    if read("OTEL_SDK_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        return false;
    }

    let endpoints = ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"];
    match read("OTEL_TRACES_EXPORTER") {
        Some(exporter) => !exporter.eq_ignore_ascii_case("none"),
        None => endpoints.into_iter().any(|name| read(name).is_some()),
    }
}
