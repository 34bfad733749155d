#include "broker/backup/service.h"

#include <inttypes.h>
#include <string.h>

#include "broker/backup/records.h"
#include "broker/backup/run.h"
#include "broker/cluster/owners/peers.h"
#include "broker/records/follower.h"
#include "broker/storage/offload/custody.h"
#include "runtime/backoff.h"
#include "runtime/log.h"
#include "runtime/metrics/metrics.h"
#include "runtime/text/base64.h"

enum { TICK_MS = 1000, RESULTS_KEPT = 8 };

struct backup_service {
    struct backup_service_options options;
    struct rt_loop *loop;
    struct meta_records *records;
    struct backup_host host;
    struct backup_key key;
    json_t *key_source;  // the URL and the file that `key` was read for
    uint64_t opened_ms;  // or when a dynamic option has begun the schedule
    bool was_scheduled;
    struct rt_timer tick;
    struct rt_gauge age, interval, failed, warned;

    json_t *status;  // NULL: not read yet
    struct broker_follower *follower;

    struct backup_run *run;          // NULL: none
    struct backup_request *request;  // waits for the pin
    bool is_pinned;
    bool is_at_own_place;  // the run goes to geminga.backupUrl
    json_t *result;        // not NULL while it is being stored
    struct meta_record_op store;
    struct rt_arena store_arena;
    struct rt_task run_closed;
    unsigned failures;  // of the schedule, in a row
    uint64_t retry_ns;
    struct rt_why failure;  // of this broker's last attempt at geminga.backupUrl, stored or not
    uint64_t failed_ms;     // 0: that attempt has not failed

    bool is_stopped;
    struct rt_task *closed;
};

static bool is_set(const char *text) {
    return text && text[0];
}

static uint64_t wall_ms(const struct backup_service *self) {
    return rt_machine_wall_ns(rt_loop_machine(self->loop)) / RT_NS_PER_MS;
}

static uint64_t number_of(const json_t *object, const char *name) {
    json_int_t value = json_integer_value(json_object_get(object, name));
    return value > 0 ? (uint64_t)value : 0;
}

static json_t *object_parse(const struct meta_record_op *read) {
    json_t *value = NULL;
    if (read && !rt_json_parse(read->data, &value, NULL) && json_is_object(value)) return value;
    json_decref(value);
    return json_object();
}

static void end_if_idle(struct backup_service *self) {
    if (!self->closed || self->run) return;
    rt_timer_cancel(&self->tick);
    rt_metric_unregister(&self->age.metric);
    rt_metric_unregister(&self->interval.metric);
    rt_metric_unregister(&self->failed.metric);
    rt_metric_unregister(&self->warned.metric);
    rt_defer(self->loop, self->closed);
    json_decref(self->status);
    json_decref(self->key_source);
    rt_free(self);
}

// STORING A RESULT, while the run still has the pin

static void on_run_closed(struct rt_task *task) {
    struct backup_service *self = rt_container_of(task, struct backup_service, run_closed);
    self->run = NULL;
    end_if_idle(self);
}

static void run_close(struct backup_service *self) {
    json_decref(self->result);
    self->result = NULL;
    rt_arena_fini(&self->store_arena);
    rt_task_init(&self->run_closed, on_run_closed, "backup.run_closed");
    backup_run_close(self->run, &self->run_closed);
}

static void status_add_result(const struct backup_service *self, json_t *status) {
    json_t *result = self->result, *runs = json_object_get(status, "runs");
    bool is_whole = !json_object_get(result, "error");
    if (!json_is_array(runs)) json_object_set_new(status, "runs", runs = json_array());
    json_array_insert(runs, 0, result);
    while (json_array_size(runs) > RESULTS_KEPT) json_array_remove(runs, RESULTS_KEPT);
    json_int_t failures = is_whole ? 0 : (json_int_t)number_of(status, "failures") + 1;
    json_object_set_new(status, "failures", json_integer(failures));
    if (is_whole) json_object_set(status, "lastMs", json_object_get(result, "cutMs"));
    if (!self->is_at_own_place) return;
    if (!number_of(status, "scheduledSinceMs"))
        json_object_set(status, "scheduledSinceMs", json_object_get(result, "beganMs"));
    failures = is_whole ? 0 : (json_int_t)number_of(status, "scheduledFailures") + 1;
    json_object_set_new(status, "scheduledFailures", json_integer(failures));
    json_object_set_new(status, "scheduledError", json_string(rt_json_text_of(result, "error")));
    if (!number_of(result, "id")) return;
    if (is_whole) json_object_set(status, "scheduledMs", json_object_get(result, "beganMs"));
    json_object_set(status, "scheduledUrl", json_object_get(result, "to"));
}

