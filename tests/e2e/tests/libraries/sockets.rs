//! The servers for the projects named `sockets-…`.

use pumphouse_test_brokers::{Postgres, Redis, Service};

pub(crate) struct Servers {
    redis: Redis,
    mysql: Service,
    mongodb: Service,
    smtp: Service,
}

impl Servers {
    pub(crate) async fn start() -> Self {
        Self {
            redis: Redis::start().await.expect("Redis"),
            mysql: Service::start_mysql().await.expect("MySQL"),
            mongodb: Service::start_mongodb().await.expect("MongoDB"),
            smtp: Service::start_smtp().await.expect("an SMTP server"),
        }
    }

    pub(crate) fn certificate_authorities(&self) -> String {
        let services = [&self.redis.service, &self.mysql, &self.smtp];
        services.map(|it| it.certificate_authority().expect("a certificate")).concat()
    }

    /// The lines of the handler's configuration that name these servers and PostgreSQL, and let it
    /// open sockets to them.
    pub(crate) fn grants(&self, postgres: &Postgres, database_url: &str) -> String {
        let ports = [
            ("REDIS_PORT", self.redis.service.port()),
            ("REDIS_TLS_PORT", self.redis.tls_port()),
            ("MYSQL_PORT", self.mysql.port()),
            ("MONGODB_PORT", self.mongodb.port()),
            ("SMTP_PORT", self.smtp.port()),
        ];
        let settings = ports.map(|(name, port)| format!("grants.settings.{name} = '{port}'\n"));

        let hosts = ports.iter().map(|(_, port)| format!("localhost:{port}"));
        let hosts = hosts.chain([postgres.address()]);
        let rules = Vec::from_iter(hosts.map(|it| format!("{{ host = '{it}', private = true }}")));
        format!(
            "{}grants.settings.POSTGRES_URL = '{database_url}?sslmode=disable'\ngrants.tcp = [{}]\n",
            settings.concat(),
            rules.join(", ")
        )
    }

    /// Checks that the SMTP server has received a mail. For the other servers, the handler reads
    /// its data back itself, but it can't do that with a mail.
    pub(crate) fn expect_mail(&self) {
        let output = self.smtp.output().expect("the server's output");
        assert!(output.contains("END MESSAGE"), "no mail has arrived: {output}");
    }
}
