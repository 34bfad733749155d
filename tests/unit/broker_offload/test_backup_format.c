// The objects of a backup: golden bytes, round trips, and everything that a damaged object may be.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/restored.h"
#include "broker/storage/backup/snapshot.h"

static struct rt_arena arena;

static void arena_free(void) {
    rt_arena_fini(&arena);
}

TestSuite(backup_format, .fini = arena_free);

static struct rt_bytes unhex(const char *text) {
    size_t size = strlen(text) / 2;
    uint8_t *bytes = rt_arena_alloc(&arena, size + 1);
    for (size_t i = 0; i < size; i++)
        bytes[i] = (uint8_t)strtoul((char[]){text[2 * i], text[2 * i + 1], 0}, NULL, 16);
    return RT_BYTES(bytes, size);
}

static struct rt_bytes keep(struct rt_buf *buf) {
    struct rt_bytes kept = rt_arena_copy(&arena, rt_buf_bytes(buf));
    rt_buf_fini(buf);
    return kept;
}

static void damage_refused(struct rt_bytes whole, rt_err (*check)(struct rt_bytes bytes)) {
    cr_assert_eq(check(whole), RT_OK);
    for (size_t size = 0; size < whole.size; size++) {
        uint8_t *changed = rt_arena_alloc(&arena, whole.size);
        memcpy(changed, whole.data, whole.size);
        changed[size] ^= 0x10;
        cr_assert_eq(check(RT_BYTES(whole.data, size)), RT_ECORRUPT, "cut at %zu", size);
        cr_assert_eq(check(RT_BYTES(changed, whole.size)), RT_ECORRUPT, "changed at %zu", size);
    }
}

static struct backup_key key_of(const char *text) {
    struct backup_key key;
    cr_assert_eq(backup_key_parse(rt_bytes_of(text), &key, NULL), RT_OK);
    return key;
}
#define KEY key_of("0123456789abcdef0123456789abcdef")

// PIECES

#define PIECE "01ac02032804666f757200118080d7"
static const struct backup_piece where = {.size = 15, .entries = 2, .first_entry = 3};

static rt_err piece_check(struct rt_bytes bytes) {
    struct backup_piece_reader reader;
    return backup_piece_open(bytes, 300, &where, &reader);
}

Test(backup_format, piece_has_its_golden_bytes_and_gives_entries_with_the_ledgers_length) {
    struct backup_piece_writer writer = {0};
    struct backup_piece_reader reader;
    struct rt_bytes payload;
    backup_piece_begin(&writer, 300, 3, 40);
    cr_assert(!backup_piece_add(&writer, RT_BYTES_LITERAL("four")));
    cr_assert(!backup_piece_add(&writer, RT_BYTES(NULL, 0)));
    backup_piece_end(&writer);
    cr_assert(rt_bytes_equal(keep(&writer.bytes), unhex(PIECE)));
    cr_assert_eq(backup_piece_open(unhex(PIECE), 300, &where, &reader), RT_OK);
    cr_assert(backup_piece_next(&reader, &payload));
    cr_assert(rt_bytes_equal(payload, RT_BYTES_LITERAL("four")) && reader.length == 44);
    cr_assert(backup_piece_next(&reader, &payload) && !payload.size && reader.entry == 5);
    cr_assert(!backup_piece_next(&reader, &payload));
}

Test(backup_format, piece_that_is_damaged_or_another_one_is_refused) {
    struct backup_piece_reader reader;
    struct backup_piece later = where, longer = where;
    later.first_entry++;
    longer.entries++;
    damage_refused(unhex(PIECE), piece_check);
    cr_assert_eq(backup_piece_open(unhex(PIECE), 301, &where, &reader), RT_ECORRUPT);
    cr_assert_eq(backup_piece_open(unhex(PIECE), 300, &later, &reader), RT_ECORRUPT);
    cr_assert_eq(backup_piece_open(unhex(PIECE), 300, &longer, &reader), RT_ECORRUPT);
}

#define SEALED_PIECE \
    "0207000000000000000000000081ee64c2ac8f9f0ff9d2005acd717c6b6920d6484f36bb974f0beef8a79909"

static rt_err sealed_check_as(struct rt_bytes bytes, int64_t id, uint64_t identity) {
    const struct backup_key operators = KEY, key = backup_key_of_backups(&operators);
    const struct backup_ledger ledger = {.id = id, .identity = identity, .key = &key};
    struct backup_piece_reader reader;
    struct rt_buf plain = {0};
    rt_err err = backup_ledger_piece_open(&ledger, &where, bytes, &plain, &reader);
    cr_assert_eq(rt_bytes_equal(keep(&plain), unhex(PIECE)), !err);
    return err;
}

