#include "broker/http/topics/topic_settings.h"

#include <string.h>

#include "broker/catalog/topic_policies/topic_policies.h"
#include "broker/http/call/known_rules.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/service/manage/manage.h"
#include "broker/service/survey.h"
#include "broker/topic/queue_topic.h"

enum { PAGE_TOPICS = 2000, WORKERS = 64 };

// Reads one topic after the other: its record, then its policies.
struct worker {
    struct listing *listing;
    const struct broker_name *name;
    json_t *row;  // borrowed from the call's result
    struct broker_record_watch watch;
    struct broker_manage_request request;
};

struct listing {
    struct admin_call *call;
    const char *space;
    struct broker_wholes_query wholes;
    struct topic_policies_ask policies;
    struct broker_name *names;
    size_t count, begun, busy_workers;
    const char *failure;
    struct worker workers[WORKERS];
};

static void worker_read_next_topic(struct worker *worker);

static void worker_fail(struct worker *worker, const char *why) {
    worker->listing->failure =
        rt_arena_print(worker->listing->call->arena, "Cannot read the settings of %.*s: %s",
                       (int)worker->name->full.size, (const char *)worker->name->full.data, why);
}

// ONE TOPIC

static void staging_target_add(json_t *row, const struct broker_name *name) {
    struct rt_buf full = {0};
    struct broker_name target;
    if (broker_name_holds_delays(name)) broker_delays_target_name(name, &full);
    const bool has_target = full.size || broker_half_target(name, &full);
    const bool is_target = has_target && !broker_name_parse(rt_buf_bytes(&full), &target);
    json_object_set_new(
        row, "companionOf",
        rt_json_text(is_target ? broker_name_base_local(&target) : RT_BYTES_LITERAL("")));
    rt_buf_fini(&full);
}

static json_t *row_of(const struct worker *worker, const struct broker_topic_record *record) {
    const bool has_index = worker->listing->call->site->topics->spaces.settings.adds_indexes;
    const struct rt_bytes nonce = broker_log_json_property(record->properties, BROKER_LOG_NONCE);
    json_t *row = json_object(), *properties = json_object(), *value;
    const char *key;
    json_object_foreach(record->properties, key, value) {
        if (strcmp(key, BROKER_SHADOW_SOURCE) == 0)
            json_object_set_new(row, "isShadow", json_true());
        else if (json_is_string(value) && strncmp(key, "geminga.", 8) != 0 &&
                 strcmp(key, "pulsar.topic.epoch") != 0 &&
                 (!has_index || strcmp(key, "index") != 0))
            json_object_set_new(properties, key, json_copy(value));
    }
    if (json_object_size(properties)) json_object_set(row, "properties", properties);
    json_decref(properties);
    if (record->partitions)
        json_object_set_new(row, "partitions", json_integer(record->partitions));
    const bool is_of_rocketmq =
        rt_bytes_starts_with(nonce, RT_BYTES_LITERAL(BROKER_LOG_NONCE_OF_ROCKETMQ));
    if (nonce.size)
        json_object_set_new(row, "protocol", json_string(is_of_rocketmq ? "rocketmq" : "kafka"));
    if (broker_half_role_of(worker->name, NULL) != BROKER_HALF_NONE)
        staging_target_add(row, worker->name);
    return row;
}

// Adds the topic's policies to its row. Hides the offload policy, which may hold credentials, and
// the policies of subscriptions, whose names a rule may hide.
static void policies_show(json_t *row, json_t *record) {
    if (json_object_size(json_object_get(record, "offloadPolicies")))
        json_object_set_new(record, "offloadPolicies", json_string("hidden"));
    json_object_del(record, "subscriptionPolicies");
    json_object_set(row, "policies", record);
}

static void on_topic_policies_read(struct broker_manage_request *request) {
    struct worker *worker = rt_container_of(request, struct worker, request);
    if (request->result.error)
        worker_fail(worker, request->result.why);
    else if (request->result.value)
        policies_show(worker->row, request->result.value);
    broker_manage_fini(request);
    worker_read_next_topic(worker);
}

static bool is_made_by_queue(const json_t *properties) {
    return json_string_length(json_object_get(properties, BROKER_QUEUE_ID_PROPERTY)) &&
           !json_string_length(json_object_get(properties, BROKER_QUEUE_ADOPTED_PROPERTY));
}

