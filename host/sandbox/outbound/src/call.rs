//! The state that the HTTP requests of one handler call share: the deadline, limits, counters and
//! log.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::client::HttpClient;
use crate::log::RequestLog;
use crate::open_requests::OpenRequests;
use crate::receipt_handles::MessageRequests;
use crate::trace::CallTrace;
use crate::traffic::Traffic;

/// Maximum number of logged requests for each call, so that a guest can't fill the disk.
const MAX_LOGGED_REQUESTS: usize = 100;
/// Maximum number of requests that have started but have no response headers yet. A call may have
/// this many for each of its messages. Further requests wait.
const MAX_PENDING_REQUESTS: usize = 16;

pub(crate) struct Call {
    pub(crate) client: Arc<HttpClient>,
    pub(crate) requests: Arc<OpenRequests>,
    pub(crate) deadline: Instant,
    /// Limits the requests that have no response yet.
    pub(crate) pending_requests: Semaphore,
    pub(crate) traffic: Arc<Traffic>,
    pub(crate) trace: CallTrace,
    pub(crate) log: Arc<dyn RequestLog>,
    pub(crate) message_requests: Mutex<MessageRequests>,
    logged_requests: AtomicUsize,
    /// The explanation for the last request that wasn't allowed.
    last_refusal: Mutex<Option<String>>,
}

impl Call {
    pub(crate) fn new(
        client: Arc<HttpClient>,
        requests: Arc<OpenRequests>,
        trace: CallTrace,
        deadline: Instant,
        messages: usize,
        log: Arc<dyn RequestLog>,
    ) -> Self {
        Self {
            client,
            requests,
            deadline,
            pending_requests: Semaphore::new(MAX_PENDING_REQUESTS * messages),
            traffic: Arc::default(),
            trace,
            log,
            message_requests: Mutex::default(),
            logged_requests: AtomicUsize::new(0),
            last_refusal: Mutex::default(),
        }
    }

    pub(crate) fn may_log_request(&self) -> bool {
        self.logged_requests.fetch_add(1, Ordering::Relaxed) < MAX_LOGGED_REQUESTS
    }

    pub(crate) fn report_refusal(&self, explanation: String) {
        self.log.log_refusal(&explanation);
        if let Some(mock) = &self.client.mock {
            mock.report_refusal(&explanation);
        }
        *self.last_refusal.lock() = Some(explanation);
    }

    pub(crate) fn last_refusal(&self) -> Option<String> {
        self.last_refusal.lock().clone()
    }
}
