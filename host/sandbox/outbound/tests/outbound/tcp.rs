//! TCP connections to local sockets, without a guest.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::TextError;
use pumphouse_contract::ports::{BoxFuture, StoreServers};
use pumphouse_net::{Connector, GrantedSocket, Network, NetworkSettings};
use pumphouse_outbound::tcp::{
    Direction, Failure, FailureKind, TcpConnection, TcpConnections, TcpDialer, TlsOptions,
};
use pumphouse_outbound::{HttpClients, Socket};
use pumphouse_protocol::network::{DialError, HttpGrant, TcpRule};
use pumphouse_test_support::within_a_minute;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, sink};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

struct Instance {
    connections: TcpConnections,
    connector: Arc<Connector>,
    rules: Vec<TcpRule>,
}

impl Instance {
    fn new(network: &Network, clients: &HttpClients, rules: Vec<TcpRule>) -> Self {
        Self {
            connections: TcpConnections::new(Arc::new(clients.create_tcp(&rules)), Arc::new(())),
            connector: Arc::new(network.connector("acme/orders", &HttpGrant::default())),
            rules,
        }
    }

    async fn connect(&self, host: &str, port: u16) -> Result<TcpConnection, Failure> {
        let connection = self.connections.connect(self, host, port);
        established(&connection).await?;
        Ok(connection)
    }
}

impl TcpDialer for Instance {
    fn dial(&self, host: String, port: u16) -> BoxFuture<'static, Result<Socket, DialError>> {
        let rule = TcpRule::find(&self.rules, &host, port).unwrap().1.clone();
        let connector = self.connector.clone();
        Box::pin(async move {
            let GrantedSocket { stream, is_private, permit } =
                connector.connect_tcp(&rule, &host, Duration::from_secs(60)).await?;
            assert!(stream.nodelay().unwrap());
            Ok(Socket { stream, is_private, guard: Some(Box::new(permit)) })
        })
    }
}

fn private(server: &str) -> TcpRule {
    TcpRule { private: true, ..TcpRule::parse(server).unwrap() }
}

/// A server, and an instance that may connect to it and trusts its certificate.
struct Setup {
    listener: TcpListener,
    port: u16,
    tls: TlsAcceptor,
    /// The server's certificate and key in PEM. It also accepts them from clients.
    pem: String,
    instance: Instance,
}

impl Setup {
    async fn new() -> Self {
        let key = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        #[expect(deprecated, reason = "we keep ring; see ADR 110")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut roots = RootCertStore::empty();
        roots.add(key.cert.der().clone()).unwrap();
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
        let private_key = PrivateKeyDer::try_from(key.signing_key.serialize_der()).unwrap();
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(verifier.allow_unauthenticated().build().unwrap())
            .with_single_cert(vec![key.cert.der().clone()], private_key)
            .unwrap();
        config.alpn_protocols = vec![b"not-http".to_vec()];

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let clients = HttpClients::default();
        clients.set_roots(vec![key.cert.der().to_vec().into()]);
        let network = Network::new(NetworkSettings::default(), |_| None);
        Self {
            listener,
            port,
            tls: Arc::new(config).into(),
            pem: [key.cert.pem(), key.signing_key.serialize_pem()].concat(),
            instance: Instance::new(
                &network,
                &clients,
                vec![private(&format!("127.0.0.1:{port}"))],
            ),
        }
    }

    async fn connect(&self) -> (TcpConnection, TcpStream) {
        let connection = self.instance.connect("127.0.0.1", self.port).await.unwrap();
        (connection, self.listener.accept().await.unwrap().0)
    }

    /// Asks for TLS before the connection exists.
    async fn connect_tls(
        &self,
        options: TlsOptions,
    ) -> Result<(TcpConnection, TlsStream<TcpStream>), Failure> {
        let connection = self.instance.connections.connect(&self.instance, "127.0.0.1", self.port);
        connection.start_tls(&options);
        assert_eq!(connection.write(b"too early")?, 0);

        let accept = async { self.tls.accept(self.listener.accept().await.unwrap().0).await };
        let (result, server) = tokio::join!(established(&connection), accept);
        result.map(|()| (connection, server.unwrap()))
    }
}

async fn established(connection: &TcpConnection) -> Result<(), Failure> {
    within_a_minute(connection.ready(Direction::Write)).await;
    assert!(connection.is_established()?);
    Ok(())
}

