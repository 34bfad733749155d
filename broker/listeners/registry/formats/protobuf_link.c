// Two passes over a parsed file: the first declares its types, the second checks what uses them.
//
// Beside the types, the table has each extension twice: as "(.FULL.NAME", and as ".MESSAGE#NUMBER".
#include "broker/listeners/registry/formats/protobuf.h"

enum { OWN_NUMBERS_FIRST = 19000, OWN_NUMBERS_LAST = 19999 };  // which Protobuf keeps for itself

struct linker {
    json_t *types;
    struct rt_buf scope, name;
    enum registry_pb_origin origin;
    bool is_proto3;
    struct rt_why *why;
};

typedef rt_err node_fn(struct linker *self, json_t *node);

static rt_err link_fail(struct linker *self, const char *name, const char *problem) {
    return rt_why_set(self->why, RT_EINVAL, "\"%.100s\"%s%.*s %s", name,
                      self->scope.size ? " in " : "", (int)self->scope.size,
                      self->scope.size ? (const char *)self->scope.data : "", problem);
}

// With `enters`, each child becomes the current scope while it is visited.
static rt_err children_visit(struct linker *self, const json_t *parent, const char *member,
                             bool enters, node_fn *visit) {
    const json_t *list = json_object_get(parent, member);
    const size_t size = self->scope.size;
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < json_array_size(list); i++) {
        json_t *node = json_array_get(list, i);
        if (enters) rt_buf_print(&self->scope, ".%s", rt_json_text_of(node, "name"));
        err = visit(self, node);
        self->scope.size = size;
    }
    return err;
}

// NUMBERS

const json_t *registry_pb_find_by_number(const json_t *node, json_int_t number) {
    return json_object_getn(json_object_get(node, "by_number"), (const char *)&number,
                            sizeof(number));
}

void registry_pb_fields_add(json_t *message, const json_t *other) {
    json_t *field;
    size_t i;
    json_array_foreach(json_object_get(other, "field"), i, field) {
        const json_int_t number = pb_int(field, "number");
        if (registry_pb_find_by_number(message, number)) continue;
        json_object_setn_nocheck(json_object_get(message, "by_number"), (const char *)&number,
                                 sizeof(number), field);
        json_object_set(json_object_get(message, "by_name"), rt_json_text_of(field, "name"), field);
    }
}

static bool is_reserved(const json_t *owner, json_int_t number, bool is_enum) {
    const json_t *ranges = json_object_get(owner, "reserved_range");
    for (size_t i = 0; i < json_array_size(ranges); i++) {
        const json_t *range = json_array_get(ranges, i);
        if (number >= pb_int(range, "start") && number < pb_int(range, "end") + is_enum)
            return true;
    }
    return !is_enum && number >= OWN_NUMBERS_FIRST && number <= OWN_NUMBERS_LAST;
}

// Checks the names and numbers of a message's fields or an enum's values, and indexes them.
static rt_err members_index(struct linker *self, json_t *owner, bool is_enum) {
    const bool has_aliases = pb_is(json_object_get(owner, "options"), "allow_alias");
    json_t *names = json_object(), *by_number = json_object(), *item;
    rt_err err = RT_OK;
    size_t i;
    json_object_set_new(owner, "by_number", by_number);
    json_array_foreach(json_object_get(owner, "reserved_name"), i, item)
        json_object_set(names, json_string_value(item), item);
    json_array_foreach(json_object_get(owner, "oneof_decl"), i, item) {
        const char *name = rt_json_text_of(item, "name");
        if (*name != '_' && json_object_get(names, name))
            err = link_fail(self, name, "is used twice");
        if (*name != '_') json_object_set(names, name, item);
    }
    json_array_foreach(json_object_get(owner, is_enum ? "value" : "field"), i, item) {
        const char *name = rt_json_text_of(item, "name");
        const json_int_t number = pb_int(item, "number");
        const bool is_taken = registry_pb_find_by_number(owner, number);
        if (json_object_get(names, name))
            err = link_fail(self, name, "is reserved, or is used twice");
        else if ((is_taken && !has_aliases) || is_reserved(owner, number, is_enum))
            err = link_fail(self, name, "has a number that is reserved, or is used twice");
        else if (is_enum && self->is_proto3 && !i && number)
            err = link_fail(self, name, "must be 0, as the first value of an enum of proto3");
        if (err) break;
        json_object_set(names, name, item);
        if (!is_taken)
            json_object_setn_nocheck(by_number, (const char *)&number, sizeof(number), item);
    }
    json_object_set_new(owner, "by_name", names);
    return err;
}

