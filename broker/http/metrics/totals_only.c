#include "broker/http/metrics/totals_only.h"

#include <string.h>

#include "runtime/text/comma_list.h"

// The labels whose values clients cannot choose. A series with any other label is withheld, so a
// new label cannot leak names.
static const char public_labels[] =
    "cluster, loop, le, quantile, version, listener, success, bookie, bookie_zone, pool, kind, "
    "type, status, coordinator_id, owner, session, file, standby_role";

static bool has_only_public_labels(struct rt_bytes line) {
    const uint8_t *end = line.data + line.size, *at = memchr(line.data, '{', line.size);
    if (line.data[0] == '#' || !at) return true;
    for (at++; at < end && *at != '}'; at++) {
        const uint8_t *equals = memchr(at, '=', (size_t)(end - at));
        if (!equals || !rt_comma_list_has(public_labels, RT_BYTES(at, (size_t)(equals - at))))
            return false;
        size_t size = 2;  // of the value so far, with the =" in front
        while (equals + size < end && equals[size] != '"') size += equals[size] == '\\' ? 2 : 1;
        if (size + 1 >= (size_t)(end - equals)) return false;
        at = equals + size + 1;
        if (*at == '}') break;
    }
    return true;
}

void admin_totals_keep(struct rt_buf *page) {
    size_t kept = 0;
    for (size_t at = 0, size; at < page->size; at += size) {
        const uint8_t *line = page->data + at, *end = memchr(line, '\n', page->size - at);
        size = end ? (size_t)(end - line) + 1 : page->size - at;
        if (!has_only_public_labels(RT_BYTES(line, size))) continue;
        memmove(page->data + kept, line, size);
        kept += size;
    }
    page->size = kept;
}
