// The replay follows the rules of ../log/shard.h, for the parts that hold payloads.
#include "broker/listeners/mqtt/operating/held.h"

#include <string.h>

#include "broker/listeners/mqtt/log/entries.h"
#include "broker/listeners/mqtt/retained/retained.h"
#include "broker/listeners/mqtt/sessions/records.h"

struct payload {
    struct mqtt_payload base;
    struct rt_bytes space;  // borrows from a holder, after the replay
    void *kept;
    UT_hash_handle hh;
};

struct value {  // a retained message
    struct payload *payload;
    size_t space_size;
    UT_hash_handle hh;
    uint8_t key[];  // the namespace, a NUL, the topic
};

struct mqtt_held {
    struct mqtt_shard shard;  // only leads the sessions' callbacks here
    struct mqtt_sessions sessions;
    struct payload *payloads;  // by number. After the replay they are sorted by place
    struct payload *unfetched;
    struct rt_buf fetched;  // the first bytes of that one
    mqtt_held_keep_fn *keep;
    void (*visit)(void *context, const struct mqtt_held_message *message);
    void *context;
    struct value *values;
    uint64_t first, last, checkpoint;  // entries, as the survey has found them
    uint64_t first_new_payload;
    uint64_t next;          // the entry that the replay expects; 0: it has not begun
    struct rt_buf records;  // of the current batch
    unsigned begun_parts;
    bool is_in_batch, is_in_pass;
};

// THE HOST OF THE SESSIONS. Payloads stay until the reader closes.

static struct payload *payload_find(const struct mqtt_held *self, uint64_t number) {
    struct payload *payload;
    HASH_FIND(hh, self->payloads, &number, sizeof(number), payload);
    return payload;
}

static struct mqtt_payload *host_find_payload(const struct mqtt_shard *shard, uint64_t number) {
    struct payload *payload = payload_find((const struct mqtt_held *)shard, number);
    return payload ? &payload->base : NULL;
}

static void host_drop_payload(struct mqtt_shard *, struct mqtt_payload *payload) {
    payload->holds--;
}

// A group's messages stay in the data topic. Sessions only tell its address from NULL.
static struct mqtt_group *host_hold_group(struct mqtt_shard *shard, struct rt_bytes,
                                          struct rt_bytes) {
    return (struct mqtt_group *)shard;
}

static void host_drop_group(struct mqtt_group *) {
}

static const struct mqtt_sessions_host host = {.find_payload = host_find_payload,
                                               .drop_payload = host_drop_payload,
                                               .hold_group = host_hold_group,
                                               .drop_group = host_drop_group};

// RECORDS

static rt_err payload_add(struct mqtt_held *self, struct rt_bytes body) {
    struct rt_reader r = rt_reader_over(body);
    const uint64_t number = rt_read_varint(&r);
    const uint64_t entry = rt_read_varint(&r);
    const uint64_t offset = rt_read_varint(&r);
    const uint64_t size = rt_read_varint(&r);
    if (!rt_reader_done(&r) || offset >= MQTT_PIECE_BYTES || !size || size > UINT32_MAX ||
        payload_find(self, number))
        return RT_ECORRUPT;
    struct payload *payload = RT_NEW(struct payload);
    payload->base = (struct mqtt_payload){
        .number = number, .size = (uint32_t)size, .entry = entry, .offset = (uint32_t)offset};
    HASH_ADD(hh, self->payloads, base.number, sizeof(number), payload);
    return RT_OK;
}

static void value_remove(struct mqtt_held *self, struct value *value) {
    value->payload->base.holds--;
    HASH_DEL(self->values, value);
    rt_free(value);
}

static void values_clear(struct mqtt_held *self, struct rt_bytes space) {
    struct value *value, *next;
    HASH_ITER (hh, self->values, value, next) {
        if (rt_bytes_equal(RT_BYTES(value->key, value->space_size), space))
            value_remove(self, value);
    }
}

static rt_err retained_apply(struct mqtt_held *self, const struct mqtt_record *record) {
    struct mqtt_retained_change change;
    const rt_err err = mqtt_retained_change_read(record->type, record->body, &change);
    if (err) return err;
    struct payload *payload = payload_find(self, change.payload);
    if (change.payload && !payload) return RT_ECORRUPT;
    if (!change.topic.size) {
        values_clear(self, change.space);
        return RT_OK;
    }
    const size_t size = change.space.size + 1 + change.topic.size;
    struct value *value = rt_alloc_zero(1, sizeof(*value) + size), *former;
    *value = (struct value){.payload = payload, .space_size = change.space.size};
    memcpy(value->key, change.space.data, change.space.size);
    memcpy(value->key + change.space.size + 1, change.topic.data, change.topic.size);
    HASH_FIND(hh, self->values, value->key, size, former);
    if (former) value_remove(self, former);
    if (!payload) {
        rt_free(value);
        return RT_OK;
    }
    payload->base.holds++;
    HASH_ADD_KEYPTR(hh, self->values, value->key, size, value);
    return RT_OK;
}

