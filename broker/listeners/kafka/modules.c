#include "broker/listeners/kafka/modules.h"

#include <assert.h>

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/core/modules.h"

// clang-format off
static const struct kafka_module *const modules[KAFKA_MODULES] = {
    [KAFKA_ACCESS] = &kafka_access_module,
    [KAFKA_VERSIONS] = &kafka_versions_module,
    [KAFKA_TOPICS] = &kafka_topics_module,
    [KAFKA_FETCH] = &kafka_fetch_module,
    [KAFKA_SECURITY] = &kafka_security_module,
    [KAFKA_QUOTAS] = &kafka_quotas_module,
    [KAFKA_GROUPS] = &kafka_groups_module,
    [KAFKA_ASSIGNED] = &kafka_assigned_module,
    [KAFKA_SHARES] = &kafka_shares_module,
    [KAFKA_TRANSACTIONS] = &kafka_transactions_module,
    [KAFKA_PRODUCE] = &kafka_produce_module,
    [KAFKA_OPERATING] = &kafka_operating_module,
};
// clang-format on

static void handlers_register(struct kafka_server *server, const struct kafka_module *module) {
    for (size_t i = 0; i < module->handler_count; i++) {
        const struct kafka_handler *handler = &module->handlers[i];
        const struct proto_kafka_api *api = handler->api;
        assert(api->key < KAFKA_API_KEYS && !server->handlers[api->key]);
        assert(handler->version_min >= api->version_min &&
               handler->version_max <= api->version_max);
        if (!handler->is_offered || handler->is_offered(server))
            server->handlers[api->key] = handler;
    }
}

void kafka_modules_open(struct kafka_server *server) {
    server->modules = modules;
    for (size_t i = 0; i < KAFKA_MODULES; i++) {
        if (modules[i]->open) modules[i]->open(server);
    }
    for (size_t i = 0; i < KAFKA_MODULES; i++) {
        handlers_register(server, modules[i]);
    }
}

void kafka_modules_close(struct kafka_server *server) {
    for (size_t i = KAFKA_MODULES; server->modules && i-- > 0;) {
        if (modules[i]->close) modules[i]->close(server);
    }
}

void kafka_modules_destroy(struct kafka_server *server) {
    for (size_t i = KAFKA_MODULES; server->modules && i-- > 0;) {
        if (modules[i]->destroy) modules[i]->destroy(server);
    }
}
