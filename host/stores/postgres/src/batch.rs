//! Combines the requests that arrive during a statement into the next one.

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};

use crate::database::{Database, Result};

/// The maximum number of requests in one statement. Further callers wait.
const MAX_BATCH: usize = 1_000;
const MAX_QUEUED: usize = 16 * MAX_BATCH;

type Request<I, O> = (I, oneshot::Sender<Result<O>>);

/// A queue of requests with inputs `I` and outputs `O`. Its task ends when it is dropped.
pub(crate) struct Batcher<I, O> {
    queue: mpsc::Sender<Request<I, O>>,
    database: Arc<Database>,
}

impl<I: Send + 'static, O: Send + 'static> Batcher<I, O> {
    /// `run` returns one output for each input, in the same order.
    pub(crate) fn spawn<F>(
        database: &Arc<Database>,
        run: impl Fn(Arc<Database>, Vec<I>) -> F + Send + 'static,
    ) -> Self
    where
        F: Future<Output = Result<Vec<O>>> + Send,
    {
        let (queue, mut receiver) = mpsc::channel::<Request<I, O>>(MAX_QUEUED);
        let for_task = database.clone();
        tokio::spawn(async move {
            let mut requests = Vec::new();
            while receiver.recv_many(&mut requests, 1).await > 0 {
                // The other messages of the same receive are probably about to ask.
                tokio::task::yield_now().await;
                while requests.len() < MAX_BATCH
                    && let Ok(request) = receiver.try_recv()
                {
                    requests.push(request);
                }

                let (inputs, replies): (Vec<_>, Vec<_>) = requests.drain(..).unzip();
                answer(replies, run(for_task.clone(), inputs).await);
            }
        });
        Self { queue, database: database.clone() }
    }

    /// A cancelled request still runs.
    pub(crate) async fn request(&self, input: I) -> Result<O> {
        let stopping = || self.database.failure("the host is stopping");
        let (reply, response) = oneshot::channel();
        self.queue.send((input, reply)).await.map_err(|_| stopping())?;
        response.await.map_err(|_| stopping())?
    }

    /// Doesn't wait for the result. Drops the request if the queue is full.
    pub(crate) fn try_send(&self, input: I) {
        let _ = self.queue.try_send((input, oneshot::channel().0));
    }
}

fn answer<O>(replies: Vec<oneshot::Sender<Result<O>>>, outputs: Result<Vec<O>>) {
    match outputs {
        Ok(outputs) => {
            for (reply, output) in replies.into_iter().zip(outputs) {
                let _ = reply.send(Ok(output));
            }
        }
        Err(error) => {
            for reply in replies {
                let _ = reply.send(Err(error.clone()));
            }
        }
    }
}
