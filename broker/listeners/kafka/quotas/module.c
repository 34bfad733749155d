// Client quotas.
#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/memory.h"
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/quotas/limits.h"
#include "broker/service/manage/table_edits.h"
#include "proto/decimal.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/security.h"

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };
enum { ENTRIES_MAX = 1000, NAME_BYTES_MAX = 500, DESCRIPTION_BYTES = 512 };
#define RATE_MAX 0x1p63

static const char unknown_now[] = "The quotas cannot be read now";

static void cluster_access_check(struct kafka_request *request, enum broker_operation operation,
                                 kafka_verdicts_fn *done) {
    struct broker_access access = kafka_cluster_access(request->conn, operation);
    access.action = BROKER_MANAGE;
    kafka_request_check_one(request, access, done);
}

// Returns `count` if the word is not among the names.
static size_t index_of(struct rt_bytes word, const char *const *names, size_t count) {
    size_t i = 0;
    while (i < count && !rt_bytes_equal(word, rt_bytes_of(names[i]))) i++;
    return i;
}

// DESCRIBING

// There are no quotas by IP address, so a filter for one is valid but finds nothing.
static int16_t filter_check(const struct proto_kafka_describe_client_quotas_request *filter) {
    static const char *const types[] = {"user", "client-id", "ip"};
    unsigned seen = 0;
    for (size_t i = 0; i < filter->components_count; i++) {
        const struct proto_kafka_describe_client_quotas_request_component *at =
            &filter->components[i];
        const size_t type = index_of(at->entity_type, types, KAFKA_QUOTA_PARTS + 1);
        if (type > KAFKA_QUOTA_PARTS) return PROTO_KAFKA_UNSUPPORTED_VERSION;
        if (seen & 1U << type || at->match_type < MATCH_EXACT || at->match_type > MATCH_ANY ||
            (at->match_type == MATCH_EXACT) != (at->match.data != NULL))
            return PROTO_KAFKA_INVALID_REQUEST;
        seen |= 1U << type;
    }
    return seen > 1U << KAFKA_QUOTA_PARTS ? PROTO_KAFKA_INVALID_REQUEST : PROTO_KAFKA_NONE;
}

static bool filter_matches(const struct proto_kafka_describe_client_quotas_request *filter,
                           const struct kafka_quota_entity *entity) {
    size_t present = 0;
    for (size_t i = 0; i < filter->components_count; i++) {
        const struct proto_kafka_describe_client_quotas_request_component *at =
            &filter->components[i];
        const size_t type = index_of(at->entity_type, kafka_quota_part_names, KAFKA_QUOTA_PARTS);
        if (type == KAFKA_QUOTA_PARTS) return false;
        const struct kafka_quota_part *part = &entity->parts[type];
        if (part->kind == KAFKA_QUOTA_ABSENT ||
            (at->match_type == MATCH_DEFAULT && part->kind != KAFKA_QUOTA_DEFAULT) ||
            (at->match_type == MATCH_EXACT &&
             (part->kind != KAFKA_QUOTA_NAMED || !rt_bytes_equal(part->name, at->match))))
            return false;
    }
    for (size_t i = 0; i < KAFKA_QUOTA_PARTS; i++)
        present += entity->parts[i].kind != KAFKA_QUOTA_ABSENT;
    return !filter->strict || present == filter->components_count;
}

static void entry_describe(struct rt_arena *arena, const struct broker_entry *entry,
                           struct proto_kafka_describe_client_quotas_response_entry *out) {
    const struct kafka_quota_entity entity = kafka_quota_key_read(entry->key);
    int64_t rates[KAFKA_QUOTA_RATES];
    kafka_quota_rates_read(entry, rates);
    out->entity = PROTO_KAFKA_NEW(arena, describe_client_quotas_response_entity, KAFKA_QUOTA_PARTS);
    out->values = PROTO_KAFKA_NEW(arena, describe_client_quotas_response_value, KAFKA_QUOTA_RATES);
    for (size_t i = 0; i < KAFKA_QUOTA_PARTS; i++) {
        if (entity.parts[i].kind == KAFKA_QUOTA_ABSENT) continue;
        out->entity[out->entity_count].entity_type = rt_bytes_of(kafka_quota_part_names[i]);
        out->entity[out->entity_count++].entity_name = entity.parts[i].name;
    }
    for (size_t i = 0; i < KAFKA_QUOTA_RATES; i++) {
        if (!rates[i]) continue;
        out->values[out->values_count].key = rt_bytes_of(kafka_quota_rate_names[i]);
        out->values[out->values_count++].value = (double)rates[i];
    }
}

