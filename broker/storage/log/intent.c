#include "broker/storage/log/intent.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/storage/log/managed_internal.h"
#include "meta/client/records_mount.h"
#include "runtime/log.h"

// Intents are spread over folders, since a long outage of a store leaves more intents than one
// listing can return.
enum { FOLDERS = 16 };

struct managed_intent {
    struct meta_records *records;
    struct meta_record_op op;
    struct rt_buf path;
    size_t left;  // ledgers whose objects may exist
    unsigned holds;
    struct managed_ledger *owner;  // while the intent is being stored
    void (*intended)(struct managed_ledger *ledger);
};

static int ledger_compare(const void *one, const void *other) {
    const struct proto_ml_ledger *a = one, *b = other;
    return (a->ledger > b->ledger) - (a->ledger < b->ledger);
}

bool managed_info_has_attempt(const struct proto_ml_info *info,
                              const struct proto_ml_ledger *ledger) {
    if (!info->ledger_count) return false;
    const struct proto_ml_ledger *item =
        bsearch(ledger, info->ledgers, info->ledger_count, sizeof(*item), ledger_compare);
    return item && item->has_offload && item->offload.uid_msb == ledger->offload.uid_msb &&
           item->offload.uid_lsb == ledger->offload.uid_lsb;
}

// STORING

static bool has_offloaded_objects(const struct managed_ledger *ledger,
                                  const struct proto_ml_ledger *item) {
    return item->has_offload && item->offload.has_uid_msb &&
           managed_source_tiered(ledger->context, item);
}

// Collects the dropped ledgers that have offloaded objects. A whole page that the record drops
// serves as its own intent (pages/disposal.c).
static void dropped_offloaded_ledgers_find(const struct managed_ledger *ledger,
                                           const struct proto_ml_info *next,
                                           struct rt_buf *dropped) {
    const struct proto_ml_info *info = &ledger->info->info;
    const struct managed_job_state *work = ledger->work;
    for (size_t i = 0; i < work->removal_count; i++) {
        const struct proto_ml_ledger *item = &work->removals[i].ledger;
        if (has_offloaded_objects(ledger, item) &&
            broker_directory_find(&ledger->info->directory, item->ledger))
            rt_buf_append(dropped, RT_BYTES(item, sizeof(*item)));
    }
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *item = &info->ledgers[i];
        if (has_offloaded_objects(ledger, item) && !managed_info_has_attempt(next, item) &&
            !broker_directory_find(&work->directory, item->ledger))
            rt_buf_append(dropped, RT_BYTES(item, sizeof(*item)));
    }
}

static void intent_encode(const struct managed_ledger *ledger, const struct rt_buf *dropped,
                          struct rt_buf *out) {
    char version[16];
    (void)snprintf(version, sizeof(version), "%d", ledger->version);
    const struct proto_ml_property properties[] = {
        {rt_bytes_of(MANAGED_INTENT_RECORD), rt_bytes_of(ledger->path)},
        {rt_bytes_of(MANAGED_INTENT_VERSION), rt_bytes_of(version)},
        {rt_bytes_of(MANAGED_INTENT_POLICY), rt_buf_bytes(&ledger->intent_policy)}};
    const struct proto_ml_info intent = {.ledgers = (const void *)dropped->data,
                                         .ledger_count = dropped->size / sizeof(*intent.ledgers),
                                         .properties = properties,
                                         .property_count = ledger->intent_policy.size ? 3 : 2};
    struct rt_writer w = rt_writer_into(out);
    proto_pb_encode(&proto_ml_info_message, &intent, &w);
    broker_record_compress(out, &ledger->options.record, ledger->info->compression);
}

// Goes on even if the intent could not be stored: a topic that cannot be trimmed is worse than
// leftover objects.
static void on_intent_stored(struct meta_record_op *op, rt_err err) {
    const struct managed_intent intent = *rt_container_of(op, struct managed_intent, op);
    if (err) {
        rt_log_warn("managed", "could not note the deletion of offloaded ledgers topic=%s err=%s",
                    intent.owner->name, rt_err_name(err));
        managed_intent_end(intent.owner);
    }
    intent.intended(intent.owner);
}

static void on_pages_recorded(struct meta_record_op *op, rt_err err) {
    (void)err;  // RT_EAGAIN: an earlier change has noted them
    rt_free(op);
}

// Pages of version 0 come from a restore, perhaps an interrupted one. They count as intents only if
// their folder's record lists them as once used by the topic. This writes that list before the
// topic's record is written.
static void restored_pages_record(const struct managed_ledger *ledger) {
    const struct broker_directory *directory = &ledger->info->directory;
    struct rt_buf ids = {0}, path = {0};
    bool drops = false;
    for (size_t i = 0; i < directory->count; i++) {
        const struct broker_page *page = &directory->pages[i];
        if (broker_page_id_version(page->id) != 0) continue;
        drops |= !broker_directory_find(&ledger->work->directory, page->last_ledger);
    }
    if (!drops) return;
    for (size_t i = 0; i < directory->count; i++) {
        if (broker_page_id_version(directory->pages[i].id) == 0)
            rt_buf_print(&ids, "p%016" PRIx64 "\n", directory->pages[i].id);
    }
    broker_pages_folder(rt_bytes_of(ledger->name), &path);
    meta_record_write(ledger->context->records, RT_NEW(struct meta_record_op), rt_buf_bytes(&path),
                      rt_buf_bytes(&ids), 0, on_pages_recorded);
    rt_buf_fini(&ids);
    rt_buf_fini(&path);
}

