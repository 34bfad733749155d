#include "bookie/server/node/cookie_paths.h"

#include <string.h>

#include "proto/decimal.h"

bool bookie_cookie_paths_equal(const struct proto_cookie *a, const struct proto_cookie *b) {
    return rt_bytes_equal(a->journal_dirs, b->journal_dirs) &&
           rt_bytes_equal(a->ledger_dirs, b->ledger_dirs) &&
           a->has_index_dirs == b->has_index_dirs &&
           (!a->has_index_dirs || rt_bytes_equal(a->index_dirs, b->index_dirs));
}

// The bookies of a standalone are "standalone", "standalone-2" and so on.
static bool is_standalone_bookie_id(struct rt_bytes id) {
    const struct rt_bytes name = RT_BYTES_LITERAL("standalone");
    if (!rt_bytes_starts_with(id, name)) return false;
    for (size_t i = name.size; i < id.size; i++) {
        bool is_digit = id.data[i] >= '0' && id.data[i] <= '9';
        if (i == name.size ? id.data[i] != '-' : !is_digit) return false;
    }
    return true;
}

static struct rt_bytes path_basename(struct rt_bytes path) {
    const uint8_t *slash = path.size ? memrchr(path.data, '/', path.size) : NULL;
    return slash ? rt_bytes_skip(path, (size_t)(slash - path.data) + 1) : path;
}

static bool is_relative_suffix_of(struct rt_bytes end, struct rt_bytes path) {
    if (!end.size || end.data[0] == '/') return false;
    while (rt_bytes_starts_with(end, RT_BYTES_LITERAL("./")) ||
           rt_bytes_starts_with(end, RT_BYTES_LITERAL("../")))
        proto_text_take(&end, '/');
    if (!end.size || end.size > path.size) return false;
    size_t start = path.size - end.size;
    return rt_bytes_equal(rt_bytes_skip(path, start), end) &&
           (start == 0 || path.data[start - 1] == '/');
}

// Returns whether two lists of directories match. A list of ledger or index directories begins with
// their count, which must be equal.
static bool lists_match(struct rt_bytes a, struct rt_bytes b, char separator, bool may_move) {
    while (a.size && b.size) {
        struct rt_bytes one = proto_text_take(&a, separator),
                        other = proto_text_take(&b, separator);
        if (may_move && rt_bytes_equal(path_basename(one), path_basename(other))) continue;
        if (!rt_bytes_equal(one, other) && !is_relative_suffix_of(one, other) &&
            !is_relative_suffix_of(other, one))
            return false;
    }
    return !a.size && !b.size;
}

bool bookie_cookie_paths_match(const struct proto_cookie *a, const struct proto_cookie *b) {
    // A standalone's directories may move only if it has one of each kind. With more, comparing
    // only the last path components could hide a changed order.
    bool may_move = is_standalone_bookie_id(a->bookie) && !a->has_index_dirs &&
                    a->journal_dirs.size &&
                    !memchr(a->journal_dirs.data, ',', a->journal_dirs.size) &&
                    rt_bytes_starts_with(a->ledger_dirs, RT_BYTES_LITERAL("1\t"));
    return lists_match(a->journal_dirs, b->journal_dirs, ',', may_move) &&
           lists_match(a->ledger_dirs, b->ledger_dirs, '\t', may_move) &&
           a->has_index_dirs == b->has_index_dirs &&
           (!a->has_index_dirs || lists_match(a->index_dirs, b->index_dirs, '\t', false));
}
