//! Signs requests with keys that can change while the client runs.

use std::net::SocketAddr;

use parking_lot::RwLock;
use rocketmq_client_rust::{AclClientRPCHook, SessionCredentials};
use rocketmq_error::SharedError;
use rocketmq_protocol::RemotingCommand;
use rocketmq_transport::api::RPCHook;

use crate::Access;

pub(crate) struct Signer(RwLock<AclClientRPCHook>);

impl Signer {
    pub(crate) fn new(access: &Access) -> Self {
        Self(RwLock::new(signing_hook(access)))
    }

    pub(crate) fn set_access(&self, access: &Access) {
        *self.0.write() = signing_hook(access);
    }
}

impl RPCHook for Signer {
    fn do_before_request(
        &self,
        address: SocketAddr,
        request: &mut RemotingCommand,
    ) -> Result<(), SharedError> {
        self.0.read().do_before_request(address, request)
    }

    fn do_after_response(
        &self,
        _address: SocketAddr,
        _request: &RemotingCommand,
        _response: &mut RemotingCommand,
    ) -> Result<(), SharedError> {
        Ok(())
    }
}

/// Creates the hook that signs requests. Trims the keys, because an environment variable that was
/// filled from a file often ends with a line break.
fn signing_hook(access: &Access) -> AclClientRPCHook {
    let trim = |text: &str| text.trim_end_matches(['\r', '\n']).to_owned();
    AclClientRPCHook::new(SessionCredentials::with_keys(trim(&access.key), trim(&access.secret)))
}
