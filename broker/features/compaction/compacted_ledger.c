#include "broker/features/compaction/compacted_ledger.h"

#include <assert.h>

#include "broker/features/compaction/messages.h"
#include "broker/topic/place.h"

struct broker_compacted *broker_compacted_hold(struct broker_compacted *compacted) {
    compacted->refs++;
    return compacted;
}

void broker_compacted_drop(struct broker_compacted *compacted) {
    if (--compacted->refs) return;
    ledger_free(compacted->ledger);
    rt_free(compacted);
}

// SEARCHING

static void search_hint_add(struct broker_compacted *self, struct proto_ml_position position,
                            int64_t index) {
    self->marks[self->next_mark] = (struct broker_compacted_mark){position, index};
    self->next_mark = (self->next_mark + 1) % BROKER_COMPACTED_MARKS;
    if (self->mark_count < BROKER_COMPACTED_MARKS) self->mark_count++;
}

struct reading {
    struct broker_compacted *compacted;
    struct managed_read *into;
    managed_read_done_fn *done;
    struct ledger_read read;
    struct rt_charge charge;  // of the entries that are on their way
    unsigned count_max;       // fewer than `into` asks for if entries are large
    struct proto_ml_position wanted;
    int64_t low, high;  // the wanted entry is one of these, or between them
};

// Narrows the search by what is known from earlier reads.
static void search_hints_apply(struct reading *reading) {
    const struct broker_compacted *compacted = reading->compacted;
    for (unsigned i = 0; i < compacted->mark_count; i++) {
        const struct broker_compacted_mark *mark = &compacted->marks[i];
        int order = broker_position_compare(mark->position, reading->wanted);
        if (order < 0 && mark->index + 1 > reading->low) reading->low = mark->index + 1;
        if (order >= 0 && mark->index < reading->high) reading->high = mark->index;
        struct proto_ml_position after = broker_position_next(mark->position);
        if (!broker_position_compare(after, reading->wanted))
            reading->low = reading->high = mark->index + 1;
    }
}

static void reading_finish(struct reading *reading, rt_err err) {
    struct managed_read *into = reading->into;
    managed_read_done_fn *done = reading->done;
    ledger_read_fini(&reading->read);
    rt_charge_end(&reading->charge);
    broker_compacted_drop(reading->compacted);
    rt_free(reading);
    // RT_ENOTFOUND is not passed on, since an error here says nothing about the topic's log.
    done(into, err == RT_ENOTFOUND ? RT_EUNREACHABLE : err);
}

static void search_continue(struct reading *reading);

static void on_search_probe_read(struct ledger_read *read, rt_err err) {
    struct reading *reading = rt_container_of(read, struct reading, read);
    struct proto_ml_position position = {-1, -1};
    struct rt_bytes message;
    if (!err)
        err =
            broker_compacted_decode(rt_slice_bytes(read->entries[0].payload), &position, &message);
    if (err) return reading_finish(reading, err);
    search_hint_add(reading->compacted, position, read->first);
    if (broker_position_compare(position, reading->wanted) < 0)
        reading->low = read->first + 1;
    else
        reading->high = read->first;
    ledger_read_fini(read);
    search_continue(reading);
}

// READING

static struct rt_budget *budget_of(const struct broker_compacted *compacted) {
    return rt_flight_budget(compacted->context->loop, compacted->account);
}

static rt_err entries_decode(struct reading *reading) {
    const struct ledger_read *from = &reading->read;
    struct managed_read *into = reading->into;
    into->entries = rt_alloc_zero(from->count, sizeof(*into->entries));
    into->count = 0;
    for (unsigned i = 0; i < from->count; i++) {
        struct managed_entry *entry = &into->entries[i];
        struct rt_bytes message;
        struct rt_slice payload = from->entries[i].payload;
        rt_err err = broker_compacted_decode(rt_slice_bytes(payload), &entry->position, &message);
        if (err) return err;
        entry->ordinal = broker_ordinal_of(reading->compacted->spans, entry->position);
        entry->payload = rt_slice_sub(payload, (size_t)(message.data - payload.data), message.size);
        into->count++;
        if (payload.slab)
            rt_slab_recharge(payload.slab,
                             rt_flight_budget(reading->compacted->context->loop, NULL),
                             budget_of(reading->compacted));
    }
    const struct managed_entry *last = &into->entries[into->count - 1];
    search_hint_add(reading->compacted, last->position, from->first + from->count - 1);
    return RT_OK;
}

static void on_entries_read(struct ledger_read *read, rt_err err) {
    struct reading *reading = rt_container_of(read, struct reading, read);
    if (!err) err = entries_decode(reading);
    if (err) managed_read_fini(reading->into);
    reading_finish(reading, err);
}

