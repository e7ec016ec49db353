//! Patches librdkafka, so that `src/client/batches` unpacks each batch that our consumers fetch.
//!
//! librdkafka unpacks a whole response before we see it, and no setting limits the memory that this
//! takes (ADR 113). This script patches the one C file that unpacks batches, and compiles that file
//! again. The linker finds the functions in the patched file first, and so ignores the original
//! file in librdkafka's archive.

use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

const FILE: &str = "rdkafka_msgset_reader.c";

/// Pairs of an original text and its replacement. Each original must occur exactly once in `FILE`.
/// The `pumphouse_` functions that the replacements call are in `src/client/batches/hooks.rs`.
const PATCHES: [(&str, &str); 4] = [
    (
        "#include \"rdvarint.h\"",
        "#include \"rdvarint.h\"
         #include <stdbool.h>
         bool pumphouse_is_our_consumer(const void *context);
         rd_kafka_resp_err_t pumphouse_unpack_batch(
             const void *context, int codec, int32_t records,
             const void *packed, size_t packed_length, void **data, size_t *length);
         void pumphouse_free_batch(void *data);
         #define CONTEXT rd_kafka_opaque(msetr->msetr_rkb->rkb_rk)",
    ),
    // Send an uncompressed batch down the path for compressed ones, which calls our function. Its
    // records need memory too, so our limits must apply to it.
    (
        "if (hdr.Attributes & RD_KAFKA_MSG_ATTR_COMPRESSION_MASK) {",
        "if ((hdr.Attributes & RD_KAFKA_MSG_ATTR_COMPRESSION_MASK) ||
             (payload_size > 0 && pumphouse_is_our_consumer(CONTEXT))) {",
    ),
    // Our function returns `QUEUE_FULL` for a batch that must wait. The client then fetches the
    // batch again soon, and reports no error. If a response yields no records, the client normally
    // concludes that it was too small, and asks for larger ones. It doesn't if the response had a
    // control batch, so the patch counts a waiting batch as one.
    (
        "switch (codec) {",
        "void (*free_batch)(void *) = rd_free;
         if (pumphouse_is_our_consumer(CONTEXT)) {
             free_batch = pumphouse_free_batch;
             err = pumphouse_unpack_batch(
                 CONTEXT, codec, msetr->msetr_v2_hdr ? msetr->msetr_v2_hdr->RecordCount : 0,
                 compressed, compressed_size, &iov.iov_base, &iov.iov_len);
             if (err == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
                 msetr->msetr_ctrl_cnt++;
                 return err;
             }
             if (err)
                 goto err;
         } else switch (codec) {",
    ),
    (
        "rd_kafka_buf_new_shadow(iov.iov_base, iov.iov_len, rd_free)",
        "rd_kafka_buf_new_shadow(iov.iov_base, iov.iov_len, free_batch)",
    ),
];

/// The C functions behind `wake_fetchers` and `has_consumer_protocol` in `src/client/ffi.rs`. They
/// are appended to the patched file, because librdkafka has no public functions for these.
const FUNCTIONS: &str = r#"
    void pumphouse_wake_fetchers(rd_kafka_t *rk) {
        rd_kafka_all_brokers_wakeup(rk, RD_KAFKA_BROKER_STATE_INIT, "partitions resumed");
    }

    int pumphouse_has_consumer_protocol(rd_kafka_t *rk) {
        int answer = -1;
        rd_kafka_broker_t *rkb;
        rd_kafka_rdlock(rk);
        TAILQ_FOREACH(rkb, &rk->rk_brokers, rkb_link) {
            rd_kafka_broker_lock(rkb);
            if (answer != 0 && rkb->rkb_state == RD_KAFKA_BROKER_STATE_UP && rkb->rkb_ApiVersions_cnt > 0)
                answer = rd_kafka_broker_ApiVersion_at_least_no_lock(rkb, RD_KAFKAP_ConsumerGroupHeartbeat, 1);
            rd_kafka_broker_unlock(rkb);
        }
        rd_kafka_rdunlock(rk);
        return answer;
    }
"#;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    let librdkafka = PathBuf::from(env::var("DEP_RDKAFKA_ROOT")?);
    let sources = librdkafka.join("src");

    let mut source = fs::read_to_string(sources.join(FILE))?;
    for (original, replacement) in PATCHES {
        if source.matches(original).count() != 1 {
            return Err(format!("{FILE} has changed; update the patch for {original:?}").into());
        }
        source = source.replace(original, replacement);
    }
    let patched = PathBuf::from(env::var("OUT_DIR")?).join(FILE);
    fs::write(&patched, source + FUNCTIONS)?;

    // The file must see the same headers of OpenSSL and zlib as the rest of the library.
    let configuration = fs::read_to_string(librdkafka.join("Makefile.config"))?;
    let includes = configuration.split_whitespace().filter_map(|flag| flag.strip_prefix("-I"));

    cc::Build::new()
        .file(patched)
        .include(sources)
        .includes(includes)
        .opt_level(2)
        .warnings(false)
        .link_lib_modifier("+whole-archive")
        .try_compile("rdkafka_patch")?;
    Ok(())
}
