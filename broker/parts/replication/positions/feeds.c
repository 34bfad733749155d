#include "broker/parts/replication/positions/feeds.h"

#include "broker/catalog/policies/standby.h"
#include "broker/parts/clock.h"
#include "broker/parts/replication/positions/group_state.h"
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

bool replication_feed_join(struct broker_subscription *feed) {
    static const int64_t yes = 1;
    if (feed->topic->settings.standby != BROKER_STANDBY_FOLLOWS || is_fed_apart(feed)) return false;
    if (!replication_is_group(feed))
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

// This cluster's own messages do not count: they keep coming, and may be delayed.
static bool has_passed_copies(const struct broker_subscription *feed, struct origins *origins) {
    const struct rt_bytes own = rt_bytes_of(feed->topic->topics->spaces.cluster);
    const struct broker_acks *acks = broker_subscription_acks(feed);
    const uint64_t last = broker_clock_last_copy(feed->topic);
    struct origin_run run = {.last = acks->done};
    for (uint64_t at; (at = broker_acks_next_open(acks, run.last + 1)) <= last;) {
        if (!origins_find(origins, at, &run)) {
            origins_read(origins, at);
            return false;
        }
        if (run.kind != ORIGIN_VOID && !rt_bytes_equal(run.origin.cluster, own)) return false;
    }
    return true;
}

const char *replication_feeds_pass_copies(const struct broker_topic *topic) {
    struct positions *positions = positions_of(topic);
    if (!positions || broker_standby_exempts(&topic->name)) return NULL;
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (replication_feeds_here(at) && !is_fed_apart(at) &&
            !has_passed_copies(at, &positions->origins))
            return behind;
    }
    return NULL;
}
