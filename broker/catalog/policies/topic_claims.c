#include "broker/catalog/policies/topic_claims.h"

#include "runtime/accounts/quota.h"

enum { CLAIM_TIMEOUT_MS = 6000 };
// Polled because a quota is a counter that all loops share, and it keeps no waiters.
enum { CLAIM_POLL_MS = 50 };

const char broker_tenant_has_no_topics[] = "The tenant's limit of topics would be exceeded";

struct claim {
    struct rt_timer timer;
    struct rt_account *account;
    uint32_t count;
    uint64_t began_ns;
    const bool *is_stopping;
    void *owner;
    broker_topics_claimed_fn *done;
};

bool broker_tenant_has_topic_limit(struct rt_loop *loop, const struct broker_name *name) {
    if (!name->is_persistent || broker_name_is_system(name)) return false;
    struct rt_account *account = rt_account_get(rt_loop_machine(loop), name->tenant);
    bool has_limit = rt_quota_get(account, RT_QUOTA_TOPICS).limit != RT_QUOTA_NONE;
    rt_account_drop(account);
    return has_limit;
}

static void claim_end(struct claim *claim, rt_err err, const char *why) {
    claim->done(claim->owner, err, why);
    rt_account_drop(claim->account);
    rt_free(claim);
}

// Admits the claim if the measured topics plus recent claims leave room. That sum may be too high,
// so it cannot justify a refusal: recent claims may be measured already, and measured topics may be
// deleted by now.
static void claim_decide(struct rt_timer *timer) {
    struct claim *claim = rt_container_of(timer, struct claim, timer);
    const struct rt_quota quota = rt_quota_get(claim->account, RT_QUOTA_TOPICS);
    if (*claim->is_stopping) return claim_end(claim, RT_EAGAIN, "The broker is stopping");
    if (quota.limit == RT_QUOTA_NONE ||
        rt_quota_try_hold(claim->account, RT_QUOTA_TOPICS, claim->count))
        return claim_end(claim, RT_OK, NULL);
    if (quota.measured_ns > claim->began_ns && quota.measured + claim->count > quota.limit)
        return claim_end(claim, RT_EACCESS, broker_tenant_has_no_topics);
    if (rt_loop_now(timer->loop) - claim->began_ns > CLAIM_TIMEOUT_MS * RT_NS_PER_MS)
        return claim_end(claim, RT_EAGAIN, "The tenant's topics have not been counted yet");
    rt_timer_after(timer, CLAIM_POLL_MS * RT_NS_PER_MS);
}

void broker_tenant_claim_topics(struct rt_loop *loop, struct rt_bytes tenant, uint32_t count,
                                const bool *is_stopping, void *owner,
                                broker_topics_claimed_fn *done) {
    struct claim *claim = RT_NEW(struct claim);
    *claim = (struct claim){.account = rt_account_get(rt_loop_machine(loop), tenant),
                            .count = count,
                            .began_ns = rt_loop_now(loop),
                            .is_stopping = is_stopping,
                            .owner = owner,
                            .done = done};
    rt_timer_init(&claim->timer, loop, claim_decide, "broker.topics_claim");
    rt_timer_after(&claim->timer, 0);
}
