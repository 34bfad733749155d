// The cases of the table in conformance_kv.c.
#ifndef GEMINGA_TESTS_LIB_CONFORMANCE_KV_CASES_H
#define GEMINGA_TESTS_LIB_CONFORMANCE_KV_CASES_H

#include "tests/lib/conformance_kv.h"

// conformance_kv_data.c, conformance_kv_iter.c and conformance_kv_store.c
#define KV_CHECKS(X)                                         \
    X(a_batch_applies_to_all_columns)                        \
    X(the_last_change_of_a_key_in_a_batch_wins)              \
    X(a_cleared_batch_is_empty)                              \
    X(an_empty_batch_is_written)                             \
    X(keys_and_values_of_any_size_can_be_read_back)          \
    X(a_read_value_replaces_the_content_of_the_buffer)       \
    X(deleting_a_range_keeps_the_key_at_its_end)             \
    X(deleting_an_empty_range_deletes_nothing)               \
    X(rt_kv_try_get_returns_the_value_or_asks_to_retry)      \
    X(random_changes_match_a_model)                          \
    X(keys_are_ordered_as_unsigned_bytes)                    \
    X(iterators_over_an_empty_column_have_no_position)       \
    X(seeks_find_the_next_or_previous_key)                   \
    X(iterators_move_forwards_and_backwards)                 \
    X(iterators_continue_across_key_prefixes)                \
    X(iterators_do_not_see_later_writes)                     \
    X(snapshots_do_not_see_later_writes)                     \
    X(all_writes_survive_closing_the_store)                  \
    X(unlogged_writes_survive_closing_after_a_flush)         \
    X(columns_may_be_added)                                  \
    X(columns_that_a_program_does_not_open_are_kept)         \
    X(errors_of_opening_a_store_name_its_path)               \
    X(an_open_store_cannot_be_opened_again)                  \
    X(a_checkpoint_is_a_store_with_the_content_of_that_time) \
    X(a_checkpoint_needs_a_new_directory)                    \
    X(statistics_count_keys_and_bytes)

// conformance_kv_async.c
#define KV_STARTS(X)                                          \
    X(asynchronous_writes_are_applied_and_completed_in_order) \
    X(asynchronous_reads_complete)                            \
    X(a_completion_may_start_another_write)

#define KV_CASE_CHECK(case_name) {.name = #case_name, .check = case_name},
#define KV_CASE_START(case_name) {.name = #case_name, .start = case_name},
#define KV_CASE_DECLARE(case_name) void case_name(struct kv_run *run);
KV_CHECKS(KV_CASE_DECLARE)
KV_STARTS(KV_CASE_DECLARE)

#endif