async fn read(connection: &TcpConnection, max_length: usize) -> Option<Vec<u8>> {
    within_a_minute(connection.ready(Direction::Read)).await;
    connection.read(max_length).unwrap()
}

/// Writes until nothing more is accepted. Returns the number of bytes.
fn fill(connection: &TcpConnection) -> u64 {
    let (bytes, mut total) = (vec![0; 100_000], 0);
    while connection.is_ready(Direction::Write) {
        total += connection.write(&bytes).unwrap() as u64;
        assert!(total < 1 << 28, "the output has no limit");
    }
    total
}

#[tokio::test]
async fn each_direction_carries_bytes_and_ends_separately() {
    let setup = Setup::new().await;
    let (connection, mut server) = setup.connect().await;
    assert_eq!(connection.read(9), Ok(Some(Vec::new())));
    assert_eq!(connection.write(b"ping"), Ok(4));
    connection.end_output();
    assert_eq!(copy(&mut server, &mut sink()).await.unwrap(), 4);
    assert_eq!(connection.write(b"more").unwrap_err().kind, FailureKind::Reset);

    server.write_all(b"pong!").await.unwrap();
    drop(server);
    assert_eq!(read(&connection, 2).await.unwrap(), b"po");
    assert_eq!(read(&connection, 9).await.unwrap(), b"ng!");
    assert_eq!(read(&connection, 9).await, None);
    let connections = &setup.instance.connections;
    assert_eq!((connections.bytes_sent(), connections.bytes_received()), (4, 5));
}

#[tokio::test]
async fn a_check_sees_a_close_that_the_runtime_has_not_seen() {
    let setup = Setup::new().await;
    let (connection, server) = setup.connect_tls(TlsOptions::default()).await.unwrap();
    assert!(!connection.is_ready(Direction::Read));

    drop(server);
    // Blocks the runtime's only thread, so that Tokio can't notice the close.
    let is_seen = (0..60_000).any(|_| {
        std::thread::sleep(Duration::from_millis(1));
        connection.is_ready(Direction::Read)
    });
    assert!(is_seen);
    assert_eq!(connection.read(1), Ok(None));
}

#[tokio::test]
async fn a_server_that_starts_late_and_crashes_gives_the_usual_errors() {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap();
    let network = Network::new(NetworkSettings::default(), |_| None);
    let instance =
        Instance::new(&network, &HttpClients::default(), vec![private(&address.to_string())]);
    let connect = || instance.connect("127.0.0.1", address.port());
    assert_eq!(connect().await.err().unwrap().kind, FailureKind::Refused);

    let listener = socket.listen(8).unwrap();
    let connection = connect().await.unwrap();
    let (server, _) = listener.accept().await.unwrap();
    connection.write(b"unread").unwrap();
    server.readable().await.unwrap();
    drop(server);

    within_a_minute(connection.ready(Direction::Read)).await;
    let failure = connection.read(1).unwrap_err();
    assert_eq!(failure.kind, FailureKind::Reset);
    assert_eq!(connection.write(b"x"), Err(failure));
    assert!(connect().await.is_ok());
}

#[tokio::test]
async fn a_stalled_server_stops_writes_until_it_reads() {
    let setup = Setup::new().await;
    let (connection, mut server) = setup.connect().await;
    let mut accepted = vec![0; fill(&connection) as usize];
    assert_eq!(connection.write(b"x"), Ok(0));

    server.read_exact(&mut accepted).await.unwrap();
    established(&connection).await.unwrap();
    assert_eq!(connection.write(b"x"), Ok(1));
}

#[tokio::test]
async fn accepted_bytes_arrive_after_the_guest_has_dropped_the_connection() {
    let setup = Setup::new().await;
    let (connection, mut server) = setup.connect_tls(TlsOptions::default()).await.unwrap();
    // Reading a byte also consumes the TLS session tickets that came before it. Closing a socket
    // with unread input would reset the connection.
    server.write_all(b"x").await.unwrap();
    read(&connection, 1).await.unwrap();

    let accepted = fill(&connection);
    connection.close();
    let received = tokio::spawn(async move { copy(&mut server, &mut sink()).await });
    within_a_minute(setup.instance.connections.flush()).await;
    assert_eq!(setup.instance.connections.memory(), 0);
    assert_eq!(received.await.unwrap().unwrap(), accepted);
}

