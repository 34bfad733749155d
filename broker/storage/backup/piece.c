#include "broker/storage/backup/piece.h"

#include <assert.h>

#include "broker/storage/backup/fields.h"

enum { VERSION = 1, SEALED = 2, LISTED_PIECE_SIZE_MIN = 4 };
#define NUMBER_MAX (INT64_MAX / 2)  // sums of such numbers and sizes do not overflow

void backup_piece_begin(struct backup_piece_writer *writer, int64_t ledger, int64_t first_entry,
                        int64_t length_before) {
    assert(ledger >= 0 && first_entry >= 0 && length_before >= 0);
    rt_buf_clear(&writer->bytes);
    writer->entries = 0;
    struct rt_writer w = rt_writer_into(&writer->bytes);
    rt_write_u8(&w, VERSION);
    rt_write_varint(&w, (uint64_t)ledger);
    rt_write_varint(&w, (uint64_t)first_entry);
    rt_write_varint(&w, (uint64_t)length_before);
}

bool backup_piece_add(struct backup_piece_writer *writer, struct rt_bytes payload) {
    struct rt_writer w = rt_writer_into(&writer->bytes);
    broker_sized_write(&w, payload);
    writer->entries++;
    return writer->bytes.size >= BACKUP_PIECE_BYTES;
}

void backup_piece_end(struct backup_piece_writer *writer) {
    assert(writer->entries > 0);
    backup_checksum_append(&writer->bytes, 0);
    assert(writer->bytes.size <= BACKUP_PIECE_BYTES_MAX);
}

void backup_piece_seal(struct rt_bytes plain, const struct backup_key *key,
                       const uint8_t nonce[RT_SEAL_NONCE_SIZE], struct rt_buf *out) {
    struct rt_seal seal;
    memcpy(seal.key, key->bytes, sizeof(seal.key));
    memcpy(seal.nonce, nonce, sizeof(seal.nonce));
    rt_buf_clear(out);
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, SEALED);
    rt_write_bytes(&w, RT_BYTES(seal.nonce, sizeof(seal.nonce)));
    rt_seal(&seal, plain, out);
    assert(out->size <= BACKUP_PIECE_BYTES_MAX);
}

rt_err backup_piece_unseal(struct rt_bytes sealed, const struct backup_key *key,
                           struct rt_buf *out) {
    struct rt_seal seal;
    if (sealed.size <= sizeof(seal.nonce) || sealed.data[0] != SEALED) return RT_ECORRUPT;
    memcpy(seal.key, key->bytes, sizeof(seal.key));
    memcpy(seal.nonce, sealed.data + 1, sizeof(seal.nonce));
    rt_buf_clear(out);
    return rt_unseal(&seal, rt_bytes_skip(sealed, 1 + sizeof(seal.nonce)), out);
}

rt_err backup_piece_open(struct rt_bytes bytes, int64_t ledger, const struct backup_piece *piece,
                         struct backup_piece_reader *reader) {
    if (!backup_checksum_strip(&bytes)) return RT_ECORRUPT;
    struct rt_reader r = rt_reader_over(bytes);
    if (rt_read_u8(&r) > VERSION) return RT_EUNSUPPORTED;
    if (rt_read_varint(&r) != (uint64_t)ledger) return RT_ECORRUPT;
    reader->entry = (int64_t)backup_read_up_to(&r, NUMBER_MAX);
    reader->length = (int64_t)backup_read_up_to(&r, NUMBER_MAX);
    reader->rest = r;
    uint32_t entries = 0;
    for (; rt_reader_left(&r); entries++) broker_sized_read(&r);
    bool is_asked = reader->entry == piece->first_entry && entries == piece->entries;
    return rt_reader_done(&r) && is_asked ? RT_OK : RT_ECORRUPT;
}

bool backup_piece_next(struct backup_piece_reader *reader, struct rt_bytes *payload) {
    if (!rt_reader_left(&reader->rest)) return false;
    *payload = broker_sized_read(&reader->rest);
    reader->entry++;
    reader->length += (int64_t)payload->size;
    return true;
}

void backup_pieces_write(struct rt_writer *w, const struct backup_piece *pieces, size_t count) {
    uint64_t pack = 0;
    int64_t entry = 0;
    rt_write_varint(w, count);
    for (const struct backup_piece *piece = pieces; count--; piece++) {
        assert(piece->first_entry == entry && piece->entries > 0);
        rt_write_signed_varint(w, (int64_t)(piece->pack - pack));
        rt_write_varint(w, piece->offset);
        rt_write_varint(w, piece->size);
        rt_write_varint(w, piece->entries);
        pack = piece->pack;
        entry += piece->entries;
    }
}

struct backup_piece *backup_pieces_read(struct rt_reader *r, struct rt_arena *arena,
                                        size_t *count) {
    uint64_t pack = 0;
    int64_t entry = 0;
    *count = (size_t)backup_read_up_to(r, rt_reader_left(r) / LISTED_PIECE_SIZE_MIN);
    struct backup_piece *pieces = *count ? rt_arena_zero(arena, *count, sizeof(*pieces)) : NULL;
    for (size_t i = 0; i < *count; i++) {
        struct backup_piece *piece = &pieces[i];
        piece->pack = pack += (uint64_t)rt_read_signed_varint(r);
        piece->offset = backup_read_up_to(r, NUMBER_MAX);
        piece->size = (uint32_t)backup_read_up_to(r, BACKUP_PIECE_BYTES_MAX);
        piece->entries = (uint32_t)backup_read_up_to(r, piece->size);
        piece->first_entry = entry;
        entry += piece->entries;
        if (!piece->entries) rt_reader_fail(r);
    }
    return pieces;
}
