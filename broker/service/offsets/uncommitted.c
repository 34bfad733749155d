// A probe is encoded as the be32 id and host of the client, be32 `valid_s`, a byte of flags, the
// evidence if there is any, and the subscription's name. Evidence is be64 `first_offset`, be64
// `offset`, be32 `stalled_s` and a byte for `has_member_hung`.
#include "broker/service/offsets/uncommitted.h"

#include "broker/names/mirrors.h"
#include "broker/features/offsets/offsets.h"
#include "broker/service/offsets/worker.h"
#include "broker/service/rpc/remote.h"

#define HANDLER "probe"

enum {
    // A member counts as hung if it left after stalling this long, which is well above the session
    // timeout of a killed member.
    HUNG_STALL_S = BROKER_HUNG_STALL_S,
    // A member also counts as hung if it stays connected but has not fetched for this long. Client
    // libraries leave the group that way when the application stops polling, perhaps with all
    // records prefetched.
    HUNG_SILENCE_S = 20,
    UNDECIDED_MAX_S = 60,  // after that, the fetches are those of another client with the same key
    VALID_MAX_S = 86400,
    SWEEP_S = 60
};
enum { FLAG_IDLE = 1, FLAG_EVIDENCE = 2 };

struct broker_client_key broker_client_key_of(struct rt_bytes id, struct rt_bytes host) {
    return (struct broker_client_key){id.size ? rt_hash(id.data, id.size) | 1 : 1,
                                      host.size ? rt_hash(host.data, host.size) : 0};
}

void broker_probe_evidence_write(struct rt_writer *writer,
                                 const struct broker_probe_evidence *evidence) {
    rt_write_be64(writer, (uint64_t)evidence->first_offset);
    rt_write_be64(writer, (uint64_t)evidence->offset);
    rt_write_be32(writer, evidence->stalled_s);
    rt_write_u8(writer, evidence->has_hung);
}

struct broker_probe_evidence broker_probe_evidence_read(struct rt_reader *reader) {
    struct broker_probe_evidence evidence = {0};
    evidence.first_offset = (int64_t)rt_read_be64(reader);
    evidence.offset = (int64_t)rt_read_be64(reader);
    evidence.stalled_s = rt_read_be32(reader);
    evidence.has_hung = rt_read_u8(reader) & 1;
    return rt_reader_failed(reader) ? (struct broker_probe_evidence){0} : evidence;
}

static bool has_evidence(const struct broker_probe *probe) {
    return probe->evidence.stalled_s || probe->evidence.has_hung;
}

void broker_probe_prepare(const struct broker_probe *probe, struct broker_remote_call *call,
                          struct rt_arena *arena) {
    struct rt_buf bytes = {0};
    struct rt_writer writer = rt_writer_into(&bytes);
    rt_write_be32(&writer, probe->client.id);
    rt_write_be32(&writer, probe->client.host);
    rt_write_be32(&writer, probe->valid_s);
    rt_write_u8(&writer,
                (probe->is_idle ? FLAG_IDLE : 0) | (has_evidence(probe) ? FLAG_EVIDENCE : 0));
    if (has_evidence(probe)) broker_probe_evidence_write(&writer, &probe->evidence);
    rt_write_bytes(&writer, probe->subscription);
    call->handler = HANDLER;
    call->bytes = rt_arena_copy(arena, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
}

// THE GROUPS OF A LOOP. They are kept by the names of their topics, and expire.

struct group {
    struct broker_uncommitted shown;
    UT_hash_handle hh;
    struct broker_client_key client;
    int64_t first_offset;
    uint64_t progress;
    uint64_t expires_ns;
    uint64_t stalled_since_ns, idle_since_ns;  // 0: no record waits; it has members
    uint64_t inherited_s;                      // of the stall, at former owners
    bool has_first_offset;  // from a former owner, where the client has fetched before
    bool has_own_host;                         // the client has fetched from the member's host
    char subscription[];
};

struct partition {
    UT_hash_handle hh;
    struct group *groups;  // uthash by subscription
    char name[];
};

struct table {
    struct broker_common common;
    struct partition *partitions;  // uthash by full name
    struct rt_timer sweep;
};

static void expired_free(struct table *self, uint64_t now_ns) {
    struct partition *partition, *next_partition;
    struct group *group, *next;
    HASH_ITER (hh, self->partitions, partition, next_partition) {
        HASH_ITER (hh, partition->groups, group, next) {
            if (group->expires_ns > now_ns) continue;
            HASH_DEL(partition->groups, group);
            rt_free(group);
        }
        if (partition->groups) continue;
        HASH_DEL(self->partitions, partition);
        rt_free(partition);
    }
}

static void sweep_fire(struct rt_timer *timer) {
    struct table *self = rt_container_of(timer, struct table, sweep);
    expired_free(self, rt_loop_now(self->common.topics->loop));
    if (self->partitions) rt_timer_after(timer, SWEEP_S * RT_NS_PER_S);
}

static void on_loop_stop(struct broker_common *common) {
    struct table *self = rt_container_of(common, struct table, common);
    rt_timer_cancel(&self->sweep);
    expired_free(self, UINT64_MAX);
    rt_free(self);
}

static const struct broker_feature_kind kind = {.name = "uncommitted groups",
                                                .on_loop_stop = on_loop_stop};

static struct table *table_get_or_add(struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &kind);
    if (common) return rt_container_of(common, struct table, common);
    struct table *self = RT_NEW(struct table);
    rt_timer_init(&self->sweep, topics->loop, sweep_fire, "service.uncommitted");
    broker_common_add(topics, &self->common, &kind);
    return self;
}