static void result_store(struct backup_service *self);

static void on_result_stored(struct meta_record_op *op, rt_err err) {
    struct backup_service *self = rt_container_of(op, struct backup_service, store);
    if ((err == RT_EAGAIN || err == RT_EEXIST) && !self->is_stopped) return result_store(self);
    if (err && !self->is_stopped)
        rt_log_warn("backup", "the result of a backup was not stored err=%s", rt_err_name(err));
    run_close(self);
}

static void on_status_read(struct meta_record_op *op, rt_err err) {
    struct backup_service *self = rt_container_of(op, struct backup_service, store);
    const struct rt_bytes path = RT_BYTES_LITERAL(BACKUP_STATUS_PATH);
    struct rt_buf text = {0};
    if ((err && err != RT_ENOTFOUND) || self->is_stopped) return on_result_stored(op, err);
    json_t *status = object_parse(err ? NULL : op);
    status_add_result(self, status);
    rt_json_print(status, &text);
    json_decref(self->status);
    self->status = status;
    if (err)
        meta_record_create(self->records, op, path, rt_buf_bytes(&text), on_result_stored);
    else
        meta_record_write(self->records, op, path, rt_buf_bytes(&text), op->version,
                          on_result_stored);
    rt_buf_fini(&text);
}

static void result_store(struct backup_service *self) {
    meta_record_read(self->records, &self->store, RT_BYTES_LITERAL(BACKUP_STATUS_PATH),
                     &self->store_arena, NULL, on_status_read);
}

// RUNS

static void request_answer(struct backup_service *self, rt_err err, json_t *run) {
    struct backup_request *request = self->request;
    if (!request) return;
    self->request = NULL;
    request->run = run;
    rt_why_write(&request->why, "%s", rt_json_text_of(run, "error"));
    request->begun(request, err);
}

static void on_run_pinned(struct backup_host *host) {
    struct backup_service *self = rt_container_of(host, struct backup_service, host);
    json_t *run = backup_run_describe(self->run);
    self->is_pinned = true;
    request_answer(self, RT_OK, run);
    json_decref(run);
}

static void retry_later(struct backup_service *self) {
    const struct rt_backoff pauses = {RT_RETRY_LONG.first_ms,
                                      self->options.config->backup.interval_s * 1000};
    self->retry_ns = rt_loop_now(self->loop) + rt_retry_ns(self->loop, pauses, ++self->failures);
}

// Records the result of an attempt. Ignores RT_EBUSY, which means that another backup is running.
static void attempt_record(struct backup_service *self, rt_err err, const char *why) {
    if (err == RT_EBUSY) return;
    self->failed_ms = err ? wall_ms(self) : 0;
    rt_why_write(&self->failure, "%s", why);
}

static void on_run_ended(struct backup_host *host, rt_err err, json_t *result) {
    struct backup_service *self = rt_container_of(host, struct backup_service, host);
    const char *to = rt_json_text_of(result, "to"), *warning = rt_json_text_of(result, "warning");
    if (err)
        rt_log_warn("backup", "a backup has failed to=%s: %s", to,
                    rt_json_text_of(result, "error"));
    else
        rt_log_info("backup",
                    "a backup is complete to=%s id=%" PRIu64 " uploaded_bytes=%" PRIu64
                    " pause_ms=%" PRIu64,
                    to, number_of(result, "id"), number_of(result, "uploadedBytes"),
                    number_of(result, "pauseMs"));
    if (warning[0]) rt_log_warn("backup", "a backup has a warning: %s", warning);
    if (self->is_at_own_place) attempt_record(self, err, rt_json_text_of(result, "error"));
    if (self->is_at_own_place && err) retry_later(self);
    if (self->is_at_own_place && !err) self->failures = 0;
    request_answer(self, err, result);
    if (!self->is_pinned || self->is_stopped) return run_close(self);
    self->result = json_incref(result);
    result_store(self);
}

