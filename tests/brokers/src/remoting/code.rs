//! The codes of RocketMQ's requests and answers that tests need.

/// Sends one message.
pub const SEND_MESSAGE: i32 = 10;
/// Sends one message. Its fields have names of one letter.
pub const SEND_MESSAGE_V2: i32 = 310;
/// Sends several messages.
pub const SEND_BATCH_MESSAGE: i32 = 320;
/// Reads messages of a queue. The client manages the offset.
pub const PULL_MESSAGE: i32 = 11;
/// Receives messages with a lease.
pub const POP_MESSAGE: i32 = 200_050;
/// Acknowledges one message.
pub const ACK_MESSAGE: i32 = 200_051;
/// Changes the end of a lease.
pub const CHANGE_MESSAGE_INVISIBLETIME: i32 = 200_053;
/// Creates or changes a topic.
pub const UPDATE_AND_CREATE_TOPIC: i32 = 17;
/// Creates or changes a consumer group.
pub const UPDATE_AND_CREATE_SUBSCRIPTIONGROUP: i32 = 200;
/// Deletes a topic from a broker.
pub const DELETE_TOPIC_IN_BROKER: i32 = 215;
/// Reads the settings of a topic.
pub const GET_TOPIC_CONFIG: i32 = 351;
/// Reads the settings of a consumer group.
pub const GET_SUBSCRIPTIONGROUP_CONFIG: i32 = 352;
/// Registers the client and its subscriptions at the broker.
pub const HEART_BEAT: i32 = 34;
/// Unregisters the client from the broker.
pub const UNREGISTER_CLIENT: i32 = 35;
/// Asks the name server for the brokers and queues of a topic.
pub const GET_ROUTEINFO_BY_TOPIC: i32 = 105;
/// Asks the name server for all brokers.
pub const GET_BROKER_CLUSTER_INFO: i32 = 106;
/// Reads the offsets of a consumer group in all queues of some topics.
pub const GET_CONSUME_STATS: i32 = 208;
/// Stores the position of a consumer group.
pub const UPDATE_CONSUMER_OFFSET: i32 = 15;
/// Hands back a message that a push consumer couldn't handle.
pub const CONSUMER_SEND_MSG_BACK: i32 = 36;
/// Commits a transaction or rolls it back.
pub const END_TRANSACTION: i32 = 37;

/// Answer: success.
pub const SUCCESS: i32 = 0;
/// Answer: the server has an internal error.
pub const SYSTEM_ERROR: i32 = 1;
/// Answer: the server is overloaded.
pub const SYSTEM_BUSY: i32 = 2;
/// Answer: the server doesn't know this request.
pub const REQUEST_CODE_NOT_SUPPORTED: i32 = 3;
/// Answer: the message was accepted, but wasn't on disk in time.
pub const FLUSH_DISK_TIMEOUT: i32 = 10;
/// Answer: the message is too large or has invalid properties.
pub const MESSAGE_ILLEGAL: i32 = 13;
/// Answer: the broker is temporarily unavailable.
pub const SERVICE_NOT_AVAILABLE: i32 = 14;
/// Answer: the client has no permission.
pub const NO_PERMISSION: i32 = 16;
/// Answer: the topic doesn't exist.
pub const TOPIC_NOT_EXIST: i32 = 17;
/// Answer: there are no messages.
pub const PULL_NOT_FOUND: i32 = 19;
/// Answer: the consumer group doesn't exist.
pub const SUBSCRIPTION_GROUP_NOT_EXIST: i32 = 26;
/// Answer: no message arrived during the wait.
pub const POLLING_TIMEOUT: i32 = 210;
