// Finds the vhosts of a call, checks the caller's rights in them, and opens them.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_SCOPES_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_SCOPES_H

#include "broker/listeners/amqp/management/call.h"
#include "broker/listeners/amqp/session/guard.h"
#include "broker/service/manage/manage.h"

#define amqp_scopes_each(scope, call)                                     \
    for (struct amqp_scope *scope = amqp_scope_next(call, NULL); (scope); \
         (scope) = amqp_scope_next(call, scope))
// Returns the next scope that has a vhost, or NULL at the end. Pass NULL to get the first.
struct amqp_scope *amqp_scope_next(const struct amqp_call *call, struct amqp_scope *after);

// Opens the vhost that the request names. If it names none, opens all in which the caller has the
// operation's rights.
void amqp_step_open_vhosts(struct amqp_call *call);
// Opens the namespaces in an array of texts, as scopes in the same order. They replace the former
// scopes.
void amqp_scopes_open(struct amqp_call *call, const json_t *spaces);
// Creates the namespaces of the scopes without a vhost, and opens them.
void amqp_step_create_vhosts(struct amqp_call *call);

struct amqp_guard amqp_scope_guard(const struct amqp_scope *scope);
// The bits of enum amqp_right that the caller's tags give.
unsigned amqp_call_tag_rights(const struct amqp_call *call);
// Whether the caller is a stored user without a management tag or superuser rights. Such a user
// needs a grant or a tenant role to use this API.
bool amqp_call_lacks_tags(const struct amqp_call *call);

struct amqp_scope *amqp_cluster_scope(struct amqp_call *call);  // for requests without a namespace
// Runs a request about the scope's namespace with the caller's rights. The call waits for `done`.
typedef void amqp_managed_fn(struct amqp_scope *scope, const struct broker_manage_result *result);
void amqp_scope_manage(struct amqp_scope *scope, enum broker_manage_action action,
                       amqp_managed_fn *done);
// Like amqp_scope_manage, with a `value` for the request. Takes over the reference to `value`.
void amqp_scope_manage_value(struct amqp_scope *scope, enum broker_manage_action action,
                             json_t *value, amqp_managed_fn *done);
void amqp_scope_refuse(struct amqp_scope *scope, const struct broker_manage_result *result);

#endif
