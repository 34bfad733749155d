#include "broker/topic/deleted_partitions.h"

#include <string.h>

// A deleted partition is forgotten after this long without a request. Clients retry at least once a
// minute.
enum { QUIET_S = 120 };

struct deleted {
    UT_hash_handle hh;
    uint64_t asked_ns;
    char full[];
};

struct common {
    struct broker_common common;
    struct deleted *items;  // uthash by name, the longest quiet first
};

static void expired_items_drop(struct common *self, uint64_t before_ns) {
    struct deleted *item, *next;
    HASH_ITER (hh, self->items, item, next) {
        if (item->asked_ns >= before_ns) break;
        HASH_DEL(self->items, item);
        rt_free(item);
    }
}

static void on_loop_stop(struct broker_common *common) {
    struct common *self = rt_container_of(common, struct common, common);
    expired_items_drop(self, UINT64_MAX);
    rt_free(self);
}

static const struct broker_feature_kind kind = {.name = "deleted_partitions",
                                                .on_loop_stop = on_loop_stop};

// Returns whether the topic was in the table. If so, or if `adds`, it is the newest item now.
static bool deleted_partition_touch(struct broker_common *common, const struct broker_topic *topic,
                                    bool adds) {
    struct common *self = rt_container_of(common, struct common, common);
    const uint64_t now_ns = rt_loop_now(topic->loop), quiet_ns = QUIET_S * RT_NS_PER_S;
    const size_t size = topic->name.full.size;
    struct deleted *item = NULL;
    expired_items_drop(self, now_ns > quiet_ns ? now_ns - quiet_ns : 0);
    HASH_FIND(hh, self->items, topic->full, size, item);
    bool was_there = item != NULL;
    if (!item && !adds) return false;
    if (item) HASH_DEL(self->items, item);
    if (!item) item = rt_alloc_zero(1, sizeof(*item) + size);
    memcpy(item->full, topic->full, size);
    item->asked_ns = now_ns;
    HASH_ADD_KEYPTR(hh, self->items, item->full, size, item);
    return was_there;
}

void broker_deleted_partition_record(const struct broker_topic *topic) {
    struct broker_topics *topics = topic->topics;
    if (!topic->has_whole || !broker_topic_is_used(topic) || topics->is_closing) return;
    if (!broker_common_of(topics, &kind))
        broker_common_add(topics, &RT_NEW(struct common)->common, &kind);
    (void)deleted_partition_touch(broker_common_of(topics, &kind), topic, true);
}

bool broker_partition_may_stand_alone(const struct broker_topic *topic) {
    struct broker_common *common = broker_common_of(topic->topics, &kind);
    bool is_wanted = false;
    if (!topic->is_explicit && (broker_topic_is_system(topic) ||
                                (common && deleted_partition_touch(common, topic, false))))
        return false;
    rt_list_each (node, &topic->waiting) {
        const struct broker_wait *wait = rt_container_of(node, struct broker_wait, link);
        is_wanted |= wait->creates && !wait->is_of_replicator;
    }
    return is_wanted;
}
