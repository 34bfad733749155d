// Compares the claim in a store with the custody record, and renews the claim.
//
// A round reads the claim first, and then the record after a sync. So if a broker of this cluster
// wrote the claim, the record names it. One round answers all requests about its store that were
// made before it began.
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/storage/offload/custody_internal.h"

// The timeout of each step on the metadata, and the shorter one while the storage closes.
enum { TIMEOUT_MS = 30000, CLOSING_TIMEOUT_MS = 1000 };

struct round {
    struct offload_custody *custody;
    struct object_store *store;
    char *prefix;
    struct rt_list link;
    struct rt_list asks, later;  // struct offload_custody_ask: for this round, and for the next
    struct rt_arena arena;
    const char *key;
    struct offload_claim found, claim;  // in the store, and the next one
    bool has_claim;                     // `found` is set
    bool is_judged, is_proven;
    uint64_t began_ns;
    rt_err verdict;    // while the claim is renewed
    rt_err store_err;  // why the claim is not known
    struct rt_why why;
    struct meta_record_op op;
    struct rt_timer timeout;  // armed while `op` is under way
    struct offload_leftover leftover;
    struct object_get get;
    struct object_put put;
    struct rt_bytes text;
    struct rt_task task;
};

static void round_begin(struct rt_task *task);

static void round_end(struct round *self, rt_err err) {
    struct offload_storage *storage = self->custody->storage;
    while (!rt_list_is_empty(&self->asks)) {
        struct offload_custody_ask *ask =
            rt_container_of(rt_list_pop_front(&self->asks), struct offload_custody_ask, link);
        ask->why = self->why;
        ask->knows_claim = self->is_judged && !self->store_err;
        bool waits = !err && ask->deletes && !self->is_proven;
        if (waits)
            rt_why_write(&ask->why,
                         "a cluster deletes no objects in the first %" PRIu64
                         " s after its start, in which it may turn out to be a copy",
                         offload_custody_watch_ns(self->custody) / RT_NS_PER_S);
        ask->done(ask, waits ? RT_EBUSY : err);
    }
    rt_arena_fini(&self->arena);
    self->arena = (struct rt_arena){0};
    if (!rt_list_is_empty(&self->later)) return round_begin(&self->task);
    rt_list_remove(&self->link);
    rt_list_remove(&self->leftover.link);
    rt_free(self->prefix);
    rt_free(self);
    offload_storage_drop(storage);
}

// STEPS ON THE METADATA

static struct meta_records *step_begin(struct round *self) {
    struct offload_storage *storage = self->custody->storage;
    uint64_t limit_ms = storage->closed ? CLOSING_TIMEOUT_MS : TIMEOUT_MS;
    rt_timer_after(&self->timeout, limit_ms * RT_NS_PER_MS);
    return storage->records;
}

static struct round *step_end(struct meta_record_op *op) {
    struct round *self = rt_container_of(op, struct round, op);
    rt_timer_cancel(&self->timeout);
    return self;
}

static void timeout_fire(struct rt_timer *timer) {
    meta_record_cancel(&rt_container_of(timer, struct round, timeout)->op);
}

static void on_storage_closing(struct offload_leftover *leftover) {
    struct round *self = rt_container_of(leftover, struct round, leftover);
    if (rt_timer_is_armed(&self->timeout)) step_begin(self);
}

// Reports any metadata error as RT_EUNREACHABLE, since callers treat some errors of a store as
// answers.
static void metadata_failed(struct round *self, rt_err err) {
    round_end(self,
              rt_why_set(&self->why, RT_EUNREACHABLE,
                         "it is not known whether this cluster is a copy: the metadata service: %s",
                         rt_err_text(err == RT_ECANCELED ? RT_ETIMEDOUT : err)));
}

