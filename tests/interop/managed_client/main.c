// Works with one managed ledger at a time. Each line of stdin is a command. Its result is printed
// on a line that begins with "= ": the value after the colon in this list, else "ok", or the name
// of an error. tests/interop/java_managed/Managed.java runs the same commands with Pulsar's
// library. A POSITION is "ledger:entry".
//
//   open NAME CODEC [N]       opens or creates a managed ledger; its metadata is compressed with
//                             CODEC, and each of its ledgers gets N entries
//   load NAME COUNT           opens it with COUNT cursors "cursor-0", ...: microseconds
//   append COUNT              adds COUNT entries: their positions
//   read                      reads and checks all entries: their number
//   set KEY=VALUE...          sets the properties of the topic
//   properties                prints them
//   cursor NAME               opens or creates a cursor, which the following commands use
//   upto POSITION [NAME=N]... acknowledges all entries up to POSITION and stores these numbers
//   numbers                   prints the numbers stored by upto
//   delete POSITION...        acknowledges these entries
//   batch POSITION WORD...    acknowledges messages of a batch: those whose bits in WORDs are 0
//   label KEY=VALUE...        sets the properties of the cursor
//   labels                    prints them
//   left                      prints the positions that are not acknowledged, and the bits of
//                             partly acknowledged batches: "5:3 5:4[6]"
//   flush                     waits until the cursor is stored
//   terminate                 terminates the topic: its last position
//   close                     closes the cursors and the managed ledger
//   remove                    deletes them
//
// Usage: managed_client HOST:PORT of the metadata service.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/access.h"
#include "broker/storage/log/cursor.h"
#include "runtime/codec.h"
#include "runtime/latch.h"
#include "runtime/machine.h"
#include "runtime/mem.h"
#include "runtime/real/real.h"
#include "broker/storage/log/cursor_internal.h"

enum { LINE_MAX = 1 << 16, TEXT_MAX = 800, CURSORS_MAX = 100, PAIRS_MAX = 16, ENTRIES_MAX = 40 };

struct talk {
    struct rt_machine *machine;
    struct rt_loop *loop;
    const char *servers;
    struct ledger_access access;
    struct managed_context context;
    struct rt_task task;
    struct rt_latch *answered;
    char line[LINE_MAX], *at;
    struct rt_buf answer;

    struct managed_open open;
    struct managed_ledger *ledger;
    struct managed_cursor_open cursor_open;
    struct managed_cursor *cursors[CURSORS_MAX], *cursor;
    unsigned cursor_count;
    struct managed_op op;
    struct managed_read read;
    struct managed_add *adds;
    unsigned adds_left;
    struct rt_task closed;
    rt_err err;
    struct proto_ml_property pairs[PAIRS_MAX];
    struct managed_cursor_open loads[CURSORS_MAX];
    unsigned loads_left, loads_wanted;
    uint64_t since_ns;
};
static struct talk talk;

// PARSING AND PRINTING

static void answer(void) {
    rt_latch_open(talk.answered);
}

static void answer_err(rt_err err) {
    rt_buf_clear(&talk.answer);
    rt_buf_print(&talk.answer, "%s", err ? rt_err_name(err) : "ok");
    answer();
}

static char *word(void) {
    char *at = talk.at, *end = strpbrk(at, " \n");
    if (!*at || end == at) return NULL;
    if (end) *end++ = '\0';
    talk.at = end ? end : at + strlen(at);
    return at;
}

static void position_print(struct proto_ml_position position) {
    rt_buf_print(&talk.answer, "%s%" PRId64 ":%" PRId64, talk.answer.size ? " " : "",
                 position.ledger, position.entry);
}

static uint64_t ordinal_read(const char *text) {
    struct proto_ml_position position = {0};
    if (sscanf(text, "%" SCNd64 ":%" SCNd64, &position.ledger, &position.entry) != 2) abort();
    return broker_ordinal_of(managed_ledger_spans(talk.ledger), position);
}

static size_t pairs_read(void) {
    size_t count = 0;
    for (char *text = word(); text; text = word()) {
        char *value = strchr(text, '=');
        if (!value || count == PAIRS_MAX) abort();
        *value++ = '\0';
        talk.pairs[count++] = (struct proto_ml_property){rt_bytes_of(text), rt_bytes_of(value)};
    }
    return count;
}

