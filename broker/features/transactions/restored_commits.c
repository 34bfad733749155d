#include "broker/features/transactions/restored_commits.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/features/transactions/buffer.h"
#include "broker/records/properties.h"
#include "runtime/arena.h"

#define ID_FORMAT "%" PRIu64 "/%" PRIu64 "/"

void broker_txn_restored_commit_write(struct broker_txn_id id, int64_t last_ledger,
                                      struct rt_buf *out) {
    rt_buf_print(out, ID_FORMAT "%" PRId64 ":0;", id.most, id.least, last_ledger);
}

static bool list_has(struct rt_bytes list, struct broker_txn_id id, int64_t ledger) {
    struct rt_arena arena = {0};
    const char *at = rt_arena_print(&arena, ";%s", rt_arena_text(&arena, list));
    const char *head = rt_arena_print(&arena, ";" ID_FORMAT, id.most, id.least);
    bool is_found = false;
    while (!is_found && (at = strstr(at, head))) {
        at += strlen(head);
        is_found = ledger <= strtoll(at, NULL, 10);
    }
    rt_arena_fini(&arena);
    return is_found;
}

bool broker_txn_is_restored_commit(const struct proto_ml_info *info, struct broker_txn_id id,
                                   int64_t ledger) {
    if (!(id.most & BROKER_TXN_FOREIGN)) return false;
    id.most &= ~BROKER_TXN_FOREIGN;
    const struct rt_bytes *list =
        broker_properties_get(info->properties, info->property_count, BROKER_TXN_COMMITS_KEY);
    return list && list_has(*list, id, ledger);
}
