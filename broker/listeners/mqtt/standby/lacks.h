// Finds the messages that only this cluster's sessions have, since the active cluster has lost
// state. These are the messages of the spared items (standing.h), without those that the active
// cluster has sent again in its new series.
//
// Messages count as one if they have the same data topic, name, payload and publish time. The
// session that has the most of them decides how many are lacked.
//
// Loop: the shard's. No callback runs within a call.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_STANDBY_LACKS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_STANDBY_LACKS_H

#include "broker/listeners/mqtt/sessions/sessions.h"
#include "broker/service/handles/message.h"
#include "runtime/arena.h"

// Stands for the data topics of other namespaces, whose policies would not protect a TOPIC-unsent.
#define MQTT_FOREIGN_TOPIC "mqtt.foreign"

enum { MQTT_LACKS_BATCH = 256 };

struct mqtt_lack {
    struct mqtt_payload *payload;
    const char *origin;  // the full name of its data topic, or that of MQTT_FOREIGN_TOPIC
    uint64_t published_ms;

    struct mqtt_tally *tally;  // private from here
    uint32_t rank;             // among the lacks of its tally, from 1 on
};

// Zeroed at first but for the members before `items`.
struct mqtt_lacks {
    struct mqtt_sessions *sessions;
    const struct mqtt_space *space;
    uint64_t spared;  // as in the standing
    void (*found)(struct mqtt_lacks *lacks);

    struct mqtt_lack *items;  // once they are found: by their data topics, the oldest first
    size_t count;

    struct mqtt_payload_load load;  // private from here
    struct rt_timer step;
    uint32_t slot;  // of the next session
    size_t work;    // of the present step
    struct mqtt_known_payload *known;
    struct mqtt_tally *tallies;
    struct rt_buf origins;
    struct rt_arena arena;
};
void mqtt_lacks_find(struct mqtt_lacks *lacks);
void mqtt_lacks_fini(struct mqtt_lacks *lacks);

// Loads the payloads of at least one item from `first` on, and returns the end of these items.
size_t mqtt_lacks_load(const struct mqtt_lacks *lacks, size_t first, size_t end,
                       struct mqtt_payload_load *load,
                       void (*done)(struct mqtt_payload_load *load));

// `message` is one of the TOPIC-unsent of `origin`.
void mqtt_lacks_note_unsent(struct mqtt_lacks *lacks, const char *origin,
                            const struct broker_message *message);
bool mqtt_lack_is_set_aside(const struct mqtt_lack *lack);

#endif
