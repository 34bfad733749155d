#include "bookie/server/store/extent.h"

#include <assert.h>
#include <string.h>

#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/codec.h"
#include "runtime/digest/crc32c.h"

enum {
    MAGIC = 0x476d4578,
    VERSION = 1,
    FLAG_GAPS = 1,
    FLAG_LZ4 = 2,
    CRC_FROM = 8,
    ID_SIZE = 4,
    END_SIZE = 4
};
static_assert(BOOKIE_BODY_MAX + ID_SIZE + END_SIZE <= BOOKIE_EXTENT_PLAIN_MAX,
              "an extent has room for any entry");

static size_t table_size(size_t count, bool has_gaps) {
    return count * (has_gaps ? ID_SIZE + END_SIZE : END_SIZE);
}

size_t bookie_extent_size(size_t count, size_t body_bytes, bool has_gaps) {
    return BOOKIE_EXTENT_HEADER + table_size(count, has_gaps) + body_bytes;
}

bool bookie_extent_fits(int64_t span, size_t count, size_t body_bytes, size_t extent_bytes) {
    if (span > BOOKIE_EXTENT_SPAN_MAX) return false;
    return bookie_extent_size(count, body_bytes, (uint64_t)span + 1 != count) <= extent_bytes;
}

static uint32_t be32_at(const uint8_t *data) {
    return (uint32_t)data[0] << 24 | (uint32_t)data[1] << 16 | (uint32_t)data[2] << 8 | data[3];
}

static void be32_put(uint8_t *data, uint32_t value) {
    struct rt_writer w = rt_writer_over(data, sizeof(value));
    rt_write_be32(&w, value);
}

// ENCODING

static size_t bodies_size(const struct bookie_extent_item *items, size_t count) {
    size_t size = 0;
    for (size_t i = 0; i < count; i++) size += items[i].body.size;
    return size;
}

static void tables_write(const struct bookie_extent_item *items, size_t count, bool has_gaps,
                         struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    for (size_t i = 0; has_gaps && i < count; i++) {
        assert(i == 0 || items[i].entry > items[i - 1].entry);
        rt_write_be32(&w, (uint32_t)(items[i].entry - items[0].entry));
    }
    uint32_t end = 0;
    for (size_t i = 0; i < count; i++) {
        end += (uint32_t)items[i].body.size;
        rt_write_be32(&w, end);
    }
}

// Appends the bodies to `out`, which has room, and continues the checksum. Bodies that lie in a row
// are copied as one.
static uint32_t bodies_write_uncached(const struct bookie_extent_item *items, size_t count,
                                      uint32_t crc, struct rt_buf *out) {
    for (size_t i = 0; i < count;) {
        struct rt_bytes row = items[i++].body;
        while (i < count && row.size && items[i].body.data == row.data + row.size)
            row.size += items[i++].body.size;
        crc = rt_crc32c_copy_uncached(crc, out->data + out->size, row);
        out->size += row.size;
    }
    return crc;
}

// Compresses the bytes of `out` from `at` on, if that saves at least an eighth.
static bool payload_compress(struct rt_buf *out, size_t at, struct rt_buf *scratch) {
    size_t plain_size = out->size - at, room = plain_size - plain_size / 8;
    rt_buf_clear(scratch);
    rt_buf_reserve(scratch, room);
    struct rt_bytes plain = RT_BYTES(out->data + at, plain_size);
    size_t size = rt_codec_compress(RT_CODEC_LZ4, plain, scratch->data, room);
    if (!size) return false;
    memcpy(out->data + at, scratch->data, size);
    out->size = at + size;
    return true;
}

static void head_write(const struct bookie_extent_head *head, uint8_t *at) {
    struct rt_writer w = rt_writer_over(at, BOOKIE_EXTENT_HEADER);
    rt_write_be32(&w, MAGIC);
    rt_write_be32(&w, 0);
    rt_write_u8(&w, VERSION);
    rt_write_u8(&w,
                (uint8_t)((head->has_gaps ? FLAG_GAPS : 0) | (head->is_compressed ? FLAG_LZ4 : 0)));
    rt_write_be16(&w, 0);
    rt_write_be32(&w, head->count);
    rt_write_be64(&w, (uint64_t)head->ledger);
    rt_write_be64(&w, (uint64_t)head->first);
    rt_write_be64(&w, (uint64_t)head->last);
    rt_write_be64(&w, head->generation);
    rt_write_be32(&w, head->plain_size);
    rt_write_be32(&w, head->stored_size);
    assert(!rt_writer_failed(&w) && w.at == w.end);
}

