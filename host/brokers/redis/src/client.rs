//! Connects to the server, sends commands, and classifies their errors.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::tls::{self, Connector};
use pumphouse_broker_common::{ErrorKind, Timeouts, with_timeout};
use pumphouse_contract::{TextError, text_error, with_causes};
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Cmd, ConnectionAddr, FromRedisValue, IntoConnectionInfo,
    ProtocolVersion, RedisConnectionInfo, RedisError, RedisResult, ScriptInvocation,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, join, split};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio_util::task::AbortOnDropHandle;

use crate::settings::ClientSettings;

/// A failed command. Its status is the first word of the server's error, such as `NOGROUP`.
pub(crate) type CallError = pumphouse_broker_common::CallError<String>;

pub(crate) const NO_CLUSTER: &str = "Sentinel and clusters with several shards aren't supported: use the redis:// URL of one primary server";

/// A node of a cluster answers like this after a failover, and if another shard has the key.
const NOT_PRIMARY: &str = "another node is the primary: the URL must lead to it, and the cluster must have only one shard";

/// Sends commands through one connection, which all its callers share. A blocking command would
/// stop the other callers, so it needs a separate connection from [`Client::connect`].
pub(crate) struct Client {
    settings: ClientSettings,
    pub(crate) timeouts: Timeouts,
    /// `None` before the first command, and after a failure.
    shared: Mutex<Option<Arc<Link>>>,
}

/// An open connection to the server. Dropping it closes the connection.
pub(crate) struct Link {
    pub(crate) connection: MultiplexedConnection,
    /// The task that reads from and writes to the socket. It ends when the server closes the
    /// connection.
    task: AbortOnDropHandle<()>,
}

/// Where to connect, and how to sign in.
struct Target {
    host: String,
    port: u16,
    login: RedisConnectionInfo,
    tls: Option<Connector>,
}

impl Client {
    /// Doesn't connect yet.
    pub(crate) fn new(settings: ClientSettings) -> Self {
        Self { settings, timeouts: Timeouts::default(), shared: Mutex::default() }
    }

    /// Checks the URL and the certificates, without connecting.
    pub(crate) async fn check_settings(&self) -> Result<(), TextError> {
        self.read_target().await.map(drop)
    }

    pub(crate) async fn query<T: FromRedisValue>(
        &self,
        command: &Cmd,
        timeout: Duration,
    ) -> Result<T, CallError> {
        self.call(
            timeout,
            |mut connection| async move { command.query_async(&mut connection).await },
        )
        .await
    }

    pub(crate) async fn run<T: FromRedisValue>(
        &self,
        script: &ScriptInvocation<'_>,
        timeout: Duration,
    ) -> Result<T, CallError> {
        self.call(
            timeout,
            |mut connection| async move { script.invoke_async(&mut connection).await },
        )
        .await
    }

    async fn call<T, F: Future<Output = RedisResult<T>>>(
        &self,
        timeout: Duration,
        send: impl FnOnce(MultiplexedConnection) -> F,
    ) -> Result<T, CallError> {
        let link = with_timeout(timeout, self.shared_link()).await?;
        let answer = async { send(link.connection.clone()).await.map_err(classify) };
        let result = with_timeout(timeout, answer).await;

        if result.as_ref().is_err_and(needs_new_connection) {
            self.shared.lock().await.take_if(|current| Arc::ptr_eq(current, &link));
        }
        result
    }

    async fn shared_link(&self) -> Result<Arc<Link>, CallError> {
        let mut shared = self.shared.lock().await;
        if let Some(link) = shared.as_ref().filter(|link| !link.task.is_finished()) {
            return Ok(link.clone());
        }
        // Rare paths are boxed so they don't enlarge every command's future.
        let link = Box::pin(self.connect(u64::MAX)).await?;
        Ok(shared.insert(Arc::new(link)).clone())
    }

    /// Opens a new connection, which ends after the server has sent `max_read_bytes` through it.
    pub(crate) async fn connect(&self, max_read_bytes: u64) -> Result<Link, CallError> {
        let target = self.read_target().await.map_err(CallError::unavailable)?;
        let Target { host, port, login, tls } = &target;

        let open = async {
            let unreachable = |error| CallError::unavailable(format!("{host}:{port}: {error}"));
            let stream = TcpStream::connect((host.as_str(), *port)).await.map_err(unreachable)?;
            stream.set_nodelay(true).map_err(unreachable)?;
            match tls {
                Some(tls) => sign_in(tls.encrypt(host, stream).await?, login, max_read_bytes).await,
                None => sign_in(stream, login, max_read_bytes).await,
            }
        };
        with_timeout(self.timeouts.connect, open).await
    }

    /// Reads the URL and the certificates. Each new connection does this again, so they can be
    /// rotated.
    async fn read_target(&self) -> Result<Target, TextError> {
        let settings = self.settings.clone();
        let read = move || {
            let url = settings.url.resolve();
            let url = url.map_err(|error| text_error!("redis.url: {}", with_causes(&error)))?;
            let (mut target, needs_tls) = parse_url(url.trim())?;
            let tls = settings.tls.or_else(|| needs_tls.then(Default::default));
            target.tls = tls.as_ref().map(tls::connector).transpose()?;
            Ok(target)
        };
        tokio::task::spawn_blocking(read).await.map_err(TextError::new)?
    }
}

