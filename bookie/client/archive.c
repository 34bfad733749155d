// The metadata of archived ledgers.
#include "bookie/client/archive.h"

#include "bookie/client/ledger_internal.h"

#define PLACEHOLDER "in-backup-"

bool ledger_is_archived(const struct proto_ledger_metadata *metadata) {
    return metadata->state == PROTO_LEDGER_CLOSED &&
           ledger_custom_find(metadata, LEDGER_ARCHIVE_KEY);
}

struct rt_bytes ledger_archive_note(const struct proto_ledger_metadata *metadata) {
    const struct rt_bytes *note = ledger_custom_find(metadata, LEDGER_ARCHIVE_KEY);
    return note ? *note : RT_BYTES(NULL, 0);
}

void ledger_archive_placeholders_put(struct proto_ledger_metadata *metadata,
                                     struct rt_arena *arena) {
    struct rt_bytes names[LEDGER_ENSEMBLE_MAX];
    for (unsigned i = 0; i < metadata->ensemble_size; i++)
        names[i] = rt_bytes_of(rt_arena_print(arena, PLACEHOLDER "%u", i));
    ledger_metadata_put(metadata, arena, 0, names);
}

void ledger_archive_metadata_set(struct proto_ledger_metadata *metadata, int64_t entries,
                                 int64_t length, struct rt_bytes note, struct rt_arena *arena) {
    if (!metadata->has_password) metadata->digest = PROTO_DIGEST_CRC32C;
    metadata->version = 3;  // earlier ones have no custom metadata
    metadata->has_password = true;
    metadata->ensemble_size = metadata->write_quorum = metadata->ack_quorum = 1;
    metadata->state = PROTO_LEDGER_CLOSED;
    metadata->last_entry = entries - 1;
    metadata->length = length;
    ledger_archive_placeholders_put(metadata, arena);
    ledger_copy_token_set(metadata, 0, arena);  // a closed ledger is no open copy
    ledger_custom_set(metadata, LEDGER_ARCHIVE_KEY, &note, arena);
}

void ledger_client_set_archive(struct ledger_client *client, struct ledger_archive *archive) {
    client->archive = archive;
}

struct ledger_archive *ledger_client_archive(const struct ledger_client *client) {
    return client->archive;
}
