#include "broker/listeners/nng/push_flow.h"

enum { QUARTERS = 4, FREE_PARTS = 4 };

static size_t quarter_of_pending_limit(const struct broker_nng_server *server) {
    return (size_t)server->settings->pending_bytes_max / QUARTERS;
}

static size_t quarter_of_role_pending_limit(const struct broker_nng_server *server,
                                            const struct broker_nng_account *account) {
    return broker_nng_account_limit(account, (int64_t)quarter_of_pending_limit(server));
}

static size_t free_bytes_of(const struct broker_nng_push_share *share, size_t limit) {
    return share->bytes < limit ? limit - share->bytes : 0;
}

static size_t producer_limit(const struct broker_nng_server *server,
                             const struct broker_nng_account *account) {
    size_t of_server = free_bytes_of(&server->pushes, quarter_of_pending_limit(server));
    size_t of_role =
        free_bytes_of(&account->pushes, quarter_of_role_pending_limit(server, account));
    return (of_server < of_role ? of_server : of_role) / FREE_PARTS;
}

// Returns the share that is full, or NULL. A full share has pending messages, whose results later
// resume the waiting connections.
static struct broker_nng_push_share *full_share_find(struct broker_nng_server *server,
                                                     struct broker_nng_account *account,
                                                     struct broker_nng_push_share *producer) {
    if (producer->bytes) return producer->bytes > producer_limit(server, account) ? producer : NULL;
    if (account->pushes.bytes > 2 * quarter_of_role_pending_limit(server, account))
        return &account->pushes;
    return server->pushes.bytes > 2 * quarter_of_pending_limit(server) ? &server->pushes : NULL;
}

bool broker_nng_push_admit(struct broker_nng_server *server, struct broker_nng_account *account,
                           struct broker_nng_push_share *producer, size_t cost) {
    struct broker_nng_push_share *full = full_share_find(server, account, producer);
    if (full) {
        uint32_t sender = rt_nng_hold(&server->sockets[RT_NNG_PULL]);
        rt_buf_append(&full->held, RT_BYTES(&sender, sizeof(sender)));
        return false;
    }
    producer->bytes += cost;
    account->pushes.bytes += cost;
    server->pushes.bytes += cost;
    return true;
}

// Releases the first connection last. It may be the one that has filled the share, and the others
// would otherwise never get a turn.
static void share_release(struct broker_nng_server *server, struct broker_nng_push_share *share) {
    size_t count = share->held.size / sizeof(uint32_t);
    for (size_t i = 1; i <= count; i++) {
        uint32_t sender;
        memcpy(&sender, share->held.data + i % count * sizeof(sender), sizeof(sender));
        rt_nng_release(&server->sockets[RT_NNG_PULL], sender);
    }
    rt_buf_fini(&share->held);
}

void broker_nng_push_finish(struct broker_nng_server *server, struct broker_nng_account *account,
                            struct broker_nng_push_share *producer, size_t cost) {
    producer->bytes -= cost;
    account->pushes.bytes -= cost;
    server->pushes.bytes -= cost;
    share_release(server, &server->pushes);
    share_release(server, &account->pushes);
    if (producer->bytes <= producer_limit(server, account) / 2) share_release(server, producer);
}
