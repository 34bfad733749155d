#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/read/sheet.h"

// Whether the last message up to the time is wanted.
static bool wants_upper_boundary(const struct rocketmq_request *request) {
    return request->header.code == PROTO_ROCKETMQ_OFFSET_AT_TIME &&
           rt_bytes_equal(rocketmq_field(request, "boundaryType"), RT_BYTES_LITERAL("UPPER"));
}

static void on_offset_found(struct rocketmq_sheet *sheet) {
    struct rocketmq_request *request = sheet->request;
    const struct broker_offset_answer *answer = &sheet->rows->lookup.answer;
    int64_t offset = answer->offset < 0 ? answer->bounds.stable : answer->offset;
    if (wants_upper_boundary(request) && offset > answer->bounds.start) offset--;
    if (request->header.code == PROTO_ROCKETMQ_EARLIEST_TIME)
        rocketmq_answer_number(request, "timestamp", answer->timestamp);
    else
        rocketmq_answer_number(request, "offset", offset);
    rocketmq_answer_ok(request);
}

static void on_topic_found(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    const uint32_t queue = (uint32_t)rocketmq_number(request, "queueId", 0);
    struct rocketmq_sheet *sheet = rocketmq_sheet_new(request, topic, queue, 1);
    struct broker_offset_request *query = &sheet->rows->lookup.query;
    const int32_t code = request->header.code;
    if (code == PROTO_ROCKETMQ_OFFSET_AT_TIME &&
        !rocketmq_need_number(request, "timestamp", INT64_MIN, INT64_MAX, &query->value))
        return;
    if (wants_upper_boundary(request) && query->value < INT64_MAX) query->value++;
    query->subject = code == PROTO_ROCKETMQ_END_OFFSET     ? BROKER_OFFSET_END
                     : code == PROTO_ROCKETMQ_START_OFFSET ? BROKER_OFFSET_START
                                                           : BROKER_OFFSET_AT_TIME;
    query->by_publish_time = true;
    query->only_bisects = wants_upper_boundary(request);
    rocketmq_sheet_fill(sheet, NULL, on_offset_found);
}

void rocketmq_on_queue_offset_query(struct rocketmq_request *request) {
    const struct rt_bytes topic = rocketmq_field(request, "topic");
    int64_t queue;
    if (rocketmq_need_number(request, "queueId", 0, INT32_MAX, &queue))
        rocketmq_request_find_queue(request, topic, queue, BROKER_OP_DESCRIBE,
                                    rocketmq_topic_holds_retries(topic), on_topic_found);
}
