#include "broker/listeners/amqp/topology/arrivals.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/amqp/tables.h"

static struct rt_bytes endpoint_name_of(const struct amqp_end *end) {
    return end->exchange ? end->exchange->exchange.name : end->queue->queue.address.name;
}

static enum amqp_arrival_step change_request(struct amqp_arrival *self,
                                             struct amqp_change_request request) {
    self->request = request;
    return AMQP_ARRIVAL_CHANGES;
}

// EXCHANGES AND QUEUES

static enum amqp_arrival_step alias_change(struct amqp_arrival *self, enum amqp_action action,
                                           const struct amqp_end *end, uint64_t alias) {
    snprintf(self->digits, sizeof(self->digits), "%016" PRIx64, alias);
    return change_request(self,
                          (struct amqp_change_request){.action = action,
                                                       .name = endpoint_name_of(end),
                                                       .is_to_exchange = end->exchange != NULL,
                                                       .key = rt_bytes_of(self->digits),
                                                       .copied_id = alias});
}

// Handles the report that the cluster whose id for a queue is `own` has also seen it as `other`.
// Only that proves two ids to be twins, and not a deleted queue and its successor.
static enum amqp_arrival_step twin_confirm(struct amqp_arrival *self,
                                           const struct amqp_model *model, uint64_t own,
                                           uint64_t other) {
    const struct amqp_end *end = amqp_definition_end(model, other);
    if (!end) return AMQP_ARRIVAL_WAITS;
    if (amqp_model_end(model, own)) return AMQP_ARRIVAL_DONE;
    self->twin = end->queue;
    self->twin_id = own;
    return alias_change(self, AMQP_BIND, end, own);
}

static bool has_same_declaration(const struct amqp_item *item, const struct amqp_record *record) {
    struct amqp_record own;
    return !amqp_record_decode(item->data, &own) && !own.broker.size &&
           own.flags == record->flags && rt_bytes_equal(own.type, record->type) &&
           proto_amqp_table_equal(own.arguments, record->arguments);
}

// Whether the queue drops messages at a limit, which the messages of both twins together might
// exceed.
static bool drops_at_limit(const struct amqp_queue_item *queue) {
    const struct amqp_queue_terms terms =
        amqp_queue_terms_of(queue->queue.arguments, (struct amqp_queue_policies){0});
    return amqp_terms_drop_head(&terms);
}

static bool has_tombstone(const struct amqp_model *model, const struct amqp_record *record) {
    const struct amqp_key key = amqp_record_key(&(struct amqp_record){
        .kind = AMQP_RECORD_TOMBSTONE, .name = record->name, .id = record->id});
    return amqp_model_item(model, rt_bytes_of(key.text)) != NULL;
}

static enum amqp_arrival_step exchange_or_queue_add(struct amqp_arrival *self,
                                                    const struct amqp_model *model,
                                                    const struct amqp_record *record) {
    const bool is_queue = record->kind == AMQP_RECORD_QUEUE;
    const struct amqp_queue_item *queue = is_queue ? amqp_model_queue(model, record->name) : NULL;
    const struct amqp_exchange_item *exchange =
        is_queue ? NULL : amqp_model_exchange(model, record->name);
    if (amqp_model_end(model, record->id)) return AMQP_ARRIVAL_CONFLICTS;
    if (queue || exchange) {
        if (!has_same_declaration(queue ? &queue->item : &exchange->item, record))
            return AMQP_ARRIVAL_CONFLICTS;
        if (queue && drops_at_limit(queue)) return AMQP_ARRIVAL_CONFLICTS;
        amqp_twin_key(queue ? queue->end->id : exchange->end->id, record->id, &self->offer);
        self->twin = queue;
        self->twin_id = record->id;
        return AMQP_ARRIVAL_OFFERS;
    }
    // Waits, since discarding the tombstone would delete the new topic.
    if (is_queue && has_tombstone(model, record)) return AMQP_ARRIVAL_WAITS;
    return change_request(self, (struct amqp_change_request){
                                    .action = is_queue ? AMQP_DECLARE_QUEUE : AMQP_DECLARE_EXCHANGE,
                                    .name = record->name,
                                    .type = record->type,
                                    .arguments = record->arguments,
                                    .is_durable = record->flags & AMQP_RECORD_DURABLE,
                                    .is_auto_delete = record->flags & AMQP_RECORD_AUTO_DELETE,
                                    .is_internal = record->flags & AMQP_RECORD_INTERNAL,
                                    .copied_id = record->id});
}

// Removes one id of an exchange or queue. The object is deleted with its last id, so a cluster
// deletes only what it has seen. An auto-delete exchange may still be used by local in-memory
// queues, which other clusters do not know. It then gets a new id, and is replicated again.
static enum amqp_arrival_step exchange_or_queue_remove_id(struct amqp_arrival *self,
                                                          const struct amqp_end *end, uint64_t id) {
    const struct amqp_exchange_item *exchange = end->exchange;
    const bool is_auto_delete = exchange && exchange->exchange.is_auto_delete;
    if (id != end->id) return alias_change(self, AMQP_UNBIND, end, id);
    if (amqp_end_next_id(end, id)) return AMQP_ARRIVAL_WAITS;
    if (is_auto_delete && exchange->active_count)
        return alias_change(self, AMQP_BIND, end, self->unused_id);
    return change_request(self, (struct amqp_change_request){
                                    .action = exchange ? AMQP_DELETE_EXCHANGE : AMQP_DELETE_QUEUE,
                                    .name = endpoint_name_of(end),
                                    .if_unused = is_auto_delete,
                                    .queue_id = id});
}

