// The labels of priorities, in memory and in records.
#include <criterion/criterion.h>

#include "broker/features/queues/priorities/level_record.h"
#include "broker/topic/entry.h"
#include "tests/lib/batches.h"

#define TEXT(text) RT_BYTES_LITERAL(text)

enum { LAST = 5 * PRIORITY_BLOCK_ENTRIES + 100 };

static struct priority_levels levels;
static struct broker_ledger_list spans;

static void release(void) {
    priority_levels_clear(&levels);
    broker_ledger_list_fini(&spans);
}

TestSuite(priority_levels, .fini = release);

// The second block has one label, and the third one none.
static unsigned narrow_label_at(uint64_t ordinal) {
    uint64_t block = ordinal / PRIORITY_BLOCK_ENTRIES;
    if (block == 2 || ordinal % 1000 == 999) return block == 1 ? 3 : PRIORITY_UNKNOWN;
    return block == 1 ? 3 : (uint8_t)(ordinal * ordinal / 7 % 5);
}

// On a wide scale, two pairs of labels have the same low byte.
static unsigned label_at(uint64_t ordinal) {
    static const unsigned wide[] = {0, 256, 2, 257, 258};
    unsigned label = narrow_label_at(ordinal);
    return levels.is_wide && label != PRIORITY_UNKNOWN ? wide[label] : label;
}

static void fill(void) {
    for (uint64_t ordinal = LAST; ordinal; ordinal--) {
        if (label_at(ordinal) != PRIORITY_UNKNOWN)
            priority_levels_set(&levels, ordinal, ordinal, label_at(ordinal));
    }
}

static void searches_and_counts_check(void) {
    struct broker_acks acks;
    uint64_t counts[PRIORITY_WIDE_LABELS];
    fill();
    cr_expect(!levels.blocks[1]->labels && !levels.blocks[2]);
    broker_acks_init(&acks, 70);
    for (uint64_t ordinal = 100; ordinal <= LAST; ordinal += 3)
        (void)broker_acks_add(&acks, ordinal);
    (void)broker_acks_add_range(&acks, 12000, 17000);
    priority_levels_count(&levels, &acks, LAST, counts);
    for (unsigned label = 0; label != priority_levels_width(&levels); label++) {
        uint64_t from = 1, count = 0;
        for (uint64_t ordinal = 1; ordinal <= LAST; ordinal++) {
            if (label_at(ordinal) != label || broker_acks_has(&acks, ordinal)) continue;
            cr_assert_eq(priority_levels_next(&levels, &acks, label, from, LAST), ordinal);
            from = ordinal + 1;
            count++;
        }
        cr_expect_eq(priority_levels_next(&levels, &acks, label, from, LAST), 0);
        cr_expect_eq(counts[label], count, "label %u", label);
    }
    broker_acks_fini(&acks);
}

Test(priority_levels, searches_and_counts_leave_out_acknowledged_entries) {
    searches_and_counts_check();
}

Test(priority_levels, searches_and_counts_keep_the_labels_of_a_wide_scale_apart) {
    levels.is_wide = true;
    searches_and_counts_check();
}

Test(priority_levels, only_whole_blocks_are_forgotten) {
    fill();
    priority_levels_forget(&levels, 2 * PRIORITY_BLOCK_ENTRIES - 2);
    cr_expect_eq(priority_levels_get(&levels, 5), PRIORITY_UNKNOWN);
    cr_expect_eq(priority_levels_get(&levels, 2 * PRIORITY_BLOCK_ENTRIES - 1), 3);
    priority_levels_set(&levels, 5, 5, 1);
    cr_expect_eq(priority_levels_get(&levels, 5), 1);
    cr_expect_eq(priority_levels_get(&levels, LAST), label_at(LAST));
}

