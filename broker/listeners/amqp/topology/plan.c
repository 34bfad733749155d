#include "broker/listeners/amqp/topology/plan.h"

#include <assert.h>

#include "broker/listeners/amqp/topology/checks.h"
#include "broker/listeners/amqp/topology/queue_records.h"
#include "proto/amqp/tables.h"

// At most this many bindings are deleted in the same write as their queue. The sweep removes the
// others.
enum { BINDINGS_WITH_QUEUE_MAX = 16, ARENA_CHUNK_SIZE = 512 };

// The free memory that a new record needs in the budget. Few records take more.
enum { RECORD_BYTES = 4096 };
// This many bytes of each record do not count towards AMQP_VHOST_BYTES_MAX. Ordinary records would
// otherwise reach it long before AMQP_VHOST_RECORDS_MAX.
enum { USUAL_RECORD_BYTES = 1024 };

struct planner {
    struct amqp_plan *plan;
    const struct amqp_model *model;
    const struct amqp_intent *intent;
    const struct amqp_change_request *request;
    struct amqp_resource subject;  // of a binding: its destination
};

struct rt_bytes amqp_intent_name(const struct amqp_intent *intent) {
    return intent->generated_name.size ? intent->generated_name : intent->request.name;
}

// EDITS

static struct broker_folder_edit *edit_add(struct amqp_plan *plan, enum broker_folder_verb verb,
                                           struct amqp_key key, struct rt_bytes data) {
    if (plan->count == plan->capacity) {
        plan->capacity = 2 * plan->capacity + 4;
        plan->edits = rt_realloc(plan->edits, plan->capacity * sizeof(*plan->edits));
    }
    plan->arena.chunk_size = ARENA_CHUNK_SIZE;
    struct broker_folder_edit *edit = &plan->edits[plan->count++];
    *edit = (struct broker_folder_edit){.verb = verb, .version = BROKER_FOLDER_ANY_VERSION};
    edit->key = rt_arena_copy(&plan->arena, rt_bytes_of(key.text));
    edit->data = rt_arena_copy(&plan->arena, data);
    return edit;
}

static struct broker_folder_edit *item_delete(struct amqp_plan *plan,
                                              const struct amqp_item *item) {
    return edit_add(plan, BROKER_FOLDER_DELETE, item->key, RT_BYTES_LITERAL(""));
}

// Adds an edit of the id's marker record, since versions cannot tell a record from a recreated one
// with the same name.
static void id_marker_edit_add(struct amqp_plan *plan, enum broker_folder_verb verb, uint64_t id) {
    if (id >= AMQP_BUILT_IN_IDS) edit_add(plan, verb, amqp_marker_key(id), RT_BYTES_LITERAL(""));
}

static void record_store(struct amqp_plan *plan, enum broker_folder_verb verb,
                         const struct amqp_record *record) {
    struct rt_buf data = {0};
    amqp_record_encode(record, &data);
    edit_add(plan, verb, amqp_record_key(record), rt_buf_bytes(&data));
    rt_buf_fini(&data);
}

static enum proto_amqp_code record_create(const struct planner *self,
                                          const struct amqp_record *record, bool is_ephemeral) {
    const struct amqp_model *model = self->model;
    enum broker_folder_verb verb =
        is_ephemeral ? BROKER_FOLDER_CREATE_EPHEMERAL : BROKER_FOLDER_CREATE;
    const size_t count = HASH_COUNT(model->items);
    if (count >= AMQP_VHOST_RECORDS_MAX ||
        model->resident_size >= AMQP_VHOST_BYTES_MAX + count * USUAL_RECORD_BYTES ||
        (record->kind == AMQP_RECORD_POLICY && model->policy_count >= AMQP_VHOST_POLICIES_MAX))
        return proto_amqp_error_set(self->subject.error, PROTO_AMQP_PRECONDITION_FAILED,
                                    "a limit in vhost '%s' is reached: %d definitions, %d MiB of "
                                    "large ones, or %d policies",
                                    model->name, AMQP_VHOST_RECORDS_MAX, AMQP_VHOST_BYTES_MAX >> 20,
                                    AMQP_VHOST_POLICIES_MAX);
    if (model->budget && !rt_budget_admits(model->budget, (size_t)model->copies * RECORD_BYTES)) {
        rt_budget_count_refusal(model->budget);
        return proto_amqp_error_set(
            self->subject.error, PROTO_AMQP_PRECONDITION_FAILED,
            "the tenant of vhost '%s' has used up its share of the broker's memory", model->name);
    }
    record_store(self->plan, verb, record);
    id_marker_edit_add(self->plan, verb, record->id);
    return PROTO_AMQP_OK;
}