static void on_policy_changed(struct meta_record_op *op, rt_err err) {
    (void)err;  // of a creation and a write, one fails
    rt_free(op);
}

static void policy_change(const struct managed_ledger *ledger, enum meta_record_verb verb) {
    struct rt_buf path = {0};
    broker_pages_folder(rt_bytes_of(ledger->name), &path);
    rt_buf_print(&path, "/" MANAGED_INTENT_POLICY);
    const struct meta_record_arguments change = {.verb = verb,
                                                 .path = rt_buf_bytes(&path),
                                                 .data = rt_buf_bytes(&ledger->intent_policy),
                                                 .version = -1,
                                                 .needs_parent = true};
    meta_record_change(ledger->context->records, RT_NEW(struct meta_record_op), &change,
                       on_policy_changed);
    rt_buf_fini(&path);
}

void managed_intent_policy_set(struct managed_ledger *ledger, struct rt_bytes policy) {
    const bool is_removed = ledger->intent_policy.size && !policy.size;
    rt_buf_clear(&ledger->intent_policy);
    if (policy.size) rt_buf_append(&ledger->intent_policy, policy);
    if (is_removed) policy_change(ledger, META_RECORD_DELETE);
}

// Stores the dropped pages' policy before the topic's record is written.
static void pages_policy_record(const struct managed_ledger *ledger) {
    const struct broker_directory *directory = &ledger->info->directory;
    bool drops = false;
    for (size_t i = 0; ledger->intent_policy.size && i < directory->count; i++)
        drops |= !broker_directory_find(&ledger->work->directory, directory->pages[i].last_ledger);
    if (!drops) return;
    policy_change(ledger, META_RECORD_WRITE);
    policy_change(ledger, META_RECORD_CREATE);
}

void managed_intent_store(struct managed_ledger *ledger, const struct proto_ml_info *next,
                          void (*intended)(struct managed_ledger *ledger)) {
    struct rt_buf dropped = {0}, encoded = {0};
    restored_pages_record(ledger);
    pages_policy_record(ledger);
    dropped_offloaded_ledgers_find(ledger, next, &dropped);
    if (!dropped.size) return intended(ledger);
    assert(!ledger->work->intent);
    struct managed_intent *intent = ledger->work->intent = RT_NEW(struct managed_intent);
    *intent = (struct managed_intent){.records = ledger->context->records,
                                      .left = dropped.size / sizeof(*next->ledgers),
                                      .holds = 1,
                                      .owner = ledger,
                                      .intended = intended};
    uint64_t name = rt_random_u64(rt_loop_random(ledger->context->loop));
    rt_buf_print(&intent->path, MANAGED_INTENTS_PATH "/%x/%016" PRIx64, (unsigned)(name % FOLDERS),
                 name);
    intent_encode(ledger, &dropped, &encoded);
    meta_record_create(intent->records, &intent->op, rt_buf_bytes(&intent->path),
                       rt_buf_bytes(&encoded), on_intent_stored);
    rt_buf_fini(&dropped);
    rt_buf_fini(&encoded);
}

struct managed_intent *managed_intent_adopt(struct managed_ledger *ledger, struct rt_bytes path,
                                            const struct proto_ml_info *dropped) {
    struct managed_intent *intent = RT_NEW(struct managed_intent);
    *intent = (struct managed_intent){.records = ledger->context->records, .holds = 1};
    rt_buf_append(&intent->path, path);
    for (size_t i = 0; i < dropped->ledger_count; i++)
        intent->left += has_offloaded_objects(ledger, &dropped->ledgers[i]);
    return intent;
}

// ENDING

static void intent_free(struct managed_intent *intent) {
    rt_buf_fini(&intent->path);
    rt_free(intent);
}

static void on_intent_deleted(struct meta_record_op *op, rt_err err) {
    (void)err;  // then the collector deletes it
    intent_free(rt_container_of(op, struct managed_intent, op));
}

struct managed_intent *managed_intent_hold(struct managed_intent *intent) {
    if (intent) intent->holds++;
    return intent;
}

void managed_intent_drop(struct managed_intent *intent, bool has_erased) {
    if (!intent) return;
    assert(intent->left >= has_erased);
    intent->left -= has_erased;
    if (--intent->holds) return;
    if (intent->left) return intent_free(intent);
    meta_record_delete(intent->records, &intent->op, rt_buf_bytes(&intent->path), -1,
                       on_intent_deleted);
}

void managed_intent_end(struct managed_ledger *ledger) {
    managed_intent_drop(ledger->work->intent, false);
    ledger->work->intent = NULL;
}
