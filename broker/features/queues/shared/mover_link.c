#include "broker/features/queues/shared/mover_link.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/features/queues/shared/topic_id.h"
#include "broker/features/replication/shadows.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    // The mover has lower limits, so the producer's queue is never full.
    QUEUE_COUNT = 1 << 20,
    QUEUE_BYTES = 1 << 30
};

// CLOSING

static void on_producer_closed(struct rt_task *task) {
    struct mover_link *link = rt_container_of(task, struct mover_link, closed);
    link->producer = NULL;
    replication_peer_drop(link->peer);
    link->peer = NULL;
    link->state = MOVER_CLOSED;
    link->changed(link);
}

void mover_link_close(struct mover_link *link) {
    if (link->state == MOVER_CLOSED || link->state == MOVER_CLOSING) return;
    link->state = MOVER_CLOSING;
    queue_id_query_cancel(link->id_query);
    link->id_query = NULL;
    replication_schemas_forget(&link->schemas);
    rt_task_init(&link->closed, on_producer_closed, "broker.mover_closed");
    client_producer_close(link->producer, &link->closed);
}

void mover_link_fail(struct mover_link *link, const char *why) {
    if (link->is_ending || link->state == MOVER_CLOSING) return;
    snprintf(link->trouble, sizeof(link->trouble), "%s", why);
    link->all_failures++;
    if (++link->failures == MOVER_REPORTED_AFTER)
        rt_log_warn("broker", "messages cannot be moved and stay topic=%s target=%s why=%s",
                    link->topic->full, link->target, link->trouble);
    rt_timer_backoff(&link->pause, RT_RETRY_SHORT, link->failures);
    mover_link_close(link);
}

void mover_link_clear_failures(struct mover_link *link) {
    if (link->failures >= MOVER_REPORTED_AFTER)
        rt_log_info("broker", "messages wait for their target no more topic=%s target=%s",
                    link->topic->full, link->target);
    link->failures = 0;
    link->trouble[0] = '\0';
}

void mover_link_end(struct mover_link *link) {
    link->is_ending = true;
    rt_timer_cancel(&link->pause);
    mover_link_close(link);
}

void mover_link_fini(struct mover_link *link) {
    assert(link->is_ending && link->state == MOVER_CLOSED);
    if (link->user.remote) replication_remote_leave(&link->user);
}

// EVENTS OF THE PRODUCER

static void on_producer_interrupted(struct client_producer_owner *owner, const char *why) {
    mover_link_fail(rt_container_of(owner, struct mover_link, events), why);
}

static void on_producer_ended(struct client_producer_owner *owner, client_result result,
                              const char *why) {
    on_producer_interrupted(owner, why && *why ? why : client_result_text(result));
}

static void on_target_id_read(void *owner, rt_err err, const char *id) {
    struct mover_link *link = owner;
    link->id_query = NULL;
    if (err && err != RT_ENOTFOUND) return mover_link_fail(link, "its record cannot be read");
    if (err || strcmp(id, link->target_id) != 0) return mover_link_fail(link, "it was deleted");
    link->state = MOVER_OPEN;
    link->changed(link);
}

// Checks the target's id once the producer is open. That suffices: a matching target existed all
// along, and a later deletion interrupts the producer.
static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    struct mover_link *link = rt_container_of(owner, struct mover_link, events);
    if (result) {
        link->needs_schema = result == client_result_of(PROTO_PULSAR_ERR_INCOMPATIBLE_SCHEMA);
        return on_producer_ended(owner, result, why);
    }
    if (link->target_id) {
        link->id_query = queue_id_query_start(link->topic->topics, rt_bytes_of(link->target),
                                              on_target_id_read, link);
        return;
    }
    link->state = MOVER_OPEN;
    link->changed(link);
}

// The target has migrated to another cluster, which has other versions of schemas.
static void on_producer_reopened(struct client_producer_owner *owner) {
    struct mover_link *link = rt_container_of(owner, struct mover_link, events);
    replication_schemas_forget(&link->schemas);
    link->changed(link);
}

static void on_schema_registered(struct replication_schemas *schemas, const char *why) {
    struct mover_link *link = rt_container_of(schemas, struct mover_link, schemas);
    char text[sizeof(link->trouble)];
    if (!why) return link->changed(link);
    snprintf(text, sizeof(text), "the schema of the next message cannot be registered: %s", why);
    mover_link_fail(link, text);
}

