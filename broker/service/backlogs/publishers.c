#include "broker/service/backlogs/publishers.h"

static struct backlog_publisher *publisher_find(struct backlog_publisher *table, uint64_t id) {
    struct backlog_publisher *found = NULL;
    HASH_FIND(hh, table, &id, sizeof(id), found);
    return found;
}

static void oldest_publisher_forget(struct backlog_publisher **table) {
    struct backlog_publisher *oldest = *table;
    HASH_DEL(*table, oldest);
    rt_free(oldest);
}

void backlog_publishers_add(struct backlog_publisher **table, uint64_t id, uint64_t sequence) {
    struct backlog_publisher *publisher = publisher_find(*table, id);
    if (!publisher) {
        if (HASH_COUNT(*table) == BACKLOG_PUBLISHERS_MAX) oldest_publisher_forget(table);
        publisher = RT_NEW(struct backlog_publisher);
        *publisher = (struct backlog_publisher){.id = id, .first = sequence, .last = sequence};
        HASH_ADD(hh, *table, id, sizeof(id), publisher);
    }
    if (sequence <= publisher->last) return;
    if (sequence != publisher->last + 1) publisher->first = sequence;
    publisher->last = sequence;
}

enum backlog_verdict backlog_publishers_judge(struct backlog_publisher *table, uint64_t id,
                                              uint64_t sequence) {
    const struct backlog_publisher *publisher = publisher_find(table, id);
    if (!publisher || sequence < publisher->first) return BACKLOG_UNKNOWN;
    return sequence <= publisher->last ? BACKLOG_STORED : BACKLOG_NEW;
}

bool backlog_publishers_have(struct backlog_publisher *table, uint64_t id) {
    return publisher_find(table, id) != NULL;
}

void backlog_publishers_clear(struct backlog_publisher **table) {
    while (*table) oldest_publisher_forget(table);
}
