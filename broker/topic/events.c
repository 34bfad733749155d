#include "broker/topic/events.h"

void broker_topic_report_entry_event(struct broker_topic *topic, const struct broker_event *event) {
    if (!event->first || event->first > event->last) return;
    for (struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        if (feature->kind->on_entry_event) feature->kind->on_entry_event(feature, event);
    }
}
