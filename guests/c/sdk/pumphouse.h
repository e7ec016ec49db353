/* The messages that a Pumphouse handler receives and the answers that it gives.
 *
 * Define the function `handle`. For tests, compile it together with these sources for your own machine. For Pumphouse,
 * compile it to a WebAssembly module and turn that into a component with `pumphouse wrap`. */
#ifndef PUMPHOUSE_H
#define PUMPHOUSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* UTF-8 text of `len` bytes, without a zero at the end. `data` is NULL if an optional text is missing. */
typedef struct {
    const char *data;
    size_t len;
} ph_text;

/* Binary values are in base64, numbers are in decimal. */
typedef struct {
    ph_text name;
    ph_text value;
} ph_header;

/* A message, as the broker delivered it this time. It is valid until `handle` returns. */
typedef struct {
    ph_text id;              /* the broker's ID; it stays the same when the message is delivered again */
    ph_text source;          /* the queue or subscription, by its name in the configuration */
    uint32_t delivery_count; /* how often the message was delivered before: 0 the first time */
    const ph_header *headers;
    size_t header_count;
    ph_text content_type; /* optional */
    ph_text ordering_key; /* optional */
    bool has_published_at;
    uint64_t published_at; /* milliseconds since 1970 (UTC) */
    const uint8_t *body;
    size_t body_len;
} ph_message;

/* Why a message is rejected: it is invalid; handling it failed and another try won't help; no reason. */
typedef enum { PH_UNACCEPTABLE = 0, PH_DELIVERY_ERROR = 1, PH_NONE = 2 } ph_reason;

typedef enum { PH_ACK = 0, PH_DEFER = 1, PH_REJECT = 2 } ph_kind;

/* The handler's answer. Create one with the functions below. */
typedef struct {
    ph_kind kind;
    bool has_delay;
    uint64_t delay_ms;
    ph_reason reason;
    char description[512];
} ph_outcome;

/* Success: the message is removed. */
ph_outcome ph_ack(void);
/* Try again after the subscription's `retry` delay. */
ph_outcome ph_defer(void);
/* Try again after this many milliseconds. */
ph_outcome ph_defer_for(uint64_t ms);
/* Give up. The description is formatted like printf and cut after 511 bytes. */
ph_outcome ph_reject(ph_reason reason, const char *format, ...)
#if defined(__GNUC__)
    __attribute__((format(printf, 2, 3)))
#endif
    ;

/* Handles one message. You define this function. */
ph_outcome handle(const ph_message *message);

/* Returns the first header with this name. */
ph_text ph_header_value(const ph_message *message, const char *name);
/* Compares a text with a C string. */
bool ph_is(ph_text text, const char *other);
/* Reads the body as text. Returns false if it isn't UTF-8. */
bool ph_body_text(const ph_message *message, ph_text *text);

typedef enum { PH_TRACE, PH_DEBUG, PH_INFO, PH_WARN, PH_ERROR, PH_CRITICAL } ph_level;

/* Writes a line to the host's log. Needs `grants.logging = true`. */
void ph_log(ph_level level, const char *text);
/* Reads a setting. Returns false if it doesn't exist. Needs `grants.config`. */
bool ph_config(const char *name, ph_text *value);
/* Reads a secret. Returns false if it doesn't exist. Needs `grants.secrets`. */
bool ph_secret(const char *name, ph_text *value);

#ifdef __cplusplus
}
#endif

#endif
