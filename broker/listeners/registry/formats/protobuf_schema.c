// Loads a Protobuf schema with its imports. A descriptor is printed and parsed as text, so both
// forms pass the same checks and have the same identity.
#include <stdio.h>

#include "broker/listeners/registry/formats/protobuf.h"
#include "runtime/text/base64.h"

// Clients import the files of these folders without a reference.
static const char *const built_in_folders[] = {"google/protobuf/", "google/type/", "confluent/"};

// The built-in files that Debian's packages lack. A packaged file of the same name is preferred.
static const struct registry_pb_file declared_files[] = {
    {"google/type/decimal.proto",
     "syntax='proto3'; package google.type; message Decimal{string value=1;}"},
    {"google/type/interval.proto",
     "syntax='proto3'; package google.type; import 'google/protobuf/timestamp.proto';"
     "message Interval{google.protobuf.Timestamp start_time=1;"
     "google.protobuf.Timestamp end_time=2;}"},
    {"google/type/localized_text.proto",
     "syntax='proto3'; package google.type;"
     "message LocalizedText{string text=1; string language_code=2;}"},
    {"google/type/phone_number.proto",
     "syntax='proto3'; package google.type;"
     "message PhoneNumber{message ShortCode{string region_code=1; string number=2;}"
     "oneof kind{string e164_number=1; ShortCode short_code=2;} string extension=3;}"},
    {"confluent/meta.proto",
     "syntax='proto3'; package confluent; import 'google/protobuf/descriptor.proto';"
     "message Meta{string doc=1; map<string,string> params=2; repeated string tags=3;"
     "repeated Rule rules=4;}"
     "message Rule{string name=1; string doc=2; string expr=3; string sql=4;}"
     "extend google.protobuf.FileOptions{Meta file_meta=1088;}"
     "extend google.protobuf.MessageOptions{Meta message_meta=1088;}"
     "extend google.protobuf.FieldOptions{Meta field_meta=1088;}"
     "extend google.protobuf.EnumOptions{Meta enum_meta=1088;}"
     "extend google.protobuf.EnumValueOptions{Meta enum_value_meta=1088;}"},
    {"confluent/type/decimal.proto",
     "syntax='proto3'; package confluent.type;"
     "message Decimal{bytes value=1; uint32 precision=2; int32 scale=3;}"},
    {"confluent/type/variant.proto",
     "syntax='proto3'; package confluent.type; message Variant{bytes metadata=1; bytes value=2;}"},
    {0}};

// The options that Protobuf has added to descriptor.proto since the release that Debian packages.
#define LATER_PACKAGE "geminga.later_options"
static const struct registry_pb_file later_options = {
    LATER_PACKAGE,
    "package " LATER_PACKAGE
    ";"
    "message FieldOptions{optional Retention retention=17; repeated Target targets=19;}"
    "message MessageOptions{optional bool deprecated_legacy_json_field_conflicts=11;}"
    "message EnumOptions{optional bool deprecated_legacy_json_field_conflicts=6;}"
    "message EnumValueOptions{optional bool debug_redact=3;}"
    "enum Retention{RETENTION_UNKNOWN=0; RETENTION_RUNTIME=1; RETENTION_SOURCE=2;}"
    "enum Target{TARGET_TYPE_UNKNOWN=0; TARGET_TYPE_FILE=1; TARGET_TYPE_EXTENSION_RANGE=2;"
    "TARGET_TYPE_MESSAGE=3; TARGET_TYPE_FIELD=4; TARGET_TYPE_ONEOF=5; TARGET_TYPE_ENUM=6;"
    "TARGET_TYPE_ENUM_ENTRY=7; TARGET_TYPE_SERVICE=8; TARGET_TYPE_METHOD=9;}"};

struct loader {
    struct registry_schema *schema;
    json_t *loaded;  // by the name of a file: whether it is built in
    struct rt_buf custom;
    struct rt_why *why;
    bool loads_folders;  // an import of a built-in file stands for all files of its folder
    bool has_built_in;
};

bool registry_protobuf_is_serialized(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        const bool is_letter = (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
        if (!is_letter && (c < '/' || c > '9') && c != '+' && c != '=') return false;
    }
    return true;
}

static rt_err descriptor_print(struct loader *self, struct rt_bytes text, struct rt_buf *out) {
    struct rt_buf bytes = {0};
    json_t *file = NULL;
    rt_err err = rt_base64_decode(text, &bytes);
    if (err) rt_why_write(self->why, "The schema is neither a .proto file nor Base64");
    if (!err)
        err = registry_pb_descriptor_read(rt_buf_bytes(&bytes), &file, &self->custom, self->why);
    if (!err) err = registry_pb_print(file, out, self->why);
    json_decref(file);
    rt_buf_fini(&bytes);
    return err;
}

// BUILT-IN FILES

static rt_err built_in_load(struct loader *self, const char *name, bool is_folder);

static rt_err built_in_file_load(struct loader *self, const struct registry_pb_file *built_in) {
    struct rt_buf custom = {0};
    json_t *file = NULL;
    if (json_object_get(self->loaded, built_in->name)) return RT_OK;
    json_object_set_new(self->loaded, built_in->name, json_true());
    rt_err err = registry_pb_parse(rt_bytes_of(built_in->text), false, &file, &custom, self->why);
    const json_t *imports = json_object_get(file, "dependency");
    for (size_t i = 0; !err && i < json_array_size(imports); i++)
        err = built_in_load(self, json_string_value(json_array_get(imports, i)), false);
    if (!err) err = registry_pb_link(file, self->schema->index, PB_BUILT_IN, self->why);
    json_decref(file);
    rt_buf_fini(&custom);
    return err;
}

