// Users and permissions in RabbitMQ's JSON, and their edits (broker/service/manage/table_edits.h).
// Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_USERS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_USERS_H

#include "broker/listeners/amqp/management/values.h"
#include "broker/service/identity.h"
#include "broker/service/manage/table_edits.h"

// A superuser has the tag administrator. `user` may be NULL.
json_t *amqp_tags_json(const struct broker_user *user, bool is_superuser);
// A hash that RabbitMQ cannot check is in "geminga_hash", which RabbitMQ ignores.
json_t *amqp_user_json(struct rt_bytes name, json_t *tags, const json_t *password);
json_t *amqp_permission_json(const struct broker_rabbitmq_permission *permission,
                             struct rt_bytes user, const char *vhost);

// These two return NULL if a member is invalid; `members` then has the fault.
json_t *amqp_user_edit(struct amqp_members *members, struct rt_bytes name);
// `verb` is "add" or "remove".
json_t *amqp_permission_edit(struct amqp_members *members, struct rt_bytes user, const char *verb,
                             struct broker_rabbitmq_permission permission);
struct broker_rabbitmq_permission amqp_permission_read(struct amqp_members *members,
                                                       bool is_of_topics);

// Whether the edit gives `guest` RabbitMQ's default password.
bool amqp_user_is_default(const json_t *edit);

#endif
