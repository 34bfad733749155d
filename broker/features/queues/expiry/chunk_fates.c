#include "broker/features/queues/expiry/chunk_fates.h"

enum {
    RECENT = 128,            // so many messages stay without live chunks: more chunks may come
    MESSAGES_MAX = 1 << 15,  // more than the sweeper passes
    LIVE_MAX = BROKER_LOOSE_CHUNKS_MAX
};

bool expiry_chunks_mark_seen(struct expiry_chunks *chunks, const struct broker_acks *acks,
                             uint64_t ordinal) {
    if (!ordinal || chunks->has_forgotten) return false;
    if (broker_acks_next_open(acks, chunks->seen_upto + 1) == ordinal) chunks->seen_upto = ordinal;
    return ordinal <= chunks->seen_upto;
}

void expiry_chunks_add_live(struct expiry_chunks *chunks, struct expiry_chunked *message,
                            uint64_t ordinal) {
    if (broker_ordinal_set_add(&chunks->live, ordinal))
        broker_ordinal_queue_add(&message->live, ordinal);
}

uint64_t expiry_chunks_take_live(struct expiry_chunks *chunks, struct expiry_chunked *message) {
    uint64_t ordinal = broker_ordinal_queue_first(&message->live);
    if (!ordinal) return 0;
    broker_ordinal_queue_drop_first(&message->live);
    (void)broker_ordinal_set_remove(&chunks->live, ordinal);
    return ordinal;
}

static void message_free(struct expiry_chunks *chunks, struct expiry_chunked *message) {
    while (expiry_chunks_take_live(chunks, message)) continue;
    broker_ordinal_queue_fini(&message->live);
    HASH_DEL(chunks->messages, message);
    rt_free(message);
    chunks->has_forgotten = true;
}

void expiry_chunks_clear(struct expiry_chunks *chunks) {
    struct expiry_chunked *message, *next;
    HASH_ITER (hh, chunks->messages, message, next) message_free(chunks, message);
    broker_ordinal_set_clear(&chunks->live);
}

static void acked_chunks_prune(struct expiry_chunks *chunks, const struct broker_acks *acks) {
    struct expiry_chunked *message, *next;
    unsigned left = HASH_COUNT(chunks->messages);
    HASH_ITER (hh, chunks->messages, message, next) {
        while (message->live.count &&
               broker_acks_has(acks, broker_ordinal_queue_first(&message->live)))
            (void)expiry_chunks_take_live(chunks, message);
        if (left-- > RECENT && !message->live.count) message_free(chunks, message);
    }
    chunks->prune_at = 2 * HASH_COUNT(chunks->messages) + 1;
}

struct expiry_chunked *expiry_chunks_get(struct expiry_chunks *chunks,
                                         const struct broker_chunk_key *key,
                                         const struct broker_acks *acks) {
    struct expiry_chunked *message = NULL;
    if (HASH_COUNT(chunks->messages) >= chunks->prune_at) acked_chunks_prune(chunks, acks);
    if (chunks->messages &&
        (HASH_COUNT(chunks->messages) > MESSAGES_MAX || chunks->live.count > LIVE_MAX))
        message_free(chunks, chunks->messages);
    HASH_FIND(hh, chunks->messages, key, sizeof(*key), message);
    if (message) return message;
    message = RT_NEW(struct expiry_chunked);
    message->key = *key;
    HASH_ADD(hh, chunks->messages, key, sizeof(message->key), message);
    return message;
}
