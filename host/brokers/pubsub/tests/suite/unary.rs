//! Serves unary gRPC calls with closures, because the generated code contains only clients.

use futures_util::TryFutureExt;
use futures_util::future::MapOk;
use prost::Message;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, UnaryService};
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

pub(crate) async fn unary<In, Out, F>(
    request: http::Request<Body>,
    handle: impl FnMut(In) -> F,
) -> http::Response<Body>
where
    In: Message + Default + 'static,
    Out: Message + 'static,
    F: Future<Output = Result<Out, Status>>,
{
    Grpc::new(ProstCodec::<Out, In>::default()).unary(Handler(handle), request).await
}

struct Handler<H>(H);

impl<In, Out, F, H> UnaryService<In> for Handler<H>
where
    H: FnMut(In) -> F,
    F: Future<Output = Result<Out, Status>>,
{
    type Response = Out;
    type Future = MapOk<F, fn(Out) -> Response<Out>>;

    fn call(&mut self, request: Request<In>) -> Self::Future {
        (self.0)(request.into_inner()).map_ok(Response::new as _)
    }
}
