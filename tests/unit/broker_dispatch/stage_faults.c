// Replacements for storage: the linker redirects these calls here (CMakeLists.txt).
#include "tests/unit/broker_dispatch/stage.h"

static struct {
    uint64_t first, last;
    rt_err err;
} fault;

void stage_fail_reads(uint64_t first, uint64_t last, rt_err err) {
    fault.first = first;
    fault.last = last;
    fault.err = err;
}

static struct {
    unsigned number;
    struct managed_read *read;
    managed_read_done_fn *done;
} held;

void stage_hold_read(unsigned number) {
    held.number = number;
}

static uint64_t asked;

uint64_t stage_entries_asked(void) {
    uint64_t count = asked;
    asked = 0;
    return count;
}

void __real_managed_ledger_read(struct managed_ledger *ledger, struct managed_read *read,
                                managed_read_done_fn *done);
void __wrap_managed_ledger_read(struct managed_ledger *ledger, struct managed_read *read,
                                managed_read_done_fn *done);

static void fail(struct rt_task *task) {
    struct managed_read *read = rt_container_of(task, struct managed_read, finish);
    read->done(read, read->err);
}

void __wrap_managed_ledger_read(struct managed_ledger *ledger, struct managed_read *read,
                                managed_read_done_fn *done) {
    bool is_before = read->first < fault.first;
    asked += read->count_max;
    if (held.number && --held.number == 0) {
        held.read = read;
        held.done = done;
        return;
    }
    if (!fault.err || read->first > fault.last)
        return __real_managed_ledger_read(ledger, read, done);
    if (is_before && read->count_max > fault.first - read->first)
        read->count_max = (unsigned)(fault.first - read->first);
    if (is_before) return __real_managed_ledger_read(ledger, read, done);
    *read = (struct managed_read){.first = read->first,
                                  .done = done,
                                  .err = fault.err,
                                  .gone = fault.err == RT_ENOTFOUND ? fault.last : 0};
    rt_task_init(&read->finish, fail, "test.read");
    rt_defer(ledger->context->loop, &read->finish);
}

void stage_release_read(struct stage *stage) {
    __real_managed_ledger_read(&stage->log, held.read, held.done);
}

// APPENDING. An entry is stored in a later turn.

struct appending {
    struct rt_task task;
    struct managed_ledger *ledger;
    struct managed_add *add;
    struct rt_slice payload;
    managed_add_done_fn *done;
};

static void append_end(struct rt_task *task) {
    struct appending *appending = rt_container_of(task, struct appending, task);
    struct managed_ledger *ledger = appending->ledger;
    struct managed_add *add = appending->add;
    stage_store(rt_container_of(ledger, struct stage, log), appending->payload);
    add->ordinal = broker_ledger_list_last(&ledger->ledger_list);
    add->position = broker_position_of(&ledger->ledger_list, add->ordinal);
    rt_slice_drop(&appending->payload);
    appending->done(add, RT_OK);
    rt_free(appending);
}

rt_err __wrap_managed_ledger_append(struct managed_ledger *ledger, struct managed_add *add,
                                    struct rt_slice payload, managed_add_done_fn *done);
rt_err __wrap_managed_ledger_append(struct managed_ledger *ledger, struct managed_add *add,
                                    struct rt_slice payload, managed_add_done_fn *done) {
    if (managed_ledger_is_terminated(ledger)) return RT_ECLOSED;
    struct appending *appending = RT_NEW(struct appending);
    appending->ledger = ledger;
    appending->add = add;
    appending->payload = rt_slice_hold(payload);
    appending->done = done;
    rt_task_init(&appending->task, append_end, "test.append");
    rt_defer(ledger->context->loop, &appending->task);
    return RT_OK;
}

// METADATA RECORDS. There is no metadata client: `records` points to the loop.

static struct {
    rt_err err;
    const char *data;
} record;

void stage_answer_records(rt_err err, const char *data) {
    record.err = err;
    record.data = data;
}

static void answer(struct rt_task *task) {
    struct meta_record_op *op = rt_container_of(task, struct meta_record_op, task);
    op->done(op, op->err);
}

void __wrap_meta_record_read(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done);
void __wrap_meta_record_read(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, struct rt_arena *arena,
                             struct meta_client_watch *watch, meta_record_done_fn *done) {
    (void)path;
    (void)arena;
    (void)watch;
    *op = (struct meta_record_op){.done = done, .err = record.err};
    if (!record.err) op->data = rt_bytes_of(record.data);
    rt_task_init(&op->task, answer, "test.record");
    rt_defer((struct rt_loop *)records, &op->task);
}

