// The objects of a backup. The input is tried as each of them, and also behind a correct checksum,
// so that the parsers behind the checksums see it. What was decoded is encoded to the same again.
#include <assert.h>

#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/restored.h"
#include "broker/storage/backup/snapshot.h"
#include "tests/fuzz/fuzz.h"

static const struct backup_key key = {{0}};

static void manifest_try(struct rt_bytes body, struct rt_arena *arena) {
    struct rt_buf object = {0}, first = {0}, second = {0};
    struct backup_manifest manifest;
    rt_buf_append(&object, RT_BYTES_LITERAL("GBKM\1"));
    backup_compress(body, &object);
    backup_checksum_append(&object, 0);
    if (!backup_manifest_decode(rt_buf_bytes(&object), arena, &manifest, NULL)) {
        const struct backup_key of_backups = backup_key_of_backups(&key);
        manifest.key = &of_backups;
        assert(!backup_manifest_encode(&manifest, &first));
        assert(!backup_manifest_decode(rt_buf_bytes(&first), arena, &manifest, NULL));
        assert(backup_manifest_unlock(&manifest, &key, arena));
        assert(!backup_manifest_encode(&manifest, &second));
        assert(rt_bytes_equal(rt_buf_bytes(&first), rt_buf_bytes(&second)));
    }
    rt_buf_fini(&object);
    rt_buf_fini(&first);
    rt_buf_fini(&second);
}

static void piece_try(struct rt_bytes input) {
    struct rt_buf bytes = {0};
    struct backup_piece_reader reader;
    struct rt_bytes payload;
    assert(backup_piece_unseal(input, &key, &bytes) || bytes.size < input.size);
    rt_buf_clear(&bytes);
    rt_buf_append(&bytes, input);
    backup_checksum_append(&bytes, 0);
    for (uint32_t entries = 1; entries < 4; entries++) {
        const struct backup_piece piece = {.size = (uint32_t)bytes.size, .entries = entries};
        if (backup_piece_open(rt_buf_bytes(&bytes), 7, &piece, &reader)) continue;
        while (backup_piece_next(&reader, &payload)) assert(payload.size < input.size);
        assert(reader.entry == entries);
    }
    rt_buf_fini(&bytes);
}

static void snapshot_try(struct rt_bytes input, struct rt_arena *arena) {
    struct backup_snapshot_reader reader;
    struct backup_record record;
    struct rt_reader r = rt_reader_over(input);
    while (backup_record_read(&r, arena, &record)) assert(record.data.size < input.size);
    rt_err err = backup_snapshot_open(&reader, input, &key, "i", 1, NULL);
    while (!err) err = backup_snapshot_next(&reader, &record, NULL);
    backup_snapshot_reader_fini(&reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct rt_bytes input = RT_BYTES(data, size);
    struct rt_arena arena = {0};
    struct backup_manifest manifest;
    struct backup_restored restored;
    struct backup_piece piece;
    struct backup_place place;
    RT_IGNORE(backup_manifest_decode(input, &arena, &manifest, NULL));
    manifest_try(input, &arena);
    piece_try(input);
    snapshot_try(input, &arena);
    RT_IGNORE(backup_restored_decode(input, &arena, &restored, NULL));
    struct backup_key noted;
    if (backup_note_key(input, &noted)) assert(size > sizeof(noted.bytes));
    if (backup_note_find(input, 2, &piece))
        assert(piece.first_entry <= 2 && piece.first_entry + piece.entries > 2);
    if (!backup_place_parse(rt_arena_text(&arena, input), &arena, &place, NULL))
        assert(!strstr(place.prefix, "/.") && place.prefix[0] != '.' && place.prefix[0] != '/');
    rt_arena_fini(&arena);
    return 0;
}
