// Follows the rules of a namespace. The watches of one loop share one struct mqtt_rules and one
// reader of the metadata. While the metadata cannot be read, the last rules stay in force.
//
// Loop: that of the service.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_RULES_WATCH_H
#define GEMINGA_BROKER_LISTENERS_MQTT_RULES_WATCH_H

#include "broker/listeners/mqtt/rules/rules.h"
#include "broker/service/documents/watch.h"

struct mqtt_rules_watch;
// Called when the watch's `rules` are new, but never before the start has returned. It may end any
// watch.
typedef void mqtt_rules_changed_fn(struct mqtt_rules_watch *watch);

struct mqtt_rules_watch {  // zeroed at first
    // NULL until the first `changed`. The watch holds it, and drops the former value after
    // `changed`.
    struct mqtt_rules *rules;
    bool is_fresh;  // as in struct broker_document_watch

    mqtt_rules_changed_fn *changed;  // private from here
    struct broker_document_watch document;
};
// `space` is a valid "tenant/namespace", and is copied.
void mqtt_rules_watch_start(struct mqtt_rules_watch *watch, struct broker_service *service,
                            struct rt_bytes space, mqtt_rules_changed_fn *changed);
// The struct may be freed at once. Harmless if it watches nothing.
void mqtt_rules_watch_end(struct mqtt_rules_watch *watch);

#endif
