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

static struct rt_bytes origins_value(const struct proto_ledger_metadata *metadata) {
    const struct rt_bytes value = managed_custom_value(metadata, MANAGED_ORIGIN_KEY);
    return value.size ? value : managed_custom_value(metadata, MANAGED_ORIGINS_KEY);
}

bool managed_origin_read_at(const struct proto_ledger_metadata *metadata, struct rt_bytes store,
                            size_t index, struct rt_arena *arena, struct managed_origin *origin) {
    const struct rt_bytes value = origins_value(metadata);
    if (!store.size || !rt_bytes_starts_with(value, store)) return false;
    const char *text = rt_arena_text(arena, rt_bytes_skip(value, store.size));
    char *end = NULL;
    long version = strtol(text, &end, 10);
    if (text[0] != ' ' || end == text || strncmp(end, " /", 2) != 0) return false;
    if (version < MANAGED_ORIGIN_ANY_VERSION || version > INT32_MAX) return false;
    for (; end && index; index--) end = strchr(end + 1, '\n');
    if (!end) return false;
    char *path = end + 1;
    path[strcspn(path, "\n")] = '\0';
    *origin = (struct managed_origin){path, (int32_t)version};
    return true;
}

bool managed_origin_read(const struct proto_ledger_metadata *metadata, struct rt_bytes store,
                         struct rt_arena *arena, struct managed_origin *origin) {
    return managed_origin_read_at(metadata, store, 0, arena, origin);
}

struct rt_bytes managed_origins_add(const struct proto_ledger_metadata *metadata,
                                    const char *former, const char *target,
                                    struct rt_arena *arena) {
    const char *value = rt_arena_text(arena, origins_value(metadata)), *added = NULL;
    const struct rt_bytes store = RT_BYTES(value, strcspn(value, " "));
    const size_t size = strlen(former);
    struct managed_origin origin;
    for (size_t i = 0; !added && managed_origin_read_at(metadata, store, i, arena, &origin); i++) {
        if (strncmp(origin.path, former, size) == 0 &&
            (origin.path[size] == '\0' || origin.path[size] == '/'))
            added = rt_arena_print(arena, "%s%s", target, origin.path + size);
    }
    if (!added) return (struct rt_bytes){0};
    origin = (struct managed_origin){strstr(value, " /") + 1, MANAGED_ORIGIN_WAS_NAMED};
    if (!strstr(rt_arena_print(arena, "\n%s\n", origin.path),
                rt_arena_print(arena, "\n%s\n", added)))
        origin.path = rt_arena_print(arena, "%s\n%s", origin.path, added);
    return managed_origin_encode(store, origin, arena).value;
}

void managed_store_id_print(char id[MANAGED_STORE_ID_SIZE], int64_t made_ms, int64_t made_zxid,
                            bool has_remote_ledgers) {
    (void)snprintf(id, MANAGED_STORE_ID_SIZE, "%" PRIx64 "-%" PRIx64 "%s", (uint64_t)made_ms,
                   (uint64_t)made_zxid, has_remote_ledgers ? "-remote" : "");
}