/// Returns the server's address and login, and whether the URL asks for TLS. Errors don't quote the
/// URL, which has the password.
fn parse_url(url: &str) -> Result<(Target, bool), TextError> {
    let invalid = || {
        TextError::new(
            "redis.url is invalid; expected `redis://USER:PASSWORD@HOST:PORT/DATABASE`, or `rediss://` for TLS",
        )
    };
    let (needs_tls, rest) = match url.split_once("://").ok_or_else(invalid)? {
        ("redis" | "valkey", rest) => (false, rest),
        ("rediss" | "valkeys", rest) => (true, rest),
        (scheme, _) if scheme.contains("sentinel") || scheme.contains("cluster") => {
            return Err(NO_CLUSTER.into());
        }
        _ => return Err(invalid()),
    };

    // Refuse a password with `/`, `?` or `#`. The parser would take a part of the password for the
    // server's name, and an error about that name would then reveal it.
    if rest.split_once(['/', '?', '#']).is_some_and(|(_, after_host)| after_host.contains('@')) {
        return Err(
            "redis.url has `/`, `?` or `#` in its password; write them as %2F, %3F and %23".into(),
        );
    }

    let info = format!("redis://{rest}").into_connection_info().map_err(|_| invalid())?;
    let ConnectionAddr::Tcp(host, port) = info.addr().clone() else { return Err(invalid()) };
    // Our code expects the replies of RESP2, whatever protocol the URL asks for.
    let login = info.redis_settings().clone().set_protocol(ProtocolVersion::RESP2);
    Ok((Target { host, port, login, tls: None }, needs_tls))
}

async fn sign_in(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    login: &RedisConnectionInfo,
    max_read_bytes: u64,
) -> Result<Link, CallError> {
    let (reader, writer) = split(stream);
    let stream = join(reader.take(max_read_bytes), writer);
    let config = AsyncConnectionConfig::new().set_response_timeout(None);
    let (connection, task) =
        MultiplexedConnection::new_with_config(login, stream, config).await.map_err(classify)?;
    Ok(Link { connection, task: AbortOnDropHandle::new(tokio::spawn(task)) })
}

fn classify(error: RedisError) -> CallError {
    if error.kind() == redis::ErrorKind::AuthenticationFailed {
        return CallError::new(ErrorKind::Denied, "the server refuses the user or the password");
    }
    let Some(code) = error.code() else { return CallError::unavailable(error.to_string()) };

    let detail = without_script_line(error.detail().unwrap_or_default());
    let (kind, text) = match code {
        "NOGROUP" => (ErrorKind::Missing, detail),
        "NOAUTH" | "WRONGPASS" | "NOPERM" => (ErrorKind::Denied, detail),
        "MOVED" | "ASK" => (ErrorKind::Unavailable, NOT_PRIMARY),
        "ERR" | "WRONGTYPE" | "CROSSSLOT" => (ErrorKind::Refused, detail),
        // The others describe the server's state, such as LOADING, READONLY, MISCONF and BUSY.
        _ => (ErrorKind::Unavailable, detail),
    };
    CallError { kind, text: format!("{code} {text}"), status: Some(code.to_owned()) }
}

/// Removes `script: HASH, on @user_script:LINE.` from the end of a script's error, because that
/// doesn't help an operator.
fn without_script_line(detail: &str) -> &str {
    match detail.rsplit_once(" script: ") {
        Some((start, end)) if end.contains("@user_script") => start,
        _ => detail,
    }
}

/// Whether the connection is broken, or reaches an old primary, or needs a new password.
fn needs_new_connection(error: &CallError) -> bool {
    matches!(error.status.as_deref(), None | Some("READONLY" | "MOVED" | "MASTERDOWN" | "NOAUTH"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_the_address_the_login_and_tls() {
        let (target, needs_tls) = parse_url("rediss://shop:p%40ss@[::1]:7000/2").unwrap();
        let Target { host, port, login, .. } = target;
        assert_eq!((host.as_str(), port, needs_tls), ("::1", 7000, true));
        assert_eq!((login.username(), login.password()), (Some("shop"), Some("p@ss")));
        assert_eq!(login.db(), 2);

        let (target, needs_tls) = parse_url("valkey://cache").unwrap();
        assert_eq!((target.port, needs_tls), (6379, false));
    }

    #[test]
    fn the_error_for_a_url_does_not_quote_it() {
        for (url, advice) in [
            ("hunter2", "expected `redis://"),
            ("redis://:hunter2@cache:port", "expected `redis://"),
            ("redis://:a@hunter2#9@cache", "%23"),
            ("unix:///run/redis.sock?pass=hunter2", "expected `redis://"),
            ("redis+sentinel://:hunter2@a:26379,b:26379/main", "one primary server"),
        ] {
            let error = parse_url(url).err().unwrap().to_string();
            assert!(error.contains(advice) && !error.contains("hunter2"), "{error}");
        }
    }
}
