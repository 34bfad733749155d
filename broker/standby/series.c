#include "broker/standby/series.h"

#include <assert.h>
#include <inttypes.h>

#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/pages.h"
#include "meta/client/records_mount.h"

enum { CUTS_MAX = 5, RECOVERIES_MAX = 64 };

// A ledger that is open at the cut.
struct standby_ledger {
    UT_hash_handle hh;
    struct ledger_cut_end end;
    const struct backup_node *node;
    struct rt_list unwritten;  // linked while no loop is known to write it
    bool is_foreign;
    struct rt_list grown;      // linked until a cut with its end has succeeded
};

// THE OPEN LEDGERS

static struct standby_ledger *ledger_find(const struct standby_series *series, int64_t id) {
    struct standby_ledger *ledger;
    HASH_FIND(hh, series->ledgers, &id, sizeof(id), ledger);
    return ledger;
}

static void ledger_add(struct standby_series *series, int64_t id, const struct backup_node *node) {
    struct standby_ledger *ledger = RT_NEW(struct standby_ledger);
    ledger->end = (struct ledger_cut_end){id, -1, 0};
    ledger->node = node;
    rt_list_init(&ledger->grown);
    rt_list_push_back(&series->unwritten, &ledger->unwritten);
    HASH_ADD(hh, series->ledgers, end.id, sizeof(id), ledger);
}

static void ledger_remove(struct standby_series *series, struct standby_ledger *ledger) {
    HASH_DEL(series->ledgers, ledger);
    rt_list_remove(&ledger->unwritten);
    rt_list_remove(&ledger->grown);
    rt_free(ledger);
}

// Returns false if the ledger is deleted, or its metadata are damaged.
static bool metadata_decode(const struct backup_node *node, struct rt_arena *arena,
                            struct proto_ledger_metadata *metadata) {
    struct rt_why why = {{0}};
    return node->exists &&
           !proto_ledger_metadata_decode(rt_buf_bytes(&node->data), arena, metadata, &why);
}

static void ledger_nodes_update(struct standby_series *series) {
    const struct rt_bytes root = rt_bytes_of(series->access->root);
    struct rt_arena arena = {0};
    rt_list_each (link, &series->cut.tree.changes) {
        const struct backup_node *node = rt_container_of(link, struct backup_node, change);
        const struct rt_bytes path = rt_bytes_of(node->path);
        struct proto_ledger_metadata metadata;
        int64_t id;
        if (!meta_path_is_within(path, root) ||
            !proto_ledger_path_parse(rt_bytes_skip(path, root.size), &id))
            continue;
        struct standby_ledger *ledger = ledger_find(series, id);
        const bool is_open =
            metadata_decode(node, &arena, &metadata) && metadata.state != PROTO_LEDGER_CLOSED;
        if (is_open && !ledger) ledger_add(series, id, node);
        if (!is_open && ledger) ledger_remove(series, ledger);
        rt_arena_clear(&arena);
    }
    rt_arena_fini(&arena);
}

static void ledger_ends_update(struct standby_series *series) {
    const struct backup_cut *cut = &series->cut;
    const struct ledger_cut_end *ends = (const void *)cut->ends.data;
    for (struct standby_ledger *ledger = cut->is_partial ? NULL : series->ledgers; ledger;
         ledger = ledger->hh.next) {
        if (!rt_list_is_linked(&ledger->unwritten))
            rt_list_push_back(&series->unwritten, &ledger->unwritten);
    }
    for (size_t i = 0; i < cut->ends.size / sizeof(*ends); i++) {
        struct standby_ledger *ledger = ledger_find(series, ends[i].id);
        if (!ledger) continue;
        rt_list_remove(&ledger->unwritten);
        ledger->is_foreign = false;
        if (ends[i].last_entry > ledger->end.last_entry && !rt_list_is_linked(&ledger->grown))
            rt_list_push_back(&series->grown, &ledger->grown);
        ledger->end = ends[i];
    }
}

