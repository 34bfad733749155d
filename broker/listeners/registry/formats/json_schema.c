// Checks the keywords of a JSON Schema, and resolves its references. A $ref is looked for only
// among the sources; nothing is fetched.
//
// A document has a scope, and so has each schema in it with an $id of its own. A scope is an object
// with that schema as "root", its "uri", its "anchors" by name, and the "document" that it is in.
#include "broker/listeners/registry/formats/json_schema.h"

#include "broker/listeners/registry/formats/json_text.h"
#include "broker/listeners/registry/formats/uri.h"
#include "proto/decimal.h"
#include "runtime/json/sorted.h"
#include "runtime/text/comma_list.h"
#include "runtime/text/hex.h"

enum { DEPTH_MAX = 100, CHAIN_MAX = 32, URI_BYTES_MAX = 2048, IDS_BYTES_MAX = 4 << 20 };

enum shape { SCHEMA, SCHEMAS, SCHEMA_OR_SCHEMAS, NAMED_SCHEMAS, NUMBER, TEXT, LIST, TYPES };
static const struct keyword {
    const char *name;
    enum shape shape;
} keywords[] = {
    {"additionalProperties", SCHEMA},
    {"additionalItems", SCHEMA},
    {"unevaluatedProperties", SCHEMA},
    {"unevaluatedItems", SCHEMA},
    {"propertyNames", SCHEMA},
    {"contains", SCHEMA},
    {"not", SCHEMA},
    {"if", SCHEMA},
    {"then", SCHEMA},
    {"else", SCHEMA},
    {"allOf", SCHEMAS},
    {"anyOf", SCHEMAS},
    {"oneOf", SCHEMAS},
    {"prefixItems", SCHEMAS},
    {"items", SCHEMA_OR_SCHEMAS},
    {"properties", NAMED_SCHEMAS},
    {"patternProperties", NAMED_SCHEMAS},
    {"definitions", NAMED_SCHEMAS},
    {"$defs", NAMED_SCHEMAS},
    {"dependencies", NAMED_SCHEMAS},
    {"dependentSchemas", NAMED_SCHEMAS},
    {"maximum", NUMBER},
    {"minimum", NUMBER},
    {"multipleOf", NUMBER},
    {"maxLength", NUMBER},
    {"minLength", NUMBER},
    {"maxItems", NUMBER},
    {"minItems", NUMBER},
    {"maxProperties", NUMBER},
    {"minProperties", NUMBER},
    {"pattern", TEXT},
    {"$ref", TEXT},
    {"required", LIST},
    {"enum", LIST},
    {"type", TYPES},
};

struct loader {
    struct rt_why *why;
    json_t *seen;        // the scopes of the objects that were checked, by their address
    json_t *identified;  // schemas by their URI
    json_t *named;       // schemas by the name of their source, or by an id that gives no scope
    json_t *by_guid;     // the documents
    json_t *refs;        // objects with a $ref
    size_t id_bytes;     // of all URIs
    struct rt_buf text;
};

static void table_set_by_node_address(json_t *table, const json_t *node, json_t *value) {
    const uintptr_t address = (uintptr_t)node;
    json_object_setn_nocheck(table, (const char *)&address, sizeof(address), value);
}

// SCOPES

static json_t *scope_new(json_t *root, struct rt_bytes uri, json_t *document) {
    return json_pack("{s:O, s:o, s:{}, s:O}", "root", root, "uri", rt_json_text(uri), "anchors",
                     "document", document);
}

// Draft 4 has "id" in the place of "$id". Up to draft 7 neither counts beside a $ref.
static bool id_gives_scope(const json_t *node, const json_t *document) {
    const bool is_short = json_string_length(json_object_get(document, "$schema")) <= URI_BYTES_MAX;
    const char *draft = is_short ? rt_json_text_of(document, "$schema") : "";
    if (json_object_get(node, "$ref") && node != document && strstr(draft, "draft-0")) return false;
    return json_object_get(node, "$id") || strstr(draft, "draft-04");
}

