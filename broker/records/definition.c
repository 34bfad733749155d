#include "broker/records/definition.h"

#include <stdio.h>
#include <string.h>

#include "runtime/digest/sha256.h"
#include "runtime/json/members.h"
#include "runtime/json/sorted.h"
#include "runtime/mem.h"
#include "runtime/text/base64.h"

enum { FORMAT = 1, LABEL_MAX = 255, NAME_DIGEST_SIZE = 16 };
static const int64_t version_max = INT64_C(1) << 53;

static const char *const forms[BROKER_DEFINITION_FORMS] = {"set",     "found",   "event",
                                                           "removed", "missing", "ended"};

// NAMES AND DIGESTS

int64_t broker_definition_digest(const json_t *value) {
    struct rt_buf text = {0};
    uint8_t digest[RT_SHA256_SIZE];
    int64_t number = 0;
    if (!value) return BROKER_DIGEST_ABSENT;
    rt_json_print_sorted(value, &text);
    rt_sha256_of(rt_buf_bytes(&text), digest);
    rt_buf_fini(&text);
    for (int i = 0; i < 7; i++) number = number << 8 | digest[i];
    return number + BROKER_DIGEST_ABSENT + 1;
}

void broker_definition_name(const char *kind, const char *key,
                            char name[BROKER_DEFINITION_NAME_SIZE]) {
    struct rt_buf text = {0};
    uint8_t digest[RT_SHA256_SIZE];
    rt_buf_print(&text, "%s/%s", kind, key);
    rt_sha256_of(rt_buf_bytes(&text), digest);
    text.size = 0;
    rt_base64_encode_url(RT_BYTES(digest, NAME_DIGEST_SIZE), &text);
    snprintf(name, BROKER_DEFINITION_NAME_SIZE, BROKER_DEFINITION_PREFIX "%.*s", (int)text.size,
             (const char *)text.data);
    rt_buf_fini(&text);
}

void broker_definition_path(struct rt_bytes space, const char *kind, const char *key,
                            struct rt_buf *path) {
    char name[BROKER_DEFINITION_NAME_SIZE];
    broker_definition_name(kind, key, name);
    rt_buf_print(path, BROKER_DEFINITIONS_ROOT "/%.*s/%s", (int)space.size,
                 (const char *)space.data, name);
}

// READING AND WRITING

static char *text_of(const json_t *json, const char *name, size_t size_max) {
    const json_t *text = json_object_get(json, name);
    size_t size = json_string_length(text);
    if (!size || size > size_max || strlen(json_string_value(text)) != size) return NULL;
    return rt_strdup(json_string_value(text));
}

static struct broker_definition_here local_state_read(const json_t *here) {
    return (struct broker_definition_here){
        .base = rt_json_integer_of(here, "base"),
        .next = rt_json_integer_of(here, "next"),
        .made_ms = rt_json_integer_of(here, "madeMs"),
        .period_ms = rt_json_integer_of(here, "periodMs"),
        .is_original = json_is_true(json_object_get(here, "original")),
        .is_pending = json_is_true(json_object_get(here, "pending")),
        .is_shared = json_is_true(json_object_get(here, "shared")),
        .is_own = json_is_true(json_object_get(here, "own"))};
}

rt_err broker_definition_read(const json_t *json, bool is_stored, struct broker_definition *self) {
    const char *form = json_string_value(json_object_get(json, "form"));
    *self = (struct broker_definition){.kind = text_of(json, "kind", LABEL_MAX),
                                       .key = text_of(json, "key", BROKER_DEFINITION_KEY_MAX),
                                       .origin = text_of(json, "origin", LABEL_MAX),
                                       .value = json_incref(json_object_get(json, "value")),
                                       .version = rt_json_integer_of(json, "version"),
                                       .changed_ms = rt_json_integer_of(json, "ms"),
                                       .first = rt_json_integer_of(json, "first")};
    while (self->form < BROKER_DEFINITION_FORMS && (!form || strcmp(form, forms[self->form]) != 0))
        self->form++;
    bool is_valid = rt_json_integer_of(json, "format") == FORMAT && self->kind && self->key &&
                    self->origin && self->form < BROKER_DEFINITION_FORMS &&
                    (self->form < BROKER_DEFINITION_REMOVED) == (self->value != NULL) &&
                    self->version > 0 && self->version < version_max && self->changed_ms >= 0;
    if (!is_valid) {
        broker_definition_fini(self);
        return RT_EINVAL;
    }
    self->digest = broker_definition_digest(self->value);
    for (size_t i = 0; i < BROKER_DEFINITION_FORMER_MAX; i++)
        self->former[i] = json_integer_value(json_array_get(json_object_get(json, "former"), i));
    if (!is_stored) return RT_OK;
    self->here = local_state_read(json_object_get(json, "here"));
    self->local_ms = rt_json_integer_of(json_object_get(json, "here"), "ms");
    return RT_OK;
}

