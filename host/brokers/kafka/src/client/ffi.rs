//! Calls the functions of librdkafka that the crate `rdkafka` doesn't wrap, or whose wrappers can
//! panic.

#![expect(unsafe_code, reason = "calls a C library")]

use std::collections::BTreeMap;
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::time::Duration;
use std::{ptr, slice};

use pumphouse_broker_common::{ErrorKind, saturating_i32};
use rdkafka::bindings::rd_kafka_AclOperation_t::{
    RD_KAFKA_ACL_OPERATION_READ, RD_KAFKA_ACL_OPERATION_WRITE,
};
use rdkafka::client::{NativeClient, OAuthToken};
use rdkafka::message::BorrowedMessage;
use rdkafka::types::RDKafkaRespErr::{RD_KAFKA_RESP_ERR__NOENT, RD_KAFKA_RESP_ERR_NO_ERROR};
use rdkafka::types::{
    RDKafkaAdminOp, RDKafkaAdminOptions, RDKafkaEvent, RDKafkaQueue, RDKafkaResourceType,
    RDKafkaRespErr,
};
use rdkafka::{TopicPartitionList, bindings};

use super::error::{Code, Error, from_code};
use crate::metadata::{Commit, TopicId};

/// The highest request timeout that librdkafka allows.
const MAX_REQUEST_TIMEOUT_MS: i32 = 3_600_000;

/// Frees a value of librdkafka when it's dropped.
struct Owned<T>(*mut T, unsafe extern "C" fn(*mut T));

impl<T> Drop for Owned<T> {
    fn drop(&mut self) {
        if !self.0.is_null() {
            // SAFETY: each `Owned` is made from a new value and the function that frees it.
            unsafe { self.1(self.0) };
        }
    }
}

/// # Safety
/// `data` is null, or points to `length` values that don't change during `'a`.
unsafe fn to_slice<'a, T>(data: *const T, length: usize) -> Option<&'a [T]> {
    // SAFETY: the caller promises it.
    (!data.is_null()).then(|| unsafe { slice::from_raw_parts(data, length) })
}

fn check(code: RDKafkaRespErr) -> Result<(), Error> {
    if code == RD_KAFKA_RESP_ERR_NO_ERROR { Ok(()) } else { Err(from_code(code)) }
}

fn to_c_string(text: &str) -> Result<CString, Error> {
    CString::new(text).map_err(|_| Error::new(ErrorKind::Refused, "a text contains a zero byte"))
}

/// The names and values of a record's headers, with `None` for a null value. The whole result is
/// `None` if the headers are damaged.
///
/// The crate `rdkafka` would hide the damage, and it panics on a name that isn't UTF-8. Any sender
/// could then stop the subscription.
pub(crate) fn headers(record: &BorrowedMessage<'_>) -> Option<Vec<(String, Option<Vec<u8>>)>> {
    let mut list = ptr::null_mut();
    // SAFETY: the record is alive, and owns the list.
    match unsafe { bindings::rd_kafka_message_headers(record.ptr(), &raw mut list) } {
        RD_KAFKA_RESP_ERR_NO_ERROR => {}
        RD_KAFKA_RESP_ERR__NOENT => return Some(Vec::new()),
        _ => return None,
    }

    let read = |index| {
        let (mut name, mut value, mut length) = (ptr::null(), ptr::null::<c_void>(), 0);
        // SAFETY: after a success, `name` ends with a zero, and `value` is null or has `length`
        // bytes. Both live as long as the record.
        unsafe {
            let code = bindings::rd_kafka_header_get_all(
                list,
                index,
                &raw mut name,
                &raw mut value,
                &raw mut length,
            );
            (code == RD_KAFKA_RESP_ERR_NO_ERROR).then(|| {
                let name = CStr::from_ptr(name).to_string_lossy().into_owned();
                (name, to_slice(value.cast::<u8>(), length).map(<[u8]>::to_vec))
            })
        }
    };
    Some((0..).map_while(read).collect())
}

