// Whether a reader can read a writer's messages, by the rules of Confluent's registry. Messages are
// matched by their full names, and fields by their numbers.
#include "broker/listeners/registry/formats/protobuf.h"

struct comparison {
    const json_t *written, *read;  // the types of both schemas
    json_t *names, *listed;        // of the messages to compare, as a list and as a set
    const char *message;           // the one that is being compared
    struct rt_why *why;
};

static rt_err mismatch_fail(struct comparison *self, const char *how, const json_t *field) {
    return rt_why_set(self->why, RT_EUNSUPPORTED, "%s: field %" JSON_INTEGER_FORMAT " (%s) of %s",
                      how, pb_int(field, "number"), rt_json_text_of(field, "name"),
                      self->message + 1);
}

static void message_enqueue(struct comparison *self, const char *name) {
    if (json_object_get(self->listed, name)) return;
    json_object_set_new(self->listed, name, json_true());
    json_array_append_new(self->names, json_string(name));
}

static void declared_messages_enqueue(struct comparison *self, const json_t *messages,
                                      const char *scope) {
    for (size_t i = 0; i < json_array_size(messages); i++) {
        const json_t *message = json_array_get(messages, i);
        json_t *name = json_sprintf("%s.%s", scope, rt_json_text_of(message, "name"));
        if (!pb_is_map_entry(message)) message_enqueue(self, json_string_value(name));
        declared_messages_enqueue(self, json_object_get(message, "nested_type"),
                                  json_string_value(name));
        json_decref(name);
    }
}

// FIELDS

// Types of one family have the same wire encoding.
static json_int_t type_family_of(const json_t *field) {
    static const uint8_t families[PB_TYPES] = {
        [PB_INT64] = PB_INT32,      [PB_UINT64] = PB_INT32,     [PB_UINT32] = PB_INT32,
        [PB_BOOL] = PB_INT32,       [PB_ENUM] = PB_INT32,       [PB_SINT64] = PB_SINT32,
        [PB_SFIXED32] = PB_FIXED32, [PB_SFIXED64] = PB_FIXED64, [PB_BYTES] = PB_STRING};
    const json_int_t type = pb_int(field, "type");
    return families[type] ? families[type] : type;
}

static rt_err types_compare(struct comparison *self, const json_t *w, const json_t *r,
                            bool is_in_map) {
    const json_int_t family = type_family_of(w);
    const char *written = rt_json_text_of(w, "type_name");
    const char *read = rt_json_text_of(r, "type_name");
    if (family != type_family_of(r)) {
        const bool has_message = family == PB_MESSAGE || type_family_of(r) == PB_MESSAGE;
        return mismatch_fail(self, has_message ? "FIELD_KIND_CHANGED" : "FIELD_SCALAR_KIND_CHANGED",
                             r);
    }
    if (family != PB_MESSAGE) {
        const bool keeps_label =
            (pb_int(w, "label") == PB_REPEATED) == (pb_int(r, "label") == PB_REPEATED);
        if (keeps_label || family == PB_STRING) return RT_OK;
        return mismatch_fail(self, "FIELD_NUMERIC_LABEL_CHANGED", r);
    }
    const json_t *from = json_object_get(self->written, written);
    const json_t *to = json_object_get(self->read, read);
    if (!is_in_map && pb_is_map_entry(from) && pb_is_map_entry(to)) {
        rt_err err = RT_OK;
        for (json_int_t part = 1; !err && part <= 2; part++)
            err = types_compare(self, registry_pb_find_by_number(from, part),
                                registry_pb_find_by_number(to, part), true);
        return err;
    }
    if (strcmp(written, read) != 0) return mismatch_fail(self, "FIELD_NAMED_TYPE_CHANGED", r);
    message_enqueue(self, written);
    return RT_OK;
}

// ONEOFS

