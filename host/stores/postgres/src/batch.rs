//! Lets many concurrent requests share one SQL statement. The requests that arrive while a
//! statement runs are collected, and go into the next statement together.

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
    /// Starts the task that runs the batches. `run` must return one output for each input, in the
    /// same order.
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
                // A broker delivers several messages at a time. Yield, so that the tasks of the
                // other messages can add their requests to this batch.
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

    /// Queues a request, and waits for its result. Once queued, it runs even if the caller stops
    /// waiting.
    pub(crate) async fn request(&self, input: I) -> Result<O> {
        let stopping = || self.database.failure("the host is stopping");
        let (reply, response) = oneshot::channel();
        self.queue.send((input, reply)).await.map_err(|_| stopping())?;
        response.await.map_err(|_| stopping())?
    }

    /// Queues a request without waiting for its result. Drops the request if the queue is full.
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
