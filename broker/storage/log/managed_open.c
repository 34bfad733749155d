#include <stdio.h>
#include <string.h>

#include "broker/names/restored_topics.h"
#include "broker/storage/log/pages/internal.h"
#include "runtime/log.h"

static const char prefix[] = "/managed-ledgers/";

void managed_options_init(struct managed_options *options) {
    *options = (struct managed_options){
        .recipe = {.shape = {.ensemble_size = 2, .write_quorum = 2, .ack_quorum = 2},
                   .digest = PROTO_DIGEST_CRC32C},
        .entries_max = 50000,
        .bytes_max = UINT64_C(2) << 30,
        .age_max_ms = 4 * 3600 * UINT64_C(1000),
        .age_min_ms = 10 * 60 * UINT64_C(1000),
        .rollover_wait_ms = 100,
        .tail_bytes = 1 << 20,
        .pending_bytes_max = 64 << 20,
    };
}

static void open_complete(struct managed_ledger *ledger, rt_err err) {
    struct managed_open *open = ledger->opening;
    ledger->opening = NULL;
    ledger->options.shadow_source = NULL;
    ledger->job = MANAGED_JOB_NONE;
    managed_job_state_free(ledger);
    open->ledger = err ? NULL : ledger;
    ledger->is_partial = open->unrecovered != RT_OK;
    if (err) {
        ledger->lost = err;
        ledger->is_closing = true;
        managed_run_later(ledger);  // frees it once no ledger is being deleted in the background
    }
    open->done(open, err);
}

static void ledger_list_fill(struct managed_ledger *ledger) {
    const struct proto_ml_info *info = &ledger->info->info;
    managed_pages_list(ledger, &ledger->info->directory);
    for (size_t i = 0; i < info->ledger_count; i++) {
        int64_t entries = info->ledgers[i].entries;
        broker_ledger_list_append(&ledger->ledger_list, info->ledgers[i].ledger,
                                  entries > 0 ? (uint64_t)entries : 0);
    }
}

// TAKING OWNERSHIP. The record is written, so the former owner broker finds it changed.

static void on_ownership_taken(struct managed_ledger *ledger, rt_err err) {
    if (err == RT_EAGAIN) err = RT_ELOCKED;
    if (err) {
        rt_why_write(&ledger->opening->why, "taking ownership of %s", ledger->name);
    } else {
        ledger_list_fill(ledger);
    }
    open_complete(ledger, err);
}

static void ownership_take(struct managed_ledger *ledger) {
    managed_draft_write(&managed_job_state(ledger)->draft, on_ownership_taken);
}

// RECOVERY. Opening a ledger with recovery fences it, so no other broker can add entries to it. All
// ledgers whose end is not certain from the record are recovered: the last one, ledgers without a
// number of entries, those marked as unclosed, and the one before a possible mirror.

static bool precedes_mirror(const struct managed_ledger *ledger, int64_t id) {
    const struct proto_ml_info *found = &ledger->info->info;
    return managed_info_may_end_in_mirror(found) &&
           found->ledgers[found->ledger_count - 2].ledger == id;
}

static bool needs_recovery(const struct managed_draft *draft, size_t at) {
    const struct proto_ml_ledger *item = &draft->ledgers[at];
    // An offloaded ledger is not recovered, since the bookies may have deleted it.
    if (item->has_offload && item->offload.complete) return false;
    return at + 1 == draft->next.ledger_count || item->entries <= 0 ||
           managed_info_is_unclosed(item) || precedes_mirror(draft->owner, item->ledger);
}

static void ledger_remove(struct managed_job_state *work) {
    struct managed_draft *draft = &work->draft;
    size_t behind = draft->next.ledger_count - work->at - 1;
    memmove(draft->ledgers + work->at, draft->ledgers + work->at + 1,
            behind * sizeof(*draft->ledgers));
    draft->next.ledger_count--;
}

// Handles a ledger that does not exist in the metadata service. If it was offloaded, it stays in
// the record. Otherwise the last ledger is dropped from the record, as in Pulsar. A ledger in the
// middle stays in the record, and its entries count as lost.
static void missing_ledger_handle(struct managed_ledger *ledger) {
    struct managed_job_state *work = ledger->work;
    const struct proto_ml_ledger *item = &work->draft.ledgers[work->at];
    bool is_last = work->at + 1 == work->draft.next.ledger_count;
    if (item->has_offload || (!is_last && item->entries > 0)) {
        work->at++;
        return;
    }
    rt_log_warn("managed",
                "removed a ledger from the topic, since its metadata does not exist topic=%s "
                "ledger=%lld entries=%lld",
                ledger->name, (long long)item->ledger, (long long)item->entries);
    ledger_remove(work);
}