// Returns the name of the field's declared oneof, or "" if it has none.
static const char *oneof_of(const json_t *message, const json_t *field) {
    if (!json_object_get(field, "oneof_index") || pb_is(field, "proto3_optional")) return "";
    return rt_json_text_of(json_array_get(json_object_get(message, "oneof_decl"),
                                          (size_t)pb_int(field, "oneof_index")),
                           "name");
}

// Checks that the writer cannot set two fields of one of the reader's oneofs at once.
static rt_err oneofs_compare(struct comparison *self, const json_t *w, const json_t *r) {
    json_t *origins = json_object(), *field;  // by the reader's oneofs: that of the writer
    rt_err err = RT_OK;
    size_t i;
    json_array_foreach(json_object_get(r, "field"), i, field) {
        const json_t *former = registry_pb_find_by_number(w, pb_int(field, "number"));
        const char *oneof = oneof_of(r, field), *origin = oneof_of(w, former);
        if (!*oneof) continue;
        const char *other = json_string_value(json_object_get(origins, oneof));
        if (former && other && (!*origin || strcmp(origin, other) != 0))
            err = mismatch_fail(self,
                                *origin || *other ? "FIELD_MOVED_TO_EXISTING_ONEOF"
                                                  : "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                                field);
        if (!other) json_object_set_new(origins, oneof, former ? json_string(origin) : json_null());
    }
    json_array_foreach(json_object_get(w, "field"), i, field) {
        const char *oneof = oneof_of(w, field);
        const json_t *kept = registry_pb_find_by_number(r, pb_int(field, "number"));
        if (json_object_get(origins, oneof) && strcmp(oneof, oneof_of(r, kept)) != 0)
            err = mismatch_fail(self, "ONEOF_FIELD_REMOVED", field);
    }
    json_decref(origins);
    return err;
}

// MESSAGES

static rt_err message_compare(struct comparison *self) {
    const json_t *w = json_object_get(self->written, self->message);
    const json_t *r = json_object_get(self->read, self->message);
    json_t *field;
    size_t i;
    if (!r || json_object_get(r, "value"))
        return rt_why_set(self->why, RT_EUNSUPPORTED, "MESSAGE_REMOVED: %s", self->message + 1);
    json_array_foreach(json_object_get(w, "field"), i, field) {
        const json_t *kept = registry_pb_find_by_number(r, pb_int(field, "number"));
        if (!kept && pb_int(field, "label") == PB_REQUIRED)
            return mismatch_fail(self, "REQUIRED_FIELD_REMOVED", field);
        const rt_err err = kept ? types_compare(self, field, kept, false) : RT_OK;
        if (err) return err;
    }
    json_array_foreach(json_object_get(r, "field"), i, field) {
        const json_t *former = registry_pb_find_by_number(w, pb_int(field, "number"));
        if (pb_int(field, "label") == PB_REQUIRED && pb_int(former, "label") != PB_REQUIRED)
            return mismatch_fail(self, "REQUIRED_FIELD_ADDED", field);
    }
    return oneofs_compare(self, w, r);
}

rt_err registry_pb_can_read(struct registry_schema *reader, struct registry_schema *writer,
                            struct rt_why *why) {
    const char *package = rt_json_text_of(writer->root, "package");
    if (strcmp(package, rt_json_text_of(reader->root, "package")) != 0)
        return rt_why_set(why, RT_EUNSUPPORTED, "PACKAGE_CHANGED: the writer has \"%s\"", package);
    struct comparison self = {writer->index, reader->index, json_array(), json_object(), "", why};
    json_t *scope = json_sprintf("%s%s", *package ? "." : "", package);
    rt_err err = RT_OK;
    declared_messages_enqueue(&self, json_object_get(writer->root, "message_type"),
                              json_string_value(scope));
    for (size_t i = 0; !err && i < json_array_size(self.names); i++) {
        self.message = json_string_value(json_array_get(self.names, i));
        err = message_compare(&self);
    }
    json_decref(scope);
    json_decref(self.names);
    json_decref(self.listed);
    return err;
}