static void record_write(struct round *self, const json_t *record, bool exists,
                         meta_record_done_fn *done) {
    const struct rt_bytes path = RT_BYTES_LITERAL(OFFLOAD_CUSTODY_PATH);
    struct rt_buf text = {0};
    rt_json_print(record, &text);
    if (exists)
        meta_record_write(step_begin(self), &self->op, path, rt_buf_bytes(&text), self->op.version,
                          done);
    else
        meta_record_create(step_begin(self), &self->op, path, rt_buf_bytes(&text), done);
    rt_buf_fini(&text);
}

// RENEWING THE CLAIM. The verdict is already known, and stands even if the renewal fails: deleting
// from a full store must stay possible.

static void on_claim_put(struct object_put *put, rt_err err) {
    struct round *self = rt_container_of(put, struct round, put);
    if (err && err != RT_ECANCELED && rt_log_allows(&self->custody->storage->log, "offload"))
        rt_log_warn("offload", "the claim of this cluster was not renewed err=%s: %s",
                    rt_err_name(err), put->why.text);
    round_end(self, self->verdict);
}

static void on_claim_buffered(struct object_put *put, rt_err err) {
    (void)err;  // the end reports it
    put->done = on_claim_put;
    object_put_end(put);
}

static void claim_read(struct round *self);
static void record_follow(struct round *self);

