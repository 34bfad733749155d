#include "broker/storage/backup/source.h"

#include <assert.h>
#include <inttypes.h>

#include "bookie/client/archive.h"
#include "runtime/hash.h"
#include "runtime/log.h"

enum {
    GETS_MAX = 16,
    IDLE_MS = 30000,
    CACHE_BYTES_MAX = 64 << 20,
    CACHE_SHARE = 16,  // at most this part of the machine's memory, for all loops together
    TIMEOUT_MS = 5000  // readers try again, and a topic that closes waits for its reads
};

struct backup_source {
    struct ledger_archive archive;
    struct rt_loop *loop;
    struct meta_records *records;
    struct rt_arena arena;
    struct meta_record_op record;
    struct backup_restored restored;
    struct backup_login login;
    struct backup_place place;      // its store is NULL until the record has been read
    struct source_piece *pieces;    // uthash
    struct rt_list queued, cached;  // of these, the oldest first
    size_t cached_bytes;
    unsigned gets, answers;  // under way
    bool is_at_record, is_closing_store;
    struct rt_why problem;
    struct rt_log_limit log;
    struct rt_timer idle;  // empties the cache
    struct rt_task store_closed, *closed;
};

struct source_piece {
    struct piece_key {
        int64_t ledger, first_entry;
    } key;
    UT_hash_handle hh;
    struct backup_source *source;
    struct backup_piece where;
    struct backup_key ledger_key;  // if it is sealed
    struct rt_list link, readers;
    struct rt_arena arena;
    struct object_get get;              // has the clear bytes once they are checked
    struct backup_piece_reader reader;  // at the first entry
    bool is_sealed, is_cached;
};

struct source_read {
    struct backup_source *source;
    struct ledger_read *range;
    struct rt_list link;
    struct rt_task task;
};

