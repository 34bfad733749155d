#include "broker/parts/standby/fronts.h"

#include <string.h>

#include "broker/topic/chunks.h"

enum { READ_COUNT = 500, READ_BYTES = 1 << 20 };

// Of a torn one the tail lacks the first chunk. Others are listed until their last chunk.
struct message {
    struct broker_chunk_key key;
    bool is_torn;
};

static struct message *messages_of(const struct unsent_fronts *self, size_t *count) {
    *count = self->messages.size / sizeof(struct message);
    return (struct message *)(void *)self->messages.data;
}

static struct message *message_find(const struct unsent_fronts *self,
                                    const struct broker_chunk *chunk) {
    size_t count;
    for (struct message *at = messages_of(self, &count); count--; at++) {
        if (memcmp(&at->key, &chunk->key, sizeof(at->key)) == 0) return at;
    }
    return NULL;
}

static void message_remove(struct unsent_fronts *self, struct message *message) {
    size_t count;
    const struct message *all = messages_of(self, &count);
    *message = all[count - 1];
    self->messages.size -= sizeof(*message);
}

static void entry_take(struct unsent_fronts *self, const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct broker_chunk chunk;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) ||
        !broker_chunk_read(&facts, &chunk))
        return;
    struct message *message = message_find(self, &chunk);
    if (!self->is_in_tail) {
        if (!message) return;
        (void)broker_ordinal_set_add(&self->ordinals, entry->ordinal);
        message->is_torn &= chunk.index != 0;
        return;
    }
    const struct unsent_tail *tail = unsent_record_find(self->record, entry, &facts);
    if (!tail || broker_position_compare(tail->first, self->tail)) return;
    const struct message added = {chunk.key, chunk.index != 0};
    if (!message)
        rt_buf_append(&self->messages, RT_BYTES(&added, sizeof(added)));
    else if (!message->is_torn && chunk.index + 1 == chunk.key.count)
        message_remove(self, message);
}

// Goes on to the entries in front of the searched ones. Returns false if that is not necessary.
static bool range_recede(struct unsent_fronts *self) {
    const uint64_t trimmed = broker_ledger_list_first(managed_ledger_spans(self->topic->log));
    size_t count;
    for (struct message *all = messages_of(self, &count); count--;) {
        if (!all[count].is_torn) message_remove(self, &all[count]);
    }
    if (!self->messages.size || self->first <= trimmed + 1) return false;
    self->is_in_tail = false;
    self->last = self->first - 1;
    self->first = self->last - trimmed > READ_COUNT ? self->last - READ_COUNT + 1 : trimmed + 1;
    return true;
}

static void read_begin(struct unsent_fronts *self, uint64_t first);

static void on_read(struct managed_read *read, rt_err err) {
    struct unsent_fronts *self = rt_container_of(read, struct unsent_fronts, read);
    struct broker_topic *topic = self->topic;
    const bool is_ready = topic->state == BROKER_TOPIC_READY;
    uint64_t next = read->first + (err ? 0 : read->count);
    for (unsigned i = 0; is_ready && !err && i < read->count; i++)
        entry_take(self, &read->entries[i]);
    if (err == RT_ENOTFOUND && read->gone >= next) next = read->gone + 1;
    if (next > read->first) err = RT_OK;
    managed_read_fini(read);
    self->is_searching = false;
    if (is_ready && !err && next <= self->last)
        read_begin(self, next);
    else if (is_ready && !err && range_recede(self))
        read_begin(self, self->first);
    else if (is_ready) {
        self->is_found = !err;
        self->ended(self, err);
    }
    broker_topic_drop(topic);
}

static void read_begin(struct unsent_fronts *self, uint64_t first) {
    const uint64_t count = self->last - first + 1;
    self->read =
        (struct managed_read){.first = first,
                              .count_max = count < READ_COUNT ? (unsigned)count : READ_COUNT,
                              .size_max = READ_BYTES};
    self->is_searching = true;
    broker_topic_hold(self->topic);
    managed_ledger_read(self->topic->log, &self->read, on_read);
}

void unsent_fronts_search(struct unsent_fronts *self, const struct unsent_tail *tail,
                          uint64_t first, uint64_t last) {
    unsent_fronts_clear(self);
    self->tail = tail->first;
    self->first = first;
    self->last = last;
    self->is_in_tail = true;
    read_begin(self, first);
}

void unsent_fronts_clear(struct unsent_fronts *self) {
    broker_ordinal_set_clear(&self->ordinals);
    rt_buf_fini(&self->messages);
    self->is_found = false;
}
