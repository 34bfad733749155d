#include "broker/features/offsets/timestamp_bound.h"

#include "broker/features/offsets/state.h"
#include "broker/features/offsets/survey.h"
#include "broker/topic/log_rules.h"

enum { LATE_MS = 60000 };  // a timestamp that is no older is recent

int64_t broker_timestamp_bound(const struct broker_publish *publish) {
    const struct broker_entry_facts *facts = publish->facts;
    const int64_t timestamp = broker_entry_latest_timestamp(facts);
    const bool is_of_kafka = facts->needs_conversion || facts->has_form_mark;
    if (facts->is_marker || (is_of_kafka && timestamp > 0 && !facts->is_replicated))
        return timestamp;
    const int64_t now_ms = (int64_t)broker_stats_now_ms(publish->topic->topics);
    if (timestamp >= now_ms - LATE_MS) return timestamp;
    return broker_topic_log_configs(publish->topic).may_retain_by_timestamps ? now_ms : timestamp;
}