static void on_topic_record_read(struct broker_record_watch *watch, rt_err err,
                                 const struct broker_topic_record *record) {
    struct worker *worker = rt_container_of(watch, struct worker, watch);
    struct admin_call *call = worker->listing->call;
    struct broker_principal principal;
    broker_record_watch_end(watch);
    if (err && err != RT_ENOTFOUND) worker_fail(worker, rt_err_text(err));
    if (err || is_made_by_queue(record->properties)) return worker_read_next_topic(worker);
    json_t *row = worker->row = row_of(worker, record);
    if (json_object_setn_new(json_object_get(call->result, "topics"),
                             (const char *)worker->name->local.data, worker->name->local.size,
                             row)) {
        worker_fail(worker, "its name is not UTF-8");
        return worker_read_next_topic(worker);
    }
    worker->request = (struct broker_manage_request){.action = BROKER_MANAGE_READ_POLICIES,
                                                     .topic = worker->name->full,
                                                     .is_vouched = true,
                                                     .is_permitted = true,
                                                     .done = on_topic_policies_read};
    broker_principal_init(&principal, call->site->service, NULL);
    broker_principal_assume_broker(&principal);
    broker_manage_start(&worker->request, &principal);
    broker_principal_fini(&principal);
}

static void worker_read_next_topic(struct worker *worker) {
    struct listing *self = worker->listing;
    struct admin_call *call = self->call;
    if (admin_is_closing(call->admin)) self->failure = "The broker is stopping";
    if (!self->failure && self->begun < self->count) {
        worker->name = &self->names[self->begun++];
        worker->watch = (struct broker_record_watch){.read = on_topic_record_read};
        return broker_record_watch_start(&worker->watch, call->site->service, worker->name);
    }
    if (--self->busy_workers) return;
    if (self->failure) return admin_refuse(call, 503, "%s", self->failure);
    admin_reply_json(call, json_incref(call->result));
}

// THE PAGE

static void workers_start(struct listing *self) {
    self->busy_workers = WORKERS;
    for (size_t i = 0; i < WORKERS; i++) {
        self->workers[i].listing = self;
        worker_read_next_topic(&self->workers[i]);  // only the last one can answer here
    }
}

static void on_policies_caught_up(struct topic_policies_ask *ask, rt_err err) {
    struct listing *self = rt_container_of(ask, struct listing, policies);
    rt_buf_fini(&ask->record);
    if (!err) return workers_start(self);
    admin_refuse(self->call, 503, "Cannot read the policies of the topics: %s", rt_err_text(err));
}

// One read with `is_exact` updates this broker's copy of all policies of the namespace.
static void policies_await(struct listing *self) {
    const struct broker_admin_site *site = self->call->site;
    if (!self->count || !site->topics->policies) return workers_start(self);
    self->policies = (struct topic_policies_ask){
        .done = on_policies_caught_up, .scope = TOPIC_POLICIES_LOCAL, .is_exact = true};
    topic_policies_get(site->topics->policies, site->service->loop, self->names, &self->policies);
}

static void on_topics_listed(struct broker_wholes_query *query, rt_err err,
                             const struct rt_bytes *locals, size_t count) {
    struct listing *self = rt_container_of(query, struct listing, wholes);
    struct admin_call *call = self->call;
    const char *after = admin_query(call, "after");
    if (err) return admin_refuse_err(call, err, "Namespace does not exist");
    call->result = json_pack("{s:s, s:{}}", "cluster", call->site->cluster, "topics");
    self->names = rt_arena_zero(call->arena, count < PAGE_TOPICS ? count + 1 : PAGE_TOPICS,
                                sizeof(*self->names));
    for (size_t i = 0; i < count && self->count < PAGE_TOPICS; i++) {
        struct broker_name *name = &self->names[self->count];
        if (after && rt_bytes_compare(locals[i], rt_bytes_of(after)) <= 0) continue;
        const struct rt_bytes full =
            rt_bytes_of(rt_arena_print(call->arena, "persistent://%s/%.*s", self->space,
                                       (int)locals[i].size, (const char *)locals[i].data));
        if (broker_name_parse(full, name) || !rt_bytes_equal(name->local, locals[i]) ||
            name->partition >= 0 || broker_topic_is_internal(name))
            continue;
        if (!admin_is_denied(call, BROKER_LOOKUP, full))
            self->count++;
        else if (!admin_rules_are_known(call, full))
            return;
    }
    if (self->count == PAGE_TOPICS)
        json_object_set_new(call->result, "next", rt_json_text(self->names[PAGE_TOPICS - 1].local));
    policies_await(self);
}

static void on_namespace_read(struct admin_call *call, rt_err err) {
    if (err) return admin_finish_namespace(call, err);
    struct listing *self = rt_arena_zero(call->arena, 1, sizeof(*self));
    self->call = call;
    self->space = admin_namespace(call);
    self->wholes.done = on_topics_listed;
    broker_survey_topic_names(call->site->service, self->space, &self->wholes);
}

void admin_list_topic_settings(struct admin_call *call) {
    if (admin_namespace_path_set(call)) admin_read(call, on_namespace_read);
}
