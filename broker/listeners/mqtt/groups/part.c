// Shared groups as a part of their shard.
#include "broker/listeners/mqtt/groups/state.h"
#include "broker/service/rpc/remote_wire.h"

static void *groups_open(struct mqtt_shard *shard) {
    struct mqtt_groups *groups = RT_NEW(struct mqtt_groups);
    groups->shard = shard;
    rt_machine_entropy(rt_loop_machine(shard->loop), &groups->secret, sizeof(groups->secret));
    return groups;
}

static rt_err groups_apply(void *state, uint8_t type, struct rt_bytes body) {
    struct rt_reader r = rt_reader_over(body);
    const struct rt_bytes space = broker_sized_read(&r);
    if (rt_reader_failed(&r) || !broker_namespace_is_valid(space)) return RT_ECORRUPT;
    if (type != MQTT_GROUPS_ENROLLED) return mqtt_registry_apply(state, space, type, &r);
    mqtt_roster_ensure(state, space)->is_enrolled = true;
    return rt_reader_done(&r) ? RT_OK : RT_ECORRUPT;
}

// Sends even an empty list, since the shard's former owner may have died before sending it.
static void groups_start(void *state) {
    struct mqtt_groups *groups = state;
    if (groups->shard->epoch > 1) groups->started_ms = mqtt_shard_wall_ms(groups->shard);
    for (struct mqtt_roster *roster = groups->rosters; roster; roster = roster->hh.next)
        mqtt_roster_send_later(roster);
    mqtt_registries_start(groups);
}

static bool groups_write_images(void *state, bool is_first_step) {
    const struct mqtt_groups *groups = state;
    (void)is_first_step;  // there is only one
    for (const struct mqtt_roster *roster = groups->rosters; roster; roster = roster->hh.next) {
        if (!roster->is_enrolled) continue;
        broker_sized_write(mqtt_image_begin(groups->shard, MQTT_PART_GROUPS, MQTT_GROUPS_ENROLLED),
                           rt_buf_bytes(&roster->space));
        mqtt_record_end(groups->shard);
    }
    mqtt_registries_write_images(groups);
    return true;
}

static void groups_serve(void *state, struct broker_remote_request *request) {
    mqtt_registries_serve(state, request);
}

static void groups_close(void *state) {
    struct mqtt_groups *groups = state;
    while (groups->rosters) mqtt_roster_free(groups->rosters);
    mqtt_registries_free(groups);
    rt_free(groups);
}

const struct mqtt_part_kind mqtt_part_groups = {.open = groups_open,
                                                .apply = groups_apply,
                                                .start = groups_start,
                                                .write_images = groups_write_images,
                                                .serve = groups_serve,
                                                .close = groups_close};
