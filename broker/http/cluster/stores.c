// call->result has the state of a change: `changes`, the options `before` and `after` it, and the
// brokers that were `asked`.
#include "broker/http/cluster/stores.h"

#include <string.h>

#include "broker/backup/service.h"
#include "broker/cluster/owners/owners.h"
#include "broker/config/stores.h"
#include "broker/http/call/location.h"
#include "broker/storage/offload/custody.h"
#include "broker/storage/offload/identities.h"

static struct stores_call *stores_call_of(struct admin_call *call) {
    return rt_container_of(call, struct stores_call, call);
}

static json_t *change_state_member(const struct admin_call *call, const char *name) {
    return json_object_get(call->result, name);
}

// Returns the option's value after the change. `of_files` is its value in broker.conf.
static const char *option_value_after_change(const struct admin_call *call, const char *name,
                                             const char *of_files) {
    const char *text = json_string_value(json_object_get(change_state_member(call, "after"), name));
    return text ? text : of_files;
}

static const char *backup_url_after_change(const struct admin_call *call) {
    return option_value_after_change(call, "geminga.backupUrl", call->site->files->backup.url);
}

static void trial_cancel(struct admin_call *call) {
    store_trial_cancel(&stores_call_of(call)->trial);
}

static void trial_start(struct stores_call *self, enum store_trial_part part,
                        void (*done)(struct store_trial *trial, rt_err err)) {
    self->trial.loop = rt_http_loop(self->call.http);
    self->trial.files = self->call.site->files;
    self->trial.is_of_copy =
        offload_custody_is_denied(self->call.site->topics->storage->context.offload);
    self->trial.part = part;
    self->trial.done = done;
    self->call.cancel = trial_cancel;
    store_trial_start(&self->trial);
    if (admin_is_closing(self->call.admin)) store_trial_cancel(&self->trial);
}

// STORING

static void on_options_stored(struct admin_call *call, rt_err err) {
    const char *former = json_string_value(change_state_member(call, "formerUrl"));
    const char *note = "";
    if (err) return admin_refuse_err(call, err, NULL);
    if (stores_call_of(call)->trial.is_of_copy) {
        note =
            "This cluster is a copy, which writes to no store. Only the values and their files "
            "were checked.";
    } else if (*former && strcmp(former, backup_url_after_change(call)) != 0) {
        note = rt_arena_print(call->arena,
                              "The backups in %s are no longer pruned. Keep their key for as long "
                              "as you keep them.",
                              former);
        rt_log_warn("backup", "the place of backups has changed: %s", note);
    }
    admin_reply_text(call, 200, stores_call_of(call)->explains ? note : "");
}

static void changes_apply(json_t *values, json_t *changed) {
    const char *name;
    json_t *value;
    json_object_foreach(changed, name, value) {
        if (json_is_null(value))
            json_object_del(values, name);
        else
            json_object_set(values, name, value);
    }
}

static bool record_change(struct admin_call *call, json_t *record) {
    json_t *before = json_copy(record), *found = broker_stores_select(record, BROKER_STORE_OPTIONS);
    struct rt_why why = {{0}};
    // Also accepts a record that has the new options, since an earlier write may have succeeded
    // without a reply.
    rt_err err = json_equal(found, change_state_member(call, "before")) ||
                         json_equal(found, change_state_member(call, "after"))
                     ? RT_OK
                     : rt_why_set(&why, RT_EAGAIN,
                                  "another change of the stores came first; repeat this one");
    changes_apply(record, change_state_member(call, "changes"));
    if (!err) err = broker_stores_remember_former(before, record, &why);
    json_decref(found);
    json_decref(before);
    if (err) admin_refuse(call, 409, "Nothing was changed: %s", why.text);
    return !err;
}

// THE TRIAL ON ALL BROKERS, one after the other

// The error is ignored: a test object that stays in the store does no harm.
static void on_last_trial_done(struct store_trial *trial, rt_err err) {
    struct stores_call *self = rt_container_of(trial, struct stores_call, trial);
    (void)err;
    if (self->refusal.text[0])
        admin_refuse(&self->call, 412, "Nothing was changed: on the broker %s: %s", self->asked,
                     self->refusal.text);
    else if (admin_path_set(&self->call, BROKER_DYNAMIC_PATH))
        admin_update_or_create(&self->call, record_change, on_options_stored);
}

