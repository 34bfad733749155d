// The sanity check: in each shard it adds an entry, waits until it is durable, reads it and
// compares it. Each time it uses a new ledger id from a range that clients never get. The ledger is
// deleted afterwards, or by the next garbage collection if the process ends before.
#include <string.h>

#include "bookie/server/node/admin.h"

enum { BODY = 64, HEAD = 32 };

struct sanity {
    struct rt_http_request *request;
    struct rt_task task;  // to a shard and back
    struct bookie_shard *shard;
    unsigned checked;     // shards
    int64_t spread_from;  // the first id of the last step of the rule
    struct bookie_call call;
    struct bookie_ledger_delete_op delete_op;
    uint8_t body[BODY];
    int64_t ledger;
    bool has_passed;
};

static void reply(struct rt_http_request *request, bool has_passed, bool read_only) {
    json_t *json = json_object();
    rt_json_set_bool(json, "passed", has_passed);
    rt_json_set_bool(json, "readOnly", read_only);
    bookie_admin_reply(request, json);
}

static void next_check(struct rt_task *task);

static void deleted(struct bookie_ledger_delete_op *op, rt_err err) {
    struct sanity *sanity = rt_container_of(op, struct sanity, delete_op);
    if (err) sanity->has_passed = false;
    rt_task_init(&sanity->task, next_check, "bookie.sanity");
    rt_post(sanity->shard->options.bookie_loop, &sanity->task);
}

static void clean_up(struct sanity *sanity) {
    bookie_core_on_deletion(sanity->shard->core, sanity->ledger, false);
    sanity->delete_op.done = deleted;
    bookie_ledger_delete(sanity->shard->store, &sanity->delete_op, sanity->ledger);
}

static void read_done(struct bookie_call *call) {
    struct sanity *sanity = rt_container_of(call, struct sanity, call);
    if (call->response.code == PROTO_BK_OK && call->body_count == 1)
        sanity->has_passed =
            rt_bytes_equal(rt_slice_bytes(call->bodies[0]), RT_BYTES(sanity->body, BODY));
    bookie_call_fini(call);
    clean_up(sanity);
}

static void call_start(struct sanity *sanity, enum proto_bk_kind kind,
                       void (*done)(struct bookie_call *call)) {
    static const uint8_t key[PROTO_BK_KEY_SIZE] = "sanity";
    struct bookie_call *call = &sanity->call;
    call->request = (struct proto_bk_request){.form = PROTO_BK_V3,
                                              .kind = kind,
                                              .version = 3,
                                              .flags = PROTO_BK_HAS_KEY,
                                              .ledger = sanity->ledger,
                                              .key = RT_BYTES(key, sizeof(key)),
                                              .body = RT_BYTES(sanity->body, BODY)};
    call->frame = rt_slice_static(call->request.body);  // valid as long as the request
    call->done = done;
    call->since_ns = rt_loop_now(sanity->shard->loop);
    if (bookie_core_call(sanity->shard->core, call)) done(call);
}

static void add_done(struct bookie_call *call) {
    struct sanity *sanity = rt_container_of(call, struct sanity, call);
    bool is_written = call->response.code == PROTO_BK_OK;
    bookie_call_fini(call);
    if (is_written)
        call_start(sanity, PROTO_BK_READ, read_done);
    else
        clean_up(sanity);
}

static void shard_check(struct rt_task *task) {
    struct sanity *sanity = rt_container_of(task, struct sanity, task);
    struct rt_writer w = rt_writer_over(sanity->body, HEAD);
    rt_write_be64(&w, (uint64_t)sanity->ledger);
    rt_write_be64(&w, 0);
    rt_write_be64(&w, UINT64_MAX);  // LAC -1
    rt_write_be64(&w, BODY - HEAD);
    rt_random_fill(rt_loop_random(sanity->shard->loop), sanity->body + HEAD, BODY - HEAD);
    sanity->has_passed = false;
    call_start(sanity, PROTO_BK_ADD, add_done);
}

// Runs on the bookie's loop. The last step of the rule spreads these ids over all shards.
static void next_check(struct rt_task *task) {
    struct sanity *sanity = rt_container_of(task, struct sanity, task);
    struct bookie_node *node = bookie_admin_node(sanity->request);
    if (!sanity->has_passed || sanity->checked == node->shard_count)
        return reply(sanity->request, sanity->has_passed, false);
    do {
        sanity->ledger = BOOKIE_SANITY_FIRST_ID +
                         (int64_t)rt_random_below(rt_loop_random(node->loop), UINT32_MAX);
    } while (bookie_shard_of(&node->cookies.rule, sanity->ledger) != sanity->checked &&
             sanity->ledger >= sanity->spread_from);
    sanity->shard = node->shards[bookie_shard_of(&node->cookies.rule, sanity->ledger)];
    sanity->checked++;
    rt_task_init(task, shard_check, "bookie.sanity");
    rt_post(sanity->shard->loop, task);
}

void bookie_admin_sanity(struct rt_http_request *request) {
    struct bookie_node *node = bookie_admin_node(request);
    const struct bookie_shard_rule *rule = &node->cookies.rule;
    if (node->phase != BOOKIE_RUNNING || node->has_failed) return reply(request, false, false);
    if (bookie_node_is_read_only(node)) return reply(request, false, true);
    struct sanity *sanity = rt_arena_zero(rt_http_arena(request), 1, sizeof(*sanity));
    sanity->request = request;
    sanity->spread_from = rule->step_count ? rule->steps[rule->step_count - 1].from : 0;
    sanity->has_passed = true;
    next_check(&sanity->task);
}