static struct partition *partition_find(const struct broker_topic *topic) {
    struct broker_common *common = broker_common_of(topic->topics, &kind);
    struct partition *found = NULL;
    if (!common) return NULL;
    const struct table *self = rt_container_of(common, struct table, common);
    HASH_FIND(hh, self->partitions, topic->name.full.data, topic->name.full.size, found);
    return found;
}

static struct partition *partition_add(const struct broker_topic *topic) {
    struct table *self = table_get_or_add(topic->topics);
    const struct rt_bytes name = topic->name.full;
    struct partition *partition = rt_alloc_zero(1, sizeof(*partition) + name.size);
    if (!self->partitions) rt_timer_after(&self->sweep, SWEEP_S * RT_NS_PER_S);
    memcpy(partition->name, name.data, name.size);
    HASH_ADD_KEYPTR(hh, self->partitions, partition->name, name.size, partition);
    return partition;
}

// Adds only a group with members or evidence, and only if the topic is below its limit of groups.
// Otherwise returns NULL.
static struct group *group_get_or_add(const struct broker_topic *topic,
                                      const struct broker_probe *probe) {
    const struct rt_bytes name = probe->subscription;
    struct partition *partition = partition_find(topic);
    struct group *group = NULL;
    if (!partition) partition = partition_add(topic);
    HASH_FIND(hh, partition->groups, name.data, name.size, group);
    if (group || (probe->is_idle && !has_evidence(probe)) ||
        HASH_COUNT(partition->groups) >= BROKER_MIRRORS_MAX)
        return group;
    group = rt_alloc_zero(1, sizeof(*group) + name.size + 1);
    memcpy(group->subscription, name.data, name.size);
    group->shown.subscription = group->subscription;
    HASH_ADD_KEYPTR(hh, partition->groups, group->subscription, name.size, group);
    return group;
}

static bool has_subscription(const struct broker_topic *topic, struct rt_bytes name) {
    const struct broker_subscription *found = NULL;
    HASH_FIND(hh, topic->subscriptions, name.data, name.size, found);
    return found;
}

const struct broker_uncommitted *broker_uncommitted_next(
    const struct broker_topic *topic, const struct broker_uncommitted *previous) {
    const struct partition *partition = previous ? NULL : partition_find(topic);
    const struct group *at = partition ? partition->groups : NULL;
    if (previous) at = rt_container_of(previous, const struct group, shown)->hh.next;
    while (at && (at->expires_ns <= rt_loop_now(topic->loop) ||
                  has_subscription(topic, rt_bytes_of(at->subscription))))
        at = at->hh.next;
    return at ? &at->shown : NULL;
}

// JUDGING. If several clients have the member's key, the best one counts, so that doubt raises no
// alert.

struct fetches {
    size_t count;
    int64_t first_offset, offset;
    uint64_t progress, fetched_ns;
};

