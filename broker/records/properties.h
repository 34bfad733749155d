// Looks up the properties in the record of a managed ledger, and in other lists of that type. If a
// key occurs twice, the first one counts.
#ifndef GEMINGA_BROKER_RECORDS_PROPERTIES_H
#define GEMINGA_BROKER_RECORDS_PROPERTIES_H

#include "proto/pulsar/managed_ledger.h"

// Returns the value, or NULL if there is no such key.
static inline const struct rt_bytes *broker_properties_get(
    const struct proto_ml_property *properties, size_t count, const char *key) {
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(properties[i].key, rt_bytes_of(key))) return &properties[i].value;
    }
    return NULL;
}

static inline bool broker_record_has_property(const struct proto_ml_info *info, const char *key) {
    return broker_properties_get(info->properties, info->property_count, key) != NULL;
}

// Returns no bytes if there is no such key.
static inline struct rt_bytes broker_record_property(const struct proto_ml_info *info,
                                                     const char *key) {
    const struct rt_bytes *value =
        broker_properties_get(info->properties, info->property_count, key);
    return value ? *value : (struct rt_bytes){0};
}

#endif
