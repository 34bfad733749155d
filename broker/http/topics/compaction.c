// Starts the compaction of a topic and tells how it went.
#include "broker/names/state_topics.h"
#include "broker/features/compaction/compaction.h"

#include "broker/http/call/fields.h"
#include "broker/http/topics/topic_call.h"

static void each_topic_compact(struct topic_call *self) {
    if (broker_name_is_own_log(&self->name)) return topic_refuse(self, 405, BROKER_OWN_LOG_REFUSAL);
    rt_err err = broker_compaction_start(self->topic);
    if (err == RT_EBUSY) return topic_refuse(self, 409, "Compaction already in progress");
    if (err) return topic_refuse(self, 503, "The topic is being closed");
    topic_next(self);
}

static void put_compaction(struct admin_call *call) {
    topic_run(call, TOPIC_EVERY, each_topic_compact, NULL);
}

static void each_topic_get_status(struct topic_call *self) {
    static const char *const names[] = {[BROKER_COMPACTION_NOT_RUN] = "NOT_RUN",
                                        [BROKER_COMPACTION_RUNNING] = "RUNNING",
                                        [BROKER_COMPACTION_SUCCESS] = "SUCCESS",
                                        [BROKER_COMPACTION_ERROR] = "ERROR"};
    const struct broker_compaction_stats stats = broker_compaction_stats(self->topic);
    self->call.result = json_object();
    field_text(self->call.result, "status", rt_bytes_of(names[stats.status]));
    field_text(self->call.result, "lastError", rt_bytes_of(stats.error));
    topic_next(self);
}

static void get_compaction(struct admin_call *call) {
    topic_run(call, TOPIC_ONE, each_topic_get_status, topic_reply_result);
}

static const struct admin_route routes[] = {
    {"PUT", TOPIC_PATH "/compaction", ADMIN_COMPACT, put_compaction, TOPIC_CALL,
     "Compact a topic: keep the last message of each key for readers that ask for it"},
    {"GET", TOPIC_PATH "/compaction", ADMIN_COMPACT, get_compaction, TOPIC_CALL,
     "Get the status of the last compaction of a topic"},
};
const struct admin_table admin_compaction = ADMIN_TABLE(routes);
