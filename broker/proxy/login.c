#include "broker/proxy/login.h"

// Brokers act on the role that the proxy names, so it must reach them unchanged, also in an HTTP
// header. They ignore an empty role and that of Pulsar's WebSocket service, and would then give the
// client the rights of the proxy.
static bool role_is_safe_to_forward(const char *role) {
    struct rt_bytes text = rt_bytes_of(role);
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < ' ' || text.data[i] == 0x7f) return false;
    }
    return text.size && role[0] != ' ' && role[text.size - 1] != ' ' &&
           !broker_auth_is_websocket(text);
}

static void on_login_checked(void *owner, rt_err err, const struct broker_identity *identity,
                             const char *why) {
    struct proxy_login *login = owner;
    login->check = NULL;
    if (!err && identity->role && !role_is_safe_to_forward(identity->role)) {
        err = RT_EACCESS;
        why = "this role cannot be used through a proxy";
    }
    if (err == RT_EACCESS) proxy_count(login->shard, PROXY_LOGINS_REJECTED, 1);
    login->done(login, err, identity, why);
}

void proxy_login_start(struct proxy_login *login, struct proxy_shard *shard,
                       struct broker_login given) {
    struct broker_identity identity;
    struct rt_arena arena = {0};
    struct rt_why why = {{0}};
    login->shard = shard;
    given.allows_proxy = true;
    rt_err err = broker_login_try(shard->logins, &given, &arena, &identity, &why);
    if (err == RT_EAGAIN)
        login->check = broker_login_check_start(shard->logins, &given, login, on_login_checked);
    else
        on_login_checked(login, err, &identity, why.text);
    rt_arena_fini(&arena);
}

void proxy_login_cancel(struct proxy_login *login) {
    if (login->check) broker_login_check_abandon(login->check);
    login->check = NULL;
}
