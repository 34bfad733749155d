#include <criterion/criterion.h>

#include "broker/features/queues/retries/retry_record.h"

static const struct retry_state states[] = {
    {{7, 3}, {.due_ms = 1000, .failures = 1, .cause = RETRY_TIMED_OUT}},
    {{7, 1}, {.failures = 300, .cause = RETRY_CRASHED, .is_suspect = true, .is_dead = true}}};
static const uint8_t golden[] = {1, 14, 6, 0xd0, 15, 1, 1, 0, 3, 0xcf, 15, 0xac, 2, 15};
enum { FIRST_END = 7 };

// Returns the error that ends the record, and the number of its states.
static rt_err states_compare(struct rt_bytes record, size_t *count) {
    struct retry_record_reader reader;
    struct retry_state state;
    rt_err err = retry_record_open(&reader, record);
    for (*count = 0; !err && !(err = retry_record_next(&reader, &state)); ++*count) {
        const struct retry_state *own = &states[*count];
        cr_assert(state.position.ledger == own->position.ledger &&
                  state.position.entry == own->position.entry);
        cr_assert_arr_eq(&state.item, &own->item, sizeof(state.item));
    }
    return err;
}

Test(retry_record, has_its_golden_bytes) {
    struct retry_record_writer writer;
    size_t count = 0;
    retry_record_begin(&writer);
    retry_record_add(&writer, &states[0]);
    retry_record_add(&writer, &states[1]);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&writer.bytes), RT_BYTES(golden, sizeof(golden))));
    cr_assert_eq(states_compare(rt_buf_bytes(&writer.bytes), &count), RT_ENOTFOUND);
    cr_assert_eq(count, 2);
    rt_buf_fini(&writer.bytes);
}

Test(retry_record, a_state_that_is_cut_off_is_damage) {
    for (size_t size = 1, count = 0; size < sizeof(golden); size++) {
        bool is_whole = size == 1 || size == FIRST_END;
        cr_assert_eq(states_compare(RT_BYTES(golden, size), &count),
                     is_whole ? RT_ENOTFOUND : RT_ECORRUPT);
        cr_assert_eq(count, size >= FIRST_END);
    }
}

Test(retry_record, another_version_and_a_negative_position_are_refused) {
    size_t count = 0;
    cr_assert_eq(states_compare(RT_BYTES("\2", 1), &count), RT_EUNSUPPORTED);
    cr_assert_eq(states_compare(RT_BYTES("\1\1\0\0\1\0", 6), &count), RT_ECORRUPT);
}
