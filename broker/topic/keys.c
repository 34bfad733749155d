#include "broker/topic/keys.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

// subscriptionKeySharedConsistentHashingReplicaPoints
enum { POINTS = 100 };

// CREATION

void broker_keys_init(struct broker_keys *keys, bool is_sticky, bool is_loose) {
    *keys = (struct broker_keys){.is_sticky = is_sticky, .is_loose = is_loose};
    rt_list_init(&keys->owed);
}

static struct broker_slot *slot_at(struct broker_slot_item *place) {
    return place ? rt_container_of(place, struct broker_slot, place) : NULL;
}

static struct broker_share *share_at(struct broker_slot_item *place) {
    return place ? rt_container_of(place, struct broker_share, place) : NULL;
}

static struct broker_member *member_at(struct broker_slot_item *place) {
    return place ? rt_container_of(place, struct broker_member, place) : NULL;
}

static void slot_free(struct broker_keys *keys, struct broker_slot *slot) {
    rt_list_remove(&slot->link);
    broker_slot_index_remove(&keys->slots, &slot->place);
    broker_ordinal_queue_fini(&slot->waiting);
    rt_free(slot);
}

static void member_forget(struct broker_keys *keys, struct broker_member *member) {
    broker_slot_index_remove(&keys->members, &member->place);
    rt_list_remove(&member->owed);
    rt_free(member->shares);
    member->shares = NULL;
}

void broker_keys_fini(struct broker_keys *keys) {
    struct broker_slot_item *place;
    while ((place = broker_slot_index_from(&keys->slots, 0))) slot_free(keys, slot_at(place));
    broker_slot_index_fini(&keys->shares);
    while ((place = broker_slot_index_from(&keys->members, 0)))
        member_forget(keys, member_at(place));
    broker_keys_init(keys, keys->is_sticky, keys->is_loose);
}

// SLOTS are numbered from 1, as in Pulsar. With a hash ring, hashes map to the slots from 1 on;
// with ranges, slot 0 counts as slot 1.

uint32_t broker_keys_slot(const struct broker_keys *keys, uint32_t hash) {
    if (!keys->is_sticky && !keys->has_halves) return hash % (BROKER_SLOTS - 1) + 1;
    uint32_t slot = hash % BROKER_SLOTS;
    return slot ? slot : 1;
}

static uint32_t number_in_use(const struct broker_keys *keys, uint32_t number) {
    return keys->merged ? keys->merged : number;
}

static struct broker_slot *slot_find(const struct broker_keys *keys, uint32_t number) {
    number = number_in_use(keys, number);
    struct broker_slot_item *place = broker_slot_index_from(&keys->slots, number);
    return place && place->number == number ? slot_at(place) : NULL;
}

static struct broker_slot *slot_get(struct broker_keys *keys, uint32_t number) {
    struct broker_slot *slot = slot_find(keys, number);
    if (slot) return slot;
    slot = RT_NEW(struct broker_slot);
    slot->place.number = number_in_use(keys, number);
    rt_list_init(&slot->link);
    broker_slot_index_add(&keys->slots, &slot->place);
    return slot;
}

struct broker_member *broker_keys_owner(const struct broker_keys *keys, uint32_t slot) {
    const struct broker_share *share = share_at(broker_slot_index_from(&keys->shares, slot));
    if (keys->is_sticky) return share && share->first <= slot ? share->member : NULL;
    // A ring: continues at the first point.
    if (!share) share = share_at(broker_slot_index_from(&keys->shares, 0));
    return share ? share->member : NULL;
}

bool broker_keys_is_draining(const struct broker_keys *keys, const struct broker_slot *slot) {
    return slot->sent &&
           (!slot->holder || slot->holder != broker_keys_owner(keys, slot->place.number));
}

static bool is_paused(const struct broker_slot *slot, uint64_t ordinal) {
    return slot->awaits_answers || (slot->paused_from && slot->paused_from <= ordinal);
}

