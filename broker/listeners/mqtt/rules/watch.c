#include "broker/listeners/mqtt/rules/watch.h"

#include "broker/listeners/mqtt/rules/value.h"

static void namespaces_add(const struct mqtt_document *document, json_t *spaces) {
    for (size_t i = 0; i < document->rule_count; i++) {
        const struct rt_bytes name = mqtt_rule_access(&document->rules[i], BROKER_LOOKUP).space;
        json_object_setn_new(spaces, (const char *)name.data, name.size, json_null());
    }
}

// Skips an invalid document. It is reported later, when the rules are built.
static void namespaces_list(const json_t *value, struct rt_bytes space, json_t *spaces) {
    struct rt_arena arena = {0};
    struct mqtt_document document;
    size_t count = 0;
    const struct mqtt_former_rules *former = mqtt_former_rules_parse(value, space, &arena, &count);
    if (!mqtt_document_parse(value, space, &arena, &document, NULL))
        namespaces_add(&document, spaces);
    for (size_t i = 0; i < count; i++) namespaces_add(&former[i].document, spaces);
    const struct mqtt_former_source *sources =
        mqtt_former_sources_parse(value, space, &arena, &count);
    for (size_t i = 0; i < count; i++) json_object_update_missing(spaces, sources[i].spaces);
    rt_arena_fini(&arena);
}

static rt_err rules_build(json_t *snapshot, const struct broker_service *service, void **value,
                          struct rt_why *why) {
    struct mqtt_rules *rules = NULL;
    rt_err err = mqtt_rules_new(snapshot, service, &rules, why);
    *value = rules;
    return err;
}

static void rules_value_drop(void *value) {
    mqtt_rules_drop(value);
}

static bool rules_value_is_outdated(const void *value) {
    return mqtt_rules_are_outdated(value);
}

static const struct broker_document_kind kind = {.name = MQTT_DOCUMENT_NAME,
                                                 .list_spaces = namespaces_list,
                                                 .make = rules_build,
                                                 .drop = rules_value_drop,
                                                 .is_outdated = rules_value_is_outdated};

static void on_document_changed(struct broker_document_watch *document, void *value) {
    struct mqtt_rules_watch *watch = rt_container_of(document, struct mqtt_rules_watch, document);
    struct mqtt_rules *former = watch->rules;
    watch->rules = mqtt_rules_hold(value);
    watch->changed(watch);
    mqtt_rules_drop(former);
}

void mqtt_rules_watch_start(struct mqtt_rules_watch *watch, struct broker_service *service,
                            struct rt_bytes space, mqtt_rules_changed_fn *changed) {
    watch->changed = changed;
    watch->document.changed = on_document_changed;
    watch->document.is_fresh = watch->is_fresh;
    broker_document_watch_start(&watch->document, service, &kind, space);
}

void mqtt_rules_watch_end(struct mqtt_rules_watch *watch) {
    broker_document_watch_end(&watch->document);
    mqtt_rules_drop(watch->rules);
    watch->rules = NULL;
}
