#include "broker/service/identity/expiry.h"

#include "broker/auth/auth.h"
#include "broker/auth/known_users.h"

enum { WAIT_MAX_S = 3600 };  // The wall clock may be set meanwhile.
// Polled because the owner may ignore `expired` while it is busy, and does not say when that ends.
enum { REVOKED_POLL_MS = 100 };

static void expiry_arm(struct broker_expiry *expiry) {
    uint64_t wait_ns = broker_auth_refresh_ms(expiry->auth) * RT_NS_PER_MS;
    if (expiry->is_revoked) {
        wait_ns = REVOKED_POLL_MS * RT_NS_PER_MS;
    } else if (expiry->is_prompt) {
        uint64_t now_s = broker_auth_now_s(expiry->auth);
        uint64_t left_s = expiry->expires_s > now_s ? expiry->expires_s - now_s : 1;
        wait_ns = (left_s < WAIT_MAX_S ? left_s : WAIT_MAX_S) * RT_NS_PER_S;
    }
    if (!wait_ns) return rt_timer_cancel(&expiry->timer);
    rt_timer_after(&expiry->timer, wait_ns);
}

static void expiry_fire(struct rt_timer *timer) {
    struct broker_expiry *expiry = rt_container_of(timer, struct broker_expiry, timer);
    expiry_arm(expiry);
    if (expiry->is_revoked || broker_auth_now_s(expiry->auth) >= expiry->expires_s)
        expiry->expired(expiry);
}

void broker_expiry_init(struct broker_expiry *expiry, struct rt_loop *loop,
                        const struct broker_auth *auth, broker_expired_fn *expired) {
    *expiry = (struct broker_expiry){.auth = auth, .expired = expired};
    rt_timer_init(&expiry->timer, loop, expiry_fire, "broker.expiry");
}

void broker_expiry_set(struct broker_expiry *expiry, uint64_t expires_s, bool is_prompt) {
    if (expiry->is_revoked) return;
    expiry->expires_s = expires_s;
    expiry->is_prompt = is_prompt;
    if (!expires_s) return rt_timer_cancel(&expiry->timer);
    if (is_prompt) expiry->expires_s += broker_auth_leeway_s(expiry->auth);
    if (is_prompt || !rt_timer_is_armed(&expiry->timer)) expiry_arm(expiry);
}

static void on_user_lost(void *owner) {
    struct broker_expiry *expiry = owner;
    expiry->is_revoked = true;
    rt_timer_after(&expiry->timer, 0);
}

void broker_expiry_watch(struct broker_expiry *expiry, enum broker_expiry_party party,
                         const char *role, uint64_t password_id) {
    if (expiry->users[party]) return broker_user_watch_renew(expiry->users[party], password_id);
    if (role)
        expiry->users[party] = broker_user_watch_start(broker_auth_known_users(expiry->auth), role,
                                                       password_id, on_user_lost, expiry);
}

const char *broker_expiry_reason(const struct broker_expiry *expiry) {
    return expiry->is_revoked ? "The user was changed or removed" : "The credentials have expired";
}

void broker_expiry_stop(struct broker_expiry *expiry) {
    rt_timer_cancel(&expiry->timer);
    for (size_t i = 0; i < BROKER_EXPIRY_PARTIES; i++) {
        broker_user_watch_end(expiry->users[i]);
        expiry->users[i] = NULL;
    }
}
