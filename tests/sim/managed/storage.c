#include "tests/sim/managed/storage.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/client/archive.h"
#include "bookie/client/space.h"
#include "broker/storage/log/intent.h"
#include "broker/storage/log/pages/pages.h"
#include "meta/client/records_mount.h"
#include "meta/client/size_limit.h"
#include "runtime/digest/crc32c.h"

// There is one storage at a time, so the clients that callers pass are not used.
static struct storage *the;

struct ledger {
    int64_t id, next, last;  // `next`: the writer's next entry; `last`: the last readable one
    int64_t length;
    rt_err failure;
    bool is_writer;
    struct proto_ledger_metadata metadata;
};

// CALLS complete in their order, each in a separate turn of the loop.

struct call {
    struct rt_task task;
    struct rt_list link;
    bool needs_metadata, is_append;
    struct storage_fault fault;
    void (*answer)(struct call *call, rt_err err);
    void *op, *done;  // of the caller
    struct ledger *ledger;
    int64_t id, entry;
    struct rt_buf path, data;
    struct rt_arena *arena;
    int32_t version;
    int64_t made_zxid;
    bool recovers;
};

static bool waits(const struct call *call) {
    return (call->needs_metadata && the->is_away) ||
           (call->is_append && the->ledgers[call->ledger->id].is_slow);
}

static void call_run(struct rt_task *task) {
    struct call *call = rt_container_of(task, struct call, task);
    if (waits(call)) return rt_list_push_back(&the->waiting, &call->link);
    call->answer(call, call->fault.err);
    rt_buf_fini(&call->path);
    rt_buf_fini(&call->data);
    rt_free(call);
}

static struct call *call_new(void (*answer)(struct call *, rt_err), void *op, void *done,
                             bool needs_metadata) {
    struct call *call = RT_NEW(struct call);
    *call =
        (struct call){.answer = answer, .op = op, .done = done, .needs_metadata = needs_metadata};
    if (++the->calls == the->fault_at) call->fault = the->fault;
    the->is_away |= the->calls == the->away_at;
    rt_task_init(&call->task, call_run, "storage");
    rt_defer(the->loop, &call->task);
    return call;
}

// Whether the call is carried out: it succeeds, or only its answer is lost.
static bool happens(const struct call *call) {
    return !call->fault.err || call->fault.happens;
}

void storage_resume(struct storage *storage, struct storage_fault fault) {
    storage->is_away = false;
    while (!rt_list_is_empty(&storage->waiting)) {
        struct call *call =
            rt_container_of(rt_list_pop_front(&storage->waiting), struct call, link);
        call->fault = fault;
        rt_defer(storage->loop, &call->task);
    }
}

// LEDGERS

static bool is_back(void) {
    return the->back_ns && rt_loop_now(the->loop) >= the->back_ns;
}

static bool is_away(const struct storage_ledger *item) {
    return item->is_away && !is_back();
}

static struct storage_ledger *stored(int64_t id) {
    assert(id >= 0 && id < STORAGE_LEDGERS);
    return &the->ledgers[id];
}

static void ledger_close_at(struct storage_ledger *item, int64_t last) {
    item->is_closed = item->is_fenced = true;
    item->last = last;
}

void storage_fence(struct storage *storage, int64_t ledger) {
    struct storage_ledger *item = &storage->ledgers[ledger];
    if (!item->is_closed) ledger_close_at(item, (int64_t)item->count - 1);
}

static int64_t length_of(const struct storage_ledger *item, int64_t last) {
    int64_t length = 0;
    for (int64_t i = 0; i <= last; i++) length += (int64_t)item->entries[i].size;
    return length;
}

static const struct rt_bytes writer_bookies[] = {RT_BYTES_LITERAL("b0")};
static const struct proto_ledger_segment whole = {.bookies = writer_bookies};

