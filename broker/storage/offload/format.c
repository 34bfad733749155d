#include "broker/storage/offload/format.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/mem.h"

// DATA (big-endian)  OFFSET  SIZE  FIELD
//   block               0      4   magic
//                       4      8   header size, 128
//                      12      8   size of the block, header included
//                      20      8   id of its first entry
//                      28    100   zero
//                     128      *   entries: payload size (4), entry id (8), payload
//                       *      *   padding up to the size of the block: FE DC DE AD, repeated
//
// INDEX (big-endian)    0      4   magic
//                       4      4   size of this object
//                       8      8   size of the data object
//                      16      8   header size of blocks
//                      24      4   number of blocks
//                      28      4   size of the metadata
//                      32      *   metadata of the ledger
//                       *     20   for each block: first entry (8), part (4), offset (8)
enum { INDEX_HEADER_SIZE = 32, INDEX_ROW_SIZE = 20 };
static const uint32_t data_magic = 0xfbdbabcb, index_magic = 0xde47de47,
                      ledgers_index_magic = 0x3d1fb0bc;
static const uint8_t padding[] = {0xfe, 0xdc, 0xde, 0xad};

void offload_keys_build(struct offload_keys *keys, int64_t uid_msb, int64_t uid_lsb,
                        int64_t ledger) {
    uint64_t msb = (uint64_t)uid_msb, lsb = (uint64_t)uid_lsb;
    (void)snprintf(
        keys->data, sizeof(keys->data),
        "%08" PRIx64 "-%04" PRIx64 "-%04" PRIx64 "-%04" PRIx64 "-%012" PRIx64 "-ledger-%" PRId64,
        msb >> 32, msb >> 16 & 0xffff, msb & 0xffff, lsb >> 48, lsb & 0xffffffffffff, ledger);
    (void)snprintf(keys->index, sizeof(keys->index), "%.80s-index", keys->data);
}

bool offload_key_parse(const char *key, int64_t *uid_msb, int64_t *uid_lsb, int64_t *ledger) {
    enum { UUID_SIZE = 36 };
    static const char middle[] = "-ledger-";
    uint64_t halves[2] = {0};
    unsigned digits = 0;
    if (strlen(key) <= UUID_SIZE) return false;
    for (const char *at = key; *at && at < key + UUID_SIZE; at++) {
        static const char hex[] = "0123456789abcdef";
        const char *digit = *at == '-' ? NULL : strchr(hex, *at);
        if (digit && digits < 32)
            halves[digits / 16] = halves[digits / 16] << 4 | (uint64_t)(digit - hex);
        digits += digit != NULL;
    }
    if (digits != 32 || strncmp(key + UUID_SIZE, middle, strlen(middle)) != 0) return false;
    *uid_msb = (int64_t)halves[0];
    *uid_lsb = (int64_t)halves[1];
    *ledger = strtoll(key + UUID_SIZE + strlen(middle), NULL, 10);
    struct offload_keys keys;  // the same again: nothing was overlooked
    offload_keys_build(&keys, *uid_msb, *uid_lsb, *ledger);
    return *ledger >= 0 && (strcmp(key, keys.data) == 0 || strcmp(key, keys.index) == 0);
}

// THE INDEX

void offload_index_encode(const struct offload_index *index, struct rt_buf *out) {
    struct rt_buf metadata = {0};
    proto_ledger_message_encode(&index->ledger, &metadata);
    struct rt_writer w = rt_writer_into(out);
    rt_write_be32(&w, index_magic);
    rt_write_be32(
        &w, (uint32_t)(INDEX_HEADER_SIZE + metadata.size + index->block_count * INDEX_ROW_SIZE));
    rt_write_be64(&w, index->data_size);
    rt_write_be64(&w, index->block_header_size);
    rt_write_be32(&w, (uint32_t)index->block_count);
    rt_write_be32(&w, (uint32_t)metadata.size);
    rt_write_bytes(&w, rt_buf_bytes(&metadata));
    for (size_t i = 0; i < index->block_count; i++) {
        rt_write_be64(&w, (uint64_t)index->blocks[i].first_entry);
        rt_write_be32(&w, index->blocks[i].part);
        rt_write_be64(&w, index->blocks[i].offset);
    }
    rt_buf_fini(&metadata);
}

