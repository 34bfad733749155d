// Checks a value against a JSON schema, as Pulsar's clients write it: a union is the plain value of
// one branch, a field may be missing if it has a default or may be null, and other members are
// ignored.
#include <stdint.h>
#include <string.h>

#include "broker/catalog/avro/avro.h"
#include "broker/http/topics/encoding.h"

// Nested unions can take exponential time, so the steps are limited by the size of the value.
enum { STEPS_PER_BYTE = 4 };

struct check {
    size_t steps_left;
    struct rt_bytes field;  // the first that did not fit; empty: the value itself
    bool is_missing;
};

static bool value_fits_type(struct check *self, const struct broker_avro_type *type,
                            const json_t *value);

static bool record_fits(struct check *self, const struct broker_avro_type *type,
                        const json_t *value) {
    if (!json_is_object(value)) return false;
    for (size_t i = 0; i < type->count; i++) {
        const struct broker_avro_field *field = &type->fields[i];
        const json_t *item =
            json_object_getn(value, (const char *)field->name.data, field->name.size);
        self->field = RT_BYTES(NULL, 0);
        if (value_fits_type(self, field->type, item ? item : json_null())) continue;
        if (!item && field->default_value && self->steps_left) continue;
        if (self->field.size) return false;
        self->field = field->name;
        self->is_missing = !item;
        return false;
    }
    return true;
}

static bool items_fit(struct check *self, const struct broker_avro_type *type,
                      const json_t *value) {
    const char *key;
    json_t *item;
    size_t i = 0;
    json_object_foreach((json_t *)(uintptr_t)value, key, item) {
        if (!value_fits_type(self, type->types[0], item)) return false;
    }
    json_array_foreach(value, i, item) {
        if (!value_fits_type(self, type->types[0], item)) return false;
    }
    return true;
}

static bool is_symbol(struct check *self, const struct broker_avro_type *type,
                      const json_t *value) {
    for (size_t i = 0; i < json_array_size(type->symbols); i++) {
        if (json_equal(json_array_get(type->symbols, i), value)) return true;
        if (self->steps_left && i % BROKER_AVRO_STEP_BYTES == 0) self->steps_left--;
    }
    return false;
}

// Returns whether the value is NaN or an infinity as a string, since JSON has no number for these.
static bool is_nan_or_infinity_text(const json_t *value) {
    const char *text = json_string_value(value);
    return text && (strcmp(text, "NaN") == 0 || strcmp(text + (*text == '-'), "Infinity") == 0);
}

// Returns whether any JSON is accepted for this type. Each client has its own JSON for dates,
// decimals and the like. Java describes Object, Date and JsonNode as records, and char[] and some
// maps as arrays, but writes other values for them.
static bool is_free_form(const struct broker_avro_type *type) {
    const char *java = json_string_value(json_object_get(type->json, "java-class"));
    if (type->kind == BROKER_AVRO_RECORD)
        return !type->count || rt_bytes_starts_with(type->name, RT_BYTES_LITERAL("java."));
    if (type->kind == BROKER_AVRO_ARRAY)
        return java && (strcmp(java, "[C") == 0 || strstr(java, "Map"));
    return java || json_object_get(type->json, "logicalType");
}

static bool value_fits_type(struct check *self, const struct broker_avro_type *type,
                            const json_t *value) {
    const json_int_t number = json_integer_value(value);
    if (!self->steps_left) return false;
    self->steps_left--;
    if (!json_is_null(value) && is_free_form(type)) return true;
    switch (type->kind) {
    case BROKER_AVRO_NULL: return json_is_null(value);
    case BROKER_AVRO_BOOLEAN: return json_is_boolean(value);
    case BROKER_AVRO_INT:
        return json_is_integer(value) && number >= INT32_MIN && number <= INT32_MAX;
    case BROKER_AVRO_LONG: return json_is_integer(value);
    case BROKER_AVRO_FLOAT:
    case BROKER_AVRO_DOUBLE: return json_is_number(value) || is_nan_or_infinity_text(value);
    case BROKER_AVRO_BYTES:
    case BROKER_AVRO_FIXED:
    case BROKER_AVRO_STRING: return json_is_string(value);
    case BROKER_AVRO_ARRAY: return json_is_array(value) && items_fit(self, type, value);
    case BROKER_AVRO_MAP: return json_is_object(value) && items_fit(self, type, value);
    case BROKER_AVRO_ENUM: return is_symbol(self, type, value);
    case BROKER_AVRO_RECORD: return record_fits(self, type, value);
    case BROKER_AVRO_UNION:
        for (size_t i = 0; i < type->count; i++) {
            if (value_fits_type(self, type->types[i], value)) return true;
        }
    }
    return false;
}

static rt_err refuse(const struct check *self, struct rt_why *why) {
    if (!self->steps_left) return rt_why_set(why, RT_EINVAL, "the value is too complex to check");
    if (!self->field.size) return rt_why_set(why, RT_EINVAL, "the value does not fit the schema");
    return rt_why_set(why, RT_EINVAL, "the field %.*s %s", (int)self->field.size,
                      (const char *)self->field.data,
                      self->is_missing ? "is missing" : "does not have the type of the schema");
}

rt_err admin_check_json(struct rt_bytes definition, const json_t *value, size_t size,
                        struct rt_why *why) {
    struct broker_avro_schema schema = {0};
    struct rt_why ignored = {{0}};
    struct check self = {.steps_left = BROKER_AVRO_STEPS_MAX / 10 + STEPS_PER_BYTE * size};
    const bool is_avro = !broker_avro_parse(definition, &schema, &ignored);
    const rt_err err =
        is_avro && !value_fits_type(&self, schema.root, value) ? refuse(&self, why) : RT_OK;
    broker_avro_fini(&schema);
    return err;
}