static struct fetches client_fetches_summarize(const struct broker_topic *topic,
                                               struct broker_client_key client,
                                               bool takes_any_host) {
    struct fetches found = {0};
    for (const struct broker_worker_item *item = NULL;
         (item = broker_worker_item_next(topic, item));) {
        const struct broker_poll_worker *worker = item->worker;
        if (worker->client.id != client.id ||
            (!takes_any_host && worker->client.host != client.host))
            continue;
        found.count++;
        found.progress += (uint64_t)item->offset;
        if (item->offset > found.offset) found.offset = item->offset;
        if (item->first_offset > found.first_offset) found.first_offset = item->first_offset;
        if (worker->visited_ns > found.fetched_ns) found.fetched_ns = worker->visited_ns;
    }
    return found;
}

// Behind NAT a client has another address at each broker.
static struct fetches group_client_fetches_of(struct group *group, const struct broker_topic *topic,
                                              struct broker_client_key client) {
    if (client.id != group->client.id || client.host != group->client.host)
        group->has_own_host = group->has_first_offset = false;
    group->client = client;
    const struct fetches own = client_fetches_summarize(topic, client, false);
    group->has_own_host |= own.count > 0;
    return group->has_own_host ? own : client_fetches_summarize(topic, client, true);
}

// The lag of a member that has never fetched is the whole log.
static void lag_update(struct group *group, const struct broker_topic *topic,
                       const struct broker_offset_bounds *bounds, uint64_t now_ns) {
    struct broker_uncommitted *shown = &group->shown;
    if (shown->offset < bounds->start) shown->offset = bounds->start;
    if (shown->offset >= bounds->stable) group->stalled_since_ns = 0;
    if (!group->stalled_since_ns) group->inherited_s = 0;
    if (shown->offset < bounds->stable && !group->stalled_since_ns)
        group->stalled_since_ns = now_ns;
    shown->records = (uint64_t)broker_offsets_count_between(topic, shown->offset, bounds->end);
    shown->stalled_s = group->stalled_since_ns
                           ? group->inherited_s + (now_ns - group->stalled_since_ns) / RT_NS_PER_S
                           : 0;
}

static void member_progress_update(struct group *group, const struct fetches *fetches) {
    if (group->shown.is_idle) group->has_first_offset = false;
    group->idle_since_ns = 0;
    group->shown.is_idle = false;
    if (!fetches->count) return;
    if (fetches->progress != group->progress) group->stalled_since_ns = 0;
    group->progress = fetches->progress;
    if (!group->has_first_offset) group->first_offset = fetches->first_offset;
    group->shown.offset = fetches->offset;
}

static bool has_member_hung(const struct group *group, const struct fetches *fetches,
                            uint64_t now_ns) {
    return group->shown.stalled_s >= HUNG_STALL_S ||
           (fetches->count && now_ns - fetches->fetched_ns >= HUNG_SILENCE_S * RT_NS_PER_S);
}

// Adopts the probe's evidence. Used when another broker has owned the partition since this broker's
// last probe.
static void stall_evidence_inherit(struct group *group, const struct broker_probe *probe,
                                   uint64_t now_ns) {
    const struct broker_probe_evidence *evidence = &probe->evidence;
    group->client = probe->client;
    group->first_offset = evidence->first_offset;
    group->has_first_offset = evidence->offset > 0;
    group->progress = (uint64_t)evidence->offset;
    group->stalled_since_ns = now_ns;
    group->idle_since_ns = 0;
    group->shown.offset = evidence->offset;
    group->shown.stalled_s = group->inherited_s = evidence->stalled_s;
    group->shown.is_idle = evidence->has_hung;
}

