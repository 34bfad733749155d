#include "broker/listeners/amqp/topology/model.h"

#include <assert.h>

#include "broker/listeners/amqp/core/names.h"
#include "proto/amqp/tables.h"
#include "runtime/digest/siphash.h"
#include "runtime/text/pattern.h"

// The memory overhead per record: the allocator, the hash tables, an amqp_end and the folder's
// watch.
enum { ITEM_BYTES = 256 };

// The built-in exchanges. Their ids appear in stored bindings.
static const struct {
    uint64_t id;
    const char *name, *type;
    uint8_t flags;
} built_in[] = {
    {1, "", "direct", 0},           {2, "amq.direct", "direct", 0},
    {3, "amq.fanout", "fanout", 0}, {4, "amq.headers", "headers", 0},
    {5, "amq.match", "headers", 0}, {6, "amq.rabbitmq.trace", "topic", AMQP_RECORD_INTERNAL},
    {7, "amq.topic", "topic", 0}};

// LOOKING UP

static unsigned hash_of(const struct amqp_model *model, struct rt_bytes text) {
    return (unsigned)rt_siphash(model->secret, 0, text);
}

struct amqp_item *amqp_model_item(const struct amqp_model *model, struct rt_bytes key) {
    struct amqp_item *item = NULL;
    unsigned hash = hash_of(model, key);
    HASH_FIND_BYHASHVALUE(hh, model->items, key.data, key.size, hash, item);
    return item;
}

struct amqp_exchange_item *amqp_model_exchange(const struct amqp_model *model,
                                               struct rt_bytes name) {
    struct amqp_exchange_item *item = NULL;
    if (!name.size) return model->exchanges;  // The default exchange was added first.
    unsigned hash = hash_of(model, name);
    HASH_FIND_BYHASHVALUE(by_name, model->exchanges, name.data, name.size, hash, item);
    return item;
}

struct amqp_queue_item *amqp_model_queue(const struct amqp_model *model, struct rt_bytes name) {
    struct amqp_queue_item *item = NULL;
    if (!name.size) return NULL;
    unsigned hash = hash_of(model, name);
    HASH_FIND_BYHASHVALUE(by_name, model->queues, name.data, name.size, hash, item);
    return item;
}

enum amqp_router_kind amqp_exchange_router_kind(struct rt_bytes type, struct rt_bytes arguments) {
    struct proto_amqp_value inner;
    if (rt_bytes_equal(type, RT_BYTES_LITERAL(AMQP_DELAYED_TYPE)) &&
        proto_amqp_table_find(arguments, RT_BYTES_LITERAL("x-delayed-type"), &inner) &&
        inner.kind == PROTO_AMQP_STRING)
        type = inner.bytes;
    return amqp_router_kind_of(type);
}

// ENDS AND BINDINGS

static struct amqp_end *binding_end_find(const struct amqp_model *model, uint64_t id) {
    struct amqp_end *end = NULL;
    HASH_FIND(hh, model->ends, &id, sizeof(id), end);
    return end;
}

static struct amqp_end *binding_end_ensure(struct amqp_model *model, uint64_t id) {
    struct amqp_end *end = binding_end_find(model, id);
    if (end) return end;
    end = RT_NEW(struct amqp_end);
    end->id = id;
    rt_list_init(&end->outgoing);
    rt_list_init(&end->incoming);
    HASH_ADD(hh, model->ends, id, sizeof(id), end);
    return end;
}

static bool end_has_exchange_or_queue(const struct amqp_end *end) {
    return end && (end->exchange || end->queue);
}

struct amqp_end *amqp_model_end(const struct amqp_model *model, uint64_t id) {
    struct amqp_end *end = binding_end_find(model, id);
    struct amqp_binding_item *alias = NULL;
    if (end_has_exchange_or_queue(end)) return end;
    HASH_FIND(by_alias, model->aliases, &id, sizeof(id), alias);
    return alias && end_has_exchange_or_queue(alias->destination) ? alias->destination : NULL;
}

uint64_t amqp_end_next_id(const struct amqp_end *end, uint64_t after) {
    uint64_t previous = end->id;
    if (!after) return end->id;
    rt_list_each (node, &end->incoming) {
        const uint64_t alias = rt_container_of(node, struct amqp_binding_item, incoming)->alias;
        if (!alias) break;
        if (previous == after && alias != after && alias != end->id) return alias;
        previous = alias;
    }
    return 0;
}

