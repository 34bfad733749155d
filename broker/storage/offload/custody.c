// Follows the record of the custody, and renews the claims of the stores that this loop uses.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/storage/offload/custody_internal.h"
#include "runtime/backoff.h"

// The state stays UNREAD until the store of broker.conf has answered, but at most for GREETING_MS,
// since replication must not depend on the object storage.
enum { GREETING_MS = 3000, RIVAL_PERIODS = 3 };

struct followed {
    struct offload_custody_ask ask;
    struct rt_list link;
    bool is_asking, is_greeting;
};

// THE STATE

enum offload_custody_state offload_custody_state(const struct offload_storage *storage) {
    return storage && storage->custody ? storage->custody->state : OFFLOAD_CUSTODY_HELD;
}

bool offload_custody_is_denied(const struct offload_storage *storage) {
    enum offload_custody_state state = offload_custody_state(storage);
    return state == OFFLOAD_CUSTODY_DOUBT || state == OFFLOAD_CUSTODY_COPY;
}

const char *offload_custody_reason(const struct offload_storage *storage) {
    if (!offload_custody_is_denied(storage)) return "";
    return offload_custody_explain(storage->custody->record, storage->custody->home);
}

// Watching also ends after a timeout, since an unresponsive store would never make the cluster
// proven.
bool offload_custody_is_watching(const struct offload_storage *storage) {
    const struct offload_custody *self = storage->custody;
    return self && !offload_custody_is_proven(self, self->record) &&
           rt_loop_now(storage->loop) - self->opened_ns < 2 * offload_custody_watch_ns(self);
}

int64_t offload_custody_adopted_ms(const struct offload_storage *storage) {
    const json_t *record = storage && storage->custody ? storage->custody->record : NULL;
    return json_integer_value(json_object_get(record, "epoch"));
}

int64_t offload_custody_finished_ms(const struct offload_storage *storage) {
    const json_t *record = storage && storage->custody ? storage->custody->record : NULL;
    return json_integer_value(json_object_get(record, "finished"));
}

bool offload_custody_finish(const struct offload_storage *storage, json_t *record) {
    if (!json_object_get(record, "epoch") || json_object_get(record, "copy")) return false;
    if (!json_object_get(record, "finished"))
        json_object_set_new(record, "finished",
                            json_integer(offload_custody_now_ms(storage->custody)));
    return true;
}

bool offload_custody_inherits(const struct offload_storage *storage, struct rt_bytes instance) {
    const json_t *record = storage->custody ? storage->custody->record : NULL;
    const json_t *formers = json_object_get(record, "formers");
    for (size_t i = 0; i < json_array_size(formers); i++) {
        const char *former = json_string_value(json_array_get(formers, i));
        if (former && rt_bytes_equal(rt_bytes_of(former), instance)) return true;
    }
    return false;
}

void offload_custody_watch(struct offload_storage *storage, struct offload_custody_watch *watch) {
    rt_list_init(&watch->link);
    if (storage && storage->custody) rt_list_push_back(&storage->custody->watches, &watch->link);
}

static void state_log(const struct offload_custody *self, bool was_denied) {
    if (offload_custody_is_denied(self->storage))
        rt_log_error(
            "offload",
            "%s; it changes nothing in object storage, takes no backups and replicates %s. "
            "If the original is gone for good, run: geminga restore adopt",
            offload_custody_reason(self->storage),
            self->state == OFFLOAD_CUSTODY_COPY ? "nothing" : "only messages");
    else if (was_denied)
        rt_log_info("offload", "this cluster was adopted, and is no longer taken for a copy");
}

static void followed_stores_check(struct offload_custody *self);

static void state_update(struct offload_custody *self) {
    if (!self->is_read || self->storage->closed) return;
    enum offload_custody_state state = offload_custody_judge(self->record, self->home);
    bool was_denied = offload_custody_is_denied(self->storage);
    bool waits = !self->is_greeted && state != OFFLOAD_CUSTODY_COPY;
    if (state == self->state || (waits && self->state == OFFLOAD_CUSTODY_UNREAD)) return;
    self->state = state;
    if (self->logs) state_log(self, was_denied);
    if (was_denied && state == OFFLOAD_CUSTODY_HELD) followed_stores_check(self);
    rt_list_each_safe (node, &self->watches) {
        struct offload_custody_watch *watch =
            rt_container_of(node, struct offload_custody_watch, link);
        watch->changed(watch);
    }
}

