#include "broker/features/replication/copy_doubt.h"

#include "broker/features/replication/positions/group_state.h"
#include "broker/storage/log/cursor_numbers.h"

#define DOUBT "geminga.doubts.copies"
#define LEDGER "geminga.confirmed.ledger"
#define ENTRY "geminga.confirmed.entry"

static void on_cursor_stored(struct managed_op *op, rt_err err) {
    (void)err;  // the topic has another owner, or the cursor is gone
    rt_free(op);
}

void replication_doubt_store(struct managed_cursor *cursor, bool doubts,
                             struct proto_ml_position confirmed) {
    static const int64_t yes = 1;
    managed_cursor_set_number(cursor, LEDGER, &confirmed.ledger);
    managed_cursor_set_number(cursor, ENTRY, &confirmed.entry);
    managed_cursor_set_number(cursor, DOUBT, doubts ? &yes : NULL);
    if (doubts) managed_cursor_flush(cursor, RT_NEW(struct managed_op), on_cursor_stored);
}

void replication_confirmed_load(const struct managed_cursor *cursor,
                                struct proto_ml_position *confirmed) {
    (void)managed_cursor_number(cursor, LEDGER, &confirmed->ledger);
    (void)managed_cursor_number(cursor, ENTRY, &confirmed->entry);
}

struct proto_ml_position replication_last_offered_position(const struct managed_cursor *cursor) {
    const struct proto_ml_position unanswered =
        replication_cursor_position(cursor, REPLICATION_UNANSWERED_SEND);
    struct proto_ml_position confirmed = {-1, -1};
    replication_confirmed_load(cursor, &confirmed);
    return broker_position_compare(confirmed, unanswered) < 0 ? unanswered : confirmed;
}

bool replication_doubt_is_stored(const struct managed_cursor *cursor) {
    int64_t value = 0;
    return managed_cursor_number(cursor, DOUBT, &value);
}
