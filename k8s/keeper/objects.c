#include "k8s/keeper/objects.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *keeper_text(const json_t *object, ...) {
    va_list names;
    const char *name;
    va_start(names, object);
    while ((name = va_arg(names, const char *)) != NULL) object = json_object_get(object, name);
    va_end(names);
    const char *text = json_string_value(object);
    return text ? text : "";
}

// THE SET

// Returns KEEPER_NONE if the text does not begin with a number.
static int number_parse(const char *text, const char **end) {
    char *rest = NULL;
    long number = strtol(text, &rest, 10);
    if (end) *end = rest;
    bool is_number = *text >= '0' && *text <= '9' && number <= KEEPER_SERVERS_MAX;
    return is_number ? (int)number : KEEPER_NONE;
}

static int annotation_number(const json_t *object, const char *name) {
    return number_parse(keeper_text(object, "metadata", "annotations", name, NULL), NULL);
}

// A permission for another generation of the set is void.
static int allowed_read(const json_t *object, int64_t generation) {
    const char *end;
    int allowed =
        number_parse(keeper_text(object, "metadata", "annotations", KEEPER_ALLOWED, NULL), &end);
    bool is_valid =
        allowed != KEEPER_NONE && *end == '@' && strtoll(end + 1, NULL, 10) == generation;
    return is_valid ? allowed : KEEPER_NONE;
}

static int desired_value_read(const json_t *object, struct keeper_set *set) {
    const json_t *annotations = json_object_get(json_object_get(object, "metadata"), "annotations");
    const char *kept = keeper_text(annotations, KEEPER_WANTED, NULL), *end;
    long long revision = strtoll(keeper_text(annotations, "geminga.io/revision", NULL), NULL, 10);
    int wanted = annotation_number(object, "geminga.io/replicas");
    int newest = number_parse(kept, &end);
    long long newest_revision =
        newest != KEEPER_NONE && *end == '@' ? strtoll(end + 1, NULL, 10) : 0;
    if (revision > 0 && newest_revision > revision) {
        wanted = newest;
        revision = newest_revision;
    }
    set->desired[0] = '\0';
    if (revision > 0 && wanted != KEEPER_NONE)
        snprintf(set->desired, sizeof(set->desired), "%d@%lld", wanted, revision);
    set->is_desired_value_new = strcmp(set->desired, kept) != 0;
    return wanted == KEEPER_NONE ? 0 : wanted;
}

static bool lacks_ownership(const json_t *metadata) {
    const json_t *owners = json_object_get(metadata, "managedFields");
    for (size_t i = 0; i < json_array_size(owners); i++) {
        const json_t *owner = json_array_get(owners, i);
        const json_t *spec = json_object_get(json_object_get(owner, "fieldsV1"), "f:spec");
        bool is_keeper = strcmp(keeper_text(owner, "manager", NULL), KEEPER_MANAGER) == 0;
        if (is_keeper && json_object_get(spec, "f:replicas")) return false;
    }
    return json_array_size(owners) > 0;
}

static bool selector_print(const json_t *labels, char *text, size_t size) {
    const char *name;
    json_t *value;
    size_t used = 0;
    text[0] = '\0';
    json_object_foreach((json_t *)labels, name, value) {
        const char *label = json_string_value(value);
        int more = snprintf(text + used, size - used, "%s%s=%s", used ? "," : "", name,
                            label ? label : "");
        if (more < 0 || used + (size_t)more >= size) return false;
        used += (size_t)more;
    }
    return used > 0;
}

bool keeper_set_read(const json_t *object, struct keeper_set *set, struct keeper_tier *tier) {
    const json_t *spec = json_object_get(object, "spec");
    const json_t *replicas = json_object_get(spec, "replicas");
    const json_t *metadata = json_object_get(object, "metadata");
    const json_t *labels = json_object_get(json_object_get(spec, "selector"), "matchLabels");
    snprintf(set->name, sizeof(set->name), "%s", keeper_text(metadata, "name", NULL));
    snprintf(set->version, sizeof(set->version), "%s",
             keeper_text(metadata, "resourceVersion", NULL));
    snprintf(set->status, sizeof(set->status), "%s",
             keeper_text(metadata, "annotations", KEEPER_STATUS, NULL));
    set->generation = json_integer_value(json_object_get(metadata, "generation"));
    set->lacks_ownership = lacks_ownership(metadata);
    tier->wanted = desired_value_read(object, set);
    tier->replicas = (int)json_integer_value(replicas);
    tier->leaving = annotation_number(object, KEEPER_LEAVING);
    set->by_disk = annotation_number(object, KEEPER_BY_DISK);
    tier->allowed = allowed_read(object, set->generation);
    return set->name[0] && set->version[0] && json_is_integer(replicas) &&
           selector_print(labels, set->selector, sizeof(set->selector));
}