static struct ledger *handle_new(int64_t id, bool is_writer) {
    const struct storage_ledger *item = stored(id);
    struct ledger *ledger = RT_NEW(struct ledger);
    *ledger = (struct ledger){.id = id, .is_writer = is_writer, .last = -1};
    ledger->metadata = (struct proto_ledger_metadata){
        .version = 3,
        .ensemble_size = 1,
        .write_quorum = 1,
        .ack_quorum = 1,
        .state = item->is_closed ? PROTO_LEDGER_CLOSED : PROTO_LEDGER_OPEN,
        .last_entry = item->is_closed ? item->last : -1,
        .length = item->is_closed ? length_of(item, item->last) : 0,
        .segments = &whole,
        .segment_count = 1,
        .digest = PROTO_DIGEST_CRC32C};
    // Readers of an open ledger learn that an entry is confirmed only from the next entry.
    if (!is_writer) ledger->last = item->is_closed ? item->last : (int64_t)item->count - 2;
    ledger->length = length_of(item, ledger->last);
    return ledger;
}

static void created(struct call *call, rt_err err) {
    struct ledger_open *open = call->op;
    if (the->has_few_bookies) err = RT_EUNREACHABLE;
    if (happens(call) && !the->has_few_bookies) {
        int64_t id = the->next_id++;
        *stored(id) = (struct storage_ledger){.is_there = true, .last = -1};
        if (!err) open->ledger = handle_new(id, true);
    }
    ((ledger_open_done_fn *)call->done)(open, err);
}

void ledger_create(struct ledger_client *client, struct ledger_open *open,
                   const struct ledger_recipe *recipe, ledger_open_done_fn *done) {
    (void)client;
    (void)recipe;
    memset(open, 0, sizeof(*open));
    call_new(created, open, (void *)done, true);
}

static void opened(struct call *call, rt_err err) {
    struct ledger_open *open = call->op;
    struct storage_ledger *item = stored(call->id);
    if (!err && !item->is_there) err = RT_ENOTFOUND;
    if (!err && is_away(item)) err = RT_EUNREACHABLE;
    if (call->recovers && happens(call) && item->is_there && !is_away(item))
        storage_fence(the, call->id);
    if (!err) open->ledger = handle_new(call->id, false);
    ((ledger_open_done_fn *)call->done)(open, err);
}

void ledger_open(struct ledger_client *client, struct ledger_open *open, int64_t id,
                 struct rt_bytes password, enum ledger_purpose purpose, ledger_open_done_fn *done) {
    (void)client;
    (void)password;
    memset(open, 0, sizeof(*open));
    struct call *call = call_new(opened, open, (void *)done, true);
    call->id = id;
    call->recovers = purpose == LEDGER_RECOVER;
}

void ledger_free(struct ledger *ledger) {
    rt_free(ledger);
}

int64_t ledger_id(const struct ledger *ledger) {
    return ledger->id;
}

const struct proto_ledger_metadata *ledger_metadata(const struct ledger *ledger) {
    return &ledger->metadata;
}

// No ledger of this storage comes from a backup.
bool ledger_is_archived(const struct proto_ledger_metadata *metadata) {
    (void)metadata;
    return false;
}

int64_t ledger_last_confirmed(const struct ledger *ledger) {
    return ledger->last;
}

int64_t ledger_length(const struct ledger *ledger) {
    return ledger->length;
}

// After its first failure a writer accepts no more entries.
static void appended(struct call *call, rt_err err) {
    struct ledger *ledger = call->ledger;
    struct storage_ledger *item = stored(ledger->id);
    if (!err && (item->is_fenced || !item->is_there)) err = RT_ELOCKED;
    if (!err && is_away(item)) err = RT_EUNREACHABLE;
    if (ledger->failure) err = ledger->failure;
    if (happens(call) && !item->is_fenced && !ledger->failure && !is_away(item)) {
        item->entries = rt_realloc(item->entries, (item->count + 1) * sizeof(struct rt_buf));
        item->entries[item->count++] = call->data;
        call->data = (struct rt_buf){0};
    }
    ledger->failure = err;
    if (!err) ledger->last = (int64_t)item->count - 1;
    if (!err) ledger->length += (int64_t)item->entries[ledger->last].size;
    ((ledger_add_done_fn *)call->done)(call->op, err);
}