/// Wakes the client's threads, so that they fetch resumed partitions immediately. A thread that has
/// nothing to fetch otherwise checks only once a second.
pub(super) fn wake_fetchers(client: &NativeClient) {
    unsafe extern "C" {
        /// `build.rs` adds it to librdkafka.
        fn pumphouse_wake_fetchers(client: *mut c_void);
    }
    // SAFETY: the client is alive, and this thread holds none of its locks.
    unsafe { pumphouse_wake_fetchers(client.ptr().cast()) };
}

/// Whether all servers that the client is connected to advertise the group protocol `consumer`, in
/// the version that librdkafka speaks. `None` without a connection.
pub(super) fn has_consumer_protocol(client: &NativeClient) -> Option<bool> {
    unsafe extern "C" {
        /// `build.rs` adds it to librdkafka. Returns 1, 0, or -1 without a connection.
        fn pumphouse_has_consumer_protocol(client: *mut c_void) -> c_int;
    }
    // SAFETY: the client is alive, and this thread holds none of its locks.
    let answer = unsafe { pumphouse_has_consumer_protocol(client.ptr().cast()) };
    (answer >= 0).then_some(answer > 0)
}

/// Gives the client an OAuth token to sign in with. Most clients ask for one through a callback,
/// but the admin client of the crate `rdkafka` never does.
pub(super) fn set_token(client: &NativeClient, token: &OAuthToken) -> Result<(), Error> {
    let (value, principal) = (to_c_string(&token.token)?, to_c_string(&token.principal_name)?);
    let mut problem: [c_char; 256] = [0; 256];

    // SAFETY: the texts end with a zero and are copied. `problem` has the given length.
    let code = unsafe {
        bindings::rd_kafka_oauthbearer_set_token(
            client.ptr(),
            value.as_ptr(),
            token.lifetime_ms,
            principal.as_ptr(),
            ptr::null_mut(),
            0,
            problem.as_mut_ptr(),
            problem.len(),
        )
    };
    check(code).map_err(|_| Error::new(ErrorKind::Denied, "the token has invalid characters"))
}

/// Whether the group has accepted this consumer as a member. We must ask, because with the group
/// protocol `consumer`, a member that gets no partition gets no callback either.
pub(crate) fn has_joined(client: &NativeClient) -> bool {
    // SAFETY: the client is alive, and the metadata is only read if there is some.
    unsafe {
        let metadata = Owned(
            bindings::rd_kafka_consumer_group_metadata(client.ptr()),
            bindings::rd_kafka_consumer_group_metadata_destroy,
        );
        !metadata.0.is_null()
            && bindings::rd_kafka_consumer_group_metadata_generation_id(metadata.0) > 0
    }
}

/// How many records, errors and log lines wait for a consumer's poll.
pub(super) fn queue_length(client: &NativeClient) -> usize {
    // SAFETY: the client outlives the queue, which is only read if there is one.
    unsafe {
        let queue = Owned(
            bindings::rd_kafka_queue_get_consumer(client.ptr()),
            bindings::rd_kafka_queue_destroy,
        );
        if queue.0.is_null() { 0 } else { bindings::rd_kafka_queue_length(queue.0) }
    }
}

/// Returns each group's commits for these partitions of one topic, by partition number. Asks about
/// all groups concurrently. Blocks.
///
/// The crate `rdkafka` can only ask about a consumer's own group. `client` must be a consumer with
/// a group. After a timeout, drop that client to end its pending requests.
pub(super) fn commits(
    client: &NativeClient,
    groups: &[String],
    partitions: &TopicPartitionList,
    timeout: Duration,
) -> Result<Vec<BTreeMap<i32, Commit>>, Error> {
    let operation = RDKafkaAdminOp::RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS;
    let options = options_with_max_timeout(client, operation)?;
    let ask = |group: &String| {
        let group = to_c_string(group)?;
        // SAFETY: the client outlives the queue, and each call copies its arguments. If the answer
        // comes after the queue is destroyed, the library drops it.
        unsafe {
            let queue =
                Owned(bindings::rd_kafka_queue_new(client.ptr()), bindings::rd_kafka_queue_destroy);
            let mut request = Owned(
                bindings::rd_kafka_ListConsumerGroupOffsets_new(group.as_ptr(), partitions.ptr()),
                bindings::rd_kafka_ListConsumerGroupOffsets_destroy,
            );
            bindings::rd_kafka_ListConsumerGroupOffsets(
                client.ptr(),
                &raw mut request.0,
                1,
                options.0,
                queue.0,
            );
            Ok(queue)
        }
    };
    let queues = groups.iter().map(ask).collect::<Result<Vec<_>, Error>>()?;

    // SAFETY: each queue only gets the answer to its request.
    queues.iter().map(|queue| unsafe { read_commits(wait_for_answer(queue, timeout)?.0) }).collect()
}