static const struct amqp_item *item_of(const struct planner *self,
                                       const struct amqp_record *record) {
    struct amqp_key key = amqp_record_key(record);
    return amqp_model_item(self->model, rt_bytes_of(key.text));
}

void amqp_plan_add_removal(struct amqp_plan *plan, const struct amqp_item *item) {
    item_delete(plan, item)->version = item->version;
    if (item->kind == AMQP_RECORD_EXCHANGE)
        id_marker_edit_add(plan, BROKER_FOLDER_DELETE,
                           rt_container_of(item, struct amqp_exchange_item, item)->end->id);
}

void amqp_plan_fini(struct amqp_plan *plan) {
    rt_free(plan->edits);
    rt_arena_fini(&plan->arena);
    *plan = (struct amqp_plan){0};
}

// EXCHANGES AND QUEUES

static struct amqp_record declared_record(const struct planner *self, enum amqp_record_kind kind) {
    struct amqp_record record = {.kind = kind,
                                 .name = self->subject.name,
                                 .arguments = self->request->arguments,
                                 .id = self->intent->new_id};
    if (self->request->is_durable && !self->request->is_exclusive)
        record.flags |= AMQP_RECORD_DURABLE;
    if (self->request->is_auto_delete) record.flags |= AMQP_RECORD_AUTO_DELETE;
    return record;
}

static enum proto_amqp_code exchange_declare(const struct planner *self) {
    const struct amqp_change_request *request = self->request;
    const struct amqp_exchange_item *current = amqp_model_exchange(self->model, request->name);
    if (request->is_passive) return current ? PROTO_AMQP_OK : amqp_refuse_missing(&self->subject);
    if (current) return amqp_check_same_exchange(&self->subject, &current->exchange, request);
    if (amqp_check_new_exchange(&self->subject, request)) return self->subject.error->code;
    struct amqp_record record = declared_record(self, AMQP_RECORD_EXCHANGE);
    record.type = request->type;
    if (request->is_internal) record.flags |= AMQP_RECORD_INTERNAL;
    return record_create(self, &record, false);
}

static enum proto_amqp_code exchange_delete(const struct planner *self) {
    const struct amqp_exchange_item *current =
        amqp_model_exchange(self->model, self->request->name);
    if (!current) return PROTO_AMQP_OK;
    if (self->request->if_unused && current->active_count)
        return proto_amqp_error_set(self->subject.error, PROTO_AMQP_PRECONDITION_FAILED,
                                    AMQP_RESOURCE " in use", AMQP_RESOURCE_OF(&self->subject));
    struct broker_folder_edit *deletion = item_delete(self->plan, &current->item);
    if (self->request->if_unused) deletion->version = current->item.version;
    id_marker_edit_add(self->plan, BROKER_FOLDER_DELETE, current->end->id);
    return PROTO_AMQP_OK;
}

// Whether the queue is kept only in memory. Other non-durable queues are stored, since applications
// let them grow.
static bool lives_in_memory(const struct amqp_change_request *request) {
    struct amqp_queue_terms terms =
        amqp_queue_terms_of(request->arguments, (struct amqp_queue_policies){0});
    if (request->is_exclusive) return true;
    if (request->is_durable || terms.pulsar_topic.size) return false;
    return request->is_auto_delete || !request->name.size || terms.expires_ms != AMQP_NO_LIMIT;
}

