#include "broker/listeners/amqp/topology/definitions.h"

#include <inttypes.h>

#include "broker/names/topic.h"
#include "proto/amqp/tables.h"
#include "runtime/text/base64.h"

#define ID_FORMAT "%016" PRIx64
#define TWIN_PREFIX "twin/"
#define BINDING_PREFIX "binding/"

// A binding's arguments that exceed this size are replaced by a digest in its key.
enum { KEY_ARGUMENTS_MAX = 768, ID_FIELD_SIZE = AMQP_ID_DIGITS + 1, DIGEST_SIGN = '#' };

// KEYS

static const char *key_to_c_string(struct rt_buf *key) {
    rt_buf_append(key, RT_BYTES("", 1));
    return (const char *)key->data;
}

static void binding_key_write(const struct amqp_record *record, struct rt_buf *key) {
    struct rt_buf arguments = {0};
    rt_buf_print(key, BINDING_PREFIX ID_FORMAT "/" ID_FORMAT "/", record->source_id,
                 record->destination_id);
    broker_name_encode(record->name, key);
    rt_buf_print(key, "/");
    proto_amqp_table_canonicalize(&arguments, record->arguments);
    if (arguments.size <= KEY_ARGUMENTS_MAX)
        rt_base64_encode_url(rt_buf_bytes(&arguments), key);
    else
        rt_buf_print(key, "%c%s", DIGEST_SIGN, amqp_record_key(record).text);
    rt_buf_fini(&arguments);
}

const char *amqp_definition_key(const struct amqp_record *record, struct rt_buf *key) {
    rt_buf_clear(key);
    switch (record->kind) {
    case AMQP_RECORD_BINDING: binding_key_write(record, key); return key_to_c_string(key);
    case AMQP_RECORD_EXCHANGE: rt_buf_print(key, "exchange/" ID_FORMAT "/", record->id); break;
    case AMQP_RECORD_QUEUE: rt_buf_print(key, "queue/" ID_FORMAT "/", record->id); break;
    case AMQP_RECORD_POLICY:
        rt_buf_print(key, record->flags & AMQP_RECORD_OF_OPERATOR ? "operator-policy/" : "policy/");
        break;
    case AMQP_RECORD_DEFAULTS: rt_buf_print(key, "vhost/"); break;
    case AMQP_RECORD_TOMBSTONE: return key_to_c_string(key);
    }
    broker_name_encode(record->name, key);
    return key_to_c_string(key);
}

const char *amqp_twin_key(uint64_t own, uint64_t other, struct rt_buf *key) {
    rt_buf_clear(key);
    rt_buf_print(key, TWIN_PREFIX ID_FORMAT "/" ID_FORMAT, own, other);
    return key_to_c_string(key);
}

// Reads the id after the key's first slash or, if `index` is 1, the next id. Returns 0 for none.
static uint64_t id_in_key(const char *key, size_t index) {
    const char *slash = strchr(key, '/');
    const struct rt_bytes rest = rt_bytes_of(slash ? slash + 1 : "");
    const size_t at = index * ID_FIELD_SIZE;
    return at < rest.size ? amqp_id_parse(rt_bytes_skip(rest, at)) : 0;
}

bool amqp_twin_key_parse(const char *key, uint64_t *own, uint64_t *other) {
    *own = id_in_key(key, 0);
    *other = id_in_key(key, 1);
    return strncmp(key, TWIN_PREFIX, strlen(TWIN_PREFIX)) == 0 && *own >= AMQP_BUILT_IN_IDS &&
           *other >= AMQP_BUILT_IN_IDS;
}

// THE KEYS OF A RECORD

static bool end_is_replicated(const struct amqp_end *end) {
    return end && (end->exchange || (end->queue && end->queue->topic.size));
}

const struct amqp_end *amqp_definition_end(const struct amqp_model *model, uint64_t id) {
    const struct amqp_end *end = amqp_model_end(model, id);
    return end_is_replicated(end) ? end : NULL;
}

static const struct amqp_item *item_of(const struct amqp_end *end) {
    return end->exchange ? &end->exchange->item : &end->queue->item;
}

// Prefers an alias for an auto-delete exchange: another cluster may have deleted the original id
// while the exchange is still used locally.
static uint64_t preferred_id(const struct amqp_end *end) {
    const uint64_t alias = amqp_end_next_id(end, end->id);
    return alias && end->exchange && end->exchange->exchange.is_auto_delete ? alias : end->id;
}