static void pairs_answer(const struct proto_ml_property *pairs, size_t count) {
    for (size_t i = 0; i < count; i++)
        rt_buf_print(&talk.answer, "%s%.*s=%.*s", i ? " " : "", (int)pairs[i].key.size,
                     (const char *)pairs[i].key.data, (int)pairs[i].value.size,
                     (const char *)pairs[i].value.data);
    answer();
}

// Makes the payload of an entry. `number` counts the entries before it in the topic.
static size_t entry_make(uint64_t number, char *text) {
    int size = snprintf(text, TEXT_MAX, "entry %" PRIu64 " ", number);
    while (size < 10 + (int)(number % 700)) {
        text[size] = (char)('a' + (number + (uint64_t)size) % 26);
        size++;
    }
    return (size_t)size;
}

static void op_done(struct managed_op *op, rt_err err) {
    (void)op;
    answer_err(err);
}

// THE TOPIC

static void opened(struct managed_open *open, rt_err err) {
    talk.ledger = open->ledger;
    if (err) fprintf(stderr, "%s\n", open->why.text);
    answer_err(err);
}

static struct managed_options options_of(const char *entries) {
    struct managed_options options;
    managed_options_init(&options);
    options.recipe.shape = (struct ledger_shape){3, 2, 2};
    options.entries_max = entries ? (uint64_t)atoi(entries) : ENTRIES_MAX;
    options.age_min_ms = 0;
    options.retention_ms = options.retention_bytes = -1;
    options.creates = true;
    return options;
}

static void line_open(void) {
    const char *name = word(), *codec = word();
    struct managed_options options = options_of(word());
    for (unsigned i = 0; codec && i < RT_CODEC_COUNT; i++) {
        if (!strcmp(codec, rt_codec_name((enum rt_codec)i)))
            options.record.compression = options.cursor_record.compression =
                (enum proto_ml_compression)i;
    }
    talk.cursor_count = 0;
    managed_ledger_open(&talk.context, &talk.open, name, &options, opened);
}

static void added(struct managed_add *add, rt_err err) {
    if (err) talk.err = err;
    position_print(add->position);
    if (--talk.adds_left) return;
    rt_free(talk.adds);
    if (talk.err) return answer_err(talk.err);
    answer();
}

static void line_append(void) {
    char text[TEXT_MAX];
    unsigned count = (unsigned)atoi(word());
    uint64_t first = broker_ledger_list_last(managed_ledger_spans(talk.ledger));
    talk.err = RT_OK;
    talk.adds = rt_alloc_zero(count, sizeof(*talk.adds));
    talk.adds_left = count;
    for (unsigned i = 0; i < count; i++) {
        struct rt_bytes bytes = RT_BYTES(text, entry_make(first + i, text));
        struct rt_slice payload = rt_slice_copy(rt_loop_slabs(talk.loop), NULL, bytes);
        rt_err err = managed_ledger_append(talk.ledger, &talk.adds[i], payload, added);
        rt_slice_drop(&payload);
        if (!err) continue;
        if (i) abort();
        rt_free(talk.adds);
        return answer_err(err);
    }
}

static void read_more(uint64_t first);

static void read_done(struct managed_read *read, rt_err err) {
    char text[TEXT_MAX];
    for (unsigned i = 0; i < read->count && !err; i++) {
        struct rt_bytes wanted = RT_BYTES(text, entry_make(read->entries[i].ordinal - 1, text));
        if (!rt_bytes_equal(rt_slice_bytes(read->entries[i].payload), wanted)) err = RT_ECORRUPT;
    }
    uint64_t next = read->first + read->count;
    managed_read_fini(read);
    if (err) return answer_err(err);
    read_more(next);
}

static void read_more(uint64_t first) {
    if (first > broker_ledger_list_last(managed_ledger_spans(talk.ledger))) {
        rt_buf_print(&talk.answer, "%" PRIu64, first - 1);
        return answer();
    }
    talk.read = (struct managed_read){.first = first, .count_max = 100};
    managed_ledger_read(talk.ledger, &talk.read, read_done);
}

static void line_read(void) {
    read_more(1);
}

static void line_set(void) {
    managed_ledger_set_properties(talk.ledger, &talk.op, talk.pairs, pairs_read(), op_done);
}

static void line_properties(void) {
    const struct proto_ml_info *info = managed_ledger_info(talk.ledger);
    pairs_answer(info->properties, info->property_count);
}

static void terminated(struct managed_op *op, rt_err err) {
    (void)op;
    if (err) return answer_err(err);
    position_print(managed_ledger_info(talk.ledger)->terminated);
    answer();
}