struct bookie_extent_head bookie_extent_encode(int64_t ledger, uint64_t generation,
                                               const struct bookie_extent_item *items, size_t count,
                                               bool compress, struct rt_buf *scratch,
                                               struct rt_buf *out) {
    assert(count > 0);
    int64_t first = items[0].entry, last = items[count - 1].entry;
    assert(first >= 0 && last - first <= BOOKIE_EXTENT_SPAN_MAX);
    bool has_gaps = (uint64_t)(last - first) != count - 1;
    size_t plain_size = table_size(count, has_gaps) + bodies_size(items, count);
    assert(plain_size <= BOOKIE_EXTENT_PLAIN_MAX);
    size_t at = out->size, payload = at + BOOKIE_EXTENT_HEADER;
    rt_buf_reserve(out, BOOKIE_EXTENT_HEADER + plain_size);
    out->size = payload;
    tables_write(items, count, has_gaps, out);
    for (size_t i = 0; compress && i < count; i++) rt_buf_append(out, items[i].body);
    bool is_compressed = compress && payload_compress(out, payload, scratch);
    const struct bookie_extent_head head = {
        .ledger = ledger,
        .first = first,
        .last = last,
        .generation = generation,
        .count = (uint32_t)count,
        .plain_size = (uint32_t)plain_size,
        .stored_size = (uint32_t)(is_compressed ? out->size - payload : plain_size),
        .has_gaps = has_gaps,
        .is_compressed = is_compressed,
    };
    head_write(&head, out->data + at);
    struct rt_bytes covered = RT_BYTES(out->data + at + CRC_FROM, out->size - at - CRC_FROM);
    uint32_t crc = rt_crc32c(0, covered);
    if (!compress) crc = bodies_write_uncached(items, count, crc, out);
    assert(out->size == payload + head.stored_size);
    be32_put(out->data + at + 4, crc);
    return head;
}

// DECODING

static bool head_is_sound(const struct bookie_extent_head *head) {
    if (head->first < 0 || head->last < head->first) return false;
    uint64_t span = (uint64_t)(head->last - head->first);
    if (span > BOOKIE_EXTENT_SPAN_MAX || head->count == 0 || head->count > span + 1) return false;
    if (head->has_gaps == (head->count == span + 1)) return false;
    if (head->plain_size > BOOKIE_EXTENT_PLAIN_MAX) return false;
    if (head->plain_size < table_size(head->count, head->has_gaps)) return false;
    if (head->is_compressed) return head->stored_size < head->plain_size;
    return head->stored_size == head->plain_size;
}

void bookie_extent_head_sizes(struct rt_bytes header, uint32_t sizes[static 2]) {
    enum { SIZES_AT = 48 };
    struct rt_reader r = rt_reader_over(header);
    rt_read_bytes(&r, SIZES_AT);
    uint32_t plain = rt_read_be32(&r), stored = rt_read_be32(&r);
    sizes[0] = plain > stored ? plain : stored;
    sizes[1] = plain > stored ? stored : plain;
}

rt_err bookie_extent_head_decode(struct rt_bytes bytes, struct bookie_extent_head *head) {
    struct rt_reader r = rt_reader_over(bytes);
    *head = (struct bookie_extent_head){0};
    if (rt_read_be32(&r) != MAGIC) rt_reader_fail(&r);
    (void)rt_read_be32(&r);  // the checksum, which bookie_extent_open() verifies
    if (rt_read_u8(&r) != VERSION) rt_reader_fail(&r);
    uint8_t flags = rt_read_u8(&r);
    if (flags & ~(FLAG_GAPS | FLAG_LZ4)) rt_reader_fail(&r);
    if (rt_read_be16(&r) != 0) rt_reader_fail(&r);
    head->has_gaps = flags & FLAG_GAPS;
    head->is_compressed = flags & FLAG_LZ4;
    head->count = rt_read_be32(&r);
    head->ledger = (int64_t)rt_read_be64(&r);
    head->first = (int64_t)rt_read_be64(&r);
    head->last = (int64_t)rt_read_be64(&r);
    head->generation = rt_read_be64(&r);
    head->plain_size = rt_read_be32(&r);
    head->stored_size = rt_read_be32(&r);
    return rt_reader_failed(&r) || !head_is_sound(head) ? RT_ECORRUPT : RT_OK;
}

static const uint8_t *ends_of(const struct bookie_extent *extent) {
    return extent->plain.data + (extent->head.has_gaps ? extent->head.count * ID_SIZE : 0);
}

static bool tables_are_sound(const struct bookie_extent *extent) {
    const struct bookie_extent_head *head = &extent->head;
    const uint8_t *ids = extent->plain.data, *ends = ends_of(extent);
    uint32_t before = 0;
    for (size_t i = 0; head->has_gaps && i < head->count; i++) {
        uint32_t id = be32_at(ids + i * ID_SIZE);
        if (i == 0 ? id != 0 : id <= before) return false;
        before = id;
    }
    if (head->has_gaps && before != (uint64_t)(head->last - head->first)) return false;
    uint32_t end_before = 0;
    for (size_t i = 0; i < head->count; i++) {
        uint32_t end = be32_at(ends + i * END_SIZE);
        if (end < end_before) return false;
        end_before = end;
    }
    return end_before == head->plain_size - table_size(head->count, head->has_gaps);
}

