// The listeners that a broker can have (broker/service/listener.h), and their keys of broker.conf.
#ifndef GEMINGA_BROKER_NODE_LISTENER_TABLE_H
#define GEMINGA_BROKER_NODE_LISTENER_TABLE_H

#include "broker/config/config.h"
#include "broker/service/listener.h"

// Ends with NULL. The first row is Pulsar's.
extern const struct broker_listener_kind *const broker_listener_table[];

// Fills in a table of all keys of broker.conf: broker_options and those of the listeners. Like
// broker_options it describes a struct broker_config, which it also has to free.
void broker_node_keys_open(struct rt_option_table *keys);
void broker_node_keys_close(struct rt_option_table *keys);  // harmless if it is zeroed
// Like rt_config_load and rt_config_fini with that table.
rt_err broker_node_config_load(struct broker_config *config, const struct rt_config_source *source,
                               struct rt_config_report *report);
void broker_node_config_fini(struct broker_config *config);
// Like broker_node_keys_open, for any rows.
void broker_listener_keys_open(const struct broker_listener_kind *const *rows,
                               struct rt_option_table *keys);

// Returns the settings of a row within `config` if its listener is enabled, otherwise NULL.
const void *broker_listener_settings(const struct broker_listener_kind *const *rows, size_t row,
                                     const struct broker_config *config);
// Like broker_listener_settings, for a row of broker_listener_table that a broker opens. It opens
// the enabled listeners, and also AMQP's wherever MQTT's is enabled, since queues may be bound to
// amq.topic.
const void *broker_listener_settings_to_open(size_t row, const struct broker_config *config);
// Runs the checks of all enabled listeners, which may block.
rt_err broker_listener_table_check(const struct broker_config *config, struct rt_why *why);
// Whether a listener that is enabled needs the transaction coordinators.
bool broker_listeners_need_transactions(const struct broker_config *config);

#endif
