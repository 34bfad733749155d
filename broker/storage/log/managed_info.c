#include <string.h>

#include "broker/names/topic.h"
#include "broker/storage/log/pages/internal.h"
#include "broker/storage/log/record_room.h"

enum { INFO_CHUNK_MIN = 256 };

// Shared by all topics that never had an entry, since there are many of them.
static const struct managed_info nothing;

void managed_info_free(const struct managed_info *info) {
    struct managed_info *own = (struct managed_info *)info;
    if (!info || info == &nothing) return;
    rt_arena_fini(&own->arena);
    rt_free(own);
}

rt_err managed_info_decode(struct rt_bytes bytes, const char *name,
                           const struct managed_info **result, struct rt_why *why) {
    *result = &nothing;
    if (!bytes.size) return RT_OK;
    struct managed_info *info = RT_NEW(struct managed_info);
    info->arena.chunk_size = 2 * bytes.size + INFO_CHUNK_MIN;
    struct broker_log_record record;
    if (broker_record_decode(rt_arena_copy(&info->arena, bytes), &info->arena, &record)) {
        managed_info_free(info);
        return rt_why_set(why, RT_ECORRUPT, "cannot decode the managed ledger record of %s", name);
    }
    info->info = record.info;
    info->directory = record.directory;
    info->compression = record.compression;
    info->size = record.size;
    *result = info;
    return RT_OK;
}

static struct rt_bytes property_of(const struct proto_ml_info *info, const char *key) {
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, rt_bytes_of(key)))
            return info->properties[i].value;
    }
    return (struct rt_bytes){0};
}

// Drops the source topic's ledgers, which Pulsar's brokers copy into the record of a shadow topic.
// The shadow topic must neither recover nor delete them.
static void foreign_ledgers_drop(const struct managed_info *info) {
    struct managed_info *own = (struct managed_info *)info;
    if (info == &nothing || !property_of(&info->info, BROKER_SHADOW_SOURCE).size) return;
    own->info.ledger_count = own->directory.count = 0;
    own->info.has_terminated = false;
}

rt_err managed_info_load(struct managed_ledger *ledger, struct rt_bytes bytes, struct rt_why *why) {
    const struct managed_info *info;
    rt_err err = managed_info_decode(bytes, ledger->name, &info, why);
    if (err) return err;
    foreign_ledgers_drop(info);
    managed_info_free(ledger->info);
    ledger->info = info;
    ledger->is_page_due = managed_paging_due(ledger) > 0;
    return RT_OK;
}

void managed_info_drop_pages(struct managed_ledger *ledger) {
    if (!ledger->info) ledger->info = &nothing;
    if (ledger->info != &nothing) ((struct managed_info *)ledger->info)->directory.count = 0;
    ledger->is_page_due = false;
}

void managed_info_add_source(struct managed_ledger *ledger, const char *source) {
    struct managed_info *info = (struct managed_info *)ledger->info;
    if (!source || property_of(&info->info, BROKER_SHADOW_SOURCE).size) return;
    if (info == &nothing) info = RT_NEW(struct managed_info);
    size_t count = info->info.property_count;
    struct proto_ml_property *properties =
        rt_arena_zero(&info->arena, count + 1, sizeof(*properties));
    if (count) memcpy(properties, info->info.properties, count * sizeof(*properties));
    properties[count] = (struct proto_ml_property){
        rt_bytes_of(BROKER_SHADOW_SOURCE), rt_arena_copy(&info->arena, rt_bytes_of(source))};
    info->info.properties = properties;
    info->info.property_count = count + 1;
    ledger->info = info;
    foreign_ledgers_drop(info);
}

const char *managed_ledger_name(const struct managed_ledger *ledger) {
    return ledger->name;
}

const struct broker_ledger_list *managed_ledger_spans(const struct managed_ledger *ledger) {
    return &ledger->ledger_list;
}

const struct proto_ml_info *managed_ledger_info(const struct managed_ledger *ledger) {
    return &ledger->info->info;
}

struct rt_bytes managed_ledger_property(const struct managed_ledger *ledger, const char *key) {
    return property_of(managed_ledger_info(ledger), key);
}

bool managed_ledger_is_terminated(const struct managed_ledger *ledger) {
    return ledger->is_terminating || ledger->info->info.has_terminated;
}

// THE RUNNING JOB

enum { DRAFT_CHUNK = 480 };  // very many topics may have a job at once

struct managed_job_state *managed_job_state(struct managed_ledger *ledger) {
    if (!ledger->work) ledger->work = RT_NEW(struct managed_job_state);
    ledger->work->owner = ledger;
    ledger->work->arena.chunk_size = DRAFT_CHUNK;
    return ledger->work;
}