rt_err ledger_append(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                     ledger_add_done_fn *done) {
    if (ledger->failure) return ledger->failure;
    if (the->refusal) return the->refusal;
    add->entry = ledger->next++;
    struct call *call = call_new(appended, add, (void *)done, false);
    call->is_append = true;
    call->ledger = ledger;
    rt_buf_append(&call->data, rt_slice_bytes(payload));
    return RT_OK;
}

rt_err ledger_append_summed(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                            uint32_t crc32c, ledger_add_done_fn *done) {
    assert(rt_crc32c(0, rt_slice_bytes(payload)) == crc32c);
    return ledger_append(ledger, add, payload, done);
}

static void read_done(struct call *call, rt_err err) {
    struct ledger_read *read = call->op;
    const struct ledger *ledger = call->ledger;
    const struct storage_ledger *item = stored(ledger->id);
    if (!err && is_away(item)) err = RT_EUNREACHABLE;
    const int64_t last = item->lost_from ? item->lost_from - 1 : ledger->last;
    if (!err && (!item->is_there || read->first > last)) err = RT_ENOTFOUND;
    if (!err && item->is_damaged && !read->first) err = RT_ECORRUPT;
    unsigned count = 0;
    while (!err && count < read->count_max && read->first + count <= last) count++;
    if (count) read->entries = rt_alloc_zero(count, sizeof(*read->entries));
    for (; read->count < count; read->count++) {
        int64_t entry = read->first + read->count;
        read->entries[read->count].entry = entry;
        read->entries[read->count].payload =
            rt_slice_copy(rt_loop_slabs(the->loop), NULL, rt_buf_bytes(&item->entries[entry]));
    }
    ((ledger_read_done_fn *)call->done)(read, err);
}

void ledger_read(struct ledger *ledger, struct ledger_read *read, ledger_read_done_fn *done) {
    read->entries = NULL;
    read->count = 0;
    call_new(read_done, read, (void *)done, false)->ledger = ledger;
}

void ledger_read_fini(struct ledger_read *read) {
    for (unsigned i = 0; i < read->count; i++) rt_slice_drop(&read->entries[i].payload);
    rt_free(read->entries);
    read->entries = NULL;
    read->count = 0;
}

static void closed(struct call *call, rt_err err) {
    struct ledger *ledger = call->ledger;
    struct storage_ledger *item = stored(ledger->id);
    if (!err && !item->is_there) err = RT_ENOTFOUND;
    if (!err && item->is_closed && item->last != ledger->last) err = RT_ELOCKED;
    if (happens(call) && item->is_there && !item->is_closed) ledger_close_at(item, ledger->last);
    if (!ledger->failure) ledger->failure = RT_ECLOSED;
    ((ledger_op_done_fn *)call->done)(call->op, err);
}

void ledger_close(struct ledger *ledger, struct ledger_op *op, ledger_op_done_fn *done) {
    call_new(closed, op, (void *)done, true)->ledger = ledger;
}

// DELETING

static struct storage_record *record_of(const struct rt_buf *path);

// Returns the ledgers of a topic: first from its pages, then from its record.
static struct proto_ml_info ledgers_all(const struct storage_record *topic,
                                        struct rt_arena *arena) {
    struct broker_log_record record;
    struct rt_buf all = {0}, path = {0};
    rt_err err = broker_record_decode(rt_buf_bytes(&topic->data), arena, &record);
    for (size_t i = 0; !err && i < record.directory.count; i++) {
        const struct broker_page *page = &record.directory.pages[i];
        struct proto_ml_info rows = {0};
        rt_buf_clear(&path);
        broker_page_path(rt_bytes_of(topic->path + strlen("/managed-ledgers/")), BROKER_PAGE_ROWS,
                         page->id, &path);
        const struct storage_record *stored = record_of(&path);
        if (!stored->is_there) the->broken = "a record names a page that does not exist";
        if (stored->is_there)
            err = broker_page_decode(rt_buf_bytes(&stored->data), page, arena, &rows);
        rt_buf_append(&all, RT_BYTES(rows.ledgers, rows.ledger_count * sizeof(*rows.ledgers)));
    }
    assert(!err);
    struct proto_ml_info info = record.info;
    rt_buf_append(&all, RT_BYTES(info.ledgers, info.ledger_count * sizeof(*info.ledgers)));
    info.ledgers = (const void *)rt_arena_copy(arena, rt_buf_bytes(&all)).data;
    info.ledger_count = all.size / sizeof(*info.ledgers);
    rt_buf_fini(&all);
    rt_buf_fini(&path);
    return info;
}

