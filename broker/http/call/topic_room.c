#include "broker/http/call/topic_room.h"

#include <inttypes.h>

#include "broker/storage/log/origin.h"
#include "broker/topic/topic.h"

int64_t admin_topics_max(const struct admin_call *call, const json_t *space) {
    const json_t *own = json_object_get(space, "max_topics_per_namespace");
    const int64_t most =
        json_is_integer(own) ? json_integer_value(own) : call->site->config->topics_max;
    return most > 0 ? most : 0;
}

void admin_topics_list(struct admin_call *call, const struct broker_name *name, admin_step *next) {
    const struct rt_bytes space = broker_name_namespace(name);
    if (admin_path_set(call, BROKER_TOPICS_ROOT "/%.*s/persistent", (int)space.size,
                       (const char *)space.data))
        admin_list(call, next);
}

static bool counts_toward_topic_limit(const struct admin_call *call, struct rt_bytes encoded) {
    struct rt_buf managed = {0}, full = {0};
    struct broker_name name;
    rt_buf_print(&managed, "%s/", call->steps.path + sizeof(BROKER_TOPICS_ROOT));
    rt_buf_append(&managed, encoded);
    const bool is_internal = !broker_name_from_managed_ledger(rt_buf_bytes(&managed), &full) &&
                             !broker_name_parse(rt_buf_bytes(&full), &name) &&
                             broker_topic_is_internal(&name);
    rt_buf_fini(&managed);
    rt_buf_fini(&full);
    return !is_internal;
}

bool admin_topics_fit(struct admin_call *call, rt_err err, int64_t added, int64_t topics_max) {
    const struct meta_record_op *list = &call->steps.record;
    int64_t count = 0;
    if (err && err != RT_ENOTFOUND) {
        admin_refuse_err(call, err, NULL);
        return false;
    }
    for (size_t i = 0; !err && i < list->name_count; i++)
        count += counts_toward_topic_limit(call, list->names[i]);
    if (added <= topics_max - count) return true;
    admin_refuse(call, 412,
                 "The namespace has %" PRId64 " topics and partitions, and %" PRId64
                 " more exceed its maxTopicsPerNamespace of %" PRId64
                 ". Raise that limit, or use --as with another namespace",
                 count, added, topics_max);
    return false;
}
