// Offloads ledgers of a topic to object storage when an operator asks for it, and tells the result.
#include "broker/features/offload/offload.h"
#include "broker/http/topics/topic_call.h"

// STARTING

static bool has_ledger_of_position(const struct broker_topic *topic,
                                   struct proto_ml_position position) {
    return broker_ledger_list_find(managed_ledger_spans(topic->log), position.ledger) != NULL;
}

static void each_topic_start_offload(struct topic_call *self) {
    struct proto_ml_position until;
    bool is_read = topic_id_read(self->call.body, &until);
    if (!is_read || !has_ledger_of_position(self->topic, until))
        return topic_refuse(self, 412,
                            "Invalid position for offload: the topic has no such ledger");
    // With a single ledger there is nothing to offload, and the topic may have no offload state.
    if (managed_ledger_info(self->topic->log)->ledger_count < 2) return topic_next(self);
    rt_err err = broker_offload_start(self->topic, until);
    if (err == RT_EBUSY)
        topic_refuse(self, 409, "Offload already running for topic %s", self->topic->full);
    else if (err == RT_EUNSUPPORTED)
        topic_refuse(
            self, 412,
            "No offload driver is configured for this topic: see managedLedgerOffloadDriver");
    else if (err == RT_EACCESS)
        topic_refuse(self, 412,
                     "The topic has remote.storage.enable=false or remote.log.copy.disable=true");
    else if (err)
        topic_refuse(self, 503, "The policies of the namespace are not known: try again");
    else
        topic_next(self);
}

static void put_offload(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    if (!call->body) return admin_refuse(call, 400, "The body must be a message id");
    topic_run(call, TOPIC_ONE, each_topic_start_offload, NULL);
}

// STATUS of the last offload that an operator has started

static void each_topic_get_status(struct topic_call *self) {
    static const char *const names[] = {[BROKER_OFFLOAD_NOT_RUN] = "NOT_RUN",
                                        [BROKER_OFFLOAD_RUNNING] = "RUNNING",
                                        [BROKER_OFFLOAD_SUCCESS] = "SUCCESS",
                                        [BROKER_OFFLOAD_ERROR] = "ERROR"};
    const struct broker_offload *offload = broker_offload_of(self->topic);
    const struct proto_ml_position none = {-1, -1};
    const char *error = offload && offload->error ? offload->error : "";
    self->call.result = json_pack("{s:s, s:s, s:o}", "status",
                                  names[offload ? offload->asked : BROKER_OFFLOAD_NOT_RUN],
                                  "lastError", error, "firstUnoffloadedMessage",
                                  topic_id_json(self, offload ? offload->first_not : none));
    topic_next(self);
}

static void get_offload(struct admin_call *call) {
    topic_run(call, TOPIC_ONE, each_topic_get_status, topic_reply_result);
}

static const struct admin_route routes[] = {
    {"PUT", TOPIC_PATH "/offload", ADMIN_OFFLOAD, put_offload, TOPIC_CALL,
     "Offload the ledgers of a topic before a message id to object storage"},
    {"GET", TOPIC_PATH "/offload", ADMIN_OFFLOAD, get_offload, TOPIC_CALL,
     "Get the status of the last offload that was started by hand"},
};
const struct admin_table admin_offload = ADMIN_TABLE(routes);
