#include "bookie/server/node/shard.h"

#include <assert.h>

#include "bookie/server/node/shard_config.h"

// NOTICES TO THE BOOKIE

enum notice_kind { NOTICE_READY, NOTICE_STARVED, NOTICE_FAILED, NOTICE_LOST, NOTICE_CLOSED };

struct notice {
    struct rt_task task;
    struct bookie_shard_events *events;
    enum notice_kind kind;
    int64_t last_ledger;
    bool is_starved;
    rt_err err;
    char *what;
};

static void shard_event_dispatch(struct rt_task *task) {
    struct notice *notice = rt_container_of(task, struct notice, task);
    struct bookie_shard_events *events = notice->events;
    switch (notice->kind) {
    case NOTICE_READY: events->ready(events, notice->last_ledger); break;
    case NOTICE_STARVED: events->starved(events, notice->is_starved); break;
    case NOTICE_FAILED: events->failed(events, notice->err, notice->what); break;
    case NOTICE_LOST: events->lost(events, notice->what); break;
    case NOTICE_CLOSED: events->closed(events); break;
    }
    rt_free(notice->what);
    rt_free(notice);
}

static void shard_event_post(const struct bookie_shard *shard, struct notice content) {
    struct notice *notice = RT_NEW(struct notice);
    *notice = content;
    notice->events = shard->options.events;
    rt_task_init(&notice->task, shard_event_dispatch, "bookie.shard_notice");
    rt_post(shard->options.bookie_loop, &notice->task);
}

void bookie_shard_report_ready(struct bookie_shard *shard, int64_t last_ledger) {
    if (shard->is_ready || shard->has_failed) return;
    shard->is_ready = true;
    shard_event_post(shard, (struct notice){.kind = NOTICE_READY, .last_ledger = last_ledger});
}

void bookie_shard_report_starved(struct bookie_shard *shard) {
    bool is_starved = shard->store_is_starved || shard->journals_starved;
    if (is_starved == shard->is_starved) return;
    shard->is_starved = is_starved;
    shard_event_post(shard, (struct notice){.kind = NOTICE_STARVED, .is_starved = is_starved});
}

void bookie_shard_fail(struct bookie_shard *shard, rt_err err, const char *what) {
    if (shard->has_failed) return;
    shard->has_failed = true;
    shard_event_post(shard,
                     (struct notice){.kind = NOTICE_FAILED, .err = err, .what = rt_strdup(what)});
}

void bookie_shard_report_data_loss(struct bookie_shard *shard, const char *what) {
    shard_event_post(shard, (struct notice){.kind = NOTICE_LOST, .what = rt_strdup(what)});
}

// OPENING

static void shard_open_task(struct rt_task *task) {
    bookie_shard_storage_open(rt_container_of(task, struct bookie_shard, open));
}

struct bookie_shard *bookie_shard_open(struct rt_loop *loop,
                                       const struct bookie_shard_options *options) {
    struct bookie_shard *shard = RT_NEW(struct bookie_shard);
    shard->machine = rt_loop_machine(loop);
    shard->loop = loop;
    shard->options = *options;
    bookie_shard_config_derive(options->config, options->index, options->count, &shard->arena,
                               &shard->config);
    rt_task_init(&shard->open, shard_open_task, "bookie.shard_open");
    rt_post(loop, &shard->open);
    return shard;
}

// CLOSING: closes one part after the other. close_continue() runs after each and closes the next.

void bookie_shard_stop(struct bookie_shard *shard) {
    assert(!shard->is_stopped);
    shard->is_stopped = true;
    if (shard->upkeep) bookie_upkeep_stop(shard->upkeep);
    if (shard->loss_check) bookie_loss_check_stop(shard->loss_check);
    bookie_shard_client_close(shard);
}

static bool has_session(const struct bookie_shard *shard) {
    return shard->loss_check || shard->is_client_closing;
}

void bookie_shard_continue_close(struct bookie_shard *shard) {
    if (shard->is_closing && !has_session(shard)) rt_defer(shard->loop, &shard->close);
}

static bool journal_close(struct bookie_shard *shard) {
    for (unsigned i = 0; i < shard->journal_count; i++) {
        struct bookie_journal *journal = shard->journals[i];
        shard->journals[i] = NULL;
        if (!journal) continue;
        bookie_journal_close(journal, &shard->close);
        return true;
    }
    return false;
}

static bool watermark_close(struct bookie_shard *shard, struct bookie_watermark_writer **place) {
    struct bookie_watermark_writer *writer = *place;
    *place = NULL;
    if (writer) bookie_watermark_close(writer, &shard->close);
    return writer;
}

// The journals are closed last, because the store's final flush needs their marks.
static void close_continue(struct rt_task *task) {
    struct bookie_shard *shard = rt_container_of(task, struct bookie_shard, close);
    struct bookie_core *core = shard->core;
    struct bookie_store *store = shard->store;
    assert(shard->is_stopped);
    shard->is_closing = true;
    if (has_session(shard)) return;
    if (core) {
        shard->core = NULL;
        bookie_core_close(core, task);
    } else if (store) {
        shard->store = NULL;
        bookie_store_close(store, task);
    } else if (!journal_close(shard) && !watermark_close(shard, &shard->store_watermark) &&
               !watermark_close(shard, &shard->journal_watermark)) {
        bookie_upkeep_free(shard->upkeep);
        shard->upkeep = NULL;
        shard_event_post(shard, (struct notice){.kind = NOTICE_CLOSED});
    }
}

void bookie_shard_close(struct bookie_shard *shard) {
    rt_task_init(&shard->close, close_continue, "bookie.shard_close");
    rt_post(shard->loop, &shard->close);
}

void bookie_shard_free(struct bookie_shard *shard) {
    rt_arena_fini(&shard->arena);
    rt_free(shard);
}
