#include "broker/topic/events.h"

void broker_topic_happened(struct broker_topic *topic, const struct broker_event *event) {
    if (!event->first || event->first > event->last) return;
    for (struct broker_part *part = topic->parts; part; part = part->next) {
        if (part->kind->on_entry_event) part->kind->on_entry_event(part, event);
    }
}
