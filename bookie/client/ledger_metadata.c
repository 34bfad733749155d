// The metadata of an open ledger handle, and compare-and-set changes of the stored metadata.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/ledger_copy.h"
#include "bookie/client/ledger_internal.h"

enum { DECODED_BYTES = 256 };  // usually enough for the lists of segments, bookies and properties

// Copies the metadata by encoding and decoding them, so that the copy shares no memory with the
// original. The copy replaces what was in `home`.
static const struct proto_ledger_metadata *metadata_copy(
    const struct ledger *ledger, const struct proto_ledger_metadata *metadata,
    struct rt_arena *home) {
    struct rt_buf buf = {0};
    struct rt_why why = {{0}};
    proto_ledger_metadata_encode(metadata, &buf);
    // A broker may have a million open ledgers, so a copy does not get a whole page.
    struct rt_arena arena = {.chunk_size = sizeof(*metadata) + buf.size + DECODED_BYTES};
    struct proto_ledger_metadata *copy = rt_arena_zero(&arena, 1, sizeof(*copy));
    rt_err err =
        proto_ledger_metadata_decode(rt_arena_copy(&arena, rt_buf_bytes(&buf)), &arena, copy, &why);
    if (err)
        rt_panic("ledger %lld: our own metadata cannot be decoded: %s", (long long)ledger->id,
                 why.text);
    rt_buf_fini(&buf);
    rt_arena_fini(home);
    *home = arena;
    return copy;
}

void ledger_set_metadata(struct ledger *ledger, const struct proto_ledger_metadata *metadata,
                         int32_t version) {
    const struct proto_ledger_metadata *copy = metadata_copy(ledger, metadata, &ledger->arena);
    ledger->metadata = copy;
    ledger->version = version;
    ledger->shape = ledger_shape_of(copy);
}

struct ledger_places ledger_places(const struct ledger *ledger) {
    if (ledger->moved.metadata && ledger->moved.version > ledger->version) return ledger->moved;
    return (struct ledger_places){ledger->metadata, ledger->version};
}

void ledger_follow_places(struct ledger *ledger, const struct proto_ledger_metadata *metadata,
                          int32_t version) {
    if (version <= ledger_places(ledger).version) return;
    if (!ledger->writer) return ledger_set_metadata(ledger, metadata, version);
    ledger->moved =
        (struct ledger_places){metadata_copy(ledger, metadata, &ledger->moved_arena), version};
}

void ledger_metadata_put(struct proto_ledger_metadata *metadata, struct rt_arena *arena,
                         int64_t first_entry, const struct rt_bytes *ensemble) {
    size_t kept = metadata->segment_count;
    while (kept > 0 && metadata->segments[kept - 1].first_entry >= first_entry) kept--;
    struct proto_ledger_segment *segments = rt_arena_zero(arena, kept + 1, sizeof(*segments));
    if (kept) memcpy(segments, metadata->segments, kept * sizeof(*segments));
    struct rt_bytes *bookies = rt_arena_zero(arena, metadata->ensemble_size, sizeof(*bookies));
    for (uint32_t i = 0; i < metadata->ensemble_size; i++)
        bookies[i] = rt_arena_copy(arena, ensemble[i]);
    segments[kept] = (struct proto_ledger_segment){first_entry, bookies};
    metadata->segments = segments;
    metadata->segment_count = kept + 1;
}

const struct rt_bytes *ledger_custom_find(const struct proto_ledger_metadata *metadata,
                                          const char *key) {
    for (size_t i = 0; i < metadata->custom_count; i++) {
        if (rt_bytes_equal(metadata->custom[i].key, rt_bytes_of(key)))
            return &metadata->custom[i].value;
    }
    return NULL;
}

void ledger_custom_set(struct proto_ledger_metadata *metadata, const char *key,
                       const struct rt_bytes *value, struct rt_arena *arena) {
    struct proto_ledger_custom *custom =
        rt_arena_zero(arena, metadata->custom_count + 1, sizeof(*custom));
    size_t count = 0;
    for (size_t i = 0; i < metadata->custom_count; i++) {
        if (!rt_bytes_equal(metadata->custom[i].key, rt_bytes_of(key)))
            custom[count++] = metadata->custom[i];
    }
    if (value) custom[count++] = (struct proto_ledger_custom){rt_bytes_of(key), *value};
    metadata->custom = custom;
    metadata->custom_count = count;
}

uint64_t ledger_copy_token(const struct proto_ledger_metadata *metadata) {
    const struct rt_bytes *value = ledger_custom_find(metadata, LEDGER_COPY_KEY);
    char text[17];
    if (!value || !value->size) return 0;
    snprintf(text, sizeof(text), "%.*s", (int)value->size, (const char *)value->data);
    return strtoull(text, NULL, 16);
}

void ledger_copy_token_set(struct proto_ledger_metadata *metadata, uint64_t token,
                           struct rt_arena *arena) {
    const struct rt_bytes value = rt_bytes_of(rt_arena_print(arena, "%016" PRIx64, token));
    ledger_custom_set(metadata, LEDGER_COPY_KEY, token ? &value : NULL, arena);
}

static void update_apply(struct ledger_update *update);

static void update_end(struct ledger_update *update, rt_err err) {
    struct ledger *ledger = update->ledger;
    rt_arena_fini(&update->arena);
    update->done(update, err);
    ledger_drop(ledger);
}

static void update_read(struct ledger_store_op *op, rt_err err) {
    struct ledger_update *update = rt_container_of(op, struct ledger_update, op);
    if (err) {
        update_end(update, err);
        return;
    }
    ledger_set_metadata(update->ledger, op->metadata, op->version);
    update_apply(update);
}

static void update_written(struct ledger_store_op *op, rt_err err) {
    struct ledger_update *update = rt_container_of(op, struct ledger_update, op);
    struct ledger *ledger = update->ledger;
    if (err == RT_EAGAIN) {
        rt_arena_clear(&update->arena);
        ledger_store_read(ledger->client->options.store, &update->op, ledger->id, &update->arena,
                          NULL, update_read);
        return;
    }
    if (!err) ledger_set_metadata(ledger, &update->next, op->version);
    update_end(update, err);
}

static void update_apply(struct ledger_update *update) {
    struct ledger *ledger = update->ledger;
    rt_arena_clear(&update->arena);
    update->next = *ledger->metadata;
    rt_err err = update->apply(update);
    if (err) {
        update_end(update, err == RT_EEXIST ? RT_OK : err);
        return;
    }
    // The token identifies the client that created the node. It is cleared by the first change.
    if (update->next.has_token) update->next.token = 0;
    ledger_store_write(ledger->client->options.store, &update->op, ledger->id, &update->next,
                       ledger->version, update_written);
}

void ledger_update_start(struct ledger_update *update, struct ledger *ledger) {
    update->ledger = ledger;
    ledger_hold(ledger);
    update_apply(update);
}