// PODS AND CLAIMS

int keeper_number_of(const struct keeper_set *set, const char *name) {
    const char *dash = strrchr(name, '-');
    size_t size = strlen(set->name);
    if (!dash || (size_t)(dash - name) < size) return KEEPER_NONE;
    const char *start = dash - size, *end;
    bool is_own = memcmp(start, set->name, size) == 0 && (start == name || start[-1] == '-');
    int number = number_parse(dash + 1, &end);
    return is_own && !*end && number < KEEPER_SERVERS_MAX ? number : KEEPER_NONE;
}

int keeper_bookie_number(const struct keeper_set *set, const char *space, const char *id) {
    char pod[KEEPER_NAME_SIZE];
    size_t size = strcspn(id, "."), space_size = strlen(space);
    if (!id[size] || size >= sizeof(pod) || strncmp(id, set->name, strlen(set->name)) != 0)
        return KEEPER_NONE;
    snprintf(pod, sizeof(pod), "%.*s", (int)size, id);
    const char *name = strchr(id + size + 1, '.');
    const char *end = name ? strchr(name + 1, '.') : NULL;
    bool is_full = end && strncmp(end, ".svc.", 5) == 0;
    bool is_here = !is_full || ((size_t)(end - name - 1) == space_size &&
                                memcmp(name + 1, space, space_size) == 0);
    return is_here ? keeper_number_of(set, pod) : KEEPER_NONE;
}

bool keeper_has_address(const struct keeper_set *set, int number, const char *line) {
    char pod[KEEPER_NAME_SIZE + 16];
    int size = snprintf(pod, sizeof(pod), "%s-%d", set->name, number);
    return strncmp(line, pod, (size_t)size) == 0 && (line[size] == '.' || line[size] == ':');
}

static bool is_ready(const json_t *pod) {
    const json_t *conditions = json_object_get(json_object_get(pod, "status"), "conditions");
    for (size_t i = 0; i < json_array_size(conditions); i++) {
        const json_t *condition = json_array_get(conditions, i);
        if (strcmp(keeper_text(condition, "type", NULL), "Ready") == 0)
            return strcmp(keeper_text(condition, "status", NULL), "True") == 0;
    }
    return false;
}

static bool is_ending(const json_t *object) {
    return keeper_text(object, "metadata", "deletionTimestamp", NULL)[0] != '\0';
}

bool keeper_pods_read(const json_t *list, const struct keeper_set *set, struct keeper_tier *tier) {
    const json_t *items = json_object_get(list, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *pod = json_array_get(items, i);
        int number = keeper_number_of(set, keeper_text(pod, "metadata", "name", NULL));
        if (number == KEEPER_NONE) continue;
        // A metadata server is ready when it serves clients, which a future member does not.
        bool runs = strcmp(keeper_text(pod, "status", "phase", NULL), "Running") == 0;
        tier->servers[number].has_pod = true;
        tier->servers[number].is_running =
            !is_ending(pod) && (tier->has_bookies ? is_ready(pod) : runs);
    }
    return json_is_array(items);
}

bool keeper_claims_read(const json_t *list, const struct keeper_set *set,
                        struct keeper_tier *tier) {
    const json_t *items = json_object_get(list, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *claim = json_array_get(items, i);
        int number = keeper_number_of(set, keeper_text(claim, "metadata", "name", NULL));
        if (number == KEEPER_NONE) continue;
        struct keeper_server *server = &tier->servers[number];
        server->is_freeing = is_ending(claim) && (server->is_freeing || !server->has_claims);
        server->has_claims = true;
    }
    return json_is_array(items);
}
