// Keeps requests until their answer comes. Publishes have odd serials, and other requests even
// ones.
#include "broker/listeners/amqp/core/tenants.h"
#include "broker/listeners/amqp/link/link.h"

struct publish {
    struct rt_list node;
    const struct amqp_message *message;
    struct amqp_completion completion;
    uint64_t sequence;  // given when it is first sent, since a queue takes a gap for a refusal
    uint64_t asked_ns;
    struct amqp_letter letter;
};

static uint64_t now_ns(const struct amqp_link *link) {
    return rt_loop_now(link->links->server->loop);
}

// PUBLISHES

static struct publish *publish_of(struct rt_list *node) {
    return rt_container_of(node, struct publish, node);
}

static bool is_large(const struct publish *publish) {
    return publish->message->body.size > AMQP_LARGE_BYTES;
}

static void publish_send(const struct amqp_link *link, const struct publish *publish,
                         bool is_repeat) {
    const struct amqp_queue_request request = {
        .kind = AMQP_REQUEST_PUBLISH,
        .serial = publish->sequence * 2 + 1,
        .publish = {.message = publish->message,
                    .origin = {.publisher = link->publisher,
                               .sequence = publish->sequence,
                               .identity = publish->letter.identity,
                               .is_repeat = is_repeat,
                               .is_copy = publish->letter.is_copy}}};
    amqp_link_send(link, &request);
}

// Sends the unsent publishes, unless a timed-out one is still unanswered. That one no longer counts
// against its publisher, but still takes memory at the queue.
static void unsent_publishes_send(struct amqp_link *link) {
    if (link->state != AMQP_LINK_ATTACHED || link->overdue_sequence) return;
    rt_list_each (node, &link->unsent) {
        publish_of(node)->sequence = ++link->last_sequence;
        publish_send(link, publish_of(node), false);
    }
    rt_list_splice(&link->sent, &link->unsent);
}

void amqp_requests_publish(struct amqp_link *link, const struct amqp_message *message,
                           struct amqp_letter letter, struct amqp_completion completion) {
    struct publish *publish = rt_alloc(sizeof(*publish));
    *publish = (struct publish){.message = amqp_message_hold(message),
                                .completion = completion,
                                .asked_ns = now_ns(link),
                                .letter = letter};
    rt_list_push_back(&link->unsent, &publish->node);
    unsent_publishes_send(link);
    amqp_link_touch(link);
}

static void publish_complete(struct publish *publish, const struct amqp_queue_event *answer) {
    rt_list_remove(&publish->node);
    amqp_complete(publish->completion, answer);
    amqp_message_drop(publish->message);
    rt_free(publish);
}

// Completes the answered publish, which is the oldest one unless the queue is about to end.
static void publish_answer(struct amqp_link *link, const struct amqp_queue_event *answer) {
    uint64_t sequence = answer->serial / 2;
    if (link->overdue_sequence && sequence >= link->overdue_sequence) {
        link->overdue_sequence = 0;
        unsent_publishes_send(link);
    }
    rt_list_each (node, &link->sent) {
        if (publish_of(node)->sequence > sequence) return;
        if (publish_of(node)->sequence < sequence) continue;
        if (is_large(publish_of(node)) && answer->result == AMQP_QUEUE_OK) {
            link->links->large_asked_ns = publish_of(node)->asked_ns;
            link->links->large_stored_ns = now_ns(link);
        }
        return publish_complete(publish_of(node), answer);
    }
}

// Returns when the publish's timeout starts. The queues of a large message store it in turn, so its
// timeout restarts with each copy that is stored.
static uint64_t publish_timeout_start_ns(const struct amqp_link *link,
                                         const struct publish *publish) {
    bool has_progress = link->state == AMQP_LINK_ATTACHED && is_large(publish) &&
                        publish->asked_ns == link->links->large_asked_ns;
    return has_progress ? link->links->large_stored_ns : publish->asked_ns;
}

static void publishes_give_up(struct amqp_link *link, struct rt_list *list, uint64_t age_ns,
                              const struct amqp_queue_event *answer) {
    rt_list_each_safe (node, list) {
        struct publish *publish = publish_of(node);
        if (now_ns(link) - publish_timeout_start_ns(link, publish) < age_ns) return;
        if (list == &link->sent) link->overdue_sequence = publish->sequence;
        publish_complete(publish, answer);
    }
}

// REQUESTS

struct amqp_request *amqp_requests_ask(struct amqp_link *link,
                                       const struct amqp_queue_request *request,
                                       struct amqp_completion completion) {
    struct amqp_request *query = RT_NEW(struct amqp_request);
    query->request = *request;
    query->request.serial = ++link->request_count * 2;
    query->completion = completion;
    query->asked_ns = now_ns(link);
    HASH_ADD(hh, link->requests, request.serial, sizeof(request->serial), query);
    amqp_link_send(link, &query->request);
    amqp_link_touch(link);
    return query;
}

struct amqp_request *amqp_requests_find(const struct amqp_link *link, uint64_t serial) {
    struct amqp_request *query;
    HASH_FIND(hh, link->requests, &serial, sizeof(serial), query);
    return query;
}

void amqp_requests_forget(struct amqp_link *link, struct amqp_request *query) {
    HASH_DEL(link->requests, query);
    rt_free(query);
}

static void request_complete(struct amqp_link *link, struct amqp_request *query,
                             const struct amqp_queue_event *answer) {
    const struct amqp_completion completion = query->completion;
    amqp_requests_forget(link, query);
    amqp_complete(completion, answer);
}

// ALL REQUESTS

void amqp_requests_answer(struct amqp_link *link, const struct amqp_queue_event *answer) {
    if (answer->serial % 2) return publish_answer(link, answer);
    struct amqp_request *query = amqp_requests_find(link, answer->serial);
    if (query) request_complete(link, query, answer);
}

// Other requests are resent before the publishes, so that a repeated purge does not remove a later
// publish.
void amqp_requests_repeat(struct amqp_link *link, uint64_t request_count) {
    for (const struct amqp_request *at = link->requests; at; at = at->hh.next) {
        if (at->request.serial / 2 <= request_count) amqp_link_send(link, &at->request);
    }
    rt_list_each (node, &link->sent) publish_send(link, publish_of(node), true);
    link->overdue_sequence = 0;
    unsent_publishes_send(link);
}

void amqp_requests_give_up(struct amqp_link *link, uint64_t age_ms, enum amqp_queue_result result) {
    const struct amqp_queue_event answer = {.kind = AMQP_EVENT_ANSWER, .result = result};
    uint64_t age_ns = age_ms * RT_NS_PER_MS, last_serial = link->request_count * 2;
    // Publishes to an attached memory queue do not time out: it delays its answers for as long as
    // it is full.
    if (link->state != AMQP_LINK_ATTACHED || link->destination->topic.size) {
        publishes_give_up(link, &link->sent, age_ns, &answer);
        publishes_give_up(link, &link->unsent, age_ns, &answer);
    }
    while (link->requests && link->requests->request.serial <= last_serial &&
           now_ns(link) - link->requests->asked_ns >= age_ns)
        request_complete(link, link->requests, &answer);
}

bool amqp_requests_are_open(const struct amqp_link *link) {
    return link->requests || !rt_list_is_empty(&link->sent) || !rt_list_is_empty(&link->unsent);
}
