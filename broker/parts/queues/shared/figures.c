#include "broker/parts/queues/shared/figures.h"

#include "broker/topic/topic.h"

bool broker_figures_collect(const struct broker_topic *topic,
                            const struct broker_subscription *subscription,
                            struct broker_figures *figures) {
    bool has_any = false;
    for (const struct broker_part *part = topic->parts; part; part = part->next) {
        if (!part->kind->add_stats) continue;
        if (!has_any) *figures = (struct broker_figures){0};
        has_any = true;
        part->kind->add_stats(part, subscription, figures);
    }
    return has_any;
}