static void mirror_drop(struct managed_draft *draft) {
    const struct proto_ml_ledger *mirror = &draft->ledgers[--draft->next.ledger_count];
    rt_log_info("managed", "dropped a ledger that has only copies of entries topic=%s ledger=%lld",
                draft->owner->name, (long long)mirror->ledger);
    managed_draft_delete(draft, mirror, false);
}

static void recovered_ledger_store(struct managed_ledger *ledger, struct ledger *found) {
    struct managed_job_state *work = ledger->work;
    struct proto_ml_ledger *item = &work->draft.ledgers[work->at];
    if (precedes_mirror(ledger, item->ledger)) {
        if (ledger_last_confirmed(found) < item->entries) {
            work->at++;  // the record is right
            return;
        }
        mirror_drop(&work->draft);
    }
    item->entries = ledger_last_confirmed(found) + 1;
    item->size = ledger_length(found);
    if (!item->has_closed_ms || !item->closed_ms) item->closed_ms = (int64_t)managed_now_ms(ledger);
    item->has_entries = item->has_size = item->has_closed_ms = true;
    if (item->entries) {
        work->at++;
        return;
    }
    managed_draft_delete(&work->draft, item, false);
    ledger_remove(work);
}

static void recover_next(struct managed_ledger *ledger);

static void on_ledger_recovered(struct ledger_open *open, rt_err err) {
    struct managed_ledger *ledger = rt_container_of(open, struct managed_job_state, open)->owner;
    if (err && err != RT_ENOTFOUND) {
        ledger->opening->why = open->why;
        rt_why_prepend(&ledger->opening->why, err, "recovering a ledger of %s", ledger->name);
        if (!ledger->opening->is_forced) return open_complete(ledger, err);
        ledger->opening->unrecovered = err;
        ledger->work->at++;
    } else if (err) {
        missing_ledger_handle(ledger);
    } else {
        recovered_ledger_store(ledger, open->ledger);
        ledger_free(open->ledger);
    }
    recover_next(ledger);
}

static void recover_next(struct managed_ledger *ledger) {
    struct managed_job_state *work = ledger->work;
    while (work->at < work->draft.next.ledger_count && !needs_recovery(&work->draft, work->at))
        work->at++;
    if (work->at == work->draft.next.ledger_count) return ownership_take(ledger);
    ledger_open(ledger->context->ledgers, &work->open, work->draft.ledgers[work->at].ledger,
                ledger->options.recipe.password, LEDGER_RECOVER, on_ledger_recovered);
}

// Called when the record or its pages cannot be read. A forced opening goes on without them, and
// leaves the record as it is. After the record's deletion, the collector of orphans finds the pages
// and the ledgers.
static void unreadable_record_handle(struct managed_ledger *ledger, rt_err err) {
    if (!ledger->opening->is_forced) return open_complete(ledger, err);
    ledger->opening->unrecovered = err;
    managed_info_drop_pages(ledger);
    ledger_list_fill(ledger);
    open_complete(ledger, RT_OK);
}

static void recovery_begin(struct managed_ledger *ledger, rt_err err) {
    if (err) {
        rt_why_write(&ledger->opening->why, "reading the pages of %s", ledger->name);
        return unreadable_record_handle(ledger, err);
    }
    struct managed_job_state *work = managed_job_state(ledger);
    managed_draft_begin(ledger, &work->draft);
    work->at = 0;
    recover_next(ledger);
}

// The source topic's broker owns the ledgers of a shadow topic, so none is recovered.
static void on_shadow_source_read(struct managed_ledger *ledger, rt_err err) {
    if (err) {
        rt_why_write(&ledger->opening->why, "reading the source topic of %s", ledger->name);
        return open_complete(ledger, err);
    }
    managed_draft_begin(ledger, &managed_job_state(ledger)->draft);
    ownership_take(ledger);
}

// THE RECORD

static void record_read(struct managed_ledger *ledger);

static void first_record_encode(const struct managed_ledger *ledger, struct rt_buf *out) {
    const struct proto_ml_property mark = {RT_BYTES_LITERAL(MANAGED_AUTOMATIC_MARK),
                                           RT_BYTES_LITERAL("true")};
    const struct proto_ml_info info = {.properties = &mark, .property_count = 1};
    struct rt_writer w = rt_writer_into(out);
    if (ledger->options.is_automatic) proto_pb_encode(&proto_ml_info_message, &info, &w);
}

static void on_record_created(struct meta_record_op *op, rt_err err) {
    struct managed_ledger *ledger = rt_container_of(op, struct managed_job_state, record)->owner;
    // Reads the record if another broker created it at the same time, or if the shadow source still
    // has to be added to it.
    if (err == RT_EEXIST || (!err && ledger->options.shadow_source)) return record_read(ledger);
    if (err) {
        rt_why_write(&ledger->opening->why, "creating %s", ledger->path);
        return open_complete(ledger, err);
    }
    ledger->version = op->version;
    ledger->made_zxid = op->made_zxid;
    struct rt_buf first = {0};
    first_record_encode(ledger, &first);
    err = managed_info_load(ledger, rt_buf_bytes(&first), NULL);
    assert(!err);  // it was just encoded
    rt_buf_fini(&first);
    open_complete(ledger, RT_OK);
}