struct visit {
    amqp_definition_key_fn *visit;
    void *context;
    bool visits_all;
    struct rt_buf key;
};

static void binding_visit(struct visit *self, const struct amqp_binding_item *binding) {
    const struct amqp_end *source = binding->source, *destination = binding->destination;
    struct amqp_record record;
    if (binding->alias || !end_is_replicated(source) || !end_is_replicated(destination) ||
        amqp_record_decode(binding->item.data, &record))
        return;
    for (uint64_t from = 0; (from = amqp_end_next_id(source, from)) != 0;) {
        for (uint64_t to = 0; (to = amqp_end_next_id(destination, to)) != 0;) {
            record.source_id = from;
            record.destination_id = to;
            if (self->visits_all ||
                (from == preferred_id(source) && to == preferred_id(destination)))
                self->visit(self->context, amqp_definition_key(&record, &self->key));
        }
    }
}

// Visits the keys of an exchange or queue. A binding counts only while both its ends exist, so its
// keys change with theirs.
static void exchange_or_queue_keys_visit(struct visit *self, const struct amqp_end *end) {
    struct amqp_record record;
    if (!end_is_replicated(end) || amqp_record_decode(item_of(end)->data, &record)) return;
    for (record.id = 0; (record.id = amqp_end_next_id(end, record.id)) != 0;) {
        self->visit(self->context, amqp_definition_key(&record, &self->key));
        for (uint64_t other = 0; (other = amqp_end_next_id(end, other)) != 0;) {
            if (other != record.id)
                self->visit(self->context, amqp_twin_key(record.id, other, &self->key));
        }
    }
    rt_list_each (node, &end->incoming)
        binding_visit(self, rt_container_of(node, struct amqp_binding_item, incoming));
    rt_list_each (node, &end->outgoing)
        binding_visit(self, rt_container_of(node, struct amqp_binding_item, outgoing));
}

void amqp_definition_keys_visit(const struct amqp_item *item, bool visits_all,
                                amqp_definition_key_fn *visit, void *context) {
    struct visit self = {visit, context, visits_all, {0}};
    const struct amqp_binding_item *binding = (const void *)item;
    struct amqp_record record;
    if (item->kind == AMQP_RECORD_EXCHANGE)
        exchange_or_queue_keys_visit(&self,
                                     rt_container_of(item, struct amqp_exchange_item, item)->end);
    else if (item->kind == AMQP_RECORD_QUEUE)
        exchange_or_queue_keys_visit(&self,
                                     rt_container_of(item, struct amqp_queue_item, item)->end);
    else if (item->kind == AMQP_RECORD_BINDING && binding->alias)
        exchange_or_queue_keys_visit(&self, binding->destination);
    else if (item->kind == AMQP_RECORD_BINDING)
        binding_visit(&self, binding);
    else if (item->kind != AMQP_RECORD_TOMBSTONE && item->kind &&
             !amqp_record_decode(item->data, &record))
        visit(context, amqp_definition_key(&record, &self.key));
    rt_buf_fini(&self.key);
}

// FROM A KEY TO ITS RECORD

static bool has_key(const struct amqp_record *record, const char *key) {
    struct rt_buf own = {0};
    const bool is_equal = strcmp(amqp_definition_key(record, &own), key) == 0;
    rt_buf_fini(&own);
    return is_equal;
}

// Returns the item's definition if it matches `key` once its ids are replaced by those in `key`.
// Otherwise returns an empty one.
static struct amqp_definition item_definition_if_key_matches(const struct amqp_item *item,
                                                             const char *key) {
    struct amqp_definition found = {item, {.flags = 0}};
    struct amqp_record *record = &found.record;
    if (!item || amqp_record_decode(item->data, record)) return (struct amqp_definition){0};
    if (record->id) record->id = id_in_key(key, 0);
    if (record->kind == AMQP_RECORD_BINDING) {
        record->source_id = id_in_key(key, 0);
        record->destination_id = id_in_key(key, 1);
    }
    const bool is_empty = record->kind == AMQP_RECORD_DEFAULTS && !record->arguments.size;
    return !is_empty && has_key(record, key) ? found : (struct amqp_definition){0};
}

static struct amqp_definition record_find(const struct amqp_model *model,
                                          const struct amqp_record *record, const char *key) {
    const struct amqp_key stored = amqp_record_key(record);
    return item_definition_if_key_matches(amqp_model_item(model, rt_bytes_of(stored.text)), key);
}