static void binding_end_free_if_unused(struct amqp_model *model, struct amqp_end *end) {
    if (end_has_exchange_or_queue(end) || !rt_list_is_empty(&end->outgoing) ||
        !rt_list_is_empty(&end->incoming))
        return;
    assert(model->ends);
    HASH_DEL(model->ends, end);
    rt_free(end);
}

static void exchange_mark_if_unused(struct amqp_model *model, struct amqp_exchange_item *self) {
    rt_list_remove(&self->item.link);
    if (self->exchange.is_auto_delete && self->item.version != 0 && !self->active_count)
        rt_list_push_back(&model->unused, &self->item.link);
}

static void binding_activate(struct amqp_model *model, struct amqp_binding_item *self) {
    struct amqp_exchange_item *source = self->source->exchange;
    struct amqp_end *to = self->destination;
    struct amqp_binding *binding = &self->binding;
    if (self->rule || !source || !end_has_exchange_or_queue(to)) return;
    binding->source = source->exchange.name;
    binding->is_to_exchange = to->exchange != NULL;
    binding->destination =
        to->exchange ? to->exchange->exchange.name : to->queue->queue.address.name;
    model->resident_size -= source->router.resident_size;
    self->rule = amqp_router_add(&source->router, binding->key, binding->arguments, to);
    model->resident_size += source->router.resident_size;
    if (amqp_router_kind_chooses(source->router.kind)) {
        self->candidate.seed = amqp_candidate_seed(binding->destination, binding->is_to_exchange);
        if (!amqp_weight_read(binding->key, &self->candidate.weight)) self->candidate.weight = 1;
    }
    rt_list_remove(&self->item.link);
    source->active_count++;
    exchange_mark_if_unused(model, source);
}

static void binding_deactivate(struct amqp_model *model, struct amqp_binding_item *self) {
    struct amqp_exchange_item *source = self->source->exchange;
    if (!self->rule) return;
    model->resident_size -= source->router.resident_size;
    amqp_router_remove(&source->router, self->rule);
    model->resident_size += source->router.resident_size;
    self->rule = NULL;
    rt_list_push_back(&model->orphans, &self->item.link);
    source->active_count--;
    exchange_mark_if_unused(model, source);
}

static void bindings_visit(struct amqp_model *model, const struct amqp_end *end,
                           void (*visit)(struct amqp_model *, struct amqp_binding_item *)) {
    rt_list_each (node, &end->outgoing)
        visit(model, rt_container_of(node, struct amqp_binding_item, outgoing));
    rt_list_each (node, &end->incoming)
        visit(model, rt_container_of(node, struct amqp_binding_item, incoming));
}

static void binding_end_detach_item(struct amqp_model *model, struct amqp_end *end) {
    bindings_visit(model, end, binding_deactivate);
    end->exchange = NULL;
    end->queue = NULL;
    binding_end_free_if_unused(model, end);
}

static void binding_add(struct amqp_model *model, struct amqp_binding_item *self,
                        const struct amqp_record *record) {
    self->binding = (struct amqp_binding){.key = record->name, .arguments = record->arguments};
    self->source = binding_end_ensure(model, record->source_id);
    self->destination = binding_end_ensure(model, record->destination_id);
    rt_list_push_back(&self->source->outgoing, &self->outgoing);
    if (record->source_id == AMQP_DEFAULT_EXCHANGE_ID) self->alias = amqp_id_parse(record->name);
    if (self->alias) HASH_ADD(by_alias, model->aliases, alias, sizeof(self->alias), self);
    (self->alias ? rt_list_push_front : rt_list_push_back)(&self->destination->incoming,
                                                           &self->incoming);
    rt_list_push_back(&model->orphans, &self->item.link);
    binding_activate(model, self);
}

static void binding_remove(struct amqp_model *model, struct amqp_binding_item *self) {
    binding_deactivate(model, self);
    if (self->alias) HASH_DELETE(by_alias, model->aliases, self);
    rt_list_remove(&self->outgoing);
    binding_end_free_if_unused(model, self->source);
    rt_list_remove(&self->incoming);
    binding_end_free_if_unused(model, self->destination);
}

// EXCHANGES, QUEUES AND POLICIES