// Registers the schema under its names. `scope` is the enclosing scope on entry, and is set to the
// schema's own.
static rt_err scope_enter(struct loader *self, json_t *node, json_t **scope) {
    json_t *document = json_object_get(*scope, "document");
    const char *base = rt_json_text_of(*scope, "uri");
    const char *anchor = rt_json_text_of(node, "$anchor");
    struct rt_bytes fragment =
        rt_bytes_of(rt_json_text_of(node, json_object_get(node, "$id") ? "$id" : "id"));
    const struct rt_bytes name = proto_text_take(&fragment, '#');
    table_set_by_node_address(self->seen, node, *scope);
    if (name.size && id_gives_scope(node, document)) {
        registry_uri_resolve(rt_bytes_of(base), name, &self->text);
        const struct rt_bytes uri = rt_buf_bytes(&self->text);
        self->id_bytes += uri.size;
        if (uri.size > URI_BYTES_MAX || self->id_bytes > IDS_BYTES_MAX)
            return rt_why_set(self->why, RT_EINVAL,
                              "As a full URI, an $id has over %d bytes, or all have over %d",
                              URI_BYTES_MAX, IDS_BYTES_MAX);
        if (!rt_bytes_equal(uri, rt_bytes_of(base))) {
            *scope = scope_new(node, uri, document);
            table_set_by_node_address(self->seen, node, *scope);
            json_decref(*scope);
            json_object_set(self->identified, rt_json_text_of(*scope, "uri"), node);
        }
    } else if (name.size) {
        json_object_setn(self->named, (const char *)name.data, name.size, node);
    }
    json_t *anchors = json_object_get(*scope, "anchors");
    if (*anchor) json_object_set(anchors, anchor, node);
    if (fragment.size) json_object_setn(anchors, (const char *)fragment.data, fragment.size, node);
    return RT_OK;
}

// KEYWORDS

static rt_err schema_check(struct loader *self, json_t *node, json_t *scope, unsigned depth);

static rt_err subschemas_check(struct loader *self, json_t *parts, json_t *scope, unsigned depth) {
    const char *name;
    json_t *part;
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < json_array_size(parts); i++)
        err = schema_check(self, json_array_get(parts, i), scope, depth);
    json_object_foreach(parts, name, part) {
        const bool is_list_of_names = json_is_array(part);  // as "dependencies" may have
        if (!err && !is_list_of_names) err = schema_check(self, part, scope, depth);
    }
    return err;
}

static rt_err keyword_check(struct loader *self, const struct keyword *keyword, json_t *value,
                            json_t *scope, unsigned depth) {
    const bool has_schemas = keyword->shape == SCHEMAS || keyword->shape == SCHEMA_OR_SCHEMAS;
    if ((has_schemas && json_is_array(value)) ||
        (keyword->shape == NAMED_SCHEMAS && json_is_object(value)))
        return subschemas_check(self, value, scope, depth);
    if (keyword->shape == SCHEMA || keyword->shape == SCHEMA_OR_SCHEMAS)
        return schema_check(self, value, scope, depth);
    if ((keyword->shape == NUMBER && json_is_number(value)) ||
        (keyword->shape == TEXT && json_is_string(value)) ||
        (keyword->shape == LIST && json_is_array(value)) ||
        (keyword->shape == TYPES && registry_json_types(value)))
        return RT_OK;
    return rt_why_set(self->why, RT_EINVAL, "The value of \"%s\" is not valid", keyword->name);
}

static rt_err schema_check(struct loader *self, json_t *node, json_t *scope, unsigned depth) {
    if (json_is_boolean(node) || registry_json_by_address(self->seen, node)) return RT_OK;
    if (!json_is_object(node))
        return rt_why_set(self->why, RT_EINVAL, "A schema must be an object, true or false");
    if (depth >= DEPTH_MAX)
        return rt_why_set(self->why, RT_EINVAL, "The schema is nested more than %d levels deep",
                          DEPTH_MAX);
    rt_err err = scope_enter(self, node, &scope);
    if (json_object_get(node, "$ref")) json_array_append(self->refs, node);
    for (size_t i = 0; !err && i < sizeof(keywords) / sizeof(keywords[0]); i++) {
        json_t *value = json_object_get(node, keywords[i].name);
        if (value) err = keyword_check(self, &keywords[i], value, scope, depth + 1);
    }
    return err;
}

// REFERENCES

// Undoes the escapes of a URL and of a JSON pointer (RFC 6901).
static void segment_decode(struct rt_bytes segment, struct rt_buf *out) {
    rt_buf_clear(out);
    rt_buf_reserve(out, 1);
    for (size_t i = 0; i < segment.size; i++) {
        uint8_t c = segment.data[i];
        const int high = c == '%' && i + 2 < segment.size ? rt_hex_digit(segment.data[i + 1]) : -1;
        const int low = high < 0 ? -1 : rt_hex_digit(segment.data[i + 2]);
        if (low >= 0) {
            c = (uint8_t)(high * 16 + low);
            i += 2;
        } else if (c == '~' && i + 1 < segment.size) {
            c = segment.data[++i] == '1' ? '/' : '~';
        }
        rt_buf_append(out, RT_BYTES(&c, 1));
    }
}

