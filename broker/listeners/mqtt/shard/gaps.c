// Sessions stay in their region, so `geminga region status` counts the persistent ones of each
// replicated namespace.
#include "broker/listeners/mqtt/shard/internal.h"

static void unreplicated_sessions_report(struct broker_gap_source *source,
                                         struct broker_gap_report *report) {
    const struct mqtt_engine *engine = rt_container_of(source, struct mqtt_engine, gaps);
    const struct mqtt_sessions *sessions = &engine->sessions;
    const struct mqtt_space *space = sessions->spaces;
    while (space && !(space->served && space->served->regions.region.replicates))
        space = space->hh.next;
    for (uint32_t slot = 0; space && slot < sessions->slot_count; slot++) {
        const struct mqtt_session *session = sessions->slots[slot];
        if (session && session->expiry_s && session->space->served->regions.region.replicates)
            report->add(report, &(struct broker_gap){.kind = BROKER_GAP_MQTT_SESSION,
                                                     .space = session->space->name,
                                                     .count = 1});
    }
}

void mqtt_gaps_start(struct mqtt_engine *engine) {
    engine->gaps.tell = unreplicated_sessions_report;
    rt_list_push_back(broker_service_gap_sources(engine->server->service), &engine->gaps.link);
}

void mqtt_gaps_close(struct mqtt_engine *engine) {
    rt_list_remove(&engine->gaps.link);
}
