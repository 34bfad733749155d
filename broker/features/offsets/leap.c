#include "broker/features/offsets/leap.h"

#include "broker/storage/backup/restored.h"
#include "proto/decimal.h"

// Clients may know offsets that were given out after the restored backup was taken. The end offset
// jumps to the floor only with the next entry, so that consumers of an idle topic reach the end.
int64_t broker_leap_floor(const struct broker_topic *topic) {
    int64_t floor = 0;
    return proto_decimal_read(managed_ledger_property(topic->log, BACKUP_OFFSET_FLOOR), &floor)
               ? floor
               : 0;
}

// A shadow topic has the offsets of its source.
int64_t broker_leap_floor_of_ledger(const struct broker_topic *topic, int64_t ledger) {
    if (managed_ledger_is_shadow(topic->log)) return 0;
    struct rt_bytes text = managed_ledger_property(topic->log, BACKUP_LEDGER_FLOORS);
    int64_t first = 0, floor = 0, highest = 0;
    while (proto_decimal_read(proto_text_take(&text, ','), &first) &&
           proto_decimal_read(proto_text_take(&text, ';'), &floor)) {
        if (ledger >= first && floor > highest) highest = floor;
    }
    return highest;
}
