#include "broker/storage/log/pages/walk.h"

#define TOPICS "/managed-ledgers/"

// The name of a log that is no topic is its whole path (managed_ledger_open).
struct rt_bytes broker_record_name(struct rt_bytes path) {
    const struct rt_bytes topics = RT_BYTES_LITERAL(TOPICS);
    return rt_bytes_starts_with(path, topics) ? rt_bytes_skip(path, topics.size) : path;
}

// Whether the path is ROOT/TENANT/NAMESPACE/persistent/TOPIC, with or without a cluster after the
// tenant.
bool broker_record_is_topic(struct rt_bytes path) {
    unsigned depth = 0, domain = 0;
    for (size_t i = 0; i < path.size; i++) {
        if (path.data[i] != '/') continue;
        if (++depth >= 4 && !domain &&
            rt_bytes_starts_with(rt_bytes_skip(path, i), RT_BYTES_LITERAL("/persistent/")))
            domain = depth;
    }
    return rt_bytes_starts_with(path, RT_BYTES_LITERAL(TOPICS)) && (domain == 4 || domain == 5) &&
           depth == domain + 1;
}

const char *broker_record_path(struct rt_bytes name, struct rt_arena *arena) {
    bool is_path = rt_bytes_starts_with(name, RT_BYTES_LITERAL("/"));
    return rt_arena_print(arena, "%s%.*s", is_path ? "" : TOPICS, (int)name.size,
                          (const char *)name.data);
}

static void walk_end(struct broker_ledger_walk *walk, rt_err err) {
    rt_arena_fini(&walk->record_arena);
    rt_arena_fini(&walk->page_arena);
    walk->done(walk, err);
}

static void record_read(struct broker_ledger_walk *walk);
static void page_next(struct broker_ledger_walk *walk);

// Rereads the record when a page is missing. An owner deletes a page only after removing it from
// the record. So the page is lost only if the reread record names it and it is still missing.
static void missing_page_handle(struct broker_ledger_walk *walk, const struct broker_page *page) {
    if (walk->has_missed && walk->missed == page->id) return walk_end(walk, RT_ECORRUPT);
    walk->has_missed = true;
    walk->missed = page->id;
    record_read(walk);
}

static void on_page_read(struct meta_record_op *op, rt_err err) {
    struct broker_ledger_walk *walk = rt_container_of(op, struct broker_ledger_walk, op);
    const struct broker_page *page = &walk->record.directory.pages[walk->at++];
    struct proto_ml_info rows;
    if (walk->is_canceled) err = RT_ECANCELED;
    if (err == RT_ENOTFOUND) return missing_page_handle(walk, page);
    if (!err) err = broker_page_decode(op->data, page, &walk->page_arena, &rows);
    if (err) return walk_end(walk, err);
    walk->visit(walk, &rows);
    walk->passed = page->last_ledger;
    page_next(walk);
}

static void page_next(struct broker_ledger_walk *walk) {
    const struct broker_directory *directory = &walk->record.directory;
    rt_arena_clear(&walk->page_arena);
    for (; walk->at < directory->count; walk->at++) {
        const struct broker_page *page = &directory->pages[walk->at];
        if (page->last_ledger <= walk->passed || !walk->wants(walk, page)) continue;
        struct rt_buf path = {0};
        broker_page_path(broker_record_name(rt_bytes_of(walk->path)), BROKER_PAGE_ROWS, page->id,
                         &path);
        meta_record_read(walk->records, &walk->op, rt_buf_bytes(&path), &walk->page_arena, NULL,
                         on_page_read);
        return rt_buf_fini(&path);
    }
    walk->visit(walk, &walk->record.info);
    walk_end(walk, RT_OK);
}

static void on_topic_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_ledger_walk *walk = rt_container_of(op, struct broker_ledger_walk, op);
    if (walk->is_canceled) err = RT_ECANCELED;
    if (!err) err = broker_record_decode(op->data, &walk->record_arena, &walk->record);
    if (err) return walk_end(walk, err);
    if (op->made_zxid != walk->made_zxid) walk->passed = -1;  // another topic of the same name
    walk->made_zxid = op->made_zxid;
    walk->version = op->version;
    walk->is_blank = !op->data.size;
    walk->at = 0;
    page_next(walk);
}

static void record_read(struct broker_ledger_walk *walk) {
    rt_arena_clear(&walk->record_arena);
    meta_record_follow(walk->records, &walk->op, rt_bytes_of(walk->path), &walk->record_arena, NULL,
                       on_topic_record_read);
}

void broker_ledger_walk_start(struct broker_ledger_walk *walk) {
    walk->passed = -1;
    record_read(walk);
}

void broker_ledger_walk_cancel(struct broker_ledger_walk *walk) {
    walk->is_canceled = true;
    meta_record_cancel(&walk->op);
}
