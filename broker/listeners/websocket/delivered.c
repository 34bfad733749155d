#include "broker/listeners/websocket/delivered.h"

static struct websocket_delivered *find(struct websocket_delivered *table,
                                        const struct broker_message_id *id) {
    const struct websocket_delivered_key key = {id->ledger, id->entry, id->partition,
                                                id->batch_index};
    struct websocket_delivered *found = NULL;
    HASH_FIND(hh, table, &key, sizeof(key), found);
    return found;
}

static void drop(struct websocket_delivered **table, struct websocket_delivered *item) {
    HASH_DEL(*table, item);
    rt_free(item);
}

void websocket_delivered_add(struct websocket_delivered **table, const struct broker_message_id *id,
                             uint64_t now_ns) {
    struct websocket_delivered *item = find(*table, id);
    if (item) drop(table, item);
    item = RT_NEW(struct websocket_delivered);
    item->key =
        (struct websocket_delivered_key){id->ledger, id->entry, id->partition, id->batch_index};
    item->id = *id;
    item->since_ns = now_ns;
    HASH_ADD(hh, *table, key, sizeof(item->key), item);
}

bool websocket_delivered_remove(struct websocket_delivered **table, struct broker_message_id *id) {
    struct websocket_delivered *item = find(*table, id);
    if (!item) return false;
    // A filter has resent the batch in another form, in which this index means a different message.
    if (id->batch_index >= 0 && id->batch_size > 0 && id->batch_size != item->id.batch_size)
        return false;
    *id = item->id;
    drop(table, item);
    return true;
}

bool websocket_delivered_pop_expired(struct websocket_delivered **table, uint64_t until_ns,
                                     struct broker_message_id *id) {
    struct websocket_delivered *first = *table;  // uthash keeps the order of insertion
    if (!first || first->since_ns > until_ns) return false;
    *id = first->id;
    drop(table, first);
    return true;
}

void websocket_delivered_clear(struct websocket_delivered **table) {
    while (*table) drop(table, *table);
}