static void exchange_add(struct amqp_model *model, struct amqp_exchange_item *self,
                         const struct amqp_record *record) {
    struct rt_bytes name = record->name;
    self->exchange =
        (struct amqp_exchange){.name = name,
                               .type = record->type,
                               .arguments = record->arguments,
                               .is_durable = record->flags & AMQP_RECORD_DURABLE,
                               .is_auto_delete = record->flags & AMQP_RECORD_AUTO_DELETE,
                               .is_internal = record->flags & AMQP_RECORD_INTERNAL,
                               .is_built_in = record->id < AMQP_BUILT_IN_IDS};
    self->router.kind = amqp_exchange_router_kind(record->type, record->arguments);
    self->router.secret = model->secret;
    self->delays = rt_bytes_equal(record->type, RT_BYTES_LITERAL(AMQP_DELAYED_TYPE));
    self->end = binding_end_ensure(model, record->id);
    self->end->exchange = self;
    unsigned hash = hash_of(model, name);
    HASH_ADD_KEYPTR_BYHASHVALUE(by_name, model->exchanges, name.data, name.size, hash, self);
    amqp_policies_apply_to_exchange(model, self);
    bindings_visit(model, self->end, binding_activate);
    exchange_mark_if_unused(model, self);
}

static void exchange_remove(struct amqp_model *model, struct amqp_exchange_item *self) {
    HASH_DELETE(by_name, model->exchanges, self);
    binding_end_detach_item(model, self->end);
    assert(!self->router.root);
}

static void queue_define(const struct amqp_model *model, struct amqp_queue_item *self,
                         const struct amqp_record *record) {
    struct amqp_queue_terms terms =
        amqp_queue_terms_of(record->arguments, (struct amqp_queue_policies){0});
    if (!record->broker.size) amqp_queue_topic(model->space, record->name, &self->topic);
    if (terms.pulsar_topic.size)
        amqp_pulsar_topic_complete(model->space, terms.pulsar_topic, &self->pulsar_topic);
    terms.pulsar_topic = rt_buf_bytes(&self->pulsar_topic);
    self->queue =
        (struct amqp_queue_definition){.address = {model->space, record->name, record->id},
                                       .is_durable = record->flags & AMQP_RECORD_DURABLE,
                                       .is_exclusive = record->flags & AMQP_RECORD_EXCLUSIVE,
                                       .is_auto_delete = record->flags & AMQP_RECORD_AUTO_DELETE,
                                       .arguments = record->arguments,
                                       .owner = record->owner,
                                       .topic = rt_buf_bytes(&self->topic),
                                       .broker = record->broker,
                                       .loop = record->loop,
                                       .terms = terms};
    rt_list_init(&self->watches);
}

static void queue_add(struct amqp_model *model, struct amqp_queue_item *self,
                      const struct amqp_record *record) {
    struct rt_bytes name = record->name;
    queue_define(model, self, record);
    model->resident_size += self->topic.capacity + self->pulsar_topic.capacity;
    if (record->kind == AMQP_RECORD_TOMBSTONE)
        return rt_list_push_back(&model->tombstones, &self->item.link);
    self->end = binding_end_ensure(model, record->id);
    self->end->queue = self;
    if (self->topic.size && self->pulsar_topic.size)
        rt_list_push_back(&model->fed, &self->item.link);
    unsigned hash = hash_of(model, name);
    HASH_ADD_KEYPTR_BYHASHVALUE(by_name, model->queues, name.data, name.size, hash, self);
    amqp_policies_apply_to_queue(model, self);
    bindings_visit(model, self->end, binding_activate);
}

static void queue_remove(struct amqp_model *model, struct amqp_queue_item *self,
                         enum amqp_queue_news news) {
    if (self->end) {
        HASH_DELETE(by_name, model->queues, self);
        binding_end_detach_item(model, self->end);
        self->end = NULL;
        amqp_queue_watches_notify(self, news);
    }
    model->resident_size -= self->topic.capacity + self->pulsar_topic.capacity;
    rt_buf_fini(&self->topic);
    rt_buf_fini(&self->pulsar_topic);
}

struct amqp_policy amqp_policy_of(const struct amqp_record *record) {
    return (struct amqp_policy){.name = record->name,
                                .pattern = record->pattern,
                                .apply_to = record->apply_to,
                                .definition = record->arguments,
                                .priority = record->priority,
                                .is_of_operator = record->flags & AMQP_RECORD_OF_OPERATOR};
}

static void policy_add(struct amqp_model *model, struct amqp_policy_item *self,
                       const struct amqp_record *record) {
    self->policy = amqp_policy_of(record);
    self->pattern = rt_search_new(record->pattern, NULL);
    assert(self->pattern);
    model->resident_size += rt_pattern_size(self->pattern);
    rt_list_push_back(&model->policies, &self->item.link);
    model->policy_count++;
}

