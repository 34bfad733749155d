#include "broker/features/compaction/survivors.h"

#include <assert.h>
#include <string.h>

#include "runtime/mem.h"

// The key's first 64 hash bits; 24 more, and the number of the newest message in the lower 40 bits.
struct broker_key_slot {
    uint64_t hash, rest;
};
enum { NUMBER_BITS = 40, RANGE_BITS = 12, CAPACITY_FIRST = 4, RANGES_AT_ONCE = 16 };
#define NUMBER_MASK ((UINT64_C(1) << NUMBER_BITS) - 1)
#define REMOVED NUMBER_MASK  // the key has no surviving message
static_assert(BROKER_KEY_RANGES == 1 << RANGE_BITS, "a range is selected by the highest bits");

// HASHING

static uint64_t rotated(uint64_t value, unsigned bits) {
    return value << bits | value >> (64 - bits);
}

static void sip_rounds(uint64_t v[4], unsigned count) {
    while (count--) {
        v[0] += v[1];
        v[1] = rotated(v[1], 13) ^ v[0];
        v[0] = rotated(v[0], 32);
        v[2] += v[3];
        v[3] = rotated(v[3], 16) ^ v[2];
        v[0] += v[3];
        v[3] = rotated(v[3], 21) ^ v[0];
        v[2] += v[1];
        v[1] = rotated(v[1], 17) ^ v[2];
        v[2] = rotated(v[2], 32);
    }
}

static void sip_word(uint64_t v[4], uint64_t word) {
    v[3] ^= word;
    sip_rounds(v, 2);
    v[0] ^= word;
}

void broker_survivors_hash(const uint64_t seed[2], struct rt_bytes bytes, uint64_t hash[2]) {
    uint64_t v[4] = {
        seed[0] ^ UINT64_C(0x736f6d6570736575), seed[1] ^ UINT64_C(0x646f72616e646f6d) ^ 0xee,
        seed[0] ^ UINT64_C(0x6c7967656e657261), seed[1] ^ UINT64_C(0x7465646279746573)};
    struct rt_reader r = rt_reader_over(bytes);
    while (rt_reader_left(&r) >= sizeof(uint64_t)) sip_word(v, rt_read_le64(&r));
    uint64_t last = (uint64_t)bytes.size << 56;
    for (unsigned shift = 0; rt_reader_left(&r); shift += 8)
        last |= (uint64_t)rt_read_u8(&r) << shift;
    sip_word(v, last);
    v[2] ^= 0xee;
    sip_rounds(v, 4);
    hash[0] = v[0] ^ v[1] ^ v[2] ^ v[3];
    v[1] ^= 0xdd;
    sip_rounds(v, 4);
    hash[1] = v[0] ^ v[1] ^ v[2] ^ v[3];
}

// TABLES with open addressing. A slot with the number 0 is empty.

static struct broker_key_slot *slot_of(const struct broker_key_table *table, uint64_t hash,
                                       uint64_t rest) {
    uint32_t at = (uint32_t)((hash & UINT32_MAX) * table->capacity >> 32);
    for (;; at = at + 1 == table->capacity ? 0 : at + 1) {
        struct broker_key_slot *slot = &table->slots[at];
        if (!(slot->rest & NUMBER_MASK)) return slot;
        if (slot->hash == hash && (slot->rest & ~NUMBER_MASK) == rest) return slot;
    }
}

static size_t table_bytes(const struct broker_key_table *table) {
    return table->capacity * (sizeof(*table->slots) + (table->times ? sizeof(*table->times) : 0) +
                              (table->versions ? sizeof(*table->versions) : 0));
}

static void table_drop(struct broker_survivors *self, struct broker_key_table *table) {
    self->bytes -= table_bytes(table);
    rt_free(table->slots);
    rt_free(table->times);
    rt_free(table->versions);
    *table = (struct broker_key_table){0};
}

// Grows the table. Removed keys need no slots in the new one.
static void table_grow(struct broker_survivors *self, struct broker_key_table *table) {
    struct broker_key_table old = *table;
    table->used = 0;
    for (uint32_t i = 0; i < old.capacity; i++) {
        uint64_t number = old.slots[i].rest & NUMBER_MASK;
        table->used += number && number != REMOVED;
    }
    table->capacity = table->used + table->used / 2 + CAPACITY_FIRST;
    table->slots = rt_alloc_zero(table->capacity, sizeof(*table->slots));
    table->times = self->has_times ? rt_alloc_zero(table->capacity, sizeof(*table->times)) : NULL;
    if (self->has_versions)
        table->versions = rt_alloc_zero(table->capacity, sizeof(*table->versions));
    for (uint32_t i = 0; i < old.capacity; i++) {
        const struct broker_key_slot *slot = &old.slots[i];
        uint64_t number = slot->rest & NUMBER_MASK;
        if (!number || number == REMOVED) continue;
        struct broker_key_slot *moved = slot_of(table, slot->hash, slot->rest & ~NUMBER_MASK);
        *moved = *slot;
        if (old.times) table->times[moved - table->slots] = old.times[i];
        if (old.versions) table->versions[moved - table->slots] = old.versions[i];
    }
    self->bytes += table_bytes(table);
    self->bytes -= table_bytes(&old);
    rt_free(old.slots);
    rt_free(old.times);
    rt_free(old.versions);
}

