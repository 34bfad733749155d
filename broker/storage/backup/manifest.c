#include "broker/storage/backup/manifest.h"

#include <assert.h>
#include <inttypes.h>

#include "broker/storage/backup/fields.h"

#define MAGIC RT_BYTES_LITERAL("GBKM")
enum { VERSION_LOST_LISTS = 2, VERSION = 3, LISTED_LEDGER_SIZE_MIN = 12 };

int64_t backup_ledger_entries(const struct backup_ledger *ledger) {
    if (!ledger->piece_count) return 0;
    const struct backup_piece *last = &ledger->pieces[ledger->piece_count - 1];
    return last->first_entry + last->entries;
}

struct backup_key backup_ledger_key(const struct backup_ledger *ledger) {
    uint8_t subject[2 * sizeof(uint64_t)];
    struct rt_writer w = rt_writer_over(subject, sizeof(subject));
    rt_write_be64(&w, (uint64_t)ledger->id);
    rt_write_be64(&w, ledger->identity);
    return backup_key_derive(ledger->key, "ledger", RT_BYTES(subject, sizeof(subject)));
}

rt_err backup_ledger_piece_open(const struct backup_ledger *ledger,
                                const struct backup_piece *piece, struct rt_bytes stored,
                                struct rt_buf *plain, struct backup_piece_reader *reader) {
    if (!ledger->key) return backup_piece_open(stored, ledger->id, piece, reader);
    const struct backup_key key = backup_ledger_key(ledger);
    rt_err err = backup_piece_unseal(stored, &key, plain);
    return err ? err : backup_piece_open(rt_buf_bytes(plain), ledger->id, piece, reader);
}

static struct backup_key hmac_of(const struct backup_key *key,
                                 const uint8_t digest[RT_SHA256_SIZE]) {
    return backup_key_derive(key, "manifest", RT_BYTES(digest, RT_SHA256_SIZE));
}

static void body_write(const struct backup_manifest *manifest, struct rt_writer *w) {
    const uint64_t numbers[] = {
        manifest->id,          manifest->cut_ms,        manifest->zxid,
        manifest->next_ledger, manifest->snapshot_size, manifest->uploaded_bytes,
        manifest->last_whole};
    const char *const texts[] = {manifest->instance, manifest->cluster, manifest->release,
                                 manifest->chroot, manifest->ledgers_root};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        rt_write_varint(w, numbers[i]);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        broker_sized_write(w, rt_bytes_of(texts[i] ? texts[i] : ""));
    rt_write_varint(w, manifest->ledger_count);
    for (size_t i = 0; i < manifest->ledger_count; i++) {
        const struct backup_ledger *ledger = &manifest->ledgers[i];
        assert(i ? ledger->id > ledger[-1].id : ledger->id >= 0);
        rt_write_varint(w, (uint64_t)(ledger->id - (i ? ledger[-1].id : 0)));
        rt_write_be64(w, ledger->identity);
        rt_write_varint(w, (uint64_t)ledger->length);
        rt_write_u8(w, ledger->is_cut_short);
        backup_pieces_write(w, ledger->pieces, ledger->piece_count);
    }
    rt_write_varint(w, manifest->lost_lists);
    rt_write_varint(w, manifest->verified_pack);
}

rt_err backup_manifest_encode(const struct backup_manifest *manifest, struct rt_buf *out) {
    struct rt_buf body = {0}, packed = {0};
    struct rt_writer w = rt_writer_into(&body);
    size_t from = out->size;
    body_write(manifest, &w);
    bool fits = body.size <= BACKUP_MANIFEST_BYTES_MAX;
    if (fits) {
        uint8_t digest[RT_SHA256_SIZE];
        backup_compress(rt_buf_bytes(&body), &packed);
        rt_sha256_of(rt_buf_bytes(&packed), digest);
        const struct backup_key hmac = hmac_of(manifest->key, digest);
        w = rt_writer_into(out);
        rt_write_bytes(&w, MAGIC);
        rt_write_u8(&w, VERSION);
        rt_write_bytes(&w, RT_BYTES(hmac.bytes, sizeof(hmac.bytes)));
        rt_write_bytes(&w, rt_buf_bytes(&packed));
        backup_checksum_append(out, from);
    }
    rt_buf_fini(&body);
    rt_buf_fini(&packed);
    return fits ? RT_OK : RT_ETOOBIG;
}

