#include "broker/listeners/mqtt/front/aliases.h"

#include <assert.h>

#include "runtime/mem.h"

struct mqtt_aliases {
    size_t count, bytes;
    struct alias_name {
        uint8_t *data;
        size_t size;
    } names[];  // from the alias 1 on
};

static struct mqtt_aliases *table_grow(struct mqtt_aliases *table, size_t count) {
    if (!table) table = RT_NEW(struct mqtt_aliases);
    if (table->count >= count) return table;
    table = rt_realloc(table, sizeof(*table) + count * sizeof(table->names[0]));
    while (table->count < count) table->names[table->count++] = (struct alias_name){0};
    return table;
}

size_t mqtt_aliases_define(struct mqtt_aliases **aliases, uint16_t alias, struct rt_bytes name) {
    assert(alias && name.size);
    struct mqtt_aliases *table = *aliases = table_grow(*aliases, alias);
    struct alias_name *slot = &table->names[alias - 1];
    table->bytes = table->bytes - slot->size + name.size;
    *slot = (struct alias_name){rt_realloc(slot->data, name.size), name.size};
    memcpy(slot->data, name.data, name.size);
    return table->bytes;
}

struct rt_bytes mqtt_aliases_name(const struct mqtt_aliases *aliases, uint16_t alias) {
    if (!aliases || alias > aliases->count) return RT_BYTES(NULL, 0);
    return RT_BYTES(aliases->names[alias - 1].data, aliases->names[alias - 1].size);
}

uint16_t mqtt_aliases_find(const struct mqtt_aliases *aliases, struct rt_bytes name) {
    size_t count = aliases ? aliases->count : 0;
    uint16_t alias = 1;
    while (alias <= count && !rt_bytes_equal(mqtt_aliases_name(aliases, alias), name)) alias++;
    return alias;
}

void mqtt_aliases_free(struct mqtt_aliases *aliases) {
    for (size_t i = 0; aliases && i < aliases->count; i++) rt_free(aliases->names[i].data);
    rt_free(aliases);
}
