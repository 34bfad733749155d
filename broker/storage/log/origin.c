#include "broker/storage/log/origin.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/storage/log/managed_internal.h"

const char *managed_ledger_path(const struct managed_ledger *ledger) {
    return ledger->path;
}

struct proto_ledger_custom managed_origin_encode(struct rt_bytes store,
                                                 struct managed_origin origin,
                                                 struct rt_arena *arena) {
    const char *value = rt_arena_print(arena, "%.*s %d %s", (int)store.size,
                                       (const char *)store.data, origin.version, origin.path);
    return (struct proto_ledger_custom){rt_bytes_of(MANAGED_ORIGIN_KEY), rt_bytes_of(value)};
}

void managed_origin_create(struct ledger_client *client, struct ledger_open *open,
                           struct ledger_recipe recipe, const struct proto_ledger_custom *custom,
                           size_t custom_count, struct managed_origin origin,
                           ledger_open_done_fn *done) {
    struct rt_arena arena = {0};
    struct rt_bytes store = recipe.custom_count ? recipe.custom->value : (struct rt_bytes){0};
    struct proto_ledger_custom *all = rt_arena_zero(&arena, custom_count + 1, sizeof(*all));
    memcpy(all, custom, custom_count * sizeof(*all));
    if (store.size) all[custom_count++] = managed_origin_encode(store, origin, &arena);
    recipe.custom = all;
    recipe.custom_count = custom_count;
    ledger_create(client, open, &recipe, done);
    rt_arena_fini(&arena);
}

struct rt_bytes managed_custom_value(const struct proto_ledger_metadata *metadata,
                                     const char *key) {
    for (size_t i = 0; i < metadata->custom_count; i++) {
        if (rt_bytes_equal(metadata->custom[i].key, rt_bytes_of(key)))
            return metadata->custom[i].value;
    }
    return (struct rt_bytes){0};
}

bool managed_origin_read(const struct proto_ledger_metadata *metadata, struct rt_bytes store,
                         struct rt_arena *arena, struct managed_origin *origin) {
    struct rt_bytes value = managed_custom_value(metadata, MANAGED_ORIGIN_KEY);
    if (!store.size || !rt_bytes_starts_with(value, store)) return false;
    const char *text = rt_arena_text(arena, rt_bytes_skip(value, store.size));
    char *end = NULL;
    long version = strtol(text, &end, 10);
    if (text[0] != ' ' || end == text || strncmp(end, " /", 2) != 0) return false;
    if (version < MANAGED_ORIGIN_ANY_VERSION || version > INT32_MAX) return false;
    *origin = (struct managed_origin){end + 1, (int32_t)version};
    return true;
}

void managed_store_id_print(char id[MANAGED_STORE_ID_SIZE], int64_t made_ms, int64_t made_zxid,
                            bool has_remote_ledgers) {
    (void)snprintf(id, MANAGED_STORE_ID_SIZE, "%" PRIx64 "-%" PRIx64 "%s", (uint64_t)made_ms,
                   (uint64_t)made_zxid, has_remote_ledgers ? "-remote" : "");
}