static void line_terminate(void) {
    managed_ledger_terminate(talk.ledger, &talk.op, terminated);
}

// CLOSING: first the cursors, one after the other, then the managed ledger

static void close_next(struct rt_task *task) {
    (void)task;
    rt_task_init(&talk.closed, close_next, "test closed");
    if (talk.cursor_count) {
        managed_cursor_close(talk.cursors[--talk.cursor_count], &talk.closed);
    } else if (talk.ledger) {
        managed_ledger_close(talk.ledger, &talk.closed);
        talk.ledger = NULL;
    } else {
        answer_err(RT_OK);
    }
}

static void line_close(void) {
    close_next(NULL);
}

static void removed(struct managed_op *op, rt_err err) {
    (void)op;
    if (err) return answer_err(err);
    close_next(NULL);
}

static void remove_next(struct rt_task *task) {
    (void)task;
    rt_task_init(&talk.closed, remove_next, "test removed");
    if (talk.cursor_count)
        managed_cursor_delete(talk.cursors[--talk.cursor_count], NULL, &talk.closed);
    else
        managed_ledger_delete(talk.ledger, &talk.op, removed);
}

static void line_remove(void) {
    remove_next(NULL);
}

// CURSORS

static void cursor_opened(struct managed_cursor_open *open, rt_err err) {
    talk.cursor = open->cursor;
    if (err)
        fprintf(stderr, "%s\n", open->why.text);
    else
        talk.cursors[talk.cursor_count++] = open->cursor;
    answer_err(err);
}

static void line_cursor(void) {
    const char *name = word();
    struct managed_cursor_options options;
    for (unsigned i = 0; i < talk.cursor_count; i++) {
        if (strcmp(talk.cursors[i]->name, name) != 0) continue;
        talk.cursor = talk.cursors[i];
        return answer_err(RT_OK);
    }
    if (talk.cursor_count == CURSORS_MAX) abort();
    managed_cursor_options_init(&options);
    options.creates = true;
    managed_cursor_open(talk.ledger, &talk.cursor_open, name, &options, cursor_opened);
}

static void line_upto(void) {
    struct proto_ml_number numbers[PAIRS_MAX];
    (void)managed_cursor_ack_upto(talk.cursor, ordinal_read(word()));
    size_t count = pairs_read();
    for (size_t i = 0; i < count; i++)
        numbers[i] = (struct proto_ml_number){
            talk.pairs[i].key, strtoll((const char *)talk.pairs[i].value.data, NULL, 10)};
    managed_cursor_set_position_properties(talk.cursor, numbers, count);
    answer_err(RT_OK);
}

static void line_delete(void) {
    for (char *text = word(); text; text = word())
        (void)managed_cursor_ack(talk.cursor, ordinal_read(text));
    answer_err(RT_OK);
}

static void line_batch(void) {
    uint64_t ordinal = ordinal_read(word()), words[PAIRS_MAX];
    size_t count = 0;
    for (char *text = word(); text; text = word()) words[count++] = strtoull(text, NULL, 10);
    (void)managed_cursor_ack_batch(talk.cursor, ordinal, words, count);
    answer_err(RT_OK);
}

static void line_label(void) {
    size_t count = pairs_read();
    managed_cursor_set_properties(talk.cursor, talk.pairs, count);
    answer_err(RT_OK);
}

static void line_labels(void) {
    size_t count;
    const struct proto_ml_property *properties = managed_cursor_properties(talk.cursor, &count);
    pairs_answer(properties, count);
}

static void line_numbers(void) {
    size_t count;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(talk.cursor, &count);
    for (size_t i = 0; i < count; i++)
        rt_buf_print(&talk.answer, "%s%.*s=%" PRId64, i ? " " : "", (int)numbers[i].name.size,
                     (const char *)numbers[i].name.data, numbers[i].value);
    answer();
}

static void line_left(void) {
    const struct broker_acks *acks = managed_cursor_acks(talk.cursor);
    const struct broker_ledger_list *spans = managed_ledger_spans(talk.ledger);
    for (uint64_t ordinal = broker_acks_next_open(acks, broker_ledger_list_first(spans) + 1);
         ordinal <= broker_ledger_list_last(spans);
         ordinal = broker_acks_next_open(acks, ordinal + 1)) {
        const struct broker_batch_acks *batch = broker_acks_batch(acks, ordinal);
        position_print(broker_position_of(spans, ordinal));
        for (size_t i = 0; batch && i < batch->word_count; i++)
            rt_buf_print(&talk.answer, "%c%" PRIu64, i ? ',' : '[', batch->words[i]);
        if (batch) rt_buf_print(&talk.answer, "]");
    }
    answer();
}

