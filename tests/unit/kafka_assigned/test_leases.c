// The table of leases against a model with one item for each offset.
#include <criterion/criterion.h>

#include "broker/service/leases/table.h"
#include "runtime/loop.h"
#include "runtime/mem.h"
#include "runtime/random.h"

enum {
    ENTRIES = 12,
    ENTRY_SIZE = 5,
    OFFSETS = ENTRIES * ENTRY_SIZE,
    DELIVERIES = 3,
    LEASES = 17,
    DURATION_MS = 40
};

static struct lease_table table;
static struct lease_message model[OFFSETS];
static struct rt_random dice;
static uint64_t now_ns;

static void model_release(struct lease_message *message) {
    message->state = ++message->failures == DELIVERIES ? LEASE_SPENT : LEASE_FREE;
}

// Every third message is dropped instead.
static bool parks(void *context, const struct lease_entry *entry, uint32_t index) {
    const int64_t offset = entry->offset + index;
    (void)context;
    cr_assert_eq(model[offset].state, LEASE_SPENT);
    model[offset].state = offset % 3 ? LEASE_PARKING : LEASE_FINISHED;
    return offset % 3;
}

static void park(void) {
    const int64_t offset = (int64_t)rt_random_below(&dice, OFFSETS);
    lease_table_park_exhausted(&table, parks, NULL);
    lease_table_finish_parked(&table, offset);
    if (model[offset].state == LEASE_PARKING) model[offset].state = LEASE_FINISHED;
}

static void take(uint64_t holder) {
    int64_t wanted = (int64_t)rt_random_between(&dice, 1, 12), count = 0;
    struct broker_lease_appetite appetite = {wanted, 2, .is_exact = rt_random_below(&dice, 2)};
    struct rt_buf runs = {0}, batches = {0};
    bool offers = lease_table_may_lease(&table), has_last = false;
    lease_table_take(&table, &(struct lease_taking){holder, now_ns, &appetite, &runs, &batches});
    const struct broker_lease_run *items = (const void *)runs.data;
    for (size_t i = 0; i < runs.size / sizeof(*items); i++) {
        has_last |= items[i].deliveries == DELIVERIES;
        for (int64_t at = items[i].first; at <= items[i].last; at++, count++) {
            cr_assert(model[at].state == LEASE_FREE &&
                      items[i].deliveries == model[at].failures + 1);
            model[at] = (struct lease_message){holder, now_ns + DURATION_MS * RT_NS_PER_MS,
                                               model[at].failures, LEASE_LEASED};
        }
    }
    cr_assert(offers == (count > 0) && (!has_last || count == 1));
    cr_assert(count <= wanted + (appetite.is_exact ? 0 : ENTRY_SIZE - 1) && appetite.bytes >= 0);
    rt_buf_fini(&runs);
    rt_buf_fini(&batches);
}

static void settle(uint64_t holder) {
    int64_t first = (int64_t)rt_random_below(&dice, OFFSETS),
            last = first + (int64_t)rt_random_below(&dice, 3);
    const struct broker_lease_settlement item = {
        first, last, (enum broker_lease_verdict)rt_random_below(&dice, 3)};
    bool is_held = true;
    for (int64_t at = first; at <= last; at++)
        is_held &= at < OFFSETS && model[at].state == LEASE_LEASED && model[at].holder == holder;
    cr_assert_eq(lease_table_settle(&table, holder, &item, 1, now_ns), is_held);
    for (int64_t at = first; is_held && at <= last; at++) {
        if (item.verdict == BROKER_LEASE_FINISH) model[at].state = LEASE_FINISHED;
        if (item.verdict == BROKER_LEASE_RELEASE) model_release(&model[at]);
        model[at].end_ns = now_ns + DURATION_MS * RT_NS_PER_MS;
    }
}

static void release(uint64_t holder) {
    if (holder || table.first_end_ns <= now_ns) lease_table_release(&table, holder, now_ns);
    for (struct lease_message *message = model; message < model + OFFSETS; message++) {
        if (message->state == LEASE_LEASED &&
            (message->holder == holder || message->end_ns <= now_ns))
            model_release(message);
    }
}

static void compare(void) {
    uint64_t counts[LEASE_STATES] = {0};
    for (unsigned at = 0; at < OFFSETS; at++) counts[model[at].state]++;
    cr_assert(counts[LEASE_FREE] == table.counts[LEASE_FREE] &&
              counts[LEASE_LEASED] == table.counts[LEASE_LEASED]);
    cr_assert_leq(counts[LEASE_LEASED], LEASES);
    for (struct rt_list *node; (node = rt_list_pop_front(&table.changed));) {
        struct lease_entry *entry = rt_container_of(node, struct lease_entry, changed_link);
        for (unsigned i = 0; i < ENTRY_SIZE; i++)
            cr_assert_eq(entry->messages[i].state, model[entry->offset + i].state);
        if (entry->counts[LEASE_FINISHED] == ENTRY_SIZE) lease_table_remove(&table, entry);
    }
}

// The entries come out of order, and twice.
static void table_fill(void) {
    lease_table_init(&table);
    memset(model, 0, sizeof(model));
    table.terms = (struct broker_lease_terms){DURATION_MS, DELIVERIES, .leases_max = LEASES};
    for (unsigned i = 0; i < 2 * ENTRIES; i++) {
        struct lease_entry *entry =
            lease_entry_new(ENTRY_SIZE, rt_slice_static(RT_BYTES_LITERAL("b")));
        entry->offset = i * 7 % ENTRIES * ENTRY_SIZE;
        entry->ordinal = 1 + i * 7 % ENTRIES;
        lease_table_add(&table, entry);
    }
}