// Checks that blocks ascend, begin with the ledger's first entry, and lie in the data object. Their
// size is a signed 32-bit number in Pulsar, too. Readers reserve memory for the size of the object,
// so a damaged one must not pass.
static rt_err blocks_check(const struct offload_index *index, struct rt_why *why) {
    const struct offload_block *last = NULL;
    for (size_t i = 0; i < index->block_count; i++) {
        const struct offload_block *block = &index->blocks[i];
        uint64_t offset_min =
            last ? last->offset + index->block_header_size + OFFLOAD_ENTRY_HEADER_SIZE : 0;
        bool is_next = last ? block->first_entry > last->first_entry && block->offset >= offset_min
                            : block->first_entry == 0 && block->offset == 0;
        bool is_inside = block->first_entry <= index->ledger.last_entry &&
                         block->offset < index->data_size &&
                         index->data_size - block->offset > index->block_header_size;
        uint64_t end = i + 1 < index->block_count ? index->blocks[i + 1].offset : index->data_size;
        if (!is_next || !is_inside || end - block->offset > INT32_MAX)
            return rt_why_set(why, RT_ECORRUPT, "row %zu of the index contradicts the others", i);
        last = block;
    }
    return RT_OK;
}

static rt_err index_check(const struct offload_index *index, struct rt_why *why) {
    const struct proto_ledger_metadata *ledger = &index->ledger;
    if (ledger->state != PROTO_LEDGER_CLOSED || ledger->last_entry < 0)
        return rt_why_set(why, RT_ECORRUPT, "the index is that of an open or empty ledger");
    if (!index->block_count || index->block_header_size < OFFLOAD_BLOCK_HEADER_SIZE ||
        index->data_size > INT64_MAX)
        return rt_why_set(why, RT_ECORRUPT, "the index has no blocks or impossible sizes");
    return blocks_check(index, why);
}

rt_err offload_index_decode(struct rt_bytes bytes, struct rt_arena *arena,
                            struct offload_index *index, struct rt_why *why) {
    struct rt_reader r = rt_reader_over(bytes);
    uint32_t magic = rt_read_be32(&r);
    if (magic == ledgers_index_magic)
        return rt_why_set(why, RT_EUNSUPPORTED, "the index is one of several ledgers");
    if (magic != index_magic)
        return rt_why_set(why, RT_ECORRUPT, "the object is not the index of an offloaded ledger");
    uint32_t size = rt_read_be32(&r);
    *index = (struct offload_index){.data_size = rt_read_be64(&r)};
    index->block_header_size = rt_read_be64(&r);
    index->block_count = rt_read_be32(&r);
    struct rt_bytes metadata = rt_read_bytes(&r, rt_read_be32(&r));
    if (rt_reader_failed(&r) || size != bytes.size ||
        rt_reader_left(&r) != (uint64_t)index->block_count * INDEX_ROW_SIZE)
        return rt_why_set(why, RT_ECORRUPT, "the index has %zu bytes instead of %" PRIu32,
                          bytes.size, size);
    struct offload_block *blocks = rt_arena_zero(arena, index->block_count, sizeof(*blocks));
    for (size_t i = 0; i < index->block_count; i++) {
        blocks[i].first_entry = (int64_t)rt_read_be64(&r);
        blocks[i].part = rt_read_be32(&r);
        blocks[i].offset = rt_read_be64(&r);
    }
    index->blocks = blocks;
    rt_err err = proto_ledger_message_decode(metadata, arena, &index->ledger, why);
    return err ? RT_ECORRUPT : index_check(index, why);
}

