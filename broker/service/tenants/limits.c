#include "broker/service/tenants/limits.h"

#include <string.h>

#include "runtime/json/members.h"

static const char member[] = "gemingaLimits";
static const char *const names[RT_QUOTA_KINDS] = {[RT_QUOTA_TOPICS] = "topics",
                                                  [RT_QUOTA_CONNECTIONS] = "connections",
                                                  [RT_QUOTA_STORED_BYTES] = "storedBytes"};

static bool is_limit(const json_t *value) {
    return json_is_integer(value) && json_integer_value(value) >= RT_QUOTA_NONE;
}

struct broker_tenant_amounts broker_tenant_limits_read(const json_t *record) {
    struct broker_tenant_amounts limits = {{0}};
    for (size_t kind = 0; kind < RT_QUOTA_KINDS; kind++) {
        const json_t *value = json_object_get(json_object_get(record, member), names[kind]);
        limits.of[kind] = is_limit(value) ? json_integer_value(value) : RT_QUOTA_NONE;
    }
    return limits;
}

static bool is_known_limit_name(const char *name) {
    for (size_t kind = 0; kind < RT_QUOTA_KINDS; kind++) {
        if (strcmp(name, names[kind]) == 0) return true;
    }
    return false;
}

rt_err broker_tenant_limits_change(json_t *record, json_t *changes, struct rt_why *why) {
    const char *name;
    json_t *value;
    if (!json_is_object(changes)) return rt_why_set(why, RT_EINVAL, "The body must be an object");
    json_t *limits = rt_json_object_ensure(record, member);
    json_object_foreach(changes, name, value) {
        if (!is_known_limit_name(name))
            return rt_why_set(why, RT_EINVAL, "The limits are topics, connections and storedBytes");
        if (json_is_null(value)) continue;
        if (!is_limit(value))
            return rt_why_set(why, RT_EINVAL, "%s must be a whole number, or -1 for no limit",
                              name);
        if (json_integer_value(value) == RT_QUOTA_NONE)
            json_object_del(limits, name);
        else
            json_object_set(limits, name, value);
    }
    if (!json_object_size(limits)) json_object_del(record, member);
    return RT_OK;
}

json_t *broker_tenant_amounts_json(const struct broker_tenant_amounts *amounts) {
    json_t *object = json_object();
    for (size_t kind = 0; kind < RT_QUOTA_KINDS; kind++)
        json_object_set_new(object, names[kind], json_integer(amounts->of[kind]));
    return object;
}
