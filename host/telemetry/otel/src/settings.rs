//! Reads and checks the `OTEL_…` environment variables. OpenTelemetry's crates read most of them
//! again. But they would silently replace an unsupported value with a default, so we refuse such
//! values first.

use std::path::PathBuf;
use std::time::Duration;

use pumphouse_telemetry::are_traces_requested;
use ureq::http::Uri;

const DEFAULT_ENDPOINT: &str = "http://localhost:4318";
const DEFAULT_TIMEOUT_MS: u32 = 10_000;
const DEFAULT_QUEUE_SIZE: u32 = 2_048;
/// The largest value of a numeric variable. It limits the queue's size, because OpenTelemetry
/// allocates the whole queue at the start.
const MAX_NUMBER: u32 = 1_000_000;

const SAMPLERS: [&str; 6] = [
    "always_on",
    "always_off",
    "traceidratio",
    "parentbased_always_on",
    "parentbased_always_off",
    "parentbased_traceidratio",
];

/// An environment variable has an invalid or unsupported value. The text never contains the value,
/// which may be a secret.
#[derive(Debug, thiserror::Error)]
#[error("{variable}: {advice}")]
pub struct SettingsError {
    variable: String,
    advice: String,
}

impl SettingsError {
    pub(crate) fn new(variable: &str, advice: impl Into<String>) -> Self {
        Self { variable: variable.to_owned(), advice: advice.into() }
    }

    pub(crate) fn endpoint(variable: &str) -> Self {
        Self::new(variable, format!("expected a URL such as {DEFAULT_ENDPOINT}"))
    }
}

type Result<T> = std::result::Result<T, SettingsError>;

/// The settings that this crate needs itself.
pub(crate) struct Settings {
    pub(crate) endpoint: Uri,
    pub(crate) endpoint_variable: String,
    /// The variable that names the trusted certificates, and their file.
    pub(crate) certificate: Option<(String, PathBuf)>,
    pub(crate) timeout: Duration,
    pub(crate) max_queue_size: usize,
}

impl Settings {
    /// Returns `None` if traces are off.
    pub(crate) fn read(read: impl Fn(&str) -> Option<String>) -> Result<Option<Self>> {
        if !are_traces_requested(&read) {
            return Ok(None);
        }

        let get = |name: &str| Variable { name: name.to_owned(), value: read(name) };
        // A variable with `TRACES_` in its name overrides the general one without it.
        let otlp = |suffix: &str| match get(&format!("OTEL_EXPORTER_OTLP_TRACES_{suffix}")) {
            Variable { value: None, .. } => get(&format!("OTEL_EXPORTER_OTLP_{suffix}")),
            specific => specific,
        };

        get("OTEL_TRACES_EXPORTER").allow(&["otlp"], "use `otlp` or `none`")?;
        otlp("PROTOCOL").allow(
            &["http/protobuf"],
            "use `http/protobuf`, and the collector's port for HTTP, which is usually 4318",
        )?;
        otlp("COMPRESSION").allow(&["none"], "use `none`")?;
        otlp("CLIENT_CERTIFICATE").allow(&[], "use OTEL_EXPORTER_OTLP_HEADERS to authenticate")?;
        check_sampler(&get("OTEL_TRACES_SAMPLER"), &get("OTEL_TRACES_SAMPLER_ARG"))?;
        // These are read only to check them. With 0, the exporter's thread would spin.
        get("OTEL_BSP_SCHEDULE_DELAY").number()?;
        get("OTEL_BSP_MAX_EXPORT_BATCH_SIZE").number()?;

        let (endpoint, certificate) = (otlp("ENDPOINT"), otlp("CERTIFICATE"));
        let timeout = otlp("TIMEOUT").number()?.unwrap_or(DEFAULT_TIMEOUT_MS);
        let queue_size = get("OTEL_BSP_MAX_QUEUE_SIZE").number()?.unwrap_or(DEFAULT_QUEUE_SIZE);
        Ok(Some(Self {
            endpoint: endpoint.url()?,
            endpoint_variable: endpoint.name,
            certificate: certificate.value.map(|path| (certificate.name, path.into())),
            timeout: Duration::from_millis(timeout.into()),
            max_queue_size: queue_size as usize,
        }))
    }
}

struct Variable {
    name: String,
    value: Option<String>,
}

