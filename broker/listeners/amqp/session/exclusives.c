#include "broker/listeners/amqp/session/exclusives.h"

struct amqp_exclusive {
    UT_hash_handle hh;
    uint64_t id;
    struct amqp_conn *conn;
    const struct amqp_queue_definition *queue;  // valid while it is watched
    struct amqp_queue_watch watch;
    struct amqp_change deletion;
};

static void on_queue_changed(struct amqp_queue_watch *watch, enum amqp_queue_news news,
                             const struct amqp_queue_definition *queue) {
    struct amqp_exclusive *exclusive = rt_container_of(watch, struct amqp_exclusive, watch);
    if (news == AMQP_NEWS_TERMS) return;
    if (news == AMQP_NEWS_LOST)
        amqp_conn_fail(exclusive->conn, 0, PROTO_AMQP_CONNECTION_FORCED,
                       "the exclusive queue '%.*s' has ended with the broker's metadata session",
                       AMQP_TEXT(queue->address.name));
    HASH_DEL(exclusive->conn->exclusives, exclusive);
    rt_free(exclusive);
}

// Ignores errors, since the topology keeps retrying the deletion.
static void on_queue_deleted(struct amqp_change *deletion) {
    struct amqp_exclusive *exclusive = rt_container_of(deletion, struct amqp_exclusive, deletion);
    exclusive->conn->deletions--;
    amqp_conn_wake(exclusive->conn);
    rt_free(exclusive);
}

void amqp_exclusives_add(struct amqp_conn *conn, const struct amqp_queue_definition *queue) {
    struct amqp_exclusive *exclusive;
    HASH_FIND(hh, conn->exclusives, &queue->address.id, sizeof(uint64_t), exclusive);
    if (exclusive) return;
    exclusive = rt_alloc(sizeof(*exclusive));
    *exclusive = (struct amqp_exclusive){.id = queue->address.id,
                                         .conn = conn,
                                         .queue = queue,
                                         .watch.told = on_queue_changed,
                                         .deletion.done = on_queue_deleted};
    HASH_ADD(hh, conn->exclusives, id, sizeof(uint64_t), exclusive);
    amqp_queue_watch_start(&exclusive->watch, queue);
}

void amqp_exclusives_delete(struct amqp_conn *conn) {
    struct amqp_exclusive *next = conn->exclusives;
    HASH_CLEAR(hh, conn->exclusives);
    for (struct amqp_exclusive *exclusive; (exclusive = next);) {
        const struct amqp_change_request request = {.action = AMQP_DELETE_QUEUE,
                                                    .name = exclusive->queue->address.name,
                                                    .queue_id = exclusive->id,
                                                    .connection = conn->id};
        next = exclusive->hh.next;
        conn->deletions++;
        amqp_queue_watch_end(&exclusive->watch);
        if (amqp_change_start(&exclusive->deletion, conn->hold.vhost, &request))
            on_queue_deleted(&exclusive->deletion);
    }
}