// Frees the state of the job, since there may be a hundred thousand idle managed ledgers.
void managed_job_state_free(struct managed_ledger *ledger) {
    if (!ledger->work) return;
    rt_arena_fini(&ledger->work->arena);
    rt_buf_fini(&ledger->work->next);
    rt_free(ledger->work);
    ledger->work = NULL;
}

void managed_job_end(struct managed_ledger *ledger) {
    managed_job_state_free(ledger);
    ledger->job = MANAGED_JOB_NONE;
    managed_run_later(ledger);
}

// DRAFTS

// A property of a ledger in the record: the ledger may have more entries than the record says.
// Earlier releases set it when they replaced a ledger before closing it. Opening the topic recovers
// such ledgers, and the next change of the record removes the property.
#define UNCLOSED RT_BYTES_LITERAL("geminga.unclosed")

// Marks the last ledger as a possible mirror (managed_mirror.c). Set by the record write in which
// that ledger replaces a writable one, and removed by the next write.
#define MIRROR RT_BYTES_LITERAL("geminga.mirror")

#define BEFORE_GAP RT_BYTES_LITERAL(BROKER_BEFORE_GAP_KEY)

static bool ledger_has_property(const struct proto_ml_ledger *item, struct rt_bytes key) {
    for (size_t i = 0; i < item->property_count; i++) {
        if (rt_bytes_equal(item->properties[i].key, key)) return true;
    }
    return false;
}

bool managed_info_is_unclosed(const struct proto_ml_ledger *item) {
    return ledger_has_property(item, UNCLOSED);
}

// Also checks the entry count: other brokers keep the property, but fill in the count when they
// take the topic.
bool managed_info_may_end_in_mirror(const struct proto_ml_info *info) {
    if (info->ledger_count < 2) return false;
    const struct proto_ml_ledger *last = &info->ledgers[info->ledger_count - 1];
    return !last->has_entries && ledger_has_property(last, MIRROR);
}

// Gives the ledger a copy of its properties without `key`, with a free slot for one more.
static struct proto_ml_property *property_remove(struct rt_arena *arena,
                                                 struct proto_ml_ledger *item,
                                                 struct rt_bytes key) {
    struct proto_ml_property *kept = rt_arena_zero(arena, item->property_count + 1, sizeof(*kept));
    size_t count = 0;
    for (size_t i = 0; i < item->property_count; i++) {
        if (!rt_bytes_equal(item->properties[i].key, key)) kept[count++] = item->properties[i];
    }
    item->properties = kept;
    item->property_count = count;
    return kept;
}

static void flag_property_set(struct rt_arena *arena, struct proto_ml_ledger *item,
                              struct rt_bytes key) {
    struct proto_ml_property *properties = property_remove(arena, item, key);
    properties[item->property_count++] = (struct proto_ml_property){key, rt_bytes_of("true")};
}

void managed_draft_mark_mirror(struct managed_draft *draft) {
    flag_property_set(draft->arena, &draft->ledgers[draft->next.ledger_count - 1], MIRROR);
}

void managed_draft_mark_gap(struct managed_draft *draft, size_t index) {
    if (!managed_info_is_before_gap(&draft->ledgers[index]))
        flag_property_set(draft->arena, &draft->ledgers[index], BEFORE_GAP);
}

bool managed_info_is_before_gap(const struct proto_ml_ledger *item) {
    return ledger_has_property(item, BEFORE_GAP);
}

static struct proto_ml_ledger *ledgers_copy(struct managed_ledger *ledger,
                                            const struct proto_ml_info *info) {
    struct managed_job_state *work = managed_job_state(ledger);
    size_t count = info->ledger_count;
    rt_arena_clear(&work->arena);
    work->removal_count = 0;
    work->removals = rt_arena_zero(&work->arena, count + 1, sizeof(*work->removals));
    struct proto_ml_ledger *ledgers = rt_arena_zero(&work->arena, count + 1, sizeof(*ledgers));
    if (count) memcpy(ledgers, info->ledgers, count * sizeof(*ledgers));
    for (struct proto_ml_ledger *item = ledgers; item < ledgers + count; item++) {
        if (ledger_has_property(item, MIRROR)) property_remove(&work->arena, item, MIRROR);
        if (ledger->job != MANAGED_JOB_OPEN && ledger_has_property(item, UNCLOSED))
            property_remove(&work->arena, item, UNCLOSED);
    }
    return ledgers;
}

