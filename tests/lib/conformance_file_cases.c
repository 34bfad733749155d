#include "tests/lib/conformance_file.h"
#include "tests/lib/conformance_file_checks.h"

// Short forms for the table: an operation and its expected result.
#define WRITE_SYNC(at, bytes) {.kind = FILE_WRITE, .text = (bytes), .offset = (at), .sync = true}
#define WRITE(at, bytes) \
    { .kind = FILE_WRITE, .text = (bytes), .offset = (at) }
#define READ(at, bytes) \
    { .kind = FILE_READ, .text = (bytes), .offset = (at) }
#define READ_UP_TO(at, count, bytes) \
    { .kind = FILE_READ, .text = (bytes), .offset = (at), .size = (count) }
#define SYNC \
    { .kind = FILE_SYNC }
#define TRUNCATE(to) \
    { .kind = FILE_TRUNCATE, .size = (to) }
#define ALLOCATE(to) \
    { .kind = FILE_ALLOCATE, .size = (to) }
#define SIZE(of) \
    { .kind = FILE_SIZE, .size = (of) }
#define WAIT \
    { .kind = FILE_WAIT }
#define CLOSE \
    { .kind = FILE_CLOSE }
#define REOPEN                                                        \
    {.kind = FILE_WAIT}, {.kind = FILE_CLOSE}, {.kind = FILE_WAIT}, { \
        .kind = FILE_OPEN                                             \
    }
#define WRITE_FAILS(at) {.kind = FILE_WRITE, .text = "lost", .offset = (at), .fails = true}
#define REFUSED(what) \
    { .kind = (what), .text = "lost", .err = RT_EFAILED }

#define READ_LONG \
    { .kind = FILE_READ, .text = "x", .times = 4 << 20 }
#define FAR_AWAY (UINT64_C(1) << 63)