static void trials_end(struct stores_call *self, const char *refusal) {
    rt_why_write(&self->refusal, "%s", refusal);
    self->trial.kinds = self->trial.witnessed;
    trial_start(self, STORE_TRIAL_LAST, on_last_trial_done);
}

static void next_broker_request_trial(struct stores_call *self);

static void on_broker_trial_answered(struct admin_call *call, const char *refusal,
                                     struct rt_bytes answer) {
    struct stores_call *self = stores_call_of(call);
    json_t *verdict = NULL;
    if (refusal || rt_json_parse(answer, &verdict, NULL)) verdict = NULL;
    const json_t *print = json_object_get(verdict, "print");
    const char *problem = rt_json_text_of(verdict, "problem");
    if (!json_is_integer(print))
        problem = rt_arena_print(call->arena,
                                 "it cannot be asked. It must run, and be no older than this "
                                 "broker: %s",
                                 refusal ? refusal : "its answer is invalid");
    else if (!*problem && json_integer_value(print) != self->print)
        problem = rt_arena_print(call->arena, "it has another backup key or other places than %s",
                                 admin_broker_id(call->admin));
    problem = rt_arena_optional_text(call->arena, problem);
    json_decref(verdict);
    if (*problem) return trials_end(self, problem);
    next_broker_request_trial(self);
}

static void trial_request_send(struct stores_call *self, const struct broker_peer *peer) {
    struct admin_call *call = &self->call;
    struct broker_urls urls;
    struct rt_buf text = {0};
    self->asked = rt_arena_optional_text(call->arena, peer->id);
    json_object_set_new(change_state_member(call, "asked"), peer->id, json_true());
    if (!peer->record || !broker_urls_read(peer->record, "", call->arena, &urls) ||
        (!*urls.web && !*urls.web_tls))
        return trials_end(self, "it cannot be asked, because its HTTP address is not known");
    json_t *query =
        json_pack("{s:O, s:i, s:I}", "values", change_state_member(call, "after"), "kinds",
                  (int)self->trial.kinds, "witness", (json_int_t)self->trial.witness);
    rt_json_print(query, &text);
    json_decref(query);
    const struct rt_bytes body = rt_arena_copy(call->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    struct broker_location *location = rt_arena_zero(call->arena, 1, sizeof(*location));
    location->web_url = urls.web;
    location->web_url_tls = urls.web_tls;
    admin_post_to(call, location, ADMIN_STORES_TRIAL_PATH, body, on_broker_trial_answered);
}

// A broker that registers meanwhile is asked, too.
static void next_broker_request_trial(struct stores_call *self) {
    const struct broker_peers *peers = broker_owners_peers(self->call.site->owners);
    if (!peers->is_known) return trials_end(self, "it does not know the other brokers yet");
    for (const struct broker_peer *peer = peers->items; peer; peer = peer->hh.next) {
        if (peer->is_listed && !peer->is_former &&
            !json_object_get(change_state_member(&self->call, "asked"), peer->id))
            return trial_request_send(self, peer);
    }
    trials_end(self, "");
}

static void on_first_trial_done(struct store_trial *trial, rt_err err) {
    struct stores_call *self = rt_container_of(trial, struct stores_call, trial);
    self->print = trial->print;
    if (err) return trials_end(self, trial->why.text[0] ? trial->why.text : rt_err_text(err));
    next_broker_request_trial(self);
}

static void on_instance_id_read(struct admin_call *call, rt_err err) {
    struct stores_call *self = stores_call_of(call);
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err) self->trial.instance = rt_arena_text(call->arena, call->steps.record.data);
    self->trial.witness = rt_random_u64(rt_loop_random(rt_http_loop(call->http))) >> 1;
    self->asked = admin_broker_id(call->admin);
    json_object_set_new(call->result, "asked", json_pack("{s:b}", self->asked, 1));
    trial_start(self, STORE_TRIAL_FIRST, on_first_trial_done);
}

static void on_offload_folder_read(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err && offload_folder_is_used(call->steps.record.data))
        stores_call_of(call)->trial.used |= BROKER_OFFLOAD_PLACE;
    if (admin_path_set(call, "%s/INSTANCEID", broker_config_ledgers(call->site->config)))
        admin_read(call, on_instance_id_read);
}