// Ledgers made by Pulsar or Geminga 0.3 have no origin, but name their topic.
static bool is_ledger_listed_by_topic(const struct standby_series *series, int64_t id,
                                      const struct proto_ledger_metadata *metadata,
                                      struct rt_arena *arena) {
    const struct rt_bytes name = managed_custom_value(metadata, "pulsar/managed-ledger");
    const char *path = rt_arena_print(arena, "/managed-ledgers/%s", rt_arena_text(arena, name));
    const struct backup_node *node = backup_tree_find(&series->cut.tree, path);
    struct broker_log_record record;
    if (!node || broker_record_decode(rt_buf_bytes(&node->data), arena, &record)) return false;
    for (size_t i = 0; i < record.info.ledger_count; i++) {
        if (record.info.ledgers[i].ledger == id) return true;
    }
    return false;
}

static bool is_ledger_of_this_cluster(const struct standby_series *series,
                                      const struct proto_ledger_metadata *metadata,
                                      struct rt_arena *arena) {
    const struct backup_node *root = backup_tree_find(&series->cut.tree, BROKER_TOPICS_ROOT);
    char store[MANAGED_STORE_ID_SIZE];
    struct managed_origin origin;
    if (!root) return false;
    managed_store_id_print(store, root->stat.ctime_ms, root->stat.czxid, false);
    return managed_origin_read(metadata, rt_bytes_of(store), arena, &origin);
}

rt_err standby_series_ledger(const struct standby_series *series, int64_t id,
                             struct rt_arena *arena, struct standby_original *original) {
    const struct standby_ledger *open = ledger_find(series, id);
    const struct proto_ledger_metadata *metadata = &original->metadata;
    char path[PROTO_LEDGER_PATH_SIZE];
    proto_ledger_path(id, path);
    original->node = backup_tree_find(&series->cut.tree,
                                      rt_arena_print(arena, "%s%s", series->access->root, path));
    if (!original->node) return RT_ENOTFOUND;
    if (!metadata_decode(original->node, arena, &original->metadata)) return RT_ECORRUPT;
    original->end =
        open ? open->end : (struct ledger_cut_end){id, metadata->last_entry, metadata->length};
    return open && open->is_foreign ? RT_ELOCKED : RT_OK;
}

bool standby_series_has_writers(const struct standby_series *series) {
    return HASH_COUNT(series->ledgers) > series->foreign;
}

// ENDING A CUT

static void series_finish(struct standby_series *series, rt_err err) {
    struct rt_list *link;
    series->is_taking = false;
    series->was_taken = !err;
    while (!err && (link = rt_list_pop_front(&series->grown))) {
        const struct standby_ledger *ledger = rt_container_of(link, struct standby_ledger, grown);
        rt_buf_append(&series->ends, RT_BYTES(&ledger->end, sizeof(ledger->end)));
    }
    series->done(series, err);
}

// STRAYS: open ledgers of this cluster that no loop writes. Each is recovered, which finds its end
// and fences a broker that has lost its session. The cut is then taken again.

struct stray {
    struct ledger_open open;
    struct standby_series *series;
    int64_t id;
};

static void cut_take(struct standby_series *series);
static void writerless_ledgers_recover(struct standby_series *series, bool has_any);

static void on_ledger_recovered(struct ledger_open *open, rt_err err) {
    struct stray *stray = rt_container_of(open, struct stray, open);
    struct standby_series *series = stray->series;
    if (!err) ledger_free(open->ledger);
    if (err && err != RT_ENOTFOUND && !series->err)
        series->err = rt_why_set(&series->why, err,
                                 "recovering ledger %" PRId64 ", which no broker writes: %s",
                                 stray->id, open->why.text);
    rt_free(stray);
    series->recoveries--;
    series->recovered += !err;
    writerless_ledgers_recover(series, true);
}

static void writerless_ledger_recover(struct standby_series *series, struct standby_ledger *ledger,
                                      struct rt_arena *arena) {
    struct proto_ledger_metadata metadata;
    if (ledger->node->stat.czxid > series->cut.pause_zxid ||
        !metadata_decode(ledger->node, arena, &metadata))
        return;
    ledger->is_foreign = !is_ledger_of_this_cluster(series, &metadata, arena) &&
                         !is_ledger_listed_by_topic(series, ledger->end.id, &metadata, arena);
    if (ledger->is_foreign) {
        series->foreign++;
        return;
    }
    struct stray *stray = RT_NEW(struct stray);
    stray->series = series;
    stray->id = ledger->end.id;
    series->recoveries++;
    ledger_open(series->access->ledgers, &stray->open, stray->id, metadata.password, LEDGER_RECOVER,
                on_ledger_recovered);
}