// DECLARING

static bool is_valid_map_entry(const json_t *message) {
    const json_t *fields = json_object_get(message, "field"), *key = json_array_get(fields, 0);
    const json_int_t type = pb_int(key, "type");
    return json_array_size(fields) == 2 && pb_int(key, "number") == 1 &&
           pb_int(json_array_get(fields, 1), "number") == 2 && type > PB_FLOAT &&
           type != PB_BYTES && !json_object_get(message, "nested_type") &&
           !json_object_get(message, "enum_type");
}

static rt_err type_declare(struct linker *self, json_t *node) {
    const char *name = rt_json_text_of(node, "name"), *full = (const char *)self->scope.data;
    if (self->scope.size > REGISTRY_PB_NAME_MAX)
        return rt_why_set(self->why, RT_EINVAL, "The full name of \"%.100s\" has over %d bytes",
                          name, REGISTRY_PB_NAME_MAX);
    if (pb_is_map_entry(node) && !is_valid_map_entry(node))
        return link_fail(self, name, "is a map without a valid key and value");
    const json_t *known = json_object_getn(self->types, full, self->scope.size);
    if (self->origin == PB_BUILT_IN) json_object_set_new(node, "is_built_in", json_true());
    if (!known || (pb_is(known, "is_built_in") && self->origin != PB_BUILT_IN))
        json_object_setn(self->types, full, self->scope.size, node);
    else if (self->origin == PB_OWN)
        return link_fail(self, name, "is defined twice");
    rt_err err = members_index(self, node, json_object_get(node, "value") != NULL);
    if (!err) err = children_visit(self, node, "nested_type", true, type_declare);
    return err ? err : children_visit(self, node, "enum_type", true, type_declare);
}

// RESOLVING

// Looks for the name from the innermost scope outwards. Sets `key` to the prefix and the full name.
static const json_t *name_find_in_scopes(const json_t *types, const char *prefix,
                                         struct rt_bytes scope, struct rt_bytes name,
                                         struct rt_buf *key) {
    if (rt_bytes_strip(&name, ".")) scope.size = 0;
    for (;;) {
        rt_buf_clear(key);
        rt_buf_append(key, rt_bytes_of(prefix));
        rt_buf_append(key, scope);
        rt_buf_append(key, RT_BYTES_LITERAL("."));
        rt_buf_append(key, name);
        const json_t *found = json_object_getn(types, (const char *)key->data, key->size);
        if (found || !scope.size) return found;
        while (scope.data[--scope.size] != '.') {
        }
    }
}

// Replaces the name with the full one.
static rt_err name_resolve(struct linker *self, json_t *node, const char *member,
                           const json_t **type) {
    const char *given = rt_json_text_of(node, member);
    *type = name_find_in_scopes(self->types, "", rt_buf_bytes(&self->scope), rt_bytes_of(given),
                                &self->name);
    if (!*type) return link_fail(self, given, "is not defined");
    json_object_set_new(node, member, rt_json_text(rt_buf_bytes(&self->name)));
    return RT_OK;
}