static enum proto_amqp_code access_check(const struct planner *self, const struct amqp_end *end) {
    if (!end) return amqp_refuse_missing(&self->subject);
    const struct amqp_queue_item *item = end->queue;
    if (item && item->queue.is_exclusive && item->queue.owner != self->request->connection)
        return amqp_refuse_locked(&self->subject);
    return PROTO_AMQP_OK;
}

static enum proto_amqp_code typed_queue_declare(const struct planner *self) {
    const struct amqp_change_request *request = self->request;
    const struct amqp_queue_item *current = amqp_model_queue(self->model, self->subject.name);
    if (request->is_passive) return access_check(self, current ? current->end : NULL);
    if (current) return amqp_check_same_queue(&self->subject, &current->queue, request);
    if (amqp_check_new_queue(&self->subject, self->model->space, request))
        return self->subject.error->code;
    struct amqp_record record = declared_record(self, AMQP_RECORD_QUEUE);
    self->plan->adds_stored_queue = !lives_in_memory(request);
    self->plan->adds_stream =
        amqp_queue_terms_of(request->arguments, (struct amqp_queue_policies){0}).is_stream;
    if (self->plan->adds_stored_queue) return record_create(self, &record, false);
    record.broker = self->intent->broker;
    record.loop = self->intent->loop;
    if (request->is_exclusive) {
        record.flags |= AMQP_RECORD_EXCLUSIVE;
        record.owner = request->connection;
    }
    return record_create(self, &record, true);
}

// Whether the vhost's default queue type applies. An existing classic queue keeps its type, so that
// a new default locks no client out.
static bool needs_default_type(const struct planner *self) {
    const struct amqp_change_request *request = self->request;
    struct proto_amqp_value type;
    if (!self->model->default_type || request->copied_id || !request->name.size ||
        !request->is_durable || request->is_exclusive || request->is_auto_delete)
        return false;
    const struct amqp_queue_item *current = amqp_model_queue(self->model, request->name);
    return (!current || current->queue.terms.is_quorum || current->queue.terms.is_stream) &&
           !proto_amqp_table_find(request->arguments, RT_BYTES_LITERAL("x-queue-type"), &type);
}

// The default type is stored with the queue's arguments, since the vhost's default may change.
static enum proto_amqp_code queue_declare(const struct planner *self) {
    if (!needs_default_type(self)) return typed_queue_declare(self);
    struct amqp_change_request request = *self->request;
    struct planner typed = *self;
    struct rt_buf arguments = {0};
    rt_buf_append(&arguments, request.arguments);
    proto_amqp_put_string(&arguments, "x-queue-type", rt_bytes_of(self->model->default_type));
    request.arguments = rt_buf_bytes(&arguments);
    typed.request = &request;
    enum proto_amqp_code code = typed_queue_declare(&typed);
    rt_buf_fini(&arguments);
    return code;
}

static bool is_choice_candidate(const struct amqp_end *end) {
    rt_list_each (node, &end->incoming) {
        const struct amqp_binding_item *binding =
            rt_container_of(node, struct amqp_binding_item, incoming);
        if (binding->rule && amqp_router_kind_chooses(binding->source->exchange->router.kind))
            return true;
    }
    return false;
}

static void tombstone_create(const struct planner *self, const struct amqp_queue_item *current) {
    const uint8_t flags = (current->queue.is_durable ? AMQP_RECORD_DURABLE : 0) |
                          (current->queue.is_auto_delete ? AMQP_RECORD_AUTO_DELETE : 0);
    struct rt_buf bindings = {0};
    if (!current->queue.is_auto_delete) amqp_tombstone_bindings_write(current->end, &bindings);
    record_store(self->plan, BROKER_FOLDER_CREATE,
                 &(struct amqp_record){.kind = AMQP_RECORD_TOMBSTONE,
                                       .flags = flags,
                                       .name = self->request->name,
                                       .arguments = current->queue.arguments,
                                       .id = current->end->id,
                                       .bindings = rt_buf_bytes(&bindings)});
    rt_buf_fini(&bindings);
}