static void writerless_ledgers_recover(struct standby_series *series, bool has_any) {
    struct rt_arena arena = {0};
    while (!series->err && series->recoveries < RECOVERIES_MAX &&
           series->next_stray != &series->unwritten) {
        writerless_ledger_recover(
            series, rt_container_of(series->next_stray, struct standby_ledger, unwritten), &arena);
        series->next_stray = series->next_stray->next;
        rt_arena_clear(&arena);
    }
    rt_arena_fini(&arena);
    if (series->recoveries) return;
    if (series->err || !has_any) return series_finish(series, series->err);
    if (series->cuts < CUTS_MAX) return cut_take(series);
    series_finish(series,
                  rt_why_set(&series->why, RT_EAGAIN,
                             "each of %d cuts had ledgers that no broker writes", CUTS_MAX));
}

// TAKING A CUT

static void on_cut_taken(struct backup_cut *cut, rt_err err) {
    struct standby_series *series = rt_container_of(cut, struct standby_series, cut);
    series->attempts += cut->failures + 1;
    if (err) {
        series->why = cut->why;
        return series_finish(series, err);
    }
    ledger_nodes_update(series);
    ledger_ends_update(series);
    series->foreign = 0;
    series->next_stray = series->unwritten.next;
    writerless_ledgers_recover(series, false);
}

static void cut_open(struct standby_series *series) {
    series->cut = (struct backup_cut){.loop = series->access->loop,
                                      .session = &series->access->sessions.options,
                                      .ledgers_root = series->access->root,
                                      .broker = series->broker,
                                      .alone_since_ms = series->alone_since_ms,
                                      .is_series = true,
                                      .done = on_cut_taken};
    series->is_open = series->is_whole = true;
    rt_list_init(&series->unwritten);
    rt_list_init(&series->grown);
    backup_cut_open(&series->cut);
}

static void on_lost_cut_closed(struct rt_task *task) {
    struct standby_series *series = rt_container_of(task, struct standby_series, closed);
    standby_series_fini(series);
    if (series->err) return series_finish(series, series->err);
    cut_take(series);
}

static void cut_take(struct standby_series *series) {
    if (!series->is_open) cut_open(series);
    if (series->cut.lost) {
        rt_task_init(&series->closed, on_lost_cut_closed, "standby.cut_closed");
        return backup_cut_close(&series->cut, &series->closed);
    }
    series->cuts++;
    backup_cut_take(&series->cut);
}

void standby_series_take(struct standby_series *series) {
    assert(!series->is_taking);
    if (series->was_taken) {
        backup_tree_forget_changes(&series->cut.tree);
        series->is_whole = false;
    }
    rt_buf_clear(&series->ends);
    series->is_taking = true;
    series->err = RT_OK;
    series->cuts = series->attempts = 0;
    series->recovered = 0;
    cut_take(series);
}

void standby_series_cancel(struct standby_series *series) {
    if (!series->is_taking || series->err) return;
    series->err = rt_why_set(&series->why, RT_ECANCELED, "canceled");
    backup_cut_cancel(&series->cut);
}

void standby_series_close(struct standby_series *series, struct rt_task *closed) {
    assert(!series->is_taking);
    if (!series->is_open) return rt_defer(series->access->loop, closed);
    backup_cut_close(&series->cut, closed);
}

void standby_series_fini(struct standby_series *series) {
    struct standby_ledger *ledger = series->ledgers;
    HASH_CLEAR(hh, series->ledgers);
    while (ledger) {
        struct standby_ledger *next = ledger->hh.next;
        rt_free(ledger);
        ledger = next;
    }
    if (series->is_open) backup_cut_fini(&series->cut);
    series->is_open = false;
    rt_buf_fini(&series->ends);
}