static bool knows_all_store_claims(const struct offload_custody *self) {
    rt_list_each (node, &self->followed) {
        if (!rt_container_of(node, struct followed, link)->ask.knows_claim) return false;
    }
    return self->is_read && !self->lacks_store;
}

// Fails with RT_EBUSY if the original cluster may still be running. Only a cluster with the same
// lineage leaves claims that this one reads.
static rt_err adoption_check(const struct offload_custody *self, const json_t *record,
                             struct rt_why *why) {
    int64_t age_ms = offload_custody_now_ms(self) - self->rival_ms;
    if (offload_custody_judge(record, self->home) == OFFLOAD_CUSTODY_HELD)
        return json_object_get(record, "lenders")
                   ? rt_why_set(why, RT_EBUSY,
                                "it cannot be told whether the cluster that wrote the objects of "
                                "the restored topics is running")
                   : RT_OK;
    if (age_ms < RIVAL_PERIODS * self->period_ms)
        return rt_why_set(why, RT_EBUSY,
                          "the original has used the object storage %" PRId64
                          " s ago and may be running",
                          age_ms > 0 ? age_ms / 1000 : 0);
    if (knows_all_store_claims(self)) return RT_OK;
    return rt_why_set(why, RT_EBUSY,
                      "the object storage has not yet told whether the original is running");
}

rt_err offload_custody_adopt(const struct offload_storage *storage, json_t *record, bool is_forced,
                             struct rt_why *why) {
    const struct offload_custody *self = storage->custody;
    int64_t now_ms = offload_custody_now_ms(self);
    rt_err err = is_forced ? RT_OK : adoption_check(self, record, why);
    if (err) return err;
    offload_custody_record_adoption(record, self->home,
                                    now_ms > self->rival_epoch ? now_ms : self->rival_epoch + 1);
    return RT_OK;
}

// THE RECORD

static void record_read(struct offload_custody *self);
static void startup_claim_check_begin(struct offload_custody *self);

static void on_home_recorded(struct meta_record_op *op, rt_err err) {
    struct offload_custody *self = rt_container_of(op, struct offload_custody, op);
    self->is_reading = false;
    self->has_noted_home = !err;
    if (!err || err == RT_EEXIST || err == RT_EAGAIN)
        record_read(self);
    else if (!self->storage->closed)
        rt_timer_retry(&self->retry, RT_RETRY_LONG);
    offload_storage_drop(self->storage);
}

// Updates the record's `home` (its metadata servers), so that it tracks servers that are replaced
// one at a time, even if the cluster writes no claims. Each loop does so only once, since brokers
// may have different server lists.
static void record_home_update(struct offload_custody *self) {
    const struct rt_bytes path = RT_BYTES_LITERAL(OFFLOAD_CUSTODY_PATH);
    if (!self->is_read || self->is_reading || self->has_noted_home || !*self->home) return;
    if (!self->record && !self->is_shared) return;
    if (offload_custody_judge(self->record, self->home) != OFFLOAD_CUSTODY_HELD) return;
    const char *noted = json_string_value(json_object_get(self->record, "home"));
    self->has_noted_home = noted && strcmp(noted, self->home) == 0;
    if (self->has_noted_home) return;
    struct rt_buf text = {0};
    json_t *record = self->record ? json_copy(self->record) : json_object();
    json_object_set_new(record, "home", rt_json_text(rt_bytes_of(self->home)));
    rt_json_print(record, &text);
    self->is_reading = true;
    offload_storage_hold(self->storage);
    if (self->record)
        meta_record_write(self->storage->records, &self->op, path, rt_buf_bytes(&text),
                          self->version, on_home_recorded);
    else
        meta_record_create(self->storage->records, &self->op, path, rt_buf_bytes(&text),
                           on_home_recorded);
    rt_buf_fini(&text);
    json_decref(record);
}

void offload_custody_share(struct offload_storage *storage) {
    if (!storage || !storage->custody || storage->custody->is_shared || storage->closed) return;
    storage->custody->is_shared = true;
    record_home_update(storage->custody);
}