static enum proto_amqp_code queue_delete(const struct planner *self) {
    const struct amqp_queue_item *current = amqp_model_queue(self->model, self->request->name);
    if (!current || current->end->id != self->request->queue_id) return PROTO_AMQP_OK;
    rt_list_each (node, &current->end->incoming) {
        if (self->plan->count == BINDINGS_WITH_QUEUE_MAX) break;
        const struct amqp_binding_item *binding =
            rt_container_of(node, struct amqp_binding_item, incoming);
        // Skips an orphaned binding. The sweep deletes those, and its writes would keep conflicting
        // with this one.
        if (binding->rule) item_delete(self->plan, &binding->item);
    }
    self->plan->deletes_candidate = is_choice_candidate(current->end);
    item_delete(self->plan, &current->item);
    id_marker_edit_add(self->plan, BROKER_FOLDER_DELETE, current->end->id);
    if (current->topic.size) tombstone_create(self, current);
    return PROTO_AMQP_OK;
}

// BINDINGS

static const struct amqp_end *destination_of(const struct planner *self) {
    if (self->request->is_to_exchange) {
        const struct amqp_exchange_item *exchange =
            amqp_model_exchange(self->model, self->request->name);
        return exchange ? exchange->end : NULL;
    }
    const struct amqp_queue_item *queue = amqp_model_queue(self->model, self->request->name);
    return queue ? queue->end : NULL;
}

static struct amqp_record binding_record(const struct planner *self, const struct amqp_end *source,
                                         const struct amqp_end *destination) {
    return (struct amqp_record){.kind = AMQP_RECORD_BINDING,
                                .name = self->request->key,
                                .arguments = self->request->arguments,
                                .source_id = source->id,
                                .destination_id = destination->id};
}

static enum proto_amqp_code binding_create(const struct planner *self) {
    struct proto_amqp_error *error = self->subject.error;
    const struct amqp_resource named = {"exchange", self->request->source, self->model->name,
                                        error};
    const struct amqp_exchange_item *source = amqp_model_exchange(self->model, named.name);
    const struct amqp_end *to = destination_of(self);
    if (!source) return amqp_refuse_missing(&named);
    if (!to) return amqp_refuse_missing(&self->subject);
    if (amqp_change_check_binding(self->request, &source->exchange,
                                  to->queue ? to->queue->queue.arguments : RT_BYTES(NULL, 0),
                                  error))
        return error->code;
    if (access_check(self, to)) return error->code;
    const struct amqp_record record = binding_record(self, source->end, to);
    if (item_of(self, &record)) return PROTO_AMQP_OK;
    // Ephemeral only for this broker's queue: a binding of another broker's queue must outlast this
    // broker's metadata session.
    bool is_ephemeral = to->queue && rt_bytes_equal(to->queue->queue.broker, self->intent->broker);
    if (record_create(self, &record, is_ephemeral)) return error->code;
    id_marker_edit_add(self->plan, BROKER_FOLDER_CHECK, record.source_id);
    id_marker_edit_add(self->plan, BROKER_FOLDER_CHECK, record.destination_id);
    if (source->exchange.is_auto_delete)
        edit_add(self->plan, BROKER_FOLDER_REPLACE, source->item.key, source->item.data);
    return PROTO_AMQP_OK;
}

static enum proto_amqp_code binding_delete(const struct planner *self) {
    const struct amqp_exchange_item *source =
        amqp_model_exchange(self->model, self->request->source);
    const struct amqp_end *to = destination_of(self);
    if (!source || !to) return PROTO_AMQP_OK;
    const struct amqp_record record = binding_record(self, source->end, to);
    const struct amqp_item *current = item_of(self, &record);
    if (!current) return PROTO_AMQP_OK;
    if (access_check(self, to)) return self->subject.error->code;
    item_delete(self->plan, current);
    id_marker_edit_add(self->plan, BROKER_FOLDER_CHECK, record.source_id);
    id_marker_edit_add(self->plan, BROKER_FOLDER_CHECK, record.destination_id);
    return PROTO_AMQP_OK;
}

