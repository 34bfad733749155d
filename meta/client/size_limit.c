#include "meta/client/size_limit.h"

#include "meta/client/client_internal.h"
#include "proto/zookeeper/zookeeper_limit.h"
#include "runtime/log.h"

enum {
    ANNOUNCED_MIN = 1024,  // the lowest jute.maxbuffer of geminga meta
    // Only larger requests are blamed for a disconnect, so that a server that keeps restarting does
    // not look like one with a tiny limit.
    SUSPECT_SIZE_MIN = 512 << 10,
    STRIKES_MAX = 3,
    TTL_MIN_S = 60,
    TTL_MAX_S = 24 * 3600
};

static size_t smaller(size_t a, size_t b) {
    return a < b ? a : b;
}

size_t meta_client_request_size_max(const struct meta_client *client) {
    const struct meta_size_limit *limit = &client->size_limit;
    size_t own = client->options.request_size_max;
    if (limit->announced) return smaller(own, limit->announced);
    bool is_inferred = rt_loop_now(client->loop) < limit->inferred_until_ns;
    return is_inferred ? smaller(own, limit->inferred) : own;
}

// Capped at Pulsar's limit even if this client accepts larger replies, since other clients read the
// record too.
size_t meta_client_data_size_max(const struct meta_client *client) {
    return smaller(client->options.reply_size_max, PROTO_ZK_PULSAR_FRAME_SIZE_MAX) -
           PROTO_ZK_DATA_REPLY_OVERHEAD;
}

// A reply's overhead plus the path also covers a request, whose own overhead is smaller.
size_t meta_client_record_size_max(const struct meta_client *client, struct rt_bytes path) {
    size_t frame = PROTO_ZK_PULSAR_FRAME_SIZE_MAX,
           overhead = PROTO_ZK_DATA_REPLY_OVERHEAD + path.size;
    if (client) {
        frame = smaller(meta_client_request_size_max(client), client->options.reply_size_max);
        overhead += client->servers.chroot.size;
    }
    return frame - smaller(frame, overhead);
}

void meta_size_limit_connected(struct meta_client *client, size_t announced) {
    client->size_limit.announced = announced < ANNOUNCED_MIN ? 0 : announced;
    client->size_limit.accepted_here = 0;
}

void meta_size_limit_answered(struct meta_client *client, size_t request_size) {
    struct meta_size_limit *limit = &client->size_limit;
    if (request_size > limit->accepted) limit->accepted = request_size;
    if (request_size > limit->accepted_here) limit->accepted_here = request_size;
    if (request_size < limit->suspect) return;
    limit->strikes = 0;
    limit->pause_ns = 0;
}

// INFERRING THE LIMIT

// Subtracts a margin. Many records grow towards the limit in small steps, and the margin saves each
// of them its own failed attempt.
static size_t size_minus_margin(size_t size) {
    return size - size / 16;
}

static void limit_infer(struct meta_client *client) {
    struct meta_size_limit *limit = &client->size_limit;
    limit->inferred = size_minus_margin(limit->suspect);
    if (limit->accepted > limit->inferred && limit->accepted < limit->suspect)
        limit->inferred = limit->accepted;
    limit->pause_ns = limit->pause_ns ? 2 * limit->pause_ns : TTL_MIN_S * RT_NS_PER_S;
    if (limit->pause_ns > TTL_MAX_S * RT_NS_PER_S) limit->pause_ns = TTL_MAX_S * RT_NS_PER_S;
    limit->inferred_until_ns = rt_loop_now(client->loop) + limit->pause_ns;
    rt_log_error("meta-client",
                 "the server closes every connection on a large request; is its jute.maxbuffer "
                 "smaller? Such requests are refused for a while owner=%s size=%zu limit=%zu "
                 "seconds=%llu",
                 client->options.owner->name, limit->suspect, limit->inferred,
                 (unsigned long long)(limit->pause_ns / RT_NS_PER_S));
}

void meta_size_limit_disconnected(struct meta_client *client, rt_err why) {
    struct meta_size_limit *limit = &client->size_limit;
    size_t largest = 0;
    rt_list_each (node, &client->sent) {
        size_t size = rt_container_of(node, struct meta_client_op, link)->size;
        if (size > largest) largest = size;
    }
    bool is_suspect = !limit->announced && why != RT_ETIMEDOUT && largest > SUSPECT_SIZE_MIN &&
                      largest > limit->accepted_here;
    if (!is_suspect || largest <= size_minus_margin(limit->suspect)) limit->strikes = 0;
    if (!is_suspect) return;
    limit->suspect = largest;
    if (++limit->strikes >= STRIKES_MAX) limit_infer(client);
}
