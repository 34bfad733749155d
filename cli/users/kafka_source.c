#include "cli/users/kafka_source.h"

#include <stdlib.h>

#include "broker/auth/hashes.h"
#include "broker/listeners/kafka/security/acl_rules.h"
#include "cli/shared/machine.h"
#include "proto/decimal.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/session.h"
#include "runtime/address.h"
#include "runtime/digest/password_hash.h"
#include "runtime/stream.h"
#include "runtime/text/base64.h"
#include "runtime/tls/tls_failure.h"

// Kafka has this version of all three APIs since 2.2.
enum { VERSION = 1, RESPONSE_BYTES_MAX = 100 << 20, NONCE_BYTES = 24 };

#define TEXT(bytes) (int)(bytes).size, (const char *)(bytes).data

struct talk;
typedef void answer_fn(struct talk *self, const void *response);

struct talk {
    const struct kafka_source *source;
    const char *address;
    struct rt_arena *arena;
    struct rt_loop *loop;
    struct rt_task start;
    struct rt_conn conn;
    struct rt_timer limit;
    struct rt_latch *done;

    const struct proto_kafka_api *api;  // of the request under way
    struct proto_kafka_header header;
    answer_fn *answered;  // NULL: none is
    const struct broker_scram_kind *scram;
    const char *nonce, *client_first, *server_last;

    const struct proto_kafka_describe_acls_response *response;
    rt_err err;
    struct rt_why *why;
};

static void exchange_fail(struct talk *self, rt_err err, const char *what, struct rt_bytes detail) {
    self->err = rt_why_set(self->why, err, "%s%s%.*s", what, detail.size ? ": " : "",
                           (int)detail.size, detail.size ? (const char *)detail.data : "");
    rt_conn_close(&self->conn, err);
}

// If `error` is set, ends the conversation and returns true.
static bool fail_if_refused(struct talk *self, int16_t error, struct rt_bytes message) {
    if (!error) return false;
    const char *what = rt_arena_print(self->arena, "%s is answered with %s", self->api->name,
                                      proto_kafka_error_name(error));
    exchange_fail(self, RT_EACCESS, what, message);
    return true;
}

static void request_send(struct talk *self, const struct proto_kafka_api *api, const void *request,
                         answer_fn *answered) {
    struct rt_buf frame = {0};
    self->api = api;
    self->answered = answered;
    self->header = (struct proto_kafka_header){api->key, VERSION, self->header.correlation_id + 1,
                                               RT_BYTES_LITERAL("geminga")};
    proto_kafka_request_encode(api, &self->header, request, &frame);
    rt_conn_send(&self->conn, rt_buf_bytes(&frame));
    rt_buf_fini(&frame);
}

// ACLS

static void on_acls_response(struct talk *self, const void *answer) {
    const struct proto_kafka_describe_acls_response *response = answer;
    if (fail_if_refused(self, response->error_code, response->error_message)) return;
    self->response = response;
    rt_conn_close(&self->conn, RT_OK);
}

static void acls_request(struct talk *self) {
    static const struct proto_kafka_describe_acls_request all = {
        .resource_type_filter = KAFKA_ACL_ANY,
        .pattern_type_filter = KAFKA_ACL_ANY,
        .operation = KAFKA_ACL_ANY,
        .permission_type = KAFKA_ACL_ANY};
    request_send(self, &proto_kafka_describe_acls_api, &all, on_acls_response);
}

// SASL (RFC 4616 and 5802)

static void sasl_send(struct talk *self, struct rt_bytes message, answer_fn *answered) {
    request_send(self, &proto_kafka_sasl_authenticate_api,
                 &(struct proto_kafka_sasl_authenticate_request){message}, answered);
}

static void on_final_sasl_response(struct talk *self, const void *answer) {
    const struct proto_kafka_sasl_authenticate_response *response = answer;
    if (fail_if_refused(self, response->error_code, response->error_message)) return;
    if (self->scram && !rt_bytes_equal(response->auth_bytes, rt_bytes_of(self->server_last)))
        return exchange_fail(self, RT_EACCESS,
                             "the server has not proven that it knows the password",
                             RT_BYTES_LITERAL(""));
    acls_request(self);
}

