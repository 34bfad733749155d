// Selects the names of a list that match a pattern, in small steps: a client chooses the pattern,
// and a namespace may have a hundred thousand topics. Pure. Private to broker/listeners/pulsar.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_TOPIC_SELECTION_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_TOPIC_SELECTION_H

#include "broker/listeners/pulsar/topic_names.h"

// Zero-initialise it and set the pattern. It may be reused for successive snapshots; names that the
// previous snapshot had are not matched again.
struct topic_selection {
    struct rt_pattern *pattern;  // owned; NULL: all names
    // Leaves out a name, whatever the pattern says. May be NULL.
    bool (*hides)(const struct topic_selection *selection, struct rt_bytes name);
    struct topic_choice {
        struct broker_topic_snapshot *snapshot;
        uint8_t *chosen;  // a bit for each name
    } now, before;
    size_t at, before_at;
    size_t count;  // of chosen names
    uint32_t crc;
    uint64_t work, bytes;  // steps of the pattern, and the size of the names that it got
    bool is_matching;      // within the name at `at`
};

void topic_selection_begin(struct topic_selection *selection,
                           struct broker_topic_snapshot *snapshot);
// Continues for about `*work` steps of a few nanoseconds, and subtracts them. Returns true when the
// selection is complete.
bool topic_selection_continue(struct topic_selection *selection, int64_t *work);
// Whether the pattern has taken far more steps than any realistic pattern.
bool topic_selection_is_costly(const struct topic_selection *selection);

// Results of a complete selection. The names are borrowed from the snapshots.
struct broker_topic_names topic_selection_names(const struct topic_selection *selection,
                                                struct rt_arena *arena);
// The chosen names that the previous snapshot did not have, and the names that only it had.
struct broker_topic_names topic_selection_added(const struct topic_selection *selection,
                                                struct rt_arena *arena);
struct broker_topic_names topic_selection_gone(const struct topic_selection *selection,
                                               struct rt_arena *arena);
// CRC32C of the names joined by commas, its bytes in little-endian order, in hexadecimal.
struct rt_bytes topic_selection_hash(const struct topic_selection *selection,
                                     struct rt_arena *arena);
// Releases the snapshot before the present one.
void topic_selection_drop_previous(struct topic_selection *selection);
// Releases everything, also the pattern. The selection is then as if zero-initialised.
void topic_selection_fini(struct topic_selection *selection);

#endif