// The names borrow from the table, so the response is sent in this turn.
static int16_t entries_describe(struct kafka_request *request) {
    struct proto_kafka_describe_client_quotas_response *response = request->response;
    const struct broker_table *table = NULL;
    const struct broker_entry *entry = NULL;
    rt_err err = broker_tables_get(broker_service_tables(request->server->service),
                                   BROKER_TABLE_QUOTAS, rt_bytes_of(request->conn->space), &table);
    if (err) return PROTO_KAFKA_REQUEST_TIMED_OUT;
    const size_t count = broker_table_count(table);
    const int16_t error = kafka_request_grow_memory(request, count * DESCRIPTION_BYTES);
    if (error) return error;
    response->entries =
        PROTO_KAFKA_NEW(&request->arena, describe_client_quotas_response_entry, count);
    while (!(err = broker_table_next(table, entry ? entry->key : RT_BYTES_LITERAL(""), &entry))) {
        const struct kafka_quota_entity entity = kafka_quota_key_read(entry->key);
        if (filter_matches(request->body, &entity))
            entry_describe(&request->arena, entry, &response->entries[response->entries_count++]);
    }
    if (err == RT_ENOTFOUND) return PROTO_KAFKA_NONE;
    response->entries_count = 0;
    response->error_message = rt_bytes_of(unknown_now);
    return PROTO_KAFKA_REQUEST_TIMED_OUT;
}

static void on_describe_access_checked(struct kafka_request *request,
                                       const enum kafka_verdict *verdicts) {
    struct proto_kafka_describe_client_quotas_response *response = request->response;
    response->error_code = kafka_cluster_verdict_error(verdicts[0]);
    if (!response->error_code) response->error_code = filter_check(request->body);
    if (!response->error_code) response->error_code = entries_describe(request);
    kafka_request_answer(request);
}

static void describe_handle(struct kafka_request *request) {
    cluster_access_check(request, BROKER_OP_DESCRIBE_CONFIGS, on_describe_access_checked);
}

// ALTERING. These functions return why an entry is invalid, or NULL.

static const char *entity_read(const struct proto_kafka_alter_client_quotas_request_entry *entry,
                               struct kafka_quota_entity *entity) {
    for (size_t i = 0; i < entry->entity_count; i++) {
        const struct rt_bytes name = entry->entity[i].entity_name;
        const size_t type =
            index_of(entry->entity[i].entity_type, kafka_quota_part_names, KAFKA_QUOTA_PARTS);
        if (type == KAFKA_QUOTA_PARTS) return "Geminga has quotas only for user and client-id";
        if (entity->parts[type].kind != KAFKA_QUOTA_ABSENT) return "An entity type is repeated";
        if (name.data && (!name.size || name.size > NAME_BYTES_MAX ||
                          !broker_label_is_valid(name) || memchr(name.data, '\n', name.size)))
            return "A name is empty, too long, not UTF-8, or has a line feed";
        entity->parts[type] =
            (struct kafka_quota_part){name.data ? KAFKA_QUOTA_NAMED : KAFKA_QUOTA_DEFAULT, name};
    }
    return entry->entity_count ? NULL : "The entity is empty";
}

// Removing an unsupported quota succeeds, since tools remove every quota that they do not want.
static const char *quota_changes_read(
    const struct proto_kafka_alter_client_quotas_request_entry *entry, json_t *set) {
    static const char *const keys[] = {"producer_byte_rate", "consumer_byte_rate",
                                       "request_percentage", "controller_mutation_rate"};
    enum { KEYS = sizeof(keys) / sizeof(keys[0]) };
    for (size_t i = 0; i < entry->ops_count; i++) {
        const struct proto_kafka_alter_client_quotas_request_op *op = &entry->ops[i];
        const size_t key = index_of(op->key, keys, KEYS);
        if (key == KEYS || (key >= KAFKA_QUOTA_RATES && !op->remove))
            return "Geminga has only the quotas producer_byte_rate and consumer_byte_rate";
        if (json_object_get(set, keys[key])) return "A quota is repeated";
        const int64_t rate = op->value >= 1 && op->value < RATE_MAX ? (int64_t)op->value
                             : op->value == RATE_MAX                ? INT64_MAX
                                                                    : 0;
        if (!op->remove && (!rate || (double)rate != op->value))
            return "A rate must be a whole number above 0";
        json_object_set_new(set, keys[key], op->remove ? json_null() : json_integer(rate));
    }
    return NULL;
}

static const char *quota_edit_add(const struct proto_kafka_alter_client_quotas_request_entry *entry,
                                  json_t *edits) {
    struct kafka_quota_entity entity = {0};
    struct rt_buf key = {0};
    json_t *set = json_object();
    const char *fault = entity_read(entry, &entity);
    if (!fault) fault = quota_changes_read(entry, set);
    if (!fault) {
        kafka_quota_key_write(&entity, &key);
        json_array_append_new(
            edits, json_pack("{s:o, s:O}", "key", rt_json_text(rt_buf_bytes(&key)), "set", set));
    }
    json_decref(set);
    rt_buf_fini(&key);
    return fault;
}