// BINDINGS, POLICIES AND DEFAULTS

static enum amqp_arrival_step binding_change(struct amqp_arrival *self,
                                             const struct amqp_model *model,
                                             const struct amqp_record *record,
                                             enum amqp_action action) {
    const struct amqp_end *source = amqp_definition_end(model, record->source_id);
    const struct amqp_end *destination = amqp_definition_end(model, record->destination_id);
    if (!source || !destination) return AMQP_ARRIVAL_WAITS;
    if (!source->exchange) return AMQP_ARRIVAL_IS_INVALID;
    return change_request(
        self, (struct amqp_change_request){.action = action,
                                           .source = endpoint_name_of(source),
                                           .name = endpoint_name_of(destination),
                                           .is_to_exchange = destination->exchange != NULL,
                                           .key = record->name,
                                           .arguments = record->arguments});
}

static enum amqp_arrival_step policy_change(struct amqp_arrival *self,
                                            const struct amqp_record *record,
                                            enum amqp_action action) {
    return change_request(self, (struct amqp_change_request){
                                    .action = action,
                                    .name = record->name,
                                    .is_of_operator = record->flags & AMQP_RECORD_OF_OPERATOR,
                                    .pattern = record->pattern,
                                    .apply_to = record->apply_to,
                                    .priority = record->priority,
                                    .arguments = record->arguments});
}

// A request keeps the fields that it does not name, and removes the empty ones.
static enum amqp_arrival_step vhost_defaults_put(struct amqp_arrival *self,
                                                 struct rt_bytes arguments) {
    static const char *const fields[] = {"description", "tags"};
    const struct amqp_queue_terms terms =
        amqp_queue_terms_of(arguments, (struct amqp_queue_policies){0});
    rt_buf_clear(&self->arguments);
    rt_buf_append(&self->arguments, arguments);
    for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++) {
        struct proto_amqp_value value;
        if (!proto_amqp_table_find(arguments, rt_bytes_of(fields[i]), &value))
            proto_amqp_put_string(&self->arguments, fields[i], RT_BYTES_LITERAL(""));
    }
    return change_request(
        self, (struct amqp_change_request){.action = AMQP_PUT_VHOST,
                                           .type = rt_bytes_of(amqp_queue_type_name(&terms)),
                                           .arguments = rt_buf_bytes(&self->arguments)});
}

// DECIDING

static enum amqp_arrival_step tombstone_decide(struct amqp_arrival *self,
                                               const struct amqp_model *model,
                                               const struct amqp_record *own) {
    switch (own->kind) {
    case AMQP_RECORD_EXCHANGE:
    case AMQP_RECORD_QUEUE:
        return exchange_or_queue_remove_id(self, amqp_model_end(model, own->id), own->id);
    case AMQP_RECORD_BINDING: return binding_change(self, model, own, AMQP_UNBIND);
    case AMQP_RECORD_POLICY: return policy_change(self, own, AMQP_DELETE_POLICY);
    case AMQP_RECORD_DEFAULTS: return vhost_defaults_put(self, RT_BYTES(NULL, 0));
    case AMQP_RECORD_TOMBSTONE: break;
    }
    return AMQP_ARRIVAL_IS_INVALID;
}

static bool has_value(const struct amqp_definition *own, const json_t *value) {
    json_t *present = own->item ? amqp_definition_value(&own->record) : NULL;
    const bool is_equal = present && json_equal(present, value);
    json_decref(present);
    return is_equal;
}

enum amqp_arrival_step amqp_arrival_decide(struct amqp_arrival *arrival,
                                           const struct amqp_model *model) {
    uint64_t twin, other;
    struct amqp_record record;
    if (amqp_twin_key_parse(arrival->key, &twin, &other))
        return arrival->value ? twin_confirm(arrival, model, twin, other) : AMQP_ARRIVAL_DONE;
    const struct amqp_definition own = amqp_definition_find(model, arrival->key);
    if (!arrival->value)
        return own.item ? tombstone_decide(arrival, model, &own.record) : AMQP_ARRIVAL_DONE;
    if (has_value(&own, arrival->value)) return AMQP_ARRIVAL_DONE;
    rt_buf_clear(&arrival->memory);
    if (amqp_definition_decode(arrival->key, arrival->value, &arrival->memory, &record))
        return AMQP_ARRIVAL_IS_INVALID;
    switch (record.kind) {
    case AMQP_RECORD_EXCHANGE:
    case AMQP_RECORD_QUEUE: return exchange_or_queue_add(arrival, model, &record);
    case AMQP_RECORD_BINDING: return binding_change(arrival, model, &record, AMQP_BIND);
    case AMQP_RECORD_POLICY: return policy_change(arrival, &record, AMQP_PUT_POLICY);
    case AMQP_RECORD_DEFAULTS: return vhost_defaults_put(arrival, record.arguments);
    case AMQP_RECORD_TOMBSTONE: break;
    }
    return AMQP_ARRIVAL_IS_INVALID;
}

void amqp_arrival_fini(struct amqp_arrival *arrival) {
    rt_buf_fini(&arrival->offer);
    rt_buf_fini(&arrival->memory);
    rt_buf_fini(&arrival->arguments);
}
