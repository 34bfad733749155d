#include "broker/service/identity/expiry.h"

#include "broker/auth/auth.h"

enum { WAIT_MAX_S = 3600 };  // The wall clock may be set meanwhile.

static void expiry_arm(struct broker_expiry *expiry) {
    uint64_t wait_ns = broker_auth_refresh_ms(expiry->auth) * RT_NS_PER_MS;
    if (expiry->is_prompt) {
        uint64_t now_s = broker_auth_now_s(expiry->auth);
        uint64_t left_s = expiry->expires_s > now_s ? expiry->expires_s - now_s : 1;
        wait_ns = (left_s < WAIT_MAX_S ? left_s : WAIT_MAX_S) * RT_NS_PER_S;
    }
    if (!wait_ns) return broker_expiry_stop(expiry);
    rt_timer_after(&expiry->timer, wait_ns);
}

static void expiry_check(struct rt_timer *timer) {
    struct broker_expiry *expiry = rt_container_of(timer, struct broker_expiry, timer);
    expiry_arm(expiry);
    if (broker_auth_now_s(expiry->auth) >= expiry->expires_s) expiry->expired(expiry);
}

void broker_expiry_init(struct broker_expiry *expiry, struct rt_loop *loop,
                        const struct broker_auth *auth, broker_expired_fn *expired) {
    *expiry = (struct broker_expiry){.auth = auth, .expired = expired};
    rt_timer_init(&expiry->timer, loop, expiry_check, "broker.expiry");
}

void broker_expiry_set(struct broker_expiry *expiry, uint64_t expires_s, bool is_prompt) {
    expiry->expires_s = expires_s;
    expiry->is_prompt = is_prompt;
    if (!expires_s) return broker_expiry_stop(expiry);
    if (is_prompt) expiry->expires_s += broker_auth_leeway_s(expiry->auth);
    if (is_prompt || !rt_timer_is_armed(&expiry->timer)) expiry_arm(expiry);
}

void broker_expiry_stop(struct broker_expiry *expiry) {
    rt_timer_cancel(&expiry->timer);
}
