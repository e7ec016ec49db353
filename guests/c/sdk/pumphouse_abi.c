/* Connects the SDK to the host, with hand-written bindings for `pumphouse:handler@1.0.0`. Each `abi_` struct has the
 * memory layout that the component model's canonical ABI gives the WIT type. Outside of WebAssembly, the end of this
 * file provides replacements for tests. */
#include "pumphouse_abi.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Memory that is freed after the call. */
typedef struct block {
    struct block *next;
    max_align_t memory[];
} block;

static block *blocks;

void *ph_allocate(size_t size) {
    block *made = malloc(sizeof(block) + size);
    if (made == NULL) abort();
    made->next = blocks;
    blocks = made;
    return made->memory;
}

void ph_free_newest(void) {
    block *next = blocks->next;
    free(blocks);
    blocks = next;
}

#ifdef __wasm__

#include <wasi/api.h>

#define EXPORT(name) __attribute__((export_name(name)))
#define IMPORT(module, name) __attribute__((import_module(module), import_name(name)))
#define HANDLE "pumphouse:handler/incoming-handler@1.0.0#handle"

/* Allocates for the WASI adapter, the module through which the C library calls the host. The adapter keeps its state
 * and its stack from one call to the next, so this can't use `ph_allocate`, whose memory is freed after each call. */
EXPORT("cabi_realloc_adapter")
void *ph_abi_realloc_adapter(void *old, size_t old_size, size_t align, size_t size) {
    (void)old_size, (void)align;
    void *memory = realloc(old, size);
    if (memory == NULL) abort();
    return memory;
}

EXPORT("cabi_realloc")
void *ph_abi_realloc(void *old, size_t old_size, size_t align, size_t size) {
    if (size == 0) return (void *)align;
    (void)align; /* at most 8, which malloc guarantees */
    void *memory = ph_allocate(size);
    if (old_size > 0) memcpy(memory, old, old_size < size ? old_size : size);
    return memory;
}

typedef struct {
    uint8_t there;
    ph_text text;
} abi_optional_text;

typedef struct {
    uint8_t there;
    uint64_t number;
} abi_optional_number;

typedef struct {
    ph_text id, source;
    uint32_t delivery_count;
    const ph_header *headers;
    uint32_t header_count;
    abi_optional_text content_type, ordering_key;
    abi_optional_number published_at;
    const uint8_t *body;
    uint32_t body_len;
} abi_message;

typedef struct {
    uint8_t kind;
    union {
        abi_optional_number delay;
        struct {
            uint8_t reason;
            ph_text description;
        } rejection;
    } of;
} abi_outcome;

typedef struct {
    uint8_t failed;
    union {
        abi_outcome outcome;
        ph_text error;
    } of;
} abi_result;

_Static_assert(sizeof(abi_message) == 80, "the layout of the record");
_Static_assert(sizeof(abi_outcome) == 24, "the layout of the variant");

static ph_text optional(const abi_optional_text *from) { return from->there ? from->text : (ph_text){NULL, 0}; }

static const char *string(ph_text text) {
    if (text.data == NULL) return NULL;
    char *copy = memcpy(ph_allocate(text.len + 1), text.data, text.len);
    copy[text.len] = 0;
    return copy;
}

static void write_outcome(const ph_outcome *outcome, abi_outcome *to) {
    to->kind = (uint8_t)outcome->kind;
    if (outcome->kind == PH_DEFER) {
        to->of.delay = (abi_optional_number){outcome->has_delay, outcome->delay_ms};
    } else if (outcome->kind == PH_REJECT) {
        to->of.rejection.reason = (uint8_t)outcome->reason;
        to->of.rejection.description = ph_text_of(outcome->description);
    }
}

/* A weak reference doesn't make the linker include `stdout`. So a handler that never prints doesn't need WASI, and
 * starts faster. */
#undef stdout
extern FILE *const stdout __attribute__((weak));

EXPORT(HANDLE)
abi_result *ph_abi_handle(const abi_message *from) {
    static abi_result answer;
    /* Turn buffering off. An instance never exits, so nothing would flush the buffer. */
    if (&stdout != NULL) setvbuf(stdout, NULL, _IONBF, 0);
    ph_message message = {
        .id = from->id,
        .source = from->source,
        .delivery_count = from->delivery_count,
        .headers = from->headers,
        .header_count = from->header_count,
        .content_type = optional(&from->content_type),
        .ordering_key = optional(&from->ordering_key),
        .has_published_at = from->published_at.there,
        .published_at = from->published_at.number,
        .body = from->body,
        .body_len = from->body_len,
    };
    ph_outcome outcome = handle(&message);
    answer.failed = outcome.kind == PH_FAIL;
    if (answer.failed) answer.of.error = ph_text_of(outcome.description);
    else write_outcome(&outcome, &answer.of.outcome);
    return &answer;
}