// Returns what a pointer or an anchor names in `at`, or NULL. Sets `scope` to its enclosing scope.
static json_t *fragment_follow(struct loader *self, json_t *at, struct rt_bytes fragment,
                               json_t **scope) {
    *scope = registry_json_by_address(self->seen, at);
    if (fragment.size && !rt_bytes_strip(&fragment, "/"))
        return json_object_getn(json_object_get(*scope, "anchors"), (const char *)fragment.data,
                                fragment.size);
    while (at && fragment.size) {
        json_t *inner = registry_json_by_address(self->seen, at);
        int64_t index = 0;
        if (inner) *scope = inner;
        segment_decode(proto_text_take(&fragment, '/'), &self->text);
        if (json_is_array(at) && proto_decimal_read(rt_buf_bytes(&self->text), &index))
            at = json_array_get(at, (size_t)index);
        else
            at = json_object_getn(at, (const char *)self->text.data, self->text.size);
    }
    return at;
}

static json_t *find_by_name(const json_t *table, struct rt_bytes name) {
    return name.size ? json_object_getn(table, (const char *)name.data, name.size) : NULL;
}

// A source may be named as the $ref is written, or by the URI that it stands for.
static json_t *root_find(struct loader *self, struct rt_bytes name, const json_t *scope) {
    if (!name.size) return json_object_get(scope, "root");
    registry_uri_resolve(rt_bytes_of(rt_json_text_of(scope, "uri")), name, &self->text);
    json_t *found = find_by_name(self->identified, rt_buf_bytes(&self->text));
    if (!found) found = find_by_name(self->named, name);
    if (!found) found = find_by_name(self->named, rt_buf_bytes(&self->text));
    rt_bytes_strip(&name, "./");
    if (!found) found = find_by_name(self->named, name);
    return found ? found : find_by_name(self->identified, name);
}

// Returns the name of a meta-schema without its scheme; empty if the URI is that of none.
static struct rt_bytes meta_schema_name(struct rt_bytes uri) {
    static const char vocabularies[] =
        "applicator,content,core,format,format-annotation,"
        "format-assertion,meta-data,unevaluated,validation";
    const struct rt_bytes none = RT_BYTES_LITERAL("");
    if (!rt_bytes_strip(&uri, "https://") && !rt_bytes_strip(&uri, "http://")) return none;
    struct rt_bytes rest = uri;
    if (!rt_bytes_strip(&rest, "json-schema.org/draft")) return none;
    const bool is_dated = rt_bytes_strip(&rest, "/2019-09/") || rt_bytes_strip(&rest, "/2020-12/");
    if (!is_dated && !rt_bytes_strip(&rest, "-04/") && !rt_bytes_strip(&rest, "-06/") &&
        !rt_bytes_strip(&rest, "-07/"))
        return none;
    if (rt_bytes_equal(rest, RT_BYTES_LITERAL("schema"))) return uri;
    if (!is_dated || !rt_bytes_strip(&rest, "meta/")) return none;
    return rt_comma_list_has(vocabularies, rest) ? uri : none;
}

// A meta-schema is known only by name. So the target is a placeholder $ref without a target of its
// own, which accepts only schemas with the same $ref. Returns false if the name is not a
// meta-schema's.
static bool meta_schema_resolve(struct loader *self, json_t *targets, const json_t *node,
                                struct rt_bytes name, struct rt_bytes fragment) {
    const char *base = rt_json_text_of(registry_json_by_address(self->seen, node), "uri");
    registry_uri_resolve(rt_bytes_of(base), name, &self->text);
    const struct rt_bytes meta = meta_schema_name(rt_buf_bytes(&self->text));
    if (!meta.size) return false;
    json_t *target = json_pack("{s:s%+%}", "$ref", (const char *)meta.data, meta.size,
                               fragment.size ? (const char *)fragment.data : "", fragment.size);
    if (!fragment.size)
        json_object_set_new(target, "type", json_pack("[s s]", "object", "boolean"));
    if (!target) return false;
    table_set_by_node_address(targets, node, target);
    json_decref(target);
    return true;
}