static void record_apply(struct offload_custody *self, const struct meta_record_op *op,
                         rt_err err) {
    if (err && err != RT_ENOTFOUND) return rt_timer_retry(&self->retry, RT_RETRY_LONG);
    json_decref(self->record);
    self->record = err ? NULL : offload_custody_record_of(op->data);
    self->version = op->version;
    offload_custody_record_seen(self, self->record);
    if (!self->is_read) {
        rt_timer_after(&self->timeout, GREETING_MS * RT_NS_PER_MS);
        startup_claim_check_begin(self);
    }
    self->is_read = true;
    state_update(self);
    if (self->reads_again) record_read(self);
    record_home_update(self);
}

static void on_custody_record_read(struct meta_record_op *op, rt_err err) {
    struct offload_custody *self = rt_container_of(op, struct offload_custody, op);
    self->is_reading = false;
    if (!self->storage->closed) record_apply(self, op, err);
    offload_storage_drop(self->storage);
}

static void record_read(struct offload_custody *self) {
    self->reads_again = self->is_reading;
    if (self->is_reading || self->storage->closed) return;
    self->is_reading = true;
    rt_arena_clear(&self->arena);
    offload_storage_hold(self->storage);
    meta_record_follow(self->storage->records, &self->op, RT_BYTES_LITERAL(OFFLOAD_CUSTODY_PATH),
                       &self->arena, &self->watch, on_custody_record_read);
}

static void on_custody_record_changed(struct meta_client_watch *watch,
                                      const struct proto_zk_event *event) {
    (void)event;  // this also happens when the session has ended
    record_read(rt_container_of(watch, struct offload_custody, watch));
}

static void retry_fire(struct rt_timer *timer) {
    record_read(rt_container_of(timer, struct offload_custody, retry));
}

// STORES THAT ARE FOLLOWED

static void startup_claim_check_end(struct offload_custody *self) {
    self->is_greeted = true;
    rt_timer_cancel(&self->timeout);
    state_update(self);
}

static void timeout_fire(struct rt_timer *timer) {
    startup_claim_check_end(rt_container_of(timer, struct offload_custody, timeout));
}

// After a rival's claim, waits for the changed record, which determines the state.
static void on_followed_store_checked(struct offload_custody_ask *ask, rt_err err) {
    struct followed *followed = rt_container_of(ask, struct followed, ask);
    struct offload_custody *self = ask->storage->custody;
    bool awaits_record = err == RT_ELOCKED && self->rival_ms &&
                         offload_custody_judge(self->record, self->home) == OFFLOAD_CUSTODY_HELD;
    followed->is_asking = false;
    if (followed->is_greeting && !awaits_record) startup_claim_check_end(self);
}

static void followed_store_check(struct followed *followed) {
    if (followed->is_asking) return;
    followed->is_asking = true;
    offload_custody_ask(&followed->ask);
}

static void followed_stores_check(struct offload_custody *self) {
    rt_list_each (node, &self->followed)
        followed_store_check(rt_container_of(node, struct followed, link));
}

static struct followed *followed_store_get_or_add(struct offload_custody *self,
                                                  struct object_store *store, const char *prefix) {
    rt_list_each (node, &self->followed) {
        struct followed *known = rt_container_of(node, struct followed, link);
        if (known->ask.store == store && strcmp(known->ask.prefix, prefix) == 0) return known;
    }
    struct followed *followed = rt_arena_zero(&self->lasting, 1, sizeof(*followed));
    followed->ask = (struct offload_custody_ask){
        .storage = self->storage, .store = store, .done = on_followed_store_checked};
    followed->ask.prefix = rt_arena_optional_text(&self->lasting, prefix);
    rt_list_push_back(&self->followed, &followed->link);
    followed_store_check(followed);
    return followed;
}

void offload_custody_follow(struct offload_storage *storage, struct object_store *store) {
    if (storage->custody && !storage->closed)
        followed_store_get_or_add(storage->custody, store, "");
}

static const char *or_empty(const char *text) {
    return text ? text : "";
}

rt_err offload_custody_place_store(struct offload_storage *storage,
                                   const struct object_store_settings *place,
                                   struct object_store **store, struct rt_why *why) {
    const struct offload_settings settings = {.driver = place->driver,
                                              .bucket = or_empty(place->bucket),
                                              .region = or_empty(place->region),
                                              .endpoint = or_empty(place->endpoint),
                                              .key_id = or_empty(place->key_id),
                                              .key_secret = or_empty(place->key_secret),
                                              .role = or_empty(place->role),
                                              .role_session = or_empty(place->role_session),
                                              .key_file = or_empty(place->key_file),
                                              .folder = or_empty(place->folder),
                                              .bucket_in_host = place->bucket_in_host};
    return offload_store_at(storage, &settings, (struct object_mark){0}, store, why);
}

