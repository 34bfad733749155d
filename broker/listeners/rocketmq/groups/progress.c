// The progress of a group for mqadmin, and resets. Both ask the queues of a topic about offsets.
#include <inttypes.h>
#include <stdlib.h>

#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/popped.h"
#include "broker/listeners/rocketmq/groups/settings.h"
#include "broker/listeners/rocketmq/read/sheet.h"
#include "broker/names/kafka.h"

enum { QUEUES_MAX = 65536 };

// PROGRESS. A row has the group's offset, and as its value the time of the message before it.

struct progress {
    struct rocketmq_request *request;
    struct rt_bytes group;
    struct rocketmq_mark *marks;  // by topic, with its name for clients
    size_t count, at;
    size_t queues;
    struct broker_name name;
    struct rocketmq_lookup lookup;
    struct rocketmq_sheet *first, **last;
};

static void progress_answer(const struct progress *self) {
    struct rt_buf body = {0};
    for (const struct rocketmq_sheet *sheet = self->first; sheet; sheet = sheet->next) {
        for (const struct rocketmq_row *row = sheet->rows; row < sheet->rows + sheet->count;
             row++) {
            const struct broker_offset_bounds *bounds = &row->lookup.answer.bounds;
            const int64_t start = bounds->start < 0 ? 0 : bounds->start;
            const int64_t offset = row->offset < 0 ? start : row->offset;
            rocketmq_row_key_print(row, &body);
            rt_buf_print(&body,
                         "{\"brokerOffset\":%" PRId64 ",\"consumerOffset\":%" PRId64
                         ",\"lastTimestamp\":%" PRId64 ",\"pullOffset\":%" PRId64 "}",
                         bounds->stable, offset, row->value, offset);
        }
    }
    rt_buf_print(&body, "%s}}", body.size ? "" : "{\"offsetTable\":{");
    rocketmq_answer(self->request, PROTO_ROCKETMQ_OK, rt_buf_bytes(&body));
    rt_buf_fini(&body);
}

// Finds the time of the last consumed message, which is in the entry after the position found.
static bool consumed_time_query_continue(struct rocketmq_row *row) {
    struct broker_offset_request *query = &row->lookup.query;
    const struct broker_offset_answer *answer = &row->lookup.answer;
    if (query->subject == BROKER_OFFSET_BEHIND_POSITION && answer->timestamp > 0)
        row->value = answer->timestamp;
    if (query->subject != BROKER_OFFSET_TO_POSITION || row->offset <= answer->bounds.start ||
        row->offset > answer->bounds.end)
        return false;
    *query = (struct broker_offset_request){.subject = BROKER_OFFSET_BEHIND_POSITION,
                                            .position = answer->position,
                                            .dates_next_record = true};
    return true;
}

static void next_topic_describe(struct progress *self);

static void on_offsets_filled(struct rocketmq_sheet *sheet) {
    next_topic_describe(sheet->request->state);
}

// A group that has both pulled and popped is at the later of its positions.
static void last_consumed_times_find(struct rocketmq_sheet *sheet) {
    for (size_t i = 0; i < sheet->count; i++) {
        struct rocketmq_row *row = &sheet->rows[i];
        if (row->offset > 0)
            row->lookup.query = (struct broker_offset_request){.subject = BROKER_OFFSET_TO_POSITION,
                                                               .value = row->offset - 1,
                                                               .avoids_store = true};
    }
    rocketmq_sheet_fill(sheet, consumed_time_query_continue, on_offsets_filled);
}

