/* The messages that a Pumphouse handler receives, the answers that it gives, and the services that it can use.
 *
 * Define the function `handle`. For tests, compile it together with these sources for your own machine. For Pumphouse,
 * run `pumphouse build`. */
#ifndef PUMPHOUSE_H
#define PUMPHOUSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#ifdef __GNUC__
#define PH_PRINTF(at) __attribute__((format(printf, at, (at) + 1)))
#define PH_CHECK __attribute__((warn_unused_result))
#else
#define PH_PRINTF(at)
#define PH_CHECK
#endif

/* UTF-8 text of `len` bytes, without a zero at the end. `data` is NULL if an optional text is missing. */
typedef struct {
    const char *data;
    size_t len;
} ph_text;

/* A header of a message or a response. A message's binary values are in base64, and its numbers in decimal. */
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

/* Why a message is rejected. PH_UNACCEPTABLE: it is invalid. PH_DELIVERY_ERROR: handling it failed, and another try
 * won't help. PH_NONE: no reason is given. */
typedef enum { PH_UNACCEPTABLE = 0, PH_DELIVERY_ERROR = 1, PH_NONE = 2 } ph_reason;

typedef enum { PH_ACK = 0, PH_DEFER = 1, PH_REJECT = 2, PH_FAIL = 3 } ph_kind;

/* The handler's answer. Create one with the functions below. */
typedef struct {
    ph_kind kind;
    bool has_delay;
    uint64_t delay_ms;
    ph_reason reason;
    const char *description;
} ph_outcome;

/* Success: the message is removed. */
ph_outcome ph_ack(void);
/* Try again after the subscription's `retry` delay. */
ph_outcome ph_defer(void);
/* Try again after this many milliseconds. */
ph_outcome ph_defer_for(uint64_t ms);
/* Give up. The description is formatted like printf. */
ph_outcome ph_reject(ph_reason reason, const char *format, ...) PH_PRINTF(2);
/* The handler has failed. The error is formatted like printf. Pumphouse reports it with the file and line. */
#define ph_fail(...) ph_fail_at(__FILE__, __LINE__, ph_format(__VA_ARGS__))

/* Handles one message. You define this function. */
ph_outcome handle(const ph_message *message);

/* Returns the first header with this name. */
ph_text ph_header_value(const ph_message *message, const char *name);
/* Compares a text with a C string. */
bool ph_is(ph_text text, const char *other);
/* Reads the body as text. Returns false if it isn't UTF-8. */
bool ph_body_text(const ph_message *message, ph_text *text);
/* Makes a text from a C string. */
ph_text ph_text_of(const char *string);
/* Formats a string like printf. Like all memory from this library, it is freed after `handle` returns. */
const char *ph_format(const char *format, ...) PH_PRINTF(1);

typedef enum { PH_TRACE, PH_DEBUG, PH_INFO, PH_WARN, PH_ERROR, PH_CRITICAL } ph_level;

/* Writes a line to the host's log. It is formatted like printf. */
void ph_log(ph_level level, const char *format, ...) PH_PRINTF(2);

/* Return a setting from `grants.settings` or a secret from `grants.secrets`. If there is none, the handler fails.
 * In tests, they return the environment variable with this name. */
#define ph_setting(name) ph_setting_at(__FILE__, __LINE__, name)
#define ph_secret(name) ph_secret_at(__FILE__, __LINE__, name)
/* The same, but they return NULL if there is none. */
const char *ph_find_setting(const char *name);
const char *ph_find_secret(const char *name);

/* Asks the subscription to start no calls for this many milliseconds, at most 10 minutes. The hold begins when `handle`
 * returns. Then return `ph_defer()`. The handler gets the message again after the hold, and that doesn't count towards
 * `max_deliveries`. */
void ph_hold(uint64_t ms);
/* The argument of the last `ph_hold` in tests. */
extern uint64_t ph_hold_for_test;

#define PH_MAX_HEADERS 16

/* A header that the handler sends. A name of NULL ends a list of them. */
typedef struct {
    const char *name, *value;
} ph_outgoing_header;

/* An HTTP request. Only `url` is required. */
typedef struct {
    const char *method; /* defaults to GET, or to POST if there is a body */
    const char *url;
    ph_outgoing_header headers[PH_MAX_HEADERS];
    ph_text body; /* any bytes */
} ph_request;

/* A complete HTTP response. */
typedef struct {
    const char *error; /* why there is no response, or NULL; a status such as 500 isn't an error */
    int status;
    const ph_header *headers;
    size_t header_count;
    ph_text body; /* any bytes */
} ph_response;

/* Sends a request of up to 1 MiB and waits for the response. Unpacks gzip. Needs `grants.http`. */
ph_response ph_fetch(ph_request request);
/* Returns the first header with this lowercase name. */
ph_text ph_response_header(const ph_response *response, const char *name);
/* Answers the requests of `ph_fetch` in tests. */
extern ph_response (*ph_fetch_for_test)(ph_request request);

