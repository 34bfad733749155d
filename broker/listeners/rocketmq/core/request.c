#include "broker/listeners/rocketmq/core/request.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/listeners/rocketmq/core/names.h"
#include "proto/decimal.h"
#include "runtime/json/json.h"
#include "runtime/text/decimal.h"

enum { REMARK_SIZE = 1024, JSON_BYTES_MAX = 4 << 20, VERSION_5 = 413 };

// READING

int64_t rocketmq_number(const struct rocketmq_request *request, const char *name,
                        int64_t fallback) {
    int64_t value;
    return proto_decimal_read(rocketmq_field(request, name), &value) ? value : fallback;
}

bool rocketmq_need_number(struct rocketmq_request *request, const char *name, int64_t least,
                          int64_t most, int64_t *value) {
    if (proto_decimal_read(rocketmq_field(request, name), value) && *value >= least &&
        *value <= most)
        return true;
    rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                    "The field %s has to be a number from %" PRId64 " to %" PRId64, name, least,
                    most);
    return false;
}

bool rocketmq_need_group(struct rocketmq_request *request, struct rt_bytes group) {
    if (rocketmq_group_is_legal(group)) return true;
    rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                    "The name of a group has 1 to %d letters, digits, _, -, %% and |",
                    ROCKETMQ_GROUP_BYTES_MAX);
    return false;
}

bool rocketmq_need_json(struct rocketmq_request *request, json_t **object) {
    struct rt_why why = {"it is too large, or is no object"};
    *object = NULL;
    if (request->body.size <= JSON_BYTES_MAX &&
        !rt_json_parse(rt_slice_bytes(request->body), object, &why) && json_is_object(*object))
        return true;
    json_decref(*object);
    *object = NULL;
    rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT, "The body is invalid: %s", why.text);
    return false;
}

struct rt_bytes rocketmq_json_text(const json_t *object, const char *name, struct rt_arena *arena) {
    return rt_arena_copy(arena, rt_bytes_of(rt_json_text_of(object, name)));
}

void rocketmq_request_charge(struct rocketmq_request *request, size_t more) {
    struct rt_account *account = broker_principal_account(&request->conn->principal);
    rt_charge_set(&request->charge, rt_flight_budget(request->server->loop, account),
                  sizeof(*request) + request->arena.chunk_size + request->arena.used_bytes + more);
}

void rocketmq_request_grow(struct rocketmq_request *request, size_t bytes) {
    request->frame_size += bytes;
    request->conn->request_bytes += bytes;
    if (request->overdraws) request->overdrawn_bytes += bytes;
    if (request->overdraws) *request->conn->overdrawn_bytes += bytes;
    rocketmq_request_charge(request, 0);
}

// Allows a small overdraft, since the waiting requests themselves may be filling the memory.
bool rocketmq_request_may_grow(struct rocketmq_request *request) {
    enum { OVERDRAFT_BYTES = 1 << 20 };
    // Polled because free memory in one share depends on all other shares, so no release can signal
    // it. The request also resumes when an overdraft ends, even if memory is still tight.
    enum { ROOM_POLL_MS = 5 };
    request->overdraws = rt_budget_is_tight(request->charge.budget);
    if (!request->overdraws || *request->conn->overdrawn_bytes < OVERDRAFT_BYTES) return true;
    request->conn->postponed = request;
    rocketmq_conn_throttle(request->conn, ROOM_POLL_MS * RT_NS_PER_MS);
    return false;
}

// ANSWERING

void rocketmq_answer_field(struct rocketmq_request *request, const char *name,
                           struct rt_bytes value) {
    assert(request->field_count < ROCKETMQ_ANSWER_FIELDS_MAX);
    request->fields[request->field_count++] =
        (struct proto_rocketmq_field){rt_bytes_of(name), rt_arena_copy(&request->arena, value)};
}

void rocketmq_answer_number(struct rocketmq_request *request, const char *name, int64_t value) {
    char digits[RT_DECIMAL_SIZE];
    rocketmq_answer_field(request, name, rt_decimal_print(value, digits));
}

void rocketmq_end_silently(struct rocketmq_request *request) {
    struct rocketmq_conn *conn = request->conn;
    request->hurry = NULL;
    rt_list_remove(&request->link);
    rt_list_push_back(&conn->ended, &request->link);
    rocketmq_conn_advance_later(conn);
}

