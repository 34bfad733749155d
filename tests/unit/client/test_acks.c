#include <criterion/criterion.h>

#include "client/acks.h"

struct fixture {
    struct client_acks acks;
    struct rt_arena arena;
    const struct proto_pulsar_id *ids;
    size_t count;
};

static struct client_id member(int64_t entry, int32_t index, int32_t size) {
    return (struct client_id){
        .ledger = 3, .entry = entry, .batch_index = index, .batch_size = size};
}

static void add(struct fixture *f, int64_t entry, int32_t index, int32_t size) {
    struct client_id id = member(entry, index, size);
    client_acks_add(&f->acks, &id);
}

static void add_up_to(struct fixture *f, int64_t entry, int32_t index, int32_t size) {
    struct client_id id = member(entry, index, size);
    client_acks_add_up_to(&f->acks, &id);
}

static void take(struct fixture *f) {
    rt_arena_clear(&f->arena);
    f->count = client_acks_take(&f->acks, &f->arena, &f->ids);
}

static void fini(struct fixture *f) {
    client_acks_clear(&f->acks);
    cr_assert_eq(f->acks.entries, NULL);
    rt_arena_fini(&f->arena);
}

Test(client_acks, a_batch_is_acknowledged_when_all_its_messages_are) {
    struct fixture f = {.count = 0};
    client_acks_init(&f.acks, false);
    add(&f, 7, 1, 3);
    add(&f, 7, 0, 3);
    add(&f, 7, 0, 3);
    add(&f, 8, -1, 0);
    take(&f);
    cr_assert_eq(f.count, 1);
    cr_assert_eq(f.ids[0].entry_id, 8);
    add(&f, 7, 2, 3);
    take(&f);
    cr_assert_eq(f.count, 1);
    cr_assert_eq(f.ids[0].entry_id, 7);
    cr_assert_eq(f.ids[0].ack_set_count, 0);
    take(&f);
    cr_assert_eq(f.count, 0);
    fini(&f);
}

Test(client_acks, a_partial_ack_of_a_batch_lists_its_unacknowledged_messages) {
    struct fixture f = {.count = 0};
    client_acks_init(&f.acks, true);
    add(&f, 7, 64, 70);
    add(&f, 7, 1, 70);
    take(&f);
    cr_assert_eq(f.count, 1);
    cr_assert_eq(f.ids[0].ack_set_count, 2);
    cr_assert_eq((uint64_t)f.ids[0].ack_set[0], ~UINT64_C(2));
    cr_assert_eq((uint64_t)f.ids[0].ack_set[1], 0x3e);
    take(&f);
    cr_assert_eq(f.count, 0);
    for (int32_t i = 0; i < 70; i++) add(&f, 7, i, 70);
    take(&f);
    cr_assert_eq(f.count, 1);
    cr_assert_eq(f.ids[0].ack_set_count, 0);
    fini(&f);
}

// Other consumers acknowledge the rest of each batch.
Test(client_acks, the_oldest_unfinished_batch_is_forgotten_once_the_broker_knows_of_it) {
    enum { MANY = 70000 };
    for (unsigned within_batches = 0; within_batches < 2; within_batches++) {
        struct fixture f = {.count = 0};
        const struct client_id oldest = member(0, 0, 2), newest = member(MANY, 0, 2);
        client_acks_init(&f.acks, within_batches);
        for (int64_t entry = 0; entry < MANY; entry++) add(&f, entry, 0, 2);
        take(&f);
        cr_assert_eq(f.count, within_batches ? MANY : 0);
        add(&f, MANY, 0, 2);
        cr_assert_eq(client_acks_has(&f.acks, &oldest), !within_batches);
        cr_assert(client_acks_has(&f.acks, &newest));
        fini(&f);
    }
}

Test(client_acks, without_batch_index_acks_a_cumulative_ack_stops_before_a_partial_batch) {
    struct fixture f = {.count = 0};
    struct proto_pulsar_id id;
    client_acks_init(&f.acks, false);
    cr_assert(!client_acks_take_up_to(&f.acks, &f.arena, &id));
    add(&f, 5, 0, 2);
    add_up_to(&f, 7, 1, 3);
    add_up_to(&f, 6, -1, 0);  // lower than the last position
    cr_assert(client_acks_take_up_to(&f.acks, &f.arena, &id));
    cr_assert_eq(id.entry_id, 6);
    add_up_to(&f, 7, 2, 3);
    cr_assert(client_acks_take_up_to(&f.acks, &f.arena, &id));
    cr_assert_eq(id.entry_id, 7);
    cr_assert(!client_acks_take_up_to(&f.acks, &f.arena, &id));
    cr_assert_eq(f.acks.entries, NULL, "acks below the cumulative position are dropped");
    fini(&f);
}

Test(client_acks, with_batch_index_acks_a_cumulative_ack_covers_part_of_a_batch) {
    struct fixture f = {.count = 0};
    struct proto_pulsar_id id;
    client_acks_init(&f.acks, true);
    add_up_to(&f, 7, 1, 4);
    cr_assert(client_acks_take_up_to(&f.acks, &f.arena, &id));
    cr_assert_eq(id.entry_id, 7);
    cr_assert_eq(id.ack_set_count, 1);
    cr_assert_eq(id.ack_set[0], 0xc);
    fini(&f);
}