static rt_err record_replay(struct mqtt_held *self, const struct mqtt_record *record) {
    const bool is_own = record->part == MQTT_PART_LOG;
    if (record->part >= MQTT_PART_COUNT) return RT_EUNSUPPORTED;
    if (is_own && record->type == MQTT_LOG_PART_BEGINS) {
        struct rt_reader r = rt_reader_over(record->body);
        const uint64_t part = rt_read_varint(&r);
        if (part < MQTT_PART_COUNT) self->begun_parts |= 1U << part;
        return rt_reader_done(&r) ? RT_OK : RT_ECORRUPT;
    }
    if (self->is_in_pass ? !(self->begun_parts & 1U << record->part) : record->is_image)
        return RT_OK;
    if (is_own && record->type == MQTT_LOG_PASS_ENDS) self->is_in_pass = false;
    if (is_own && record->type == MQTT_LOG_PAYLOAD) return payload_add(self, record->body);
    if (record->part == MQTT_PART_RETAINED) return retained_apply(self, record);
    if (record->part != MQTT_PART_SESSIONS || record->type == MQTT_STANDBY_STATE_RECORD)
        return RT_OK;
    return mqtt_sessions_apply(&self->sessions, record->type, record->body);
}

static rt_err record_survey(struct mqtt_held *self, const struct mqtt_record *record) {
    struct rt_reader r = rt_reader_over(record->body);
    if (record->part == MQTT_PART_LOG && record->type == MQTT_LOG_PAYLOAD && !record->is_image &&
        !self->first_new_payload)
        self->first_new_payload = rt_read_varint(&r);
    return RT_OK;
}

// HOLDERS

struct holder {
    struct rt_bytes space;
    bool is_first, is_value;  // as in struct mqtt_held_message
};

static bool is_wanted(const struct mqtt_held *self, const struct payload *payload) {
    return payload->base.holds && payload->base.entry >= self->first;
}

typedef void hold_fn(struct mqtt_held *self, struct holder holder, struct payload *payload);

static void hold_pass(struct mqtt_held *self, struct holder *holder, struct mqtt_payload *base,
                      hold_fn *call) {
    struct payload *payload = rt_container_of(base, struct payload, base);
    if (!is_wanted(self, payload)) return;
    call(self, *holder, payload);
    holder->is_first = false;
}

static void holds_walk(struct mqtt_held *self, hold_fn *call) {
    const struct mqtt_sessions *sessions = &self->sessions;
    for (uint32_t slot = 0; slot < sessions->slot_count; slot++) {
        const struct mqtt_session *session = sessions->slots[slot];
        if (!session) continue;
        struct holder holder = {.space = session->space->name, .is_first = true};
        for (uint32_t i = 0; i < session->inbox.count; i++)
            hold_pass(self, &holder, mqtt_inbox_at(&session->inbox, i)->payload, call);
    }
    if (sessions->broadcast.payload) {
        struct holder holder = {.space = sessions->broadcast.space->name, .is_first = true};
        hold_pass(self, &holder, sessions->broadcast.payload, call);
    }
    for (const struct value *value = self->values; value; value = value->hh.next) {
        struct holder holder = {
            .space = RT_BYTES(value->key, value->space_size), .is_first = true, .is_value = true};
        hold_pass(self, &holder, &value->payload->base, call);
    }
}

// ENTRIES

// Drops a batch that its owner could not finish, and one whose beginning was not passed.
static rt_err batch_continue(struct mqtt_held *self, const struct mqtt_entry *entry,
                             rt_err (*apply)(struct mqtt_held *, const struct mqtt_record *)) {
    rt_err err = RT_OK;
    if (!entry->is_first && !self->is_in_batch) return RT_OK;
    if (entry->is_first) rt_buf_clear(&self->records);
    rt_buf_append(&self->records, entry->records);
    self->is_in_batch = !entry->is_last;
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&self->records));
    while (entry->is_last && !err && rt_reader_left(&r)) {
        const struct mqtt_record record = mqtt_record_read(&r);
        err = rt_reader_failed(&r) ? RT_ECORRUPT : apply(self, &record);
    }
    return err;
}

