#include "broker/listeners/rocketmq/read/sheet.h"

enum { CONCURRENCY = 32 };

static void row_lookup_start(struct rocketmq_row *row) {
    struct rt_arena arena = {0};
    const struct broker_name name = rocketmq_queue_name(&row->sheet->topic, row->queue, &arena);
    broker_offset_lookup_at_owner(row->sheet->request->server->service, &name, &row->lookup);
    rt_arena_fini(&arena);
}

// A partition that was never used is empty.
static void on_row_offset_found(struct broker_offset_lookup *lookup,
                                enum broker_offset_outcome outcome) {
    struct rocketmq_row *row = rt_container_of(lookup, struct rocketmq_row, lookup);
    struct rocketmq_sheet *sheet = row->sheet;
    if (outcome == BROKER_OFFSETS_NO_TOPIC)
        lookup->answer = (struct broker_offset_answer){0};
    else if (outcome)
        sheet->failure = outcome;
    if (!sheet->failure && sheet->answered && sheet->answered(row)) return row_lookup_start(row);
    sheet->ended++;
    rocketmq_sheet_fill(sheet, sheet->answered, sheet->done);
}

struct rocketmq_sheet *rocketmq_sheet_new(struct rocketmq_request *request,
                                          const struct rocketmq_topic *topic, uint32_t first,
                                          uint32_t count) {
    struct rocketmq_sheet *sheet = rt_arena_alloc(&request->arena, sizeof(*sheet));
    *sheet =
        (struct rocketmq_sheet){.request = request,
                                .topic = *topic,
                                .rows = rt_arena_zero(&request->arena, count, sizeof(*sheet->rows)),
                                .count = count};
    for (uint32_t i = 0; i < count; i++)
        sheet->rows[i] = (struct rocketmq_row){
            .lookup = {.query.subject = BROKER_OFFSET_END, .done = on_row_offset_found},
            .sheet = sheet,
            .queue = first + i,
            .offset = -1};
    rocketmq_request_charge(request, 0);
    return sheet;
}

void rocketmq_sheet_fill(struct rocketmq_sheet *sheet, bool (*answered)(struct rocketmq_row *row),
                         void (*done)(struct rocketmq_sheet *sheet)) {
    sheet->answered = answered;
    sheet->done = done;
    while (!sheet->failure && sheet->started < sheet->count &&
           sheet->started - sheet->ended < CONCURRENCY)
        row_lookup_start(&sheet->rows[sheet->started++]);
    if (sheet->ended < sheet->started) return;
    if (sheet->failure == BROKER_OFFSETS_NONE)
        return rocketmq_refuse(sheet->request, PROTO_ROCKETMQ_ERROR,
                               "The topic has no figures until it is used by offset");
    if (sheet->failure) return rocketmq_fail(sheet->request, broker_offset_refusal(sheet->failure));
    sheet->done(sheet);
}

void rocketmq_row_key_print(const struct rocketmq_row *row, struct rt_buf *out) {
    const struct rt_bytes topic = row->sheet->topic.given;
    rt_buf_print(out, "%s{\"brokerName\":\"%s\",\"queueId\":%u,\"topic\":\"%.*s\"}:",
                 out->size ? "," : "{\"offsetTable\":{", ROCKETMQ_BROKER_NAME, row->queue,
                 (int)topic.size, (const char *)topic.data);
}
