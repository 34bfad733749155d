#include <string.h>

#include "broker/catalog/topic_policies/internal.h"

static struct policy_item *item_find(const struct policy_table *table, struct rt_bytes topic) {
    struct policy_item *item = NULL;
    HASH_FIND(hh, table->items, topic.data, topic.size, item);
    return item;
}

const struct policy_item *policy_table_find(const struct policy_table *table, const char *topic) {
    return item_find(table, rt_bytes_of(topic));
}

static void item_free(struct policy_table *table, struct policy_item *item) {
    HASH_DEL(table->items, item);
    json_decref(item->policies[0]);
    json_decref(item->policies[1]);
    rt_free(item);
}

bool policy_table_apply(struct policy_table *table, const struct topic_event *event) {
    struct rt_bytes topic = rt_buf_bytes(&event->topic);
    struct policy_item *item = item_find(table, topic);
    json_t *before = item ? item->policies[event->is_global] : NULL;
    json_t *after = event->action == TOPIC_EVENT_REMOVE ? NULL : event->policies;
    bool has_changed = before != after && !json_equal(before, after);
    if (event->action == TOPIC_EVENT_IGNORE) return false;
    if (event->action == TOPIC_EVENT_SET_IF_ABSENT && before) return false;
    if (event->is_global && item && !broker_version_replaces(event->version, item->version))
        return false;
    if (!item) {
        item = rt_alloc_zero(1, sizeof(*item) + topic.size + 1);
        memcpy(item->topic, topic.data, topic.size);
        HASH_ADD_KEYPTR(hh, table->items, item->topic, topic.size, item);
    }
    if (event->is_global) item->version = event->version;
    if (has_changed) {
        item->policies[event->is_global] = json_incref(after);
        json_decref(before);
    }
    if (!item->policies[0] && !item->policies[1] && !item->version.time_us) item_free(table, item);
    return has_changed;
}

void policy_table_fini(struct policy_table *table) {
    struct policy_item *item, *next;
    HASH_ITER (hh, table->items, item, next) item_free(table, item);
}