static rt_err cluster_check(const struct broker_config *config, struct rt_why *why) {
    if (!config->locations.ledger_servers) return RT_OK;
    return rt_why_set(why, RT_EUNSUPPORTED,
                      "a backup needs the metadata of ledgers in the store of the topics, and "
                      "bookkeeperMetadataServiceUri names another one");
}

rt_err backup_request_read(struct backup_request *request, json_t *body, struct backup_key *key) {
    const char *digest = NULL;
    struct rt_buf bytes = {0};
    if (body && json_unpack(body, "{s?s, s?s!}", "to", &request->url, "keySha256", &digest))
        return rt_why_set(&request->why, RT_EINVAL,
                          "The body may have the texts 'to' and 'keySha256'");
    if (!digest) return RT_OK;
    const bool is_valid =
        !rt_base64_decode(rt_bytes_of(digest), &bytes) && bytes.size == sizeof(key->bytes);
    if (is_valid) memcpy(key->bytes, bytes.data, bytes.size);
    rt_buf_fini(&bytes);
    request->key = key;
    return is_valid
               ? RT_OK
               : rt_why_set(&request->why, RT_EINVAL, "'keySha256' must be 32 bytes in Base64");
}

static bool is_configured_backup_url(const struct broker_config_backup *config, const char *url) {
    return is_set(config->url) && strcmp(url, config->url) == 0;
}

rt_err backup_request_options(struct backup_request *request,
                              const struct broker_config_backup *config,
                              const struct backup_key *key, struct backup_run_options *options) {
    const char *url = request->url ? request->url : config->url;
    struct rt_why *why = &request->why;
    if (!is_set(url))
        return rt_why_set(why, RT_EINVAL, "no place is given, and geminga.backupUrl is not set");
    if (!request->key && !is_set(config->key_file))
        return rt_why_set(why, RT_EINVAL, "no key is given, and geminga.backupKeyFile is not set");
    const bool has_login = is_configured_backup_url(config, url) && is_set(config->key_id);
    *options = (struct backup_run_options){
        .url = url,
        .key_id = has_login ? config->key_id : NULL,
        .key_secret = has_login ? config->key_secret : NULL,
        .key = request->key ? *request->key : *key,
        .keeping = {(unsigned)config->kept, (unsigned)config->days_kept},
        .bytes_per_s = (uint64_t)config->bytes_per_s};
    return RT_OK;
}

static json_t *key_source_of(const struct broker_config *config) {
    return json_pack("[o, o]", json_string_nocheck(config->backup.url),
                     json_string_nocheck(config->backup.key_file));
}

// Rereads the backup key, but only if the place or the key file has changed. The trial (trial.h) of
// that change has checked the key.
static rt_err key_renew(struct backup_service *self, struct rt_why *why) {
    const struct broker_config *config = self->options.config;
    json_t *source = key_source_of(config);
    rt_err err = RT_OK;
    if (!json_equal(source, self->key_source)) {
        rt_loop_may_block(self->loop);
        err = backup_config_read_now(rt_loop_machine(self->loop), config, &self->key, why);
    }
    json_decref(self->key_source);
    self->key_source = err ? NULL : json_incref(source);
    json_decref(source);
    return err;
}

bool backup_service_is_last_scheduled_url(const struct backup_service *self, const char *url) {
    return strcmp(rt_json_text_of(self->status, "scheduledUrl"), url) == 0;
}

static rt_err run_begin(struct backup_service *self, struct backup_request *request,
                        bool is_scheduled) {
    const struct broker_config_backup *config = &self->options.config->backup;
    struct backup_run_options options;
    struct rt_why *why = &request->why;
    if (self->is_stopped) return rt_why_set(why, RT_ECANCELED, "the broker stops");
    if (cluster_check(self->options.config, why)) return RT_EUNSUPPORTED;
    if (self->options.storage->context.has_apache_brokers)
        return rt_why_set(
            why, RT_EUNSUPPORTED,
            "a backup needs Geminga on all brokers, and one of Apache Pulsar is registered");
    if (!request->key && key_renew(self, why)) return RT_EINVAL;
    if (backup_request_options(request, config, &self->key, &options)) return RT_EINVAL;
    if (self->run)
        return rt_why_set(why, RT_EBUSY, "another backup is running, on the broker %s",
                          self->options.broker);
    self->is_at_own_place = is_configured_backup_url(config, options.url);
    self->is_pinned = false;
    options.needs_mark = is_scheduled && backup_service_is_last_scheduled_url(self, options.url);
    return backup_run_start(&self->host, &options, &self->run, why);
}

