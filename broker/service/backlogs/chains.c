#include "broker/service/backlogs/chains.h"

struct backlog_chain {
    struct broker_chunk_key key;
    UT_hash_handle hh;  // the oldest first
    uint64_t first;     // the ordinal of its first chunk
    uint32_t next;      // the index of the chunk that it awaits
};

static struct backlog_chain *chain_find(struct backlog_chain *chains,
                                        const struct broker_chunk_key *key) {
    struct backlog_chain *chain = NULL;
    HASH_FIND(hh, chains, key, sizeof(*key), chain);
    return chain;
}

static void chain_free(struct backlog_chain **chains, struct backlog_chain *chain) {
    HASH_DEL(*chains, chain);
    rt_free(chain);
}

enum backlog_chunk_role backlog_chains_add(struct backlog_chain **chains,
                                           const struct broker_acks *acks, uint64_t ordinal,
                                           const struct broker_chunk *chunk) {
    struct backlog_chain *chain = chain_find(*chains, &chunk->key);
    if (chain && broker_acks_has(acks, chain->first)) {
        chain_free(chains, chain);
        chain = NULL;
    }
    if (!chain && !chunk->index) {
        if (HASH_COUNT(*chains) == BROKER_INCOMPLETE_MAX) chain_free(chains, *chains);
        chain = RT_NEW(struct backlog_chain);
        chain->key = chunk->key;
        HASH_ADD(hh, *chains, key, sizeof(chain->key), chain);
    }
    if (!chunk->index) chain->first = ordinal;
    if (chain && (!chunk->index || chunk->index == chain->next)) chain->next = chunk->index + 1;
    if (chunk->index + 1 < chunk->key.count) return BACKLOG_CHUNK_INNER;
    if (!chain || chain->next < chunk->key.count) return BACKLOG_CHUNK_STRAY;
    chain_free(chains, chain);
    return BACKLOG_CHUNK_COMPLETES;
}

void backlog_chains_forget(struct backlog_chain **chains, const struct broker_chunk_key *key) {
    struct backlog_chain *chain = chain_find(*chains, key);
    if (chain) chain_free(chains, chain);
}

void backlog_chains_clear(struct backlog_chain **chains) {
    while (*chains) chain_free(chains, *chains);
}
