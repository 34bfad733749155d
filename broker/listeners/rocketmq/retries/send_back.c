// A consumer sends a failed message back by its locator. The answer is "done" only when the copy is
// stored. After an error Java's client sends the copy itself. Other clients get no answer then
// (`answers_only_success`), and keep the message.
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/settings.h"
#include "broker/listeners/rocketmq/read/reading.h"
#include "broker/listeners/rocketmq/retries/letters.h"
#include "broker/listeners/rocketmq/write/delays.h"

enum { FIRST_LEVEL = 3 };

struct send_back {
    struct rocketmq_finding finding;
    struct rt_bytes group;
    const struct proto_rocketmq_message *message;
    bool has_tried_origin;
};

// THE COPY

static void on_copy_stored(struct rocketmq_request *request, int64_t offset) {
    (void)offset;
    rocketmq_answer_ok(request);
}

static void copy_store(struct send_back *self, int64_t retries_max) {
    struct rocketmq_request *request = self->finding.request;
    const int64_t retries = self->message->retries > 0 ? self->message->retries : 0;
    int64_t level = rocketmq_number(request, "delayLevel", 0);
    const bool is_dead = level < 0 || retries >= retries_max;
    if (!level) level = FIRST_LEVEL + retries;
    if (level > ROCKETMQ_LEVEL_MAX) level = ROCKETMQ_LEVEL_MAX;
    rocketmq_letter_store(
        request, self->group,
        rocketmq_message_copy_for_retry(self->message, is_dead ? 0 : level, &request->arena),
        is_dead, on_copy_stored);
    rocketmq_request_charge(request, 0);
}

static void on_group_settings_read(struct rocketmq_request *request,
                                   const struct rocketmq_group_settings *settings) {
    copy_store(request->state, settings->retries_max);
}

static void on_permitted(struct rocketmq_request *request) {
    struct send_back *self = request->state;
    const int64_t retries_max = rocketmq_number(request, "maxReconsumeTimes", INT64_MIN);
    if (retries_max != INT64_MIN) return copy_store(self, retries_max);
    rocketmq_request_group_settings(request, self->group, RT_BYTES(NULL, 0),
                                    on_group_settings_read);
}

// THE MESSAGE. A client shows a retry under its original topic, so `originTopic` does not tell
// whether the message is in that topic or the retry topic. Searching a topic that the locator does
// not fit reads nothing.

static void message_search(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    struct send_back *self = request->state;
    self->finding.topic = topic;
    rocketmq_finding_start(&self->finding);
}

static void on_message_found(struct rocketmq_finding *finding, const struct broker_refusal *refusal,
                             const struct proto_rocketmq_message *message) {
    struct send_back *self = rt_container_of(finding, struct send_back, finding);
    struct rocketmq_request *request = finding->request;
    const struct rt_bytes origin = rocketmq_field(request, "originTopic");
    if (refusal) return rocketmq_fail(request, refusal);
    if (!message && (self->has_tried_origin || !origin.size))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR,
                               "Neither the topic nor the group's retries have this message");
    self->has_tried_origin = true;
    if (!message)
        return rocketmq_request_find_queue_for_group(request, origin, -1, self->group,
                                                     message_search);
    self->message = message;
    struct broker_access access;
    if (!rocketmq_origin_needs_check(request, message, &access)) return on_permitted(request);
    rocketmq_request_permit_hiding_name(request, access, on_permitted);
}

void rocketmq_send_back_handle(struct rocketmq_request *request) {
    const struct rt_bytes group = rocketmq_field(request, "group");
    int64_t locator;
    if (!rocketmq_need_number(request, "offset", 0, INT64_MAX, &locator)) return;
    struct send_back *self = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->finding = (struct rocketmq_finding){.request = request,
                                              .locator = locator,
                                              .id = rocketmq_field(request, "originMsgId"),
                                              .done = on_message_found};
    self->group = group;
    request->state = self;
    rocketmq_request_find_queue_for_group(
        request, rocketmq_prefixed_name(ROCKETMQ_RETRY_PREFIX, group, &request->arena), -1, group,
        message_search);
}
