// Finds the messages that a shard's log holds for sessions or as retained values, without a broker.
// Their data topic may have deleted them. No I/O.
//
// The caller passes the log's entries in three rounds, each in ascending order:
//
//   survey  those from some entry on, to the end. Earlier entries are the PAST
//   replay  at least those from the last checkpoint on
//   fetch   at least those of the survey
//
// Each function fails with RT_ECORRUPT or RT_EUNSUPPORTED. After a failure, the reader only closes.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_HELD_H
#define GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_HELD_H

#include "broker/listeners/mqtt/core/message.h"

struct mqtt_held;

// Gets each held message once, during the fetch, since the reader keeps no bytes. `encoded` is
// valid and borrowed. The result stands for the message in the visit.
typedef void *mqtt_held_keep_fn(void *context, struct rt_bytes space, struct rt_bytes encoded);

struct mqtt_held *mqtt_held_open(mqtt_held_keep_fn *keep, void *context);
void mqtt_held_close(struct mqtt_held *self);

rt_err mqtt_held_survey(struct mqtt_held *self, uint64_t number, struct rt_bytes bytes);
rt_err mqtt_held_replay(struct mqtt_held *self, uint64_t number, struct rt_bytes bytes);
rt_err mqtt_held_replay_end(struct mqtt_held *self);
rt_err mqtt_held_fetch(struct mqtt_held *self, uint64_t number, struct rt_bytes bytes);

struct mqtt_held_message {
    void *kept;
    bool is_first;  // of its holder: an inbox, a broadcast or a retained value
    bool is_value;  // the holder is a retained value
    // The shard has certainly taken it after the past. Otherwise a checkpoint may have moved it.
    bool is_new;
};
// Visits each holder's messages in their order. Messages of the PAST are left out.
rt_err mqtt_held_visit(struct mqtt_held *self,
                       void (*visit)(void *context, const struct mqtt_held_message *message));

#endif