// Updates a slot after a change. Puts it into the `ready` list of its owner if a waiting entry may
// be sent, and frees it if it has no unacknowledged and no waiting entries.
static void slot_settle(struct broker_keys *keys, struct broker_slot *slot) {
    if (!slot->sent) slot->holder = NULL;
    if (!slot->sent) slot->awaits_answers = false;
    rt_list_remove(&slot->link);
    if (!slot->sent && !slot->waiting.count) return slot_free(keys, slot);
    struct broker_member *owner = broker_keys_owner(keys, slot->place.number);
    if (!slot->waiting.count || !owner || (slot->sent && slot->holder != owner)) return;
    if (is_paused(slot, broker_ordinal_queue_first(&slot->waiting))) return;
    rt_list_push_back(&owner->ready, &slot->link);
    broker_keys_owed_add(keys, owner);
}

static void range_settle(struct broker_keys *keys, uint32_t first, uint32_t end) {
    struct broker_slot_item *place = broker_slot_index_from(&keys->slots, first), *next;
    for (; place && place->number < end; place = next) {
        next = broker_slot_index_next(&keys->slots, place);
        slot_settle(keys, slot_at(place));
    }
}

// Updates the slots whose owner has changed because the member joined or left: those up to each of
// its shares. The lowest share also has the slots after the highest one.
static void member_settle(struct broker_keys *keys, const struct broker_member *member) {
    for (size_t i = 0; i < member->share_count && keys->slots.count; i++) {
        uint32_t last = member->shares[i].place.number;
        const struct broker_slot_item *before = broker_slot_index_before(&keys->shares, last);
        range_settle(keys, before ? before->number + 1 : 0, last + 1);
        if (before) continue;
        const struct broker_slot_item *highest =
            broker_slot_index_before(&keys->shares, BROKER_SLOTS);
        range_settle(keys, highest ? highest->number + 1 : 0, BROKER_SLOTS);
    }
}

// MEMBERS

// The points of a member on the ring are hashes of its name, its `twin` number and the number of
// the point.
static void points_fill(struct broker_share *shares, const struct broker_member *member) {
    struct rt_buf text = {0};
    rt_buf_append(&text, member->name);
    rt_buf_append(&text, RT_BYTES("", 1));
    rt_buf_print(&text, "%llu", (unsigned long long)member->twin);
    rt_buf_append(&text, RT_BYTES("", 1));
    size_t size = text.size;
    for (unsigned i = 0; i < POINTS; i++) {
        text.size = size;
        rt_buf_print(&text, "%u", i);
        shares[i].place.number = broker_key_hash(rt_buf_bytes(&text)) % (BROKER_SLOTS - 1) + 1;
    }
    rt_buf_fini(&text);
}

// A new member gets the lower half of the largest range, and the owner of the range keeps the upper
// half. If several ranges are largest, the lowest is split. This is what Pulsar's
// HashRangeAutoSplitStickyKeyConsumerSelector does, which counts the last range up to 65536.
static void half_fill(const struct broker_keys *keys, struct broker_share *share) {
    const struct broker_slot_item *place = broker_slot_index_from(&keys->shares, 0);
    uint32_t before = 0, most = 0;
    share->place.number = BROKER_SLOTS - 1;
    for (; place; place = broker_slot_index_next(&keys->shares, place)) {
        uint32_t end = place->number == BROKER_SLOTS - 1 ? BROKER_SLOTS : place->number;
        uint32_t size = end - before;
        if (size > most) share->place.number = end - size / 2;
        if (size > most) most = size;
        before = end;
    }
}

// Extends the highest share to the last slot, after a member has left.
static void halves_mend(struct broker_keys *keys) {
    struct broker_slot_item *highest = broker_slot_index_before(&keys->shares, BROKER_SLOTS);
    if (!highest) return;
    broker_slot_index_remove(&keys->shares, highest);
    highest->number = BROKER_SLOTS - 1;
    broker_slot_index_add(&keys->shares, highest);
}