rt_err bookie_extent_open(struct rt_bytes stored, void *memory, struct bookie_extent *extent) {
    struct bookie_extent_head *head = &extent->head;
    rt_err err = bookie_extent_head_decode(stored, head);
    if (err) return err;
    if (stored.size != BOOKIE_EXTENT_HEADER + (size_t)head->stored_size) return RT_ECORRUPT;
    if (rt_crc32c(0, rt_bytes_skip(stored, CRC_FROM)) != be32_at(stored.data + 4))
        return RT_ECORRUPT;
    struct rt_bytes payload = rt_bytes_skip(stored, BOOKIE_EXTENT_HEADER);
    extent->plain = payload;
    if (head->is_compressed) {
        if (rt_codec_expand(RT_CODEC_LZ4, payload, memory, head->plain_size)) return RT_ECORRUPT;
        extent->plain = RT_BYTES(memory, head->plain_size);
    }
    return tables_are_sound(extent) ? RT_OK : RT_ECORRUPT;
}

// The checksum of an entry follows from its verified digest, and that of the extent from those of
// its entries.
bool bookie_extent_open_with_digests(struct rt_bytes stored, struct bookie_extent *extent) {
    static const struct proto_ledger_keys keys = {.digest = PROTO_DIGEST_CRC32C};
    struct bookie_extent_head *head = &extent->head;
    if (bookie_extent_head_decode(stored, head) || head->is_compressed ||
        stored.size != BOOKIE_EXTENT_HEADER + (size_t)head->stored_size)
        return false;
    extent->plain = rt_bytes_skip(stored, BOOKIE_EXTENT_HEADER);
    if (!tables_are_sound(extent)) return false;
    size_t front_size = bookie_extent_size(head->count, 0, head->has_gaps);
    uint32_t crc = rt_crc32c(0, RT_BYTES(stored.data + CRC_FROM, front_size - CRC_FROM));
    for (size_t i = 0; i < head->count; i++) {
        const struct rt_bytes body = bookie_extent_body(extent, i);
        struct proto_entry entry;
        if (proto_entry_open(&keys, body, head->ledger, bookie_extent_entry(extent, i), &entry))
            return false;
        const struct rt_bytes entry_head = RT_BYTES(body.data, PROTO_ENTRY_CRC32C_HEAD);
        crc = rt_crc32c_join(crc, proto_entry_crc32c(entry_head, entry.payload.size), body.size);
    }
    return crc == be32_at(stored.data + 4);
}

int64_t bookie_extent_entry(const struct bookie_extent *extent, size_t index) {
    assert(index < extent->head.count);
    if (!extent->head.has_gaps) return extent->head.first + (int64_t)index;
    return extent->head.first + be32_at(extent->plain.data + index * ID_SIZE);
}

struct rt_bytes bookie_extent_body(const struct bookie_extent *extent, size_t index) {
    assert(index < extent->head.count);
    const uint8_t *ends = ends_of(extent);
    const uint8_t *bodies = ends + (size_t)extent->head.count * END_SIZE;
    uint32_t start = index == 0 ? 0 : be32_at(ends + (index - 1) * END_SIZE);
    return RT_BYTES(bodies + start, be32_at(ends + index * END_SIZE) - start);
}

static bool index_find(const struct bookie_extent *extent, int64_t entry, size_t *index) {
    const struct bookie_extent_head *head = &extent->head;
    if (entry < head->first || entry > head->last) return false;
    size_t low = 0, high = head->count;
    if (!head->has_gaps) low = (size_t)(entry - head->first);
    while (head->has_gaps && high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (bookie_extent_entry(extent, middle) <= entry) {
            low = middle;
        } else {
            high = middle;
        }
    }
    *index = low;
    return bookie_extent_entry(extent, low) == entry;
}

bool bookie_extent_find(const struct bookie_extent *extent, int64_t entry, struct rt_bytes *body) {
    size_t index;
    if (!index_find(extent, entry, &index)) return false;
    *body = bookie_extent_body(extent, index);
    return true;
}

bool bookie_extent_locate(struct rt_bytes front, int64_t entry, size_t *start, size_t *size) {
    struct bookie_extent extent;
    size_t index;
    if (bookie_extent_head_decode(front, &extent.head)) return false;
    if (extent.head.first > INT64_MAX - UINT32_MAX) return false;  // a damaged id would overflow
    size_t bodies = bookie_extent_size(extent.head.count, 0, extent.head.has_gaps);
    extent.plain = rt_bytes_skip(front, BOOKIE_EXTENT_HEADER);
    if (front.size < bodies || !index_find(&extent, entry, &index)) return false;
    uint32_t begin = index == 0 ? 0 : be32_at(ends_of(&extent) + (index - 1) * END_SIZE);
    uint32_t end = be32_at(ends_of(&extent) + index * END_SIZE);
    *start = bodies + begin;
    *size = end - begin;
    return begin <= end;
}