static const char *base64_of(struct talk *self, struct rt_bytes bytes) {
    struct rt_buf text = {0};
    rt_base64_encode(bytes, false, &text);
    const char *copy = rt_arena_text(self->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return copy;
}

static struct rt_bytes hmac_of(struct talk *self, struct rt_bytes key, const char *text) {
    uint8_t *digest = rt_arena_alloc(self->arena, RT_DIGEST_SIZE_MAX);
    return RT_BYTES(digest, rt_hmac_of(self->scram->digest, key, rt_bytes_of(text), digest));
}

static void proof_send(struct talk *self, struct rt_bytes server_first, struct rt_bytes nonce,
                       struct rt_bytes salted) {
    uint8_t stored_key[RT_DIGEST_SIZE_MAX], proof[RT_DIGEST_SIZE_MAX];
    const char *last = rt_arena_print(self->arena, "c=biws,r=%.*s", TEXT(nonce));
    const char *exchange =
        rt_arena_print(self->arena, "%s,%.*s,%s", self->client_first, TEXT(server_first), last);
    struct rt_bytes client_key = hmac_of(self, salted, "Client Key");
    size_t size = rt_digest_of(self->scram->digest, client_key, stored_key);
    struct rt_bytes signature = hmac_of(self, RT_BYTES(stored_key, size), exchange);
    for (size_t i = 0; i < size; i++) proof[i] = client_key.data[i] ^ signature.data[i];
    self->server_last = rt_arena_print(
        self->arena, "v=%s",
        base64_of(self, hmac_of(self, hmac_of(self, salted, "Server Key"), exchange)));
    last = rt_arena_print(self->arena, "%s,p=%s", last, base64_of(self, RT_BYTES(proof, size)));
    sasl_send(self, rt_bytes_of(last), on_final_sasl_response);
}

static void on_scram_challenge(struct talk *self, const void *answer) {
    const struct proto_kafka_sasl_authenticate_response *response = answer;
    if (fail_if_refused(self, response->error_code, response->error_message)) return;
    struct rt_bytes rest = response->auth_bytes;
    struct rt_bytes nonce = proto_text_take(&rest, ','), salt_text = proto_text_take(&rest, ',');
    struct rt_buf salt = {0};
    uint8_t salted[RT_DIGEST_SIZE_MAX];
    size_t size = 0;
    long iterations =
        rt_bytes_strip(&rest, "i=") ? strtol(rt_arena_text(self->arena, rest), NULL, 10) : 0;
    if (iterations >= BROKER_SCRAM_ITERATIONS_MIN && iterations <= BROKER_SCRAM_ITERATIONS_MAX &&
        rt_bytes_strip(&nonce, "r=") && rt_bytes_starts_with(nonce, rt_bytes_of(self->nonce)) &&
        rt_bytes_strip(&salt_text, "s=") && !rt_base64_decode(salt_text, &salt))
        size = rt_pbkdf2_of(self->scram->digest, rt_bytes_of(self->source->password),
                            rt_buf_bytes(&salt), (uint32_t)iterations, salted);
    rt_buf_fini(&salt);
    if (size) return proof_send(self, response->auth_bytes, nonce, RT_BYTES(salted, size));
    exchange_fail(self, RT_EPROTO, "the challenge of SCRAM is invalid", RT_BYTES_LITERAL(""));
}

static void scram_begin(struct talk *self, struct rt_buf *message) {
    uint8_t random[NONCE_BYTES];
    rt_machine_entropy(rt_loop_machine(self->loop), random, sizeof(random));
    self->nonce = base64_of(self, RT_BYTES(random, sizeof(random)));
    rt_buf_print(message, "n,,n=");
    for (const char *at = self->source->user; *at; at++) {
        if (*at == ',' || *at == '=')
            rt_buf_print(message, "=%02X", (unsigned)*at);
        else
            rt_buf_append(message, RT_BYTES(at, 1));
    }
    rt_buf_print(message, ",r=%s", self->nonce);
    self->client_first =
        rt_arena_text(self->arena, rt_bytes_skip(rt_buf_bytes(message), strlen("n,,")));
}

static void on_sasl_handshake_response(struct talk *self, const void *answer) {
    const struct proto_kafka_sasl_handshake_response *response = answer;
    struct rt_buf message = {0};
    if (fail_if_refused(self, response->error_code, RT_BYTES_LITERAL(""))) return;
    if (self->scram)
        scram_begin(self, &message);
    else
        rt_buf_print(&message, "%c%s%c%s", 0, self->source->user, 0, self->source->password);
    sasl_send(self, rt_buf_bytes(&message),
              self->scram ? on_scram_challenge : on_final_sasl_response);
    rt_buf_fini(&message);
}

// THE CONNECTION

static void on_open(struct rt_conn *conn) {
    struct talk *self = rt_container_of(conn, struct talk, conn);
    if (!self->source->mechanism) return acls_request(self);
    request_send(self, &proto_kafka_sasl_handshake_api,
                 &(struct proto_kafka_sasl_handshake_request){rt_bytes_of(self->source->mechanism)},
                 on_sasl_handshake_response);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct talk *self = rt_container_of(conn, struct talk, conn);
    struct rt_bytes bytes = rt_arena_copy(self->arena, rt_frame_bytes(frame, 0, frame->size));
    answer_fn *answered = self->answered;
    void *response = NULL;
    self->answered = NULL;
    rt_err err = answered ? proto_kafka_response_decode(self->api, &self->header, bytes,
                                                        self->arena, &response)
                          : RT_EPROTO;
    if (!err) return answered(self, response);
    exchange_fail(self, err, "the response cannot be read", rt_bytes_of(rt_err_text(err)));
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct talk *self = rt_container_of(conn, struct talk, conn);
    if (!self->response && !self->err)
        self->err = rt_why_set(
            self->why, why ? why : RT_ERESET, "%s%s",
            why == RT_ETLS ? rt_tls_last_reason() : rt_dial_err_text(why ? why : RT_ERESET),
            self->api ? "; does security.protocol of --command-config fit the port?" : "");
    rt_timer_cancel(&self->limit);
    rt_latch_open(self->done);
}

static void on_exchange_timeout(struct rt_timer *timer) {
    rt_conn_close(&rt_container_of(timer, struct talk, limit)->conn, RT_ETIMEDOUT);
}

static void exchange_start(struct rt_task *task) {
    static const struct rt_conn_events events = {
        .name = "kafka", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    struct talk *self = rt_container_of(task, struct talk, start);
    const struct rt_stream_options options = {
        .framing = RT_FRAMES_BE32, .frame_size_max = RESPONSE_BYTES_MAX, .tls = self->source->tls};
    rt_timer_init(&self->limit, self->loop, on_exchange_timeout, "kafka.limit");
    rt_timer_after(&self->limit, self->source->timeout_ms * RT_NS_PER_MS);
    rt_conn_dial(&self->conn, self->loop, self->address, &events, &options);
}

rt_err kafka_source_acls(const struct kafka_source *source, struct rt_machine *machine,
                         const char *server, struct rt_arena *arena,
                         const struct proto_kafka_describe_acls_response **response,
                         struct rt_why *why) {
    struct talk self = {.source = source,
                        .address =
                            rt_arena_print(arena, "%stcp://%s", source->tls ? "tls+" : "", server),
                        .arena = arena,
                        .loop = rt_machine_loop(machine, 0),
                        .why = why};
    for (size_t i = 0; source->mechanism && i < BROKER_SCRAM_KINDS; i++) {
        if (strcmp(source->mechanism, broker_scram_kinds[i].mechanism) == 0)
            self.scram = &broker_scram_kinds[i];
    }
    if (source->mechanism && !self.scram && strcmp(source->mechanism, "PLAIN") != 0)
        return rt_why_set(why, RT_EACCESS,
                          "sasl.mechanism has to be PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
    cli_run_and_wait(self.loop, &self.start, exchange_start, &self.done);
    *response = self.response;
    return self.response ? RT_OK : self.err;
}