static rt_err sealed_check(struct rt_bytes bytes) {
    return sealed_check_as(bytes, 300, UINT64_MAX);
}

Test(backup_format, sealed_piece_has_its_golden_bytes_and_opens_only_whole_for_its_ledger) {
    const struct backup_key operators = KEY, of_backups = backup_key_of_backups(&operators);
    const struct backup_key key = backup_ledger_key(
        &(struct backup_ledger){.id = 300, .identity = UINT64_MAX, .key = &of_backups});
    struct rt_buf sealed = {0};
    backup_piece_seal(unhex(PIECE), &key, (const uint8_t[RT_SEAL_NONCE_SIZE]){7}, &sealed);
    cr_assert(rt_bytes_equal(keep(&sealed), unhex(SEALED_PIECE)));
    damage_refused(unhex(SEALED_PIECE), sealed_check);
    cr_assert_eq(sealed_check_as(unhex(SEALED_PIECE), 301, UINT64_MAX), RT_ECORRUPT);
    cr_assert_eq(sealed_check_as(unhex(SEALED_PIECE), 300, 1), RT_ECORRUPT);
    cr_assert_eq(sealed_check(unhex(PIECE)), RT_ECORRUPT);
}

// MANIFESTS. Releases of Zstandard compress differently, so the golden bytes are only decoded.

#define MANIFEST                                                                               \
    "47424b4d014528b52ffd2045050200740305048407ad023c230303616263016303302e3400082f6c65646765" \
    "7273020009000000ac02ff2c01028280800500140381808001460f020200209b33e004dd211d4f"
#define MANIFEST_2                                                                             \
    "47424b4d024628b52ffd20460d0200840305048407ad023c230303616263016303302e3400082f6c65646765" \
    "7273020009000000ac02ff2c01028280800500140381808001460f02030200209b33e0048e6812f2"
#define MANIFEST_3                                                                             \
    "47424b4d03fa81e1f80c680222a1cfbf554223f23c3648d8ed93d08ee4121df55392a23eb54728b52ffd2047" \
    "150200940305048407ad023c230303616263016303302e3400082f6c656467657273020009000000ac02ff2c" \
    "01028280800500140381808001460f0203090200209b33e0049b8a7755"
static const struct backup_piece pieces[] = {{BACKUP_PACK(5, 1), 0, 20, 3, 0},
                                             {BACKUP_PACK(4, 0), 70, 15, 2, 3}};
static const struct backup_ledger ledgers[] = {{.id = 0, .identity = 9},
                                               {300, UINT64_MAX, 44, pieces, 2, true, NULL}};

static rt_err manifest_check(struct rt_bytes bytes) {
    struct backup_manifest found;
    rt_err err = backup_manifest_decode(bytes, &arena, &found, NULL);
    if (err) return err;
    const struct backup_ledger *ledger = backup_manifest_find(&found, 300);
    cr_assert(found.id == 5 && found.cut_ms == 4 && found.zxid == 900 && found.next_ledger == 301);
    cr_assert(found.snapshot_size == 60 && found.uploaded_bytes == 35 && !found.chroot[0]);
    cr_assert(strcmp(found.instance, "abc") == 0 && strcmp(found.ledgers_root, "/ledgers") == 0);
    cr_assert(ledger && ledger->identity == UINT64_MAX && ledger->length == 44);
    cr_assert(backup_ledger_entries(ledger) == 5 &&
              memcmp(ledger->pieces, pieces, sizeof(pieces)) == 0);
    cr_assert(!backup_ledger_entries(backup_manifest_find(&found, 0)));
    cr_assert(!backup_manifest_find(&found, 1));
    cr_assert(ledger->is_cut_short && backup_manifest_gaps(&found, NULL) == 1 + found.lost_lists &&
              found.last_whole == 3);
    return RT_OK;
}

static struct backup_manifest manifest_of(struct rt_bytes bytes) {
    struct backup_manifest found;
    cr_assert_eq(backup_manifest_decode(bytes, &arena, &found, NULL), RT_OK);
    return found;
}

Test(backup_format, manifest_of_each_version_is_decoded_whole_or_not_at_all) {
    static const char *const versions[] = {MANIFEST, MANIFEST_2, MANIFEST_3};
    const struct backup_key key = KEY;
    for (unsigned i = 0; i < 3; i++) {
        struct backup_manifest found = manifest_of(unhex(versions[i]));
        damage_refused(unhex(versions[i]), manifest_check);
        cr_assert(found.lost_lists == (i ? 3 : 0) && found.verified_pack == (i == 2 ? 9 : 0));
        cr_assert(backup_manifest_unlock(&found, &key, &arena));
        cr_assert_eq(found.ledgers[1].key != NULL, i == 2);
        cr_assert_eq(memcmp(found.key, &key, sizeof(key)) != 0, i == 2);
    }
}