json_t *broker_definition_json(const struct broker_definition *self, bool is_stored) {
    const struct broker_definition_here *here = &self->here;
    json_t *json = json_pack("{si ss ss ss sO* sI ss sI sI}", "format", FORMAT, "kind", self->kind,
                             "key", self->key, "form", forms[self->form], "value", self->value,
                             "version", (json_int_t)self->version, "origin", self->origin, "ms",
                             (json_int_t)self->changed_ms, "first", (json_int_t)self->first);
    if (self->former[0]) json_object_set_new(json, "former", json_array());
    for (size_t i = 0; i < BROKER_DEFINITION_FORMER_MAX && self->former[i]; i++)
        json_array_append_new(json_object_get(json, "former"), json_integer(self->former[i]));
    if (is_stored)
        json_object_set_new(
            json, "here",
            json_pack("{sI sI sI sb sb sb sI sb sI}", "base", (json_int_t)here->base, "next",
                      (json_int_t)here->next, "madeMs", (json_int_t)here->made_ms, "pending",
                      here->is_pending, "shared", here->is_shared, "own", here->is_own, "periodMs",
                      (json_int_t)here->period_ms, "original", here->is_original, "ms",
                      (json_int_t)self->local_ms));
    return json;
}

void broker_definition_copy(struct broker_definition *self, const struct broker_definition *from) {
    *self = *from;
    self->kind = rt_strdup(from->kind);
    self->key = rt_strdup(from->key);
    self->origin = rt_strdup(from->origin);
    json_incref(self->value);
}

void broker_definition_fini(struct broker_definition *self) {
    rt_free(self->kind);
    rt_free(self->key);
    rt_free(self->origin);
    json_decref(self->value);
    *self = (struct broker_definition){0};
}

// VERSIONS

bool broker_definition_is_newer(const struct broker_definition *a,
                                const struct broker_definition *b) {
    if (a->version != b->version || !a->version) return a->version > b->version;
    int order = strcmp(a->origin, b->origin);
    if (order) return order > 0;
    return a->digest != b->digest ? a->digest > b->digest : a->form > b->form;
}

// A value that was merely found or found missing gets the next version number instead of the time.
// So it loses against every change that this cluster has not heard of yet.
void broker_definition_change(struct broker_definition *self, enum broker_definition_form form,
                              json_t *value, const char *cluster, int64_t now_ms) {
    bool is_weak = form == BROKER_DEFINITION_FOUND || form == BROKER_DEFINITION_MISSING;
    if (self->value) {
        memmove(self->former + 1, self->former, sizeof(self->former) - sizeof(*self->former));
        self->former[0] = self->digest;
    } else {
        self->first = 0;
        memset(self->former, 0, sizeof(self->former));
    }
    json_incref(value);
    json_decref(self->value);
    rt_free(self->origin);
    self->form = form;
    self->value = value;
    self->origin = rt_strdup(cluster);
    self->version = is_weak || now_ms <= self->version ? self->version + 1 : now_ms;
    self->changed_ms = self->local_ms = now_ms;
    self->digest = broker_definition_digest(value);
    if (form == BROKER_DEFINITION_FOUND) self->first = self->digest;
    self->here.is_pending = false;
}

// WHAT TRAVELS, AND WHERE

bool broker_definition_kind_is_replicated(const json_t *options, const char *kind,
                                          bool is_optional) {
    return !rt_json_has_text(json_object_get(options, "exclude"), kind) &&
           (!is_optional || rt_json_has_text(json_object_get(options, "include"), kind));
}

json_t *broker_definition_peer_clusters(const json_t *space, const char *cluster) {
    const json_t *listed = json_object_get(space, "replication_clusters");
    json_t *others = json_array();
    size_t count = rt_json_has_text(listed, cluster) ? json_array_size(listed) : 0;
    for (size_t i = 0; i < count; i++) {
        const char *name = json_string_value(json_array_get(listed, i));
        if (name && strcmp(name, cluster) != 0 && !rt_json_has_text(others, name))
            json_array_append_new(others, json_string(name));
    }
    return others;
}

bool broker_definition_list_covers(const json_t *listed, const json_t *partners) {
    for (size_t i = 0; json_array_size(listed) && i < json_array_size(partners); i++) {
        if (!rt_json_has_text(listed, json_string_value(json_array_get(partners, i)))) return false;
    }
    return true;
}