impl Variable {
    /// Fails if the variable is set to another value than these.
    fn allow(&self, values: &[&str], advice: &str) -> Result<()> {
        match self.value.as_deref() {
            Some(value) if !values.contains(&value) => {
                Err(SettingsError::new(&self.name, format!("unsupported value; {advice}")))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn number(&self) -> Result<Option<u32>> {
        let Some(value) = &self.value else { return Ok(None) };
        let number = value.parse().ok().filter(|number| (1..=MAX_NUMBER).contains(number));

        let advice = format!("expected a whole number from 1 to {MAX_NUMBER}");
        number.map(Some).ok_or_else(|| SettingsError::new(&self.name, advice))
    }

    fn url(&self) -> Result<Uri> {
        let url = self.value.as_deref().unwrap_or(DEFAULT_ENDPOINT).parse::<Uri>().ok();
        url.filter(|url| matches!(url.scheme_str(), Some("http" | "https")))
            .ok_or_else(|| SettingsError::endpoint(&self.name))
    }
}

fn check_sampler(sampler: &Variable, argument: &Variable) -> Result<()> {
    sampler.allow(&SAMPLERS, &format!("use one of {}", SAMPLERS.join(", ")))?;

    let needs_ratio = sampler.value.as_ref().is_some_and(|name| name.ends_with("ratio"));
    let is_ratio = |text: &str| text.parse().is_ok_and(|ratio: f64| (0.0..=1.0).contains(&ratio));
    if needs_ratio && !argument.value.as_deref().is_none_or(is_ratio) {
        let advice = "expected a number from 0 to 1, such as 0.01";
        return Err(SettingsError::new(&argument.name, advice));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes `NAME=value` pairs without the prefix `OTEL_`.
    fn read(pairs: &str) -> Result<Option<Settings>> {
        Settings::read(|name| {
            let mut pairs = pairs.split(' ').filter_map(|pair| pair.split_once('='));
            pairs.find(|(short, _)| name == format!("OTEL_{short}")).map(|(_, value)| value.into())
        })
    }

    #[test]
    fn traces_are_off_unless_an_endpoint_or_the_exporter_is_set() {
        for (pairs, host) in [
            ("SERVICE_NAME=a EXPORTER_OTLP_PROTOCOL=grpc", None),
            ("EXPORTER_OTLP_ENDPOINT=http://a SDK_DISABLED=TRUE", None),
            ("EXPORTER_OTLP_ENDPOINT=http://a TRACES_EXPORTER=none", None),
            ("EXPORTER_OTLP_ENDPOINT=http://a SDK_DISABLED=false", Some("a")),
            ("EXPORTER_OTLP_ENDPOINT=http://a EXPORTER_OTLP_TRACES_ENDPOINT=https://b", Some("b")),
            ("TRACES_EXPORTER=otlp", Some("localhost")),
        ] {
            let settings = read(pairs).unwrap();
            assert_eq!(settings.as_ref().and_then(|it| it.endpoint.host()), host, "{pairs}");
        }
    }

    #[test]
    fn a_wrong_value_gets_advice_and_is_not_quoted() {
        for (pairs, advice) in [
            ("TRACES_EXPORTER=zipkin", "`otlp`"),
            ("EXPORTER_OTLP_PROTOCOL=grpc", "`http/protobuf`"),
            ("EXPORTER_OTLP_TRACES_COMPRESSION=gzip", "`none`"),
            ("EXPORTER_OTLP_CLIENT_CERTIFICATE=me.pem", "OTEL_EXPORTER_OTLP_HEADERS"),
            ("EXPORTER_OTLP_ENDPOINT=user:password@collector:4318", "a URL"),
            ("EXPORTER_OTLP_TIMEOUT=10s", "a whole number"),
            ("BSP_MAX_QUEUE_SIZE=-1", "a whole number"),
            ("TRACES_SAMPLER=xray", "parentbased_traceidratio"),
            ("TRACES_SAMPLER_ARG=10% TRACES_SAMPLER=traceidratio", "from 0 to 1"),
        ] {
            let error = read(&format!("{pairs} TRACES_EXPORTER=otlp")).err().unwrap().to_string();
            let (name, value) = pairs.split(' ').next().unwrap().split_once('=').unwrap();
            assert!(error.starts_with(&format!("OTEL_{name}: ")), "{error}");
            assert!(error.contains(advice) && !error.contains(value), "{error}");
        }
    }
}
