#include "client/acks.h"

#include <assert.h>
#include <string.h>

#include "runtime/hash.h"

enum {
    WORD_BITS = 64,
    // A batch that another consumer or a dead letter policy finishes is never completed here.
    UNFINISHED_MAX = 1 << 16
};

// A filter in the broker may deliver an entry again with fewer messages, which have other indexes.
struct ack_key {
    int64_t ledger, entry, batch_size;
};

struct client_ack {
    struct ack_key key;
    UT_hash_handle hh;
    struct rt_list due;  // linked while it has to be sent
    int32_t size, left;  // messages in the batch; left 0: the whole entry
    bool has_own;        // the application has acknowledged one of them
    // Two bitmaps, least significant bit first: the unacknowledged messages, then the messages that
    // count as acknowledged only because they were removed from the batch.
    uint64_t words[];
};

void client_acks_init(struct client_acks *acks, bool within_batches) {
    *acks = (struct client_acks){.within_batches = within_batches};
    rt_list_init(&acks->due);
}

static void due_remove(struct client_acks *acks, struct client_ack *ack) {
    if (rt_list_is_linked(&ack->due)) acks->due_count--;
    rt_list_remove(&ack->due);
}

static void ack_free(struct client_acks *acks, struct client_ack *ack) {
    due_remove(acks, ack);
    HASH_DEL(acks->entries, ack);
    rt_free(ack);
}

void client_acks_clear(struct client_acks *acks) {
    struct client_ack *ack, *next;
    HASH_ITER (hh, acks->entries, ack, next) ack_free(acks, ack);
    acks->has_up_to = false;
}

static size_t words_of(int32_t size) {
    return ((size_t)size + WORD_BITS - 1) / WORD_BITS;
}

static struct client_ack *ack_find(const struct client_acks *acks, const struct client_id *id) {
    struct ack_key key = {id->ledger, id->entry, id->batch_size};
    struct client_ack *ack = NULL;
    HASH_FIND(hh, acks->entries, &key, sizeof(key), ack);
    return ack;
}

static uint64_t bit_of(int32_t index) {
    return UINT64_C(1) << index % WORD_BITS;
}

static uint64_t *removed_word(struct client_ack *ack, int32_t index) {
    return &ack->words[words_of(ack->size) + (size_t)index / WORD_BITS];
}

// With `within_batches`, the broker has been told all that is not due.
static void oldest_forget(struct client_acks *acks) {
    while (acks->within_batches && HASH_COUNT(acks->entries) >= UNFINISHED_MAX &&
           !rt_list_is_linked(&acks->entries->due))
        ack_free(acks, acks->entries);
}

static struct client_ack *ack_get(struct client_acks *acks, const struct client_id *id) {
    struct client_ack *ack = ack_find(acks, id);
    int32_t size = id->batch_index < 0 ? 0 : id->batch_size;
    if (ack) return ack;
    oldest_forget(acks);
    ack = rt_alloc_zero(1, sizeof(*ack) + 2 * words_of(size) * sizeof(ack->words[0]));
    ack->key = (struct ack_key){id->ledger, id->entry, id->batch_size};
    ack->size = ack->left = size;
    rt_list_init(&ack->due);
    for (int32_t i = 0; i < size; i++) ack->words[i / WORD_BITS] |= bit_of(i);
    HASH_ADD(hh, acks->entries, key, sizeof(ack->key), ack);
    return ack;
}

// Returns whether the message was unacknowledged.
static bool message_clear(struct client_ack *ack, int32_t index) {
    if (!(ack->words[index / WORD_BITS] & bit_of(index))) return false;
    ack->words[index / WORD_BITS] &= ~bit_of(index);
    ack->left--;
    return true;
}

static void due_add(struct client_acks *acks, struct client_ack *ack) {
    if (rt_list_is_linked(&ack->due)) return;
    rt_list_push_back(&acks->due, &ack->due);
    acks->due_count++;
}

void client_acks_add(struct client_acks *acks, const struct client_id *id) {
    struct client_ack *ack = ack_get(acks, id);
    const int32_t index = id->batch_index;
    if (index < 0)
        ack->left = 0;
    else if (index < ack->size && !message_clear(ack, index))
        *removed_word(ack, index) &= ~bit_of(index);
    ack->has_own = true;
    if (ack->left == 0 || acks->within_batches) due_add(acks, ack);
}

void client_acks_add_removed(struct client_acks *acks, const struct client_id *id, bool is_filler) {
    struct client_ack *ack = ack_get(acks, id);
    const int32_t index = id->batch_index;
    if (index < ack->size && message_clear(ack, index)) *removed_word(ack, index) |= bit_of(index);
    if (ack->left == 0 || (acks->within_batches && !is_filler)) due_add(acks, ack);
}