static bool record_names(const struct storage_record *record, int64_t id) {
    struct rt_arena arena = {0};
    struct proto_ml_info info = {0};
    struct proto_ml_cursor cursor = {0};
    bool is_cursor = strstr(record->path, "/persistent/x/") != NULL, names = false;
    rt_err err = is_cursor ? proto_pb_decode(&proto_ml_cursor_message, rt_buf_bytes(&record->data),
                                             &arena, &cursor)
                           : RT_OK;
    assert(!err);
    if (!is_cursor) info = ledgers_all(record, &arena);
    for (size_t i = 0; i < info.ledger_count; i++) {
        const struct proto_ml_ledger *item = &info.ledgers[i];
        names |= item->ledger == id && !item->offload.bookkeeper_deleted;
    }
    if (is_cursor) names = cursor.cursor_ledger == id;
    rt_arena_fini(&arena);
    return names;
}

static void deleted(struct call *call, rt_err err) {
    struct storage_ledger *item = stored(call->id);
    if (!err && !item->is_there) err = RT_ENOTFOUND;
    if (happens(call)) item->is_there = false;
    ((ledger_op_done_fn *)call->done)(call->op, err);
}

void ledger_delete(struct ledger_client *client, struct ledger_op *op, int64_t id,
                   ledger_op_done_fn *done) {
    (void)client;
    for (unsigned i = 0; i < STORAGE_RECORDS; i++) {
        const struct storage_record *record = &the->records[i];
        if (record->is_there && !strstr(record->path, MANAGED_INTENTS_PATH) &&
            !strstr(record->path, BROKER_PAGES_ROOT) && record_names(record, id))
            the->broken = "a ledger was deleted that a record names";
    }
    call_new(deleted, op, (void *)done, true)->id = id;
}

// RECORDS

static struct storage_record *record_of(const struct rt_buf *path) {
    struct storage_record *unused = NULL;
    for (unsigned i = 0; i < STORAGE_RECORDS; i++) {
        struct storage_record *record = &the->records[i];
        if (rt_bytes_equal(rt_bytes_of(record->path), rt_buf_bytes(path))) return record;
        if (!record->path[0] && !unused) unused = record;
    }
    assert(unused && path->size < STORAGE_PATH_MAX);
    memcpy(unused->path, path->data, path->size);
    return unused;
}

static struct call *record_call(void (*answer)(struct call *, rt_err), struct meta_record_op *op,
                                struct rt_bytes path, meta_record_done_fn *done) {
    *op = (struct meta_record_op){0};
    struct call *call = call_new(answer, op, (void *)done, true);
    rt_buf_append(&call->path, path);
    op->request = (void *)call;
    return call;
}

static void record_end(struct call *call, const struct storage_record *record, rt_err err) {
    struct meta_record_op *op = call->op;
    op->version = record->version;
    op->made_zxid = record->made_zxid;
    ((meta_record_done_fn *)call->done)(op, err);
}

static void record_was_read(struct call *call, rt_err err) {
    const struct storage_record *record = record_of(&call->path);
    if (!err && !record->is_there) err = RT_ENOTFOUND;
    if (!err)
        ((struct meta_record_op *)call->op)->data =
            rt_arena_copy(call->arena, rt_buf_bytes(&record->data));
    record_end(call, record, err);
}

