#include "broker/storage/backup/restored.h"

#include <stddef.h>

#include "runtime/json/json.h"

enum { NOTE_CLEAR = 1, NOTE_SEALED = 2, NOTE_HEAD_SIZE = 3 };

// THE RECORD

#define TEXT(name, member) \
    { name, offsetof(struct backup_restored, member), true }
#define NUMBER(name, member) \
    { name, offsetof(struct backup_restored, member), false }
static const struct member {
    const char *name;
    size_t offset;
    bool is_text;
} members[] = {TEXT("from", from),
               TEXT("instance", instance),
               TEXT("newInstance", new_instance),
               NUMBER("backup", backup),
               NUMBER("cutMs", cut_ms),
               NUMBER("restoredMs", restored_ms),
               NUMBER("ledgersBelow", ledgers_below),
               NUMBER("ledgers", ledgers),
               NUMBER("bytes", bytes),
               NUMBER("ledgersLeft", ledgers_left),
               NUMBER("bytesCopied", bytes_copied),
               TEXT("problem", problem)};
enum { MEMBER_COUNT = sizeof(members) / sizeof(members[0]) };

void backup_restored_encode(const struct backup_restored *restored, struct rt_buf *out) {
    json_t *object = json_object();
    for (const struct member *member = members; member < members + MEMBER_COUNT; member++) {
        const void *at = (const char *)restored + member->offset;
        json_object_set_new(object, member->name,
                            member->is_text ? rt_json_text(rt_bytes_of(*(const char *const *)at))
                                            : json_integer((json_int_t)(*(const uint64_t *)at)));
    }
    rt_json_print(object, out);
    json_decref(object);
}

rt_err backup_restored_decode(struct rt_bytes bytes, struct rt_arena *arena,
                              struct backup_restored *restored, struct rt_why *why) {
    json_t *object = NULL;
    bool is_valid = !rt_json_parse(bytes, &object, NULL);
    for (size_t i = 0; is_valid && i < MEMBER_COUNT; i++) {
        const json_t *value = json_object_get(object, members[i].name);
        void *at = (char *)restored + members[i].offset;
        if (members[i].is_text) {
            is_valid = json_is_string(value);
            *(const char **)at = rt_arena_optional_text(arena, json_string_value(value));
        } else {
            is_valid = json_is_integer(value) && json_integer_value(value) >= 0;
            *(uint64_t *)at = (uint64_t)json_integer_value(value);
        }
    }
    json_decref(object);
    if (is_valid && backup_instance_is_valid(restored->instance) &&
        backup_instance_is_valid(restored->new_instance))
        return RT_OK;
    return rt_why_set(why, RT_ECORRUPT, "the record " BACKUP_RESTORED_PATH " is invalid");
}

const char *backup_hold_key(const struct backup_place *place,
                            const struct backup_restored *restored, struct rt_arena *arena) {
    return rt_arena_print(
        arena, "%s-%s",
        backup_object_key(place, BACKUP_HOLDS, restored->instance, restored->backup, arena),
        restored->new_instance);
}

rt_err backup_restored_place(const struct backup_restored *restored, struct backup_login login,
                             struct rt_arena *arena, struct backup_place *place,
                             struct rt_why *why) {
    rt_err err = backup_place_parse(restored->from, arena, place, why);
    if (login.newer && login.newer->url && strcmp(login.newer->url, restored->from) == 0)
        login = *login.newer;
    if (err || !login.url || strcmp(login.url, restored->from) != 0) return err;
    if (login.key_id && login.key_id[0]) {
        place->settings.key_id = rt_arena_optional_text(arena, login.key_id);
        place->settings.key_secret = rt_arena_optional_text(arena, login.key_secret);
    }
    return RT_OK;
}

// NOTES

void backup_note_write(struct ledger_preference preference, const struct backup_ledger *ledger,
                       struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, ledger->key ? NOTE_SEALED : NOTE_CLEAR);
    rt_write_u8(&w, (uint8_t)preference.write_quorum);
    rt_write_u8(&w, (uint8_t)preference.ack_quorum);
    if (ledger->key) {
        const struct backup_key key = backup_ledger_key(ledger);
        rt_write_bytes(&w, RT_BYTES(key.bytes, sizeof(key.bytes)));
    }
    backup_pieces_write(&w, ledger->pieces, ledger->piece_count);
}

static bool is_sealed_note(struct rt_bytes note) {
    return note.size >= NOTE_HEAD_SIZE + RT_SEAL_KEY_SIZE && note.data[0] == NOTE_SEALED;
}

static bool is_known_note_format(struct rt_bytes note) {
    return is_sealed_note(note) || (note.size >= NOTE_HEAD_SIZE && note.data[0] == NOTE_CLEAR);
}

bool backup_note_key(struct rt_bytes note, struct backup_key *key) {
    if (is_sealed_note(note)) memcpy(key->bytes, note.data + NOTE_HEAD_SIZE, sizeof(key->bytes));
    return is_sealed_note(note);
}

struct ledger_preference backup_note_preference(struct rt_bytes note) {
    if (!is_known_note_format(note) || note.data[1] > LEDGER_ENSEMBLE_MAX)
        return (struct ledger_preference){0};
    return (struct ledger_preference){note.data[1], note.data[2]};
}

bool backup_note_find(struct rt_bytes note, int64_t entry, struct backup_piece *piece) {
    const size_t head_size = NOTE_HEAD_SIZE + (is_sealed_note(note) ? RT_SEAL_KEY_SIZE : 0);
    struct rt_reader r = rt_reader_over(rt_bytes_skip(note, head_size));
    struct rt_arena arena = {0};
    size_t count, at = 0;
    const struct backup_piece *pieces = backup_pieces_read(&r, &arena, &count);
    while (at < count && entry >= pieces[at].first_entry + pieces[at].entries) at++;
    bool is_found = is_known_note_format(note) && rt_reader_done(&r) && entry >= 0 && at < count;
    if (is_found) *piece = pieces[at];
    rt_arena_fini(&arena);
    return is_found;
}