const struct offload_block *offload_index_find(const struct offload_index *index, int64_t entry) {
    assert(entry >= 0 && entry <= index->ledger.last_entry);
    size_t low = 0, high = index->block_count;  // the answer is in [low, high)
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (index->blocks[middle].first_entry <= entry)
            low = middle;
        else
            high = middle;
    }
    return &index->blocks[low];
}

// WRITING THE DATA OBJECT

void offload_writer_init(struct offload_writer *writer, int64_t entries, uint64_t payload,
                         uint64_t block_max) {
    *writer =
        (struct offload_writer){.entries = entries, .payload = payload, .block_max = block_max};
}

void offload_writer_fini(struct offload_writer *writer) {
    rt_buf_fini(&writer->blocks);
}

static void block_begin(struct offload_writer *writer, uint64_t first_size, struct rt_buf *out) {
    uint64_t size = (uint64_t)(writer->entries - writer->next) * OFFLOAD_ENTRY_HEADER_SIZE +
                    (writer->payload - writer->written) + OFFLOAD_BLOCK_HEADER_SIZE;
    if (size > writer->block_max) size = writer->block_max;
    if (size < OFFLOAD_BLOCK_HEADER_SIZE + first_size)
        size = OFFLOAD_BLOCK_HEADER_SIZE + first_size;
    size_t count = writer->blocks.size / sizeof(struct offload_block);
    const struct offload_block block = {writer->next, (uint32_t)count + 1, writer->size};
    static const uint8_t zeroes[OFFLOAD_BLOCK_HEADER_SIZE];
    struct rt_writer w = rt_writer_into(out);
    rt_write_be32(&w, data_magic);
    rt_write_be64(&w, OFFLOAD_BLOCK_HEADER_SIZE);
    rt_write_be64(&w, size);
    rt_write_be64(&w, (uint64_t)writer->next);
    rt_write_bytes(&w, RT_BYTES(zeroes, OFFLOAD_BLOCK_HEADER_SIZE - w.written));
    rt_buf_append(&writer->blocks, RT_BYTES(&block, sizeof(block)));
    writer->size += OFFLOAD_BLOCK_HEADER_SIZE;
    writer->block_end = block.offset + size;
}

static void block_pad(struct offload_writer *writer, struct rt_buf *out) {
    size_t left = (size_t)(writer->block_end - writer->size);
    rt_buf_reserve(out, left);
    for (size_t i = 0; i < left; i++) out->data[out->size++] = padding[i % sizeof(padding)];
    writer->size = writer->block_end;
}

rt_err offload_writer_add(struct offload_writer *writer, struct rt_bytes entry,
                          struct rt_buf *out) {
    uint64_t size = OFFLOAD_ENTRY_HEADER_SIZE + (uint64_t)entry.size;
    if (writer->next == writer->entries || writer->written + entry.size > writer->payload)
        return RT_ECORRUPT;
    if (writer->size + size > writer->block_end) {
        block_pad(writer, out);
        block_begin(writer, size, out);
    }
    struct rt_writer w = rt_writer_into(out);
    rt_write_be32(&w, (uint32_t)entry.size);
    rt_write_be64(&w, (uint64_t)writer->next++);
    rt_write_bytes(&w, entry);
    writer->written += entry.size;
    writer->size += size;
    return RT_OK;
}

bool offload_writer_is_done(const struct offload_writer *writer) {
    return writer->next == writer->entries && writer->written == writer->payload;
}

// READING THE DATA OBJECT

bool offload_entry_decode(const uint8_t header[OFFLOAD_ENTRY_HEADER_SIZE],
                          struct offload_entry *entry) {
    struct rt_reader r = rt_reader_over(RT_BYTES(header, OFFLOAD_ENTRY_HEADER_SIZE));
    entry->size = rt_read_be32(&r);
    entry->entry = (int64_t)rt_read_be64(&r);
    return entry->size <= INT32_MAX;  // padding and the magic of a block have the highest bit set
}