EXPORT("cabi_post_" HANDLE)
void ph_abi_post(abi_result *answer) {
    (void)answer;
    while (blocks != NULL) ph_free_newest();
}

IMPORT("wasi:logging/logging@0.1.0-draft", "log")
void ph_abi_log(uint32_t level, const char *context, size_t context_len, const char *text, size_t len);

void ph_host_log(ph_level level, const char *text) { ph_abi_log((uint32_t)level, "", 0, text, strlen(text)); }

typedef struct {
    uint8_t failed;
    abi_optional_text value; /* if `failed`: the error */
} abi_setting;

IMPORT("wasi:config/store@0.2.0-rc.1", "get")
void ph_abi_config(const char *name, size_t len, abi_setting *to);

const char *ph_find_setting(const char *name) {
    abi_setting setting;
    ph_abi_config(name, strlen(name), &setting);
    return setting.failed ? NULL : string(optional(&setting.value));
}

IMPORT("pumphouse:handler/secrets@1.0.0", "get")
void ph_abi_secret(const char *name, size_t len, abi_optional_text *to);

const char *ph_find_secret(const char *name) {
    abi_optional_text secret;
    ph_abi_secret(name, strlen(name), &secret);
    return string(optional(&secret));
}

IMPORT("pumphouse:handler/subscription@1.0.0", "hold")
void ph_abi_hold(uint64_t ms);

void ph_hold(uint64_t ms) { ph_abi_hold(ms); }

typedef struct {
    uint16_t status;
    const ph_header *headers;
    uint32_t header_count;
    ph_text body;
} abi_response;

typedef struct {
    uint8_t failed;
    union {
        abi_response response;
        ph_text error;
    } of;
} abi_fetched;

IMPORT("pumphouse:handler/http@1.0.0", "fetch")
void ph_abi_fetch(const char *method, size_t method_len, const char *url, size_t url_len, const ph_header *headers,
                  size_t header_count, const char *body, size_t body_len, abi_fetched *to);

/* Converts the headers for the host, and returns their number. */
static size_t write_headers(const ph_outgoing_header *from, ph_header *to) {
    size_t count = 0;
    for (; count < PH_MAX_HEADERS && from[count].name != NULL; count++) {
        to[count] = (ph_header){ph_text_of(from[count].name), ph_text_of(from[count].value)};
    }
    return count;
}

ph_response ph_host_fetch(ph_request request) {
    ph_header headers[PH_MAX_HEADERS];
    size_t count = write_headers(request.headers, headers);
    ph_text method = ph_text_of(request.method), url = ph_text_of(request.url), body = request.body;
    abi_fetched fetched;
    ph_abi_fetch(method.data, method.len, url.data, url.len, headers, count, body.data, body.len, &fetched);
    if (fetched.failed) return (ph_response){.error = string(fetched.of.error)};
    abi_response response = fetched.of.response;
    return (ph_response){NULL, response.status, response.headers, response.header_count, response.body};
}

IMPORT("pumphouse:handler/publisher@1.0.0", "publish")
void ph_abi_publish(const char *destination, size_t destination_len, const char *body, size_t body_len,
                    const ph_header *headers, size_t header_count, bool has_type, const char *type, size_t type_len,
                    bool has_key, const char *key, size_t key_len, bool has_delay, uint64_t delay,
                    abi_optional_text *error);

const char *ph_host_publish(const char *destination, ph_outgoing_message message) {
    ph_header headers[PH_MAX_HEADERS];
    size_t count = write_headers(message.headers, headers);
    ph_text type = ph_text_of(message.content_type), key = ph_text_of(message.ordering_key);
    abi_optional_text error;
    ph_abi_publish(destination, strlen(destination), message.body.data, message.body.len, headers, count,
                   type.data != NULL, type.data, type.len, key.data != NULL, key.data, key.len, message.delay_ms > 0,
                   message.delay_ms, &error);
    return string(optional(&error));
}

typedef struct {
    uint32_t type_oid;
    abi_optional_text value;
} abi_parameter;

typedef struct {
    ph_text name;
    uint32_t type_oid;
} abi_column;

typedef struct {
    const abi_optional_text *values;
    uint32_t value_count;
} abi_row;

typedef struct {
    const abi_column *columns;
    uint32_t column_count;
    const abi_row *rows;
    uint32_t row_count;
    ph_text command;
    uint64_t affected_rows;
} abi_query_result;

typedef struct {
    ph_text code, message;
    abi_optional_text detail, hint, constraint;
} abi_query_error;

typedef struct {
    uint8_t failed;
    union {
        abi_query_result result;
        abi_query_error error;
    } of;
} abi_queried;

