#include "bookie/client/slow.h"

#include "bookie/client/bookies_internal.h"

enum {
    SLOW_MS = 200,
    SLOW_FACTOR = 4,
    PERIOD_S = 4,
    PERIOD_ADDS_MIN = 2,
    COMPARABLE_S = 60,  // older measurements of another bookie say nothing about the present
    SLOW_FOR_S = 300,
    PEERS_FOR_EACH_SLOW = 3
};

static bool is_slow_among_others(const struct bookies_peer *peer, uint64_t mean_ns, uint64_t now) {
    unsigned in_use = 0, slow = 0;
    bool has_faster = false;
    for (const struct bookies_peer *other = peer->bookies->peers; other; other = other->hh.next) {
        const struct bookies_latency *latency = &other->latency;
        bool is_recent = latency->mean_ns && now - latency->period_ns < COMPARABLE_S * RT_NS_PER_S;
        in_use += is_recent;
        slow += other != peer && now < latency->slow_until_ns;
        has_faster |= other != peer && is_recent && latency->mean_ns * SLOW_FACTOR < mean_ns;
    }
    return has_faster && (!slow || (slow + 1) * PEERS_FOR_EACH_SLOW <= in_use);
}

static void slow_peer_quarantine(struct bookies_peer *peer, uint64_t now) {
    uint64_t until_ns = now + SLOW_FOR_S * RT_NS_PER_S;
    if (now >= peer->latency.slow_until_ns)
        rt_log_warn("bookies", "a bookie is quarantined because it is slow id=%.*s add_ms=%llu",
                    (int)peer->id_size, peer->id,
                    (unsigned long long)(peer->latency.mean_ns / RT_NS_PER_MS));
    peer->latency.slow_until_ns = peer->bookies->slow_until_ns = until_ns;
    if (peer->quarantined_until_ns < until_ns) peer->quarantined_until_ns = until_ns;
}

void bookies_peer_record_add_latency(struct bookies_peer *peer, uint64_t started_ns) {
    struct bookies_latency *latency = &peer->latency;
    uint64_t now = rt_loop_now(peer->bookies->loop);
    if (!latency->period_ns) latency->period_ns = now;
    latency->sum_ns += now - started_ns;
    latency->count++;
    if (now - latency->period_ns < PERIOD_S * RT_NS_PER_S || latency->count < PERIOD_ADDS_MIN)
        return;
    uint64_t mean_ns = latency->sum_ns / latency->count + 1;
    uint64_t lower_ns = mean_ns < latency->mean_ns ? mean_ns : latency->mean_ns;
    *latency = (struct bookies_latency){
        .period_ns = now, .mean_ns = mean_ns, .slow_until_ns = latency->slow_until_ns};
    if (lower_ns > SLOW_MS * RT_NS_PER_MS && is_slow_among_others(peer, lower_ns, now))
        slow_peer_quarantine(peer, now);
}

// SILENCE

void bookies_peer_record_answer(struct bookies_peer *peer, uint64_t now) {
    if (peer->is_silent)
        rt_log_info("bookies", "a bookie answers again id=%.*s", (int)peer->id_size, peer->id);
    peer->is_silent = false;
    peer->heard_ns = now;
}

void bookies_peer_record_no_answer(struct bookies_peer *peer, uint64_t started_ns) {
    if (peer->is_silent || peer->heard_ns > started_ns) return;
    peer->is_silent = true;
    rt_log_warn("bookies", "a bookie does not answer id=%.*s", (int)peer->id_size, peer->id);
}
