//! The gRPC service, written by hand because the generated code contains only clients.

use std::convert::Infallible;
use std::future::{Future, pending};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::stream::{BoxStream, StreamExt, once, unfold};
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{
    AcknowledgeRequest, GetSubscriptionRequest, ModifyAckDeadlineRequest, PullRequest,
    PullResponse, StreamingPullRequest, StreamingPullResponse, Subscription,
};
use tokio::sync::mpsc;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, StreamingService};
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;

use super::{Call, End, Script, Shared, status};
use crate::unary::unary;

/// A `ModifyAckDeadline` up to this many seconds counts as a release, and a longer one as a lease
/// extension. In these tests, extensions are always longer.
const MAX_DELAY_SECONDS: i32 = 30;

#[derive(Clone)]
pub(crate) struct Service(pub(crate) Arc<Shared>);

type ResponseFuture<T> = Pin<Box<dyn Future<Output = Result<T, Status>> + Send>>;

impl tonic::codegen::Service<http::Request<Body>> for Service {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let shared = self.0.clone();
        Box::pin(async move {
            let method = request.uri().path().rsplit('/').next().unwrap().to_owned();
            Ok(match method.as_str() {
                "Acknowledge" => unary(request, |request| acknowledge(&shared, request)).await,
                "ModifyAckDeadline" => unary(request, |request| modify(&shared, request)).await,
                "GetSubscription" => unary(request, |request| get(&shared, request)).await,
                "Pull" => unary(request, |request| pull(&shared, request)).await,
                "StreamingPull" => {
                    let codec =
                        ProstCodec::<StreamingPullResponse, StreamingPullRequest>::default();
                    Grpc::new(codec).streaming(Stream(shared), request).await
                }
                _ => Status::unimplemented(method).into_http(),
            })
        })
    }
}

fn run_script(script: Option<Script>, act: impl FnOnce()) -> Result<(), Status> {
    match script {
        None => act(),
        Some(Script::SucceedsButReturns(code)) => {
            act();
            return Err(status(code));
        }
        Some(Script::Fails(code)) => return Err(status(code)),
    }
    Ok(())
}

async fn hang_if_silent(shared: &Shared) {
    if shared.scripts().silent {
        pending::<()>().await;
    }
}

async fn acknowledge(shared: &Shared, request: AcknowledgeRequest) -> Result<(), Status> {
    hang_if_silent(shared).await;
    let script = shared.scripts().acknowledge.pop_front();
    run_script(script, || shared.model().acknowledge(&request.ack_ids))?;
    shared.changed.notify_waiters();
    Ok(())
}

async fn modify(shared: &Shared, request: ModifyAckDeadlineRequest) -> Result<(), Status> {
    hang_if_silent(shared).await;
    let script = shared.scripts().modify.pop_front();
    let seconds = request.ack_deadline_seconds;
    run_script(script, || {
        shared.model().modify(&request.ack_ids, seconds, seconds > MAX_DELAY_SECONDS)
    })?;
    shared.changed.notify_waiters();
    Ok(())
}

async fn get(shared: &Shared, request: GetSubscriptionRequest) -> Result<Subscription, Status> {
    hang_if_silent(shared).await;
    let mut scripts = shared.scripts();
    scripts.administrator_calls += 1;
    if scripts.is_quota_used_up {
        return Err(status(tonic::Code::ResourceExhausted));
    }
    Ok(Subscription { name: request.subscription, ..Subscription::default() })
}

async fn pull(shared: &Shared, request: PullRequest) -> Result<PullResponse, Status> {
    let max = request.max_messages.try_into().unwrap();
    loop {
        hang_if_silent(shared).await;
        let received_messages = shared.model().due(Duration::from_secs(10), max, false);
        if !received_messages.is_empty() {
            return Ok(PullResponse { received_messages });
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

struct Stream(Arc<Shared>);

type Pushes = BoxStream<'static, Result<StreamingPullResponse, Status>>;

impl StreamingService<StreamingPullRequest> for Stream {
    type Response = StreamingPullResponse;
    type ResponseStream = Pushes;
    type Future = ResponseFuture<Response<Pushes>>;

    fn call(&mut self, request: Request<Streaming<StreamingPullRequest>>) -> Self::Future {
        let shared = self.0.clone();
        Box::pin(async move {
            hang_if_silent(&shared).await;
            let script = shared.scripts().streams.pop_front();
            run_script(script, || {})?;
            let mut requests = request.into_inner();
            let first = requests.message().await?.ok_or_else(|| status(tonic::Code::Cancelled))?;
            let seconds = first.stream_ack_deadline_seconds;
            let max_messages = first.max_outstanding_messages.try_into().unwrap();
            let call = Call::Stream(first.client_id, seconds, first.max_outstanding_messages);
            shared.model().calls.push(call);
            let lease = Duration::from_secs(seconds.try_into().unwrap());
            let (pushes, mut pushed) = mpsc::channel(1);
            tokio::spawn(push(shared, lease, max_messages, pushes, requests));
            // Like the real service, send no response until there is a first message.
            let first = pushed.recv().await.ok_or_else(|| status(tonic::Code::Cancelled))??;
            let rest =
                unfold(pushed, |mut pushed| async { pushed.recv().await.map(|it| (it, pushed)) });
            Ok(Response::new(once(async { Ok(first) }).chain(rest).boxed()))
        })
    }
}

async fn push(
    shared: Arc<Shared>,
    lease: Duration,
    max_messages: usize,
    pushes: mpsc::Sender<Result<StreamingPullResponse, Status>>,
    // The stream ends when its requests end.
    mut requests: Streaming<StreamingPullRequest>,
) {
    let opened_in = shared.scripts().generation;
    loop {
        let ended =
            shared.scripts().ended.clone().filter(|(generation, _)| *generation > opened_in);
        if let Some((_, end)) = ended {
            if let End::With(code) = end {
                let _ = pushes.send(Err(status(code))).await;
            }
            return;
        }
        let silent = shared.scripts().silent;
        let room = if silent { 0 } else { shared.model().room(max_messages) };
        let due = shared.model().due(lease, room, true);
        if !due.is_empty() {
            let push = StreamingPullResponse { received_messages: due, ..Default::default() };
            if pushes.send(Ok(push)).await.is_err() {
                return;
            }
        }
        tokio::select! {
            () = shared.changed.notified() => {}
            () = tokio::time::sleep(Duration::from_millis(10)) => {}
            () = pushes.closed() => return,
            request = requests.message() => if !matches!(request, Ok(Some(_))) { return },
        }
    }
}