static void policy_remove(struct amqp_model *model, struct amqp_policy_item *self) {
    model->resident_size -= rt_pattern_size(self->pattern);
    rt_pattern_free(self->pattern);
    model->policy_count--;
}

// ITEMS

static size_t item_size(unsigned kind) {
    if (kind == AMQP_RECORD_BINDING) return sizeof(struct amqp_binding_item);
    if (kind == AMQP_RECORD_EXCHANGE) return sizeof(struct amqp_exchange_item);
    if (kind == AMQP_RECORD_POLICY) return sizeof(struct amqp_policy_item);
    return kind && kind != AMQP_RECORD_DEFAULTS ? sizeof(struct amqp_queue_item)
                                                : sizeof(struct amqp_item);
}

static size_t item_resident_size(const struct amqp_item *item) {
    return item->key.text[0] ? item_size(item->kind) + item->data.size + ITEM_BYTES : 0;
}

// Allocates the struct for this kind of record, with only its item filled in.
static void *item_new(struct amqp_model *model, const struct broker_folder_record *change,
                      unsigned kind) {
    struct amqp_item *item = rt_alloc_zero(1, item_size(kind) + change->data.size);
    uint8_t *data = (uint8_t *)item + item_size(kind);
    if (change->data.size) memcpy(data, change->data.data, change->data.size);
    memcpy(item->key.text, change->key.data, AMQP_KEY_SIZE);
    item->data = RT_BYTES(data, change->data.size);
    item->seen_at = model->clock;
    item->version = change->version;
    item->kind = (uint8_t)kind;
    rt_list_init(&item->link);
    unsigned hash = hash_of(model, change->key);
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, model->items, item->key.text, AMQP_KEY_SIZE, hash, item);
    model->resident_size += item_resident_size(item);
    return item;
}

static void item_add(struct amqp_model *model, struct amqp_item *item) {
    struct amqp_record record;
    if (!item->kind || amqp_record_decode(item->data, &record))
        return rt_list_push_back(&model->unreadable, &item->link);
    switch (record.kind) {
    case AMQP_RECORD_EXCHANGE: return exchange_add(model, (void *)item, &record);
    case AMQP_RECORD_QUEUE:
    case AMQP_RECORD_TOMBSTONE: return queue_add(model, (void *)item, &record);
    case AMQP_RECORD_BINDING: return binding_add(model, (void *)item, &record);
    case AMQP_RECORD_POLICY: return policy_add(model, (void *)item, &record);
    case AMQP_RECORD_DEFAULTS:
        model->defaults = record.arguments;
        const struct amqp_queue_terms terms =
            amqp_queue_terms_of(record.arguments, (struct amqp_queue_policies){0});
        model->default_type =
            terms.is_quorum || terms.is_stream ? amqp_queue_type_name(&terms) : NULL;
    }
}

// The caller frees the item.
static void item_remove(struct amqp_model *model, struct amqp_item *item,
                        enum amqp_queue_news news) {
    if (item->key.text[0]) HASH_DEL(model->items, item);
    model->resident_size -= item_resident_size(item);
    switch ((enum amqp_record_kind)item->kind) {
    case AMQP_RECORD_EXCHANGE: exchange_remove(model, (void *)item); break;
    case AMQP_RECORD_QUEUE:
    case AMQP_RECORD_TOMBSTONE: queue_remove(model, (void *)item, news); break;
    case AMQP_RECORD_BINDING: binding_remove(model, (void *)item); break;
    case AMQP_RECORD_DEFAULTS:
        model->defaults = RT_BYTES(NULL, 0);
        model->default_type = NULL;
        break;
    case AMQP_RECORD_POLICY: policy_remove(model, (void *)item); break;
    }
    rt_list_remove(&item->link);
}

// Whether a record may be applied. Its key must match it, which keeps names unique, and an exchange
// or queue never changes under its id.
static bool record_is_valid(const struct amqp_model *model, struct rt_bytes key,
                            const struct amqp_record *record) {
    if (key.data[strlen(AMQP_RECORD_PREFIX)] != record->kind) return false;
    if (record->kind == AMQP_RECORD_BINDING) return true;
    struct amqp_key expected = amqp_record_key(record);
    if (!record->name.size || !rt_bytes_equal(key, rt_bytes_of(expected.text))) return false;
    if (record->kind == AMQP_RECORD_TOMBSTONE) return !record->broker.size;
    if (record->kind == AMQP_RECORD_DEFAULTS) return true;
    if (record->kind == AMQP_RECORD_POLICY) {
        struct rt_pattern *pattern = rt_search_new(record->pattern, NULL);
        bool is_valid = pattern != NULL;
        rt_pattern_free(pattern);
        return is_valid;
    }
    if (end_has_exchange_or_queue(binding_end_find(model, record->id))) return false;
    return record->kind == AMQP_RECORD_QUEUE ||
           (!rt_bytes_starts_with(record->name, RT_BYTES_LITERAL(AMQP_RESERVED_PREFIX)) &&
            amqp_exchange_router_kind(record->type, record->arguments) != AMQP_ROUTER_UNKNOWN);
}

