#include "pumphouse_abi.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Longer log lines and descriptions are cut to this many bytes. */
#define MAX_TEXT (64 * 1024)
/* An error of up to this many bytes comes before its file and line, and a longer one after them. */
#define MAX_SHORT_TEXT 300

/* The host ends a handler that passes it more than this in one call. */
#define MAX_REQUEST (1024 * 1024)
/* What the host counts for a header in addition to its name and value, rounded up. */
#define HEADER_OVERHEAD 64

ph_outcome ph_ack(void) { return (ph_outcome){.kind = PH_ACK}; }

ph_outcome ph_defer(void) { return (ph_outcome){.kind = PH_DEFER}; }

ph_outcome ph_defer_for(uint64_t ms) { return (ph_outcome){.kind = PH_DEFER, .has_delay = true, .delay_ms = ms}; }

/* Whether a byte of UTF-8 continues a character. */
static bool continues(unsigned char byte) { return (byte & 0xC0) == 0x80; }

ph_text ph_text_of(const char *string) { return (ph_text){string, string == NULL ? 0 : strlen(string)}; }

bool ph_is(ph_text text, const char *other) {
    size_t length = strlen(other);
    return text.data != NULL && text.len == length && memcmp(text.data, other, length) == 0;
}

static ph_text find_header(const ph_header *headers, size_t count, const char *name) {
    for (size_t at = 0; at < count; at++) {
        if (ph_is(headers[at].name, name)) return headers[at].value;
    }
    return (ph_text){NULL, 0};
}

ph_text ph_header_value(const ph_message *message, const char *name) {
    return find_header(message->headers, message->header_count, name);
}

ph_text ph_response_header(const ph_response *response, const char *name) {
    return find_header(response->headers, response->header_count, name);
}

/* The length of the UTF-8 character that starts here; 0 if it is invalid. */
static size_t character(const uint8_t *at, size_t left) {
    uint8_t lead = at[0];
    if (lead < 0x80) return 1;
    size_t whole = lead >= 0xF0 ? 4 : lead >= 0xE0 ? 3 : 2;
    if (lead < 0xC2 || lead > 0xF4 || left < whole) return 0;
    for (size_t next = 1; next < whole; next++) {
        if (!continues(at[next])) return 0;
    }
    bool overlong = (lead == 0xE0 && at[1] < 0xA0) || (lead == 0xF0 && at[1] < 0x90);
    bool beyond = (lead == 0xED && at[1] > 0x9F) || (lead == 0xF4 && at[1] > 0x8F);
    return overlong || beyond ? 0 : whole;
}

static bool is_utf8(ph_text text) {
    for (size_t at = 0; at < text.len;) {
        size_t bytes = character((const uint8_t *)text.data + at, text.len - at);
        if (bytes == 0) return false;
        at += bytes;
    }
    return true;
}

bool ph_body_text(const ph_message *message, ph_text *text) {
    ph_text body = {(const char *)message->body, message->body_len};
    if (!is_utf8(body)) return false;
    *text = body;
    return true;
}

static char *format_list(const char *format, va_list arguments) {
    va_list copy;
    va_copy(copy, arguments);
    int length = vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    if (length < 0) abort();
    char *text = ph_allocate((size_t)length + 1);
    vsnprintf(text, (size_t)length + 1, format, arguments);
    return text;
}

/* Formats a string that the host accepts: valid UTF-8 of limited length. */
static const char *format_for_host(const char *format, va_list arguments) {
    char *text = format_list(format, arguments);
    size_t length = strlen(text);
    if (length > MAX_TEXT) length = MAX_TEXT;
    text[length] = 0;
    for (size_t at = 0; at < length;) {
        size_t bytes = character((const uint8_t *)text + at, length - at);
        if (bytes == 0) text[at] = '?';
        at += bytes;
    }
    return text;
}

const char *ph_format(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    const char *text = format_list(format, arguments);
    va_end(arguments);
    return text;
}

ph_outcome ph_reject(ph_reason reason, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    const char *description = format_for_host(format, arguments);
    va_end(arguments);
    return (ph_outcome){.kind = PH_REJECT, .reason = reason, .description = description};
}

