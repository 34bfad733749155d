// A tally: what would be lost with this region, summed over some topics, loops or brokers. It is a
// JSON object with a member for each "tenant/namespace", and "" for the whole cluster. Brokers send
// each other their tallies, so a reader must expect any member to be missing. Pure.
#ifndef GEMINGA_BROKER_HTTP_REGION_TALLY_H
#define GEMINGA_BROKER_HTTP_REGION_TALLY_H

#include "broker/types/unreplicated_state.h"
#include "runtime/json/json.h"

// The messages of one replicated topic that were published here and that no other cluster has.
struct region_loss {
    uint64_t messages;
    uint64_t age_ms;   // of the oldest
    bool is_estimate;  // both are
    bool is_unknown;   // there may be more, and older ones
};
void region_tally_loss(json_t *tally, struct rt_bytes space, struct region_loss loss);
void region_tally_gap(json_t *tally, const struct broker_gap *gap);
// Notes why the topic's messages are not being sent. The first few reasons are kept.
void region_tally_trouble(json_t *tally, struct rt_bytes space, const char *topic, const char *why);
// Notes that a broker has counted the topic with this full name, which is loaded there.
void region_tally_loaded(json_t *tally, struct rt_bytes space, struct rt_bytes topic);
void region_tally_merge(json_t *tally, const json_t *other);

// The topics of a namespace that are loaded.
struct region_loaded {
    int64_t *keys;  // sorted; the caller frees them
    size_t count;
};
struct region_loaded region_tally_list_loaded(const json_t *tally, const char *space);
bool region_loaded_has(const struct region_loaded *loaded, struct rt_bytes topic);

// Adds "isReplicated", "loss", "heldUp" and "gaps" to a namespace's description. It must already
// have "topics", and "clusters", the other clusters to which it is replicated.
void region_tally_describe(json_t *tally, const char *space, json_t *description);
json_t *region_tally_gaps(const json_t *tally, const char *space);  // as "gaps" there

#endif