/// Returns the client id of each member of a group. Blocks. `client` must meet the same conditions
/// as for [`commits`].
///
/// The crate `rdkafka` has a similar request, but that one doesn't know groups that use Kafka's
/// newer group protocol, `consumer`.
pub(super) fn members(
    client: &NativeClient,
    group: &str,
    timeout: Duration,
) -> Result<Vec<String>, Error> {
    let operation = RDKafkaAdminOp::RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS;
    let (name, options) = (to_c_string(group)?, options_with_max_timeout(client, operation)?);

    // SAFETY: the client outlives the queue, and the call copies its arguments. The event is the
    // answer to our request, and owns everything that is read from it. Its texts end with a zero.
    unsafe {
        let queue =
            Owned(bindings::rd_kafka_queue_new(client.ptr()), bindings::rd_kafka_queue_destroy);
        let mut names = [name.as_ptr()];
        bindings::rd_kafka_DescribeConsumerGroups(
            client.ptr(),
            names.as_mut_ptr(),
            1,
            options.0,
            queue.0,
        );

        let (event, mut length) = (wait_for_answer(&queue, timeout)?, 0);
        let result = bindings::rd_kafka_event_DescribeConsumerGroups_result(event.0);
        let groups =
            bindings::rd_kafka_DescribeConsumerGroups_result_groups(result, &raw mut length);
        let group = to_slice(groups, length).and_then(<[_]>::first);
        let group = *group.ok_or_else(|| from_code(Code::GroupIdNotFound))?;
        check(bindings::rd_kafka_error_code(bindings::rd_kafka_ConsumerGroupDescription_error(
            group,
        )))?;

        let read = |index| {
            let member = bindings::rd_kafka_ConsumerGroupDescription_member(group, index);
            let id = bindings::rd_kafka_MemberDescription_client_id(member);
            if id.is_null() {
                String::new()
            } else {
                CStr::from_ptr(id).to_string_lossy().into_owned()
            }
        };
        Ok((0..bindings::rd_kafka_ConsumerGroupDescription_member_count(group)).map(read).collect())
    }
}

/// Creates the options for a request to a group's coordinator, with the longest possible timeout.
///
/// If such a request times out and librdkafka 2.16 finds the coordinator afterwards, it uses freed
/// memory and aborts the process. So the request must not time out inside the library, even if the
/// host is frozen for minutes. Callers apply their own, shorter timeout in `wait_for_answer`.
fn options_with_max_timeout(
    client: &NativeClient,
    operation: RDKafkaAdminOp,
) -> Result<Owned<RDKafkaAdminOptions>, Error> {
    let mut problem: [c_char; 256] = [0; 256];

    // SAFETY: a valid operation always gets options. `problem` has the given length.
    unsafe {
        let options = Owned(
            bindings::rd_kafka_AdminOptions_new(client.ptr(), operation),
            bindings::rd_kafka_AdminOptions_destroy,
        );
        check(bindings::rd_kafka_AdminOptions_set_request_timeout(
            options.0,
            MAX_REQUEST_TIMEOUT_MS,
            problem.as_mut_ptr(),
            problem.len(),
        ))?;
        Ok(options)
    }
}

/// Returns the queue's next event, unless it's an error.
fn wait_for_answer(
    queue: &Owned<RDKafkaQueue>,
    timeout: Duration,
) -> Result<Owned<RDKafkaEvent>, Error> {
    // SAFETY: the queue is alive, and the event is only read if there is one.
    unsafe {
        let event = bindings::rd_kafka_queue_poll(queue.0, saturating_i32(timeout.as_millis()));
        let event = Owned(event, bindings::rd_kafka_event_destroy);
        if event.0.is_null() {
            return Err(Error::timed_out(timeout));
        }
        check(bindings::rd_kafka_event_error(event.0)).map(|()| event)
    }
}