static void root_was_read(struct call *call, rt_err err) {
    struct meta_record_op *op = call->op;
    op->made_ms = (int64_t)the->founded_ms;
    ((meta_record_done_fn *)call->done)(op, err);
}

static void old_record_was_read(struct call *call, rt_err err) {
    record_end(call, record_of(&call->path), err ? err : RT_ENOTFOUND);
}

void meta_record_read(struct meta_records *records, struct meta_record_op *op, struct rt_bytes path,
                      struct rt_arena *arena, struct meta_client_watch *watch,
                      meta_record_done_fn *done) {
    (void)records;
    (void)watch;
    if (rt_bytes_equal(path, RT_BYTES_LITERAL("/managed-ledgers"))) {
        record_call(root_was_read, op, path, done);
        return;
    }
    record_call(the->is_behind ? old_record_was_read : record_was_read, op, path, done)->arena =
        arena;
}

void meta_record_stat(struct meta_records *records, struct meta_record_op *op, struct rt_bytes path,
                      meta_record_done_fn *done) {
    (void)records;
    (void)op;
    (void)done;
    rt_panic("only custody and pins ask for %.*s, and this storage has neither", (int)path.size,
             (const char *)path.data);
}

void meta_record_list(struct meta_records *, struct meta_record_op *, struct rt_bytes path,
                      struct rt_arena *, struct meta_client_watch *, meta_record_done_fn *) {
    rt_panic("only a forced deletion lists %.*s, and this storage has none", (int)path.size,
             (const char *)path.data);
}

void meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, struct rt_arena *arena,
                        struct meta_client_watch *watch, meta_record_done_fn *done) {
    (void)records;
    (void)watch;
    record_call(record_was_read, op, path, done)->arena = arena;
}

static void record_put(struct call *call, struct storage_record *record, int32_t version) {
    rt_buf_clear(&record->data);
    rt_buf_append(&record->data, rt_buf_bytes(&call->data));
    if (!record->is_there) record->made_zxid = (int64_t)the->calls;
    record->is_there = true;
    record->version = version;
}

static void record_created(struct call *call, rt_err err) {
    struct storage_record *record = record_of(&call->path);
    if (!err && record->is_there) err = RT_EEXIST;
    if (happens(call) && !record->is_there) record_put(call, record, 0);
    record_end(call, record, err);
}

void meta_record_create(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, struct rt_bytes data, meta_record_done_fn *done) {
    (void)records;
    rt_buf_append(&record_call(record_created, op, path, done)->data, data);
}

static void child_created(struct call *call, rt_err err) {
    struct storage_record *record = record_of(&call->path);
    size_t parent_size = (size_t)(strrchr(record->path, '/') - record->path);
    for (const struct storage_record *at = the->records; at < the->records + STORAGE_RECORDS;
         at++) {
        if (at->is_there &&
            rt_bytes_equal(rt_bytes_of(at->path), RT_BYTES(record->path, parent_size)))
            return record_created(call, err);
    }
    record_end(call, record, err ? err : RT_ENOTFOUND);
}

void meta_record_create_child(struct meta_records *records, struct meta_record_op *op,
                              struct rt_bytes path, struct rt_bytes data,
                              meta_record_done_fn *done) {
    (void)records;
    rt_buf_append(&record_call(child_created, op, path, done)->data, data);
}

static bool is_topic(const struct storage_record *record) {
    return record->is_there && !strstr(record->path, "/persistent/x/");
}

static bool is_meant(const struct call *call, const struct storage_record *record) {
    return record->is_there && (call->version < 0 || record->version == call->version) &&
           (!call->made_zxid || record->made_zxid == call->made_zxid);
}

static void record_written(struct call *call, rt_err err) {
    struct storage_record *record = record_of(&call->path);
    if (the->record_size_max && call->data.size > the->record_size_max)
        return record_end(call, record, RT_ETOOBIG);
    bool is_same = is_meant(call, record);
    if (!err && !is_same) err = record->is_there ? RT_EAGAIN : RT_ENOTFOUND;
    if (happens(call) && is_same) {
        record_put(call, record, record->version + 1);
        if (the->recorded && is_topic(record)) the->recorded(the);
    }
    record_end(call, record, err);
}

