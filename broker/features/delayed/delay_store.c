// Stores runs of delayed entries in ledgers. The life of such a ledger:
//
//   created -> all pieces appended -> closed -> listed in the topic's property -> run out of memory
//   all entries were due -> removed from the property -> deleted
//
// So the property never lists a ledger that is incomplete or does not exist. A run that cannot be
// stored stays in memory.
#include <inttypes.h>

#include "broker/features/delayed/delaying.h"
#include "broker/storage/log/origin.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

enum {
    NEAR_MS = 60000,  // a run that ends sooner is not stored
    LOAD_COUNT = 64,  // pieces at once
    IDS_MAX = 100000
};

static void file_next_step_run(struct broker_delay_file *file);

static struct ledger_client *ledgers_of(const struct broker_delaying *self) {
    return self->feature.topic->topics->storage->context.ledgers;
}

// FILES

static struct broker_delay_file *file_new(struct broker_delaying *self,
                                          struct broker_delay_run *run, int64_t id) {
    struct broker_delay_file *file = RT_NEW(struct broker_delay_file);
    file->delaying = self;
    file->id = id;
    file->run = run;
    run->file = file;
    rt_list_push_back(&self->files, &file->link);
    return file;
}

static void file_detach_from_run(struct broker_delay_file *file) {
    if (file->run) file->run->file = NULL;
    file->run = NULL;
}

static void ledger_handle_free(struct broker_delay_file *file) {
    if (file->ledger) ledger_free(file->ledger);
    file->ledger = NULL;
}

static void file_free(struct broker_delay_file *file) {
    file_detach_from_run(file);
    ledger_handle_free(file);
    rt_list_remove(&file->link);
    rt_free(file);
}

// The topic is not freed while an operation is under way.
static void file_op_begin(struct broker_delay_file *file) {
    file->is_busy = true;
    broker_topic_hold(file->delaying->feature.topic);
}

static void file_op_end(struct broker_delay_file *file) {
    struct broker_topic *topic = file->delaying->feature.topic;
    file->is_busy = false;
    file_next_step_run(file);
    broker_topic_drop(topic);
}

// DELETING

static void on_ledger_deleted(struct ledger_op *op, rt_err err) {
    struct broker_delay_file *file = rt_container_of(op, struct broker_delay_file, op);
    struct broker_topic *topic = file->delaying->feature.topic;
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("broker", "a ledger of delays stays behind topic=%s ledger=%" PRId64 " err=%s",
                    topic->full, file->id, rt_err_name(err));
    file_free(file);
    broker_topic_drop(topic);
}

static void file_delete(struct broker_delay_file *file) {
    ledger_handle_free(file);
    if (file->id < 0) return file_free(file);
    file_op_begin(file);
    ledger_delete(ledgers_of(file->delaying), &file->op, file->id, on_ledger_deleted);
}

// WRITING

static void run_keep_in_memory(struct broker_delay_file *file, rt_err err) {
    rt_log_warn("broker", "delays stay in memory, no ledger takes them topic=%s err=%s",
                file->delaying->feature.topic->full, rt_err_name(err));
    file_detach_from_run(file);
}

static void on_ledger_closed(struct ledger_op *op, rt_err err) {
    struct broker_delay_file *file = rt_container_of(op, struct broker_delay_file, op);
    file->is_closed = !err;
    if (err) run_keep_in_memory(file, err);
    file_op_end(file);
}

static void on_piece_added(struct ledger_add *add, rt_err err) {
    struct broker_delay_file *file = rt_container_of(add, struct broker_delay_file, add);
    file->written++;
    if (err) run_keep_in_memory(file, err);
    file_op_end(file);
}

static void file_append(struct broker_delay_file *file) {
    struct broker_delay_run *run = file->run;
    file_op_begin(file);
    if (file->written == run->piece_count)
        return ledger_close(file->ledger, &file->op, on_ledger_closed);
    const struct broker_delay_piece *piece = &run->pieces[file->written];
    struct rt_bytes bytes = RT_BYTES(run->bytes.data + piece->offset, piece->size);
    struct rt_slab_pool *slabs = rt_loop_slabs(file->delaying->feature.topic->loop);
    struct rt_slice payload = rt_slice_copy(slabs, NULL, bytes);
    rt_err err = ledger_append(file->ledger, &file->add, payload, on_piece_added);
    rt_slice_drop(&payload);
    if (!err) return;
    run_keep_in_memory(file, err);
    file_op_end(file);
}

static void on_ledger_created(struct ledger_open *open, rt_err err) {
    struct broker_delay_file *file = rt_container_of(open, struct broker_delay_file, open);
    if (err)
        run_keep_in_memory(file, err);
    else
        file->ledger = open->ledger;
    if (!err) file->id = ledger_id(open->ledger);
    file_op_end(file);
}

