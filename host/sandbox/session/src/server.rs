//! The call's one connection to the server.

use pumphouse_contract::ports::{Parameter, QueryResult, Queryable, Statement, TransactionStatus};

use crate::errors::{FAILED_TRANSACTION, Result, error};

const TEXT_OID: u32 = 25;

const EARLIER_FAILURE: &str = "an earlier statement of this call failed; to go on after an error, \
    put that statement between BEGIN and ROLLBACK, or set `grants.database.transactions = \"manual\"`";

#[derive(Clone, Copy)]
pub(crate) struct Server<'a>(pub(crate) &'a dyn Queryable);

impl Server<'_> {
    pub(crate) fn is_manual(self) -> bool {
        self.0.status() != TransactionStatus::PerCall
    }

    /// Only for manual transactions.
    pub(crate) fn is_idle(self) -> bool {
        self.0.status() == TransactionStatus::Idle
    }

    pub(crate) async fn query(self, text: &str, parameters: Vec<Parameter>) -> Result<QueryResult> {
        match self.0.query(Statement { text: text.to_owned(), parameters }).await {
            // The session sends nothing for a failed transaction. So the failed statement was
            // outside of one, and the server's text would name a transaction that nobody began.
            Err(cause) if cause.code == FAILED_TRANSACTION && !self.is_manual() => {
                Err(error(FAILED_TRANSACTION, EARLIER_FAILURE))
            }
            result => result,
        }
    }

    /// Only the end of a savepoint can make a transaction writable again. After an error, rolling
    /// back to an earlier savepoint does that.
    pub(crate) async fn query_read_only(
        self,
        text: &str,
        parameters: Vec<Parameter>,
    ) -> Result<QueryResult> {
        self.execute("SAVEPOINT pumphouse_read").await?;
        self.execute("SET TRANSACTION READ ONLY").await?;
        let result = self.query(text, parameters).await?;
        self.execute("RELEASE pumphouse_read").await?;
        Ok(result)
    }

    pub(crate) async fn execute(self, text: &str) -> Result<QueryResult> {
        self.query(text, Vec::new()).await
    }

    /// The first value of a result.
    pub(crate) async fn ask(
        self,
        text: &str,
        parameters: Vec<Parameter>,
    ) -> Result<Option<String>> {
        let rows = self.query(text, parameters).await?.rows;
        Ok(rows.into_iter().flatten().next().flatten())
    }
}

pub(crate) fn text_parameter(value: Option<&str>) -> Parameter {
    Parameter { type_oid: TEXT_OID, value: value.map(str::to_owned) }
}
