#include "broker/features/queues/filters/names.h"

#include <float.h>
#include <math.h>

#include "broker/features/queues/shared/sent_back_name.h"
#include "broker/topic/property_inline.h"
#include "runtime/hash.h"
#include "runtime/text/base64.h"

// Up to this many names, comparing a key with each is faster than hashing it.
enum { FEW_NAMES = 8 };

struct filter_property {
    UT_hash_handle hh;
    struct rt_bytes value;
    uint64_t round;  // the bound message has the property if this is the current round
};

struct filter_field {
    const char *name;
    struct filter_value (*value)(struct filter_names *names, const struct filter_name *name);
    const char *property;  // that the value is taken from; NULL: none
    struct filter_value absent;
};

// PROPERTIES

static const struct filter_property *property_add(struct filter_names *self, struct rt_bytes text,
                                                  struct rt_arena *arena) {
    struct filter_property *property = NULL;
    HASH_FIND(hh, self->properties, text.data, text.size, property);
    if (property) return property;
    const char *key = rt_arena_text(arena, text);
    property = rt_arena_zero(arena, 1, sizeof(*property));
    HASH_ADD_KEYPTR(hh, self->properties, key, text.size, property);
    self->sizes |= UINT64_C(1) << text.size % 64;
    return property;
}

void filter_names_fini(struct filter_names *self) {
    HASH_CLEAR(hh, self->properties);
    rt_buf_fini(&self->decoded);
}

static struct filter_property *property_find(const struct filter_names *self, struct rt_bytes key) {
    struct filter_property *property = self->properties;
    if (!key.size || !(self->sizes >> key.size % 64 & 1)) return NULL;
    if (HASH_COUNT(property) > FEW_NAMES) {
        HASH_FIND(hh, self->properties, key.data, key.size, property);
        return property;
    }
    while (property && (property->hh.keylen != key.size ||
                        filter_bytes_compare(property->hh.key, key.data, key.size) != 0))
        property = property->hh.next;
    return property;
}

size_t filter_names_bind(struct filter_names *self, const struct broker_entry_message *message,
                         struct rt_bytes producer) {
    struct rt_reader r = rt_reader_over(message->properties.metadata);
    uint32_t field = message->properties.field;
    struct proto_pulsar_property pair;
    size_t count = 0;
    self->round++;
    self->message = message;
    self->producer = producer;
    if (!self->properties) return 0;
    for (; broker_property_next_inline(&r, field, &pair); count++) {
        struct filter_property *property = property_find(self, pair.key);
        if (!property) continue;
        property->value = pair.value;
        property->round = self->round;
    }
    return count;
}

static bool has_property(const struct filter_names *self, const struct filter_property *property) {
    return property && property->round == self->round;
}

static struct filter_value text_value(struct filter_names *self, const struct filter_name *name) {
    return has_property(self, name->property) ? filter_text(name->property->value)
                                              : name->field->absent;
}

struct filter_name filter_name_of_property(struct filter_names *self, struct rt_bytes text,
                                           struct rt_arena *arena) {
    static const struct filter_field plain = {.value = text_value};
    return (struct filter_name){&plain, property_add(self, text, arena), NULL};
}

struct filter_value filter_name_value(struct filter_names *self, const struct filter_name *name) {
    return name->field->value(self, name);
}

// FIELDS OF A MESSAGE

static struct filter_value key_value(struct filter_names *self, const struct filter_name *name) {
    return self->message->has_key ? filter_text(self->message->key) : name->field->absent;
}

static struct filter_value time_value(struct filter_names *self, const struct filter_name *name) {
    uint64_t time_ms = self->message->event_time_ms;
    return time_ms ? filter_integer((int64_t)time_ms) : name->field->absent;
}

static struct filter_value producer_value(struct filter_names *self,
                                          const struct filter_name *name) {
    (void)name;
    return filter_text(queue_original_producer_name(self->producer));
}

static const struct filter_field *field_find(const struct filter_field *fields,
                                             struct rt_bytes text) {
    while (fields->name && !rt_bytes_equal(text, rt_bytes_of(fields->name))) fields++;
    return fields;
}

bool filter_name_of_field(struct rt_bytes text, struct filter_name *name) {
    static const struct filter_field fields[] = {{.name = "$key", .value = key_value},
                                                 {.name = "$eventTime", .value = time_value},
                                                 {.name = "$producer", .value = producer_value},
                                                 {0}};
    *name = (struct filter_name){.field = field_find(fields, text)};
    return name->field->name != NULL;
}

// JMS, as pulsar-jms encodes it

static bool text_equals(struct rt_bytes text, const char *word) {
    return rt_bytes_equal(text, rt_bytes_of(word));
}