pub(crate) struct TopicDescription {
    /// Part of the random id that Kafka gives each new topic. Always 0 before Kafka 2.8.
    pub(crate) id: TopicId,
    /// Both are `None` if the server doesn't report permissions.
    pub(crate) may_read: Option<bool>,
    pub(crate) may_write: Option<bool>,
}

/// Asks for a topic's id, and whether we may read and write it. Blocks.
pub(super) fn describe_topic(
    client: &NativeClient,
    topic: &str,
    timeout: Duration,
) -> Result<TopicDescription, Error> {
    let name = to_c_string(topic)?;

    // SAFETY: the client outlives the queue, and each call copies its arguments. The event is the
    // answer to our request, and owns everything that is read from it.
    unsafe {
        let queue =
            Owned(bindings::rd_kafka_queue_new(client.ptr()), bindings::rd_kafka_queue_destroy);
        let topics = Owned(
            bindings::rd_kafka_TopicCollection_of_topic_names([name.as_ptr()].as_mut_ptr(), 1),
            bindings::rd_kafka_TopicCollection_destroy,
        );
        let operation = RDKafkaAdminOp::RD_KAFKA_ADMIN_OP_DESCRIBETOPICS;
        let options = Owned(
            bindings::rd_kafka_AdminOptions_new(client.ptr(), operation),
            bindings::rd_kafka_AdminOptions_destroy,
        );
        let error = Owned(
            bindings::rd_kafka_AdminOptions_set_include_authorized_operations(options.0, 1),
            bindings::rd_kafka_error_destroy,
        );
        check(bindings::rd_kafka_error_code(error.0))?;
        bindings::rd_kafka_DescribeTopics(client.ptr(), topics.0, options.0, queue.0);

        let (event, mut length) = (wait_for_answer(&queue, timeout)?, 0);
        let result = bindings::rd_kafka_event_DescribeTopics_result(event.0);
        let topics = bindings::rd_kafka_DescribeTopics_result_topics(result, &raw mut length);
        let topic = to_slice(topics, length).and_then(<[_]>::first);
        let topic = *topic.ok_or_else(|| from_code(Code::UnknownTopic))?;

        check(bindings::rd_kafka_error_code(bindings::rd_kafka_TopicDescription_error(topic)))?;
        let id = bindings::rd_kafka_TopicDescription_topic_id(topic);
        let allowed =
            bindings::rd_kafka_TopicDescription_authorized_operations(topic, &raw mut length);
        let allowed = to_slice(allowed, length);
        Ok(TopicDescription {
            id: bindings::rd_kafka_Uuid_least_significant_bits(id) as TopicId,
            may_read: allowed.map(|it| it.contains(&RD_KAFKA_ACL_OPERATION_READ)),
            may_write: allowed.map(|it| it.contains(&RD_KAFKA_ACL_OPERATION_WRITE)),
        })
    }
}

/// The settings of a topic, a group or a server. Blocks.
///
/// We don't use the crate `rdkafka` for this. It would need a separate admin client, it doesn't
/// report that the server refused, and it fails on settings that were set for one group.
pub(super) fn config(
    client: &NativeClient,
    kind: RDKafkaResourceType,
    name: &str,
    timeout: Duration,
) -> Result<BTreeMap<String, String>, Error> {
    let name = to_c_string(name)?;

    // SAFETY: the client outlives the queue, and each call copies its arguments. The event is the
    // answer to our request, and owns everything that is read from it. Its texts end with a zero.
    unsafe {
        let queue =
            Owned(bindings::rd_kafka_queue_new(client.ptr()), bindings::rd_kafka_queue_destroy);
        let mut request = Owned(
            bindings::rd_kafka_ConfigResource_new(kind, name.as_ptr()),
            bindings::rd_kafka_ConfigResource_destroy,
        );
        if request.0.is_null() {
            return Err(Error::new(ErrorKind::Refused, "the name is empty"));
        }
        bindings::rd_kafka_DescribeConfigs(
            client.ptr(),
            &raw mut request.0,
            1,
            ptr::null(),
            queue.0,
        );

        let (event, mut length) = (wait_for_answer(&queue, timeout)?, 0);
        let result = bindings::rd_kafka_event_DescribeConfigs_result(event.0);
        let resources =
            bindings::rd_kafka_DescribeConfigs_result_resources(result, &raw mut length);
        let resource = to_slice(resources, length).and_then(<[_]>::first);
        let resource = *resource.ok_or_else(|| from_code(Code::BadMessage))?;
        check(bindings::rd_kafka_ConfigResource_error(resource))?;

        let text = |text: *const c_char| {
            (!text.is_null()).then(|| CStr::from_ptr(text).to_string_lossy().into_owned())
        };
        let entries = bindings::rd_kafka_ConfigResource_configs(resource, &raw mut length);
        let entries = to_slice(entries, length).unwrap_or_default().iter().filter_map(|entry| {
            let name = text(bindings::rd_kafka_ConfigEntry_name(*entry));
            name.zip(text(bindings::rd_kafka_ConfigEntry_value(*entry)))
        });
        Ok(entries.collect())
    }
}

