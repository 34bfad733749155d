#include "broker/storage/backup/jump.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/records/properties.h"
#include "broker/storage/backup/restored.h"
#include "broker/storage/log/origin.h"

// Assumed upper bounds on the lost cluster's average rates since the cut: LEDGERS_PER_S for ledger
// ids, and NUMBERS_PER_S for a topic's offsets or a coordinator's transaction ids. MARGIN_S allows
// for clock skew, and for offsets that were not yet in a topic's record.
enum { LEDGERS_PER_S = 256, NUMBERS_PER_S = 1 << 20, MARGIN_S = 3600 };

#define OFFSETS_PROPERTY "geminga.offsets"  // "LEDGER:ENTRY,END_OFFSET,…"
#define TRANSACTION_LOGS BROKER_TOPICS_ROOT "/pulsar/system/persistent/__transaction_log_"
#define TRANSACTIONS_PROPERTY "max_local_txn_id"

struct jump {
    int64_t seconds;
    struct rt_arena *arena;
};

int64_t backup_jump_seconds(uint64_t cut_ms, uint64_t now_ms) {
    return (int64_t)((now_ms > cut_ms ? now_ms - cut_ms : 0) / 1000) + MARGIN_S;
}

// THE RECORDS OF TOPICS

static const char *property_text(struct jump *self, const struct proto_ml_info *info,
                                 const char *key) {
    return rt_arena_text(self->arena, broker_record_property(info, key));
}

// Returns the number in the property, after its first comma if it has one, or 0 if there is none.
static int64_t property_number(struct jump *self, const struct proto_ml_info *info,
                               const char *key) {
    const char *text = property_text(self, info, key), *comma = strchr(text, ',');
    long long number = strtoll(comma ? comma + 1 : text, NULL, 10);
    return number > 0 && number < INT64_MAX / 2 ? number : 0;
}

static void property_set(struct jump *self, struct proto_ml_info *info, const char *key,
                         const char *value) {
    struct proto_ml_property *kept =
        rt_arena_zero(self->arena, info->property_count + 1, sizeof(*kept));
    size_t count = 0;
    for (size_t i = 0; i < info->property_count; i++) {
        if (!rt_bytes_equal(info->properties[i].key, rt_bytes_of(key)))
            kept[count++] = info->properties[i];
    }
    kept[count++] = (struct proto_ml_property){rt_bytes_of(key), rt_bytes_of(value)};
    info->properties = kept;
    info->property_count = count;
}

// Returns a new value for the property, above any that the lost cluster can have used since
// `reached`.
static const char *number_raise(struct jump *self, const struct proto_ml_info *info,
                                const char *key, int64_t reached) {
    const int64_t old = property_number(self, info, key);
    return rt_arena_print(self->arena, "%" PRId64,
                          (old > reached ? old : reached) + self->seconds * NUMBERS_PER_S);
}

// Raises the offset floors. Includes topics without offsets, which may have got offsets after the
// cut.
static void offset_floors_raise(struct jump *self, struct proto_ml_info *info) {
    const char *floor = number_raise(self, info, BACKUP_OFFSET_FLOOR,
                                     property_number(self, info, OFFSETS_PROPERTY));
    const int64_t first = info->ledger_count ? info->ledgers[info->ledger_count - 1].ledger + 1 : 0;
    property_set(self, info, BACKUP_LEDGER_FLOORS,
                 rt_arena_print(self->arena, "%s%" PRId64 ",%s;",
                                property_text(self, info, BACKUP_LEDGER_FLOORS), first, floor));
    property_set(self, info, BACKUP_OFFSET_FLOOR, floor);
}

void backup_jump_topic(struct rt_bytes path, struct proto_ml_info *info, int64_t seconds,
                       struct rt_arena *arena) {
    struct jump self = {seconds, arena};
    if (!rt_bytes_starts_with(path, RT_BYTES_LITERAL(TRANSACTION_LOGS)))
        return offset_floors_raise(&self, info);
    property_set(&self, info, TRANSACTIONS_PROPERTY,
                 number_raise(&self, info, TRANSACTIONS_PROPERTY, 0));
}

// THE CLUSTER

uint64_t backup_jump_ledger(uint64_t next, int64_t seconds) {
    return next + (uint64_t)seconds * LEDGERS_PER_S;
}

// Raises `first_txn` for coordinators first used after the cut, which have no log in which to raise
// their ids.
struct broker_recovery backup_jump_recovery(struct broker_recovery earlier, int64_t seconds,
                                            int64_t now_ms, int64_t first_ledger) {
    return (struct broker_recovery){.time_ms = now_ms,
                                    .first_ledger = first_ledger,
                                    .first_txn = earlier.first_txn + seconds * NUMBERS_PER_S};
}

// Ids come from counters of 31 bits (bookie/client/store_ids.c).
struct backup_counter backup_counter_of(uint64_t next, struct rt_arena *arena) {
    uint64_t high = next >> 32, low = next & UINT32_MAX;
    if (low >= INT32_MAX) {
        high++;
        low = (low - INT32_MAX) % INT32_MAX;
    }
    if (!high) return (struct backup_counter){"/idgen", NULL, (int32_t)low};
    return (struct backup_counter){rt_arena_print(arena, "/idgen-long/HOB-%010" PRIu64, high),
                                   "/idgen-long", (int32_t)low};
}
