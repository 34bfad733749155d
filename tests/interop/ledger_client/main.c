// Writes and reads ledgers. Each line of stdin is a command. Its result is printed on a line that
// begins with "= ": the value after the colon in this list, or the name of an error.
//
//   write DIGEST ENSEMBLE WRITE ACK COUNT   creates a ledger with COUNT entries, still open: its id
//   more COUNT                              adds COUNT entries to the same ledger: "ok"
//   stream DIGEST ENSEMBLE WRITE ACK COUNT  like write, but prints "+ ID ACKNOWLEDGED" after every
//                                           few entries: "ok"
//   close                                   closes the ledger: "ok"
//   bench SIZE DEPTH COUNT                  adds COUNT entries to a new ledger (3, 3, 2), DEPTH in
//                                           flight: microseconds for all, for the median add and
//                                           for the 99th percentile
//   pour SIZE DEPTH                         like bench, but never ends: its id, printed after
//                                           2 * DEPTH entries
//   reopen ID                               recovers a ledger of pour: microseconds and entries
//   recover ID | follow ID                  opens a ledger with or without recovery and checks
//                                           all entries: their number
//
// Usage: ledger_client HOST:PORT of the metadata service.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/latch.h"
#include "runtime/machine.h"
#include "runtime/real/real.h"
#include "tests/sim/ledger/stack.h"

enum { ENTRY_MAX = 800, WINDOW = 64, STREAM_WINDOW = 1000, TELL_EVERY = 16 };

struct talk {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct ledger_stack stack;
    const char *servers;
    struct rt_task task;
    struct rt_latch *answered;
    char line[256], answer[128];
    struct ledger *written, *read_from;
    struct ledger_open open;
    struct ledger_op op;
    struct ledger_read read;
    struct ledger_add adds[STREAM_WINDOW];
    int64_t window, next, wanted, completed, acknowledged, checked;
    bool streams;
    rt_err err;
};
static struct talk talk;

static void answer(const char *text) {
    snprintf(talk.answer, sizeof(talk.answer), "%s", text);
    rt_latch_open(talk.answered);
}

static void answer_number(int64_t number) {
    char text[32];
    snprintf(text, sizeof(text), "%" PRId64, number);
    answer(text);
}

// Makes the payload of an entry, the same as in tests/interop/java_bookkeeper/Shared.java.
static size_t entry_make(int64_t number, char *text) {
    int size = snprintf(text, ENTRY_MAX, "entry %" PRId64 " ", number);
    while (size < 10 + number % 700) {
        text[size] = (char)('a' + (number + size) % 26);
        size++;
    }
    return (size_t)size;
}

// WRITING

static void append(void);

static void written(void) {
    if (talk.err) {
        answer(rt_err_name(talk.err));
    } else if (!strncmp(talk.line, "write", 5)) {
        answer_number(ledger_id(talk.written));
    } else {
        answer("ok");
    }
}

// Prints how many entries were acknowledged. Tests expect these entries in the ledger even if this
// process is killed.
static void tell(void) {
    printf("+ %" PRId64 " %" PRId64 "\n", ledger_id(talk.written), talk.acknowledged);
    fflush(stdout);
}

static void added(struct ledger_add *add, rt_err err) {
    (void)add;
    talk.completed++;
    if (err) talk.err = err;
    if (!talk.err) talk.acknowledged = talk.completed;
    if (talk.streams && (err || talk.acknowledged % TELL_EVERY == 0)) tell();
    if (talk.completed == talk.next && (talk.err || talk.next == talk.wanted)) {
        written();
    } else if (!talk.err) {
        append();
    }
}

static void append(void) {
    char text[ENTRY_MAX];
    while (talk.next < talk.wanted && talk.next - talk.completed < talk.window) {
        size_t size = entry_make(talk.next, text);
        struct rt_slice payload =
            rt_slice_copy(rt_loop_slabs(talk.loop), NULL, RT_BYTES(text, size));
        struct ledger_add *add = &talk.adds[talk.next % talk.window];
        rt_err err = ledger_append(talk.written, add, payload, added);
        rt_slice_drop(&payload);
        if (err == RT_EBUSY && talk.next > talk.completed) return;
        if (err) {
            talk.err = err;
            if (talk.next == talk.completed) written();
            return;
        }
        talk.next++;
    }
}