void client_acks_forget_removed(struct client_acks *acks, const struct client_id *id) {
    struct client_ack *ack = ack_find(acks, id);
    if (ack && !ack->has_own && !rt_list_is_linked(&ack->due)) ack_free(acks, ack);
}

static bool ack_has(const struct client_ack *ack, int32_t index) {
    if (!ack) return false;
    if (ack->left == 0) return true;
    return index >= 0 && index < ack->size && !(ack->words[index / WORD_BITS] & bit_of(index));
}

bool client_acks_has(const struct client_acks *acks, const struct client_id *id) {
    return ack_has(ack_find(acks, id), id->batch_index);
}

bool client_acks_note_received(struct client_acks *acks, const struct client_id *id) {
    struct client_ack *ack = ack_find(acks, id);
    const int32_t index = id->batch_index;
    if (ack && index >= 0 && index < ack->size && *removed_word(ack, index) & bit_of(index)) {
        *removed_word(ack, index) &= ~bit_of(index);
        ack->words[index / WORD_BITS] |= bit_of(index);
        ack->left++;
        if (!acks->within_batches) due_remove(acks, ack);
    }
    return ack_has(ack, index);
}

// Drops acknowledgements that a cumulative one covers.
static void forget_before(struct client_acks *acks, const struct client_id *id) {
    struct client_ack *ack, *next;
    HASH_ITER (hh, acks->entries, ack, next) {
        bool is_before = ack->key.ledger < id->ledger ||
                         (ack->key.ledger == id->ledger && ack->key.entry < id->entry);
        if (is_before) ack_free(acks, ack);
    }
}

// Compares positions; a whole entry is behind each of its messages.
static bool is_further(const struct client_id *a, const struct client_id *b) {
    if (a->ledger != b->ledger) return a->ledger > b->ledger;
    if (a->entry != b->entry) return a->entry > b->entry;
    return b->batch_index >= 0 && (a->batch_index < 0 || a->batch_index > b->batch_index);
}

void client_acks_add_up_to(struct client_acks *acks, const struct client_id *id) {
    struct client_id up_to = *id;
    if (id->batch_index >= 0) {
        struct client_ack *ack = ack_get(acks, id);
        ack->has_own = true;
        for (int32_t i = 0; i <= id->batch_index && i < ack->size; i++) (void)message_clear(ack, i);
        if (ack->left == 0) {
            up_to.batch_index = -1;
            ack_free(acks, ack);
        } else if (!acks->within_batches) {
            up_to.entry--;  // may become -1: the end of the previous ledger
            up_to.batch_index = -1;
        }
    }
    forget_before(acks, id);
    if (acks->has_up_to && is_further(&acks->up_to, &up_to)) return;
    acks->up_to = up_to;
    acks->has_up_to = true;
}

static void set_fill(const struct client_ack *ack, struct rt_arena *arena,
                     struct proto_pulsar_id *id) {
    size_t count = words_of(ack->size);
    int64_t *set = rt_arena_zero(arena, count, sizeof(*set));
    memcpy(set, ack->words, count * sizeof(*set));
    id->ack_set = set;
    id->ack_set_count = count;
    id->batch_size = ack->size;
    id->has_batch_size = true;
}

size_t client_acks_take(struct client_acks *acks, struct rt_arena *arena,
                        const struct proto_pulsar_id **ids) {
    struct proto_pulsar_id *list = rt_arena_zero(arena, acks->due_count + 1, sizeof(*list));
    size_t count = 0;
    while (!rt_list_is_empty(&acks->due)) {
        struct client_ack *ack = rt_container_of(acks->due.next, struct client_ack, due);
        struct proto_pulsar_id *id = &list[count++];
        id->ledger_id = (uint64_t)ack->key.ledger;
        id->entry_id = (uint64_t)ack->key.entry;
        if (ack->left == 0) {
            id->batch_size = ack->size;
            id->has_batch_size = ack->size > 0;
            ack_free(acks, ack);
            continue;
        }
        set_fill(ack, arena, id);
        due_remove(acks, ack);
    }
    assert(acks->due_count == 0);
    *ids = list;
    return count;
}

bool client_acks_take_up_to(struct client_acks *acks, struct rt_arena *arena,
                            struct proto_pulsar_id *id) {
    const struct client_id *up_to = &acks->up_to;
    if (!acks->has_up_to) return false;
    acks->has_up_to = false;
    *id = (struct proto_pulsar_id){.ledger_id = (uint64_t)up_to->ledger,
                                   .entry_id = (uint64_t)up_to->entry};
    if (up_to->batch_index >= 0) set_fill(ack_get(acks, up_to), arena, id);
    return true;
}