static void file_create(struct broker_delay_file *file) {
    const struct broker_topic *topic = file->delaying->feature.topic;
    const struct proto_ledger_custom custom[] = {
        {RT_BYTES_LITERAL("application"), RT_BYTES_LITERAL("pulsar")},
        {RT_BYTES_LITERAL("component"), RT_BYTES_LITERAL("delayed-index-bucket")},
        {RT_BYTES_LITERAL("pulsar/managed-ledger"), rt_bytes_of(managed_ledger_name(topic->log))}};
    const struct managed_origin origin = {managed_ledger_path(topic->log),
                                          MANAGED_ORIGIN_ANY_VERSION};
    file_op_begin(file);
    managed_origin_create(ledgers_of(file->delaying), &file->open,
                          broker_topic_ledger_recipe(topic), custom,
                          sizeof(custom) / sizeof(custom[0]), origin, on_ledger_created);
}

// THE TOPIC'S PROPERTY that lists the ledgers

static void on_ledger_ids_written(struct managed_op *op, rt_err err) {
    struct broker_delaying *self = rt_container_of(op, struct broker_delaying, op);
    struct broker_topic *topic = self->feature.topic;
    self->is_naming = false;
    rt_list_each_safe (node, &self->files) {
        struct broker_delay_file *file = rt_container_of(node, struct broker_delay_file, link);
        if (err) continue;  // another broker owns the topic, and it closes
        file->is_named = file->is_in_names;
        if (!file->is_named || !file->run || !file->run->bytes.size) continue;
        rt_buf_fini(&file->run->bytes);
        rt_log_info("broker", "delays put away topic=%s ledger=%" PRId64, topic->full, file->id);
    }
    rt_list_each_safe (node, &self->files) {
        if (!err) file_next_step_run(rt_container_of(node, struct broker_delay_file, link));
    }
    broker_topic_drop(topic);
}

static void ledger_ids_write(struct broker_delaying *self) {
    if (self->is_naming) return;  // later changes are written after that
    self->is_naming = true;
    broker_topic_hold(self->feature.topic);
    rt_buf_clear(&self->names);
    rt_list_each (node, &self->files) {
        struct broker_delay_file *file = rt_container_of(node, struct broker_delay_file, link);
        file->is_in_names = file->run && file->is_closed;
        if (file->is_in_names)
            rt_buf_print(&self->names, "%s%" PRId64, self->names.size ? "," : "", file->id);
    }
    managed_ledger_set_property(self->feature.topic->log, &self->op,
                                rt_bytes_of(BROKER_DELAY_PROPERTY), rt_buf_bytes(&self->names),
                                on_ledger_ids_written);
}

// THE NEXT OPERATION on a ledger

static void file_next_step_run(struct broker_delay_file *file) {
    struct broker_delaying *self = file->delaying;
    bool is_known = file->is_named || file->is_in_names;
    if (file->is_busy) return;
    if (self->is_closing) {
        file_detach_from_run(file);
        return is_known && !self->deletes ? file_free(file) : file_delete(file);
    }
    if (!file->run) return is_known ? ledger_ids_write(self) : file_delete(file);
    if (!file->ledger && file->id < 0) return file_create(file);
    if (!file->is_closed) return file_append(file);
    if (!file->is_named) ledger_ids_write(self);
}

void broker_delay_store_close(struct broker_delaying *self, bool deletes) {
    self->deletes = deletes;
    rt_list_each_safe (node, &self->files)
        file_next_step_run(rt_container_of(node, struct broker_delay_file, link));
}

// READING

// Whether a later read would fail, too.
static bool is_permanent_error(rt_err err) {
    return err == RT_ENOTFOUND || err == RT_ECORRUPT || err == RT_EACCESS;
}

static void index_rebuild_from_log(struct broker_delay_file *file, rt_err err) {
    rt_log_warn("broker",
                "delays cannot be read, the log is read again topic=%s ledger=%" PRId64 " err=%s",
                file->delaying->feature.topic->full, file->id, rt_err_name(err));
    broker_delaying_reset(file->delaying);
}

static void on_piece_read(struct ledger_read *read, rt_err err) {
    struct broker_delay_file *file = rt_container_of(read, struct broker_delay_file, read);
    struct broker_delaying *self = file->delaying;
    if (!err && file->run)
        err = broker_delay_run_decode_piece(file->run, rt_slice_bytes(read->entries[0].payload));
    ledger_read_fini(read);
    file->is_busy = false;
    if (is_permanent_error(err) && file->run && !self->is_closing)
        index_rebuild_from_log(file, err);
    if (!err && file->run && !self->is_closing)
        broker_delaying_check_due(self);  // after an error, the timer runs it in a second
    else
        file_next_step_run(file);
    broker_topic_drop(self->feature.topic);
}