static int range_compare(const void *a, const void *b) {
    const struct broker_share *left = a, *right = b;
    return (left->first > right->first) - (left->first < right->first);
}

// Takes over sticky ranges. They must be valid, and overlap neither each other nor the ranges of
// other members.
static rt_err ranges_fill(const struct broker_keys *keys, struct broker_share *shares,
                          const struct broker_slot_range *ranges, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (ranges[i].first < 0 || ranges[i].last < ranges[i].first ||
            ranges[i].last >= BROKER_SLOTS)
            return RT_EINVAL;
        shares[i].first = (uint32_t)ranges[i].first;
        shares[i].place.number = (uint32_t)ranges[i].last;
    }
    qsort(shares, count, sizeof(*shares), range_compare);
    for (size_t i = 1; i < count; i++) {
        if (shares[i].first <= shares[i - 1].place.number) return RT_EINVAL;
    }
    return broker_keys_rival(keys, ranges, count) ? RT_EEXIST : RT_OK;
}

struct broker_member *broker_keys_rival(const struct broker_keys *keys,
                                        const struct broker_slot_range *ranges, size_t count) {
    for (size_t i = 0; i < count && keys->is_sticky; i++) {
        const struct broker_share *share =
            share_at(broker_slot_index_from(&keys->shares, (uint32_t)ranges[i].first));
        if (share && share->first <= (uint32_t)ranges[i].last) return share->member;
    }
    return NULL;
}

static uint64_t twin_of(const struct broker_keys *keys, const struct broker_member *member) {
    struct broker_slot_item *place = broker_slot_index_from(&keys->members, member->place.number);
    uint64_t twin = 0;
    for (; place && place->number == member->place.number;
         place = broker_slot_index_next(&keys->members, place)) {
        const struct broker_member *other = member_at(place);
        if (other->twin >= twin && rt_bytes_equal(other->name, member->name))
            twin = other->twin + 1;
    }
    return twin;
}

rt_err broker_keys_join(struct broker_keys *keys, struct broker_member *member,
                        struct rt_bytes name, const struct broker_slot_range *ranges,
                        size_t count) {
    rt_err err = RT_OK;
    if (!keys->is_sticky) count = keys->has_halves ? 1 : POINTS;
    if (!count) return RT_EINVAL;
    struct broker_share *shares = rt_alloc_zero(count, sizeof(*shares));
    *member = (struct broker_member){.name = name, .shares = shares, .share_count = count};
    rt_list_init(&member->ready);
    rt_list_init(&member->owed);
    member->place.number = broker_key_hash(name) % BROKER_PLACES_END;
    member->twin = twin_of(keys, member);
    if (keys->is_sticky)
        err = ranges_fill(keys, shares, ranges, count);
    else if (keys->has_halves)
        half_fill(keys, shares);
    else
        points_fill(shares, member);
    if (err) {
        rt_free(shares);
        member->shares = NULL;
        return err;
    }
    broker_slot_index_add(&keys->members, &member->place);
    for (size_t i = 0; i < count; i++) {
        shares[i].member = member;
        broker_slot_index_add(&keys->shares, &shares[i].place);
    }
    member_settle(keys, member);
    return RT_OK;
}

void broker_keys_leave(struct broker_keys *keys, struct broker_member *member) {
    for (size_t i = 0; i < member->share_count; i++)
        broker_slot_index_remove(&keys->shares, &member->shares[i].place);
    if (keys->has_halves && !keys->is_sticky) halves_mend(keys);
    member_settle(keys, member);
    member_forget(keys, member);
    assert(rt_list_is_empty(&member->ready));
}

// ENTRIES