// After a conflict, another loop has renewed the claim or changed the state.
static void on_claim_recorded(struct meta_record_op *op, rt_err err) {
    struct round *self = step_end(op);
    struct rt_buf text = {0};
    if (err == RT_EAGAIN || err == RT_EEXIST) return claim_read(self);
    if (err) return metadata_failed(self, err);
    offload_claim_encode(&self->claim, &text);
    self->text = rt_arena_copy(&self->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    self->put =
        (struct object_put){.key = self->key, .size = self->text.size, .done = on_claim_buffered};
    object_put_begin(self->store, &self->put);
    object_put_write(&self->put, &self->text, 1);
}

static bool is_claim_renewal_due(const struct round *self, const json_t *record) {
    int64_t now_ms = offload_custody_now_ms(self->custody), time_ms = self->found.time_ms;
    int64_t age_ms = now_ms > time_ms ? now_ms - time_ms : time_ms - now_ms;
    return !self->has_claim || time_ms < self->custody->opened_ms ||
           age_ms >= self->custody->period_ms / 2 ||
           self->found.epoch != json_integer_value(json_object_get(record, "epoch"));
}

static void claim_renew(struct round *self, json_t *record, bool exists, rt_err verdict) {
    const struct offload_custody *custody = self->custody;
    self->verdict = verdict;
    self->claim = (struct offload_claim){.time_ms = offload_custody_now_ms(custody)};
    memcpy(self->claim.run, custody->run, OFFLOAD_RUN_SIZE);
    offload_custody_record_claim(record, custody->lineage, custody->home,
                                 !verdict && self->is_proven, &self->claim);
    record_write(self, record, exists, on_claim_recorded);
}

// THE VERDICT

static void on_rival_recorded(struct meta_record_op *op, rt_err err) {
    struct round *self = step_end(op);
    if (err == RT_EAGAIN || err == RT_EEXIST) return record_follow(self);
    round_end(self, RT_ELOCKED);
}

// Denies the custody. Any claim counts as the rival's, since the original may not have renewed its
// claim since this copy was made. In a tie this cluster renews its claim, since that is the only
// way for the rival to learn of it.
static void custody_deny(struct round *self, json_t *record, bool exists, bool has_rival) {
    struct offload_custody *custody = self->custody;
    const struct offload_claim *found = &self->found;
    enum offload_custody_state state = offload_custody_judge(record, custody->home);
    bool is_news = has_rival && state != OFFLOAD_CUSTODY_COPY;
    bool is_even = has_rival && offload_claim_is_unproven(record, found);
    if (self->has_claim && found->time_ms > custody->rival_ms) custody->rival_ms = found->time_ms;
    if (self->has_claim && found->epoch > custody->rival_epoch) custody->rival_epoch = found->epoch;
    if (is_news)
        offload_custody_record_rival(record, custody->lineage, found,
                                     is_even && state == OFFLOAD_CUSTODY_HELD,
                                     offload_custody_now_ms(custody));
    rt_why_write(&self->why, "%s", offload_custody_explain(record, custody->home));
    if (is_even && offload_custody_is_tied(record))
        return claim_renew(self, record, exists, RT_ELOCKED);
    if (is_news) return record_write(self, record, exists, on_rival_recorded);
    round_end(self, RT_ELOCKED);
}

// Whether the store has been watched for long enough. Compares the start of the round, since the
// claim was read after it.
static bool has_watched_store_long_enough(const struct round *self) {
    struct offload_custody *custody = self->custody;
    if (!custody->watched_ns) custody->watched_ns = rt_loop_now(custody->storage->loop);
    return self->began_ns >= custody->watched_ns + offload_custody_watch_ns(custody);
}

static void custody_decide(struct round *self, json_t *record, bool exists) {
    struct offload_custody *custody = self->custody;
    bool has_rival = self->has_claim && offload_claim_is_of_rival(record, &self->found);
    offload_custody_record_seen(custody, record);
    bool was_proven = self->is_proven = offload_custody_is_proven(custody, record);
    bool overrules = has_rival && was_proven && offload_claim_is_unproven(record, &self->found);
    self->is_judged = true;
    if (offload_custody_judge(record, custody->home) != OFFLOAD_CUSTODY_HELD ||
        (has_rival && !overrules))
        return custody_deny(self, record, exists, has_rival);
    if (self->store_err || !self->key || custody->storage->closed)
        return round_end(self, self->store_err);
    if (overrules && rt_log_allows(&custody->storage->log, "offload"))
        rt_log_warn("offload", "a copy of this cluster has started, and is told that it is one%s",
                    self->found.proof == self->found.number
                        ? "; it may have deleted objects that this cluster needs"
                        : "");
    self->is_proven = was_proven || has_watched_store_long_enough(self);
    if (overrules || self->is_proven != was_proven || is_claim_renewal_due(self, record))
        return claim_renew(self, record, exists, RT_OK);
    round_end(self, RT_OK);
}

static void on_custody_record_read(struct meta_record_op *op, rt_err err) {
    struct round *self = step_end(op);
    if (err && err != RT_ENOTFOUND) return metadata_failed(self, err);
    json_t *record = err ? json_object() : offload_custody_record_of(op->data);
    custody_decide(self, record, !err);
    json_decref(record);
}

static void record_follow(struct round *self) {
    meta_record_follow(step_begin(self), &self->op, RT_BYTES_LITERAL(OFFLOAD_CUSTODY_PATH),
                       &self->arena, NULL, on_custody_record_read);
}

// READING THE CLAIM

// An empty object counts as no claim: in a folder, two concurrent writers and a crash can leave an
// empty file.
static void on_claim_object_read(struct object_get *get, rt_err err) {
    struct round *self = rt_container_of(get, struct round, get);
    self->why = get->why;
    if (!err && get->data.size && offload_claim_decode(rt_slice_bytes(get->data), &self->found))
        err = rt_why_set(&self->why, RT_ECORRUPT, "the object %s is damaged; delete it", self->key);
    self->has_claim = !err && get->data.size;
    self->store_err = err == RT_ENOTFOUND ? RT_OK : err;
    rt_slice_drop(&get->data);
    record_follow(self);
}

// A cluster that is just being founded has no lineage for the claim's key yet, so only its record
// is checked.
static void claim_read(struct round *self) {
    const char *lineage = self->custody->lineage;
    if (!*lineage) return record_follow(self);
    self->key = rt_arena_print(&self->arena, "%s" OFFLOAD_CLAIM_PREFIX "%s", self->prefix, lineage);
    self->get = (struct object_get){
        .key = self->key, .size = OFFLOAD_CLAIM_SIZE_MAX, .done = on_claim_object_read};
    object_get(self->store, &self->get);
}

static void lineage_set(struct offload_custody *custody, const char *text) {
    (void)snprintf(custody->lineage, sizeof(custody->lineage), "%s", text);
    for (char *at = custody->lineage; *at; at++) {
        if (!isalnum((unsigned char)*at)) *at = '-';  // it is part of a key
    }
}

// Derives the lineage from the root's creation time. The instance id would not do: clusters that
// share their bookies have the same one.
static void on_topics_root_read(struct meta_record_op *op, rt_err err) {
    struct round *self = step_end(op);
    if (err && err != RT_ENOTFOUND) return metadata_failed(self, err);
    if (!err)
        lineage_set(self->custody, rt_arena_print(&self->arena, "%.40s-%" PRId64,
                                                  self->custody->storage->cluster, op->made_ms));
    claim_read(self);
}

static void on_lineage_read(struct meta_record_op *op, rt_err err) {
    struct round *self = step_end(op);
    if (err && err != RT_ENOTFOUND) return metadata_failed(self, err);
    json_t *record = err ? NULL : offload_custody_decode(op->data);
    const char *lineage = json_string_value(json_object_get(record, "lineage"));
    if (lineage) lineage_set(self->custody, lineage);
    json_decref(record);
    if (*self->custody->lineage) return claim_read(self);
    meta_record_read(step_begin(self), op, RT_BYTES_LITERAL("/managed-ledgers"), &self->arena, NULL,
                     on_topics_root_read);
}

static void round_begin(struct rt_task *task) {
    struct round *self = rt_container_of(task, struct round, task);
    assert(rt_list_is_empty(&self->asks));
    rt_list_splice(&self->asks, &self->later);
    self->began_ns = rt_loop_now(self->custody->storage->loop);
    self->key = NULL;
    self->has_claim = self->is_judged = false;
    self->store_err = RT_OK;
    if (*self->custody->lineage) return claim_read(self);
    meta_record_follow(step_begin(self), &self->op, RT_BYTES_LITERAL(OFFLOAD_CUSTODY_PATH),
                       &self->arena, NULL, on_lineage_read);
}

// ASKING

struct free_answer {
    struct rt_task task;
    struct offload_custody_ask *ask;
};

static void on_unguarded_answer(struct rt_task *task) {
    struct free_answer *answer = rt_container_of(task, struct free_answer, task);
    struct offload_custody_ask *ask = answer->ask;
    struct offload_storage *storage = ask->storage;
    rt_free(answer);
    ask->done(ask, RT_OK);
    offload_storage_drop(storage);
}

static struct round *round_ensure(const struct offload_custody_ask *ask) {
    struct offload_storage *storage = ask->storage;
    struct offload_custody *custody = storage->custody;
    struct object_store *store = ask->store;
    const char *prefix = ask->prefix ? ask->prefix : "";
    rt_list_each (node, &custody->rounds) {
        struct round *known = rt_container_of(node, struct round, link);
        if (known->store == store && strcmp(known->prefix, prefix) == 0) return known;
    }
    struct round *self = RT_NEW(struct round);
    *self = (struct round){.custody = custody, .store = store, .leftover.stop = on_storage_closing};
    self->prefix = rt_strdup(prefix);
    rt_list_init(&self->asks);
    rt_list_init(&self->later);
    rt_list_push_back(&custody->rounds, &self->link);
    rt_list_push_back(&storage->leftovers, &self->leftover.link);
    rt_timer_init(&self->timeout, storage->loop, timeout_fire, "offload.custody_step");
    rt_task_init(&self->task, round_begin, "offload.custody_round");
    rt_defer(storage->loop, &self->task);
    offload_storage_hold(storage);
    return self;
}

void offload_custody_ask(struct offload_custody_ask *ask) {
    struct offload_storage *storage = ask->storage;
    if (storage->custody) return rt_list_push_back(&round_ensure(ask)->later, &ask->link);
    struct free_answer *answer = RT_NEW(struct free_answer);
    answer->ask = ask;
    offload_storage_hold(storage);
    rt_task_init(&answer->task, on_unguarded_answer, "offload.custody_answer");
    rt_defer(storage->loop, &answer->task);
}
