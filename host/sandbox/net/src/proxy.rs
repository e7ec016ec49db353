//! Connects through the host's proxy.
//!
//! The proxy gets an address, never a name, because the proxy's own DNS lookup could return an
//! address that the host hasn't checked. An ordinary proxy request would contain the name, so even
//! plain HTTP uses a `CONNECT` tunnel.

use std::net::{IpAddr, SocketAddr};

use http::header::{HOST, PROXY_AUTHORIZATION};
use http::uri::Scheme;
use http::{Request, Uri};
use http_body_util::Empty;
use hyper::client::conn::http1;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use pumphouse_protocol::network::DialError;
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::dns::Resolver;
use crate::target::Target;
use crate::tcp;

/// Maximum size of the headers of the proxy's response.
const MAX_RESPONSE_BYTES: usize = 32 * 1024;

/// The proxies for HTTP and HTTPS, and the servers that `NO_PROXY` exempts. `Debug` omits the
/// proxies' credentials.
#[derive(Debug)]
pub(crate) struct Proxies(Matcher);

impl Proxies {
    pub(crate) fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let read = |name: &str| {
            variable(name).or_else(|| variable(&name.to_ascii_lowercase())).unwrap_or_default()
        };
        let builder = Matcher::builder().all(read("ALL_PROXY")).no(read("NO_PROXY"));
        Self(builder.http(read("HTTP_PROXY")).https(read("HTTPS_PROXY")).build())
    }

    /// Returns the proxy for one of a server's addresses, or `None` to connect directly. `NO_PROXY`
    /// may list the name or the address.
    pub(crate) fn find(
        &self,
        target: &Target,
        address: IpAddr,
    ) -> Result<Option<Proxy>, DialError> {
        // These addresses mean "this machine", so a proxy would connect to its own machine instead.
        let address = address.to_canonical();
        if address.is_loopback() || address.is_unspecified() {
            return Ok(None);
        }

        let intercept = |authority: String| {
            let uri = format!("{}://{authority}", target.scheme).parse::<Uri>();
            uri.map(|uri| self.0.intercept(&uri)).map_err(|_| DialError::Unavailable)
        };
        let by_name = intercept(target.host_header())?;
        let by_address = intercept(SocketAddr::new(address, target.port).to_string())?;
        Ok(by_name.and(by_address).map(Proxy))
    }
}

pub(crate) struct Proxy(Intercept);

impl Proxy {
    /// Returns a stream that leads to `server`.
    pub(crate) async fn open_tunnel(
        &self,
        server: SocketAddr,
        resolver: &Resolver,
        deadline: Instant,
    ) -> Result<TcpStream, DialError> {
        if self.0.uri().scheme() != Some(&Scheme::HTTP) {
            return Err(proxy_error("isn't supported; its URL must begin with http://"));
        }

        let stream = self.connect(resolver, deadline).await;
        let stream = stream.map_err(|error| proxy_error(&format!("can't be reached: {error}")))?;

        let authority = server.to_string();
        let mut request = Request::connect(&authority).header(HOST, &authority);
        if let Some(credentials) = self.0.basic_auth() {
            request = request.header(PROXY_AUTHORIZATION, credentials);
        }
        let request = request.body(Empty::new()).map_err(|_| DialError::Unavailable)?;
        request_tunnel(stream, request).await
    }

    async fn connect(
        &self,
        resolver: &Resolver,
        deadline: Instant,
    ) -> Result<TcpStream, DialError> {
        let Target { host, port, .. } =
            Target::parse(self.0.uri()).ok_or(DialError::Unavailable)?;
        let addresses = resolver.resolve(&host).await?;
        tcp::try_each(&addresses, deadline, |ip| tcp::connect(SocketAddr::new(ip, port))).await
    }
}

async fn request_tunnel(
    stream: TcpStream,
    request: Request<Empty<bytes::Bytes>>,
) -> Result<TcpStream, DialError> {
    let failed = |_| proxy_error("gave no valid answer");
    let mut builder = http1::Builder::new();
    builder.max_buf_size(MAX_RESPONSE_BYTES);
    let (mut sender, connection) = builder.handshake(TokioIo::new(stream)).await.map_err(failed)?;

    let response = async {
        let status = sender.send_request(request).await.map_err(failed)?.status();
        if status.is_success() {
            return Ok(());
        }
        Err(proxy_error(&format!("answered {status} when asked for a tunnel to an IP address")))
    };
    let connection = async { connection.without_shutdown().await.map_err(failed) };
    let ((), parts) = tokio::try_join!(response, connection)?;
    Ok(parts.io.into_inner())
}

/// Describes a failure of the proxy in words, because `wasi:http` has no error code for it. The
/// handler sees the text, so the text omits the proxy's address.
fn proxy_error(problem: &str) -> DialError {
    DialError::Proxy(Some(format!("the host's proxy {problem}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variables_choose_the_proxy_by_scheme_name_and_address() {
        let proxies = Proxies::from_variables(|name| match name {
            "HTTPS_PROXY" => Some("http://user:hunter2@secure:3128".to_owned()),
            "http_proxy" => Some("plain:3128".to_owned()),
            "NO_PROXY" => Some(".internal, 10.0.0.0/8".to_owned()),
            _ => None,
        });

        for (url, address, expected) in [
            ("https://example.com", "1.1.1.1", Some("secure")),
            ("https://example.com", "2606:4700::1111", Some("secure")),
            ("http://example.com", "1.1.1.1", Some("plain")),
            ("https://a.internal", "192.168.0.1", None),
            ("https://example.com", "10.0.0.1", None),
            ("https://example.com", "127.0.0.1", None),
            ("https://example.com", "::ffff:127.0.0.1", None),
        ] {
            let target = Target::parse(&url.parse().unwrap()).unwrap();
            let proxy = proxies.find(&target, address.parse().unwrap()).unwrap();
            let host = proxy.as_ref().and_then(|proxy| proxy.0.uri().host());
            assert_eq!(host, expected, "{url} at {address}");
        }
        assert!(!format!("{proxies:?}").contains("hunter2"));
    }
}