void managed_draft_end(struct managed_draft *draft) {
    struct managed_ledger *ledger = draft->owner;
    const struct broker_ledger_span *span =
        broker_ledger_list_at(&ledger->ledger_list, ledger->ledger_list.count - 1);
    struct proto_ml_ledger *last = &draft->ledgers[draft->next.ledger_count - 1];
    assert(draft->next.ledger_count && last->ledger == span->ledger);
    last->entries = (int64_t)span->entries;
    last->size = ledger->has_closed ? ledger->closed_bytes : ledger_length(ledger->current->writer);
    last->closed_ms = (int64_t)managed_now_ms(ledger);
    last->has_entries = last->has_size = last->has_closed_ms = true;
    if (last->entries) return;
    managed_draft_delete(draft, last, false);
    draft->next.ledger_count--;
}

void managed_draft_begin(struct managed_ledger *ledger, struct managed_draft *draft) {
    *draft = (struct managed_draft){.owner = ledger, .next = ledger->info->info};
    draft->next.ledgers = draft->ledgers = ledgers_copy(ledger, &draft->next);
    struct managed_job_state *work = ledger->work;
    draft->arena = &work->arena;
    work->directory = ledger->info->directory;
    work->created_count = 0;
    work->block = (struct broker_table_block){0};
    work->wanted = NULL;
    if (ledger->has_closed) managed_draft_end(draft);
}

void managed_draft_delete(struct managed_draft *draft, const struct proto_ml_ledger *ledger,
                          bool stays_offloaded) {
    struct managed_job_state *work = draft->owner->work;
    work->removals[work->removal_count++] =
        (struct managed_removal){*ledger, .stays_offloaded = stays_offloaded};
}

void managed_trimmed_remove(struct managed_ledger *ledger) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    const struct broker_directory *directory = managed_ledger_directory(ledger);
    struct broker_ledger_list *ledger_list = &ledger->ledger_list;
    int64_t first = info->ledger_count ? info->ledgers[0].ledger : INT64_MAX;
    if (directory->count) first = directory->pages[0].first_ledger;
    size_t gone = 0;
    while (gone < ledger_list->count && broker_ledger_list_at(ledger_list, gone)->ledger < first)
        gone++;
    broker_ledger_list_trim(ledger_list, gone);
}

static void on_record_written(struct meta_record_op *op, rt_err err) {
    struct managed_job_state *work = rt_container_of(op, struct managed_job_state, record);
    struct managed_ledger *ledger = work->owner;
    if (!err) {
        ledger->version = op->version;
        ledger->has_closed = false;
        for (size_t i = 0; i < work->removal_count; i++) managed_delete(ledger, &work->removals[i]);
        managed_pages_dispose(ledger, &ledger->info->directory, &work->directory);
        if (work->block.lines.size) {
            managed_block_add(ledger, &work->block);
            ledger->pages->next_paging_ns = 0;
        }
        err = managed_info_load(ledger, rt_buf_bytes(&work->next), NULL);
        assert(!err);  // we encoded it
        managed_trimmed_remove(ledger);
    }
    managed_intent_end(ledger);
    work->written(ledger, err);
}

// Completes a write that was not sent: with success for a non-persistent topic, whose record is
// only in memory, and otherwise with RT_ETOOBIG, since the record was too large.
static void on_write_skipped(struct rt_task *task) {
    struct managed_job_state *work = rt_container_of(task, struct managed_job_state, write_skipped);
    on_record_written(&work->record, work->owner->is_non_persistent ? RT_OK : RT_ETOOBIG);
}

static void record_write(struct managed_ledger *ledger) {
    struct managed_job_state *work = ledger->work;
    const struct meta_record_arguments write = {META_RECORD_WRITE, rt_bytes_of(ledger->path),
                                                rt_buf_bytes(&work->next), ledger->version,
                                                .made_zxid = ledger->made_zxid};
    meta_record_change(ledger->context->records, &work->record, &write, on_record_written);
}

void managed_draft_write(const struct managed_draft *draft,
                         void (*written)(struct managed_ledger *ledger, rt_err err)) {
    struct managed_ledger *ledger = draft->owner;
    struct managed_job_state *work = managed_job_state(ledger);
    work->written = written;
    if (managed_draft_encode(draft, &work->next) || ledger->is_non_persistent) {
        rt_task_init(&work->write_skipped, on_write_skipped, "managed.write_skipped");
        rt_defer(ledger->context->loop, &work->write_skipped);
        return;
    }
    managed_intent_store(ledger, &draft->next, record_write);
}