void offload_custody_follow_place(struct offload_storage *storage,
                                  const struct object_store_settings *place, const char *prefix) {
    struct object_store *store;
    struct rt_why why;
    if (!storage->custody || storage->closed ||
        offload_custody_place_store(storage, place, &store, &why))
        return;  // the user of the place reports that it cannot be opened
    followed_store_get_or_add(storage->custody, store, prefix);
}

static void on_startup_identities_found(struct offload_identities *identities, rt_err err) {
    struct offload_custody *self = rt_container_of(identities, struct offload_custody, identities);
    const struct object_mark mark = {.id = *identities->folder ? identities->folder : NULL};
    struct object_store *store;
    if (err || self->storage->closed ||
        offload_store_at(self->storage, identities->settings, mark, &store, &identities->why))
        return startup_claim_check_end(self);
    struct followed *followed = followed_store_get_or_add(self, store, "");
    followed->is_greeting = true;
    self->lacks_store = false;
    followed_store_check(followed);
}

// A cluster that has never claimed a store learns from its topics which stores it uses.
static void startup_claim_check_begin(struct offload_custody *self) {
    const struct offload_settings *settings =
        offload_settings_of(self->storage, &(struct offload_layers){0});
    if (!json_object_get(self->record, "lineage") || !*settings->driver)
        return startup_claim_check_end(self);
    self->identities = (struct offload_identities){.storage = self->storage,
                                                   .settings = settings,
                                                   .needs_mark = true,
                                                   .done = on_startup_identities_found};
    self->lacks_store = true;
    offload_identities_find(&self->identities);
}

// The interval is random, so that the loops of a cluster check at different moments and mostly only
// one renews a claim.
static void period_fire(struct rt_timer *timer) {
    struct offload_custody *self = rt_container_of(timer, struct offload_custody, period);
    uint64_t half_ms = (uint64_t)self->period_ms / 2;
    uint64_t pause_ms = half_ms + rt_random_below(rt_loop_random(self->storage->loop), half_ms);
    rt_timer_after(timer, pause_ms * RT_NS_PER_MS);
    followed_stores_check(self);
}

// OPENING AND CLOSING

static void on_storage_closing(struct offload_leftover *leftover) {
    struct offload_custody *self = rt_container_of(leftover, struct offload_custody, leftover);
    rt_list_remove(&leftover->link);
    rt_timer_cancel(&self->retry);
    rt_timer_cancel(&self->timeout);
    rt_timer_cancel(&self->period);
    meta_records_unwatch(self->storage->records, &self->watch);
    if (self->is_reading) meta_record_cancel(&self->op);
}

void offload_custody_open(struct offload_storage *storage, const char *home, uint64_t period_ms,
                          bool logs) {
    struct offload_custody *self = storage->custody = RT_NEW(struct offload_custody);
    *self = (struct offload_custody){.storage = storage,
                                     .period_ms = (int64_t)period_ms,
                                     .opened_ns = rt_loop_now(storage->loop),
                                     .logs = logs,
                                     .watch.fired = on_custody_record_changed,
                                     .leftover.stop = on_storage_closing};
    self->home = rt_arena_text(&self->lasting, rt_bytes_of(home));
    self->opened_ms = offload_custody_now_ms(self);
    (void)snprintf(self->run, sizeof(self->run), "%016" PRIx64,
                   rt_random_u64(rt_loop_random(storage->loop)));
    rt_list_init(&self->rounds);
    rt_list_init(&self->watches);
    rt_list_init(&self->followed);
    rt_list_push_back(&storage->leftovers, &self->leftover.link);
    rt_timer_init(&self->retry, storage->loop, retry_fire, "offload.custody_retry");
    rt_timer_init(&self->timeout, storage->loop, timeout_fire, "offload.custody_greeting");
    rt_timer_init(&self->period, storage->loop, period_fire, "offload.custody");
    period_fire(&self->period);
    record_read(self);
}
