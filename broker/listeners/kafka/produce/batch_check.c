#include "broker/listeners/kafka/produce/batch_check.h"

#include "broker/listeners/kafka/core/memory.h"

// Limits on the bytes decompressed on the event loop. By default all clients make batches of at
// most 1 MB.
enum { LOOP_BYTES_MAX = 2 << 20, LOOP_RECOMPRESSED_BYTES_MAX = 128 << 10, LIMIT_FACTOR = 8 };

static bool needs_other_codec(const struct kafka_batch_check *check) {
    return check->codec >= 0 &&
           check->codec != (check->head.attributes & PROTO_KAFKA_BATCH_COMPRESSION);
}

static void batch_validate(struct kafka_batch_check *check, struct broker_form_scratch *scratch) {
    check->verdict = broker_batch_check(scratch, check->sent, &check->rules, &check->head);
    if (check->verdict.error || !needs_other_codec(check)) return;
    size_t size_max = check->head.records.size + check->growth_max;
    if (size_max > check->rules.size_max - PROTO_KAFKA_BATCH_HEAD_SIZE)
        size_max = check->rules.size_max - PROTO_KAFKA_BATCH_HEAD_SIZE;
    check->is_recompressed = broker_batch_recompress(
        scratch, &check->head, (enum proto_kafka_compression)check->codec, size_max);
}

// Decompressed records may take half of a request's memory, since the codec also needs a window or
// an output buffer.
static size_t decompressed_bytes_max(const struct kafka_batch_check *check) {
    size_t half = kafka_request_bytes_max(check->request->server->loop) / 2;
    return half < BROKER_FORM_PLAIN_MAX ? half : BROKER_FORM_PLAIN_MAX;
}

static bool needs_higher_decompress_limit(const struct kafka_batch_check *check) {
    return check->verdict.error == BROKER_BATCH_TOO_LARGE &&
           check->sent.size <= check->rules.size_max &&
           check->rules.plain_max < decompressed_bytes_max(check);
}

// ON A THREAD

static void decompress_limit_raise(struct kafka_batch_check *check);

static void batch_check_run_on_worker(struct rt_work *work) {
    struct kafka_batch_check *check = rt_container_of(work, struct kafka_batch_check, work);
    batch_validate(check, check->own_scratch);
}

static void on_check_done(struct rt_work *work);

// Runs the first queued check on the loop's own extra thread, since in a standalone the shared
// workers also do the disk I/O.
static void oldest_check_submit_to_worker(struct kafka_server *server) {
    struct kafka_batch_check *first =
        rt_container_of(server->batch_checks.next, struct kafka_batch_check, link);
    rt_work_submit_detached(&first->work, server->loop, batch_check_run_on_worker, on_check_done,
                            "kafka.batch_check");
}

static void on_check_done(struct rt_work *work) {
    struct kafka_batch_check *check = rt_container_of(work, struct kafka_batch_check, work);
    struct kafka_server *server = check->request->server;
    rt_list_remove(&check->link);
    if (!rt_list_is_empty(&server->batch_checks)) oldest_check_submit_to_worker(server);
    if (needs_higher_decompress_limit(check)) return decompress_limit_raise(check);
    check->request->state = check->request_state;
    kafka_request_yield(check->request, check->done);
}

static void check_enqueue_for_worker(struct kafka_request *request) {
    struct kafka_batch_check *check = request->state;
    rt_list_push_back(&request->server->batch_checks, &check->link);
    if (request->server->batch_checks.next == &check->link)
        oldest_check_submit_to_worker(request->server);
}

static void decompress_limit_raise(struct kafka_batch_check *check) {
    size_t limit = check->rules.plain_max * LIMIT_FACTOR;
    check->rules.plain_max =
        limit < decompressed_bytes_max(check) ? limit : decompressed_bytes_max(check);
    broker_form_scratch_fini(check->own_scratch);
    if (kafka_request_reserve(check->request, 2 * check->rules.plain_max, check_enqueue_for_worker))
        check_enqueue_for_worker(check->request);
}

// ON THE LOOP

bool kafka_batch_check_start(struct kafka_batch_check *check) {
    struct kafka_request *request = check->request;
    struct broker_form_scratch *scratch = request->server->states[KAFKA_PRODUCE];
    size_t loop_max = check->sent.size > LOOP_BYTES_MAX ? check->sent.size : LOOP_BYTES_MAX;
    check->is_recompressed = false;
    check->rules.plain_max = check->codec >= 0 ? LOOP_RECOMPRESSED_BYTES_MAX : loop_max;
    batch_validate(check, scratch);
    if (check->codec >= 0 && needs_higher_decompress_limit(check) && !needs_other_codec(check)) {
        check->rules.plain_max = loop_max;
        batch_validate(check, scratch);
    }
    if (!needs_higher_decompress_limit(check)) return true;
    check->own_scratch = RT_NEW(struct broker_form_scratch);
    check->request_state = request->state;
    request->state = check;
    decompress_limit_raise(check);
    return false;
}

void kafka_batch_check_end(struct kafka_batch_check *check) {
    if (!check->own_scratch) return;
    broker_form_scratch_fini(check->own_scratch);
    rt_free(check->own_scratch);
    check->own_scratch = NULL;
    kafka_request_charge_memory(check->request);
}
