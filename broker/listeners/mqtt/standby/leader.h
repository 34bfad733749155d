// In the active cluster: sends the changes of a shard's sessions to the journal, in rounds.
//
// Loop: the shard's. No callback runs within a call.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_STANDBY_LEADER_H
#define GEMINGA_BROKER_LISTENERS_MQTT_STANDBY_LEADER_H

#include "broker/listeners/mqtt/sessions/sessions.h"
#include "broker/service/regions.h"

struct mqtt_leader;

struct mqtt_leader_options {
    struct mqtt_sessions *sessions;
    struct mqtt_space *space;
    struct rt_buf *copies;  // memory that the leaders of a shard share, by slot; zeroed at first
    uint64_t epoch;
    const struct broker_region *region;
    struct rt_flush *finished;  // is requested when the final round is stored
};
struct mqtt_leader *mqtt_leader_new(const struct mqtt_leader_options *options);
// Sends a final round. The caller has closed the feed's gate and all connections, and the
// devices' messages are stored.
void mqtt_leader_finish(struct mqtt_leader *leader);
bool mqtt_leader_has_finished(const struct mqtt_leader *leader);
// Returns the present series once it has named every session, unless its retained messages are out
// of date. Otherwise 0.
uint64_t mqtt_leader_whole_series(const struct mqtt_leader *leader);
void mqtt_leader_free(struct mqtt_leader *leader);  // NULL is permitted

#endif
