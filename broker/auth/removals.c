#include "broker/auth/removals.h"

#include <string.h>

#include "broker/auth/user.h"
#include "runtime/json/json.h"

struct broker_removal broker_removal_of(const struct broker_entry *entry) {
    json_t *value = NULL;
    if (rt_json_parse(entry->text, &value, NULL)) return (struct broker_removal){0};
    const struct broker_removal removal = {.ms = json_integer_value(json_object_get(value, "ms")),
                                           .generation = broker_user_generation(value)};
    json_decref(value);
    return removal;
}

rt_err broker_removal_find(const struct broker_tables *tables, struct rt_bytes name,
                           struct broker_removal *removal) {
    enum { PREFIX_SIZE = sizeof(BROKER_REMOVAL_PREFIX) - 1 };
    char key[PREFIX_SIZE + BROKER_USER_NAME_BYTES_MAX + 1] = BROKER_REMOVAL_PREFIX;
    const struct broker_entry *entry;
    *removal = (struct broker_removal){0};
    if (!name.size || name.size > BROKER_USER_NAME_BYTES_MAX) return RT_OK;
    memcpy(key + PREFIX_SIZE, name.data, name.size);
    const rt_err err = broker_tables_find(tables, BROKER_TABLE_ENDS, RT_BYTES("", 0),
                                          RT_BYTES(key, PREFIX_SIZE + name.size), &entry);
    if (!err) *removal = broker_removal_of(entry);
    return err == RT_ENOTFOUND ? RT_OK : err;
}