Test(priority_levels, a_record_is_read_after_the_ordinals_have_changed) {
    enum { TRIMMED = 4500 };
    struct rt_buf record = {0};
    broker_ledger_list_append(&spans, 7, TRIMMED);
    broker_ledger_list_append(&spans, 9, LAST - TRIMMED);
    fill();
    cr_assert(priority_record_encode(&levels, &spans, &record));
    release();
    spans = (struct broker_ledger_list){0};
    broker_ledger_list_append(&spans, 9, LAST - TRIMMED);
    cr_expect_eq(priority_record_apply(&levels, &spans, 0, rt_buf_bytes(&record)), LAST - TRIMMED);
    for (uint64_t ordinal = 1; ordinal <= LAST - TRIMMED; ordinal++)
        cr_assert_eq(priority_levels_get(&levels, ordinal), label_at(ordinal + TRIMMED));
    cr_expect(!priority_record_encode(&levels, &spans, &record));
    rt_buf_fini(&record);
}

static void record_check(bool is_wide, unsigned first, struct rt_bytes golden) {
    const unsigned labels[] = {first, 32, 32, 32, PRIORITY_UNKNOWN, PRIORITY_MARKER};
    const size_t count = sizeof(labels) / sizeof(labels[0]);
    struct rt_buf record = {0};
    levels.is_wide = is_wide;
    broker_ledger_list_append(&spans, 7, count);
    for (uint64_t i = 0; i < count; i++) {
        if (labels[i] != PRIORITY_UNKNOWN) priority_levels_set(&levels, i + 1, i + 1, labels[i]);
    }
    cr_assert(priority_record_encode(&levels, &spans, &record));
    cr_expect(rt_bytes_equal(rt_buf_bytes(&record), golden));
    for (size_t size = 0; size <= golden.size; size++) {
        bool is_whole = size == golden.size;
        priority_levels_clear(&levels);
        levels.is_wide = is_wide;
        cr_expect_eq(priority_record_apply(&levels, &spans, 0, RT_BYTES(golden.data, size)),
                     is_whole ? count : 0);
        for (uint64_t i = 0; i < count; i++) {
            unsigned label = priority_levels_get(&levels, i + 1);
            cr_expect(label == labels[i] || (!is_whole && label == PRIORITY_UNKNOWN));
        }
    }
    priority_levels_clear(&levels);
    levels.is_wide = !is_wide;
    cr_expect_eq(priority_record_apply(&levels, &spans, 0, golden), 0);
    cr_expect_eq(priority_levels_get(&levels, 1), PRIORITY_UNKNOWN);
    rt_buf_fini(&record);
}

Test(priority_levels,
     a_record_has_these_bytes_and_no_truncation_or_other_scale_gives_a_wrong_label) {
    record_check(false, 9, TEXT("\x01\x07\x00\x06\x09\xa0\x03\x22\x21"));
}

Test(priority_levels, a_record_of_a_wide_scale_has_these_bytes) {
    record_check(true, 258, TEXT("\x02\x07\x00\x06\x84\x04\x41\x03\x44\x42"));
}

Test(priority_levels, a_batch_has_the_highest_priority_of_its_messages) {
    const struct proto_pulsar_property named[] = {{TEXT("JMSPriority"), TEXT("7")},
                                                  {TEXT("queue.priority"), TEXT("-1")},
                                                  {TEXT("queue.priority"), TEXT("2")}};
    struct rt_buf plain = {0};
    struct broker_entry_facts facts;
    uint64_t wrong = 0;
    for (size_t i = 0; i < 3; i++)
        test_batch_add(
            &plain,
            (struct proto_pulsar_single_metadata){.properties = &named[i], .properties_count = 1},
            TEXT("v"));
    struct rt_buf entry =
        test_entry_make((struct proto_pulsar_metadata){0}, 3, rt_buf_bytes(&plain));
    cr_assert_eq(broker_entry_facts(rt_buf_bytes(&entry), &facts), RT_OK);
    cr_expect_eq(priority_label_of(&facts, (struct priority_scale){9, 4}, &wrong), 7);
    cr_expect_eq(wrong, 1);
    cr_expect_eq(priority_label_of(&facts, (struct priority_scale){9, 8}, &wrong),
                 PRIORITY_UNNAMED);
    rt_buf_fini(&plain);
    rt_buf_fini(&entry);
}