void rocketmq_answer_remark(struct rocketmq_request *request, enum proto_rocketmq_result code,
                            struct rt_bytes remark, struct rt_bytes body) {
    struct proto_rocketmq_header header = {.code = (int32_t)code,
                                           .flags = PROTO_ROCKETMQ_IS_ANSWER,
                                           .opaque = request->header.opaque,
                                           .is_binary = request->header.is_binary,
                                           .remark = remark,
                                           .fields = request->fields,
                                           .field_count = request->field_count};
    if (body.size > PROTO_ROCKETMQ_FRAME_BYTES_MAX - PROTO_ROCKETMQ_HEADER_BYTES_MAX) {
        header.code = PROTO_ROCKETMQ_ERROR;
        header.remark = RT_BYTES_LITERAL("The answer is larger than clients accept");
        header.field_count = body.size = 0;
    }
    if (!(request->header.flags & PROTO_ROCKETMQ_IS_ONE_WAY))
        rocketmq_conn_send(request->conn, &header, body);
    rocketmq_end_silently(request);
}

void rocketmq_answer(struct rocketmq_request *request, enum proto_rocketmq_result code,
                     struct rt_bytes body) {
    rocketmq_answer_remark(request, code, RT_BYTES(NULL, 0), body);
}

void rocketmq_answer_json(struct rocketmq_request *request, json_t *body) {
    struct rt_buf text = {0};
    rt_json_print(body, &text);
    json_decref(body);
    rocketmq_answer(request, PROTO_ROCKETMQ_OK, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static void refusal_leave_unanswered(struct rocketmq_request *request, const char *why) {
    if (rt_log_allows(&request->server->log_limit, ROCKETMQ_LISTENER))
        rt_log_warn(ROCKETMQ_LISTENER,
                    "left a refused request unanswered, so that the client repeats it peer=%s "
                    "code=%d why=\"%s\"",
                    rt_conn_peer(&request->conn->net.stream), request->header.code, why);
    rocketmq_end_silently(request);
}

void rocketmq_refuse(struct rocketmq_request *request, enum proto_rocketmq_result code,
                     const char *format, ...) {
    char remark[REMARK_SIZE];
    va_list arguments;
    if (code == PROTO_ROCKETMQ_NOT_PERMITTED && request->header.version < VERSION_5 &&
        request->handler && request->handler->is_silent_in_doubt)
        return rocketmq_end_silently(request);
    va_start(arguments, format);
    vsnprintf(remark, sizeof(remark), format, arguments);
    va_end(arguments);
    if (request->handler && request->handler->answers_only_success &&
        strcmp(request->header.language, "JAVA") != 0)
        return refusal_leave_unanswered(request, remark);
    request->field_count = 0;
    rocketmq_answer_remark(request, code, rt_bytes_of(remark), RT_BYTES(NULL, 0));
}

static enum proto_rocketmq_result code_of(enum broker_reason reason) {
    switch (reason) {
    case BROKER_REASON_NOT_AUTHENTICATED:
    case BROKER_REASON_NOT_AUTHORIZED: return PROTO_ROCKETMQ_NOT_PERMITTED;
    case BROKER_REASON_TOPIC_NAME:
    case BROKER_REASON_SUBSCRIPTION_NAME: return PROTO_ROCKETMQ_BAD_ARGUMENT;
    case BROKER_REASON_TOO_LARGE:
    case BROKER_REASON_SCHEMA:
    case BROKER_REASON_NOT_ENCRYPTED: return PROTO_ROCKETMQ_ILLEGAL_MESSAGE;
    default:
        // A temporary failure is not reported as "busy", after which Java 4.9 does not retry.
        return broker_reason_is_temporary(reason) ? PROTO_ROCKETMQ_UNAVAILABLE
                                                  : PROTO_ROCKETMQ_ERROR;
    }
}

void rocketmq_fail(struct rocketmq_request *request, const struct broker_refusal *refusal) {
    const enum proto_rocketmq_result code = code_of(refusal->reason);
    if (request->handler && request->handler->is_silent_in_doubt &&
        code != PROTO_ROCKETMQ_NOT_PERMITTED)
        return rocketmq_end_silently(request);
    rocketmq_refuse(request, code, "%s", refusal->why);
}

void rocketmq_fail_for_now(struct rocketmq_request *request, const char *why) {
    rocketmq_fail(request, &(struct broker_refusal){BROKER_REASON_NOT_READY, why});
}

void rocketmq_request_free(struct rocketmq_request *request) {
    request->conn->request_count--;
    request->conn->request_bytes -= request->frame_size;
    *request->conn->overdrawn_bytes -= request->overdrawn_bytes;
    rt_list_remove(&request->link);
    rt_charge_end(&request->charge);
    rt_slice_drop(&request->body);
    rt_arena_fini(&request->arena);
    rt_free(request);
}
