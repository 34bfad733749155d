#include "broker/listeners/amqp/session/access.h"

void amqp_principal_init(struct broker_principal *principal, struct amqp_server *server,
                         const struct broker_identity *identity) {
    broker_principal_init(principal, server->service, NULL);
    broker_principal_assume(principal, identity->role, NULL);
    broker_principal_set_role_lists(principal,
                                    (struct broker_role_lists){.client = identity->role_list});
}

static bool check_allows(const struct amqp_rights_check *check, enum broker_action action) {
    const struct broker_access access = {.action = action, .space = check->space};
    return broker_permission_also_allows(&check->permission, check->principal, &access);
}

static void on_permission(struct broker_permission *permission, rt_err err) {
    struct amqp_rights_check *check =
        rt_container_of(permission, struct amqp_rights_check, permission);
    unsigned rights = 0;
    if (!err) return check->done(check, RT_OK, AMQP_RIGHTS_ALL);
    if (err != RT_EACCESS && err != RT_ENOTFOUND) return check->done(check, err, 0);
    if (check_allows(check, BROKER_PRODUCE)) rights |= AMQP_RIGHT_WRITE;
    if (check_allows(check, BROKER_CONSUME)) rights |= AMQP_RIGHT_READ;
    check->done(check, RT_OK, rights);
}

void amqp_rights_check(struct amqp_rights_check *check, const struct broker_principal *principal,
                       struct rt_bytes space, amqp_rights_fn *done) {
    const struct broker_access access = {.action = BROKER_MANAGE, .space = space};
    check->principal = principal;
    check->space = space;
    check->done = done;
    broker_permission_check(&check->permission, principal, &access, on_permission);
}

void amqp_rights_abandon(struct amqp_rights_check *check) {
    broker_permission_abandon(&check->permission);
}