static void on_dynamic_options_read(struct admin_call *call, rt_err err) {
    struct store_trial *trial = &stores_call_of(call)->trial;
    json_t *record = admin_record_or_empty(call, err);
    if (!record) return;
    json_t *before = broker_stores_select(record, BROKER_STORE_OPTIONS), *after = json_copy(before);
    changes_apply(after, change_state_member(call, "changes"));
    json_object_set_new(call->result, "before", before);
    json_object_set_new(call->result, "after", after);
    json_t *url = json_object_get(before, "geminga.backupUrl");
    json_object_set_new(call->result, "formerUrl",
                        url ? json_incref(url)
                            : rt_json_text(rt_bytes_of(call->site->files->backup.url)));
    trial->values = after;
    if (backup_service_is_last_scheduled_url(call->site->backups, backup_url_after_change(call)))
        trial->used = BROKER_BACKUP_PLACE;
    const char *path = offload_folder_record_path(
        option_value_after_change(call, "fileSystemURI", call->site->files->offload.folder),
        call->arena);
    if (!path) return on_offload_folder_read(call, RT_ENOTFOUND);
    if (admin_path_set(call, "%s", path)) admin_read(call, on_offload_folder_read);
}

static rt_err change_add(struct stores_call *self, const char *name, json_t *value,
                         struct rt_why *why) {
    const struct rt_option *option = rt_config_option(&broker_options, name);
    const char *text = json_string_value(value);
    if (!broker_store_option_kind(option))
        return rt_why_set(why, RT_EINVAL,
                          "%s is no dynamic key of the offload store or of backups, and only those "
                          "change together",
                          name);
    if (!json_is_null(value) && (!text || strlen(text) != json_string_length(value)))
        return rt_why_set(why, RT_EINVAL, "%s takes a text, or null", name);
    if (text && broker_store_value_check(option, text, why)) return RT_EINVAL;
    self->trial.kinds |= broker_store_option_kind(option);
    json_object_set(change_state_member(&self->call, "changes"), option->name, value);
    self->call.audit_detail = rt_arena_print(self->call.arena, "%s%s%s",
                                             self->call.audit_detail ? self->call.audit_detail : "",
                                             self->call.audit_detail ? "," : "", option->name);
    return RT_OK;
}

void admin_stores_change(struct admin_call *call, json_t *wanted, bool explains) {
    struct stores_call *self = stores_call_of(call);
    struct rt_why why = {{0}};
    const char *name;
    json_t *value;
    self->explains = explains;
    call->result = json_pack("{s:{}}", "changes");
    rt_err err = json_object_size(wanted)
                     ? RT_OK
                     : rt_why_set(&why, RT_EINVAL, "give an object with keys and their values");
    json_object_foreach(wanted, name, value) {
        if (!err) err = change_add(self, name, value, &why);
    }
    json_decref(wanted);
    if (err) return admin_refuse(call, 412, "Invalid dynamic-config value: %s", why.text);
    if (admin_path_set(call, BROKER_DYNAMIC_PATH)) admin_read(call, on_dynamic_options_read);
}

// THE TRIAL FOR ANOTHER BROKER

static void on_requested_trial_done(struct store_trial *trial, rt_err err) {
    const char *problem = !err ? "" : trial->why.text[0] ? trial->why.text : rt_err_text(err);
    admin_reply_json(&rt_container_of(trial, struct stores_call, trial)->call,
                     json_pack("{s:I, s:o}", "print", (json_int_t)trial->print, "problem",
                               rt_json_text(rt_bytes_of(problem))));
}

void admin_stores_try(struct admin_call *call) {
    struct stores_call *self = stores_call_of(call);
    json_t *values = NULL;
    json_int_t witness = 0;
    int kinds = 0;
    if (!admin_body_parse(call)) return;
    if (!call->body ||
        json_unpack(call->body, "{s:o, s:i, s:I}", "values", &values, "kinds", &kinds, "witness",
                    &witness) ||
        !json_is_object(values))
        return admin_refuse(call, 400, "The body needs 'values', 'kinds' and 'witness'");
    self->trial.values = values;
    self->trial.kinds = (unsigned)kinds;
    self->trial.witness = (uint64_t)witness;
    trial_start(self, STORE_TRIAL_OTHER, on_requested_trial_done);
}