Test(backup_format, manifest_unlocks_only_with_its_key_and_its_own_body) {
    enum { HEAD_SIZE = 4 + 1 + RT_SHA256_SIZE };
    const struct backup_key key = KEY, other = key_of("0123456789abcdef0123456789abcdeF");
    struct backup_manifest found = manifest_of(unhex(MANIFEST_3));
    struct rt_buf out = {0};
    cr_assert(!backup_manifest_unlock(&found, &other, &arena) && !found.key);
    cr_assert(backup_manifest_unlock(&found, &key, &arena));
    found.verified_pack = 10;
    cr_assert_eq(backup_manifest_encode(&found, &out), RT_OK);
    cr_assert_eq(manifest_check(rt_buf_bytes(&out)), RT_OK);
    found = manifest_of(rt_buf_bytes(&out));
    cr_assert(found.verified_pack == 10 && backup_manifest_unlock(&found, &key, &arena));
    memcpy(out.data, unhex(MANIFEST_3).data, HEAD_SIZE);
    out.size -= sizeof(uint32_t);
    backup_checksum_append(&out, 0);
    found = manifest_of(keep(&out));
    cr_assert(!backup_manifest_unlock(&found, &key, &arena));
}

#define SEALED_NOTE                                                                            \
    "020302482128cc524aa8a17ee5e3ff07e2c630c2a3a6b02af3e57bb7e2f43e1e505b83028280800500140381" \
    "808001460f02"

Test(backup_format, note_of_sealed_pieces_has_the_key_of_its_ledger) {
    const struct backup_key operators = KEY;
    struct backup_manifest manifest = manifest_of(unhex(MANIFEST_3));
    struct rt_buf out = {0};
    struct backup_piece found;
    struct backup_key key;
    cr_assert(backup_manifest_unlock(&manifest, &operators, &arena));
    backup_note_write((struct ledger_preference){3, 2}, &manifest.ledgers[1], &out);
    struct rt_bytes note = keep(&out);
    cr_assert(rt_bytes_equal(note, unhex(SEALED_NOTE)) &&
              backup_note_preference(note).ack_quorum == 2);
    cr_assert(backup_note_find(note, 3, &found) && found.offset == 70);
    cr_assert(backup_note_key(note, &key) && !backup_piece_unseal(unhex(SEALED_PIECE), &key, &out));
    cr_assert(rt_bytes_equal(keep(&out), unhex(PIECE)));
    for (note.size--; note.size; note.size--) cr_assert(!backup_note_find(note, 0, &found));
}

Test(backup_format, note_finds_the_piece_of_each_entry) {
    struct rt_buf out = {0};
    struct backup_piece found;
    backup_note_write((struct ledger_preference){3, 2}, &ledgers[1], &out);
    struct rt_bytes note = keep(&out);
    cr_assert(rt_bytes_equal(note, unhex("010302028280800500140381808001460f02")));
    cr_assert_eq(backup_note_preference(note).write_quorum, 3);
    for (int64_t entry = -1; entry <= 5; entry++) {
        cr_assert_eq(backup_note_find(note, entry, &found), entry >= 0 && entry < 5);
        if (entry >= 0 && entry < 5) cr_assert_eq(found.offset, entry < 3 ? 0 : 70);
    }
    for (note.size--; note.size; note.size--) cr_assert(!backup_note_find(note, 0, &found));
}

// SNAPSHOTS

#define SNAPSHOT                                                                               \
    "47424b53010100000000000000000000000000000000000000000000000000000000000000777fb198aed48f" \
    "4bc4f9821c4ea2e2cab62d6dd94399c28acd0889e8bbcfe0d63b68a0aab437adaea71a2398c4ffc88a626f5b" \
    "c0033e59a9f668c6f0cfa0fab3ef4a5bdb3f494104766cbaa50b24b0ee7df1b9504861455f5bf7b5"

static struct rt_bytes snapshot_make(struct rt_bytes data, unsigned nodes) {
    static const struct proto_zk_acl acl = {31, {RT_BYTES_LITERAL("sasl"), RT_BYTES_LITERAL("me")}};
    const struct backup_record node = {.kind = BACKUP_RECORD_NODE,
                                       .path = RT_BYTES_LITERAL("/admin/access"),
                                       .data = data,
                                       .stat = {.czxid = 7, .ctime_ms = 99, .version = -2},
                                       .acl = {.items = &acl, .count = 1}};
    const struct backup_record ledger = {.kind = BACKUP_RECORD_LEDGER, .ledger = 300, .data = data};
    const struct backup_key key = KEY;
    const uint8_t salt[BACKUP_SALT_SIZE] = {1};
    struct backup_snapshot_writer writer;
    backup_snapshot_begin(&writer, &key, salt, "abc", 5);
    while (nodes--) backup_snapshot_add(&writer, &node);
    backup_snapshot_add(&writer, &ledger);
    backup_snapshot_end(&writer);
    struct rt_bytes bytes = keep(&writer.out);
    backup_snapshot_writer_fini(&writer);
    return bytes;
}