bool __wrap_meta_records_are_reachable(const struct meta_records *records, uint64_t *since_ns);
bool __wrap_meta_records_are_reachable(const struct meta_records *records, uint64_t *since_ns) {
    (void)records;
    if (since_ns) *since_ns = 0;
    return true;
}

// OTHER CALLS to storage only note their arguments and succeed.

void __wrap_managed_cursor_changed(struct managed_cursor *cursor);
void __wrap_managed_ledger_trim(struct managed_ledger *ledger, struct managed_op *op,
                                uint64_t consumed, managed_op_done_fn *done);
void __wrap_broker_topic_end(struct broker_topic *topic, struct broker_ending *ending,
                             bool deletes);
void __wrap_broker_topic_discard(struct broker_topic *topic, struct broker_ending *ending);

void __wrap_managed_cursor_changed(struct managed_cursor *cursor) {
    cursor->changes++;
}

static void end(struct rt_task *task) {
    struct managed_op *op = rt_container_of(task, struct managed_op, finish);
    op->done(op, RT_OK);
}

void __wrap_managed_ledger_trim(struct managed_ledger *ledger, struct managed_op *op,
                                uint64_t consumed, managed_op_done_fn *done) {
    rt_container_of(ledger, struct stage, log)->trimmed = consumed;
    *op = (struct managed_op){.done = done};
    rt_task_init(&op->finish, end, "test.trimmed");
    rt_defer(ledger->context->loop, &op->finish);
}

void __wrap_managed_ledger_truncate(struct managed_ledger *ledger, struct managed_op *op,
                                    uint64_t consumed, managed_op_done_fn *done);
void __wrap_managed_ledger_truncate(struct managed_ledger *ledger, struct managed_op *op,
                                    uint64_t consumed, managed_op_done_fn *done) {
    __wrap_managed_ledger_trim(ledger, op, consumed, done);
}

void __wrap_managed_ledger_discard(struct managed_ledger *ledger, struct managed_op *op,
                                   uint64_t consumed, uint64_t discarded, managed_op_done_fn *done);
void __wrap_managed_ledger_discard(struct managed_ledger *ledger, struct managed_op *op,
                                   uint64_t consumed, uint64_t discarded,
                                   managed_op_done_fn *done) {
    (void)discarded;
    __wrap_managed_ledger_trim(ledger, op, consumed, done);
}

void __wrap_managed_caches_expire(struct managed_ledger *ledger);
void __wrap_managed_caches_expire(struct managed_ledger *ledger) {
    (void)ledger;
}

void __wrap_managed_cursor_flush(struct managed_cursor *cursor, struct managed_op *op,
                                 managed_op_done_fn *done);
void __wrap_managed_cursor_flush(struct managed_cursor *cursor, struct managed_op *op,
                                 managed_op_done_fn *done) {
    *op = (struct managed_op){.done = done};
    rt_task_init(&op->finish, end, "test.flushed");
    rt_defer(cursor->ledger->context->loop, &op->finish);
}

void __wrap_managed_ledger_set_property(struct managed_ledger *ledger, struct managed_op *op,
                                        struct rt_bytes key, struct rt_bytes value,
                                        managed_op_done_fn *done);
void __wrap_managed_ledger_set_property(struct managed_ledger *ledger, struct managed_op *op,
                                        struct rt_bytes key, struct rt_bytes value,
                                        managed_op_done_fn *done) {
    struct stage *stage = rt_container_of(ledger, struct stage, log);
    (void)key;
    snprintf(stage->property, sizeof(stage->property), "%.*s", (int)value.size,
             (const char *)value.data);
    *op = (struct managed_op){.done = done};
    rt_task_init(&op->finish, end, "test.property");
    rt_defer(ledger->context->loop, &op->finish);
}

static void ended(struct rt_task *task) {
    struct broker_ending *ending = rt_container_of(task, struct broker_ending, task);
    ending->done(ending, RT_OK);
}

void __wrap_broker_topic_end(struct broker_topic *topic, struct broker_ending *ending,
                             bool deletes) {
    rt_container_of(topic, struct stage, topic)->is_deleted = deletes;
    rt_task_init(&ending->task, ended, "test.ended");
    rt_defer(topic->loop, &ending->task);
}

void __wrap_broker_topic_discard(struct broker_topic *topic, struct broker_ending *ending) {
    __wrap_broker_topic_end(topic, ending, true);
}
