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

/// The contexts of our consumers, by address. A weak reference keeps the address from being reused.
/// Other consumers in this process work as without the patch.
static CONSUMERS: RwLock<BTreeMap<usize, Weak<Context>>> = RwLock::new(BTreeMap::new());
/// The batches that librdkafka has, by the address of their data.
static BATCHES: Mutex<BTreeMap<usize, Batch>> = Mutex::new(BTreeMap::new());

/// Makes a consumer's batches count. Call it before the consumer fetches anything.
pub(crate) fn register(context: &Arc<Context>) {
    let mut consumers = CONSUMERS.write();
    consumers.retain(|_, context| context.strong_count() > 0);
    consumers.insert(Arc::as_ptr(context).addr(), Arc::downgrade(context));
}

/// The crate `rdkafka` gives each client the address of its context.
#[unsafe(no_mangle)]
extern "C" fn pumphouse_is_our_consumer(context: *const c_void) -> bool {
    CONSUMERS.read().contains_key(&context.addr())
}

/// After a success, `data` stays valid until [`pumphouse_free_batch`].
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

/// librdkafka calls it when it has freed a batch's last record.
#[unsafe(no_mangle)]
extern "C" fn pumphouse_free_batch(data: *mut u8) {
    let batch = BATCHES.lock().remove(&data.addr());
    drop(batch); // after the lock is released
}
