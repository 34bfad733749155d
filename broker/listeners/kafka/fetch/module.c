// Fetch, ListOffsets and DeleteRecords.
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/fetch/fetch.h"
#include "broker/listeners/kafka/fetch/log_ends.h"
#include "broker/listeners/kafka/fetch/session.h"

// From version 13 on, Fetch names topics by id. Ids are found only in the connection's namespace,
// so clients could no longer read "tenant/namespace/topic".
static const struct kafka_handler handlers[] = {
    {&proto_kafka_fetch_api, 4, 12, .handle = kafka_fetch_handle},
    {&proto_kafka_list_offsets_api, 1, 10, .handle = kafka_list_offsets_handle},
    {&proto_kafka_offset_for_leader_epoch_api, 2, 4,
     .handle = kafka_offset_for_leader_epoch_handle},
    {&proto_kafka_delete_records_api, 0, 2, .handle = kafka_delete_records_handle},
};

static void fetches_open(struct kafka_server *server) {
    server->states[KAFKA_FETCH] = RT_NEW(struct kafka_fetches);
}

static void fetches_destroy(struct kafka_server *server) {
    struct kafka_fetches *fetches = server->states[KAFKA_FETCH];
    broker_form_scratch_fini(&fetches->scratch);
    rt_free(fetches);
}

const struct kafka_module kafka_fetch_module = {
    .handlers = handlers,
    .handler_count = sizeof(handlers) / sizeof(handlers[0]),
    .open = fetches_open,
    .forget_conn = kafka_session_forget,
    .destroy = fetches_destroy,
};