// POLICIES AND DEFAULTS

static struct amqp_record policy_record(const struct amqp_change_request *request) {
    return (struct amqp_record){.kind = AMQP_RECORD_POLICY,
                                .flags = request->is_of_operator ? AMQP_RECORD_OF_OPERATOR : 0,
                                .name = request->name,
                                .arguments = request->arguments,
                                .pattern = request->pattern,
                                .apply_to = request->apply_to,
                                .priority = request->priority};
}

static enum proto_amqp_code record_put(const struct planner *self,
                                       const struct amqp_record *record) {
    const struct amqp_item *current = item_of(self, record);
    if (!current) return record_create(self, record, false);
    record_store(self->plan, BROKER_FOLDER_REPLACE, record);
    if (rt_bytes_equal(self->plan->edits->data, current->data)) self->plan->count = 0;
    return PROTO_AMQP_OK;
}

// An empty value in the request removes the field.
static void metadata_field_write(const struct planner *self, const char *name, struct rt_buf *out) {
    struct proto_amqp_value value;
    bool is_set = proto_amqp_table_find(self->request->arguments, rt_bytes_of(name), &value) ||
                  proto_amqp_table_find(self->model->defaults, rt_bytes_of(name), &value);
    if (is_set && value.bytes.size) proto_amqp_put_value(out, name, &value);
}

static enum proto_amqp_code vhost_put(const struct planner *self) {
    struct rt_bytes type = self->request->type;
    struct rt_buf arguments = {0};
    if (!type.size && self->model->default_type) type = rt_bytes_of(self->model->default_type);
    if (type.size && !rt_bytes_equal(type, RT_BYTES_LITERAL("classic")))
        proto_amqp_put_string(&arguments, "x-queue-type", type);
    metadata_field_write(self, "description", &arguments);
    metadata_field_write(self, "tags", &arguments);
    const struct amqp_record record = {.kind = AMQP_RECORD_DEFAULTS,
                                       .name = RT_BYTES_LITERAL(AMQP_DEFAULTS_NAME),
                                       .arguments = rt_buf_bytes(&arguments)};
    enum proto_amqp_code code = PROTO_AMQP_OK;
    if (!rt_bytes_equal(record.arguments, self->model->defaults)) code = record_put(self, &record);
    rt_buf_fini(&arguments);
    return code;
}

static enum proto_amqp_code policy_put(const struct planner *self) {
    const struct amqp_record record = policy_record(self->request);
    return record_put(self, &record);
}

static enum proto_amqp_code policy_delete(const struct planner *self) {
    const struct amqp_record record = policy_record(self->request);
    const struct amqp_item *current = item_of(self, &record);
    if (current) item_delete(self->plan, current);
    return PROTO_AMQP_OK;
}

// REQUESTS

static const struct {
    const char *kind;
    enum proto_amqp_code (*plan)(const struct planner *self);
} actions[AMQP_ACTION_COUNT] = {
    [AMQP_DECLARE_EXCHANGE] = {"exchange", exchange_declare},
    [AMQP_DELETE_EXCHANGE] = {"exchange", exchange_delete},
    [AMQP_DECLARE_QUEUE] = {"queue", queue_declare},
    [AMQP_DELETE_QUEUE] = {"queue", queue_delete},
    [AMQP_BIND] = {"queue", binding_create},
    [AMQP_UNBIND] = {"queue", binding_delete},
    [AMQP_PUT_POLICY] = {"policy", policy_put},
    [AMQP_DELETE_POLICY] = {"policy", policy_delete},
    [AMQP_PUT_VHOST] = {"vhost", vhost_put},
};

static const char *kind_of(const struct amqp_change_request *request) {
    return request->is_to_exchange ? "exchange" : actions[request->action].kind;
}

