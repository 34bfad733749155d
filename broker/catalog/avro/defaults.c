// Whether a default value can be encoded as its type. This is stricter than the parser, which
// accepts any default until a reader needs it.
#include <string.h>

#include "broker/catalog/avro/avro.h"

struct fitting {
    unsigned *steps;
    unsigned depth;
};

static bool value_fits_type(struct fitting *self, const struct broker_avro_type *type,
                            const json_t *value);

// Fields that the value does not name have their own default.
static bool record_fits(struct fitting *self, const struct broker_avro_type *type,
                        const json_t *value) {
    for (size_t i = 0; i < type->count; i++) {
        const struct broker_avro_field *field = &type->fields[i];
        char name[BROKER_AVRO_NAME_MAX + 1];
        const json_t *part = NULL;
        if (field->name.size <= BROKER_AVRO_NAME_MAX) {
            *self->steps += (unsigned)(field->name.size / (BROKER_AVRO_STEP_BYTES / 2));
            memcpy(name, field->name.data, field->name.size);
            name[field->name.size] = '\0';
            part = json_object_get(value, name);
        }
        if (!part) part = field->default_value;
        if (!part || !value_fits_type(self, field->type, part)) return false;
    }
    return true;
}

// A value that is neither a list nor an object is encoded as an empty one.
static bool items_fit(struct fitting *self, const struct broker_avro_type *type,
                      const json_t *value) {
    const char *name;
    json_t *item;
    size_t i;
    json_array_foreach(value, i, item) {
        if (type->kind == BROKER_AVRO_MAP || !value_fits_type(self, type->types[0], item))
            return false;
    }
    json_object_foreach((json_t *)value, name, item) {  // it is not changed
        if (!value_fits_type(self, type->types[0], item)) return false;
    }
    return true;
}

static bool is_symbol(const struct broker_avro_type *type, const json_t *value) {
    const json_t *symbol;
    size_t i;
    json_array_foreach(type->symbols, i, symbol) {
        if (json_equal(symbol, value)) return true;
    }
    return false;
}

static bool value_fits_type(struct fitting *self, const struct broker_avro_type *type,
                            const json_t *value) {
    bool is = false;
    if (++*self->steps > BROKER_AVRO_STEPS_MAX || ++self->depth > BROKER_AVRO_DEPTH_MAX)
        return false;
    switch (type->kind) {
    case BROKER_AVRO_NULL: is = json_is_null(value); break;
    case BROKER_AVRO_BOOLEAN: is = json_is_boolean(value); break;
    case BROKER_AVRO_INT:
    case BROKER_AVRO_LONG: is = json_is_number(value); break;
    case BROKER_AVRO_FLOAT:
    case BROKER_AVRO_DOUBLE:  // the default of a field may be a text such as NaN
        is = json_is_number(value) || (json_is_string(value) && self->depth == 1);
        break;
    case BROKER_AVRO_BYTES:
    case BROKER_AVRO_FIXED:
    case BROKER_AVRO_STRING: is = json_is_string(value); break;
    case BROKER_AVRO_ENUM:
        *self->steps += (unsigned)(type->symbols_size / BROKER_AVRO_STEP_BYTES);
        is = is_symbol(type, value);
        break;
    case BROKER_AVRO_ARRAY:
    case BROKER_AVRO_MAP: is = items_fit(self, type, value); break;
    case BROKER_AVRO_UNION: is = type->count && value_fits_type(self, type->types[0], value); break;
    case BROKER_AVRO_RECORD: is = record_fits(self, type, value); break;
    }
    self->depth--;
    return is;
}

bool broker_avro_default_is_valid(const struct broker_avro_type *type, const json_t *default_value,
                                  unsigned *steps) {  // NOLINT(readability-non-const-parameter)
    struct fitting self = {.steps = steps};
    return value_fits_type(&self, type, default_value);
}
