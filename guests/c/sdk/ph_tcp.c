/* Implements the blocking sockets of pumphouse.h. In a handler, they call the host's interface `pumphouse:tcp@1.0.0`
 * with hand-written bindings. In tests, they use the operating system's sockets. */
#include "pumphouse_abi.h"

#include <string.h>

#define NOT_OPEN "the socket isn't open; call ph_tcp_connect"
#define TIMED_OUT "the socket timed out"

/* The host transfers at most this many bytes in one call. */
#define MAX_CHUNK (64 * 1024)

typedef enum { INPUT, OUTPUT } direction;

#ifdef __wasm__

#define IMPORT(name) __attribute__((import_module("pumphouse:tcp/connections@1.0.0"), import_name(name)))

/* The result of each function that can fail. */
typedef struct {
    uint8_t failed;
    union {
        uint8_t is_established;
        uint32_t accepted;
        struct {
            uint8_t is_open;
            ph_text bytes;
        } input;
        struct {
            uint8_t kind;
            ph_text message;
        } failure;
    } of;
} abi_result;

_Static_assert(sizeof(abi_result) == 16, "the layout of the result");

IMPORT("connect")
int ph_abi_connect(const char *host, size_t len, uint32_t port);

IMPORT("[method]connection.is-established")
void ph_abi_is_established(int connection, abi_result *to);

IMPORT("[method]connection.start-tls")
void ph_abi_start_tls(int connection, bool has_name, const char *name, size_t name_len, bool has_authorities,
                      const char *authorities, size_t authorities_len, bool has_identity, const char *identity,
                      size_t identity_len);

IMPORT("[method]connection.read")
void ph_abi_read(int connection, uint32_t max_len, abi_result *to);

IMPORT("[method]connection.write")
void ph_abi_write(int connection, const char *bytes, size_t len, abi_result *to);

IMPORT("[method]connection.wait")
bool ph_abi_wait(int connection, direction direction, bool has_timeout, uint32_t timeout_ms);

IMPORT("[resource-drop]connection")
void ph_abi_close(int connection);

static const char *error_of(const abi_result *result) {
    return ph_format("%.*s", (int)result->of.failure.message.len, result->of.failure.message.data);
}

static bool wait_for(const ph_socket *socket, direction direction) {
    return ph_abi_wait(socket->id, direction, socket->timeout_ms > 0, socket->timeout_ms);
}

static const char *wait_until_established(const ph_socket *socket) {
    while (wait_for(socket, OUTPUT)) {
        abi_result result;
        ph_abi_is_established(socket->id, &result);
        if (result.failed) return error_of(&result);
        if (result.of.is_established) return NULL;
    }
    return TIMED_OUT;
}

static const char *open_socket(ph_socket *socket, const char *host, uint16_t port) {
    socket->id = ph_abi_connect(host, strlen(host), port);
    socket->is_open = true;
    return wait_until_established(socket);
}

static const char *start_tls(const ph_socket *socket) {
    ph_abi_start_tls(socket->id, false, NULL, 0, false, NULL, 0, false, NULL, 0);
    return wait_until_established(socket);
}

static const char *read_some(const ph_socket *socket, void *buffer, size_t size, size_t *len) {
    while (wait_for(socket, INPUT)) {
        abi_result result;
        ph_abi_read(socket->id, size, &result);
        if (result.failed) return error_of(&result);
        if (!result.of.input.is_open) return NULL;

        *len = result.of.input.bytes.len;
        if (*len == 0) continue;
        memcpy(buffer, result.of.input.bytes.data, *len);
        /* The host has just allocated these bytes. Free them now, or a long download would fill the memory. */
        ph_free_newest();
        return NULL;
    }
    return TIMED_OUT;
}

static const char *write_some(const ph_socket *socket, const char *bytes, size_t size, size_t *len) {
    abi_result result;
    ph_abi_write(socket->id, bytes, size, &result);
    if (result.failed) return error_of(&result);
    *len = result.of.accepted;
    return NULL;
}

