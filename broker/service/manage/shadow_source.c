// A shadow topic shows all messages of its source, which may belong to another tenant. So the
// client needs the permission to consume them, now and for as long as the topic is read
// (broker/features/replication/shadow_access.h).
#include "broker/service/manage/shadow_source.h"

#include <string.h>

#include "broker/config/log_configs.h"
#include "broker/storage/log/shadow_record.h"

// If the client has several roles, stores the one that has the permission.
static void permitted_role_record(struct manage_job *job) {
    struct rt_bytes role = job->steps.decision.role;
    if (rt_bytes_equal(job->source.tenant, job->name.tenant) ||
        json_object_set_new(job->shadow_properties, BROKER_SHADOW_ROLE,
                            json_stringn((const char *)role.data, role.size)) == 0)
        return job->then(job);
    manage_refuse_non_superuser(job);  // a role that is no UTF-8 cannot be stored
}

static void on_source_permission_checked(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    if (!err) return permitted_role_record(job);
    if (err != RT_EACCESS && err != RT_ENOTFOUND) return broker_steps_refuse_err(steps, err, NULL);
    manage_refuse(job, BROKER_MANAGE_DENIED, "Unauthorized to consume from the source topic [%.*s]",
                  (int)job->source.full.size, (const char *)job->source.full.data);
}

// Refuses the job, and returns false, if the properties include an internal one that a client may
// not set.
static bool internal_properties_check(struct manage_job *job, json_t *properties) {
    const char *key;
    json_t *value;
    json_object_foreach(properties, key, value) {
        if (strcmp(key, BROKER_SHADOW_SOURCE) == 0 || strcmp(key, BROKER_LOG_NONCE) == 0 ||
            !manage_property_is_internal(job, key))
            continue;
        manage_refuse(job, BROKER_MANAGE_INVALID, "The property %s is set by the broker only", key);
        return false;
    }
    return true;
}

void shadow_source_check(struct manage_job *job, json_t *properties, manage_fn *next) {
    const json_t *value = json_object_get(properties, BROKER_SHADOW_SOURCE);
    const char *given = json_string_value(value);
    struct rt_buf full = {0};
    if (!internal_properties_check(job, properties)) return;
    if (!value) return next(job);
    // Brokers would act on the source's messages, for example apply them as policies.
    if (broker_topic_is_internal(&job->name))
        return manage_refuse(job, BROKER_MANAGE_INVALID, "A system topic cannot be a shadow topic");
    broker_name_complete(rt_bytes_of(given ? given : ""), &full);
    struct rt_bytes name = rt_arena_copy(job->arena, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    if (broker_name_parse(name, &job->source) || !job->source.is_persistent)
        return manage_refuse(job, BROKER_MANAGE_INVALID,
                             "The property %s does not name a persistent topic",
                             BROKER_SHADOW_SOURCE);
    if (job->is_superuser) return next(job);
    job->shadow_properties = properties;
    job->then = next;
    manage_permit(job, BROKER_CONSUME, &job->source, on_source_permission_checked);
}
