#include "broker/listeners/mqtt/shard/module.h"

#include "broker/listeners/mqtt/groups/groups.h"
#include "broker/listeners/mqtt/retained/retained.h"
#include "broker/listeners/mqtt/shard/internal.h"

static const struct mqtt_part_kind *const parts[MQTT_PART_COUNT] = {
    [MQTT_PART_FEED] = &mqtt_part_feed,         [MQTT_PART_PUBLISHING] = &mqtt_part_publishing,
    [MQTT_PART_RETAINED] = &mqtt_retained_part, [MQTT_PART_GROUPS] = &mqtt_part_groups,
    [MQTT_PART_SESSIONS] = &mqtt_sessions_part,
};

static void link_serve(struct broker_remote_request *request) {
    mqtt_shard_end_serve(mqtt_engine_of(request->state)->links, request);
}

void mqtt_shard_module_open(struct mqtt_server *server) {
    struct mqtt_shards *shards = server->shards = RT_NEW(struct mqtt_shards);
    shards->server = server;
    shards->service = server->service;
    shards->listener = server->listener;
    shards->kinds = parts;
    shards->shard_count = (uint32_t)server->settings->shard_count;
    shards->cache_bytes_max = (size_t)server->settings->cache_bytes / server->count;
    shards->pass_bytes_min = (size_t)server->settings->checkpoint_bytes;
    mqtt_shards_open(shards);
    struct broker_remote_handler links = {
        .name = MQTT_LINK_HANDLER, .machines = shards->machines, .run = link_serve};
    broker_remote_handler_add(server->service, &links);
    struct broker_remote_handler stats = {
        .name = MQTT_SYS_HANDLER, .machines = shards->machines, .run = mqtt_sys_serve};
    broker_remote_handler_add(server->service, &stats);
}

void mqtt_shard_module_close(struct mqtt_server *server, struct rt_task *closed) {
    mqtt_shards_close(server->shards, closed);
}

void mqtt_shard_module_destroy(struct mqtt_server *server) {
    rt_free(server->shards);
}
