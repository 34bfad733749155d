// What the logs of one tenant share on a loop: their windows, and their part of the caches.
#include "broker/storage/log/managed_internal.h"
#include "runtime/tick.h"

// Interval of the check of the caches. They are charged to the tenant, and those of idle topics
// must not keep its readers waiting for memory.
// Polled because a budget does not report that it has become tight.
enum { CACHE_POLL_MS = 200 };
// Caches that use little of the tenant's budget are checked less often: freeing them is not worth
// waking an idle server.
enum { SMALL_CACHE_PARTS = 32, SMALL_CACHE_PERIODS = 5 };
enum { EVICTION_VISITS_MAX = 1024 };  // topics in one check

// Whether a tail cache has to shrink or is waiting for memory. The loop's cache limit can be
// reached even while the caches use little of the tenant's budget.
static bool has_urgent_work(const struct managed_tenant *tenant) {
    return tenant->share.is_short || !rt_list_is_empty(&tenant->lagging);
}

static void check_later(struct managed_tenant *tenant) {
    const size_t small_bytes = rt_budget_room(tenant->share.budget) / SMALL_CACHE_PARTS;
    const bool is_slow = tenant->share.bytes < small_bytes && !has_urgent_work(tenant);
    const uint64_t periods = is_slow ? SMALL_CACHE_PERIODS : 1;
    tenant->check_sooner_bytes = is_slow ? small_bytes : SIZE_MAX;
    rt_timer_at_tick(&tenant->cache_check, periods * CACHE_POLL_MS * RT_NS_PER_MS);
}

// Arms the check, or brings a slow one forward if the caches need it.
static void check_schedule(struct managed_tenant *tenant) {
    const bool is_slow = tenant->check_sooner_bytes != SIZE_MAX;
    if (!rt_timer_is_armed(&tenant->cache_check) ||
        (is_slow && (tenant->share.bytes >= tenant->check_sooner_bytes || has_urgent_work(tenant))))
        check_later(tenant);
}

static void caches_clear(struct managed_ledger *ledger) {
    rt_list_remove(&ledger->caching);
    ledger->is_caching = false;
    managed_tail_clear(&ledger->tail);
    managed_read_cache_clear(ledger, false);
}

// Visits the topics in turn and frees what was not used since the previous visit, until half of
// the loop's memory is free.
static void idle_caches_evict(struct managed_tenant *tenant) {
    const struct rt_list *last = tenant->caching.prev;
    for (unsigned i = 0; i < EVICTION_VISITS_MAX && !rt_list_is_empty(&tenant->caching); i++) {
        struct rt_list *node = tenant->caching.next;
        struct managed_ledger *ledger = rt_container_of(node, struct managed_ledger, caching);
        if (managed_tail_may_cache(&ledger->tail, ledger->tail.all->bytes_max / 2)) return;
        if (ledger->tail.is_used) {
            ledger->tail.is_used = false;
            managed_read_cache_clear(ledger, true);
            rt_list_remove(node);
            rt_list_push_back(&tenant->caching, node);
        } else {
            caches_clear(ledger);
        }
        if (node == last) return;
    }
}

static void cache_check_fire(struct rt_timer *timer) {
    struct managed_tenant *tenant = rt_container_of(timer, struct managed_tenant, cache_check);
    struct managed_cache_share *share = &tenant->share;
    rt_list_each_safe (node, &tenant->lagging) {
        struct managed_tail *tail = rt_container_of(node, struct managed_tail, lagging);
        tail->is_lagging = managed_tail_shrink(tail);
        if (!tail->is_lagging) rt_list_remove(node);
    }
    if (rt_budget_is_tight(share->budget) ||
        (rt_budget_is_scarce(share->budget) && !managed_cache_share_fits(share, 0))) {
        while (!rt_list_is_empty(&tenant->caching))
            caches_clear(rt_container_of(tenant->caching.next, struct managed_ledger, caching));
    }
    if (share->is_short) idle_caches_evict(tenant);
    share->is_short = false;
    if (tenant->share.bytes) check_later(tenant);
}

void managed_tenant_note_read(struct managed_ledger *ledger, uint64_t ordinal) {
    struct managed_tail *tail = &ledger->tail;
    tail->is_used = true;
    if (!ledger->tenant || !managed_tail_grow(tail, ordinal) || tail->is_lagging) return;
    rt_list_push_back(&ledger->tenant->lagging, &tail->lagging);
    tail->is_lagging = true;
    check_schedule(ledger->tenant);
}

void managed_tenant_on_cached(struct managed_ledger *ledger) {
    struct managed_tenant *tenant = ledger->tenant;
    if (!tenant) return;
    if (!ledger->is_caching) rt_list_push_back(&tenant->caching, &ledger->caching);
    ledger->is_caching = true;
    check_schedule(tenant);
}

static struct managed_tenant *tenant_new(struct rt_loop *loop, struct rt_account *account) {
    struct managed_tenant *tenant = RT_NEW(struct managed_tenant);
    tenant->account = account;
    tenant->share.budget = rt_flight_budget(loop, account);
    managed_window_init(&tenant->appends, loop, account);
    managed_window_init(&tenant->reads, loop, account);
    rt_list_init(&tenant->caching);
    rt_list_init(&tenant->lagging);
    rt_timer_init(&tenant->cache_check, loop, cache_check_fire, "managed.caches");
    return tenant;
}

void managed_tenant_join(struct managed_ledger *ledger) {
    struct managed_tails *all = ledger->context->tails;
    struct rt_account *account = ledger->options.account;
    struct managed_tenant *tenant = NULL;
    if (!all || !account) return;
    HASH_FIND_PTR(all->tenants, &account, tenant);
    if (!tenant) {
        tenant = tenant_new(ledger->context->loop, account);
        HASH_ADD_PTR(all->tenants, account, tenant);
    }
    tenant->ledgers++;
    ledger->tenant = tenant;
    ledger->tail.share = &tenant->share;
    if (ledger->options.is_of_system) return;
    ledger->appending.window = &tenant->appends;
    ledger->reading.window = &tenant->reads;
}

void managed_tenant_leave(struct managed_ledger *ledger) {
    struct managed_tenant *tenant = ledger->tenant;
    if (!tenant) return;
    managed_window_user_end(&ledger->appending);
    managed_window_user_end(&ledger->reading);
    if (ledger->is_caching) rt_list_remove(&ledger->caching);
    if (--tenant->ledgers) return;
    assert(!tenant->share.bytes);
    rt_timer_cancel(&tenant->cache_check);
    HASH_DEL(ledger->context->tails->tenants, tenant);
    rt_free(tenant);
}