// Brokers recover a ledger when they open it for reading, so they also find its last entry.
static int64_t entries_found(const struct storage *storage, const struct proto_ml_info *info,
                             size_t at) {
    const struct storage_ledger *item = &storage->ledgers[info->ledgers[at].ledger];
    if (info->ledgers[at].offload.complete) return info->ledgers[at].entries;
    if (!item->is_there) return 0;
    if (at + 1 == info->ledger_count)
        return item->is_closed ? item->last + 1 : (int64_t)item->count;
    int64_t readable = item->is_closed ? item->last + 1 : (int64_t)item->count;
    return info->ledgers[at].entries < readable ? info->ledgers[at].entries : readable;
}

// Whether a later ledger has a copy of the entry, among the first `count`.
static bool copy_find(const struct storage *storage, struct proto_ml_position position,
                      int64_t ledger, int64_t count) {
    struct rt_bytes entry =
        rt_buf_bytes(&storage->ledgers[position.ledger].entries[position.entry]);
    for (int64_t i = 0; i < count && ledger > position.ledger; i++) {
        if (rt_bytes_equal(entry, rt_buf_bytes(&storage->ledgers[ledger].entries[i]))) return true;
    }
    return false;
}

bool storage_last_recovery_has(const struct storage *storage, struct proto_ml_position position) {
    struct rt_arena arena = {0};
    struct proto_ml_info info = {0};
    bool has = false;
    for (unsigned i = 0; i < STORAGE_RECORDS; i++) {
        const struct storage_record *record = &storage->records[i];
        if (!is_topic(record)) continue;
        info = ledgers_all(record, &arena);
        break;
    }
    for (size_t i = 0; i < info.ledger_count && !has; i++) {
        int64_t ledger = info.ledgers[i].ledger, found = entries_found(storage, &info, i);
        has = ledger == position.ledger ? position.entry < found
                                        : copy_find(storage, position, ledger, found);
    }
    rt_arena_fini(&arena);
    return has;
}

void meta_record_write(struct meta_records *records, struct meta_record_op *op,
                       struct rt_bytes path, struct rt_bytes data, int32_t version,
                       meta_record_done_fn *done) {
    (void)records;
    struct call *call = record_call(record_written, op, path, done);
    rt_buf_append(&call->data, data);
    call->version = version;
}

static void record_deleted(struct call *call, rt_err err) {
    struct storage_record *record = record_of(&call->path);
    bool is_same = is_meant(call, record);
    if (!err && !is_same) err = record->is_there ? RT_EAGAIN : RT_ENOTFOUND;
    if (happens(call) && is_same) record->is_there = false;
    record_end(call, record, err);
}

void meta_record_delete(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, int32_t version, meta_record_done_fn *done) {
    (void)records;
    record_call(record_deleted, op, path, done)->version = version;
}

void meta_record_change(struct meta_records *records, struct meta_record_op *op,
                        const struct meta_record_arguments *change, meta_record_done_fn *done) {
    assert(change->verb == META_RECORD_WRITE || change->verb == META_RECORD_DELETE);
    if (change->verb == META_RECORD_WRITE)
        meta_record_write(records, op, change->path, change->data, change->version, done);
    else
        meta_record_delete(records, op, change->path, change->version, done);
    ((struct call *)(void *)op->request)->made_zxid = change->made_zxid;
}

void meta_record_cancel(struct meta_record_op *op) {
    struct call *call = (void *)op->request;
    call->fault = (struct storage_fault){.err = RT_ECANCELED};
    call->needs_metadata = false;
    rt_list_each_safe (node, &the->waiting) {
        if (node != &call->link) continue;
        rt_list_remove(node);
        rt_defer(the->loop, &call->task);
    }
}

// Records are not watched here.
void meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch) {
    (void)records;
    (void)watch;
}