static void on_topic_found(struct rocketmq_lookup *lookup) {
    struct progress *self = rt_container_of(lookup, struct progress, lookup);
    const struct rocketmq_topic *topic = &lookup->topic;
    const size_t first = self->at;
    while (self->at < self->count && rt_bytes_equal(self->marks[self->at].topic, lookup->given))
        self->at++;
    if (topic->presence == ROCKETMQ_TOPIC_UNDECIDED)
        return rocketmq_fail_for_now(self->request, topic->why);
    if (topic->presence != ROCKETMQ_TOPIC_EXISTS) return next_topic_describe(self);
    self->queues += topic->partitions;
    if (self->queues > QUEUES_MAX)
        return rocketmq_refuse(self->request, PROTO_ROCKETMQ_ERROR,
                               "The group has more than %d queues: name a topic", QUEUES_MAX);
    struct rocketmq_sheet *sheet = *self->last =
        rocketmq_sheet_new(self->request, topic, 0, topic->partitions);
    bool may_pop = false;
    self->last = &sheet->next;
    for (const struct rocketmq_mark *mark = &self->marks[first]; mark < &self->marks[self->at];
         mark++) {
        may_pop |= mark->offset < 0;
        if (mark->queue >= sheet->count || mark->offset < 0 ||
            memcmp(&mark->topic_id, topic->id, sizeof(topic->id)) != 0)
            continue;
        sheet->rows[mark->queue].offset = mark->offset;
    }
    if (!may_pop) return last_consumed_times_find(sheet);
    rocketmq_pop_fanout_start(sheet, self->group, BROKER_LEASE_DESCRIBE, false,
                              last_consumed_times_find);
}

static void on_topic_access_permitted(struct rocketmq_request *request) {
    struct progress *self = request->state;
    self->lookup = rocketmq_lookup_of(request, self->marks[self->at].topic, on_topic_found);
    rocketmq_lookup_start(request->server, &self->lookup);
}

static void next_topic_describe(struct progress *self) {
    struct rocketmq_request *request = self->request;
    if (request->conn->is_closed || request->server->is_stopping)
        return rocketmq_fail_for_now(request, "The broker is stopping");
    while (self->at < self->count &&
           !rocketmq_topic_resolve(request->conn->space, self->marks[self->at].topic,
                                   &request->arena, &self->name))
        self->at++;
    if (self->at == self->count) return progress_answer(self);
    rocketmq_request_permit(
        request, rocketmq_topic_access(request, &self->name, RT_BYTES(NULL, 0), BROKER_OP_DESCRIBE),
        on_topic_access_permitted);
}

static int mark_compare(const void *a, const void *b) {
    return rt_bytes_compare(((const struct rocketmq_mark *)a)->topic,
                            ((const struct rocketmq_mark *)b)->topic);
}

// A topic that the request names is shown also without offsets.
static void on_group_offsets_listed(struct rocketmq_request *request,
                                    const struct broker_refusal *refusal, struct rt_bytes answer) {
    if (refusal) return rocketmq_fail(request, refusal);
    struct progress *self = request->state;
    struct rocketmq_mark mark = {.topic = rocketmq_field(request, "topic"), .offset = -1};
    const struct rt_bytes wanted = mark.topic;
    struct rt_reader reader = rt_reader_over(rt_arena_copy(&request->arena, answer));
    struct rt_buf marks = {0};
    if (wanted.size) rt_buf_append(&marks, RT_BYTES(&mark, sizeof(mark)));
    while (rocketmq_mark_read(&reader, &mark)) {
        mark.topic = broker_kafka_name_of(mark.topic, &request->arena);
        if (!wanted.size || rt_bytes_equal(mark.topic, wanted))
            rt_buf_append(&marks, RT_BYTES(&mark, sizeof(mark)));
    }
    self->count = marks.size / sizeof(mark);
    self->marks = rt_arena_zero(&request->arena, self->count + 1, sizeof(mark));
    if (marks.size) memcpy(self->marks, marks.data, marks.size);
    rt_buf_fini(&marks);
    qsort(self->marks, self->count, sizeof(mark), mark_compare);
    next_topic_describe(self);
}

void rocketmq_progress_handle(struct rocketmq_request *request) {
    struct progress *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->request = request;
    self->group = rocketmq_field(request, "consumerGroup");
    self->last = &self->first;
    rocketmq_coordinator_ask(request, self->group, ROCKETMQ_LIST_OFFSETS, RT_BYTES(NULL, 0),
                             on_group_offsets_listed);
}

// RESETS. A row's `offset` is its target.

static bool reset_target_offset_set(struct rocketmq_row *row) {
    const struct broker_offset_answer *answer = &row->lookup.answer;
    if (row->offset < 0) row->offset = answer->offset < 0 ? answer->bounds.stable : answer->offset;
    return false;
}