static void on_run_needs_piece(struct broker_delay_run *run) {
    struct broker_delay_file *file = run->file;
    if (file->is_busy) return;
    file_op_begin(file);
    file->read = (struct ledger_read){.first = (int64_t)run->next_piece, .count_max = 1};
    ledger_read(file->ledger, &file->read, on_piece_read);
}

static void on_run_created(struct broker_delay_run *run) {
    struct broker_delaying *self = rt_container_of(run->delays, struct broker_delaying, index);
    if (run->last_ms < broker_stats_now_ms(self->feature.topic->topics) + NEAR_MS) return;
    file_next_step_run(file_new(self, run, -1));
}

static void on_run_finished(struct broker_delay_run *run) {
    struct broker_delay_file *file = run->file;
    if (file) file_detach_from_run(file);
    broker_delay_run_free(run);
    if (file) file_next_step_run(file);
}

const struct broker_delay_events broker_delay_store_events = {
    .made = on_run_created, .wanted = on_run_needs_piece, .finished = on_run_finished};

// LOADING the ledgers one after the other, before anything is delivered

static void load_next(struct broker_delaying *self);

static void load_end(struct broker_delay_file *file, rt_err err) {
    struct broker_delaying *self = file->delaying;
    struct broker_topic *topic = self->feature.topic;
    file->is_busy = false;
    if (err && !self->is_closing) index_rebuild_from_log(file, err);
    if (err || self->is_closing) {
        self->is_loading = false;
        broker_topic_wake(topic);
        file_next_step_run(file);
    } else {
        load_next(self);
    }
    broker_topic_drop(topic);
}

static void load_more(struct broker_delay_file *file);

static void on_pieces_loaded(struct ledger_read *read, rt_err err) {
    struct broker_delay_file *file = rt_container_of(read, struct broker_delay_file, read);
    uint64_t now_ms = broker_stats_now_ms(file->delaying->feature.topic->topics);
    for (unsigned i = 0; i < read->count && !err; i++, file->written++)
        err = broker_delay_run_restore_piece(file->run, rt_slice_bytes(read->entries[i].payload),
                                             now_ms);
    ledger_read_fini(read);
    if (err || file->delaying->is_closing) return load_end(file, err);
    load_more(file);
}

static void load_more(struct broker_delay_file *file) {
    if ((int64_t)file->written > ledger_last_confirmed(file->ledger)) return load_end(file, RT_OK);
    file->read = (struct ledger_read){.first = (int64_t)file->written, .count_max = LOAD_COUNT};
    ledger_read(file->ledger, &file->read, on_pieces_loaded);
}

static void on_ledger_opened(struct ledger_open *open, rt_err err) {
    struct broker_delay_file *file = rt_container_of(open, struct broker_delay_file, open);
    if (err) return load_end(file, err);
    file->ledger = open->ledger;
    load_more(file);
}

static void load_next(struct broker_delaying *self) {
    const struct ledger_recipe *recipe = &self->feature.topic->topics->options.recipe;
    rt_list_each (node, &self->files) {
        struct broker_delay_file *file = rt_container_of(node, struct broker_delay_file, link);
        if (file->ledger || !file->run) continue;
        file_op_begin(file);
        ledger_open(ledgers_of(self), &file->open, file->id, recipe->password, LEDGER_FOLLOW,
                    on_ledger_opened);
        return;
    }
    self->is_loading = false;
    rt_log_info("broker", "delays loaded topic=%s entries=%" PRIu64, self->feature.topic->full,
                self->index.later.count);
    broker_delaying_check_due(self);
    broker_topic_wake(self->feature.topic);
}

// The list of ids ends at the first invalid number. Delayed entries of further ledgers are found
// again when the topic is read.
void broker_delay_store_load(struct broker_delaying *self, struct rt_bytes ids) {
    size_t at = 0;
    for (unsigned count = 0; count < IDS_MAX && at < ids.size; count++, at++) {
        int64_t id = 0;
        size_t begin_at = at;
        for (; at < ids.size && ids.data[at] >= '0' && ids.data[at] <= '9' && id < INT64_MAX / 20;
             at++)
            id = 10 * id + (ids.data[at] - '0');
        if (at == begin_at || (at < ids.size && ids.data[at] != ',')) break;
        struct broker_delay_file *file = file_new(self, broker_delay_run_new(&self->index), id);
        file->is_closed = file->is_named = file->is_in_names = true;
    }
    self->is_loading = true;
    load_next(self);
}