static void search_continue(struct reading *reading) {
    bool is_found = reading->low >= reading->high;
    int64_t at = is_found ? reading->high : reading->low + (reading->high - reading->low) / 2;
    reading->read = (struct ledger_read){.first = at, .count_max = 1};
    if (is_found) reading->read.count_max = reading->count_max;
    if (is_found) reading->read.size_max = reading->into->size_max;
    ledger_read(reading->compacted->ledger, &reading->read,
                is_found ? on_entries_read : on_search_probe_read);
}

// Estimates the size of the wanted entries by the mean size of the ledger's entries.
static void reading_charge(struct reading *reading) {
    const struct broker_compacted *compacted = reading->compacted;
    const struct managed_read *into = reading->into;
    size_t entry = (size_t)(ledger_length(compacted->ledger) / compacted->count);
    size_t size = entry * into->count_max;
    if (into->size_max && size > into->size_max)
        size = entry > into->size_max ? entry : into->size_max;
    reading->count_max =
        entry > into->size_max / 16 && size ? (unsigned)(size / entry) : into->count_max;
    rt_charge_set(&reading->charge, budget_of(compacted), size);
}

static struct reading *reading_new(struct broker_compacted *compacted, struct managed_read *read,
                                   managed_read_done_fn *done) {
    struct reading *reading = RT_NEW(struct reading);
    reading->compacted = broker_compacted_hold(compacted);
    reading->into = read;
    reading->done = done;
    reading_charge(reading);
    return reading;
}

void broker_compacted_read_at(struct broker_compacted *compacted, struct managed_read *read,
                              int64_t index, managed_read_done_fn *done) {
    struct reading *reading = reading_new(compacted, read, done);
    assert(index < compacted->count);
    reading->low = reading->high = index;
    search_continue(reading);
}

void broker_compacted_read_from(struct broker_compacted *compacted, struct managed_read *read,
                                struct proto_ml_position position, managed_read_done_fn *done) {
    struct reading *reading = reading_new(compacted, read, done);
    assert(broker_position_compare(position, compacted->last) <= 0);
    reading->wanted = position;
    reading->high = compacted->count - 1;
    search_hints_apply(reading);
    search_continue(reading);
}

// OPENING. The last entry is read as well, because readers ask for the last message id.

// Returns the index of the last message that is left in a batch.
static int32_t last_index_of(struct rt_bytes message) {
    struct broker_entry_messages messages = {0};
    int32_t last = -1;
    if (!broker_entry_messages_read(&messages, message) && messages.form != BROKER_ENTRY_SINGLE) {
        last = (int32_t)messages.batch_size - 1;
        while (messages.form == BROKER_ENTRY_BATCH && last > 0 && messages.items[last].is_removed)
            last--;
    }
    broker_entry_messages_fini(&messages);
    return last;
}

static void open_end(struct broker_compacted_open *open, rt_err err) {
    managed_read_fini(&open->last);
    if (err) broker_compacted_drop(open->compacted);
    if (err) open->compacted = NULL;
    open->done(open, err);
}

static void on_last_entry_read(struct managed_read *read, rt_err err) {
    struct broker_compacted_open *open = rt_container_of(read, struct broker_compacted_open, last);
    struct broker_compacted *compacted = open->compacted;
    if (err) return open_end(open, err);
    compacted->last = read->entries[0].position;
    compacted->last_index = last_index_of(rt_slice_bytes(read->entries[0].payload));
    open_end(open, RT_OK);
}

static void on_ledger_opened(struct ledger_open *ledger, rt_err err) {
    struct broker_compacted_open *open =
        rt_container_of(ledger, struct broker_compacted_open, open);
    struct broker_compacted *compacted = open->compacted;
    if (err) {
        rt_free(compacted);
        open->compacted = NULL;
        return open->done(open, err);
    }
    compacted->ledger = ledger->ledger;
    compacted->id = ledger_id(ledger->ledger);
    compacted->count = ledger_last_confirmed(ledger->ledger) + 1;
    compacted->last = (struct proto_ml_position){-1, -1};
    compacted->last_index = -1;
    if (!compacted->count) return open_end(open, RT_OK);
    open->last = (struct managed_read){.count_max = 1};
    broker_compacted_read_at(compacted, &open->last, compacted->count - 1, on_last_entry_read);
}

void broker_compacted_open(const struct managed_context *context,
                           const struct broker_ledger_list *spans, struct rt_account *account,
                           struct broker_compacted_open *open, int64_t id,
                           broker_compacted_open_done_fn *done) {
    open->done = done;
    open->compacted = RT_NEW(struct broker_compacted);
    *open->compacted = (struct broker_compacted){
        .refs = 1, .context = context, .spans = spans, .account = account};
    ledger_open(context->ledgers, &open->open, id, (struct rt_bytes){0}, LEDGER_RECOVER,
                on_ledger_opened);
}
