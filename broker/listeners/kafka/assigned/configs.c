#include "broker/listeners/kafka/assigned/configs.h"

#include "broker/listeners/kafka/assigned/config_listing.h"
#include "broker/listeners/kafka/assigned/config_values.h"
#include "broker/listeners/kafka/assigned/requests.h"
#include "broker/listeners/kafka/groups/calls.h"
#include "proto/kafka/common.h"

#define HANDLER "kafka.group-configs"

// The request has the changes, in which an empty value removes a config. Without changes the
// answer has all configs.
// clang-format off
PROTO_KAFKA_RECORD(config_pair,
    (string, name),
    (string, value));
PROTO_KAFKA_RECORD(config_list,
    (array_of(config_pair), pairs),
    (boolean, only_validates));
PROTO_KAFKA_RECORD(config_answer,
    (array_of(config_pair), pairs),
    (boolean, changes_share_group));
// clang-format on

// AT THE COORDINATOR

struct storing {
    struct broker_machine_write write;
    struct broker_remote_request *request;
    struct config_answer answer;
};

static void on_changes_stored(struct broker_machine_write *write,
                              const struct broker_refusal *refusal) {
    struct storing *self = rt_container_of(write, struct storing, write);
    if (refusal)
        kafka_query_refuse(self->request, BROKER_REASON_NOT_READY, refusal->why);
    else
        kafka_query_answer(self->request, &config_answer_table, &self->answer);
    rt_free(self);
}

static rt_err changes_check(const struct coord_group *group, const struct config_list *changes,
                            struct rt_why *why) {
    int64_t values[KAFKA_GROUP_SETTINGS];
    for (unsigned i = 0; i < KAFKA_GROUP_SETTINGS; i++) values[i] = kafka_group_setting(group, i);
    for (size_t i = 0; i < changes->pairs_count; i++) {
        struct rt_bytes text = changes->pairs[i].value;
        enum kafka_group_setting setting = kafka_group_setting_find(changes->pairs[i].name);
        if (setting == KAFKA_GROUP_SETTINGS)
            return rt_why_set(why, RT_EINVAL, "The coordinator does not know a config");
        values[setting] =
            kafka_group_setting_value(kafka_server_of(group)->settings, setting, text);
        if (text.size && kafka_group_setting_parse(setting, text, &values[setting], why))
            return RT_EINVAL;
    }
    if (values[KAFKA_CONSUMER_SESSION_MS] <= values[KAFKA_CONSUMER_HEARTBEAT_MS] ||
        values[KAFKA_SHARE_SESSION_MS] <= values[KAFKA_SHARE_HEARTBEAT_MS])
        return rt_why_set(why, RT_EINVAL, "The session timeout must exceed the heartbeat interval");
    return RT_OK;
}

static void changes_store(struct broker_remote_request *request, struct coord_group *group,
                          const struct config_list *changes, struct rt_arena *arena) {
    struct broker_record *records = rt_arena_zero(arena, changes->pairs_count, sizeof(*records));
    size_t size = 0;
    for (size_t i = 0; i < changes->pairs_count; i++) {
        records[i] = (struct broker_record){changes->pairs[i].name, changes->pairs[i].value};
        size += records[i].value.size;
    }
    if (size && !coord_group_has_memory(group, size))
        return kafka_query_refuse(request, BROKER_REASON_NOT_ALLOWED,
                                  "The groups of the namespace have used up their memory");
    struct storing *self = RT_NEW(struct storing);
    *self = (struct storing){.write.done = on_changes_stored, .request = request};
    self->answer.changes_share_group = group->kind && group->kind->type == KAFKA_GROUP_SHARE;
    rt_err err = coord_group_configs_append(group, records, changes->pairs_count, &self->write);
    if (err) on_changes_stored(&self->write, &(struct broker_refusal){.why = rt_err_text(err)});
}

static void changes_serve(struct broker_remote_request *request, const struct config_list *changes,
                          struct rt_arena *arena) {
    struct coord_group *group = coord_group_open(request->state, request->key);
    struct rt_why why = {"The name of the group is invalid"};
    if (group && coord_group_is_of_deleted_namespace(group)) {
        coord_group_purge_former_records(group);
        return kafka_query_refuse(request, BROKER_REASON_NOT_READY, "The group is being deleted");
    }
    if (!group || (changes->pairs_count && changes_check(group, changes, &why)))
        return kafka_query_refuse(request, BROKER_REASON_NOT_ALLOWED, why.text);
    if (changes->pairs_count && !changes->only_validates)
        return changes_store(request, group, changes, arena);
    struct config_pair pairs[KAFKA_GROUP_SETTINGS];
    for (unsigned i = 0; i < KAFKA_GROUP_SETTINGS; i++) {
        const char *name = kafka_group_setting_name(i);
        pairs[i] = (struct config_pair){rt_bytes_of(name), coord_group_config(group, name)};
    }
    kafka_query_answer(
        request, &config_answer_table,
        &(struct config_answer){.pairs = pairs, .pairs_count = KAFKA_GROUP_SETTINGS});
}

static void config_request_serve(struct broker_remote_request *request) {
    struct rt_arena arena = {0};
    const struct config_list *changes = kafka_query_read(request, &config_list_table, &arena);
    if (changes) changes_serve(request, changes, &arena);
    rt_arena_fini(&arena);
}

// AT THE CONNECTION

struct asking {
    struct kafka_config_call *call;
    struct kafka_query query;
    struct rt_timer confirmation;
};

