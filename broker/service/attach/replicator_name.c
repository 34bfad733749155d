#include "broker/service/attach/replicator_name.h"

#include <string.h>

static bool has_own_prefix(struct rt_bytes name) {
    return rt_bytes_starts_with(name, RT_BYTES_LITERAL("pulsar.repl"));
}

// Returns "west-->east" of "PREFIX.west-->east" if this cluster is east, and otherwise empty bytes.
static struct rt_bytes inbound_route_suffix_of(struct rt_bytes name, const char *cluster) {
    static const char arrow[] = "-->";
    struct rt_bytes own = rt_bytes_of(cluster ? cluster : "");
    size_t end_size = strlen(arrow) + own.size;
    if (!own.size || name.size <= end_size) return (struct rt_bytes){0};
    size_t at = name.size - end_size;
    if (!rt_bytes_starts_with(rt_bytes_skip(name, at), rt_bytes_of(arrow)) ||
        !rt_bytes_equal(rt_bytes_skip(name, name.size - own.size), own))
        return (struct rt_bytes){0};
    while (at && name.data[at - 1] != '.') at--;
    return at ? rt_bytes_skip(name, at) : (struct rt_bytes){0};
}

bool replicator_name_matches(struct rt_bytes name, const char *cluster) {
    return has_own_prefix(name) || inbound_route_suffix_of(name, cluster).size;
}

void replicator_name_normalize(struct rt_buf *name, const char *cluster) {
    struct rt_buf made = {0};
    struct rt_bytes given = rt_buf_bytes(name), route = inbound_route_suffix_of(given, cluster);
    if (has_own_prefix(given) || !route.size) return;
    rt_buf_print(&made, "pulsar.repl.%.*s", (int)route.size, (const char *)route.data);
    rt_buf_fini(name);
    *name = made;
}