#[tokio::test]
async fn a_flood_stays_in_the_socket() {
    let setup = Setup::new().await;
    let (connection, mut server) = setup.connect().await;
    let flood = vec![0; 1 << 20];
    while timeout(Duration::from_millis(50), server.write_all(&flood)).await.is_ok() {}
    assert!((0..100).all(|_| connection.is_ready(Direction::Read)));
    let input = read(&connection, usize::MAX).await.unwrap();
    assert!(input.len() as u64 <= setup.instance.connections.memory());
}

#[tokio::test]
async fn plain_text_is_never_returned_after_an_upgrade() {
    let setup = Setup::new().await;
    let (connection, mut server) = setup.connect().await;
    server.write_all(b"220 injected").await.unwrap();
    assert_eq!(read(&connection, 4).await.unwrap(), b"220 ");

    connection.start_tls(&TlsOptions::default());
    let (_, server) = tokio::join!(established(&connection), setup.tls.accept(server));
    let mut server = server.unwrap();
    server.write_all(b"secret").await.unwrap();
    assert_eq!(read(&connection, 99).await.unwrap(), b"secret");
    connection.start_tls(&TlsOptions::default());
    assert_eq!(connection.is_established().unwrap_err().kind, FailureKind::Tls);

    // This time the injected text is still in the socket when the handshake starts.
    let (connection, mut server) = setup.connect().await;
    server.write_all(b"injected").await.unwrap();
    connection.start_tls(&TlsOptions::default());
    assert_eq!(established(&connection).await.unwrap_err().kind, FailureKind::Tls);
}

#[tokio::test]
async fn the_guests_options_choose_the_name_the_authorities_and_the_identity() {
    let setup = Setup::new().await;
    let trusting =
        |pem: String| TlsOptions { certificate_authorities: Some(pem), ..TlsOptions::default() };
    let options = TlsOptions { identity: Some(setup.pem.clone()), ..trusting(setup.pem.clone()) };
    let (_, server) = setup.connect_tls(options).await.unwrap();
    assert!(server.get_ref().1.peer_certificates().is_some());

    let renamed = TlsOptions { server_name: Some("example.com".into()), ..TlsOptions::default() };
    for (options, kind, advice) in [
        (renamed, FailureKind::Certificate, "always verifies"),
        (trusting(Setup::new().await.pem), FailureKind::Certificate, "host.http.ca_file"),
        (trusting("text".into()), FailureKind::Tls, "valid PEM"),
        (trusting(setup.pem.repeat(2_000)), FailureKind::Tls, "512KiB"),
    ] {
        let failure = setup.connect_tls(options).await.err().unwrap();
        assert!(failure.kind == kind && failure.message.contains(advice), "{failure:?}");
    }
}

#[derive(Debug)]
struct LocalStore;

impl StoreServers for LocalStore {
    fn list(&self) -> BoxFuture<'_, Result<Vec<(String, u16)>, TextError>> {
        Box::pin(async { Ok(vec![("localhost".to_owned(), 5432)]) })
    }
}

#[tokio::test]
async fn a_denied_connection_says_what_to_change() {
    let settings = NetworkSettings {
        admin_addresses: vec!["127.0.0.1:9180".parse().unwrap()],
        store_servers: Some(Arc::new(LocalStore)),
        ..NetworkSettings::default()
    };
    let network = Network::new(settings, |name| {
        (name == "https_proxy").then(|| "http://user:password@10.0.0.9:3128".to_owned())
    });
    let reserved = ["localhost:9180", "127.0.0.2:5432", "10.0.0.9:3128", "169.254.169.254:80"];
    let mut rules = reserved.map(private).to_vec();
    rules.extend(["localhost:1", "*:2"].map(|text| TcpRule::parse(text).unwrap()));
    let instance = Instance::new(&network, &HttpClients::default(), rules);

    for (host, port, advice) in [
        ("example.com", 25, r#"add `{ host = "example.com:25" }` to `grants.tcp`"#),
        ("::1", 2, r#"add `{ host = "[::1]:2", private = true }`"#),
        ("localhost", 1, "add `private = true`"),
        ("127.1", 2, "invalid host"),
        ("redis://user:password@db", 2, "the connection to port 2 has an invalid host"),
        ("localhost", 9180, "admin address"),
        ("127.0.0.2", 5432, "host.store"),
        ("10.0.0.9", 3128, "proxy"),
        ("169.254.169.254", 80, "metadata"),
    ] {
        let Failure { kind, message } = instance.connect(host, port).await.err().unwrap();
        assert!(kind == FailureKind::Denied && message.contains(advice), "{message}");
    }
}