static struct amqp_definition binding_find(const struct amqp_model *model, const char *key) {
    const struct amqp_end *source = amqp_definition_end(model, id_in_key(key, 0));
    const struct amqp_end *destination = amqp_definition_end(model, id_in_key(key, 1));
    const size_t start = strlen(BINDING_PREFIX) + 2 * (size_t)ID_FIELD_SIZE;
    const char *last = strrchr(key, '/');
    struct amqp_definition found = {0};
    struct rt_buf name = {0}, arguments = {0};
    if (!source || !destination || source->id == AMQP_DEFAULT_EXCHANGE_ID || last < key + start)
        return found;
    if (last[1] == DIGEST_SIGN) {
        rt_list_each (node, &destination->incoming) {
            const struct amqp_binding_item *binding =
                rt_container_of(node, struct amqp_binding_item, incoming);
            if (!found.item && binding->source == source && binding->binding.arguments.size)
                found = item_definition_if_key_matches(&binding->item, key);
        }
    } else if (!broker_name_decode(RT_BYTES(key + start, (size_t)(last - key) - start), &name) &&
               name.size <= UINT8_MAX && !rt_base64_decode(rt_bytes_of(last + 1), &arguments) &&
               proto_amqp_table_is_valid(rt_buf_bytes(&arguments))) {
        const struct amqp_record wanted = {.kind = AMQP_RECORD_BINDING,
                                           .name = rt_buf_bytes(&name),
                                           .arguments = rt_buf_bytes(&arguments),
                                           .source_id = source->id,
                                           .destination_id = destination->id};
        found = record_find(model, &wanted, key);
    }
    rt_buf_fini(&name);
    rt_buf_fini(&arguments);
    return found;
}

static struct amqp_definition policy_or_defaults_find(const struct amqp_model *model,
                                                      const char *key) {
    const char *slash = strchr(key, '/');
    struct amqp_definition found = {0};
    struct rt_buf name = {0};
    if (slash && !broker_name_decode(rt_bytes_of(slash + 1), &name) && name.size <= UINT8_MAX) {
        const struct amqp_record wanted = {.kind = key[0] == 'v' ? AMQP_RECORD_DEFAULTS
                                                                 : AMQP_RECORD_POLICY,
                                           .flags = key[0] == 'o' ? AMQP_RECORD_OF_OPERATOR : 0,
                                           .name = rt_buf_bytes(&name)};
        found = record_find(model, &wanted, key);
    }
    rt_buf_fini(&name);
    return found;
}

struct amqp_definition amqp_definition_find(const struct amqp_model *model, const char *key) {
    if (strncmp(key, BINDING_PREFIX, strlen(BINDING_PREFIX)) == 0) return binding_find(model, key);
    if (key[0] != 'e' && key[0] != 'q') return policy_or_defaults_find(model, key);
    const struct amqp_end *end = amqp_definition_end(model, id_in_key(key, 0));
    return item_definition_if_key_matches(end ? item_of(end) : NULL, key);
}

// VALUES

json_t *amqp_definition_value(const struct amqp_record *record) {
    struct amqp_record canonical = *record;
    struct rt_buf arguments = {0}, bytes = {0}, text = {0};
    proto_amqp_table_canonicalize(&arguments, record->arguments);
    canonical.arguments = rt_buf_bytes(&arguments);
    amqp_record_encode(&canonical, &bytes);
    rt_base64_encode(rt_buf_bytes(&bytes), false, &text);
    json_t *value = json_pack("{s:o}", "record", rt_json_text(rt_buf_bytes(&text)));
    rt_buf_fini(&arguments);
    rt_buf_fini(&bytes);
    rt_buf_fini(&text);
    return value;
}

rt_err amqp_definition_decode(const char *key, const json_t *value, struct rt_buf *memory,
                              struct amqp_record *record) {
    const char *text = json_string_value(json_object_get(value, "record"));
    if (!text || rt_base64_decode(rt_bytes_of(text), memory) ||
        amqp_record_decode(rt_buf_bytes(memory), record))
        return RT_ECORRUPT;
    const bool is_local = record->broker.size || record->flags & AMQP_RECORD_EXCLUSIVE ||
                          record->kind == AMQP_RECORD_TOMBSTONE ||
                          record->source_id == AMQP_DEFAULT_EXCHANGE_ID;
    const bool has_name = record->name.size || record->kind == AMQP_RECORD_BINDING;
    return !is_local && has_name && record->id <= INT64_MAX && has_key(record, key) ? RT_OK
                                                                                    : RT_ECORRUPT;
}