static void created(struct ledger_open *open, rt_err err) {
    talk.written = open->ledger;
    talk.err = err;
    if (!err && talk.streams) tell();
    if (err || !talk.wanted) {
        written();
    } else {
        append();
    }
}

static void create(void) {
    char digest[16];
    struct ledger_recipe recipe = {.password = RT_BYTES_LITERAL("secret")};
    if (talk.written) ledger_free(talk.written);
    talk.next = talk.completed = talk.acknowledged = 0;
    talk.streams = !strncmp(talk.line, "stream", 6);
    talk.window = talk.streams ? STREAM_WINDOW : WINDOW;
    if (sscanf(talk.line, "%*s %15s %u %u %u %" SCNd64, digest, &recipe.shape.ensemble_size,
               &recipe.shape.write_quorum, &recipe.shape.ack_quorum, &talk.wanted) != 5)
        abort();
    for (recipe.digest = PROTO_DIGEST_CRC32; recipe.digest < PROTO_DIGEST_DUMMY; recipe.digest++) {
        if (!strcmp(proto_digest_name(recipe.digest), digest)) break;
    }
    ledger_create(talk.stack.client, &talk.open, &recipe, created);
}

static void closed(struct ledger_op *op, rt_err err) {
    (void)op;
    answer(err ? rt_err_name(err) : "ok");
}

// READING

static void read_done(struct ledger_read *read, rt_err err) {
    char text[ENTRY_MAX];
    for (unsigned i = 0; i < read->count && !err; i++) {
        size_t size = entry_make(read->entries[i].entry, text);
        if (!rt_bytes_equal(rt_slice_bytes(read->entries[i].payload), RT_BYTES(text, size)))
            err = RT_ECORRUPT;
        talk.checked++;
    }
    ledger_read_fini(read);
    if (err || talk.checked > ledger_last_confirmed(talk.read_from)) {
        ledger_free(talk.read_from);
        err ? answer(rt_err_name(err)) : answer_number(talk.checked);
        return;
    }
    *read = (struct ledger_read){.first = talk.checked, .count_max = 300, .size_max = 100000};
    ledger_read(talk.read_from, read, read_done);
}

static void opened(struct ledger_open *open, rt_err err) {
    talk.checked = 0;
    talk.read_from = open->ledger;
    if (err) {
        answer(rt_err_name(err));
        return;
    }
    talk.read = (struct ledger_read){.first = 0, .count_max = 1};
    if (ledger_last_confirmed(open->ledger) < 0) {
        ledger_free(open->ledger);
        answer("0");
        return;
    }
    ledger_read(open->ledger, &talk.read, read_done);
}

// MEASURING

static struct bench {
    struct bench_add {
        struct ledger_add add;
        uint64_t since_ns;
    } * adds;
    uint32_t *latencies_us;
    uint8_t *noise;
    unsigned size, depth, count, begun, completed;
    uint64_t since_ns;
    bool pours;
} bench;

static int compare_latencies(const void *a, const void *b) {
    const uint32_t *x = a, *y = b;
    return *x < *y ? -1 : *x > *y;
}

static void bench_end(void) {
    char text[100];
    uint64_t all_us = (rt_loop_clock(talk.loop) - bench.since_ns) / RT_NS_PER_US;
    qsort(bench.latencies_us, bench.count, sizeof(uint32_t), compare_latencies);
    snprintf(text, sizeof(text), "%" PRIu64 " %u %u", all_us, bench.latencies_us[bench.count / 2],
             bench.latencies_us[(uint64_t)bench.count * 99 / 100]);
    free(bench.adds);
    free(bench.latencies_us);
    free(bench.noise);
    answer(text);
}

static void bench_append(void);

static void bench_added(struct ledger_add *add, rt_err err) {
    const struct bench_add *self = rt_container_of(add, struct bench_add, add);
    if (err) abort();
    bench.latencies_us[bench.completed++ % bench.count] =
        (uint32_t)((rt_loop_clock(talk.loop) - self->since_ns) / RT_NS_PER_US);
    if (bench.completed == bench.count && !bench.pours) {
        bench_end();
    } else {
        if (bench.completed == bench.count) answer_number(ledger_id(talk.written));
        bench_append();
    }
}

static void bench_append(void) {
    while ((bench.pours || bench.begun < bench.count) &&
           bench.begun - bench.completed < bench.depth) {
        struct bench_add *self = &bench.adds[bench.begun % bench.depth];
        struct rt_slice payload =
            rt_slice_copy(rt_loop_slabs(talk.loop), NULL, RT_BYTES(bench.noise, bench.size));
        self->since_ns = rt_loop_clock(talk.loop);
        if (ledger_append(talk.written, &self->add, payload, bench_added)) abort();
        rt_slice_drop(&payload);
        bench.begun++;
    }
}