static void on_confirmation_delay_over(struct rt_timer *timer) {
    struct kafka_config_call *call = rt_container_of(timer, struct asking, confirmation)->call;
    call->done(call, 0, NULL);
}

static void on_config_query_answered(struct kafka_query *query,
                                     const struct broker_refusal *refusal, const void *answer) {
    struct asking *self = rt_container_of(query, struct asking, query);
    struct kafka_config_call *call = self->call;
    struct rt_arena *arena = query->arena;
    if (refusal)
        return call->done(call,
                          refusal->reason == BROKER_REASON_NOT_ALLOWED
                              ? PROTO_KAFKA_INVALID_CONFIG
                              : PROTO_KAFKA_REQUEST_TIMED_OUT,
                          rt_arena_optional_text(arena, refusal->why));
    const struct config_answer *list = answer;
    if (list->changes_share_group) {
        uint64_t wait_ms = KAFKA_SHARE_CONFIGS_LIFE_MS + KAFKA_SHARE_CONFIGS_MARGIN_MS;
        rt_timer_init(&self->confirmation, query->server->loop, on_confirmation_delay_over,
                      "kafka.group_configs");
        return rt_timer_after(&self->confirmation, wait_ms * RT_NS_PER_MS);
    }
    struct kafka_config *configs = rt_arena_zero(arena, list->pairs_count, sizeof(*configs));
    call->configs = configs;
    call->config_count = 0;
    for (size_t i = 0; i < list->pairs_count; i++) {
        enum kafka_group_setting setting = kafka_group_setting_find(list->pairs[i].name);
        if (setting != KAFKA_GROUP_SETTINGS)
            configs[call->config_count++] = kafka_group_setting_describe(
                query->server->settings, setting, list->pairs[i].value, arena);
    }
    call->done(call, 0, NULL);
}

// `list` has room for all settings.
static rt_err changes_list(const struct kafka_config_call *call, struct config_list *list,
                           struct rt_why *why) {
    struct rt_bytes texts[KAFKA_GROUP_SETTINGS] = {{0}};
    for (size_t i = 0; i < call->change_count; i++) {
        const struct kafka_config_change *change = &call->changes[i];
        enum kafka_group_setting setting = kafka_group_setting_find(change->name);
        bool sets = change->operation == KAFKA_CONFIG_SET;
        int64_t value;
        if (setting == KAFKA_GROUP_SETTINGS)
            return rt_why_set(why, RT_EINVAL, "Unknown group config name: %s",
                              rt_arena_text(&call->request->arena, change->name));
        if (!sets && change->operation != KAFKA_CONFIG_DELETE)
            return rt_why_set(why, RT_EINVAL, "No config of a group is a list");
        if (sets && kafka_group_setting_parse(setting, change->value, &value, why))
            return RT_EINVAL;
        texts[setting] = sets ? change->value : RT_BYTES_LITERAL("");
    }
    for (unsigned i = 0; i < KAFKA_GROUP_SETTINGS; i++) {
        if (texts[i].data || call->replaces)
            list->pairs[list->pairs_count++] =
                (struct config_pair){rt_bytes_of(kafka_group_setting_name(i)), texts[i]};
    }
    return RT_OK;
}

static void on_access_checked(struct kafka_request *request, const enum kafka_verdict *verdicts) {
    struct kafka_config_call *call = kafka_config_call_of(request);
    struct asking *self = call->state;
    if (verdicts[0] == KAFKA_DENIED)
        return call->done(call, PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED, NULL);
    if (verdicts[0] == KAFKA_UNDECIDED)
        return call->done(call, PROTO_KAFKA_REQUEST_TIMED_OUT, NULL);
    struct config_pair pairs[KAFKA_GROUP_SETTINGS];
    struct config_list changes = {.pairs = pairs, .only_validates = call->only_validates};
    struct rt_why why = {{0}};
    if (changes_list(call, &changes, &why))
        return call->done(call, PROTO_KAFKA_INVALID_CONFIG,
                          rt_arena_optional_text(&request->arena, why.text));
    call->was_tried = changes.pairs_count && !changes.only_validates;
    self->query = (struct kafka_query){
        .server = request->server,
        .call.remote = {.handler = HANDLER,
                        .key = coord_group_key(request->conn->space, call->name, &request->arena)},
        .answer_table = &config_answer_table,
        .arena = &request->arena,
        .call.retry_ms = KAFKA_REQUEST_TIMEOUT_MS,
        .done = on_config_query_answered};
    kafka_query_send(&self->query, &config_list_table, &changes);
}

static void config_call_start(struct kafka_config_call *call) {
    if (!call->name.size || call->name.size > COORD_GROUP_NAME_MAX)
        return call->done(call, PROTO_KAFKA_INVALID_REQUEST, "The name of the group is invalid");
    struct asking *self = call->state = rt_arena_zero(&call->request->arena, 1, sizeof(*self));
    self->call = call;
    kafka_request_check_one(call->request,
                            kafka_group_access(call->request->conn, call->name, call->operation),
                            on_access_checked);
}

void kafka_group_configs_open(struct kafka_server *server) {
    static const struct kafka_config_kind kind = {.describe = config_call_start,
                                                  .alter = config_call_start,
                                                  .list = kafka_configured_groups_find};
    const struct broker_remote_handler handler = {
        .name = HANDLER, .machines = kafka_group_machines(server), .run = config_request_serve};
    broker_remote_handler_add(server->service, &handler);
    kafka_configured_groups_serve(server);
    kafka_group_configs_register(server, &kind);
}