rt_err mqtt_held_survey(struct mqtt_held *self, uint64_t number, struct rt_bytes bytes) {
    struct mqtt_entry entry;
    const rt_err err = mqtt_entry_decode(bytes, &entry);
    if (err || number <= self->last) return err;
    if (!self->first) self->first = number;
    self->is_in_batch &= number == self->last + 1;
    self->last = number;
    self->checkpoint = entry.checkpoint;
    return batch_continue(self, &entry, record_survey);
}

rt_err mqtt_held_replay(struct mqtt_held *self, uint64_t number, struct rt_bytes bytes) {
    struct mqtt_entry entry;
    if (!self->next) {
        self->next = self->checkpoint ? self->checkpoint : 1;
        self->is_in_pass = self->checkpoint != 0;
        self->is_in_batch = false;
    }
    if (number < self->next) return RT_OK;
    const rt_err err = number == self->next++ ? mqtt_entry_decode(bytes, &entry) : RT_ECORRUPT;
    if (err) return err;
    if (!entry.is_first && !self->is_in_batch) return RT_ECORRUPT;
    return batch_continue(self, &entry, record_replay);
}

static void space_note(struct mqtt_held *, struct holder holder, struct payload *payload) {
    payload->space = holder.space;
}

static int place_compare(const struct payload *a, const struct payload *b) {
    if (a->base.entry != b->base.entry) return a->base.entry < b->base.entry ? -1 : 1;
    return (a->base.offset > b->base.offset) - (a->base.offset < b->base.offset);
}

rt_err mqtt_held_replay_end(struct mqtt_held *self) {
    if (self->is_in_pass || self->next != self->last + 1) return RT_ECORRUPT;
    holds_walk(self, space_note);
    HASH_SORT(self->payloads, place_compare);
    self->unfetched = self->payloads;
    return RT_OK;
}

rt_err mqtt_held_fetch(struct mqtt_held *self, uint64_t number, struct rt_bytes bytes) {
    struct mqtt_entry entry;
    struct mqtt_message message;
    struct rt_buf *fetched = &self->fetched;
    const rt_err err = mqtt_entry_decode(bytes, &entry);
    if (err) return err;
    for (struct payload *at; (at = self->unfetched); self->unfetched = at->hh.next) {
        if (!is_wanted(self, at)) continue;
        const uint64_t place = (uint64_t)at->base.offset + fetched->size;
        const uint64_t needed = at->base.entry + place / MQTT_PIECE_BYTES;
        const size_t offset = place % MQTT_PIECE_BYTES, left = at->base.size - fetched->size;
        const size_t size = left < MQTT_PIECE_BYTES - offset ? left : MQTT_PIECE_BYTES - offset;
        if (needed > number) break;
        if (needed < number || offset + size > entry.messages.size) return RT_ECORRUPT;
        rt_buf_append(fetched, RT_BYTES(entry.messages.data + offset, size));
        if (size < left) break;
        if (!mqtt_message_decode(rt_buf_bytes(fetched), &message)) return RT_ECORRUPT;
        at->kept = self->keep(self->context, at->space, rt_buf_bytes(fetched));
        rt_buf_clear(fetched);
    }
    return RT_OK;
}

// THE RESULT

static void hold_visit(struct mqtt_held *self, struct holder holder, struct payload *payload) {
    const uint64_t first_new = self->first_new_payload;
    const struct mqtt_held_message message = {.kept = payload->kept,
                                              .is_first = holder.is_first,
                                              .is_value = holder.is_value,
                                              .is_new =
                                                  first_new && payload->base.number >= first_new};
    self->visit(self->context, &message);
}

rt_err mqtt_held_visit(struct mqtt_held *self,
                       void (*visit)(void *context, const struct mqtt_held_message *message)) {
    if (self->unfetched) return RT_ECORRUPT;
    self->visit = visit;
    holds_walk(self, hold_visit);
    return RT_OK;
}

struct mqtt_held *mqtt_held_open(mqtt_held_keep_fn *keep, void *context) {
    struct mqtt_held *self = RT_NEW(struct mqtt_held);
    self->keep = keep;
    self->context = context;
    self->sessions = (struct mqtt_sessions){
        .host = &host, .shard = &self->shard, .slots_max = MQTT_SESSION_SLOTS_MAX};
    return self;
}

void mqtt_held_close(struct mqtt_held *self) {
    struct payload *payload, *next;
    mqtt_sessions_fini(&self->sessions);
    while (self->values) value_remove(self, self->values);
    HASH_ITER (hh, self->payloads, payload, next) {
        HASH_DEL(self->payloads, payload);
        rt_free(payload);
    }
    rt_buf_fini(&self->records);
    rt_buf_fini(&self->fetched);
    rt_free(self);
}
