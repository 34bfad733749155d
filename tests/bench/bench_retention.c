// Starts the driver of the benchmark of long retention, and fabricates records for it:
//
//   bench_retention --fabricate NAME COUNT < RECORD
//
// RECORD is that of the topic, and its first ledger is offloaded. It becomes the middle one of
// COUNT ledgers in the same place. Each line of the output has a path and its data in Base64.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/pages/pages.h"
#include "runtime/random.h"
#include "runtime/text/base64.h"
#include "tests/bench/bench_client.h"

enum { LEDGER_MS = 600 * 1000, ENTRIES = 50000, ID_STEP_MAX = 2000, RECORD_BYTES_MAX = 10 << 20 };

static struct proto_ml_ledger row_make(const struct proto_ml_ledger *real, int64_t distance,
                                       struct rt_random *random, struct rt_arena *arena) {
    struct proto_ml_ledger row = *real;
    row.ledger += distance * ID_STEP_MAX + (int64_t)rt_random_below(random, ID_STEP_MAX / 2);
    row.entries = ENTRIES + (int64_t)rt_random_below(random, ENTRIES / 10);
    row.size = row.entries * 1000 + (int64_t)rt_random_below(random, 1 << 20);
    row.closed_ms += distance * LEDGER_MS + (int64_t)rt_random_below(random, 1000);
    row.offload.time_ms = row.closed_ms + (int64_t)rt_random_below(random, 10000);
    row.offload.uid_msb = (int64_t)rt_random_u64(random);
    row.offload.uid_lsb = (int64_t)rt_random_u64(random);
    row.property_count = 0;
    managed_ledger_times_record(arena, &row, (uint64_t)row.closed_ms - LEDGER_MS + 2000,
                                (uint64_t)row.closed_ms);
    return row;
}

static void line_print(struct rt_buf *line, struct rt_bytes data) {
    rt_buf_print(line, " ");
    rt_base64_encode(data, false, line);
    printf("%.*s\n", (int)line->size, (const char *)line->data);
    rt_buf_clear(line);
}

static void fabricate(const char *name, int64_t count) {
    static uint8_t input[1 << 16];
    struct rt_arena arena = {0};
    struct rt_buf line = {0}, stored = {0};
    struct rt_random random;
    struct broker_log_record record;
    struct broker_built_record built;
    size_t size = fread(input, 1, sizeof(input), stdin);
    if (broker_record_decode(RT_BYTES(input, size), &arena, &record) || !record.info.ledger_count)
        bench_die("the record");
    rt_random_seed(&random, 1);
    struct proto_ml_ledger *rows = rt_arena_zero(&arena, (size_t)count, sizeof(*rows));
    for (int64_t i = 0; i < count; i++)
        rows[i] = i == count / 2 ? record.info.ledgers[0]
                                 : row_make(record.info.ledgers, i - count / 2, &random, &arena);
    record.info.ledgers = rows;
    record.info.ledger_count = (size_t)count;
    broker_record_build(&record.info, BROKER_PAGE_LEDGERS, RECORD_BYTES_MAX, broker_page_id(1, 0),
                        &arena, &built);
    for (size_t i = 0; i < built.count; i++) {
        broker_page_path(rt_bytes_of(name), built.pages[i].kind, built.pages[i].id, &line);
        line_print(&line, built.pages[i].stored);
    }
    broker_record_encode(&built.record, &(struct broker_record_codec){0}, &stored);
    rt_buf_print(&line, "/managed-ledgers/%s", name);
    line_print(&line, rt_buf_bytes(&stored));
    rt_buf_fini(&line);
    rt_buf_fini(&stored);
    rt_arena_fini(&arena);
}

int main(int argc, char **argv) {
    if (argc != 4 || strcmp(argv[1], "--fabricate") != 0)
        bench_become_driver(argv, "bench_retention.py", "BENCH_RETENTION");
    fabricate(argv[2], strtoll(argv[3], NULL, 10));
    return 0;
}