enum proto_amqp_code amqp_plan_build(struct amqp_plan *plan, const struct amqp_model *model,
                                     const struct amqp_intent *intent,
                                     struct proto_amqp_error *error) {
    const struct amqp_change_request *request = &intent->request;
    const struct planner self = {plan,
                                 model,
                                 intent,
                                 request,
                                 {kind_of(request), amqp_intent_name(intent), model->name, error}};
    assert(!plan->count);
    error->code = actions[request->action].plan(&self);
    assert(!error->code || !plan->count);
    return error->code;
}

static bool names_default_exchange(const struct amqp_change_request *request) {
    bool has_source = request->action == AMQP_BIND || request->action == AMQP_UNBIND;
    return (has_source && !request->source.size && !request->copied_id) ||
           (!request->name.size && strcmp(kind_of(request), "exchange") == 0);
}

static bool has_unknown_type(const struct amqp_change_request *request) {
    return request->action == AMQP_DECLARE_EXCHANGE && !request->is_passive &&
           amqp_router_kind_of(request->type) == AMQP_ROUTER_UNKNOWN &&
           !rt_bytes_equal(request->type, RT_BYTES_LITERAL(AMQP_DELAYED_TYPE));
}

enum proto_amqp_code amqp_request_prepare(struct amqp_change_request *request,
                                          struct amqp_stripped_names *room, const char *vhost_name,
                                          struct proto_amqp_error *error) {
    error->code = PROTO_AMQP_OK;
    if (request->name.size > AMQP_NAME_MAX || request->source.size > AMQP_NAME_MAX ||
        request->key.size > AMQP_NAME_MAX || request->arguments.size > AMQP_ARGUMENTS_SIZE_MAX)
        return proto_amqp_error_set(error, PROTO_AMQP_PRECONDITION_FAILED,
                                    "names and keys may have %d bytes, and arguments %d bytes",
                                    AMQP_NAME_MAX, AMQP_ARGUMENTS_SIZE_MAX);
    request->name = amqp_name_strip(request->name, &room->name);
    request->source = amqp_name_strip(request->source, &room->source);
    const struct amqp_resource subject = {kind_of(request), request->name, vhost_name, error};
    if (has_unknown_type(request))
        return proto_amqp_error_set(error, PROTO_AMQP_PRECONDITION_FAILED,
                                    "unknown exchange type '%.*s'", AMQP_TEXT(request->type));
    if (names_default_exchange(request))
        return proto_amqp_error_set(error, PROTO_AMQP_ACCESS_REFUSED,
                                    "operation not permitted on the default exchange");
    if (request->action == AMQP_DELETE_EXCHANGE &&
        rt_bytes_starts_with(request->name, RT_BYTES_LITERAL(AMQP_RESERVED_PREFIX)))
        return proto_amqp_error_set(error, PROTO_AMQP_ACCESS_REFUSED,
                                    "deletion of system " AMQP_RESOURCE " not allowed",
                                    AMQP_RESOURCE_OF(&subject));
    return request->action == AMQP_PUT_POLICY ? amqp_check_policy(&subject, request)
                                              : PROTO_AMQP_OK;
}

enum proto_amqp_code amqp_change_check(const struct amqp_change_request *request,
                                       struct rt_bytes space, const char *vhost_name,
                                       struct proto_amqp_error *error) {
    struct amqp_intent intent = {.request = *request};
    struct amqp_stripped_names names;
    struct amqp_model empty;
    struct amqp_plan plan = {0};
    if (amqp_request_prepare(&intent.request, &names, vhost_name, error)) return error->code;
    if (request->action != AMQP_DECLARE_EXCHANGE && request->action != AMQP_DECLARE_QUEUE)
        return PROTO_AMQP_OK;
    amqp_model_init(&empty, space, vhost_name, 0);
    if (!request->is_passive) amqp_plan_build(&plan, &empty, &intent, error);
    amqp_plan_fini(&plan);
    amqp_model_fini(&empty);
    return error->code;
}