/* A message for `ph_publish`. All fields are optional. */
typedef struct {
    ph_text body; /* any bytes */
    ph_outgoing_header headers[PH_MAX_HEADERS];
    const char *content_type;
    const char *ordering_key; /* defaults to the current message's key */
    uint64_t delay_ms;        /* not every destination can delay a message */
} ph_outgoing_message;

/* Publishes a message, which is sent only if `handle` returns `ph_ack()`. Needs `grants.publish.NAME`. Returns NULL, or
 * why the message can't be published. The message may be sent more than once, but always with the same header
 * `idempotency-key`. */
PH_CHECK const char *ph_publish(const char *destination, ph_outgoing_message message);
/* Receives the messages of `ph_publish` in tests. */
extern const char *(*ph_publish_for_test)(const char *destination, ph_outgoing_message message);

/* The result of a statement. Values are in PostgreSQL's text format, as in libpq. */
typedef struct {
    const char *error;                      /* why the statement failed, or NULL */
    const char *sqlstate;                   /* the error's code, such as "23505", or NULL */
    const char *detail, *hint, *constraint; /* optional parts of the error */
    size_t column_count, row_count;
    const char *const *columns; /* their names */
    const char *const *values;  /* row after row; NULL for NULL */
    uint64_t affected_rows;     /* how many rows the statement returned or changed */
} ph_result;

/* Runs one statement. Needs `grants.database`. `$1`, `$2` and so on stand for the other arguments, which are strings or
 * NULL: ph_query("UPDATE stock SET count = $1 WHERE item = $2", ph_format("%d", count), item).
 *
 * All statements of a call are in one transaction. It is committed if `handle` returns `ph_ack()`, and rolled back
 * otherwise. After the server has refused a statement, the transaction can go on only with ROLLBACK TO SAVEPOINT.
 *
 * With `grants.database.transactions = "manual"`, each statement is committed immediately instead, unless it is between
 * BEGIN and COMMIT. */
#define ph_query(statement, ...) \
    ph_query_params(statement, sizeof(PH_LIST(__VA_ARGS__)) / sizeof(char *) - 1, PH_LIST(__VA_ARGS__) + 1)
/* The same, with an array of parameters. */
PH_CHECK ph_result ph_query_params(const char *statement, size_t count, const char *const *parameters);
/* Returns a value, or NULL for NULL. Rows count from 0. If there is no such row or column, the handler fails. */
#define ph_value(result, row, column) ph_value_at(__FILE__, __LINE__, result, row, column)
/* Answers the statements of `ph_query` in tests. */
extern ph_result (*ph_query_for_test)(const char *statement, size_t count, const char *const *parameters);

/* A connection to a server in `grants.tcp`. Initialize it with zeros. In tests, it is an ordinary socket, without TLS.
 *
 * With `reuse_instances = true`, a static one stays open between messages. The server may close it meanwhile, so check
 * `ph_tcp_is_reusable` first. After a failed call, the next message gets a new instance. */
typedef struct {
    uint32_t timeout_ms; /* limits each wait; with 0, only the call's deadline does */
    bool is_open;        /* private */
    int id;              /* private */
} ph_socket;

/* Connects the socket, after closing any connection that it has. Like the next three functions, this returns NULL on
 * success. Otherwise it closes the socket and returns an error. */
PH_CHECK const char *ph_tcp_connect(ph_socket *socket, const char *host, uint16_t port);
/* Verifies the server, and encrypts the connection from here on. Discards unread input. */
PH_CHECK const char *ph_tcp_start_tls(ph_socket *socket);
/* Sends all bytes. That happens immediately, and again if the message is retried. */
PH_CHECK const char *ph_tcp_write(ph_socket *socket, ph_text bytes);
/* Waits for input, and reads up to `size` bytes. `len` becomes 0 if the server has closed the connection. */
PH_CHECK const char *ph_tcp_read(ph_socket *socket, void *buffer, size_t size, size_t *len);
/* Whether the connection is still open, and has no unread input. Doesn't wait. */
bool ph_tcp_is_reusable(const ph_socket *socket);
/* Does nothing if the socket is already closed. */
void ph_tcp_close(ph_socket *socket);

/* For the macros above. */
#define PH_LIST(...) ((const char *[]){NULL, __VA_ARGS__})
const char *ph_value_at(const char *file, int line, const ph_result *result, size_t row, const char *column);
ph_outcome ph_fail_at(const char *file, int line, const char *error);
const char *ph_setting_at(const char *file, int line, const char *name);
const char *ph_secret_at(const char *file, int line, const char *name);

#ifdef __wasm__
/* These two replace the C library's support for -fstack-protector. Its guard value is random, and drawing that would
 * slow down the start of every instance. They are defined in this header, because Zig links the C library's versions as
 * soon as one source file lacks them. */
__attribute__((weak)) uintptr_t __stack_chk_guard = 0xFF0A00C1;
__attribute__((weak)) void __stack_chk_fail(void) { __builtin_trap(); }
#endif

#ifdef __cplusplus
}
#endif

#endif
