#include "broker/node/listener_table.h"

#include <assert.h>
#include <string.h>

#include "broker/listeners/amqp/listener.h"
#include "broker/listeners/kafka/listener.h"
#include "broker/listeners/mqtt/listener.h"
#include "broker/listeners/nng/listener.h"
#include "broker/listeners/pulsar/front/row.h"
#include "broker/listeners/registry/listener.h"
#include "broker/listeners/rocketmq/listener.h"
#include "runtime/config/config_stated.h"

const struct broker_listener_kind *const broker_listener_table[] = {
    &broker_pulsar_listener,   &broker_nng_listener,
    &broker_kafka_listener,    &broker_mqtt_listener,
    &broker_amqp_listener,     &broker_registry_listener,
    &broker_rocketmq_listener, NULL,
};

// SETTINGS. The settings of the table's listeners lie one after the other in `listener_settings` of
// the configuration.

static size_t settings_offset(const struct broker_listener_kind *const *rows, size_t row) {
    enum { WORD = sizeof(uint64_t) };
    size_t offset = 0;
    for (size_t i = 0; i < row; i++) offset += (rows[i]->settings_size + WORD - 1) / WORD * WORD;
    assert(offset + rows[row]->settings_size <=
           sizeof(((struct broker_config *)NULL)->listener_settings));
    return offsetof(struct broker_config, listener_settings) + offset;
}

const void *broker_listener_settings(const struct broker_listener_kind *const *rows, size_t row,
                                     const struct broker_config *config) {
    const struct broker_listener_kind *kind = rows[row];
    const uint8_t *settings = (const uint8_t *)config + settings_offset(rows, row);
    bool is_loaded = !kind->key_count;
    for (size_t i = 0; i < kind->settings_size; i++) is_loaded |= settings[i] != 0;
    return is_loaded && (!kind->is_enabled || kind->is_enabled(settings)) ? settings : NULL;
}

const void *broker_listener_settings_to_open(size_t row, const struct broker_config *config) {
    const struct broker_listener_kind *const *rows = broker_listener_table;
    size_t mqtt = 0;
    while (rows[mqtt] != &broker_mqtt_listener) mqtt++;
    if (rows[row] == &broker_amqp_listener && broker_listener_settings(rows, mqtt, config))
        return (const uint8_t *)config + settings_offset(rows, row);
    return broker_listener_settings(rows, row, config);
}

rt_err broker_listener_table_check(const struct broker_config *config, struct rt_why *why) {
    for (size_t row = 0; broker_listener_table[row]; row++) {
        const struct broker_listener_kind *kind = broker_listener_table[row];
        const void *settings = broker_listener_settings(broker_listener_table, row, config);
        rt_err err = settings && kind->check ? kind->check(config, settings, why) : RT_OK;
        if (err) return err;
    }
    return RT_OK;
}

// KEYS

static void names_append(struct rt_buf *names, const char *const *more) {
    for (; more && *more; more++) rt_buf_append(names, RT_BYTES((const void *)more, sizeof(*more)));
}

static const char *const *protecting_keys_collect(const struct broker_listener_kind *const *rows) {
    struct rt_buf names = {0};
    names_append(&names, broker_options.protecting);
    for (; *rows; rows++) names_append(&names, (*rows)->protecting_keys);
    void *all = rt_alloc_zero(1, names.size + sizeof(char *));
    memcpy(all, names.data, names.size);
    rt_buf_fini(&names);
    return (const char *const *)all;
}

void broker_listener_keys_open(const struct broker_listener_kind *const *rows,
                               struct rt_option_table *keys) {
    size_t count = broker_options.count;
    for (size_t row = 0; rows[row]; row++) count += rows[row]->key_count;
    struct rt_option *options = rt_alloc(count * sizeof(*options));
    memcpy(options, broker_options.options, broker_options.count * sizeof(*options));
    *keys = broker_options;
    keys->options = options;
    keys->protecting = protecting_keys_collect(rows);
    for (size_t row = 0; rows[row]; row++) {
        for (size_t i = 0; i < rows[row]->key_count; i++) {
            struct rt_option key = rows[row]->keys[i];
            assert(key.offset < rows[row]->settings_size && !key.reloadable);
            assert(!rt_config_option(keys, key.name));
            key.offset += settings_offset(rows, row);
            options[keys->count++] = key;
        }
    }
}

void broker_node_keys_open(struct rt_option_table *keys) {
    broker_listener_keys_open(broker_listener_table, keys);
}

void broker_node_keys_close(struct rt_option_table *keys) {
    rt_free((void *)(uintptr_t)keys->options);
    rt_free((void *)(uintptr_t)keys->protecting);
    *keys = (struct rt_option_table){0};
}

bool broker_listeners_need_transactions(const struct broker_config *config) {
    for (size_t row = 0; broker_listener_table[row]; row++) {
        const struct broker_listener_kind *kind = broker_listener_table[row];
        const void *settings = broker_listener_settings(broker_listener_table, row, config);
        if (settings && kind->needs_transactions && kind->needs_transactions(settings)) return true;
    }
    return false;
}

static rt_err superusers_check(const struct rt_option_table *keys,
                               const struct broker_config *config,
                               const struct rt_config_source *source,
                               struct rt_config_report *report) {
    if (!config->authenticates || !config->authorizes || config->first_users_file[0] ||
        config->superusers[strspn(config->superusers, " ,")])
        return RT_OK;
    const bool is_stated = rt_config_is_stated(keys, source, "authorizationEnabled");
    if (is_stated && config->broker_secret_file[0]) return RT_OK;
    rt_buf_print(&report->text, "superUserRoles: %s\n",
                 is_stated ? "warning: it is empty, so only a stored superuser can add tenants "
                             "and users"
                           : "error: it is empty, and authenticationEnabled=true turns "
                             "authorization on, so nobody could grant permissions. Name your "
                             "administrators' roles here. Or write authorizationEnabled=false to "
                             "let every login do everything, or authorizationEnabled=true if the "
                             "cluster has a stored superuser");
    ++*(is_stated ? &report->warnings : &report->errors);
    return is_stated ? RT_OK : RT_EINVAL;
}

rt_err broker_node_config_load(struct broker_config *config, const struct rt_config_source *source,
                               struct rt_config_report *report) {
    struct rt_option_table keys;
    broker_node_keys_open(&keys);
    rt_err err = rt_config_load(&keys, config, source, report, NULL, NULL);
    if (!err) err = superusers_check(&keys, config, source, report);
    config->opens_metrics = !err && !config->guards_metrics &&
                            rt_config_is_stated(&keys, source, "authenticateMetricsEndpoint");
    broker_node_keys_close(&keys);
    return err;
}

void broker_node_config_fini(struct broker_config *config) {
    struct rt_option_table keys;
    broker_node_keys_open(&keys);
    rt_config_fini(&keys, config);
    broker_node_keys_close(&keys);
}
