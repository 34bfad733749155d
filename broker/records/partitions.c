#include "broker/records/partitions.h"

#include <string.h>

#include "meta/client/records.h"
#include "runtime/json/json.h"

static uint32_t number_of(const json_t *record, const char *member) {
    json_int_t number = json_integer_value(json_object_get(record, member));
    return number > 0 && number < INT32_MAX ? (uint32_t)number : 0;
}

struct broker_partitions broker_partitions_read(struct rt_bytes record) {
    struct broker_partitions partitions = {0};
    json_t *value = NULL;
    partitions.is_broken = rt_json_parse(record, &value, NULL) != RT_OK;
    partitions.count = number_of(value, "partitions");
    partitions.added_from = number_of(value, BROKER_PARTITIONS_ADDED_FROM);
    partitions.prepared = number_of(value, BROKER_PARTITIONS_PREPARED);
    if (partitions.prepared < partitions.count) partitions.prepared = partitions.count;
    partitions.is_deleted = json_is_true(json_object_get(value, "deleted"));
    json_decref(value);
    return partitions;
}

void broker_partitions_shadow_source(struct rt_bytes record, int64_t partition,
                                     struct rt_buf *source) {
    static const char key[] = BROKER_SHADOW_SOURCE;
    json_t *value = NULL;
    if (!record.size || !memmem(record.data, record.size, key, strlen(key)) ||
        rt_json_parse(record, &value, NULL))
        return;
    const char *name =
        json_string_value(json_object_get(json_object_get(value, "properties"), key));
    if (name && *name) rt_buf_print(source, "%s", name);
    if (name && *name && partition >= 0)
        rt_buf_print(source, "-partition-%lld", (long long)partition);
    json_decref(value);
}

void broker_partitions_path(const struct broker_name *name, struct rt_buf *path) {
    rt_buf_print(path, "/admin/partitioned-topics/%.*s/%.*s/%spersistent/", (int)name->tenant.size,
                 (const char *)name->tenant.data, (int)name->space.size,
                 (const char *)name->space.data, name->is_persistent ? "" : "non-");
    broker_name_encode(broker_name_base_local(name), path);
}

bool broker_partitions_are_current(const struct meta_records *records) {
    return meta_records_are_current(records, RT_BYTES_LITERAL("/admin/partitioned-topics"));
}