/// # Safety
/// `event` is a successful answer to `ListConsumerGroupOffsets`.
unsafe fn read_commits(event: *mut RDKafkaEvent) -> Result<BTreeMap<i32, Commit>, Error> {
    let damaged = || from_code(Code::BadMessage);

    // SAFETY: the event owns everything that is read here, and each array has the given length.
    unsafe {
        let result = bindings::rd_kafka_event_ListConsumerGroupOffsets_result(event);
        let mut length = 0;
        let groups =
            bindings::rd_kafka_ListConsumerGroupOffsets_result_groups(result, &raw mut length);
        let group = *to_slice(groups, length).and_then(<[_]>::first).ok_or_else(damaged)?;

        // The code of a null error is "no error".
        check(bindings::rd_kafka_error_code(bindings::rd_kafka_group_result_error(group)))?;
        let list =
            bindings::rd_kafka_group_result_partitions(group).as_ref().ok_or_else(damaged)?;

        let mut commits = BTreeMap::new();
        for partition in to_slice(list.elems, list.cnt.try_into().unwrap_or(0)).unwrap_or_default()
        {
            check(partition.err)?;
            let metadata = to_slice(partition.metadata.cast::<u8>(), partition.metadata_size);
            let metadata = String::from_utf8_lossy(metadata.unwrap_or_default()).into_owned();
            if partition.offset >= 0 {
                commits.insert(partition.partition, Commit { offset: partition.offset, metadata });
            }
        }
        Ok(commits)
    }
}

#[cfg(test)]
mod tests {
    use pumphouse_test_brokers::Kafka;
    use pumphouse_test_support::{eventually_some, within_a_minute};
    use rdkafka::consumer::Consumer as _;
    use tokio::task::{block_in_place, spawn_blocking};
    use tokio::time::{Instant, sleep_until};

    use super::*;
    use crate::client::partition_list;
    use crate::client::tests::consumer_at;

    /// Tests `options_with_max_timeout`. A real host drops the client after four seconds, so its
    /// request stays pending this long only if the host is frozen.
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs Kafka"]
    async fn a_coordinator_that_appears_after_the_socket_timeout_causes_no_crash() {
        let server = Kafka::start().await.unwrap();
        let proxy = server.proxies().await.unwrap().remove(0);
        proxy.network().take_down().await;
        let consumer = consumer_at(proxy.address());
        let (groups, partitions) = (["a".to_owned()], partition_list("a", [0]));
        let ask = || {
            let (client, timeout) = (consumer.client().native_client(), Duration::from_secs(1));
            block_in_place(|| commits(client, &groups, &partitions, timeout))
        };

        let after_socket_timeout = Instant::now() + Duration::from_secs(11);
        ask().unwrap_err();
        sleep_until(after_socket_timeout).await;
        proxy.network().restore().await;
        eventually_some("an answer", async || ask().ok()).await;

        // Dropping the client doesn't wait for a request.
        proxy.network().take_down().await;
        ask().unwrap_err();
        within_a_minute(spawn_blocking(|| drop(consumer))).await.unwrap();
    }
}