static void bench_created(struct ledger_open *open, rt_err err) {
    if (err) abort();
    talk.written = open->ledger;
    bench.since_ns = rt_loop_clock(talk.loop);
    bench_append();
}

static void bench_start(void) {
    const struct ledger_recipe recipe = {.shape = {3, 3, 2}};
    if (talk.written) ledger_free(talk.written);
    bench.begun = bench.completed = 0;
    bench.adds = calloc(bench.depth, sizeof(*bench.adds));
    bench.latencies_us = calloc(bench.count, sizeof(uint32_t));
    bench.noise = calloc(1, bench.size);
    if (!bench.adds || !bench.latencies_us || !bench.noise) abort();
    rt_random_fill(rt_loop_random(talk.loop), bench.noise, bench.size);
    ledger_create(talk.stack.client, &talk.open, &recipe, bench_created);
}

static void reopened(struct ledger_open *open, rt_err err) {
    char text[100];
    if (err) {
        answer(rt_err_name(err));
        return;
    }
    uint64_t took_us = (rt_loop_clock(talk.loop) - bench.since_ns) / RT_NS_PER_US;
    snprintf(text, sizeof(text), "%" PRIu64 " %" PRId64, took_us,
             ledger_last_confirmed(open->ledger) + 1);
    ledger_free(open->ledger);
    answer(text);
}

// LINES

static void line_run(struct rt_task *task) {
    int64_t number = 0;
    (void)task;
    if (!strncmp(talk.line, "write", 5) || !strncmp(talk.line, "stream", 6)) {
        create();
    } else if (sscanf(talk.line, "more %" SCNd64, &number) == 1) {
        talk.wanted = talk.next + number;
        talk.err = RT_OK;
        append();
    } else if (sscanf(talk.line, "bench %u %u %u", &bench.size, &bench.depth, &bench.count) == 3) {
        bench.pours = false;
        bench_start();
    } else if (sscanf(talk.line, "pour %u %u", &bench.size, &bench.depth) == 2) {
        bench.pours = true;
        bench.count = 2 * bench.depth;
        bench_start();
    } else if (sscanf(talk.line, "reopen %" SCNd64, &number) == 1) {
        bench.since_ns = rt_loop_clock(talk.loop);
        ledger_open(talk.stack.client, &talk.open, number, RT_BYTES_LITERAL(""), LEDGER_RECOVER,
                    reopened);
    } else if (!strncmp(talk.line, "close", 5)) {
        ledger_close(talk.written, &talk.op, closed);
    } else if (sscanf(talk.line, "recover %" SCNd64, &number) == 1) {
        ledger_open(talk.stack.client, &talk.open, number, RT_BYTES_LITERAL("secret"),
                    LEDGER_RECOVER, opened);
    } else if (sscanf(talk.line, "follow %" SCNd64, &number) == 1) {
        ledger_open(talk.stack.client, &talk.open, number, RT_BYTES_LITERAL("secret"),
                    LEDGER_FOLLOW, opened);
    } else {
        answer("what?");
    }
}

static void open_run(struct rt_task *task) {
    (void)task;
    talk.stack.add_bytes_max = 16 << 20;
    ledger_stack_open(&talk.stack, talk.loop, talk.servers);
}

int main(int argc, char **argv) {
    struct rt_why why = {{0}};
    const struct rt_real_options options = {.loop_count = 1, .worker_count = 1};
    if (argc != 2 || rt_real_open(&options, &talk.machine, &why)) return 2;
    talk.servers = argv[1];
    talk.loop = rt_machine_loop(talk.machine, 0);
    rt_real_start(talk.machine);
    rt_task_init(&talk.task, open_run, "test open");
    rt_real_call(talk.loop, &talk.task);
    while (fgets(talk.line, sizeof(talk.line), stdin)) {
        talk.answered = rt_latch_new();
        rt_task_init(&talk.task, line_run, "test line");
        rt_post(talk.loop, &talk.task);
        rt_latch_wait(talk.answered);
        rt_latch_free(talk.answered);
        printf("= %s\n", talk.answer);
        fflush(stdout);
    }
    return 0;  // leaves ledgers open, like a process that was killed
}