static rt_err ref_resolve(struct loader *self, json_t *targets, const json_t *node) {
    const char *ref = rt_json_text_of(node, "$ref");
    json_t *scope = registry_json_by_address(self->seen, node);
    json_t *document = json_object_get(scope, "document");
    struct rt_bytes fragment = rt_bytes_of(ref);
    if (fragment.size > URI_BYTES_MAX)
        return rt_why_set(self->why, RT_EINVAL, "A $ref has over %d bytes", URI_BYTES_MAX);
    const struct rt_bytes name = proto_text_take(&fragment, '#');
    json_t *root = root_find(self, name, scope);
    if (!root && meta_schema_resolve(self, targets, node, name, fragment)) return RT_OK;
    json_t *target = fragment_follow(self, root, fragment, &scope);
    // Some generators give each part an $id, and still mean the whole document by "#".
    if (!target && !name.size) target = fragment_follow(self, document, fragment, &scope);
    if (!target)
        return rt_why_set(self->why, RT_EINVAL,
                          "The $ref \"%.200s\" is neither in the schema nor in its references",
                          ref);
    table_set_by_node_address(targets, node, target);
    return schema_check(self, target, scope, 0);
}

static rt_err ref_chain_check(struct loader *self, const json_t *targets, const json_t *node) {
    const json_t *at = node;
    for (unsigned i = 0; at && i <= CHAIN_MAX; i++) at = registry_json_by_address(targets, at);
    if (!at) return RT_OK;
    return rt_why_set(self->why, RT_EINVAL,
                      "The $ref \"%.200s\" begins a circle of $refs, or more than %d in a row",
                      rt_json_text_of(node, "$ref"), CHAIN_MAX);
}

// THE FORMAT

// Makes the name, and the document's $id, refer to this document from now on.
static void document_register(struct loader *self, const char *name, json_t *document) {
    const char *uri = rt_json_text_of(registry_json_by_address(self->seen, document), "uri");
    json_object_set(self->named, name, document);
    json_object_del(self->identified, name);
    if (*uri) json_object_set(self->identified, uri, document);
}

// Binds the record's reference names again, since a source in between may have needed another
// version of a reference.
static void references_register(struct loader *self, const json_t *record) {
    const json_t *references = json_object_get(record, "references");
    for (size_t i = 0; i < json_array_size(references); i++) {
        const json_t *reference = json_array_get(references, i);
        json_t *document = json_object_get(self->by_guid, rt_json_text_of(reference, "guid"));
        if (document) document_register(self, rt_json_text_of(reference, "name"), document);
    }
}

// Adds a source. Its $refs are resolved at once, since a later source may use the same names for
// other schemas.
static rt_err document_add(struct loader *self, struct registry_schema *schema,
                           const struct registry_source *source) {
    json_t *document = registry_json_parse(source->text, self->why);
    if (!document) return RT_EINVAL;
    json_t *scope = scope_new(document, RT_BYTES_LITERAL(""), document);
    json_array_append_new(schema->documents, document);
    document_register(self, source->name, document);
    references_register(self, source->record);
    json_object_set(self->by_guid, rt_json_text_of(source->record, "guid"), document);
    json_array_clear(self->refs);
    rt_err err = schema_check(self, document, scope, 0);
    json_decref(scope);
    for (size_t i = 0; !err && i < json_array_size(self->refs); i++)
        err = ref_resolve(self, schema->index, json_array_get(self->refs, i));
    for (size_t i = 0; !err && i < json_array_size(self->refs); i++)
        err = ref_chain_check(self, schema->index, json_array_get(self->refs, i));
    return err;
}

static rt_err json_schema_load(struct registry_schema *schema,
                               const struct registry_source *sources, size_t count,
                               struct rt_why *why) {
    struct loader self = {
        why, json_object(), json_object(), json_object(), json_object(), json_array(), 0, {0}};
    rt_err err = RT_OK;
    schema->documents = json_array();
    schema->index = json_object();
    for (size_t i = 0; !err && i < count; i++) err = document_add(&self, schema, &sources[i]);
    if (!err) {
        schema->root = json_incref(json_array_get(schema->documents, count - 1));
        rt_json_print_sorted(schema->root, &schema->identity);
    }
    json_decref(self.seen);
    json_decref(self.identified);
    json_decref(self.named);
    json_decref(self.by_guid);
    json_decref(self.refs);
    rt_buf_fini(&self.text);
    return err;
}

static json_t *json_schema_decode(const struct registry_schema *schema, struct rt_bytes data) {
    (void)schema;
    return registry_json_parse(data, NULL);
}

static void json_schema_describe(const struct registry_schema *schema,
                                 struct registry_meaning *meaning) {
    rt_buf_append(&meaning->core, rt_buf_bytes(&schema->identity));
}

const struct registry_format registry_json = {"JSON", json_schema_load, registry_json_can_read,
                                              json_schema_decode, json_schema_describe};