static bool is_unfinished_restore(const struct proto_ml_info *info, int32_t version) {
    return version == 0 && info->property_count == 1 &&
           rt_bytes_equal(info->properties[0].key, RT_BYTES_LITERAL(MANAGED_UNFINISHED_MARK));
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct managed_ledger *ledger = rt_container_of(op, struct managed_job_state, record)->owner;
    if (err == RT_ENOTFOUND && ledger->options.creates) {
        struct rt_buf first = {0};
        first_record_encode(ledger, &first);
        (ledger->options.record_create ? ledger->options.record_create : meta_record_create)(
            ledger->context->records, &managed_job_state(ledger)->record, rt_bytes_of(ledger->path),
            rt_buf_bytes(&first), on_record_created);
        return rt_buf_fini(&first);
    }
    if (err)
        return open_complete(ledger,
                             rt_why_set(&ledger->opening->why, err, "reading %s", ledger->path));
    ledger->version = op->version;
    ledger->made_zxid = op->made_zxid;
    err = managed_info_load(ledger, op->data, &ledger->opening->why);
    if (err) return unreadable_record_handle(ledger, err);
    if (broker_record_is_claim(&ledger->info->info))
        return unreadable_record_handle(ledger,
                                        rt_why_set(&ledger->opening->why, RT_EBUSY,
                                                   "it is being restored; let that restore "
                                                   "end, repeat it, or delete the topic by force"));
    if (ledger->options.spares_unfinished &&
        is_unfinished_restore(&ledger->info->info, op->version))
        return open_complete(ledger, rt_why_set(&ledger->opening->why, RT_ENOTFOUND,
                                                "%s is being restored", ledger->name));
    managed_info_add_source(ledger, ledger->options.shadow_source);
    if (managed_shadow_begin(ledger, on_shadow_source_read)) return;
    if (!ledger->info->directory.count) return recovery_begin(ledger, RT_OK);
    managed_tables_load(ledger, &ledger->info->directory, recovery_begin);
}

// A server that lags may lack a record that another broker has just created.
static void on_read_unsynced(struct meta_record_op *op, rt_err err) {
    struct managed_ledger *ledger = rt_container_of(op, struct managed_job_state, record)->owner;
    if (err != RT_ENOTFOUND || ledger->options.creates) return on_record_read(op, err);
    meta_record_follow(ledger->context->records, op, rt_bytes_of(ledger->path),
                       &ledger->work->arena, NULL, on_record_read);
}

static void record_read(struct managed_ledger *ledger) {
    rt_arena_clear(&managed_job_state(ledger)->arena);
    meta_record_read(ledger->context->records, &managed_job_state(ledger)->record,
                     rt_bytes_of(ledger->path), &ledger->work->arena, NULL, on_read_unsynced);
}

static struct managed_ledger *ledger_new(const struct managed_context *context, const char *name,
                                         const struct managed_options *options) {
    struct managed_ledger *ledger = RT_NEW(struct managed_ledger);
    const char *root = name[0] == '/' ? "" : prefix;
    size_t path_size = strlen(root) + strlen(name) + 1;
    ledger->context = context;
    ledger->options = *options;
    ledger->path = rt_alloc(path_size);
    snprintf(ledger->path, path_size, "%s%s", root, name);
    ledger->name = ledger->path + strlen(root);
    ledger->tail.bytes_max = options->tail_bytes;
    ledger->tail.is_unread = true;
    ledger->tail.all = context->tails;
    rt_list_init(&ledger->deletions);
    rt_list_init(&ledger->handles);
    rt_list_init(&ledger->fetches);
    rt_list_init(&ledger->read_cache);
    managed_append_init(ledger);
    managed_reads_init(ledger);
    managed_jobs_init(ledger);
    managed_tenant_join(ledger);
    return ledger;
}

void managed_ledger_open(const struct managed_context *context, struct managed_open *open,
                         const char *name, const struct managed_options *options,
                         managed_open_done_fn *done) {
    struct managed_ledger *ledger = ledger_new(context, name, options);
    *open = (struct managed_open){.done = done};
    ledger->opening = open;
    ledger->job = MANAGED_JOB_OPEN;
    record_read(ledger);
}

struct managed_ledger *managed_ledger_non_persistent(const struct managed_context *context,
                                                     const char *name) {
    struct managed_options options;
    managed_options_init(&options);
    struct managed_ledger *ledger = ledger_new(context, name, &options);
    rt_err err = managed_info_load(ledger, RT_BYTES(NULL, 0), NULL);
    assert(!err);  // an empty record is valid
    ledger->is_non_persistent = true;
    return ledger;
}
