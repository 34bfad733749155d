#include "broker/storage/log/ledger_dates.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/storage/log/cursor_internal.h"
#include "broker/storage/log/pages/internal.h"

#define CREATED RT_BYTES_LITERAL("geminga.created")
#define TIMES RT_BYTES_LITERAL("geminga.times")  // "EARLIEST,LATEST"

enum { DIGITS_MAX = 18, CLOCK_MARGIN_MS = 5 * 60 * 1000 };

void managed_ledger_date_new_ledgers(struct managed_ledger *ledger) {
    ledger->dates_ledgers = true;
}

void managed_draft_date_last(struct managed_draft *draft) {
    if (!draft->owner->dates_ledgers) return;
    struct proto_ml_ledger *last = &draft->ledgers[draft->next.ledger_count - 1];
    struct proto_ml_property *date = rt_arena_zero(draft->arena, 1, sizeof(*date));
    date->key = CREATED;
    date->value =
        rt_bytes_of(rt_arena_print(draft->arena, "%" PRIu64, managed_now_ms(draft->owner)));
    last->properties = date;
    last->property_count = 1;
}

static uint64_t date_read(struct rt_bytes text) {
    uint64_t date = 0;
    if (text.size > DIGITS_MAX) return 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return 0;
        date = date * 10 + (uint64_t)(text.data[i] - '0');
    }
    return date;
}

static struct rt_bytes property_of(const struct proto_ml_ledger *item, struct rt_bytes key) {
    for (size_t i = 0; i < item->property_count; i++) {
        if (rt_bytes_equal(item->properties[i].key, key)) return item->properties[i].value;
    }
    return (struct rt_bytes){0};
}

uint64_t managed_ledger_date(const struct proto_ml_ledger *item) {
    return date_read(property_of(item, CREATED));
}

void managed_ledger_times_record(struct rt_arena *arena, struct proto_ml_ledger *item,
                                 uint64_t earliest_ms, uint64_t latest_ms) {
    if (!earliest_ms || property_of(item, TIMES).size) return;
    size_t count = item->property_count;
    struct proto_ml_property *all = rt_arena_zero(arena, count + 1, sizeof(*all));
    for (size_t i = 0; i < count; i++) all[i] = item->properties[i];
    all[count].key = TIMES;
    all[count].value =
        rt_bytes_of(rt_arena_print(arena, "%" PRIu64 ",%" PRIu64, earliest_ms, latest_ms));
    item->properties = all;
    item->property_count = count + 1;
}

bool managed_ledger_times(const struct proto_ml_ledger *item, uint64_t *earliest_ms,
                          uint64_t *latest_ms) {
    struct rt_bytes text = property_of(item, TIMES);
    const uint8_t *comma = text.size ? memchr(text.data, ',', text.size) : NULL;
    if (!comma) return false;
    size_t size = (size_t)(comma - text.data);
    *earliest_ms = date_read(RT_BYTES(text.data, size));
    *latest_ms = date_read(rt_bytes_skip(text, size + 1));
    return *earliest_ms && *earliest_ms <= *latest_ms;
}

uint64_t managed_ledger_date_of(const struct managed_ledger *ledger, int64_t id) {
    if (ledger->shadow) return 0;
    const struct broker_page *page = managed_ledger_page(ledger, id);
    if (page) {
        const struct broker_table_line *line = managed_page_line(ledger, page, id);
        return line ? line->date_ms : 0;
    }
    const struct proto_ml_ledger *item = managed_ledger_row(ledger, id);
    return item ? managed_ledger_date(item) : 0;
}

// The time of a record is by the clock of a metadata server, or of the broker that has just
// created the cursor.
int64_t managed_cursor_made_ms(const struct managed_cursor *cursor) {
    return cursor->made_ms;
}

int64_t managed_ledger_first_after(const struct managed_cursor *cursor) {
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->ledger);
    for (size_t i = 0; cursor->made_ms > 0 && i < spans->count; i++) {
        int64_t id = broker_ledger_list_at(spans, i)->ledger;
        if (managed_ledger_date_of(cursor->ledger, id) >
            (uint64_t)cursor->made_ms + CLOCK_MARGIN_MS)
            return id;
    }
    return -1;
}
