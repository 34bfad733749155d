#include "broker/features/compaction/chunks.h"

#include "broker/topic/keys.h"
#include "runtime/digest/crc32c.h"
#include "runtime/hash.h"

struct broker_chunked {
    UT_hash_handle hh;
    struct rt_buf id, numbers;  // numbers: of its chunks, uint64_t
    struct broker_chunked *next;
    bool has_first, has_last;
};

// ITEM_BYTES, NUMBER_BYTES: what an item takes with its place in the table, and each of its
// numbers.
enum { ITEM_BYTES = sizeof(struct broker_chunked) + 128, NUMBER_BYTES = 2 * sizeof(uint64_t) };

// MESSAGES THAT DO NOT FIT

struct broker_begun {
    UT_hash_handle hh;
    uint64_t digest;
};

static uint64_t digest_of(struct rt_bytes id) {
    return (uint64_t)rt_crc32c(0, id) << 32 | broker_key_hash(id);
}

static struct broker_begun *open_message_find(const struct broker_chunks *chunks,
                                              struct rt_bytes id) {
    struct broker_begun *begun = NULL;
    const uint64_t digest = digest_of(id);
    HASH_FIND(hh, chunks->begun, &digest, sizeof(digest), begun);
    return begun;
}

static void open_message_free(struct broker_chunks *chunks, struct broker_begun *begun) {
    HASH_DEL(chunks->begun, begun);
    rt_free(begun);
}

static void overflow_chunk_record(struct broker_chunks *chunks, struct rt_bytes id, uint64_t number,
                                  bool is_first, bool is_last) {
    struct broker_begun *begun = open_message_find(chunks, id);
    if (is_last && !is_first && !begun) (void)broker_ordinal_set_add(&chunks->headless, number);
    if (is_last && begun) open_message_free(chunks, begun);
    if (is_last || !is_first || begun) return;
    if (HASH_COUNT(chunks->begun) == BROKER_CHUNKS_BEGUN_MAX)
        open_message_free(chunks, chunks->begun);
    begun = RT_NEW(struct broker_begun);
    begun->digest = digest_of(id);
    HASH_ADD(hh, chunks->begun, digest, sizeof(begun->digest), begun);
}

// ALL MESSAGES

bool broker_chunks_add(struct broker_chunks *chunks, struct rt_bytes id, uint64_t number,
                       bool is_first, bool is_last) {
    struct broker_chunked *item = NULL;
    HASH_FIND(hh, chunks->items, id.data, id.size, item);
    if (item && item->has_last && is_first) {
        HASH_DEL(chunks->items, item);
        item = NULL;
    }
    if (item) item->has_first |= is_first;
    size_t size = NUMBER_BYTES + (item ? 0 : ITEM_BYTES + 2 * id.size);
    if (!(item && is_last) && chunks->bytes + size > BROKER_CHUNKS_BYTES_MAX) {
        if (!item) overflow_chunk_record(chunks, id, number, is_first, is_last);
        return false;
    }
    chunks->bytes += size;
    if (!item) {
        item = RT_NEW(struct broker_chunked);
        item->has_first = is_first;
        item->next = chunks->all;
        chunks->all = item;
        rt_buf_append(&item->id, id);
        HASH_ADD_KEYPTR(hh, chunks->items, item->id.data, item->id.size, item);
    }
    rt_buf_append(&item->numbers, RT_BYTES(&number, sizeof(number)));
    item->has_last |= is_last;
    if (is_last && !item->has_first) (void)broker_ordinal_set_add(&chunks->headless, number);
    return true;
}

bool broker_chunks_lacks_first_chunk(const struct broker_chunks *chunks, uint64_t number) {
    return broker_ordinal_set_has(&chunks->headless, number);
}

// Keeps all chunks of a message if its last chunk is kept. Any copy of the last chunk may be the
// survivor.
static void chunks_keep_together(const struct broker_chunked *item,
                                 struct broker_ordinal_set *kept) {
    const uint64_t *numbers = (const uint64_t *)(const void *)item->numbers.data;
    size_t count = item->numbers.size / sizeof(*numbers);
    bool is_kept = !item->has_last;
    for (size_t i = 0; i < count && !is_kept; i++)
        is_kept = broker_ordinal_set_has(kept, numbers[i]);
    for (size_t i = 0; i < count && is_kept; i++) (void)broker_ordinal_set_add(kept, numbers[i]);
}

void broker_chunks_finish(struct broker_chunks *chunks, struct broker_ordinal_set *kept) {
    HASH_CLEAR(hh, chunks->items);
    while (chunks->all) {
        struct broker_chunked *item = chunks->all;
        chunks->all = item->next;
        chunks_keep_together(item, kept);
        rt_buf_fini(&item->id);
        rt_buf_fini(&item->numbers);
        rt_free(item);
    }
    while (chunks->begun) open_message_free(chunks, chunks->begun);
    broker_ordinal_set_clear(&chunks->headless);
    chunks->bytes = 0;
}