static const struct amqp_policy_item *as_policy(struct amqp_item *item) {
    return item && item->kind == AMQP_RECORD_POLICY ? (void *)item : NULL;
}

rt_err amqp_model_apply(struct amqp_model *model, const struct broker_folder_record *change) {
    struct amqp_record record = {.flags = 0};
    if (change->key.size != AMQP_KEY_SIZE || !change->key.data[0]) return RT_ECORRUPT;
    struct amqp_item *former = amqp_model_item(model, change->key), *added = NULL;
    model->clock++;
    if (former && change->exists && rt_bytes_equal(former->data, change->data)) {
        former->version = change->version;
        former->seen_at = model->clock;
        if (former->kind == AMQP_RECORD_EXCHANGE) exchange_mark_if_unused(model, (void *)former);
        return RT_OK;
    }
    bool is_unreadable = change->exists && (amqp_record_decode(change->data, &record) ||
                                            !record_is_valid(model, change->key, &record));
    if (former && is_unreadable) return RT_ECORRUPT;
    if (former) item_remove(model, former, change->was_lost ? AMQP_NEWS_LOST : AMQP_NEWS_DELETED);
    if (change->exists) {
        added = item_new(model, change, is_unreadable ? 0 : record.kind);
        item_add(model, added);
    }
    // Replaces a policy in one step. Between a separate removal and addition, another policy could
    // apply to a queue.
    if (as_policy(former) || as_policy(added))
        amqp_policies_replace(model, as_policy(former), as_policy(added));
    rt_free(former);
    if (model->budget) rt_charge_set(&model->charge, model->budget, model->resident_size);
    return is_unreadable ? RT_ECORRUPT : RT_OK;
}

// THE MODEL

void amqp_model_init(struct amqp_model *model, struct rt_bytes space, const char *name,
                     uint64_t secret) {
    *model = (struct amqp_model){.space = space, .name = name, .secret = secret};
    rt_list_init(&model->policies);
    rt_list_init(&model->orphans);
    rt_list_init(&model->tombstones);
    rt_list_init(&model->unreadable);
    rt_list_init(&model->fed);
    rt_list_init(&model->unused);
    rt_list_init(&model->discarded);
    for (size_t i = 0; i < sizeof(built_in) / sizeof(built_in[0]); i++) {
        struct amqp_exchange_item *exchange = RT_NEW(struct amqp_exchange_item);
        const struct amqp_record record = {.flags = AMQP_RECORD_DURABLE | built_in[i].flags,
                                           .name = rt_bytes_of(built_in[i].name),
                                           .id = built_in[i].id,
                                           .type = rt_bytes_of(built_in[i].type)};
        exchange->item.kind = AMQP_RECORD_EXCHANGE;
        rt_list_init(&exchange->item.link);
        exchange_add(model, exchange, &record);
    }
}

// Returns the next item to remove. Queues go first, since they borrow from policies, and their
// watches may still route.
static struct amqp_item *item_to_clear(const struct amqp_model *model) {
    if (model->queues) return &model->queues->item;
    return model->exchanges ? &model->exchanges->item : model->items;
}

void amqp_model_clear(struct amqp_model *model) {
    for (struct amqp_item *item; (item = item_to_clear(model)) != NULL; rt_free(item))
        item_remove(model, item, AMQP_NEWS_VHOST_GONE);
    assert(!model->ends && !model->resident_size);
    rt_charge_end(&model->charge);
}

void amqp_model_fini(struct amqp_model *model) {
    for (struct amqp_queue_item *queue = model->queues; queue; queue = queue->by_name.next) {
        while (!rt_list_is_empty(&queue->watches)) rt_list_pop_front(&queue->watches);
    }
    amqp_model_clear(model);
    amqp_matches_fini(&model->matches);
    rt_buf_fini(&model->hops);
    rt_buf_fini(&model->targets);
    rt_buf_fini(&model->broker);
}