// Leaves the highest ranges to later passes until the memory suffices.
static void hash_ranges_defer_to_next_pass(struct broker_survivors *self) {
    while (self->bytes > self->bytes_max && self->end > self->first + 1)
        table_drop(self, &self->tables[--self->end]);
}

// THE STREAM

// Returns whether the slot's message is newer than the one being added. A removed key has no event
// time.
static bool is_slot_newer_than_message(const struct broker_survivors *self,
                                       const struct broker_key_table *table,
                                       const struct broker_key_slot *slot) {
    size_t at = (size_t)(slot - table->slots);
    uint64_t time_ms = table->times ? table->times[at] : self->time_ms;
    if (table->versions && time_ms == self->time_ms &&
        broker_versions_compete(self->version, table->versions[at]))
        return !broker_version_replaces(self->version, table->versions[at]);
    if (!table->times || (slot->rest & NUMBER_MASK) == REMOVED) return false;
    return self->replaces_equal ? time_ms > self->time_ms : time_ms >= self->time_ms;
}

static void key_put(struct broker_survivors *self, struct rt_bytes key, uint64_t number) {
    uint64_t hash[2];
    assert(number && number <= NUMBER_MASK);
    broker_survivors_hash(self->seed, key, hash);
    unsigned range = (unsigned)(hash[0] >> (64 - RANGE_BITS));
    if (range < self->first || range >= self->end) return;
    struct broker_key_table *table = &self->tables[range];
    uint64_t rest = hash[1] & ~NUMBER_MASK;
    if (!table->capacity && number == REMOVED) return;
    if (table->used + table->used / 8 + 1 >= table->capacity) table_grow(self, table);
    struct broker_key_slot *slot = slot_of(table, hash[0], rest);
    bool is_new = !(slot->rest & NUMBER_MASK);
    if (is_new ? number == REMOVED : is_slot_newer_than_message(self, table, slot)) return;
    if (table->times) table->times[slot - table->slots] = self->time_ms;
    if (table->versions) table->versions[slot - table->slots] = self->version;
    table->used += is_new;
    *slot = (struct broker_key_slot){hash[0], rest | number};
    hash_ranges_defer_to_next_pass(self);
}

void broker_survivors_add(struct broker_survivors *survivors, struct rt_bytes key,
                          uint64_t number) {
    assert(number != REMOVED);
    key_put(survivors, key, number);
}

void broker_survivors_remove(struct broker_survivors *survivors, struct rt_bytes key) {
    assert(!survivors->has_versions);
    key_put(survivors, key, REMOVED);
}

void broker_survivors_set_event_time(struct broker_survivors *survivors, uint64_t time_ms,
                                     bool replaces_equal) {
    survivors->time_ms = time_ms;
    survivors->replaces_equal = replaces_equal;
    survivors->has_times = true;
}

bool broker_survivors_mark_kept(struct broker_survivors *self) {
    for (unsigned i = 0; i < RANGES_AT_ONCE && self->marked < self->end; i++) {
        struct broker_key_table *table = &self->tables[self->marked++];
        for (uint32_t at = 0; at < table->capacity; at++) {
            uint64_t number = table->slots[at].rest & NUMBER_MASK;
            if (!number || number == REMOVED) continue;
            (void)broker_ordinal_set_add(&self->kept, number);
            self->keys++;
        }
        table_drop(self, table);
    }
    return self->marked < self->end;
}

bool broker_survivors_next_pass(struct broker_survivors *self) {
    assert(self->marked == self->end);
    self->first = self->end;
    if (self->first == BROKER_KEY_RANGES) return false;
    self->end = BROKER_KEY_RANGES;
    self->passes++;
    return true;
}

struct broker_survivors *broker_survivors_new(const uint64_t seed[2], size_t bytes_max) {
    struct broker_survivors *self = RT_NEW(struct broker_survivors);
    memcpy(self->seed, seed, sizeof(self->seed));
    self->bytes_max = bytes_max;
    self->end = BROKER_KEY_RANGES;
    self->passes = 1;
    return self;
}

void broker_survivors_free(struct broker_survivors *self) {
    for (unsigned i = 0; i < BROKER_KEY_RANGES; i++) table_drop(self, &self->tables[i]);
    broker_ordinal_set_clear(&self->kept);
    rt_free(self);
}