static rt_err field_resolve(struct linker *self, json_t *field) {
    const json_t *type = NULL;
    if (!json_object_get(field, "json_name")) {
        rt_buf_clear(&self->name);
        registry_pb_camel_case(rt_json_text_of(field, "name"), false, &self->name);
        json_object_set_new(field, "json_name", rt_json_text(rt_buf_bytes(&self->name)));
    }
    if (self->is_proto3 && !json_object_get(field, "oneof_index") &&
        !json_object_get(field, "extendee"))
        json_object_set_new(field, "omits_zero", json_true());
    rt_err err =
        json_object_get(field, "extendee") ? name_resolve(self, field, "extendee", &type) : RT_OK;
    if (err || !json_object_get(field, "type_name")) return err;
    err = name_resolve(self, field, "type_name", &type);
    json_object_set_new(field, "type",
                        json_integer(json_object_get(type, "value") ? PB_ENUM : PB_MESSAGE));
    return err;
}

static void extension_declare(struct linker *self, json_t *key, json_t *field) {
    if (self->origin != PB_BUILT_IN || !json_object_get(self->types, json_string_value(key)))
        json_object_set(self->types, json_string_value(key), field);
    json_decref(key);
}

static json_t *extension_key_by_number(const char *message, json_int_t number) {
    return json_sprintf("%s#%" JSON_INTEGER_FORMAT, message, number);
}

static rt_err extension_resolve(struct linker *self, json_t *field) {
    const rt_err err = field_resolve(self, field);
    if (err) return err;
    json_t *full = json_sprintf("%.*s.%s", (int)self->scope.size,
                                self->scope.size ? (const char *)self->scope.data : "",
                                rt_json_text_of(field, "name"));
    json_object_set_new(field, "full_name", full);
    extension_declare(self, json_sprintf("(%s", json_string_value(full)), field);
    extension_declare(
        self, extension_key_by_number(rt_json_text_of(field, "extendee"), pb_int(field, "number")),
        field);
    return RT_OK;
}

const json_t *registry_pb_extension_named(const json_t *types, struct rt_bytes scope,
                                          struct rt_bytes name) {
    struct rt_buf key = {0};
    const json_t *field = name_find_in_scopes(types, "(", scope, name, &key);
    rt_buf_fini(&key);
    return field;
}

const json_t *registry_pb_field_numbered(const json_t *types, const char *message,
                                         json_int_t number) {
    const json_t *field = registry_pb_find_by_number(json_object_get(types, message), number);
    if (field) return field;
    json_t *key = extension_key_by_number(message, number);
    field = json_object_get(types, json_string_value(key));
    json_decref(key);
    return field;
}

static rt_err message_resolve(struct linker *self, json_t *message) {
    rt_err err = children_visit(self, message, "field", false, field_resolve);
    if (!err) err = children_visit(self, message, "extension", false, extension_resolve);
    return err ? err : children_visit(self, message, "nested_type", true, message_resolve);
}

static rt_err method_resolve(struct linker *self, json_t *method) {
    const json_t *type = NULL;
    const rt_err err = name_resolve(self, method, "input_type", &type);
    return err ? err : name_resolve(self, method, "output_type", &type);
}

static rt_err service_resolve(struct linker *self, json_t *service) {
    return children_visit(self, service, "method", false, method_resolve);
}

rt_err registry_pb_link(json_t *file, json_t *types, enum registry_pb_origin origin,
                        struct rt_why *why) {
    struct linker self = {
        .types = types, .origin = origin, .is_proto3 = pb_is_proto3(file), .why = why};
    const char *package = rt_json_text_of(file, "package");
    rt_buf_print(&self.scope, "%s%s", *package ? "." : "", package);
    rt_err err = children_visit(&self, file, "message_type", true, type_declare);
    if (!err) err = children_visit(&self, file, "enum_type", true, type_declare);
    if (!err) err = children_visit(&self, file, "message_type", true, message_resolve);
    if (!err) err = children_visit(&self, file, "extension", false, extension_resolve);
    if (!err) err = children_visit(&self, file, "service", false, service_resolve);
    rt_buf_fini(&self.scope);
    rt_buf_fini(&self.name);
    return err;
}
