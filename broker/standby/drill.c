#include "broker/standby/drill.h"

#include <string.h>

#include "broker/backup/run.h"
#include "broker/backup/service.h"
#include "broker/config/stores.h"
#include "runtime/log.h"

enum { RESULTS_KEPT = 8 };

struct standby_drill {
    struct standby_pair *pair;
    struct broker_storage storage;  // without a custody
    struct rt_bytes store_id;       // empty
    struct backup_host host;
    struct backup_run *run;
    bool has_ended;
    struct rt_task closed;
};

// ENDING

static void on_storage_closed(struct rt_task *task) {
    struct standby_drill *self = rt_container_of(task, struct standby_drill, closed);
    standby_drop(self->pair);
    rt_free(self);
}

static void storage_close(struct standby_drill *self) {
    rt_task_init(&self->closed, on_storage_closed, "standby.drill_storage_closed");
    broker_storage_close(&self->storage, &self->closed);
}

// Publishes the result only after the backup's pin is released, so that the next backup can begin.
static void on_run_closed(struct rt_task *task) {
    struct standby_drill *self = rt_container_of(task, struct standby_drill, closed);
    self->pair->drill = NULL;
    storage_close(self);
}

static void on_backup_ended(struct backup_host *host, rt_err err, json_t *result) {
    struct standby_drill *self = rt_container_of(host, struct standby_drill, host);
    struct standby_pair *pair = self->pair;
    const char *to = rt_json_text_of(result, "to");
    if (err)
        rt_log_warn("standby", "a backup has failed to=%s: %s", to,
                    rt_json_text_of(result, "error"));
    else
        rt_log_info("standby", "a backup of the last cut is complete to=%s", to);
    if (!pair->drills) pair->drills = json_array();
    json_array_insert(pair->drills, 0, result);
    if (json_array_size(pair->drills) > RESULTS_KEPT) json_array_remove(pair->drills, RESULTS_KEPT);
    self->has_ended = true;
    rt_task_init(&self->closed, on_run_closed, "standby.drill_closed");
    backup_run_close(self->run, &self->closed);
}

// Cancels the backup after a promotion, since the brokers then take their own backups, and need the
// pin.
void standby_drill_cancel_if_not_allowed(struct standby_pair *pair) {
    struct standby_drill *self = pair->drill;
    if (!self || self->has_ended) return;
    if (pair->role.state != STANDBY_FOLLOWING)
        backup_run_cancel(self->run, "this cluster is a standby no more");
    else if (!pair->leads)
        backup_run_cancel(self->run, "the broker stops, or has lost its session");
}

// BEGINNING

static rt_err storage_open(struct standby_drill *self, struct rt_why *why) {
    struct standby_pair *pair = self->pair;
    struct rt_tls tls;
    const struct ledger_access_options options = standby_access_options(pair, &tls);
    return broker_storage_open(&self->storage, pair->loop, &options, why);
}

static void on_backup_cut_taken(struct backup_host *host, const struct backup_cut *cut) {
    struct standby_drill *self = rt_container_of(host, struct standby_drill, host);
    const struct backup_node *node = backup_tree_find(&cut->tree, BROKER_DYNAMIC_PATH);
    standby_offload_configure(self->pair, node ? rt_buf_bytes(&node->data) : (struct rt_bytes){0},
                              self->storage.offload);
}

static rt_err drill_begin(struct standby_pair *pair, const struct backup_run_options *options,
                          struct rt_why *why) {
    struct standby_drill *self = RT_NEW(struct standby_drill);
    self->pair = pair;
    self->host = (struct backup_host){.storage = &self->storage,
                                      .store_id = &self->store_id,
                                      .broker = pair->options.broker,
                                      .cluster = pair->options.config->cluster,
                                      .release = pair->options.release,
                                      .alone_since_ms = pair->alone_since_ms,
                                      .derive = standby_drill_derive_cut,
                                      .has_cut = on_backup_cut_taken,
                                      .ended = on_backup_ended};
    rt_err err = storage_open(self, why);
    if (err) {
        rt_free(self);
        return err;
    }
    pair->holds++;
    err = backup_run_start(&self->host, options, &self->run, why);
    if (err)
        storage_close(self);
    else
        pair->drill = self;
    return err;
}

// REQUESTS

static void json_reply(struct standby_pair *pair, struct rt_http_request *request, json_t *value) {
    struct rt_buf text = {0};
    rt_json_print(value, &text);
    json_decref(value);
    standby_request_reply(pair, request, 200, "application/json", rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

static json_t *runs_describe(const struct standby_pair *pair) {
    const struct standby_drill *self = pair->drill;
    json_t *runs = pair->drills ? json_copy(pair->drills) : json_array();
    json_t *value = json_pack("{s:o}", "runs", runs);
    if (!self) return value;
    json_object_set_new(value, "running",
                        self->has_ended ? json_incref(json_array_get(runs, 0))
                                        : backup_run_describe(self->run));
    return value;
}

// Returns why no backup may begin, or NULL.
static const char *refusal_reason(const struct standby_pair *pair) {
    if (pair->role.state == STANDBY_FENCED)
        return "a fenced cluster has no cut; `geminga region export` saves what only it has";
    if (pair->role.state != STANDBY_FOLLOWING)
        return "this cluster is no standby; back it up without --standby-key-file";
    if (!pair->stored.complete.number)
        return "the seed is not finished, so the standby has no complete cut";
    return pair->drill ? "another backup is running" : NULL;
}

void standby_drill_answer(struct standby_pair *pair, struct rt_http_request *request,
                          json_t *body) {
    struct backup_request requested = {0};
    struct backup_run_options options;
    struct backup_key key;
    if (strcmp(rt_http_method(request), "GET") == 0)
        return json_reply(pair, request, runs_describe(pair));
    if (backup_request_read(&requested, body, &key))
        return standby_request_refuse(pair, request, 400, "%s", requested.why.text);
    if (refusal_reason(pair))
        return standby_request_refuse(pair, request, 409, "%s", refusal_reason(pair));
    if (backup_request_options(&requested, &pair->options.config->backup, &pair->backup_key,
                               &options) ||
        drill_begin(pair, &options, &requested.why))
        return standby_request_refuse(pair, request, 412, "%s", requested.why.text);
    json_reply(pair, request, backup_run_describe(pair->drill->run));
}
