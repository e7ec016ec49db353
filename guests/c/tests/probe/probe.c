/* Exercises the SDK for tests. The message's ID selects the action. This code isn't part of the example `orders`: a
 * handler that can print starts more slowly, which would distort the benchmarks that use that example. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pricing.h"
#include "sql.h"

__attribute__((noinline)) static void overflow_buffer(ph_text text) {
    char copy[4];
    puts(memcpy(copy, text.data, text.len));
}

__attribute__((noinline)) static void overflow_stack(ph_text text) {
    char copy[1 << 20];
    puts(memcpy(copy, text.data, text.len));
}

/* Rejects with the text of a bundled file, after a detour through the temporary folder. */
static ph_outcome copy_asset(void) {
    FILE *asset = fopen("/assets/greeting.txt", "r"), *copy = fopen("/tmp/copy.txt", "w+");
    assert(asset != NULL && copy != NULL);
    for (int byte; (byte = fgetc(asset)) != EOF;) fputc(byte, copy);

    char text[100] = {0};
    rewind(copy);
    assert(fread(text, 1, sizeof text - 1, copy) > 0);
    fclose(asset);
    fclose(copy);
    return ph_reject(PH_NONE, "%s", text);
}

static ph_outcome publish(ph_text body) {
    const char *error = ph_publish("audit", (ph_outgoing_message){0});
    if (error != NULL) return ph_fail("%s", error);

    error = ph_publish("shipping", (ph_outgoing_message){
                                       .body = body,
                                       .headers = {{"city", "Zürich"}, {"empty", ""}},
                                       .content_type = "text/plain",
                                       .ordering_key = "customer-7",
                                       .delay_ms = 90000,
                                   });
    return error != NULL ? ph_fail("%s", error) : ph_ack();
}

/* Counts a customer's orders in Redis, with TLS, on a connection that it keeps. */
static ph_outcome count_order(ph_text order, uint16_t port) {
    static ph_socket redis;
    ph_json value;
    char customer[32];
    assert(ph_json_member(order, "customer", &value) && ph_json_text(&value, customer, sizeof customer));

    const char *error = NULL;
    if (!ph_tcp_is_reusable(&redis)) {
        error = ph_tcp_connect(&redis, "localhost", port);
        if (error == NULL) error = ph_tcp_start_tls(&redis);
    }
    if (error == NULL) error = ph_tcp_write(&redis, ph_text_of(ph_format("INCR orders:%s\r\n", customer)));

    char reply[100] = {0};
    for (size_t at = 0, len; error == NULL && strchr(reply, '\n') == NULL; at += len) {
        error = ph_tcp_read(&redis, reply + at, sizeof reply - 1 - at, &len);
        if (error == NULL && len == 0) error = "the reply is incomplete";
    }
    if (error != NULL) return ph_fail("%s", error);
    return reply[0] == ':' ? ph_ack() : ph_fail("%s", reply);
}

ph_outcome handle(const ph_message *message) {
    ph_text id = message->id, body = {(const char *)message->body, message->body_len};
    const char *redis_port = getenv("REDIS_TLS_PORT");
    if (redis_port != NULL) return count_order(body, (uint16_t)atoi(redis_port));
    if (ph_is(body, "sql")) return probe_sql();
    if (ph_is(id, "fail")) return ph_fail("%.*s", (int)body.len, body.data); /* place: fail */
    if (ph_is(id, "crash")) assert(ph_is(body, "currency"));                 /* place: crash */
    if (ph_is(id, "null")) putchar(*ph_find_setting("currency"));            /* place: null */
    if (ph_is(id, "index")) putchar("EUR"[id.len]);                          /* place: index */
    if (ph_is(id, "buffer")) overflow_buffer(body);
    if (ph_is(id, "stack")) overflow_stack(body);
    if (ph_is(id, "pointer")) puts((char *)(1 << 30));
    if (ph_is(id, "variable")) return ph_reject(PH_NONE, "%s %s", getenv("pricing_url"), getenv("pricing"));
    if (ph_is(id, "copy")) return copy_asset();
    if (ph_is(id, "file") && fopen("probe.c", "r") == NULL) return ph_fail("probe.c: %s", strerror(errno));
    if (ph_is(id, "print")) {
        printf("one\n");
        printf("two\n");
        printf("thrée");
        abort();
    }
    if (ph_is(id, "echo")) printf("%.*s\n", (int)body.len, body.data);
    if (ph_is(id, "publish")) return publish(body);
    if (ph_is(id, "hold")) ph_hold(2000);
    if (ph_is(id, "random")) return ph_reject(PH_NONE, "%d %d", rand(), rand());
    if (ph_is(id, "price")) {
        uint64_t cents;
        const char *error = price(2, &cents);
        return error != NULL ? ph_fail("%s", error) : ph_reject(PH_NONE, "%u", (unsigned)cents);
    }
    if (ph_is(id, "post")) {
        ph_response response = ph_fetch((ph_request){.url = ph_setting("pricing_url"), .body = body});
        ph_text length = ph_response_header(&response, "content-length");
        return ph_reject(PH_NONE, "%d %.*s", response.status, (int)length.len, length.data);
    }
    if (ph_is(id, "json") && !ph_json_is_object(body)) return ph_reject(PH_UNACCEPTABLE, "the body isn't JSON");
    if (ph_is(id, "memory")) {
        void *volatile memory = malloc(1 << 30);
        if (memory == NULL) return ph_fail("out of memory");
    }
    return ph_ack();
}
