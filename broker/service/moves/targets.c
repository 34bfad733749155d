// The key of a question is the name of the cluster. Its bytes are the awaited position, as be64
// ledger and entry, or are empty for the present end of the topic. The answer is empty if the
// cluster has everything up to there, and otherwise that position.
#include "broker/service/moves/targets.h"

#include "broker/half_names.h"
#include "broker/mirror_names.h"
#include "broker/parts/replication/positions/moves.h"
#include "broker/service/resolve.h"
#include "broker/service/rpc/fan_out.h"
#include "broker/service/topic_cache.h"
#include "runtime/text/suffix.h"

#define HANDLER "moves.replicated"

enum { POSITION_SIZE = 16, CALLS_MAX = 16, PAUSE_MIN_MS = 10, PAUSE_MAX_MS = 1000 };

// THE OWNER OF A TARGET

struct question {
    struct broker_remote_request *request;
    struct broker_wait wait;
};

static void on_topic(struct broker_wait *wait, rt_err err) {
    struct question *self = rt_container_of(wait, struct question, wait);
    struct broker_remote_request *request = self->request;
    const struct broker_topic *topic = wait->topic;
    uint8_t answer[POSITION_SIZE];
    struct rt_writer writer = rt_writer_over(answer, sizeof(answer));
    bool has_passed = err == RT_ENOTFOUND;
    rt_free(self);
    if (!err && topic->state != BROKER_TOPIC_READY) err = RT_EAGAIN;
    if (!err) {
        struct rt_reader reader = rt_reader_over(request->bytes);
        struct proto_ml_position end = broker_ledger_list_end(managed_ledger_spans(topic->log));
        if (request->bytes.size == POSITION_SIZE) {
            end.ledger = (int64_t)rt_read_be64(&reader);
            end.entry = (int64_t)rt_read_be64(&reader);
        }
        rt_write_be64(&writer, (uint64_t)end.ledger);
        rt_write_be64(&writer, (uint64_t)end.entry);
        has_passed = replication_has_passed(topic, request->key, end);
    }
    const struct broker_refusal refusal = {BROKER_REASON_NOT_READY, rt_err_text(err)};
    broker_remote_answer(request, err && !has_passed ? &refusal : NULL,
                         RT_BYTES(answer, err || has_passed ? 0 : sizeof(answer)));
}

static void question_run(struct broker_remote_request *request) {
    if (!request->topic->is_persistent)
        return broker_remote_answer(request, NULL, RT_BYTES(NULL, 0));
    struct question *self = RT_NEW(struct question);
    self->request = request;
    self->wait.done = on_topic;
    broker_topic_get(request->service->topics, request->topic, &self->wait, false);
}

// THE SOURCE first finds the logs of its targets, and then asks in rounds.

struct log {
    struct rt_bytes full;
    uint8_t end[POSITION_SIZE];
    bool has_end, has_passed;
};

struct job {
    struct replication_targets_wait *wait;
    struct broker_service *service;
    struct rt_arena arena;
    struct rt_bytes cluster;
    struct rt_bytes targets;    // whose logs are not known yet
    struct broker_name target;  // the first of them
    struct rt_buf implied;      // targets that follow from those
    struct broker_record_watch record;
    struct broker_wholes_query listing;
    struct rt_buf logs;  // struct log
    size_t passed;
    struct broker_fan_out round;
    struct rt_timer pause;
    uint64_t began_ns;
};