Test(leases, each_message_has_one_holder_and_is_finished_in_the_end) {
    for (unsigned seed = 0; seed < 300; seed++) {
        rt_random_seed(&dice, seed);
        table_fill();
        for (unsigned step = 0; table.entry_count; step++) {
            uint64_t holder = rt_random_between(&dice, 1, 3);
            cr_assert_lt(step, 10000, "seed %u", seed);
            now_ns += RT_NS_PER_MS;
            release(rt_random_below(&dice, 50) ? 0 : holder);
            if (!rt_random_below(&dice, 4)) take(holder);
            settle(holder);
            park();
            compare();
        }
        lease_table_fini(&table);
    }
}

// DURABLE LEASES. The holder is the step. Every seventh message is unwanted.

static struct rt_buf singles[ENTRIES];

static enum lease_passage passes(void *context, struct rt_bytes single) {
    (void)context;
    if (!rt_random_below(&dice, 20)) return LEASE_IS_UNDECIDED;
    if (single.data[0] % 7) return LEASE_PASSES;
    model[single.data[0]].state = LEASE_FINISHED;
    return LEASE_IS_UNWANTED;
}

static void singles_fill(bool is_ordered) {
    lease_table_init(&table);
    memset(model, 0, sizeof(model));
    table.terms = (struct broker_lease_terms){DURATION_MS, DELIVERIES, LEASES, .is_durable = true,
                                              .is_ordered = is_ordered};
    for (unsigned i = 0; i < ENTRIES; i++) {
        struct rt_writer w = rt_writer_into(&singles[i]);
        for (unsigned at = 0; at < ENTRY_SIZE; at++)
            rt_write_u8(&w, (uint8_t)(i * ENTRY_SIZE + at));
        for (unsigned end = 1; end <= ENTRY_SIZE; end++) rt_write_be32(&w, end);
        rt_write_be32(&w, ENTRY_SIZE);
        struct lease_entry *entry =
            lease_entry_new(ENTRY_SIZE, rt_slice_static(rt_buf_bytes(&singles[i])));
        entry->offset = (int64_t)i * ENTRY_SIZE;
        entry->ordinal = 1 + i;
        lease_table_add(&table, entry);
    }
}

static void singles_take(uint64_t holder) {
    struct broker_lease_appetite appetite = {.messages = 4, .bytes = 100};
    struct rt_buf runs = {0}, batches = {0};
    const bool is_blocked = table.terms.is_ordered && table.counts[LEASE_LEASED];
    lease_table_take_singles(
        &table, &(struct lease_taking){holder, now_ns, &appetite, &runs, &batches}, passes, NULL);
    const struct broker_lease_run *items = (const void *)runs.data;
    const struct rt_slice *slices = (const void *)batches.data;
    cr_assert(!is_blocked || !runs.size);
    for (size_t i = 0; i < runs.size / sizeof(*items); i++) {
        struct lease_message *message = &model[items[i].first];
        const bool is_spent = items[i].deliveries > DELIVERIES;
        cr_assert(slices[i].size == 1 && slices[i].data[0] == items[i].first);
        cr_assert(message->state == LEASE_FREE && items[i].deliveries == message->failures + 1);
        cr_assert_eq(is_spent, items->deliveries > DELIVERIES);
        for (const struct lease_message *earlier = model; earlier < message; earlier++)
            cr_assert_neq(earlier->state, LEASE_FREE);
        *message = (struct lease_message){holder, now_ns + DURATION_MS * RT_NS_PER_MS,
                                          message->failures, LEASE_LEASED};
        if (!is_spent) continue;
        message->state = LEASE_FINISHED;
        cr_assert(
            !lease_table_settle_single(&table, &(struct lease_claim){items[i].first, holder, 0}));
    }
    rt_buf_fini(&runs);
    rt_buf_fini(&batches);
}

static void single_settle(void) {
    const int64_t offset = (int64_t)rt_random_below(&dice, OFFSETS);
    struct lease_message *message = &model[offset];
    const bool is_late = rt_random_below(&dice, 2);
    const struct lease_claim claim = {offset, message->holder - is_late,
                                      rt_random_below(&dice, 2) * (now_ns + 9 * RT_NS_PER_MS)};
    if (!message->holder || message->state == LEASE_FINISHED) return;
    cr_assert_eq(lease_table_settle_single(&table, &claim), is_late ? RT_EACCESS : RT_OK);
    if (is_late) return;
    message->failures -= message->state == LEASE_FREE;
    message->state = claim.end_ns ? LEASE_LEASED : LEASE_FINISHED;
    message->end_ns = claim.end_ns;
}

Test(leases, only_its_latest_holder_or_a_filter_finishes_a_durable_lease) {
    for (unsigned seed = 0; seed < 100; seed++) {
        rt_random_seed(&dice, seed);
        singles_fill(seed % 2);
        for (unsigned step = 1; table.entry_count; step++) {
            cr_assert_lt(step, 100000, "seed %u", seed);
            now_ns += RT_NS_PER_MS;
            if (table.first_end_ns <= now_ns) lease_table_release(&table, 0, now_ns);
            for (struct lease_message *message = model; message < model + OFFSETS; message++) {
                if (message->state != LEASE_LEASED || message->end_ns > now_ns) continue;
                message->state = LEASE_FREE;
                message->failures++;
            }
            if (!rt_random_below(&dice, 4)) singles_take(step);
            single_settle();
            compare();
        }
        lease_table_fini(&table);
        for (unsigned i = 0; i < ENTRIES; i++) rt_buf_fini(&singles[i]);
    }
}