_Static_assert(sizeof(abi_queried) == 64, "the layout of the result");

IMPORT("pumphouse:handler/sql@1.0.0", "query")
void ph_abi_query(const char *statement, size_t len, const abi_parameter *parameters, size_t count, abi_queried *to);

static ph_result read_result(const abi_query_result *from) {
    size_t width = from->column_count;
    const char **columns = ph_allocate(width * sizeof *columns);
    for (size_t at = 0; at < width; at++) columns[at] = string(from->columns[at].name);

    const char **values = ph_allocate(from->row_count * width * sizeof *values);
    for (size_t row = 0; row < from->row_count; row++) {
        for (size_t at = 0; at < width; at++) values[row * width + at] = string(optional(&from->rows[row].values[at]));
    }
    return (ph_result){
        .column_count = width,
        .row_count = from->row_count,
        .columns = columns,
        .values = values,
        .affected_rows = from->affected_rows,
    };
}

static ph_result read_error(const abi_query_error *from) {
    return (ph_result){
        .error = string(from->message),
        .sqlstate = string(from->code),
        .detail = string(optional(&from->detail)),
        .hint = string(optional(&from->hint)),
        .constraint = string(optional(&from->constraint)),
    };
}

ph_result ph_host_query(const char *statement, size_t count, const char *const *parameters) {
    abi_parameter *list = ph_allocate(count * sizeof *list);
    for (size_t at = 0; at < count; at++) {
        list[at] = (abi_parameter){.value = {parameters[at] != NULL, ph_text_of(parameters[at])}};
    }
    abi_queried queried;
    ph_abi_query(statement, strlen(statement), list, count, &queried);
    return queried.failed ? read_error(&queried.of.error) : read_result(&queried.of.result);
}

/* The compiler adds checks for null pointers and array bounds, which call these functions when they fail. WebAssembly
 * itself doesn't notice such an access, so the handler would otherwise continue with corrupted memory. */

typedef struct {
    const char *file;
    int line;
} source_location;

_Noreturn void __ubsan_handle_type_mismatch_v1_abort(const source_location *at, uintptr_t pointer) {
    (void)pointer;
    ph_crash(at->file, at->line, "null pointer dereference");
}

_Noreturn void __ubsan_handle_out_of_bounds_abort(const source_location *at, uintptr_t index) {
    (void)index;
    ph_crash(at->file, at->line, "array index out of bounds");
}

/* These replace functions of the C library. The build renames them and their uses with `-D`, because Zig might
 * otherwise link the C library's versions instead. */

_Noreturn void __assert_fail(const char *condition, const char *file, int line, const char *function) {
    (void)function;
    ph_crash(file, line, ph_format("assertion failed: %s", condition));
}

/* Our `rand` takes its seed from the host. With the C library's fixed seed, each new instance would draw the same
 * numbers. */
static uint64_t random_state;
static bool is_seeded;

void srand(unsigned seed) {
    random_state = seed;
    is_seeded = true;
}

int rand(void) {
    if (!is_seeded && __wasi_random_get((uint8_t *)&random_state, sizeof random_state) != 0) abort();
    is_seeded = true;
    random_state = random_state * 6364136223846793005u + 1442695040888963407u; /* Knuth's MMIX generator */
    return (int)(random_state >> 33);
}

__attribute__((weak)) void srandom(unsigned seed) { srand(seed); }

__attribute__((weak)) long random(void) { return rand(); }

#else /* for tests */

void ph_host_log(ph_level level, const char *text) { fprintf(stderr, "%d: %s\n", (int)level, text); }

const char *ph_find_setting(const char *name) { return getenv(name); }

const char *ph_find_secret(const char *name) { return getenv(name); }

uint64_t ph_hold_for_test;

void ph_hold(uint64_t ms) { ph_hold_for_test = ms; }

ph_response (*ph_fetch_for_test)(ph_request request);

ph_response ph_host_fetch(ph_request request) {
    if (ph_fetch_for_test == NULL) return (ph_response){.error = "tests don't send requests; set ph_fetch_for_test"};
    return ph_fetch_for_test(request);
}

const char *(*ph_publish_for_test)(const char *destination, ph_outgoing_message message);

const char *ph_host_publish(const char *destination, ph_outgoing_message message) {
    if (ph_publish_for_test == NULL) return "tests don't publish; set ph_publish_for_test";
    return ph_publish_for_test(destination, message);
}

ph_result (*ph_query_for_test)(const char *statement, size_t count, const char *const *parameters);

ph_result ph_host_query(const char *statement, size_t count, const char *const *parameters) {
    if (ph_query_for_test != NULL) return ph_query_for_test(statement, count, parameters);
    return (ph_result){.error = "tests have no database; set ph_query_for_test", .sqlstate = "08003"};
}

#endif