struct broker_member *broker_keys_recipient(const struct broker_keys *keys, uint32_t slot_number,
                                            uint64_t ordinal) {
    const struct broker_slot *slot = slot_find(keys, slot_number);
    struct broker_member *owner = broker_keys_owner(keys, number_in_use(keys, slot_number));
    if (!slot || keys->is_loose) return owner;
    if ((slot->sent && slot->holder != owner) || is_paused(slot, ordinal)) return NULL;
    return slot->waiting.count && broker_ordinal_queue_first(&slot->waiting) < ordinal ? NULL
                                                                                       : owner;
}

bool broker_keys_is_next(const struct broker_keys *keys, uint32_t number, uint64_t ordinal) {
    const struct broker_slot *slot = slot_find(keys, number);
    return slot && broker_ordinal_queue_first(&slot->waiting) == ordinal;
}

void broker_keys_sent(struct broker_keys *keys, uint32_t number, uint64_t ordinal) {
    struct broker_member *owner = broker_keys_owner(keys, number_in_use(keys, number));
    struct broker_slot *slot = keys->is_loose ? slot_find(keys, number) : slot_get(keys, number);
    if (!slot) return;
    bool has_waited = broker_ordinal_queue_first(&slot->waiting) == ordinal;
    if (has_waited) {
        broker_ordinal_queue_drop_first(&slot->waiting);
        keys->waiting--;
    }
    if (!keys->is_loose) {
        assert(!slot->sent || slot->holder == owner);
        slot->holder = owner;
        slot->sent++;
    }
    if (has_waited || slot->awaits_answers) slot_settle(keys, slot);
}

void broker_keys_returned(struct broker_keys *keys, uint32_t number) {
    struct broker_slot *slot = slot_find(keys, number);
    if (keys->is_loose) return;
    assert(slot && slot->sent);
    if (slot->sent == 1 && slot->holder && broker_keys_is_draining(keys, slot))
        slot->holder->drained++;
    if (--slot->sent == 0) slot_settle(keys, slot);
}

void broker_keys_wait(struct broker_keys *keys, uint32_t number, uint64_t ordinal) {
    struct broker_slot *slot = slot_get(keys, number);
    broker_ordinal_queue_add(&slot->waiting, ordinal);
    keys->waiting++;
    if (slot->waiting.count == 1 || ordinal < slot->paused_from) slot_settle(keys, slot);
}

void broker_keys_pause(struct broker_keys *keys, uint32_t number, uint64_t from) {
    struct broker_slot *slot = slot_get(keys, number);
    assert(!keys->is_loose);
    if (slot->paused_from && slot->paused_from <= from) return;
    slot->paused_from = from;
    if (slot->waiting.count) slot_settle(keys, slot);
}

void broker_keys_resume(struct broker_keys *keys, uint32_t number, uint64_t from) {
    struct broker_slot *slot = slot_find(keys, number);
    if (!slot || slot->paused_from != from) return;
    slot->paused_from = 0;
    slot_settle(keys, slot);
}

void broker_keys_await_answers(struct broker_keys *keys, uint32_t number) {
    assert(!keys->is_loose);
    struct broker_slot *slot = slot_get(keys, number);
    slot->awaits_answers = true;
    if (slot->sent) slot_settle(keys, slot);
}

void broker_keys_skip(struct broker_keys *keys, uint64_t ordinal) {
    struct broker_slot_item *place = broker_slot_index_from(&keys->slots, 0), *next;
    for (; place && keys->waiting; place = next) {
        struct broker_slot *slot = slot_at(place);
        size_t before = slot->waiting.count;
        next = broker_slot_index_next(&keys->slots, place);
        while (slot->waiting.count && broker_ordinal_queue_first(&slot->waiting) <= ordinal)
            broker_ordinal_queue_drop_first(&slot->waiting);
        keys->waiting -= before - slot->waiting.count;
        if (slot->waiting.count < before) slot_settle(keys, slot);
    }
}