bool meta_records_are_all_reachable(const struct meta_records *records) {
    (void)records;
    return !the->is_away;
}

size_t meta_records_size_max(const struct meta_records *records, struct rt_bytes path) {
    (void)records;
    (void)path;
    return the->record_size_max ? the->record_size_max : PROTO_ZK_PULSAR_FRAME_SIZE_MAX;
}

// BOOKIES b0 to b2. Ledgers that cannot be reached are stored on b0 only.

static struct bookie_registration registrations[STORAGE_BOOKIES] = {
    {.id = RT_BYTES((const uint8_t *)"b0", 2)},
    {.id = RT_BYTES((const uint8_t *)"b1", 2)},
    {.id = RT_BYTES((const uint8_t *)"b2", 2)}};

bool bookie_registry_is_ready(const struct bookie_registry *registry) {
    (void)registry;
    return true;
}

size_t bookie_registry_count(const struct bookie_registry *registry) {
    (void)registry;
    return the->is_unregistered && !is_back() ? STORAGE_BOOKIES - 1 : STORAGE_BOOKIES;
}

bool ledger_client_has_bookies(struct ledger_client *client, const struct ledger_recipe *recipe) {
    (void)client;
    return recipe->shape.ensemble_size <= bookie_registry_count(NULL);
}

size_t bookie_registry_frame_size_max(const struct bookie_registry *registry, size_t assumed) {
    (void)registry;
    return assumed;
}

const struct bookie_registration *bookie_registry_find(const struct bookie_registry *registry,
                                                       struct rt_bytes id) {
    (void)registry;
    for (unsigned i = the->is_unregistered && !is_back(); i < STORAGE_BOOKIES; i++) {
        if (rt_bytes_equal(registrations[i].id, id)) return &registrations[i];
    }
    return NULL;
}

static void looked(struct call *call, rt_err err) {
    static const struct rt_bytes first = RT_BYTES((const uint8_t *)"b0", 2);
    static const struct proto_ledger_segment segment = {0, &first};
    static const struct proto_ledger_metadata metadata = {.ensemble_size = 1,
                                                          .write_quorum = 1,
                                                          .ack_quorum = 1,
                                                          .segments = &segment,
                                                          .segment_count = 1};
    struct ledger_store_op *op = call->op;
    op->metadata = &metadata;
    if (!err && !stored(call->id)->is_there) err = RT_ENOTFOUND;
    ((ledger_store_done_fn *)call->done)(op, err);
}

bool ledger_store_is_suspended(const struct ledger_store *) {
    return false;
}

void ledger_store_read(struct ledger_store *store, struct ledger_store_op *op, int64_t ledger,
                       struct rt_arena *arena, struct meta_client_watch *watch,
                       ledger_store_done_fn *done) {
    (void)store;
    (void)arena;
    (void)watch;
    call_new(looked, op, (void *)done, true)->id = ledger;
}

// CREATING AND FREEING

void storage_init(struct storage *storage, struct rt_loop *loop) {
    memset(storage, 0, sizeof(*storage));
    storage->loop = loop;
    rt_list_init(&storage->waiting);
    the = storage;
}

void storage_fini(struct storage *storage) {
    for (int64_t id = 0; id < storage->next_id; id++) {
        struct storage_ledger *item = &storage->ledgers[id];
        for (size_t i = 0; i < item->count; i++) rt_buf_fini(&item->entries[i]);
        rt_free(item->entries);
    }
    for (unsigned i = 0; i < STORAGE_RECORDS; i++) rt_buf_fini(&storage->records[i].data);
    the = NULL;
}

struct managed_context storage_context(struct storage *storage) {
    static char clients[4];  // only their addresses are used
    return (struct managed_context){.loop = storage->loop,
                                    .records = (struct meta_records *)(void *)&clients[0],
                                    .ledgers = (struct ledger_client *)(void *)&clients[1],
                                    .store = (struct ledger_store *)(void *)&clients[2],
                                    .registry = (struct bookie_registry *)(void *)&clients[3]};
}