ph_outcome ph_fail_at(const char *file, int line, const char *error) {
    /* The host shortens a long text, so the file and line must come first. We don't shorten the text ourselves: that
     * could split a secret, which the host then wouldn't recognize and hide. */
    bool is_long = strlen(error) > MAX_SHORT_TEXT || strchr(error, '\n') != NULL;
    ph_outcome outcome = is_long ? ph_reject(PH_NONE, "(%s:%d): %s", file, line, error)
                                 : ph_reject(PH_NONE, "%s (%s:%d)", error, file, line);
    outcome.kind = PH_FAIL;
    return outcome;
}

void ph_log(ph_level level, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    ph_host_log(level, format_for_host(format, arguments));
    va_end(arguments);
}

/* Logs the cause and crashes. The host reports the last critical log line before a crash as the crash's cause. */
_Noreturn void ph_crash(const char *file, int line, const char *cause) {
    ph_log(PH_CRITICAL, "%s (%s:%d)", cause, file, line);
    abort();
}

#ifdef __wasm__
/* The host adds advice on how to provide the missing value. */
#define MISSING(kind, name) ph_format("no " kind " \"%s\"", name)
#else
#define MISSING(kind, name) ph_format("no " kind " \"%s\"; in tests, set the environment variable %s", name, name)
#endif

const char *ph_setting_at(const char *file, int line, const char *name) {
    const char *value = ph_find_setting(name);
    if (value != NULL) return value;
    ph_crash(file, line, MISSING("setting", name));
}

const char *ph_secret_at(const char *file, int line, const char *name) {
    const char *value = ph_find_secret(name);
    if (value != NULL) return value;
    ph_crash(file, line, MISSING("secret", name));
}

static size_t request_size(const ph_request *request) {
    size_t size = ph_text_of(request->method).len + ph_text_of(request->url).len + request->body.len;
    for (size_t i = 0; i < PH_MAX_HEADERS && request->headers[i].name != NULL; i++) {
        size += ph_text_of(request->headers[i].name).len + ph_text_of(request->headers[i].value).len + HEADER_OVERHEAD;
    }
    return size;
}

ph_response ph_fetch(ph_request request) {
    if (request.method == NULL) request.method = request.body.data == NULL ? "GET" : "POST";
    if (request_size(&request) > MAX_REQUEST) {
        return (ph_response){.error = "the request is too large for ph_fetch; send up to 1 MiB"};
    }
    return ph_host_fetch(request);
}

/* The host ends a handler that passes it a string that isn't UTF-8, so we check first. */
static bool is_valid(const char *string) { return is_utf8(ph_text_of(string)); }

const char *ph_publish(const char *destination, ph_outgoing_message message) {
    bool are_valid = is_valid(destination) && is_valid(message.content_type) && is_valid(message.ordering_key);
    for (size_t i = 0; i < PH_MAX_HEADERS && message.headers[i].name != NULL; i++) {
        are_valid = are_valid && is_valid(message.headers[i].name) && is_valid(message.headers[i].value);
    }
    if (!are_valid) return "can't publish the message: only its body may have bytes that aren't UTF-8";
    return ph_host_publish(destination, message);
}

ph_result ph_query_params(const char *statement, size_t count, const char *const *parameters) {
    bool are_valid = is_valid(statement);
    for (size_t i = 0; i < count; i++) are_valid = are_valid && is_valid(parameters[i]);
    if (!are_valid) return (ph_result){.error = "the statement or a parameter isn't UTF-8", .sqlstate = "22021"};
    return ph_host_query(statement, count, parameters);
}

const char *ph_value_at(const char *file, int line, const ph_result *result, size_t row, const char *column) {
    if (result->error != NULL) ph_crash(file, line, result->error);
    if (row >= result->row_count) ph_crash(file, line, ph_format("the result has no row %zu", row));

    for (size_t at = 0; at < result->column_count; at++) {
        if (strcmp(result->columns[at], column) == 0) return result->values[row * result->column_count + at];
    }
    ph_crash(file, line, ph_format("the result has no column \"%s\"", column));
}
