#include "broker/listeners/amqp/session/access.h"

#include "broker/service/manage/table_edits.h"

void amqp_principal_init(struct broker_principal *principal, struct amqp_server *server,
                         const struct broker_identity *identity, const char *peer) {
    broker_principal_init(principal, server->service, NULL);
    principal->protocol = AMQP_LISTENER;
    broker_principal_assume(principal, identity->role, NULL);
    broker_principal_set_role_lists(
        principal,
        (struct broker_role_lists){.client = identity->role_list, .host = broker_host_of(peer)});
}

struct broker_access amqp_right_access(enum amqp_right right, struct rt_bytes space) {
    if (right == AMQP_RIGHT_MANAGE)
        return (struct broker_access){.action = BROKER_MANAGE, .space = space, .is_quiet = true};
    return (struct broker_access){
        .action = right == AMQP_RIGHT_WRITE ? BROKER_PRODUCE : BROKER_CONSUME,
        .space = space,
        .query = {.resource = BROKER_ON_VHOST, .operation = BROKER_OP_CONNECT},
        .is_quiet = true};
}

bool amqp_principal_is_ruled(const struct broker_principal *principal, struct rt_bytes space) {
    const struct broker_access access = amqp_right_access(AMQP_RIGHT_READ, space);
    return broker_principal_ruling(principal, &access).verdict != BROKER_RULES_SILENT;
}

bool amqp_principal_has_tag(const struct broker_principal *principal, const char *tag) {
    const struct broker_user *user;
    return principal->role &&
           !broker_user_find(broker_service_tables(principal->service),
                             rt_bytes_of(principal->role), &user, NULL) &&
           broker_user_has_tag(user, tag);
}

static bool check_allows(const struct amqp_rights_check *check, enum amqp_right right) {
    const struct broker_access access = amqp_right_access(right, check->space);
    return broker_permission_also_allows(&check->permission, check->principal, &access);
}

static void on_permission_decided(struct broker_permission *permission, rt_err err) {
    struct amqp_rights_check *check =
        rt_container_of(permission, struct amqp_rights_check, permission);
    unsigned rights = 0;
    if (!err) return check->done(check, RT_OK, AMQP_RIGHTS_ALL);
    if (err != RT_EACCESS && err != RT_ENOTFOUND) return check->done(check, err, 0);
    if (check_allows(check, AMQP_RIGHT_WRITE)) rights |= AMQP_RIGHT_WRITE;
    if (check_allows(check, AMQP_RIGHT_READ)) rights |= AMQP_RIGHT_READ;
    if (rights && amqp_principal_is_ruled(check->principal, check->space))
        rights |= AMQP_RIGHT_RULED;
    check->done(check, RT_OK, rights);
}

void amqp_rights_check(struct amqp_rights_check *check, const struct broker_principal *principal,
                       struct rt_bytes space, amqp_rights_fn *done) {
    const struct broker_access access = amqp_right_access(AMQP_RIGHT_MANAGE, space);
    check->principal = principal;
    check->space = space;
    check->done = done;
    broker_permission_check(&check->permission, principal, &access, on_permission_decided);
}

void amqp_rights_abandon(struct amqp_rights_check *check) {
    broker_permission_abandon(&check->permission);
}