rt_err backup_service_begin(struct backup_service *self, struct backup_request *request) {
    rt_err err = run_begin(self, request, false);
    if (!err) self->request = request;
    if (err && !request->url && is_set(self->options.config->backup.url))
        attempt_record(self, err, request->why.text);
    return err;
}

// THE SCHEDULE

static uint64_t interval_s(const struct backup_service *self) {
    const struct broker_config_backup *config = &self->options.config->backup;
    return is_set(config->url) ? config->interval_s : 0;
}

// Returns whether a scheduled backup is due. A last time in the future comes from a broker with
// another clock.
static bool is_due(const struct backup_service *self) {
    uint64_t last_ms = number_of(self->status, "scheduledMs"), now_ms = wall_ms(self);
    if (!interval_s(self) || !self->status || self->run || rt_loop_now(self->loop) < self->retry_ns)
        return false;
    if (!broker_peers_is_self_leader(self->options.peers) ||
        offload_custody_state(self->options.storage->offload) != OFFLOAD_CUSTODY_HELD ||
        offload_custody_is_watching(self->options.storage->offload))
        return false;
    return strcmp(rt_json_text_of(self->status, "scheduledUrl"),
                  self->options.config->backup.url) != 0 ||
           (now_ms > last_ms ? now_ms - last_ms : last_ms - now_ms) >= interval_s(self) * 1000;
}

static void tick_fire(struct rt_timer *timer) {
    struct backup_service *self = rt_container_of(timer, struct backup_service, tick);
    struct backup_request request = {0};
    if (self->is_stopped) return;
    const struct backup_state state = backup_service_state(self);
    uint64_t now_ms = wall_ms(self);
    bool has_age = state.since_ms && now_ms > state.since_ms;
    rt_gauge_set(&self->age, has_age ? (int64_t)(now_ms - state.since_ms) / 1000 : 0);
    rt_gauge_set(&self->failed, (int64_t)state.failures);
    const json_t *last = json_array_get(json_object_get(self->status, "runs"), 0);
    rt_gauge_set(&self->warned, json_object_get(last, "warning") != NULL);
    if (state.since_ms) rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
    const rt_err err = is_due(self) ? run_begin(self, &request, true) : RT_OK;
    if (!err) return;
    attempt_record(self, err, request.why.text);
    rt_log_warn("backup", "a backup cannot begin: %s", request.why.text);
    retry_later(self);
}

// FOLLOWING THE STATUS

static void on_status_changed(void *owner, const struct meta_record_op *read) {
    struct backup_service *self = owner;
    json_decref(self->status);
    self->status = object_parse(read);
    rt_timer_after(&self->tick, 0);
}

struct backup_state backup_service_state(const struct backup_service *self) {
    if (!self) return (struct backup_state){0};
    struct backup_state state = {.last_ms = number_of(self->status, "lastMs"),
                                 .is_alone = self->options.is_alone,
                                 .interval_s = interval_s(self),
                                 .failures = number_of(self->status, "failures")};
    const json_t *last = json_array_get(json_object_get(self->status, "runs"), 0);
    const uint64_t whole_ms = number_of(self->status, state.interval_s ? "scheduledMs" : "lastMs");
    state.error = state.interval_s ? rt_json_text_of(self->status, "scheduledError")
                                   : rt_json_text_of(last, "error");
    if (self->failed_ms > whole_ms) state.error = self->failure.text;
    state.since_ms = state.last_ms;
    if (!state.interval_s) return state;
    // Counts only scheduled backups. A backup to another place is no substitute for them.
    state.failures = number_of(self->status, "scheduledFailures");
    state.since_ms = number_of(self->status, "scheduledMs");
    if (!state.since_ms) state.since_ms = number_of(self->status, "scheduledSinceMs");
    if (!state.since_ms) state.since_ms = self->opened_ms;
    return state;
}

// OPENING AND CLOSING