// OPENING

// Prints the producer's name. With deduplication it includes everything that determines an entry's
// partition. Otherwise a resent entry could reach a partition that has seen a higher sequence id,
// and be dropped as a duplicate.
static void name_print(struct mover_link *link, struct rt_buf *name) {
    rt_buf_print(name, QUEUE_MOVER_PREFIX "%s.", link->purpose);
    if (link->deduplicates)
        rt_buf_print(name, "%08" PRIx32 ".%" PRId64 ".%" PRIu64 ".%" PRIu32 ".%d",
                     broker_key_hash(link->topic->name.full), link->series.ledger,
                     link->series.ledger_ms, link->series.routing.partitions,
                     (int)link->series.routing.hashing);
    else
        rt_buf_print(name, "%016" PRIx64, rt_random_below(rt_loop_random(link->loop), UINT64_MAX));
    rt_buf_append(name, RT_BYTES("", 1));
}

static bool is_partition_name(const char *full) {
    struct broker_name name;
    return !broker_name_parse(rt_bytes_of(full), &name) && name.partition >= 0;
}

static void producer_open(struct mover_link *link) {
    struct rt_buf name = {0};
    name_print(link, &name);
    struct proto_pulsar_property properties[3] = {
        {RT_BYTES_LITERAL("source"), link->topic->name.full}};
    size_t count = 1;
    if (link->subscription)
        properties[count++] = (struct proto_pulsar_property){RT_BYTES_LITERAL(QUEUE_MOVER_HOLDER),
                                                             rt_bytes_of(link->subscription)};
    if (link->target_id || (link->series.routing.partitions && !link->uses_mark))
        properties[count++] = (struct proto_pulsar_property){
            RT_BYTES_LITERAL(QUEUE_MOVER_PARTITIONED), RT_BYTES_LITERAL("true")};
    const struct client_producer_options options = {
        .topic = link->target,
        .name = (const char *)name.data,
        .initial_subscription = link->subscription,
        .no_batching = true,
        .expects_topic = link->target_id && !is_partition_name(link->target),
        .adopts_schema = link->needs_schema,
        .pending_max = QUEUE_COUNT,
        .pending_bytes_max = QUEUE_BYTES,
        .send_timeout_ms = RT_NO_TIMEOUT,
        .properties = properties,
        .properties_count = count};
    link->state = MOVER_OPENING;
    link->producer = client_producer_open(link->peer->client, &options, &link->events);
    rt_buf_fini(&name);
}

bool mover_link_is_open_for_series(const struct mover_link *link, struct mover_series series) {
    return link->state == MOVER_OPEN && link->series.ledger == series.ledger &&
           link->series.ledger_ms == series.ledger_ms &&
           mover_routing_equal(link->series.routing, series.routing);
}

void mover_link_open(struct mover_link *link, struct mover_series series) {
    struct broker_topics *topics = link->topic->topics;
    if (link->state == MOVER_OPEN) return mover_link_close(link);
    if (link->state != MOVER_CLOSED || rt_timer_is_armed(&link->pause)) return;
    if (!link->user.remote) {
        struct replication_remotes *own = broker_own_cluster(topics);
        if (!own) return mover_link_fail(link, "the broker does not serve clients yet");
        replication_remote_join(own, topics->spaces.cluster, &link->user);
    }
    link->series = series;
    link->peer = replication_peer_hold(&link->user);
    if (link->peer) producer_open(link);  // otherwise on_client_changed follows
}

static void on_client_changed(struct replication_remote_user *user) {
    struct mover_link *link = rt_container_of(user, struct mover_link, user);
    mover_link_close(link);
    if (!link->is_ending) link->changed(link);
}

static void pause_fire(struct rt_timer *timer) {
    struct mover_link *link = rt_container_of(timer, struct mover_link, pause);
    link->changed(link);
}

void mover_link_init(struct mover_link *link) {
    link->loop = link->topic->loop;
    link->user.changed = on_client_changed;
    link->schemas = (struct replication_schemas){
        .topic = link->topic, .copied = on_schema_registered, .passes_deleted = true};
    link->events = (struct client_producer_owner){.opened = on_producer_opened,
                                                  .reopened = on_producer_reopened,
                                                  .ended = on_producer_ended,
                                                  .interrupted = on_producer_interrupted};
    rt_timer_init(&link->pause, link->loop, pause_fire, "broker.mover_pause");
}
