//! Combines the requests that arrive during a statement into the next one.

use tokio::sync::{mpsc, oneshot};

use crate::database::Result;

/// The maximum number of requests in one statement. Further callers wait.
const MAX_BATCH: usize = 1_000;
const MAX_QUEUED: usize = 16 * MAX_BATCH;

type Request<I, O> = (I, oneshot::Sender<Result<O>>);

/// A queue of requests with inputs `I` and outputs `O`. Its task ends when all clones are dropped.
pub(crate) struct Batcher<I, O>(mpsc::Sender<Request<I, O>>);

impl<I: Send + 'static, O: Send + 'static> Batcher<I, O> {
    /// `run` returns one output for each input, in the same order.
    pub(crate) fn spawn<F>(run: impl Fn(Vec<I>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = Result<Vec<O>>> + Send,
    {
        let (sender, mut receiver) = mpsc::channel::<Request<I, O>>(MAX_QUEUED);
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
                answer(replies, run(inputs).await);
            }
        });
        Self(sender)
    }

    /// Returns `None` if the async runtime is stopping. A cancelled request still runs.
    pub(crate) async fn request(&self, input: I) -> Option<Result<O>> {
        let (reply, response) = oneshot::channel();
        self.0.send((input, reply)).await.ok()?;
        response.await.ok()
    }

    /// Doesn't wait for the result. Drops the request if the queue is full.
    pub(crate) fn try_send(&self, input: I) {
        let _ = self.0.try_send((input, oneshot::channel().0));
    }
}

impl<I, O> Clone for Batcher<I, O> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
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
