//! Lets the settlements that wait for the database share a transaction, and so one sync.

use std::sync::Arc;

use futures_util::future::{Either, select};
use parking_lot::Mutex;
use pumphouse_contract::ports::Action;
use pumphouse_contract::store::StoreError;
use pumphouse_store::backlogs::{BacklogSettlement, TenantQueue};
use rusqlite::{Connection, Result};
use tokio::sync::oneshot;

use super::queue::Queue;
use crate::error::failure;
use crate::lazy::LazyDatabase;

struct Request {
    queue: TenantQueue,
    settlements: Vec<BacklogSettlement>,
    reply: oneshot::Sender<Vec<bool>>,
}

/// Has at most one request for each waiting caller.
#[derive(Default)]
pub(in crate::tenants) struct SettleQueue(Arc<Mutex<Vec<Request>>>);

impl SettleQueue {
    /// Each caller waits for the database, and the first that gets it writes the requests of all.
    pub(super) async fn settle(
        &self,
        database: &LazyDatabase,
        queue: TenantQueue,
        settlements: Vec<BacklogSettlement>,
    ) -> Result<Vec<bool>, StoreError> {
        let (reply, answer) = oneshot::channel();
        self.enqueue(Request { queue, settlements, reply });

        let waiting = self.0.clone();
        let write = database.run(move |sql| {
            let requests = std::mem::take(&mut *waiting.lock());
            write(sql, requests)
        });
        let answer = match select(answer, write).await {
            Either::Left((Ok(results), _)) => return Ok(results),
            Either::Left((Err(_), write)) => write.await.map(|()| None)?,
            Either::Right((written, answer)) => written.map(|()| answer)?.await.ok(),
        };
        answer.ok_or_else(|| failure(&database.path, "a shared transaction failed".to_owned()))
    }

    fn enqueue(&self, request: Request) {
        let mut waiting = self.0.lock();
        waiting.retain(|other| !other.reply.is_closed());
        waiting.push(request);
    }
}

fn write(sql: &mut Connection, requests: Vec<Request>) -> Result<()> {
    let transaction = sql.transaction()?;
    let results = requests.iter().map(|request| settle(&transaction, request));
    let results = results.collect::<Result<Vec<_>>>()?;
    transaction.commit()?;

    for (request, results) in requests.into_iter().zip(results) {
        let _ = request.reply.send(results);
    }
    Ok(())
}

fn settle(sql: &Connection, Request { queue, settlements, .. }: &Request) -> Result<Vec<bool>> {
    let Some(mut queue) = Queue::find(sql, queue)? else {
        return Ok(settlements.iter().map(|it| it.action == Action::Remove).collect());
    };
    let results = settlements.iter().map(|it| queue.settle(sql, *it)).collect::<Result<_>>()?;
    queue.save(sql).map(|()| results)
}