// Reads what Java's Double.toString and Float.toString write.
static struct filter_value real_parse(struct rt_bytes text, bool is_float) {
    if (text_equals(text, "Infinity")) return filter_real(HUGE_VAL);
    if (text_equals(text, "-Infinity")) return filter_real(-HUGE_VAL);
    struct filter_value number = filter_number_parse(text);
    bool rounds = is_float && number.type == FILTER_REAL && fabs(number.real) <= (double)FLT_MAX;
    return rounds ? filter_real((double)(float)number.real) : number;
}

static struct filter_value integer_parse(struct rt_bytes text, struct filter_value otherwise) {
    struct filter_value number = filter_number_parse(text);
    return number.type == FILTER_INTEGER ? number : otherwise;
}

static struct filter_value typed_value(struct filter_names *self, const struct filter_name *name) {
    if (!has_property(self, name->property)) return FILTER_UNKNOWN;
    struct rt_bytes text = name->property->value, type = name->type->value;
    if (!has_property(self, name->type)) return filter_text(text);
    if (text_equals(type, "int") || text_equals(type, "long") || text_equals(type, "short") ||
        text_equals(type, "byte"))
        return integer_parse(text, FILTER_UNKNOWN);
    if (text_equals(type, "double") || text_equals(type, "float"))
        return real_parse(text, text_equals(type, "float"));
    return text_equals(type, "boolean") ? filter_boolean(filter_is_word(text, "TRUE"))
                                        : filter_text(text);
}

static struct filter_value integer_value(struct filter_names *self,
                                         const struct filter_name *name) {
    struct filter_value absent = name->field->absent;
    return has_property(self, name->property) ? integer_parse(name->property->value, absent)
                                              : absent;
}

// The message stores JMSDeliveryMode as a number, but selectors see a text.
static struct filter_value delivery_mode_value(struct filter_names *self,
                                               const struct filter_name *name) {
    bool is_persistent =
        !has_property(self, name->property) || !text_equals(name->property->value, "1");
    return filter_text(rt_bytes_of(is_persistent ? "PERSISTENT" : "NON_PERSISTENT"));
}

static struct filter_value decoded_value(struct filter_names *self,
                                         const struct filter_name *name) {
    if (!has_property(self, name->property)) return FILTER_UNKNOWN;
    if (self->decoded_round != self->round) {
        rt_buf_clear(&self->decoded);
        self->decoded_round = self->round;
        if (rt_base64_decode(name->property->value, &self->decoded))
            rt_buf_append(&self->decoded, name->property->value);
    }
    return filter_text(rt_buf_bytes(&self->decoded));
}

static struct filter_value sequence_value(struct filter_names *self,
                                          const struct filter_name *name) {
    struct filter_value own = filter_integer((int64_t)self->message->sequence);
    return has_property(self, name->property) ? integer_parse(name->property->value, own) : own;
}

#define INTEGER(number) \
    { .type = FILTER_INTEGER, .integer = (number) }
#define NOTHING \
    { .type = FILTER_NULL }

// The last row is for all other names.
static const struct filter_field jms_fields[] = {
    {"JMSPriority", integer_value, "JMSPriority", INTEGER(4)},
    {"JMSDeliveryMode", delivery_mode_value, "JMSDeliveryMode", NOTHING},
    {"JMSExpiration", integer_value, "JMSExpiration", INTEGER(0)},
    {"JMSDeliveryTime", integer_value, "JMSDeliveryTime", NOTHING},
    {"JMSTimestamp", time_value, NULL, INTEGER(0)},
    {"JMSType", text_value, "JMSType", NOTHING},
    {"JMSMessageID", text_value, "JMSMessageId", NOTHING},
    {"JMSCorrelationID", decoded_value, "JMSCorrelationID", NOTHING},
    {"JMSRedelivered", text_value, NULL, {.type = FILTER_BOOLEAN}},
    {"JMSXGroupID", key_value, NULL, {.type = FILTER_TEXT}},
    {"JMSXGroupSeq", sequence_value, "JMSXGroupSeq", NOTHING},
    {"JMSXDeliveryCount", integer_value, NULL, INTEGER(0)},
    {NULL, typed_value, NULL, NOTHING}};

struct filter_name filter_name_of_jms(struct filter_names *self, struct rt_bytes text,
                                      struct rt_arena *arena) {
    struct filter_name name = {.field = field_find(jms_fields, text)};
    struct rt_buf type = {0};
    if (name.field->property)
        name.property = property_add(self, rt_bytes_of(name.field->property), arena);
    if (name.field->name) return name;
    rt_buf_append(&type, text);
    rt_buf_append(&type, RT_BYTES_LITERAL("_jsmtype"));  // pulsar-jms spells it so
    name.property = property_add(self, text, arena);
    name.type = property_add(self, rt_buf_bytes(&type), arena);
    rt_buf_fini(&type);
    return name;
}