static rt_err snapshot_read(struct rt_bytes bytes, struct backup_key key, const char *instance,
                            uint64_t id) {
    struct backup_snapshot_reader reader;
    struct backup_record record;
    int64_t ledger = 0;
    rt_err err = backup_snapshot_open(&reader, bytes, &key, instance, id, NULL);
    while (!err && !(err = backup_snapshot_next(&reader, &record, NULL))) {
        cr_assert(rt_bytes_starts_with(record.data, RT_BYTES_LITERAL("secret")));
        ledger = record.ledger;
        if (record.kind == BACKUP_RECORD_LEDGER) continue;
        cr_assert(record.stat.czxid == 7 && record.stat.ctime_ms == 99 &&
                  record.stat.version == -2);
        cr_assert(record.acl.count == 1 && record.acl.items[0].id.id.size == 2);
    }
    backup_snapshot_reader_fini(&reader);
    cr_assert(err != RT_ENOTFOUND || ledger == 300);
    return err == RT_ENOTFOUND ? RT_OK : err;
}

static rt_err snapshot_check(struct rt_bytes bytes) {
    return snapshot_read(bytes, KEY, "abc", 5);
}

Test(backup_format, snapshot_opens_only_whole_with_its_key_and_as_its_backup) {
    struct rt_bytes bytes = snapshot_make(RT_BYTES_LITERAL("secret"), 1);
    for (size_t i = 0; i < bytes.size; i++)
        cr_assert(!rt_bytes_starts_with(rt_bytes_skip(bytes, i), RT_BYTES_LITERAL("secret")));
    cr_assert_eq(snapshot_read(bytes, key_of("0123456789abcdef0123456789abcdef\r\n"), "abc", 5), 0);
    cr_assert_eq(snapshot_read(bytes, key_of("0123456789abcdef0123456789abcdeF"), "abc", 5),
                 RT_EACCESS);
    cr_assert_eq(snapshot_read(bytes, KEY, "abd", 5), RT_ECORRUPT);
    cr_assert_eq(snapshot_read(bytes, KEY, "abc", 6), RT_ECORRUPT);
    damage_refused(unhex(SNAPSHOT), snapshot_check);
}

Test(backup_format, snapshot_of_several_chunks_cannot_be_cut_between_them) {
    enum { SIZE = 600 << 10 };
    char *data = rt_arena_zero(&arena, SIZE, 1);
    snprintf(data, SIZE, "secret");
    struct rt_bytes bytes = snapshot_make(RT_BYTES(data, SIZE), 4);
    cr_assert_eq(snapshot_check(bytes), RT_OK);
    while (bytes.size--) cr_assert_eq(snapshot_check(bytes), RT_ECORRUPT);
}

Test(backup_format, short_key_is_refused) {
    struct backup_key key;
    cr_assert_eq(backup_key_parse(RT_BYTES_LITERAL("password\n"), &key, NULL), RT_EINVAL);
}

// PLACES

Test(backup_format, url_names_bucket_prefix_and_endpoint) {
    static const char *const bad[] = {"",
                                      "backups",
                                      "s3://",
                                      "http://b/x",
                                      "s3://b/../x",
                                      "s3://b/a b",
                                      "s3://b?key=1",
                                      "s3://k:s@b/x",
                                      "file://host/x",
                                      "s3://b?endpoint=http://k:s@h"};
    struct backup_place place;
    cr_assert(!backup_place_parse("s3://b//x/y/?endpoint=http://h:9/&region=r", &arena, &place, 0));
    cr_assert_str_eq(place.settings.driver, "S3");
    cr_assert_str_eq(place.settings.endpoint, "http://h:9/");
    cr_assert_str_eq(backup_object_key(&place, BACKUP_MANIFESTS, "abc", 5, &arena),
                     "x/y/manifests/abc/00000000000000000005");
    cr_assert(!backup_place_parse("/mnt/my backups", &arena, &place, NULL) && !place.prefix[0]);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        cr_assert_eq(backup_place_parse(bad[i], &arena, &place, NULL), RT_EINVAL, "%s", bad[i]);
}