// A group that only pops gets no offsets, since their lag would grow for ever.
static void offsets_reset(struct rocketmq_sheet *sheet) {
    struct rocketmq_request *request = sheet->request;
    struct rocketmq_mark mark = {.topic = sheet->topic.name.local,
                                 .stamp_ns = rocketmq_timestamp_next(request->server)};
    struct rt_buf bytes = {0}, body = {0};
    memcpy(&mark.topic_id, sheet->topic.id, sizeof(mark.topic_id));
    for (const struct rocketmq_row *row = sheet->rows; row < sheet->rows + sheet->count; row++) {
        mark.queue = row->queue;
        mark.offset = row->offset;
        if (!sheet->only_pops) rocketmq_mark_append(&bytes, &mark);
        rocketmq_row_key_print(row, &body);
        rt_buf_print(&body, "%" PRId64, row->offset);
    }
    rt_buf_print(&body, "}}");
    rocketmq_group_change(request, "resetOffset", rocketmq_field(request, "group"), ROCKETMQ_RESET,
                          &bytes, rt_arena_copy(&request->arena, rt_buf_bytes(&body)));
    rt_buf_fini(&body);
}

static void on_offsets_listed(struct rocketmq_request *request,
                              const struct broker_refusal *refusal, struct rt_bytes answer) {
    if (refusal) return rocketmq_fail(request, refusal);
    struct rocketmq_sheet *sheet = request->state;
    struct rt_reader reader = rt_reader_over(answer);
    bool pops = false, pulls = false;
    for (struct rocketmq_mark mark; rocketmq_mark_read(&reader, &mark);) {
        pops |= mark.offset < 0 && rt_bytes_equal(mark.topic, sheet->topic.given);
        pulls |= mark.offset >= 0 && rt_bytes_equal(mark.topic, sheet->topic.name.local);
    }
    sheet->only_pops = pops && !pulls;
    rocketmq_pop_fanout_start(sheet, rocketmq_field(request, "group"), BROKER_LEASE_RESET, !pops,
                              offsets_reset);
}

static void on_reset_targets_found(struct rocketmq_sheet *sheet) {
    struct rocketmq_request *request = sheet->request;
    const struct broker_offset_bounds *bounds = &sheet->rows->lookup.answer.bounds;
    if (sheet->rows->offset < bounds->start || sheet->rows->offset > bounds->end)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "The queue has the offsets from %" PRId64 " to %" PRId64,
                               bounds->start, bounds->end);
    request->state = sheet;
    rocketmq_coordinator_ask(request, rocketmq_field(request, "group"), ROCKETMQ_LIST_OFFSETS,
                             RT_BYTES(NULL, 0), on_offsets_listed);
}

// A negative time means the end.
static void on_reset_topic_found(struct rocketmq_request *request,
                                 const struct rocketmq_topic *topic) {
    const int64_t queue = rocketmq_number(request, "queueId", -1);
    int64_t time_ms;
    if (!rocketmq_need_number(request, "timestamp", INT64_MIN, INT64_MAX, &time_ms)) return;
    struct rocketmq_sheet *sheet = queue < 0
                                       ? rocketmq_sheet_new(request, topic, 0, topic->partitions)
                                       : rocketmq_sheet_new(request, topic, (uint32_t)queue, 1);
    if (queue >= 0) sheet->rows->offset = rocketmq_number(request, "offset", -1);
    for (size_t i = 0; time_ms >= 0 && sheet->rows->offset < 0 && i < sheet->count; i++)
        sheet->rows[i].lookup.query = (struct broker_offset_request){
            .subject = BROKER_OFFSET_AT_TIME, .value = time_ms, .by_publish_time = true};
    rocketmq_sheet_fill(sheet, reset_target_offset_set, on_reset_targets_found);
}

void rocketmq_reset_handle(struct rocketmq_request *request) {
    rocketmq_request_find_queue_for_group(request, rocketmq_field(request, "topic"),
                                          rocketmq_number(request, "queueId", -1),
                                          rocketmq_field(request, "group"), on_reset_topic_found);
}
