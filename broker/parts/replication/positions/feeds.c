#include "broker/parts/replication/positions/feeds.h"

#include "broker/catalog/policies/standby.h"
#include "broker/parts/clock.h"
#include "broker/parts/replication/positions/group_state.h"
#include "broker/parts/replication/positions/late.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/queue_topic.h"

// A feed has read the subscription. 1: without standby mode, and has not led or followed since.
#define FEED_WAS_ALONE "geminga.feedWasAlone"

void replication_feed_note_consumer(struct broker_subscription *subscription) {
    const enum broker_standby_role role = subscription->topic->settings.standby;
    const int64_t is_alone = role == BROKER_STANDBY_OFF;
    int64_t was_alone = 0;
    if (!subscription->cursor || !broker_subscription_feeds_queue(subscription)) return;
    if (role <= BROKER_STANDBY_ACTIVE ||
        !managed_cursor_number(subscription->cursor, FEED_WAS_ALONE, &was_alone))
        managed_cursor_set_number(subscription->cursor, FEED_WAS_ALONE, &is_alone);
}

bool replication_feeds_here(const struct broker_subscription *subscription) {
    int64_t was_alone = 0;
    return subscription->cursor && broker_subscription_feeds_queue(subscription) &&
           !broker_subscription_is_replicated(subscription) &&
           (managed_cursor_number(subscription->cursor, FEED_WAS_ALONE, &was_alone) ||
            !(replication_group_load(subscription).flags & REPLICATION_GROUP_IS_COMMON));
}

// Whether the queue is local, or is exempt from standby mode by its name.
static bool is_fed_apart(const struct broker_subscription *feed) {
    const struct broker_topic *topic = feed->topic;
    struct broker_name queue = topic->name;
    queue.local = RT_BYTES(feed->name, (size_t)(strrchr(feed->name, '.') - feed->name));
    queue.partition = -1;
    return broker_namespace_sharing(&topic->topics->spaces, &topic->name).keeps_queues_local ||
           broker_standby_exempts(&queue);
}

void feed_note_copy(struct broker_subscription *feed) {
    if (!is_fed_apart(feed)) log_start_suspend(feed);
}

bool replication_feed_join(struct broker_subscription *feed) {
    static const int64_t yes = 1;
    if (feed->topic->settings.standby != BROKER_STANDBY_FOLLOWS || is_fed_apart(feed)) return false;
    if (replication_is_group(feed)) return true;
    replication_late_note(feed);
    managed_cursor_set_number(feed->cursor, REPLICATION_SHARE_MARK, &yes);
    return true;
}

bool replication_feed_take_restart(struct broker_subscription *feed) {
    static const int64_t no = 0;
    int64_t was_alone = 0;
    if (!managed_cursor_number(feed->cursor, FEED_WAS_ALONE, &was_alone)) return false;
    managed_cursor_set_number(feed->cursor, FEED_WAS_ALONE, &no);
    return was_alone;
}

// WHAT A CHANGE OF ROLES AWAITS

static const char behind[] = "an AMQP queue has not taken all messages of its x-pulsar-topic";

const char *replication_feeds_drain(const struct broker_topic *topic, uint64_t last) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (replication_feeds_here(at) && broker_subscription_backlog(at) &&
            broker_subscription_acks(at)->done < last)
            return behind;
    }
    return NULL;
}

// Returns the first ordinal behind `passed` that a feed has not acknowledged; UINT64_MAX: no feed.
static uint64_t next_unfed(const struct broker_topic *topic, uint64_t passed) {
    uint64_t first = UINT64_MAX;
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!replication_feeds_here(at) || is_fed_apart(at)) continue;
        const uint64_t open = broker_acks_next_open(broker_subscription_acks(at), passed + 1);
        if (open < first) first = open;
    }
    return first;
}

// This cluster's own messages do not count: they keep coming, and may be delayed. The search goes
// on at its last read, since the cache of origins may be too small for the backlog.
const char *replication_feeds_pass_copies(const struct broker_topic *topic) {
    struct positions *self = positions_of(topic);
    if (!self || broker_standby_exempts(&topic->name)) return NULL;
    const struct rt_bytes own = rt_bytes_of(topic->topics->spaces.cluster);
    const uint64_t first = next_unfed(topic, 0), last = broker_clock_last_copy(topic);
    if (first < self->unfed.first) self->unfed.searched = 0;  // a feed is new or was rewound
    self->unfed.first = first;
    struct origin_run run = {.last = self->unfed.searched};
    for (uint64_t at; (at = next_unfed(topic, run.last)) <= last;) {
        if (!origins_find(&self->origins, at, &run)) {
            self->unfed.searched = at - 1;
            origins_read(&self->origins, at);
            return behind;
        }
        if (run.kind != ORIGIN_VOID && !rt_bytes_equal(run.origin.cluster, own)) return behind;
    }
    return NULL;
}