static rt_err built_in_load(struct loader *self, const char *name, bool is_folder) {
    const struct registry_pb_file *const lists[] = {registry_pb_packaged_files, declared_files};
    const size_t compared = strlen(name) + !is_folder;
    rt_err err = RT_OK;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        for (const struct registry_pb_file *file = lists[i]; !err && file->name; file++) {
            if (strncmp(file->name, name, compared) == 0) err = built_in_file_load(self, file);
        }
    }
    return err;
}

// A file needs no import for the options of descriptor.proto.
static rt_err standard_options_load(struct loader *self) {
    static const char *const owners[] = {"Field", "Message", "Enum", "EnumValue"};
    rt_err err = built_in_load(self, "google/protobuf/descriptor.proto", false);
    if (!err) err = built_in_file_load(self, &later_options);
    for (size_t i = 0; !err && i < sizeof(owners) / sizeof(owners[0]); i++) {
        char name[64];
        snprintf(name, sizeof(name), "." LATER_PACKAGE ".%sOptions", owners[i]);
        const json_t *later = json_object_get(self->schema->index, name);
        snprintf(name, sizeof(name), ".google.protobuf.%sOptions", owners[i]);
        registry_pb_fields_add(json_object_get(self->schema->index, name), later);
    }
    return err;
}

static rt_err import_load(struct loader *self, const char *name) {
    if (json_is_false(json_object_get(self->loaded, name))) return RT_OK;
    for (size_t i = 0; i < sizeof(built_in_folders) / sizeof(built_in_folders[0]); i++) {
        const char *folder = built_in_folders[i];
        if (!rt_bytes_starts_with(rt_bytes_of(name), rt_bytes_of(folder))) continue;
        self->has_built_in = true;
        return built_in_load(self, self->loads_folders ? folder : name, self->loads_folders);
    }
    return rt_why_set(self->why, RT_EINVAL, "The import \"%.200s\" is not among the references",
                      name);
}

// THE SCHEMA

static rt_err file_load(struct loader *self, const struct registry_source *source, bool is_last) {
    const bool is_serialized = registry_protobuf_is_serialized(source->text);
    struct rt_buf printed = {0};
    json_t *file = NULL;
    rt_buf_clear(&self->custom);
    rt_err err = is_serialized ? descriptor_print(self, source->text, &printed) : RT_OK;
    if (!err)
        err = registry_pb_parse(is_serialized ? rt_buf_bytes(&printed) : source->text,
                                is_serialized, &file, &self->custom, self->why);
    const json_t *imports = json_object_get(file, "dependency");
    for (size_t i = 0; !err && i < json_array_size(imports); i++)
        err = import_load(self, json_string_value(json_array_get(imports, i)));
    // Duplicate names are an error only in the schema's own file: a reference may be a built-in
    // file, or another version of an earlier reference.
    if (!err)
        err = registry_pb_link(file, self->schema->index, is_last ? PB_OWN : PB_REFERENCED,
                               self->why);
    json_object_set_new(self->loaded, source->name, json_false());
    json_decref(self->schema->root);
    self->schema->root = file;
    rt_buf_fini(&printed);
    return err;
}

static rt_err files_load(struct loader *self, const struct registry_source *sources, size_t count) {
    rt_err err = RT_OK;
    json_object_clear(self->loaded);
    json_object_clear(self->schema->index);
    for (size_t i = 0; !err && i < count; i++) err = file_load(self, &sources[i], i + 1 == count);
    return err;
}

// If loading fails, tries again with whole folders of built-in files, which costs more. That is
// needed because Confluent's clients have several names for some built-in files, and stored schemas
// may use a type without importing its file.
static rt_err protobuf_load(struct registry_schema *schema, const struct registry_source *sources,
                            size_t count, struct rt_why *why) {
    struct loader self = {.schema = schema, .loaded = json_object(), .why = why};
    schema->index = json_object();
    rt_err err = files_load(&self, sources, count);
    self.loads_folders = err && self.has_built_in;
    if (self.loads_folders) err = files_load(&self, sources, count);
    if (!err) err = registry_pb_print(schema->root, &schema->identity, why);
    rt_buf_append(&schema->identity, rt_buf_bytes(&self.custom));
    if (!err && self.custom.size) err = standard_options_load(&self);
    if (!err) registry_pb_options_link(schema->root, schema->index);
    if (!err) json_object_set_new(schema->root, "name", json_string("default"));
    rt_buf_fini(&self.custom);
    json_decref(self.loaded);
    return err;
}

void registry_protobuf_render(const struct registry_schema *schema, bool is_serialized,
                              struct rt_buf *out) {
    struct rt_buf bytes = {0};
    if (!is_serialized) {
        RT_IGNORE(registry_pb_print(schema->root, out, NULL));  // it was printed when it was loaded
        return;
    }
    registry_pb_descriptor_write(schema->root, &bytes);
    rt_base64_encode(rt_buf_bytes(&bytes), false, out);
    rt_buf_fini(&bytes);
}

const struct registry_format registry_protobuf = {"PROTOBUF", protobuf_load, registry_pb_can_read,
                                                  registry_pb_decode, registry_pb_describe};