static bool is_readable(const ph_socket *socket) { return ph_abi_wait(socket->id, INPUT, true, 0); }

static void close_socket(const ph_socket *socket) { ph_abi_close(socket->id); }

#else /* for tests */

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

static bool wait_for(const ph_socket *socket, direction direction) {
    struct pollfd entry = {.fd = socket->id, .events = direction == INPUT ? POLLIN : POLLOUT};
    return poll(&entry, 1, socket->timeout_ms > 0 ? (int)socket->timeout_ms : -1) != 0;
}

static const char *open_socket(ph_socket *opened, const char *host, uint16_t port) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *addresses;
    int code = getaddrinfo(host, ph_format("%d", port), &hints, &addresses);
    if (code != 0) return gai_strerror(code);

    for (struct addrinfo *at = addresses; at != NULL && !opened->is_open; at = at->ai_next) {
        opened->id = socket(at->ai_family, SOCK_STREAM, 0);
        opened->is_open = opened->id >= 0 && connect(opened->id, at->ai_addr, at->ai_addrlen) == 0;
        code = errno;
        if (!opened->is_open && opened->id >= 0) close(opened->id);
    }
    freeaddrinfo(addresses);
    return opened->is_open ? NULL : strerror(code);
}

static const char *start_tls(const ph_socket *socket) {
    (void)socket;
    return "tests have no TLS; use `pumphouse dev`";
}

static const char *store_length(ssize_t result, size_t *len) {
    if (result < 0) return strerror(errno);
    *len = (size_t)result;
    return NULL;
}

static const char *read_some(const ph_socket *socket, void *buffer, size_t size, size_t *len) {
    if (!wait_for(socket, INPUT)) return TIMED_OUT;
    return store_length(recv(socket->id, buffer, size, 0), len);
}

static const char *write_some(const ph_socket *socket, const char *bytes, size_t size, size_t *len) {
    return store_length(send(socket->id, bytes, size, MSG_DONTWAIT | MSG_NOSIGNAL), len);
}

static bool is_readable(const ph_socket *socket) {
    return poll(&(struct pollfd){.fd = socket->id, .events = POLLIN}, 1, 0) != 0;
}

static void close_socket(const ph_socket *socket) { close(socket->id); }

#endif

void ph_tcp_close(ph_socket *socket) {
    if (socket->is_open) close_socket(socket);
    socket->is_open = false;
}

/* Every error closes the socket. Otherwise a reply could still arrive after a timeout, and the handler would take it
 * for the reply to its next request. */
static const char *close_on_error(ph_socket *socket, const char *error) {
    if (error != NULL) ph_tcp_close(socket);
    return error;
}

const char *ph_tcp_connect(ph_socket *socket, const char *host, uint16_t port) {
    ph_tcp_close(socket);
    return close_on_error(socket, open_socket(socket, host, port));
}

const char *ph_tcp_start_tls(ph_socket *socket) {
    if (!socket->is_open) return NOT_OPEN;
    return close_on_error(socket, start_tls(socket));
}

const char *ph_tcp_read(ph_socket *socket, void *buffer, size_t size, size_t *len) {
    *len = 0;
    if (!socket->is_open) return NOT_OPEN;
    if (size == 0) return NULL;
    return close_on_error(socket, read_some(socket, buffer, size, len));
}

const char *ph_tcp_write(ph_socket *socket, ph_text bytes) {
    if (!socket->is_open) return NOT_OPEN;
    while (bytes.len > 0) {
        if (!wait_for(socket, OUTPUT)) return close_on_error(socket, TIMED_OUT);

        size_t len = 0;
        const char *error = write_some(socket, bytes.data, bytes.len < MAX_CHUNK ? bytes.len : MAX_CHUNK, &len);
        if (error != NULL) return close_on_error(socket, error);
        bytes = (ph_text){bytes.data + len, bytes.len - len};
    }
    return NULL;
}

bool ph_tcp_is_reusable(const ph_socket *socket) { return socket->is_open && !is_readable(socket); }
