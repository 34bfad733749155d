#include "broker/features/queues/shared/stats.h"

#include "broker/topic/topic.h"

bool broker_feature_stats_collect(const struct broker_topic *topic,
                                  const struct broker_subscription *subscription,
                                  struct broker_feature_stats *stats) {
    bool has_any = false;
    for (const struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (!feature->kind->add_stats) continue;
        if (!has_any) *stats = (struct broker_feature_stats){0};
        has_any = true;
        feature->kind->add_stats(feature, subscription, stats);
    }
    return has_any;
}