const struct file_case file_cases[] = {
    {.name = "writes_are_executed_in_the_order_in_which_they_were_started",
     .steps = {WRITE(0, "one-"), WRITE(3, "two-"), WRITE(6, "three"), WAIT, READ(0, "onetwothree"),
               SIZE(11)}},
    {.name = "synced_and_unsynced_writes_keep_their_order",
     .steps = {WRITE(0, "a-"), WRITE_SYNC(1, "b-"), WRITE(2, "c-"), WRITE_SYNC(3, "d-"), SYNC,
               WRITE(4, "e"), WAIT, READ(0, "abcde"), SYNC, WAIT, WRITE_SYNC(5, "f"), WAIT,
               READ(0, "abcdef")}},
    {.name = "truncating_keeps_its_place_among_writes",
     .steps = {WRITE(0, "abcdef"), TRUNCATE(2), WRITE(2, "x"), WAIT, READ(0, "abx"), SIZE(3), WAIT,
               TRUNCATE(0), WRITE(0, "y"), WAIT, READ_UP_TO(0, 10, "y")}},
    {.name = "truncating_to_a_larger_size_adds_zeroes",
     .steps = {WRITE(0, "ab"), TRUNCATE(5), WRITE(5, "c"), WAIT, READ(0, "ab000c"), SIZE(6)}},
    {.name = "truncated_bytes_are_zero_after_the_file_grows_again",
     .steps = {WRITE(0, "secret"), TRUNCATE(1), TRUNCATE(6), WAIT, READ(0, "s00000")}},
    {.name = "allocating_keeps_its_place_among_writes",
     .steps = {WRITE(0, "ab"),
               ALLOCATE(10000),
               WRITE(2, "cd"),
               WAIT,
               SIZE(10000),
               READ(0, "abcd00"),
               {.kind = FILE_READ, .text = "0", .times = 9996, .offset = 4}}},
    {.name = "allocate_never_shrinks_or_clears",
     .steps = {WRITE(0, "abcdef"), ALLOCATE(3), WAIT, SIZE(6), READ(0, "abcdef"), ALLOCATE(6),
               ALLOCATE(0), WAIT, SIZE(6), READ(0, "abcdef")}},
    {.name = "a_file_can_be_allocated_repeatedly",
     .steps = {ALLOCATE(5000),
               ALLOCATE(3 << 20),
               WAIT,
               SIZE(3 << 20),
               {.kind = FILE_READ, .text = "0", .times = 3 << 20}}},
    {.name = "a_write_replaces_bytes_or_leaves_zeroes_before_it",
     .steps = {WRITE(0, "abc"), WRITE(1, "X"), WRITE(10, "far"), WAIT, SIZE(13),
               READ(0, "aXc0000000far"), WAIT, WRITE(3, "d"), WAIT, READ(0, "aXcd")}},
    {.name = "reads_stop_at_the_end_of_the_file",
     .steps = {WRITE(0, "abc"), WAIT, READ_UP_TO(0, 100, "abc"), READ_UP_TO(2, 100, "c"),
               READ_UP_TO(3, 100, ""), READ_UP_TO(1000, 1, ""), READ_UP_TO(FAR_AWAY, 8, ""),
               READ_UP_TO(UINT64_MAX, 8, ""), READ_UP_TO(0, 0, "")}},
    {.name = "empty_writes_complete_in_order",
     .steps = {WRITE(0, ""), WRITE(0, "a"), WRITE_SYNC(1, ""), WRITE(5, ""), WRITE(1, "b"), WAIT,
               READ_UP_TO(0, 10, "ab"), SIZE(2)}},
    {.name = "a_write_may_consist_of_several_buffers",
     .steps = {{.kind = FILE_WRITE, .text = "abcdefgh", .times = 100, .parts = RT_FILE_PARTS_MAX},
               {.kind = FILE_WRITE, .text = "xyz", .parts = 3, .offset = 800, .sync = true},
               {.kind = FILE_WRITE, .text = "q", .parts = 5, .offset = 800},
               WAIT,
               {.kind = FILE_READ, .text = "abcdefgh", .times = 100},
               READ(800, "qyz")}},
    {.name = "large_writes_are_written_completely",
     .steps = {{.kind = FILE_WRITE, .text = "0123456789abcdef", .times = 1 << 17, .parts = 7},
               {.kind = FILE_WRITE, .text = "!", .times = 3 << 20, .offset = 2 << 20, .sync = true},
               WAIT,
               SIZE(5 << 20),
               {.kind = FILE_READ, .text = "!", .times = 3 << 20, .offset = 2 << 20}}},
    {.name = "direct_files_accept_whole_blocks",
     .flags = RT_FILE_DIRECT,
     .steps = {{.kind = FILE_WRITE, .text = "a", .times = 8192, .parts = 2},
               {.kind = FILE_WRITE, .text = "b", .times = 4096, .offset = 8192, .sync = true},
               WAIT,
               {.kind = FILE_READ, .text = "b", .times = 4096, .offset = 8192, .size = 16384},
               {.kind = FILE_READ, .text = "a", .times = 8192},
               WAIT,
               ALLOCATE(1 << 20),
               WAIT,
               SIZE(1 << 20),
               {.kind = FILE_WRITE, .text = "c", .times = 65536, .offset = 12288, .sync = true},
               WAIT,
               {.kind = FILE_READ, .text = "c", .times = 65536, .offset = 12288}}},
    {.name = "direct_files_of_any_size_are_read_to_the_end",
     .flags = RT_FILE_DIRECT,
     .steps = {{.kind = FILE_WRITE, .text = "a", .times = 8192},
               TRUNCATE(5000),
               WAIT,
               {.kind = FILE_READ, .text = "a", .times = 5000, .size = 16384},
               {.kind = FILE_READ, .text = "a", .times = 904, .offset = 4096, .size = 8192},
               WAIT,
               ALLOCATE(12288),
               WAIT,
               SIZE(12288),
               {.kind = FILE_READ, .text = "0", .times = 4096, .offset = 8192, .size = 4096}}},
    {.name = "closing_a_file_waits_for_earlier_operations",
     .steps = {WRITE(0, "abc"),
               WAIT,
               READ(0, "abc"),
               WRITE_SYNC(3, "d"),
               READ(1, "b"),
               SYNC,
               CLOSE,
               WAIT,
               {.kind = FILE_OPEN},
               READ(0, "abcd")}},
    {.name = "closing_a_file_waits_for_long_reads",
     .steps = {{.kind = FILE_WRITE, .text = "x", .times = 4 << 20},
               WAIT,
               READ_LONG,
               READ_LONG,
               READ_LONG,
               READ_LONG,
               READ_LONG,
               READ_LONG,
               WRITE(4 << 20, "y"),
               CLOSE}},
    {.name = "after_a_failed_write_a_file_must_be_reopened_to_write",
     .steps = {WRITE_SYNC(0, "good"),
               WAIT,
               {.kind = FILE_FAULT_ON},
               WRITE_FAILS(4),
               REFUSED(FILE_WRITE),
               REFUSED(FILE_SYNC),
               READ(0, "good"),
               WAIT,
               {.kind = FILE_FAULT_OFF},
               REFUSED(FILE_WRITE),
               REFUSED(FILE_SYNC),
               REFUSED(FILE_TRUNCATE),
               REFUSED(FILE_ALLOCATE),
               READ(0, "good"),
               REOPEN,
               TRUNCATE(4),
               WRITE(4, "!"),
               WAIT,
               READ(0, "good!")}},
    {.name = "after_a_write_at_an_impossible_offset_writes_are_refused",
     .steps = {WRITE(0, "a"),
               {.kind = FILE_WRITE, .text = "b", .offset = FAR_AWAY, .err = RT_ETOOBIG},
               REFUSED(FILE_WRITE),
               WAIT,
               READ_UP_TO(0, 10, "a")}},
    {.name = "after_an_impossible_allocation_writes_still_work",
     .steps = {WRITE(0, "a"),
               {.kind = FILE_ALLOCATE, .size = FAR_AWAY, .err = RT_ETOOBIG},
               WRITE(1, "b"),
               WAIT,
               READ_UP_TO(0, 10, "ab")}},
    FILE_CHECKS(FILE_CHECK_CASE)};

const size_t file_case_count = sizeof(file_cases) / sizeof(file_cases[0]);
