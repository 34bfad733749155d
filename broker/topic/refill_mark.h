// Numbers of a replicator's cursor in a standby namespace (broker/parts/replication/refill.h).
#ifndef GEMINGA_BROKER_TOPIC_REFILL_MARK_H
#define GEMINGA_BROKER_TOPIC_REFILL_MARK_H

#include <stdint.h>

struct broker_subscription;

// It has this one while it refills a standby. No time to live moves it then, since the messages had
// reached the standby in time.
#define BROKER_CURSOR_REFILLS "geminga.refill.state"
// The last ledger from which a time to live or a quota has taken its entries.
#define BROKER_CURSOR_EXPIRED "geminga.refill.expired"

// One range of ordinals around all entries of the log that were taken in this way or by an
// operator, also before standby mode was on. It is empty unless `before` is below `last`. The
// cursor must be durable.
struct broker_taken {
    uint64_t before, last;
};
struct broker_taken broker_taken_load(const struct broker_subscription *cursor);
// Its front, up to the last entry that was taken while standby mode was off.
struct broker_taken broker_taken_load_plain(const struct broker_subscription *cursor);
// Call it in the turn that has moved the cursor from `before`, so that both are stored at once. It
// ignores subscriptions, and a backward move.
void broker_taken_add(const struct broker_subscription *cursor, uint64_t before);
// The same for entries that a time to live or a quota takes, wherever the cursor is.
void broker_taken_add_expired(const struct broker_subscription *cursor, struct broker_taken added);
// The entries behind this one are sent again.
void broker_taken_cut(const struct broker_subscription *cursor, uint64_t ordinal);

// One range around the entries that the cursor was moved over in standby mode, also by a refill,
// and that broker/parts/standby/review.h has not read yet.
struct broker_taken broker_unreviewed_load(const struct broker_subscription *cursor);
void broker_unreviewed_add(const struct broker_subscription *cursor, struct broker_taken added);
void broker_unreviewed_pass(const struct broker_subscription *cursor, uint64_t ordinal);

#endif
