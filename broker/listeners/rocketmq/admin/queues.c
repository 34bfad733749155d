// Asks each queue of a topic for its start and end, and for its offsets a minute, an hour and a day
// ago. So the rates count the messages of all protocols and brokers, as far as they are still
// stored.
#include <inttypes.h>

#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/read/sheet.h"

enum { MS_PER_S = 1000 };
// If a queue's offsets rise by more than this in a period, that counts as the jump after a restore.
#define COUNT_MAX INT32_MAX
enum query { MINUTE, HOUR, DAY, PERIODS, LAST_TIME = PERIODS };
static const struct {
    const char *name;
    int64_t seconds;
} periods[PERIODS] = {{"statsMinute", 60}, {"statsHour", 3600}, {"statsDay", 86400}};

// Each row's `value` holds the `enum query` that is under way for it.
struct inspection {
    bool is_status;  // otherwise only the rates are wanted
    bool has_leapt;
    int64_t counts[PERIODS];
};

// ANSWERING

static double rate_of(const struct inspection *self, enum query period) {
    return (double)self->counts[period] / (double)periods[period].seconds;
}

static void status_answer(struct rocketmq_sheet *sheet) {
    const struct inspection *self = sheet->request->state;
    struct rt_buf body = {0};
    for (const struct rocketmq_row *row = sheet->rows; row < sheet->rows + sheet->count; row++) {
        const struct broker_offset_answer *answer = &row->lookup.answer;
        rocketmq_row_key_print(row, &body);
        rt_buf_print(&body,
                     "{\"lastUpdateTimestamp\":%" PRId64 ",\"maxOffset\":%" PRId64
                     ",\"minOffset\":%" PRId64 "}",
                     answer->timestamp > 0 ? answer->timestamp : 0, answer->bounds.end,
                     answer->bounds.start);
    }
    rt_buf_print(&body, "}");
    if (!self->has_leapt) rt_buf_print(&body, ",\"topicPutTps\":%.2f", rate_of(self, MINUTE));
    rt_buf_print(&body, "}");
    rocketmq_answer(sheet->request, PROTO_ROCKETMQ_OK, rt_buf_bytes(&body));
    rt_buf_fini(&body);
}

static void rates_answer(struct rocketmq_sheet *sheet) {
    const struct inspection *self = sheet->request->state;
    if (self->has_leapt)
        return rocketmq_refuse(sheet->request, PROTO_ROCKETMQ_ERROR,
                               "The topic has no figures for a day after its offsets have leapt");
    json_t *body = json_object();
    for (enum query period = MINUTE; period < PERIODS; period++)
        json_object_set_new(body, periods[period].name,
                            json_pack("{s:I,s:f}", "sum", (json_int_t)self->counts[period], "tps",
                                      rate_of(self, period)));
    rocketmq_answer_json(sheet->request, body);
}

// ASKING

static void queue_offset_query_set(struct rocketmq_row *row, enum query next) {
    struct broker_offset_request *query = &row->lookup.query;
    row->value = next;
    *query = (struct broker_offset_request){.subject = BROKER_OFFSET_AT_LARGEST_TIME,
                                            .reads_uncommitted = true};
    if (next == LAST_TIME) return;
    query->subject = BROKER_OFFSET_AT_TIME;
    query->by_publish_time = query->only_bisects = true;
    query->value =
        (int64_t)rocketmq_wall_ms(row->sheet->request->server) - periods[next].seconds * MS_PER_S;
}

static bool queue_offset_answer_record(struct rocketmq_row *row) {
    const struct rocketmq_request *request = row->sheet->request;
    const struct broker_offset_answer *answer = &row->lookup.answer;
    struct inspection *self = request->state;
    if (answer->bounds.start < 0 || request->conn->is_closed || request->server->is_stopping)
        row->sheet->failure = BROKER_OFFSETS_NOT_KNOWN;
    if (row->sheet->failure || row->value == LAST_TIME) return false;
    const int64_t count = answer->offset < 0 ? 0 : answer->bounds.end - answer->offset;
    if (count > COUNT_MAX)
        self->has_leapt = true;
    else
        self->counts[row->value] += count;
    queue_offset_query_set(row, self->is_status ? LAST_TIME : (enum query)(row->value + 1));
    return self->is_status || row->value < PERIODS;
}

// statsAll only looks: it visits every topic, and must not give offsets to the topics of other
// protocols.
static void on_topic_found(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    struct inspection *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    struct rocketmq_sheet *sheet = rocketmq_sheet_new(request, topic, 0, topic->partitions);
    self->is_status = request->header.code == PROTO_ROCKETMQ_GET_TOPIC_STATUS;
    for (size_t i = 0; i < sheet->count; i++) {
        sheet->rows[i].lookup.only_looks = !self->is_status;
        queue_offset_query_set(&sheet->rows[i], MINUTE);
    }
    rocketmq_sheet_fill(sheet, queue_offset_answer_record,
                        self->is_status ? status_answer : rates_answer);
}

void rocketmq_topic_status_get(struct rocketmq_request *request) {
    rocketmq_request_find_topic(request, rocketmq_field(request, "topic"), BROKER_OP_DESCRIBE,
                                on_topic_found);
}

void rocketmq_statistics_get(struct rocketmq_request *request) {
    if (rt_bytes_equal(rocketmq_field(request, "statsName"), RT_BYTES_LITERAL("TOPIC_PUT_NUMS")))
        return rocketmq_request_find_topic(request, rocketmq_field(request, "statsKey"),
                                           BROKER_OP_DESCRIBE, on_topic_found);
    rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR,
                    "The only statistic is TOPIC_PUT_NUMS. Geminga's /metrics has others");
}