struct broker_member *broker_keys_owed_first(const struct broker_keys *keys) {
    if (rt_list_is_empty(&keys->owed)) return NULL;
    return rt_container_of(keys->owed.next, struct broker_member, owed);
}

void broker_keys_owed_add(struct broker_keys *keys, struct broker_member *member) {
    if (rt_list_is_empty(&member->owed) && !rt_list_is_empty(&member->ready))
        rt_list_push_back(&keys->owed, &member->owed);
}

void broker_keys_owed_remove(struct broker_member *member) {
    rt_list_remove(&member->owed);
}

static struct broker_slot *next_slot(const struct broker_member *member) {
    return rt_container_of(member->ready.next, struct broker_slot, link);
}

uint64_t broker_keys_next(const struct broker_member *member) {
    if (rt_list_is_empty(&member->ready)) return 0;
    uint64_t ordinal = broker_ordinal_queue_first(&next_slot(member)->waiting);
    assert(!is_paused(next_slot(member), ordinal));  // dispatch would read it again and again
    return ordinal;
}

void broker_keys_next_drop(struct broker_keys *keys, struct broker_member *member) {
    struct broker_slot *slot = next_slot(member);
    broker_ordinal_queue_drop_first(&slot->waiting);
    keys->waiting--;
    slot_settle(keys, slot);
}

// MERGING

static void slot_absorb(struct broker_slot *into, struct broker_slot *slot) {
    if (slot->sent)
        into->holder = !into->sent || into->holder == slot->holder ? slot->holder : NULL;
    into->sent += slot->sent;
    into->awaits_answers |= slot->awaits_answers;
    if (slot->paused_from && (!into->paused_from || slot->paused_from < into->paused_from))
        into->paused_from = slot->paused_from;
    for (size_t i = 0; i < slot->waiting.count; i++)
        broker_ordinal_queue_add(&into->waiting, slot->waiting.items[i]);
}

void broker_keys_merge(struct broker_keys *keys, uint32_t number) {
    assert(!keys->is_loose);
    if (keys->merged) return;
    struct broker_slot *all = RT_NEW(struct broker_slot), *slot;
    while ((slot = slot_at(broker_slot_index_from(&keys->slots, 0)))) {
        if (slot->sent && !broker_keys_is_draining(keys, slot)) number = slot->place.number;
        slot_absorb(all, slot);
        slot_free(keys, slot);
    }
    keys->merged = all->place.number = number;
    rt_list_init(&all->link);
    broker_slot_index_add(&keys->slots, &all->place);
    slot_settle(keys, all);
}

bool broker_keys_separate(struct broker_keys *keys) {
    if (keys->merged && !keys->slots.count) keys->merged = 0;
    return !keys->merged;
}

// MURMUR

enum { MURMUR_1 = 0xcc9e2d51, MURMUR_2 = 0x1b873593 };

static uint32_t rotate(uint32_t value, unsigned bits) {
    return value << bits | value >> (32 - bits);
}

static uint32_t murmur_word(uint32_t word) {
    return rotate(word * (uint32_t)MURMUR_1, 15) * (uint32_t)MURMUR_2;
}

uint32_t broker_key_hash(struct rt_bytes key) {
    uint32_t hash = 0, rest = 0;
    size_t whole = key.size / 4 * 4;
    for (size_t i = 0; i < whole; i += 4) {
        const uint8_t *at = key.data + i;
        uint32_t word =
            at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
        hash = rotate(hash ^ murmur_word(word), 13) * 5 + 0xe6546b64;
    }
    for (size_t i = key.size; i > whole; i--) rest = rest << 8 | key.data[i - 1];
    hash ^= murmur_word(rest) ^ (uint32_t)key.size;
    hash = (hash ^ hash >> 16) * 0x85ebca6b;
    hash = (hash ^ hash >> 13) * 0xc2b2ae35;
    return (hash ^ hash >> 16) & INT32_MAX;
}
