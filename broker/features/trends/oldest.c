#include "broker/features/trends/oldest.h"

#include "broker/features/offsets/offsets.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/topic/sampled.h"
#include "broker/topic/topic.h"

enum { SEARCHES_MAX = 8 };  // under way on a loop

struct searches {
    struct broker_common common;
    struct rt_list waiting;
    unsigned running;
};

// A search refers to its subscription and topic by name. The subscription may go away at any time,
// and the topic while the search waits.
struct search {
    struct rt_list link;
    struct broker_topics *topics;
    char *topic, *subscription;
    uint64_t done, last;
    struct broker_offset_query query;
};

static void search_free(struct search *search) {
    rt_free(search->topic);
    rt_free(search->subscription);
    rt_free(search);
}

static void on_loop_stop(struct broker_common *common) {
    struct searches *self = rt_container_of(common, struct searches, common);
    for (struct rt_list *node; (node = rt_list_pop_front(&self->waiting));)
        search_free(rt_container_of(node, struct search, link));
    rt_free(self);
}

static const struct broker_feature_kind kind = {.name = "oldest records",
                                                .on_loop_stop = on_loop_stop};

// Returns NULL once the topics are closing.
static struct searches *searches_of(struct broker_topics *topics) {
    if (topics->is_closing) return NULL;
    struct broker_common *common = broker_common_of(topics, &kind);
    if (common) return rt_container_of(common, struct searches, common);
    struct searches *self = RT_NEW(struct searches);
    rt_list_init(&self->waiting);
    broker_common_add(topics, &self->common, &kind);
    return self;
}

static struct broker_sampled_oldest *sampled_oldest_of(
    const struct broker_subscription *subscription) {
    return &broker_traffic_sampled(subscription->out)->subscription.oldest;
}

static uint64_t last_ordinal_of(const struct broker_subscription *subscription) {
    return broker_ledger_list_last(managed_ledger_spans(subscription->topic->log));
}

// Returns NULL unless the subscription that has asked for the search is still there.
static struct broker_subscription *subscription_of(const struct search *search) {
    struct broker_topic *topic = broker_topic_find(search->topics, rt_bytes_of(search->topic));
    if (!topic || topic->state != BROKER_TOPIC_READY) return NULL;
    struct broker_subscription *found =
        broker_topic_subscription(topic, rt_bytes_of(search->subscription));
    return found && found->out && sampled_oldest_of(found)->is_wanted ? found : NULL;
}

static void searches_advance(struct searches *self);

static void on_oldest_message_found(struct broker_offset_query *query, rt_err err) {
    struct search *search = rt_container_of(query, struct search, query);
    struct searches *self = searches_of(search->topics);
    const struct broker_subscription *subscription = self ? subscription_of(search) : NULL;
    if (subscription && err)
        *sampled_oldest_of(subscription) = (struct broker_sampled_oldest){0};
    else if (subscription)
        *sampled_oldest_of(subscription) =
            (struct broker_sampled_oldest){.done = search->done,
                                           .last = search->last,
                                           .offset = query->answer.offset,
                                           .published_ms = query->answer.timestamp,
                                           .found_ms = broker_stats_now_ms(search->topics)};
    search_free(search);
    if (!self) return;
    self->running--;
    searches_advance(self);
}

static void search_start(struct search *search, const struct broker_subscription *subscription) {
    struct broker_topic *topic = subscription->topic;
    search->done = broker_subscription_acks(subscription)->done;
    search->last = last_ordinal_of(subscription);
    search->query = (struct broker_offset_query){
        .query = {.subject = BROKER_OFFSET_BEHIND_POSITION,
                  .position = broker_position_of(managed_ledger_spans(topic->log), search->done),
                  .reads_uncommitted = true,
                  .dates_next_record = true},
        .done = on_oldest_message_found};
    broker_offsets_query(topic, &search->query);
}

static void searches_advance(struct searches *self) {
    while (self->running < SEARCHES_MAX && !rt_list_is_empty(&self->waiting)) {
        struct search *search =
            rt_container_of(rt_list_pop_front(&self->waiting), struct search, link);
        const struct broker_subscription *subscription = subscription_of(search);
        self->running += subscription != NULL;
        if (subscription)
            search_start(search, subscription);
        else
            search_free(search);
    }
}

static bool is_sample_current(const struct broker_subscription *subscription) {
    const struct broker_sampled_oldest *result = sampled_oldest_of(subscription);
    return result->found_ms && result->done == broker_subscription_acks(subscription)->done &&
           (result->published_ms >= 0 || result->last == last_ordinal_of(subscription));
}

void broker_oldest_sample(struct broker_subscription *subscription) {
    struct broker_topic *topic = subscription->topic;
    struct broker_offset_bounds bounds;
    bool has_backlog = broker_subscription_backlog(subscription) > 0;
    if (!has_backlog && !subscription->out) return;
    (void)broker_traffic_of(&subscription->out, topic);
    struct broker_sampled_oldest *result = sampled_oldest_of(subscription);
    if (result->is_wanted || is_sample_current(subscription)) return;
    struct searches *self = searches_of(topic->topics);
    if (!self || !has_backlog || !broker_offsets_bounds(topic, &bounds) ||
        managed_ledger_reads_tiered(topic->log, broker_subscription_acks(subscription)->done + 1)) {
        result->found_ms = 0;
        return;
    }
    struct search *search = RT_NEW(struct search);
    *search = (struct search){.topics = topic->topics,
                              .topic = rt_strdup(topic->full),
                              .subscription = rt_strdup(subscription->name)};
    result->is_wanted = true;
    rt_list_push_back(&self->waiting, &search->link);
    searches_advance(self);
}

bool broker_oldest_get(const struct broker_subscription *subscription,
                       struct broker_oldest *oldest) {
    if (!subscription->out || !sampled_oldest_of(subscription)->found_ms) return false;
    const struct broker_sampled_oldest *result = sampled_oldest_of(subscription);
    bool holds = is_sample_current(subscription), has_record = result->published_ms >= 0;
    uint64_t at_ms = holds ? broker_stats_now_ms(subscription->topic->topics) : result->found_ms;
    *oldest = (struct broker_oldest){
        .done = result->done, .offset = result->offset, .is_absent = holds && !has_record};
    if (has_record && at_ms > (uint64_t)result->published_ms)
        oldest->age_s = (at_ms - (uint64_t)result->published_ms) / 1000;
    return true;
}
