//! Gives a handler's database drivers their connections. `pumphouse_session` does the work.

use pumphouse_session::{Autocommit, Connection, Request, Session};
use wasmtime::component::HasSelf;

use super::sql::{to_guest_error, to_guest_status};
use super::{Capability, Versions};
use crate::guest::Guest;
use bindings::pumphouse::sql::session as wit;

#[allow(missing_docs, unreachable_pub, reason = "generated")]
mod bindings {
    wasmtime::component::bindgen!({
        path: ["../../../wit", "../../../wit/internal/sql.wit"],
        interfaces: "import pumphouse:sql/session@1.0.0;",
        imports: { "pumphouse:sql/session.run": async | trappable, default: trappable },
        with: { "pumphouse:handler/sql": crate::guest::bindings::pumphouse::handler::sql },
    });
}

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:sql/session"],
    versions: Versions::Release("1.0.0"),
    grant: Some("database"),
    link: |linker| wit::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

impl wit::Host for Guest {
    async fn run(
        &mut self,
        connection: wit::Connection,
        text: String,
        parameters: Vec<wit::Parameter>,
        is_script: bool,
    ) -> wasmtime::Result<wit::Reply> {
        let wit::Connection { id, server, database, options, settings, autocommit } = connection;
        let autocommit = match autocommit {
            wit::Autocommit::ByDefault => Autocommit::ByDefault,
            wit::Autocommit::Requested => Autocommit::Requested,
            wit::Autocommit::Off => Autocommit::Off,
        };
        let mut connection = Connection { id, server, database, options, settings, autocommit };

        let parameters = self.take_parameters(&text, parameters);
        let request = Request { text: &text, parameters, is_script };
        let results = match self.transaction() {
            Ok(server) => self.session().run(&server, &mut connection, request).await,
            Err(error) => Err(error),
        };
        if self.sql.as_ref().is_some_and(|session| session.has_own_commit()) {
            self.log.report_own_commit();
        }

        let (results, error) = match results {
            Ok(results) => (results.into_iter().map(|it| self.give_result(it)).collect(), None),
            Err(error) => (Vec::new(), Some(to_guest_error(*error))),
        };
        Ok(wit::Reply { results, error, settings: connection.settings })
    }

    fn status(&mut self, id: u32) -> wasmtime::Result<wit::TransactionStatus> {
        Ok(to_guest_status(self.session().status(id)))
    }
}

impl Guest {
    fn session(&mut self) -> &mut Session {
        let addresses = &self.log.services.sql_addresses;
        self.sql.get_or_insert_with(|| Box::new(Session::new(addresses.clone())))
    }

    /// Lets the session check the transactions that the handler has left open.
    pub(crate) async fn check_sql_before_ack(&mut self) {
        if self.sql.as_ref().is_some_and(|session| session.has_open_transaction())
            && let (Ok(server), Some(session)) = (self.transaction(), &mut self.sql)
        {
            Box::pin(session.check_ack(&server)).await;
        }
    }
}