rt_err backup_config_read_now(struct rt_machine *machine, const struct broker_config *config,
                              struct backup_key *key, struct rt_why *why) {
    const struct broker_config_backup *backup = &config->backup;
    struct rt_arena arena = {0};
    struct backup_place place;
    rt_err err =
        is_set(backup->key_file) ? backup_key_read_now(machine, backup->key_file, key, why) : RT_OK;
    if (err) return rt_why_prefix(why, err, "geminga.backupKeyFile");
    if (!is_set(backup->url)) return RT_OK;
    err = backup_place_parse(backup->url, &arena, &place, why);
    rt_arena_fini(&arena);
    if (!err) err = cluster_check(config, why);
    if (!err && !is_set(backup->key_file))
        err = rt_why_set(why, RT_EINVAL, "it needs geminga.backupKeyFile");
    return err ? rt_why_prefix(why, err, "geminga.backupUrl") : RT_OK;
}

static void gauges_register(struct backup_service *self) {
    struct rt_metrics *metrics = rt_loop_machine(self->loop)->metrics;
    rt_gauge_register(&self->age, metrics, "geminga_backup_age_seconds",
                      "Time since the cluster's last backup, or since the first one is due.", "");
    rt_gauge_register(&self->interval, metrics, "geminga_backup_interval_seconds",
                      "Interval of the scheduled backups; 0 without a schedule.", "");
    rt_gauge_register(&self->failed, metrics, "geminga_backup_failures",
                      "Backups of the cluster that have failed since the last complete one.", "");
    rt_gauge_register(&self->warned, metrics, "geminga_backup_warning",
                      "1 if the last backup found damage or another key, or could not prune.", "");
}

// Renews the cluster's claim on the place of scheduled backups between runs.
static void destination_claim_keep_fresh(const struct backup_service *self) {
    const struct broker_config_backup *config = &self->options.config->backup;
    struct rt_arena arena = {0};
    struct backup_place place;
    struct rt_why why;
    if (is_set(config->url) && !backup_place_parse(config->url, &arena, &place, &why)) {
        place.settings.key_id = config->key_id;
        place.settings.key_secret = config->key_secret;
        offload_custody_follow_place(self->options.storage->offload, &place.settings, place.prefix);
    }
    rt_arena_fini(&arena);
}

void backup_service_reconfigure(struct backup_service *self) {
    struct rt_why why = {{0}};
    if (!self || self->is_stopped) return;
    if (key_renew(self, &why)) rt_log_warn("backup", "no backup can be taken: %s", why.text);
    if (!self->was_scheduled) self->opened_ms = wall_ms(self);
    self->was_scheduled = interval_s(self) != 0;
    self->retry_ns = 0;
    rt_gauge_set(&self->interval, (int64_t)interval_s(self));
    destination_claim_keep_fresh(self);
    rt_timer_after(&self->tick, 0);
}

struct backup_service *backup_service_open(const struct backup_service_options *options) {
    struct backup_service *self = RT_NEW(struct backup_service);
    self->options = *options;
    self->loop = options->storage->context.loop;
    self->records = options->storage->context.records;
    self->key = *options->key;
    self->key_source = key_source_of(options->files);
    self->host = (struct backup_host){.storage = options->storage,
                                      .policies = options->policies,
                                      .store_id = options->store_id,
                                      .broker = options->broker,
                                      .cluster = options->config->cluster,
                                      .release = options->release,
                                      .pinned = on_run_pinned,
                                      .ended = on_run_ended};
    self->opened_ms = wall_ms(self);
    self->host.alone_since_ms = options->is_alone ? (int64_t)self->opened_ms : 0;
    rt_timer_init(&self->tick, self->loop, tick_fire, "backup.schedule");
    gauges_register(self);
    backup_service_reconfigure(self);
    const struct broker_follower_options following = {.loop = self->loop,
                                                      .records = self->records,
                                                      .retry = RT_RETRY_NORMAL,
                                                      .owner = self,
                                                      .changed = on_status_changed};
    self->follower = broker_follower_start(&following, BACKUP_STATUS_PATH, "");
    return self;
}

void backup_service_stop(struct backup_service *self) {
    if (!self || self->is_stopped) return;
    self->is_stopped = true;
    broker_follower_stop(self->follower);
    if (self->result) meta_record_cancel(&self->store);
    if (self->run) backup_run_cancel(self->run, "the broker stops");
}

void backup_service_close(struct backup_service *self, struct rt_task *closed) {
    backup_service_stop(self);
    self->closed = closed;
    end_if_idle(self);
}
