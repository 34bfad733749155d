#include "broker/node/extensible.h"

#include <string.h>

#include "broker/auth/own_login.h"
#include "broker/cluster/unit_table/channel.h"
#include "broker/cluster/unit_table/loads.h"
#include "runtime/log.h"

struct broker_extensible {
    struct rt_loop *loop;
    struct broker_units units;
    struct broker_owners *owners;
    const struct broker_load_settings *settings;
    struct broker_unit_channel *channel;  // NULL: not started, or closed
    struct broker_unit_loads *loads;      // the same
    struct broker_unit_loads_owner owner;
    struct rt_task step, *closed;
};

static void on_load_report(struct broker_unit_loads_owner *owner, const char *id, json_t *report) {
    broker_owners_apply_report(rt_container_of(owner, struct broker_extensible, owner)->owners, id,
                               report);
}

static bool is_extensible_configured(const struct broker_config *config) {
    return strcmp(config->load.manager, BROKER_EXTENSIBLE_MANAGER) == 0;
}

rt_err broker_extensible_check(const struct broker_config *config, struct rt_why *why) {
    if (!is_extensible_configured(config)) return RT_OK;
    if (strcmp(config->load.table, BROKER_TABLE_IN_TOPIC) != 0)
        return rt_why_set(why, RT_EINVAL,
                          "loadManagerServiceUnitStateTableViewClassName has to be %s on all "
                          "brokers: no other table of owners is supported",
                          BROKER_TABLE_IN_TOPIC);
    if (config->authenticates && !broker_has_shared_login(config))
        return rt_why_set(
            why, RT_EINVAL,
            "ExtensibleLoadManagerImpl needs geminga.brokerSecretFile or "
            "brokerClientAuthenticationPlugin, since brokers talk to each other through topics");
    return RT_OK;
}

struct broker_extensible *broker_extensible_new(struct rt_loop *loop,
                                                const struct broker_config *config) {
    if (!is_extensible_configured(config)) return NULL;
    struct broker_extensible *extensible = RT_NEW(struct broker_extensible);
    extensible->loop = loop;
    extensible->owner.taken = on_load_report;
    broker_units_init(&extensible->units, loop);
    return extensible;
}

struct broker_units *broker_extensible_units(struct broker_extensible *extensible) {
    return extensible ? &extensible->units : NULL;
}

void broker_extensible_start(struct broker_extensible *extensible, struct broker_owners *owners,
                             struct client *client, const struct broker_load_settings *settings) {
    if (!extensible) return;
    extensible->owners = owners;
    extensible->settings = settings;
    extensible->channel = broker_unit_channel_open(client, &extensible->units);
    extensible->loads = broker_unit_loads_open(extensible->loop, client, &extensible->owner);
}

void broker_extensible_report(struct broker_extensible *extensible, struct rt_bytes report) {
    const char *id = extensible->owners ? broker_owners_id(extensible->owners) : NULL;
    if (extensible->loads)
        broker_unit_loads_write(extensible->loads, id, report, extensible->settings);
}

static void on_channel_closed(struct rt_task *task) {
    struct broker_extensible *extensible = rt_container_of(task, struct broker_extensible, step);
    rt_defer(extensible->loop, extensible->closed);
}

static void on_loads_closed(struct rt_task *task) {
    struct broker_extensible *extensible = rt_container_of(task, struct broker_extensible, step);
    struct broker_unit_channel *channel = extensible->channel;
    extensible->channel = NULL;
    rt_task_init(&extensible->step, on_channel_closed, "broker.extensible");
    broker_unit_channel_close(channel, &extensible->step);
}

void broker_extensible_close(struct broker_extensible *extensible, struct rt_loop *loop,
                             struct rt_task *closed) {
    if (!extensible || !extensible->loads) return rt_defer(loop, closed);
    struct broker_unit_loads *loads = extensible->loads;
    extensible->closed = closed;
    extensible->loads = NULL;
    rt_task_init(&extensible->step, on_loads_closed, "broker.extensible");
    broker_unit_loads_close(loads, &extensible->step);
}

void broker_extensible_free(struct broker_extensible *extensible) {
    if (!extensible) return;
    broker_units_fini(&extensible->units);
    rt_free(extensible);
}