static enum broker_probe_result group_probe(struct group *group, struct broker_topic *topic,
                                            const struct broker_probe *probe) {
    const uint64_t now_ns = rt_loop_now(topic->loop);
    if (has_evidence(probe) &&
        (group->expires_ns <= now_ns || (probe->evidence.has_hung && !group->shown.is_idle)))
        stall_evidence_inherit(group, probe, now_ns);
    const struct fetches fetches = group_client_fetches_of(group, topic, probe->client);
    struct broker_uncommitted *shown = &group->shown;
    struct broker_offset_bounds bounds;
    if (!broker_offsets_bounds(topic, &bounds) || bounds.start < 0) return BROKER_PROBE_FOLLOWED;
    group->expires_ns = now_ns + probe->valid_s * RT_NS_PER_S;
    if (!probe->is_idle) {
        member_progress_update(group, &fetches);
    } else if (!shown->is_idle && has_member_hung(group, &fetches, now_ns)) {
        shown->is_idle = true;
        shown->offset = group->first_offset;
    } else if (!shown->is_idle) {
        if (!group->idle_since_ns) group->idle_since_ns = now_ns;
        shown->records = shown->stalled_s = group->stalled_since_ns = 0;
        if (fetches.count && now_ns - group->idle_since_ns < UNDECIDED_MAX_S * RT_NS_PER_S)
            return BROKER_PROBE_FOLLOWED;
        group->expires_ns = 0;
        return BROKER_PROBE_FORGOTTEN;
    }
    lag_update(group, topic, &bounds, now_ns);
    return shown->is_idle && group->stalled_since_ns ? BROKER_PROBE_ABANDONED
                                                     : BROKER_PROBE_FOLLOWED;
}

// THE CALL

struct serving {
    struct broker_remote_request *request;
    struct broker_probe probe;
    struct broker_wait wait;
};

static void serving_end(struct serving *self, rt_err err, enum broker_probe_result result) {
    const struct broker_refusal refusal = {BROKER_REASON_NOT_READY, rt_err_text(err)};
    struct rt_buf answer = {0};
    struct rt_writer writer = rt_writer_into(&answer);
    rt_write_u8(&writer, (uint8_t)result);
    broker_probe_evidence_write(&writer, &self->probe.evidence);
    broker_remote_answer(self->request, err ? &refusal : NULL, rt_buf_bytes(&answer));
    rt_buf_fini(&answer);
    rt_free(self);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct serving *self = rt_container_of(wait, struct serving, wait);
    const struct broker_probe *probe = &self->probe;
    struct broker_topic *topic = wait->topic;
    if (!err && (topic->state != BROKER_TOPIC_READY || topic->topics->is_closing)) err = RT_EAGAIN;
    if (err) return serving_end(self, err == RT_ENOTFOUND ? RT_OK : err, BROKER_PROBE_FORGOTTEN);
    bool lacks_mirror = broker_mirror_traits_of(probe->subscription) &&
                        broker_subscription_is_valid(probe->subscription) &&
                        !has_subscription(topic, probe->subscription);
    struct group *group = lacks_mirror ? group_get_or_add(topic, probe) : NULL;
    if (!group) return serving_end(self, RT_OK, BROKER_PROBE_FORGOTTEN);
    const enum broker_probe_result result = group_probe(group, topic, probe);
    self->probe.evidence =
        (struct broker_probe_evidence){group->first_offset, group->shown.offset,
                                       (uint32_t)group->shown.stalled_s, group->shown.is_idle};
    serving_end(self, RT_OK, result);
}

static void probe_serve(struct broker_remote_request *request) {
    struct rt_reader reader = rt_reader_over(request->bytes);
    struct serving *self = RT_NEW(struct serving);
    self->request = request;
    self->probe.client.id = rt_read_be32(&reader);
    self->probe.client.host = rt_read_be32(&reader);
    self->probe.valid_s = rt_read_be32(&reader);
    if (self->probe.valid_s > VALID_MAX_S) self->probe.valid_s = VALID_MAX_S;
    const uint8_t flags = rt_read_u8(&reader);
    self->probe.is_idle = flags & FLAG_IDLE;
    if (flags & FLAG_EVIDENCE) self->probe.evidence = broker_probe_evidence_read(&reader);
    self->probe.subscription = rt_read_rest(&reader);
    if (rt_reader_failed(&reader) || !request->topic->is_persistent ||
        broker_topic_is_internal(request->topic))
        return serving_end(self, RT_OK, BROKER_PROBE_FORGOTTEN);
    self->wait.done = on_topic_loaded;
    broker_topic_get(request->service->topics, request->topic, &self->wait, false);
}

void broker_probes_serve(struct broker_service *service) {
    broker_remote_handler_add(service,
                              &(struct broker_remote_handler){.name = HANDLER, .run = probe_serve});
}
