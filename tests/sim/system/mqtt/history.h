// All that MQTT's devices and Pulsar's clients of the data topic have sent and been told. The rules
// are checked against it at the end of a run. Times are true times, and NEVER until the event.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_MQTT_HISTORY_H
#define GEMINGA_TESTS_SIM_SYSTEM_MQTT_HISTORY_H

#include "tests/sim/mqtt/device.h"
#include "tests/sim/system/system.h"

#define NEVER (UINT64_MAX / 2)
#define DATA_TOPIC "mqtt"
#define MAPPED_NAME "data/c/d"  // while the rule is set, it goes to MAPPED_TOPIC
#define MAPPED_TOPIC "mapped"
#define STATE_PREFIX "state/"  // all messages below it are retained, and no others

enum {
    PUBLICATIONS_MAX = 4096,
    ARRIVALS_MAX = 16384,
    VISITS_MAX = 2048,
    INTERESTS_MAX = 1024,
    RELOADS_MAX = 1024,
    SKEW_MS = 150,  // between two clocks
};

struct session {
    char client[DEVICE_TEXT_SIZE];
    bool has_ended;  // or its device has given it up
};

// A connection on which CONNECT was sent.
struct visit {
    char client[DEVICE_TEXT_SIZE];
    struct session *session;  // NULL without a CONNACK
    struct visit *next;       // of the same client id
    struct publication *will;
    uint32_t will_delay_s;
    enum device_ending ending;
    uint64_t asked_ns, accepted_ns, left_ns, closed_ns;
};

// A message of a device or of a Pulsar producer. Its payload is its number, unless it deletes a
// retained message.
struct publication {
    struct device_message message;
    const struct visit *visit;  // on which it was sent first; NULL: of a Pulsar producer
    bool is_remote;             // published in the other region
    const char *forbidden_by;   // the rule that breaks if it is stored
    uint64_t sent_ns, confirmed_ns;
    // In the data topic.
    unsigned copies, ordinal;  // the ordinal is that of the first copy
    int partition;             // negative and unique if the copies are in several
};

// One SUBSCRIBE, and the first UNSUBSCRIBE of its filter behind it.
struct interest {
    const struct session *session;
    char text[DEVICE_TEXT_SIZE];
    struct rt_bytes group, filter;  // within the text
    uint8_t qos;
    bool no_local;
    uint64_t asked_ns, granted_ns, withdrawn_ns, removed_ns;
    const struct device_request *withdrawal;
};

struct arrival {
    const struct visit *visit;
    const struct publication *publication;  // NULL: a deletion
    struct device_delivery delivery;
    uint64_t time_ns;
};

// A message in the data topic.
struct stored {
    char topic[DEVICE_TEXT_SIZE];
    const struct publication *publication;  // NULL: a deletion
    int partition;
};

// The drain of a bookie fences open ledgers. A shard learns that at its next write, however much
// later, and is then loaded again as after an unload.
struct reload {
    uint64_t closed_ns, opened_ns;
};

extern struct history {
    struct session sessions[VISITS_MAX];
    struct visit visits[VISITS_MAX];
    struct publication publications[PUBLICATIONS_MAX];
    struct interest interests[INTERESTS_MAX];
    struct arrival arrivals[ARRIVALS_MAX];
    struct stored log[PUBLICATIONS_MAX];
    unsigned sessions_count, visits_count, publications_count, interests_count, arrivals_count,
        log_count;
    struct reload reloads[RELOADS_MAX];
    unsigned reloads_count;
    bool has_grown;  // the data topic has got another partition
} history;

// NOLINTNEXTLINE(bugprone-macro-parentheses): `item` is declared here
#define EACH_OF(list, item)                                \
    for (__typeof__(&history.list[0]) item = history.list; \
         item < history.list + history.list##_count; item++)
#define HISTORY_ADD(list) \
    (&history.list[history_grow(&history.list##_count, COUNT_OF(history.list))])
unsigned history_grow(unsigned *count, unsigned capacity);

struct publication *publication_add(struct device_message message);  // sets its text
// The publication that has arrived somewhere as `message`, which must be unchanged.
struct publication *publication_of(const struct device_message *message);
const char *publication_text(const struct publication *publication);  // valid for two calls
bool is_state_topic(const char *topic);
// Like region_was_calm(), and no shard was loaded again because of a drain.
bool shards_were_calm(uint64_t from_ns, uint64_t until_ns);
// The same, and the load manager has moved no bundle of pulsar/system, which has the shards.
bool shards_have_stayed(uint64_t from_ns, uint64_t until_ns);
void mqtt_reach(enum mqtt_reached situation);

#endif
