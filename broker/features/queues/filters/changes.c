#include "broker/features/queues/filters/changes.h"

#include "runtime/digest/crc32c.h"

enum { CHECKSUM, LEDGER, ENTRY, DIVIDED, NUMBERS };
static const char *const names[NUMBERS] = {"geminga.filterChecksum", "geminga.filterChangedLedger",
                                           "geminga.filterChangedEntry", "geminga.filterDivided"};

struct filter_storing {
    struct managed_op op;
    struct broker_topic *topic;
    struct filter_subscription *owner;  // NULL: it no longer waits
};

// THE NUMBERS OF THE CURSOR: the filter state that is stored with the cursor

struct record {
    int64_t checksum;  // 0: no filter
    uint64_t changed_last;
    bool was_divided;
};

// Returns the index of `name` in `names`, or NUMBERS if the name belongs to another feature.
static size_t property_index_of(struct rt_bytes name) {
    size_t index = 0;
    while (index < NUMBERS && !rt_bytes_equal(name, rt_bytes_of(names[index]))) index++;
    return index;
}

static struct record record_read(const struct broker_subscription *subscription) {
    int64_t values[NUMBERS + 1] = {[ENTRY] = -1};
    size_t count = 0;
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(subscription->cursor, &count);
    for (size_t i = 0; i < count; i++)
        values[property_index_of(numbers[i].name)] = numbers[i].value;
    struct record record = {.checksum = values[CHECKSUM], .was_divided = values[DIVIDED] != 0};
    if (values[ENTRY] >= 0)
        record.changed_last =
            broker_ordinal_upto(managed_ledger_spans(subscription->topic->log),
                                (struct proto_ml_position){values[LEDGER], values[ENTRY]});
    return record;
}

static void record_write(const struct broker_subscription *subscription, struct record record) {
    const struct proto_ml_position last =
        broker_position_of(managed_ledger_spans(subscription->topic->log), record.changed_last);
    const int64_t values[NUMBERS] = {record.checksum, last.ledger, last.entry, record.was_divided};
    size_t count = 0, kept = 0;
    const struct proto_ml_number *old =
        managed_cursor_position_properties(subscription->cursor, &count);
    struct proto_ml_number *numbers = rt_alloc_zero(count + NUMBERS, sizeof(*numbers));
    for (size_t i = 0; i < count; i++) {
        if (property_index_of(old[i].name) == NUMBERS) numbers[kept++] = old[i];
    }
    for (size_t i = 0; i < NUMBERS; i++)
        numbers[kept++] = (struct proto_ml_number){rt_bytes_of(names[i]), values[i]};
    managed_cursor_set_position_properties(subscription->cursor, numbers, kept);
    rt_free(numbers);
}

bool filter_change_has_lasting_effect(const struct broker_subscription *subscription) {
    const struct record record = record_read(subscription);
    return record.checksum || record.changed_last > broker_subscription_acks(subscription)->done;
}

// STORING

void filter_change_abandon(struct filter_subscription *self) {
    struct filter_storing *storing = self->storing;
    if (!storing) return;
    storing->owner = NULL;
    self->storing = NULL;
}

// An error needs no handling: the cursor is then lost or deleted, and its subscription is closed.
static void on_cursor_stored(struct managed_op *op, rt_err err) {
    struct filter_storing *storing = rt_container_of(op, struct filter_storing, op);
    struct broker_topic *topic = storing->topic;
    struct filter_subscription *self = storing->owner;
    if (self) self->storing = NULL;
    if (self && !err) broker_subscription_wake(self->subscription);
    rt_free(storing);
    broker_topic_drop(topic);
}

void filter_change_record(struct filter_subscription *self) {
    const struct broker_subscription *subscription = self->subscription;
    const struct rt_bytes identity = rt_buf_bytes(&self->own.identity);
    const struct record old = record_read(subscription);
    int64_t checksum = identity.size ? (int64_t)(identity.size << 32 | rt_crc32c(0, identity)) : 0;
    self->changed_last = old.changed_last;
    self->was_divided = old.was_divided || (checksum && self->divides);
    if (checksum == old.checksum && self->was_divided == old.was_divided) return;
    if (checksum != old.checksum) self->changed_last = broker_subscription_sent_bound(subscription);
    record_write(subscription, (struct record){checksum, self->changed_last, self->was_divided});
    filter_change_abandon(self);
    self->storing = RT_NEW(struct filter_storing);
    *self->storing = (struct filter_storing){.topic = subscription->topic, .owner = self};
    broker_topic_hold(subscription->topic);
    managed_cursor_flush(subscription->cursor, &self->storing->op, on_cursor_stored);
}