static void line_flush(void) {
    managed_cursor_flush(talk.cursor, &talk.op, op_done);
}

// LOADING A TOPIC, as a broker does

static void load_end(rt_err err) {
    if (err) return answer_err(err);
    rt_buf_print(&talk.answer, "%" PRIu64,
                 (rt_loop_clock(talk.loop) - talk.since_ns) / RT_NS_PER_US);
    answer();
}

static void cursor_loaded(struct managed_cursor_open *open, rt_err err) {
    if (err) talk.err = err;
    if (!err) talk.cursors[talk.cursor_count++] = talk.cursor = open->cursor;
    if (--talk.loads_left == 0) load_end(talk.err);
}

static void loaded(struct managed_open *open, rt_err err) {
    struct managed_cursor_options options;
    talk.ledger = open->ledger;
    if (err || !talk.loads_wanted) return load_end(err);
    managed_cursor_options_init(&options);
    options.creates = true;
    for (; talk.loads_left < talk.loads_wanted; talk.loads_left++) {
        char name[32];
        snprintf(name, sizeof(name), "cursor-%u", talk.loads_left);
        managed_cursor_open(talk.ledger, &talk.loads[talk.loads_left], name, &options,
                            cursor_loaded);
    }
}

static void line_load(void) {
    const char *name = word();
    const struct managed_options options = options_of(NULL);
    talk.err = RT_OK;
    talk.cursor_count = talk.loads_left = 0;
    talk.loads_wanted = (unsigned)atoi(word());
    if (talk.loads_wanted > CURSORS_MAX) abort();
    talk.since_ns = rt_loop_clock(talk.loop);
    managed_ledger_open(&talk.context, &talk.open, name, &options, loaded);
}

// LINES

static const struct {
    const char *name;
    void (*run)(void);
} lines[] = {
    {"open", line_open},
    {"append", line_append},
    {"read", line_read},
    {"set", line_set},
    {"properties", line_properties},
    {"cursor", line_cursor},
    {"upto", line_upto},
    {"delete", line_delete},
    {"batch", line_batch},
    {"label", line_label},
    {"labels", line_labels},
    {"numbers", line_numbers},
    {"left", line_left},
    {"flush", line_flush},
    {"terminate", line_terminate},
    {"close", line_close},
    {"load", line_load},
    {"remove", line_remove},
};

static void line_run(struct rt_task *task) {
    (void)task;
    talk.at = talk.line;
    rt_buf_clear(&talk.answer);
    const char *name = word();
    for (size_t i = 0; name && i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (!strcmp(lines[i].name, name)) return lines[i].run();
    }
    answer_err(RT_EINVAL);
}

static void start_run(struct rt_task *task) {
    struct rt_why why = {{0}};
    const struct ledger_access_options options = {
        .servers = talk.servers, .root = "/ledgers", .session_timeout_ms = 30000};
    (void)task;
    if (ledger_access_open(&talk.access, talk.loop, &options, &why)) abort();
    talk.context = (struct managed_context){.loop = talk.loop,
                                            .records = talk.access.records,
                                            .ledgers = talk.access.ledgers,
                                            .store = talk.access.store,
                                            .registry = talk.access.registry};
}

int main(int argc, char **argv) {
    struct rt_why why = {{0}};
    const struct rt_real_options options = {.loop_count = 1, .worker_count = 1};
    if (argc != 2 || rt_real_open(&options, &talk.machine, &why)) return 2;
    talk.servers = argv[1];
    talk.loop = rt_machine_loop(talk.machine, 0);
    rt_real_start(talk.machine);
    rt_task_init(&talk.task, start_run, "test start");
    rt_real_call(talk.loop, &talk.task);
    while (fgets(talk.line, sizeof(talk.line), stdin)) {
        talk.answered = rt_latch_new();
        rt_task_init(&talk.task, line_run, "test line");
        rt_post(talk.loop, &talk.task);
        rt_latch_wait(talk.answered);
        rt_latch_free(talk.answered);
        printf("= %.*s\n", (int)talk.answer.size, (const char *)talk.answer.data);
        fflush(stdout);
    }
    return 0;  // leaves ledgers open, like a process that was killed
}