struct altering {
    struct broker_manage_request manage;
    struct kafka_request *request;
};

static void change_audit(struct kafka_request *request, const json_t *edit, int16_t error) {
    struct rt_buf detail = {0};
    rt_json_print(json_object_get(edit, "set"), &detail);
    kafka_change_audit(request, "quota",
                       rt_bytes_of(json_string_value(json_object_get(edit, "key"))),
                       rt_arena_text(&request->arena, rt_buf_bytes(&detail)), error);
    rt_buf_fini(&detail);
}

static void on_quotas_altered(struct broker_manage_request *manage) {
    const struct altering *self = rt_container_of(manage, struct altering, manage);
    struct proto_kafka_alter_client_quotas_response *response = self->request->response;
    json_t *edits = self->request->state;
    for (size_t i = 0, next = 0; i < response->entries_count; i++) {
        struct proto_kafka_alter_client_quotas_response_entry *entry = &response->entries[i];
        enum broker_manage_error error = manage->result.error;
        const char *reason = error ? manage->result.why : NULL;
        if (entry->error_code) continue;
        if (!error) error = broker_edit_error(json_array_get(manage->result.value, next), &reason);
        if (error) {
            entry->error_code = manage->result.error >= BROKER_MANAGE_CONFLICT
                                    ? PROTO_KAFKA_REQUEST_TIMED_OUT
                                    : PROTO_KAFKA_INVALID_REQUEST;
            entry->error_message = rt_bytes_of(reason);
        }
        if (!manage->is_dry_run)
            change_audit(self->request, json_array_get(edits, next), entry->error_code);
        next++;
    }
    kafka_request_answer(self->request);
    json_decref(edits);
    broker_manage_fini(manage);
}

static void edits_start(struct kafka_request *request, json_t *edits) {
    const struct proto_kafka_alter_client_quotas_request *body = request->body;
    struct altering *self = rt_arena_alloc(&request->arena, sizeof(*self));
    struct rt_bytes space = rt_bytes_of(request->conn->space);
    const char *tenant = rt_arena_text(&request->arena, proto_text_take(&space, '/'));
    request->state = edits;
    *self = (struct altering){.request = request,
                              .manage = {.action = BROKER_MANAGE_EDIT_QUOTAS,
                                         .tenant = tenant,
                                         .space = (const char *)space.data,
                                         .value = json_deep_copy(edits),
                                         .is_dry_run = body->validate_only,
                                         .is_permitted = true,
                                         .done = on_quotas_altered}};
    broker_manage_start(&self->manage, &request->conn->principal);
}

static void on_alter_access_checked(struct kafka_request *request,
                                    const enum kafka_verdict *verdicts) {
    const struct proto_kafka_alter_client_quotas_request *body = request->body;
    struct proto_kafka_alter_client_quotas_response *response = request->response;
    json_t *edits = json_array();
    response->entries_count = body->entries_count;
    response->entries =
        PROTO_KAFKA_NEW(&request->arena, alter_client_quotas_response_entry, body->entries_count);
    for (size_t i = 0; i < body->entries_count; i++) {
        struct proto_kafka_alter_client_quotas_response_entry *entry = &response->entries[i];
        entry->entity = body->entries[i].entity;
        entry->entity_count = body->entries[i].entity_count;
        entry->error_code = kafka_cluster_verdict_error(verdicts[0]);
        if (entry->error_code) continue;
        const char *fault = body->entries_count > ENTRIES_MAX
                                ? "A request may have 1000 entities"
                                : quota_edit_add(&body->entries[i], edits);
        if (!fault) continue;
        entry->error_code = PROTO_KAFKA_INVALID_REQUEST;
        entry->error_message = rt_bytes_of(fault);
    }
    if (json_array_size(edits)) return edits_start(request, edits);
    json_decref(edits);
    kafka_request_answer(request);
}

static void alter_handle(struct kafka_request *request) {
    cluster_access_check(request, BROKER_OP_ALTER_CONFIGS, on_alter_access_checked);
}

static const struct kafka_handler handlers[] = {
    {&proto_kafka_describe_client_quotas_api, 0, 1, .handle = describe_handle},
    {&proto_kafka_alter_client_quotas_api, 0, 1, .handle = alter_handle}};

const struct kafka_module kafka_quotas_module = {.handlers = handlers,
                                                 .handler_count =
                                                     sizeof(handlers) / sizeof(handlers[0]),
                                                 .open = kafka_quota_limits_open,
                                                 .forget_conn = kafka_quota_limits_forget,
                                                 .close = kafka_quota_limits_close,
                                                 .destroy = kafka_quota_limits_destroy};
