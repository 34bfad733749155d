// Reads the JSON of the record at /bookies, and of isolation groups in the metadata of ledgers.
// Unknown members are skipped.
#include <string.h>

#include "bookie/client/racks.h"
#include "runtime/json/json.h"

// THE RECORD: {"GROUP":{"BOOKIE":{"rack":"/r1", ...}, ...}, ...}

// As in Pulsar, "r1" means "/r1" and "/" the default rack.
static struct rt_bytes rack_normalize(struct rt_bytes rack, struct rt_arena *arena) {
    while (rack.size && rack.data[0] == ' ') rack = rt_bytes_skip(rack, 1);
    while (rack.size && rack.data[rack.size - 1] == ' ') rack.size--;
    if (rack.size && rack.data[0] == '/') rack = rt_bytes_skip(rack, 1);
    if (rack.size == 0) return RT_BYTES(NULL, 0);
    return rt_bytes_of(rt_arena_print(arena, "/%.*s", (int)rack.size, (const char *)rack.data));
}

rt_err bookie_racks_decode(struct rt_bytes json, struct rt_arena *arena, struct bookie_rack **racks,
                           size_t *count) {
    json_t *record = NULL, *bookies, *info;
    const char *group, *bookie;
    size_t total = 0, at = 0;
    bool is_valid = !json.size || (!rt_json_parse(json, &record, NULL) && json_is_object(record));
    json_object_foreach(record, group, bookies) total += json_object_size(bookies);
    struct bookie_rack *list = rt_arena_zero(arena, total + 1, sizeof(*list));
    json_object_foreach(record, group, bookies) {
        if (!json_is_object(bookies)) is_valid = false;
        json_object_foreach(bookies, bookie, info) {
            if (!json_is_object(info)) is_valid = false;
            list[at++] = (struct bookie_rack){
                .group = rt_bytes_of(rt_arena_text(arena, rt_bytes_of(group))),
                .bookie = rt_bytes_of(rt_arena_text(arena, rt_bytes_of(bookie))),
                .rack = rack_normalize(rt_bytes_of(rt_json_text_of(info, "rack")), arena)};
        }
    }
    json_decref(record);
    *racks = is_valid ? list : NULL;
    *count = is_valid ? total : 0;
    return is_valid ? RT_OK : RT_ECORRUPT;
}

// ISOLATION GROUPS: {"policyClass":"...","properties":{"isolationBookieGroups":"a,b", ...}}

// NULL: any bookie.
static const char *isolation_groups_of(const json_t *config, const char *name,
                                       struct rt_arena *arena) {
    const char *text = rt_json_text_of(json_object_get(config, "properties"), name);
    return text[0] && strcmp(text, "*") != 0 ? rt_arena_text(arena, rt_bytes_of(text)) : NULL;
}

rt_err bookie_isolation_decode(struct rt_bytes json, struct rt_arena *arena, const char **groups,
                               const char **secondary) {
    json_t *config;
    bool is_valid = !rt_json_parse(json, &config, NULL) && json_is_object(config);
    *groups = isolation_groups_of(config, "isolationBookieGroups", arena);
    *secondary = isolation_groups_of(config, "secondaryIsolationBookieGroups", arena);
    json_decref(config);
    return is_valid ? RT_OK : RT_ECORRUPT;
}