static bool body_read(struct rt_bytes body, unsigned version, struct rt_arena *arena,
                      struct backup_manifest *manifest) {
    struct rt_reader r = rt_reader_over(body);
    uint64_t *const numbers[] = {
        &manifest->id,          &manifest->cut_ms,        &manifest->zxid,
        &manifest->next_ledger, &manifest->snapshot_size, &manifest->uploaded_bytes,
        &manifest->last_whole};
    const char **const texts[] = {&manifest->instance, &manifest->cluster, &manifest->release,
                                  &manifest->chroot, &manifest->ledgers_root};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        *numbers[i] = backup_read_up_to(&r, INT64_MAX);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        *texts[i] = rt_arena_text(arena, broker_sized_read(&r));
    size_t count = (size_t)backup_read_up_to(&r, rt_reader_left(&r) / LISTED_LEDGER_SIZE_MIN);
    struct backup_ledger *ledgers = rt_arena_zero(arena, count + 1, sizeof(*ledgers));
    int64_t id = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t step = backup_read_up_to(&r, (uint64_t)(INT64_MAX - id));
        if (i && !step) return false;
        ledgers[i].id = id += (int64_t)step;
        ledgers[i].identity = rt_read_be64(&r);
        ledgers[i].length = (int64_t)backup_read_up_to(&r, INT64_MAX);
        ledgers[i].is_cut_short = rt_read_u8(&r) != 0;
        ledgers[i].pieces = backup_pieces_read(&r, arena, &ledgers[i].piece_count);
    }
    manifest->ledgers = ledgers;
    manifest->ledger_count = count;
    manifest->lost_lists = version >= VERSION_LOST_LISTS ? backup_read_up_to(&r, INT32_MAX) : 0;
    manifest->verified_pack = version == VERSION ? rt_read_varint(&r) : 0;
    return rt_reader_done(&r);
}

rt_err backup_manifest_decode(struct rt_bytes bytes, struct rt_arena *arena,
                              struct backup_manifest *manifest, struct rt_why *why) {
    if (!rt_bytes_starts_with(bytes, MAGIC))
        return rt_why_set(why, RT_ECORRUPT, "it is not the manifest of a backup");
    if (!backup_checksum_strip(&bytes))
        return rt_why_set(why, RT_ECORRUPT, "its checksum is wrong");
    struct rt_reader r = rt_reader_over(rt_bytes_skip(bytes, MAGIC.size));
    unsigned version = rt_read_u8(&r);
    if (version > VERSION)
        return rt_why_set(why, RT_EUNSUPPORTED, "its format %u needs a later release", version);
    *manifest = (struct backup_manifest){.is_sealed = version == VERSION};
    const struct rt_bytes hmac = rt_read_bytes(&r, manifest->is_sealed ? RT_SHA256_SIZE : 0);
    const struct rt_bytes packed = rt_read_rest(&r);
    if (hmac.size) memcpy(manifest->hmac, hmac.data, hmac.size);
    rt_sha256_of(packed, manifest->digest);
    struct rt_buf body = {0};
    bool is_whole = !backup_decompress(packed, BACKUP_MANIFEST_BYTES_MAX, &body) &&
                    body_read(rt_buf_bytes(&body), version, arena, manifest);
    rt_buf_fini(&body);
    return is_whole ? RT_OK : rt_why_set(why, RT_ECORRUPT, "it is malformed");
}

bool backup_manifest_unlock(struct backup_manifest *manifest, const struct backup_key *operators,
                            struct rt_arena *arena) {
    struct backup_key *key = rt_arena_alloc(arena, sizeof(*key));
    *key = manifest->is_sealed ? backup_key_of_backups(operators) : *operators;
    if (manifest->is_sealed) {
        const struct backup_key hmac = hmac_of(key, manifest->digest);
        if (memcmp(hmac.bytes, manifest->hmac, sizeof(hmac.bytes)) != 0) return false;
        struct backup_ledger *ledgers = (struct backup_ledger *)manifest->ledgers;  // of body_read
        for (size_t i = 0; i < manifest->ledger_count; i++) ledgers[i].key = key;
    }
    manifest->key = key;
    return true;
}

size_t backup_manifest_gaps(const struct backup_manifest *manifest, struct rt_why *why) {
    const struct backup_ledger *first = NULL;
    size_t count = 0;
    for (size_t i = 0; i < manifest->ledger_count; i++) {
        if (manifest->ledgers[i].is_cut_short && !count++) first = &manifest->ledgers[i];
    }
    struct rt_why cut = {{0}}, lost = {{0}};
    if (first)
        rt_why_write(&cut,
                     "ledgers that could not be read to their end: %zu, such as ledger %" PRId64
                     " from entry %" PRId64,
                     count, first->id, backup_ledger_entries(first));
    if (manifest->lost_lists)
        rt_why_write(&lost,
                     "%smissing or damaged lists of ledgers (pages or records of topics): %" PRIu64,
                     first ? "; " : "", manifest->lost_lists);
    count += (size_t)manifest->lost_lists;
    if (count) rt_why_write(why, "%s%s", cut.text, lost.text);
    return count;
}

const struct backup_ledger *backup_manifest_find(const struct backup_manifest *manifest,
                                                 int64_t id) {
    size_t low = 0, high = manifest->ledger_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct backup_ledger *ledger = &manifest->ledgers[middle];
        if (ledger->id == id) return ledger;
        if (ledger->id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}
