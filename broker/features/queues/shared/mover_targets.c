#include "broker/features/queues/shared/mover_targets.h"

#include <string.h>

#include "broker/auth/grants.h"
#include "runtime/text/suffix.h"

// Returns the local name of a topic, or of its partitioned topic.
static struct rt_bytes base_local_name(const struct broker_name *name) {
    struct rt_bytes local = name->local;
    if (name->partition < 0) return local;
    while (local.data[local.size - 1] != '-') local.size--;
    return RT_BYTES(local.data, local.size - strlen("-partition-"));
}

static void namespace_print(const struct broker_name *source, struct rt_buf *full) {
    rt_buf_print(full, "persistent://%.*s/%.*s/", (int)source->tenant.size,
                 (const char *)source->tenant.data, (int)source->space.size,
                 (const char *)source->space.data);
}

void queue_target_complete(const struct broker_name *source, struct rt_bytes given,
                           struct rt_buf *full) {
    if (given.size && memchr(given.data, '/', given.size)) return broker_name_complete(given, full);
    namespace_print(source, full);
    rt_buf_append(full, given);
}

void queue_target_of_dead_letters(const struct broker_name *source, struct rt_bytes subscription,
                                  struct rt_buf *full) {
    namespace_print(source, full);
    rt_buf_append(full, base_local_name(source));
    rt_buf_print(full, "-");
    size_t from = full->size;
    rt_buf_append(full, subscription);
    for (size_t i = from; i < full->size; i++) {
        if (full->data[i] == '/') full->data[i] = '_';
    }
    rt_buf_print(full, "-DLQ");
}

const char *queue_target_refusal_reason(const struct broker_name *source, struct rt_bytes full,
                                        bool is_of_subscription) {
    struct broker_name target;
    if (broker_name_parse(full, &target)) return "it is no valid name of a topic";
    if (!target.is_persistent) return "a non-persistent topic stores nothing";
    if (!rt_bytes_equal(target.tenant, source->tenant)) return "it belongs to another tenant";
    if (rt_bytes_starts_with(target.local, RT_BYTES_LITERAL("__")) ||
        broker_name_is_system(&target) || broker_name_is_of_transactions(&target) ||
        broker_name_is_leader_topic(&target))
        return "it is a topic of the brokers";
    bool is_beside = rt_bytes_equal(target.space, source->space);
    struct rt_bytes own = base_local_name(source);
    if (is_beside && rt_bytes_equal(base_local_name(&target), own)) return "it is the topic itself";
    if (!is_of_subscription) return NULL;
    if (is_beside && rt_bytes_starts_with(target.local, own) && target.local.size > own.size &&
        target.local.data[own.size] == '-' && rt_bytes_ends_with(target.local, "-DLQ"))
        return NULL;
    return "a subscription may name only TOPIC-...-DLQ in the same namespace; set other names on "
           "the topic or the namespace";
}

rt_err queue_target_check_permitted(const struct broker_name *source, struct rt_bytes given,
                                    bool is_of_subscription, struct rt_why *why) {
    struct rt_buf full = {0};
    if (!given.size) return RT_OK;
    queue_target_complete(source, given, &full);
    const char *objection =
        queue_target_refusal_reason(source, rt_buf_bytes(&full), is_of_subscription);
    rt_buf_fini(&full);
    if (!objection) return RT_OK;
    return rt_why_set(why, RT_EINVAL, QUEUE_DEAD_LETTER_TOPIC " is not permitted: %s", objection);
}

rt_err queue_target_check(struct rt_bytes text, struct rt_why *why) {
    struct rt_buf full = {0};
    struct broker_name name;
    broker_name_complete(text, &full);
    bool is_valid = !broker_name_parse(rt_buf_bytes(&full), &name) && name.is_persistent &&
                    !rt_bytes_starts_with(name.local, RT_BYTES_LITERAL("__"));
    rt_buf_fini(&full);
    if (is_valid) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "must be the name of a persistent topic that does not begin with __");
}

rt_err queue_target_subscription_check(struct rt_bytes text, struct rt_why *why) {
    if (broker_subscription_is_valid(text) && !broker_cursor_is_internal(text)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "must be the name of a subscription");
}