static void job_abandon(struct replication_targets_wait *wait) {
    struct job *self = wait->job;
    wait->job = NULL;
    broker_record_watch_end(&self->record);
    broker_fan_out_abandon(&self->round);
    rt_timer_cancel(&self->pause);
    broker_survey_wholes_abandon(&self->listing);
    rt_buf_fini(&self->implied);
    rt_buf_fini(&self->logs);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

// The pauses lengthen a wait by a quarter at most.
static void job_pause(struct job *self) {
    const uint64_t waited_ms = (rt_loop_now(self->service->loop) - self->began_ns) / RT_NS_PER_MS;
    const uint64_t pause_ms = PAUSE_MIN_MS + waited_ms / 4;
    rt_timer_after(&self->pause,
                   (pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS) * RT_NS_PER_MS);
}

static struct log *log_at(const struct job *self, size_t index) {
    return (struct log *)(void *)self->logs.data + index;
}

static void log_add(struct job *self, struct rt_bytes full) {
    const struct log log = {.full = rt_arena_copy(&self->arena, full)};
    rt_buf_append(&self->logs, RT_BYTES(&log, sizeof(log)));
}

// A retry of RocketMQ waits on the companion of its topic's first queue.
static void logs_add(struct job *self, const struct broker_topic_record *record) {
    struct rt_buf full = {0};
    struct broker_name first;
    const size_t first_at = self->logs.size / sizeof(struct log);
    for (int64_t i = record->partitions ? 0 : -1; i < (int64_t)record->partitions; i++) {
        broker_partition_name(&self->target, i, &full);
        log_add(self, rt_buf_bytes(&full));
        rt_buf_clear(&full);
    }
    if (rt_bytes_starts_with(self->target.local, RT_BYTES_LITERAL(BROKER_GROUP_RETRIES_PREFIX)) &&
        !broker_name_parse(log_at(self, first_at)->full, &first)) {
        uint8_t id[BROKER_RECORD_ID_SIZE];
        broker_topic_record_id(record, id);
        broker_delays_companion(&first, broker_record_tag(id), &full);
        log_add(self, rt_buf_bytes(&full));
    }
    rt_buf_fini(&full);
}

static struct rt_bytes target_first(const struct job *self) {
    return rt_bytes_of((const char *)self->targets.data);
}

static void target_end(struct job *self) {
    self->targets = rt_bytes_skip(self->targets, target_first(self).size + 1);
    if (self->targets.size || !self->implied.size) return;
    self->targets = rt_arena_copy(&self->arena, rt_buf_bytes(&self->implied));
    rt_buf_clear(&self->implied);
}

static void letters_imply(struct job *self) {
    const struct rt_bytes full = self->target.full;
    if (!rt_bytes_ends_with(full, REPLICATION_RETRIES_SUFFIX)) return;
    self->wait->has_retries = true;
    rt_buf_append(&self->implied,
                  RT_BYTES(full.data, full.size - strlen(REPLICATION_RETRIES_SUFFIX)));
    rt_buf_print(&self->implied, REPLICATION_LETTERS_SUFFIX "%c", 0);
}

static void on_listed(struct broker_wholes_query *query, rt_err err, const struct rt_bytes *locals,
                      size_t count) {
    struct job *self = rt_container_of(query, struct job, listing);
    if (err) return job_pause(self);
    for (size_t i = 0; i < count; i++)
        rt_buf_print(&self->implied, "persistent://%s/%.*s%c", (const char *)self->targets.data,
                     (int)locals[i].size, (const char *)locals[i].data, 0);
    target_end(self);
    rt_timer_after(&self->pause, 0);
}

static void on_record(struct broker_record_watch *watch, rt_err err,
                      const struct broker_topic_record *record) {
    struct job *self = rt_container_of(watch, struct job, record);
    broker_record_watch_end(watch);
    if (err && err != RT_ENOTFOUND) return job_pause(self);
    if (!err) {
        logs_add(self, record);
        letters_imply(self);
    }
    target_end(self);
    rt_timer_after(&self->pause, 0);
}

static bool call_prepare(struct broker_fan_out *round, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    const struct job *self = rt_container_of(round, struct job, round);
    const struct log *log = log_at(self, index);
    (void)scratch;
    call->handler = HANDLER;
    call->topic = log->full;
    call->key = self->cluster;
    call->bytes = RT_BYTES(log->end, log->has_end ? sizeof(log->end) : 0);
    return !log->has_passed;
}

// No topic has an invalid name.
static bool call_answered(struct broker_fan_out *round, size_t index,
                          const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct job *self = rt_container_of(round, struct job, round);
    struct log *log = log_at(self, index);
    log->has_passed = refusal ? refusal->reason == BROKER_REASON_TOPIC_NAME : !answer.size;
    self->passed += log->has_passed;
    if (refusal || answer.size != sizeof(log->end)) return false;
    memcpy(log->end, answer.data, answer.size);
    log->has_end = true;
    return false;
}

static void round_done(struct broker_fan_out *round) {
    struct job *self = rt_container_of(round, struct job, round);
    if (self->passed < round->count) return job_pause(self);
    rt_timer_after(&self->pause, 0);
}

static void job_run(struct rt_timer *pause) {
    struct job *self = rt_container_of(pause, struct job, pause);
    struct replication_targets_wait *wait = self->wait;
    for (; self->targets.size; target_end(self)) {
        const char *first = (const char *)self->targets.data;
        if (!strstr(first, "://"))
            return broker_survey_wholes(self->service, first, &self->listing);
        if (broker_name_parse(target_first(self), &self->target) || !self->target.is_persistent)
            continue;
        // It is never replicated, and a question would assign a bundle of any such name.
        if (broker_namespace_needs_no_record(self->target.space)) continue;
        self->record.only_if_subscribed =
            rt_bytes_ends_with(self->target.full, REPLICATION_RETRIES_SUFFIX);
        if (self->target.partition < 0)
            return broker_record_watch_start(&self->record, self->service, &self->target);
        log_add(self, self->target.full);
    }
    self->round = (struct broker_fan_out){.count = self->logs.size / sizeof(struct log),
                                          .concurrency = CALLS_MAX,
                                          .prepare = call_prepare,
                                          .answered = call_answered,
                                          .done = round_done};
    if (self->passed < self->round.count && broker_fan_out_start(self->service, &self->round))
        return;
    job_abandon(wait);
    wait->done(wait);
}

static void job_start(void *service, struct replication_targets_wait *wait, const char *cluster,
                      struct rt_bytes targets) {
    struct job *self = wait->job = RT_NEW(struct job);
    self->wait = wait;
    self->service = service;
    self->cluster = rt_arena_copy(&self->arena, rt_bytes_of(cluster));
    self->targets = rt_arena_copy(&self->arena, targets);
    self->record.read = on_record;
    self->listing.done = on_listed;
    wait->has_retries = false;
    self->began_ns = rt_loop_now(self->service->loop);
    rt_timer_init(&self->pause, self->service->loop, job_run, "broker.move_targets");
    rt_timer_after(&self->pause, 0);
}

void broker_move_targets_serve(struct broker_service *service) {
    broker_remote_handler_add(
        service, &(struct broker_remote_handler){.name = HANDLER, .run = question_run});
    replication_serve_targets(service->topics,
                              (struct replication_targets_server){job_start, job_abandon, service});
}
