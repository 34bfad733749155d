#include "broker/service/space_end.h"

#include "broker/service/manage/table_edits.h"

// Reads {"ms":N} without a JSON parser, since this runs for each call of a group.
uint64_t broker_space_deleted_ms(const struct broker_service *service, const char *space) {
    const struct broker_entry *entry;
    uint64_t ms = 0;
    if (broker_tables_find(broker_service_tables(service), BROKER_TABLE_ENDS, RT_BYTES_LITERAL(""),
                           rt_bytes_of(space), &entry))
        return 0;
    struct rt_bytes text = entry->text;
    if (!rt_bytes_strip(&text, "{\"ms\":")) return 0;
    for (size_t i = 0; i < text.size && text.data[i] >= '0' && text.data[i] <= '9'; i++)
        ms = 10 * ms + (text.data[i] - '0');
    return ms;
}
