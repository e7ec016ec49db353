//! The functions that the patched librdkafka calls on its own threads. `build.rs` has the patch.

#![expect(unsafe_code, reason = "a C library calls these")]

use std::collections::BTreeMap;
use std::ffi::{c_int, c_void};
use std::slice;
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, RwLock};
use rdkafka::types::RDKafkaRespErr;

use super::{Batch, Refusal};
use crate::client::Context;

/// The contexts of our consumers, by address. The weak reference keeps the address from being
/// reused. Any other Kafka consumer in this process isn't listed, and works as it would without the
/// patch.
static CONSUMERS: RwLock<BTreeMap<usize, Weak<Context>>> = RwLock::new(BTreeMap::new());
/// The unpacked batches that librdkafka is still using, by the address of their data.
static BATCHES: Mutex<BTreeMap<usize, Batch>> = Mutex::new(BTreeMap::new());

/// Makes librdkafka pass this consumer's batches to its `Unpacker`, which limits their memory. Call
/// this before the consumer fetches anything.
pub(crate) fn register(context: &Arc<Context>) {
    let mut consumers = CONSUMERS.write();
    consumers.retain(|_, context| context.strong_count() > 0);
    consumers.insert(Arc::as_ptr(context).addr(), Arc::downgrade(context));
}

/// Whether a client is one of our registered consumers. `context` is the client's opaque pointer,
/// which the crate `rdkafka` sets to the address of the client's `Context`.
#[unsafe(no_mangle)]
extern "C" fn pumphouse_is_our_consumer(context: *const c_void) -> bool {
    CONSUMERS.read().contains_key(&context.addr())
}

/// Unpacks a batch, and writes the result's address to `data` and its size to `length`. The result
/// stays valid until librdkafka calls [`pumphouse_free_batch`].
///
/// # Safety
/// `packed` points to `packed_length` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn pumphouse_unpack_batch(
    context: *const c_void,
    codec: c_int,
    records: i32,
    packed: *const u8,
    packed_length: usize,
    data: &mut *mut u8,
    length: &mut usize,
) -> RDKafkaRespErr {
    // SAFETY: the caller promises it.
    let packed = unsafe { slice::from_raw_parts(packed, packed_length) };
    let context = CONSUMERS.read().get(&context.addr()).and_then(Weak::upgrade);
    let Some(context) = context else { return RDKafkaRespErr::RD_KAFKA_RESP_ERR__QUEUE_FULL };

    match context.unpacker.unpack(codec, records.try_into().unwrap_or(0), packed) {
        Ok(mut batch) => {
            (*data, *length) = (batch.data.as_mut_ptr(), batch.data.len());
            BATCHES.lock().insert(data.addr(), batch);
            RDKafkaRespErr::RD_KAFKA_RESP_ERR_NO_ERROR
        }
        Err(Refusal::Later) => RDKafkaRespErr::RD_KAFKA_RESP_ERR__QUEUE_FULL,
        Err(Refusal::NoMemory) => RDKafkaRespErr::RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE,
        Err(Refusal::TooLarge) => RDKafkaRespErr::RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE,
        Err(Refusal::Damaged) => RDKafkaRespErr::RD_KAFKA_RESP_ERR__BAD_COMPRESSION,
    }
}

/// Frees an unpacked batch. librdkafka calls this when it has freed the batch's last record.
#[unsafe(no_mangle)]
extern "C" fn pumphouse_free_batch(data: *mut u8) {
    let batch = BATCHES.lock().remove(&data.addr());
    drop(batch); // after the lock is released
}
