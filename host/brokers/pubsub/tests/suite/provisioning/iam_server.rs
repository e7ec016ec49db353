//! A fake server for IAM policies and Resource Manager, whose answers a test sets in `Script`. It
//! forwards all other calls to the Pub/Sub emulator.
//!
//! The calls for policies use gRPC over HTTP/2, and those for topics and subscriptions use
//! HTTP/1.1. The server tells them apart by their first bytes: an HTTP/2 connection starts with
//! `PRI`.

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::future::ready;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use googleapis_tonic_google_cloud_resourcemanager_v3::google::cloud::resourcemanager::v3::{
    GetProjectRequest, Project,
};
use googleapis_tonic_google_iam_v1::google::iam::v1::{
    GetIamPolicyRequest, Policy, SetIamPolicyRequest,
};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::transport::server::Server;
use tonic::{Code, Status};

use crate::unary::unary;

pub(crate) const NUMBER: &str = "415104041262";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Call {
    Project,
    Get,
    Set,
}

/// The role that a call is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    Publisher,
    Subscriber,
}

#[derive(Default)]
pub(crate) struct Script {
    /// Errors to return.
    pub(crate) codes: HashMap<(Call, Role), Code>,
    pub(crate) policies: BTreeMap<String, Policy>,
    /// How many of the next writes fail, as if someone else had changed the policy first.
    pub(crate) races: u32,
    /// The name that `GetProject` returns. By default, `projects/` and the project's number.
    pub(crate) project: Option<String>,
    pub(crate) calls: Vec<(Call, String)>,
    versions: u64,
}

impl Script {
    pub(crate) fn count(&self, call: Call) -> usize {
        self.calls.iter().filter(|(other, _)| *other == call).count()
    }

    fn begin(&mut self, call: Call, role: Role, resource: &str) -> Result<(), Status> {
        self.calls.push((call, resource.to_owned()));
        match self.codes.get(&(call, role)) {
            None | Some(Code::Ok) => Ok(()),
            Some(code) => Err(Status::new(*code, "as scripted")),
        }
    }

    /// Answers `GetProject`. The request names no role, but the host asks once for each role, the
    /// publisher first.
    fn project(&mut self, request: &GetProjectRequest) -> Result<Project, Status> {
        let role = if self.count(Call::Project) == 0 { Role::Publisher } else { Role::Subscriber };
        self.begin(Call::Project, role, &request.name)?;
        let name = self.project.clone().unwrap_or_else(|| format!("projects/{NUMBER}"));
        Ok(Project { name, ..Project::default() })
    }

    fn get(&mut self, request: &GetIamPolicyRequest) -> Result<Policy, Status> {
        self.begin(Call::Get, role_for(&request.resource), &request.resource)?;
        Ok(self.policies.entry(request.resource.clone()).or_default().clone())
    }

    fn set(&mut self, request: SetIamPolicyRequest) -> Result<Policy, Status> {
        self.begin(Call::Set, role_for(&request.resource), &request.resource)?;
        self.versions += 1;
        let etag = self.versions.to_string().into_bytes().into();
        let stored = self.policies.entry(request.resource).or_default();
        if self.races > 0 {
            self.races -= 1;
            stored.etag = etag;
        }
        let mut policy = request.policy.unwrap_or_default();
        if policy.etag != stored.etag {
            return Err(Status::aborted("someone else wrote it"));
        }
        policy.etag = self.versions.to_string().into_bytes().into();
        *stored = policy.clone();
        Ok(policy)
    }
}

fn role_for(resource: &str) -> Role {
    if resource.contains("/topics/") { Role::Publisher } else { Role::Subscriber }
}

/// Stops when it is dropped.
pub(crate) struct IamServer {
    pub(crate) endpoint: String,
    pub(crate) script: Arc<Mutex<Script>>,
    _tasks: JoinSet<()>,
}

impl IamServer {
    pub(crate) async fn start(emulator: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let endpoint = format!("http://{}", listener.local_addr().expect("an address"));
        let script = Arc::new(Mutex::new(Script::default()));
        let (calls, accepted) = mpsc::channel(16);
        let upstream = emulator.trim_start_matches("http://").to_owned();
        let mut tasks = JoinSet::new();
        tasks.spawn(accept(listener, upstream, calls));
        tasks.spawn(serve(Policies(Arc::clone(&script)), accepted));
        Self { endpoint, script, _tasks: tasks }
    }

    pub(crate) fn script(&self) -> std::sync::MutexGuard<'_, Script> {
        self.script.lock().expect("not poisoned")
    }
}

async fn accept(listener: TcpListener, upstream: String, calls: mpsc::Sender<TcpStream>) {
    let mut connections = JoinSet::new();
    while let Ok((mut stream, _)) = listener.accept().await {
        let (upstream, calls) = (upstream.clone(), calls.clone());
        connections.spawn(async move {
            let mut first = [0; 3];
            if stream.peek(&mut first).await.is_ok() && &first == b"PRI" {
                let _ = calls.send(stream).await;
            } else if let Ok(mut emulator) = TcpStream::connect(&upstream).await {
                let _ = copy_bidirectional(&mut stream, &mut emulator).await;
            }
        });
    }
}

async fn serve(policies: Policies, accepted: mpsc::Receiver<TcpStream>) {
    let streams = futures_util::stream::unfold(accepted, |mut accepted| async {
        accepted.recv().await.map(|stream| (Ok::<_, std::io::Error>(stream), accepted))
    });
    Server::builder().serve_with_incoming(policies, streams).await.expect("a server");
}

#[derive(Clone)]
struct Policies(Arc<Mutex<Script>>);

impl Service<http::Request<Body>> for Policies {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let script = Arc::clone(&self.0);
        Box::pin(async move {
            let script = || script.lock().expect("not poisoned");
            Ok(match request.uri().path() {
                "/google.cloud.resourcemanager.v3.Projects/GetProject" => {
                    unary(request, |request| ready(script().project(&request))).await
                }
                "/google.iam.v1.IAMPolicy/GetIamPolicy" => {
                    unary(request, |request| ready(script().get(&request))).await
                }
                "/google.iam.v1.IAMPolicy/SetIamPolicy" => {
                    unary(request, |request| ready(script().set(request))).await
                }
                other => Status::unimplemented(other).into_http(),
            })
        })
    }
}
