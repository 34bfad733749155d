#include "broker/parts/replication/positions/feeds.h"

#include "broker/parts/replication/positions/group_state.h"
#include "broker/parts/replication/replication.h"
#include "broker/standby_names.h"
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
    const char *suffix = strrchr(feed->name, '-');
    return broker_namespace_sharing(&topic->topics->spaces, &topic->name).keeps_queues_local ||
           (suffix && rt_bytes_equal(RT_BYTES(suffix, (size_t)(strrchr(suffix, '.') - suffix)),
                                     RT_BYTES_LITERAL(BROKER_UNSENT_SUFFIX)));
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
