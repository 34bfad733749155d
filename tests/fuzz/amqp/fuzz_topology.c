// The input is a series of records, each with a length of one byte. A record is added to a model,
// or removed if it is there. Its members are also tried as a request and as a message.
#include <assert.h>

#include "broker/listeners/amqp/topology/plan.h"
#include "proto/amqp/tables.h"
#include "tests/fuzz/fuzz.h"

static void requests_try(const struct amqp_model *model, const struct amqp_record *record) {
    for (enum amqp_action action = 0; action < AMQP_ACTION_COUNT; action++) {
        struct amqp_intent intent = {.request = {.action = action,
                                                 .name = record->name,
                                                 .type = record->type,
                                                 .source = RT_BYTES_LITERAL("amq.match"),
                                                 .pattern = record->pattern,
                                                 .apply_to = record->apply_to,
                                                 .arguments = record->arguments,
                                                 .queue_id = record->id}};
        struct amqp_stripped_names names;
        struct proto_amqp_error error;
        struct amqp_plan plan = {0};
        if (!amqp_request_prepare(&intent.request, &names, model->name, &error))
            amqp_plan_build(&plan, model, &intent, &error);
        amqp_plan_fini(&plan);
    }
}

static void routes_try(struct amqp_model *model, const struct amqp_record *record) {
    for (const struct amqp_exchange_item *item = model->exchanges; item;
         item = item->by_name.next) {
        const struct amqp_message message = {item->exchange.name, record->name,
                                             .headers = record->arguments};
        const struct amqp_route route = amqp_model_route(model, &message);
        assert(route.exchange == &item->exchange &&
               route.count <= HASH_CNT(by_name, model->queues));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct amqp_model model;
    struct amqp_record record;
    amqp_model_init(&model, RT_BYTES_LITERAL("t/n"), "v", 1);
    for (struct rt_reader r = rt_reader_over(RT_BYTES(data, size)); rt_reader_left(&r);) {
        struct broker_folder_record change = {.data = proto_amqp_read_short(&r)};
        if (amqp_record_decode(change.data, &record)) continue;
        const struct amqp_key key = amqp_record_key(&record);
        change.key = rt_bytes_of(key.text);
        const struct amqp_item *former = amqp_model_item(&model, change.key);
        change.exists = !former || !rt_bytes_equal(former->data, change.data);
        requests_try(&model, &record);
        if (!amqp_model_apply(&model, &change)) routes_try(&model, &record);
    }
    amqp_model_fini(&model);
    return 0;
}