static void end_if_idle(struct backup_source *self) {
    if (!self->closed || self->is_at_record || self->is_closing_store || self->answers) return;
    assert(!self->pieces && !self->gets);
    rt_defer(self->loop, self->closed);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

// ANSWERS

static void on_answer_due(struct rt_task *task) {
    struct source_read *read = rt_container_of(task, struct source_read, task);
    struct backup_source *self = read->source;
    ledger_archive_answer(read->range);
    rt_free(read);
    self->answers--;
    end_if_idle(self);
}

static void answer_later(struct source_read *read) {
    rt_task_init(&read->task, on_answer_due, "backup.read");
    rt_defer(read->source->loop, &read->task);
}

// The entries are copied, so that a small one does not keep its piece in memory.
static void entries_deliver(const struct source_piece *piece, struct ledger_read *range) {
    struct rt_loop *loop = piece->source->loop;
    struct backup_piece_reader reader = piece->reader;
    struct rt_bytes payload;
    while (reader.entry < range->first && backup_piece_next(&reader, &payload)) continue;
    const uint8_t *from = reader.rest.at;
    bool is_full = false;
    while (range->count < range->count_max && !is_full && backup_piece_next(&reader, &payload)) {
        range->entries[range->count++] =
            (struct ledger_entry){reader.entry - 1, reader.length, rt_slice_static(payload)};
        is_full = range->size_max && (size_t)(reader.rest.at - from) >= range->size_max;
    }
    struct rt_slice all = rt_slice_copy(rt_loop_slabs(loop), &rt_loop_machine(loop)->budget,
                                        RT_BYTES(from, (size_t)(reader.rest.at - from)));
    for (unsigned i = 0; i < range->count; i++) {
        struct rt_slice *slice = &range->entries[i].payload;
        *slice = rt_slice_sub(all, slice->size ? (size_t)(slice->data - from) : 0, slice->size);
    }
    rt_slice_drop(&all);
}

static void readers_answer(struct source_piece *piece) {
    for (struct rt_list *node; (node = rt_list_pop_front(&piece->readers));) {
        struct source_read *read = rt_container_of(node, struct source_read, link);
        if (piece->is_cached) entries_deliver(piece, read->range);
        answer_later(read);
    }
}

// PIECES

// Answers the readers of a piece and frees it. They fail if the piece is not cached.
static void piece_drop(struct source_piece *piece) {
    struct backup_source *self = piece->source;
    readers_answer(piece);
    if (piece->is_cached) self->cached_bytes -= rt_slab_charge_size(piece->where.size);
    HASH_DEL(self->pieces, piece);
    rt_list_remove(&piece->link);
    rt_slice_drop(&piece->get.data);
    rt_arena_fini(&piece->arena);
    rt_free(piece);
}

static void pieces_drop(struct rt_list *list) {
    rt_list_each_safe (link, list) piece_drop(rt_container_of(link, struct source_piece, link));
}

static void cache_trim(struct backup_source *self) {
    const struct rt_machine *machine = rt_loop_machine(self->loop);
    size_t limit = machine->budget.limit_bytes / CACHE_SHARE / machine->loop_count;
    if (limit > CACHE_BYTES_MAX) limit = CACHE_BYTES_MAX;
    // The newest piece stays, so that a reader of single entries does not fetch it for each.
    while (self->cached_bytes > limit && self->cached.next != self->cached.prev)
        piece_drop(rt_container_of(self->cached.next, struct source_piece, link));
}

static void on_cache_idle_timeout(struct rt_timer *timer) {
    pieces_drop(&rt_container_of(timer, struct backup_source, idle)->cached);
}

static void problem_log(struct backup_source *self) {
    if (!self->closed && rt_log_allows(&self->log, "restore"))
        rt_log_error("restore", "entries cannot be read from the backup why=\"%s\"",
                     self->problem.text);
}

static rt_err piece_open(struct source_piece *piece) {
    struct rt_loop *loop = piece->source->loop;
    struct rt_slice *data = &piece->get.data;
    if (piece->is_sealed) {
        struct rt_buf plain = {0};
        rt_err err = backup_piece_unseal(rt_slice_bytes(*data), &piece->ledger_key, &plain);
        rt_slice_drop(data);
        if (!err)
            *data = rt_slice_copy(rt_loop_slabs(loop), &rt_loop_machine(loop)->budget,
                                  rt_buf_bytes(&plain));
        rt_buf_fini(&plain);
        if (err) return err;
    }
    return backup_piece_open(rt_slice_bytes(*data), piece->key.ledger, &piece->where,
                             &piece->reader);
}

static void gets_start(struct backup_source *self);

static void on_piece_fetched(struct object_get *get, rt_err err) {
    struct source_piece *piece = rt_container_of(get, struct source_piece, get);
    struct backup_source *self = piece->source;
    self->gets--;
    if (!err && (err = piece_open(piece)))
        rt_why_write(&get->why, "%s is damaged at offset %" PRIu64, get->key, get->offset);
    if (err) {
        self->problem = get->why;
        rt_why_prepend(&self->problem, err, "ledger %" PRId64, piece->key.ledger);
        problem_log(self);
    }
    if (err == RT_EUNREACHABLE) pieces_drop(&self->queued);
    if (err || self->closed) {
        piece_drop(piece);
    } else {
        piece->is_cached = true;
        self->cached_bytes += rt_slab_charge_size(piece->where.size);
        rt_list_push_back(&self->cached, &piece->link);
        readers_answer(piece);
        cache_trim(self);
        rt_timer_after(&self->idle, IDLE_MS * RT_NS_PER_MS);
    }
    gets_start(self);
}

static void on_restore_record_read(struct meta_record_op *op, rt_err err) {
    struct backup_source *self = rt_container_of(op, struct backup_source, record);
    struct rt_why *why = &self->problem;
    self->is_at_record = false;
    if (self->closed) return end_if_idle(self);
    if (err) rt_why_write(why, BACKUP_RESTORED_PATH ": %s", rt_err_text(err));
    if (!err) err = backup_restored_decode(op->data, &self->arena, &self->restored, why);
    if (!err)
        err = backup_restored_place(&self->restored, self->login, &self->arena, &self->place, why);
    self->place.settings.wait_timeout_ms = TIMEOUT_MS;
    if (!err) err = object_store_open(self->loop, &self->place.settings, &self->place.store, why);
    if (!err) return gets_start(self);
    problem_log(self);
    pieces_drop(&self->queued);
}

static void gets_start(struct backup_source *self) {
    if (rt_list_is_empty(&self->queued) || self->is_at_record) return;
    if (!self->place.store) {
        self->is_at_record = true;
        rt_arena_clear(&self->arena);
        return meta_record_read(self->records, &self->record,
                                RT_BYTES_LITERAL(BACKUP_RESTORED_PATH), &self->arena, NULL,
                                on_restore_record_read);
    }
    for (struct rt_list *node;
         self->gets < GETS_MAX && (node = rt_list_pop_front(&self->queued));) {
        struct source_piece *piece = rt_container_of(node, struct source_piece, link);
        const char *key = backup_object_key(&self->place, BACKUP_PACKS, self->restored.instance,
                                            piece->where.pack, &piece->arena);
        piece->get = (struct object_get){.key = key,
                                         .offset = piece->where.offset,
                                         .size = piece->where.size,
                                         .done = on_piece_fetched};
        self->gets++;
        object_get(self->place.store, &piece->get);
    }
}

static struct source_piece *piece_find_or_queue(struct backup_source *self, int64_t ledger,
                                                struct backup_piece where) {
    const struct piece_key key = {ledger, where.first_entry};
    struct source_piece *piece;
    HASH_FIND(hh, self->pieces, &key, sizeof(key), piece);
    if (piece) return piece;
    piece = RT_NEW(struct source_piece);
    *piece = (struct source_piece){
        .key = key, .source = self, .where = where, .arena.chunk_size = RT_WHY_SIZE};
    rt_list_init(&piece->readers);
    HASH_ADD(hh, self->pieces, key, sizeof(key), piece);
    rt_list_push_back(&self->queued, &piece->link);
    return piece;
}

static void source_read(struct ledger_archive *archive, struct ledger_read *range, int64_t ledger,
                        struct rt_bytes note) {
    struct backup_source *self = rt_container_of(archive, struct backup_source, archive);
    struct source_read *read = RT_NEW(struct source_read);
    struct backup_piece where;
    *read = (struct source_read){.source = self, .range = range};
    self->answers++;
    if (!backup_note_find(note, range->first, &where)) {
        rt_why_write(&self->problem, "ledger %" PRId64 ": its metadata is invalid", ledger);
        problem_log(self);
        return answer_later(read);
    }
    struct source_piece *piece = piece_find_or_queue(self, ledger, where);
    piece->is_sealed = backup_note_key(note, &piece->ledger_key);
    rt_list_push_back(&piece->readers, &read->link);
    if (!piece->is_cached) return gets_start(self);
    rt_list_remove(&piece->link);
    rt_list_push_back(&self->cached, &piece->link);
    readers_answer(piece);
}

// OPENING AND CLOSING

static struct backup_source *source_of(const struct ledger_client *client) {
    return rt_container_of(ledger_client_archive(client), struct backup_source, archive);
}

void backup_source_open(struct rt_loop *loop, struct meta_records *records,
                        struct ledger_client *client) {
    struct backup_source *self = RT_NEW(struct backup_source);
    *self = (struct backup_source){.archive = {source_read}, .loop = loop, .records = records};
    self->log.burst = 1;
    rt_list_init(&self->queued);
    rt_list_init(&self->cached);
    rt_timer_init(&self->idle, loop, on_cache_idle_timeout, "backup.source_idle");
    ledger_client_set_archive(client, &self->archive);
}

void backup_source_set_login(struct ledger_client *client, struct backup_login login) {
    source_of(client)->login = login;
}

static void on_store_closed(struct rt_task *task) {
    struct backup_source *self = rt_container_of(task, struct backup_source, store_closed);
    self->is_closing_store = false;
    end_if_idle(self);
}

void backup_source_close(struct ledger_client *client, struct rt_task *closed) {
    struct backup_source *self = source_of(client);
    ledger_client_set_archive(client, NULL);
    self->closed = closed;
    rt_timer_cancel(&self->idle);
    pieces_drop(&self->queued);
    pieces_drop(&self->cached);
    if (self->is_at_record) meta_record_cancel(&self->record);
    self->is_closing_store = self->place.store != NULL;
    rt_task_init(&self->store_closed, on_store_closed, "backup.source_closed");
    if (self->place.store) object_store_close(self->place.store, &self->store_closed);
    end_if_idle(self);
}

const char *backup_source_problem(const struct ledger_client *client) {
    return source_of(client)->problem.text;
}
