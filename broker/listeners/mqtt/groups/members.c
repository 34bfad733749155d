// A connected member has an inlet for each data partition: a consumer of the group's subscription.
#include "broker/listeners/mqtt/groups/state.h"
#include "broker/service/handles/subscriber.h"
#include "proto/mqtt/names.h"
#include "runtime/backoff.h"

enum {
    // The consumer prefetches as many messages per partition as the device's window holds, within
    // these limits.
    CREDITS_MIN = 4,
    CREDITS_MAX = 1000,
    STALL_MS = 200,  // a member that takes nothing for this time gives these messages back
    ACK_DELAY_MS = 5,
    DECLINE_DELAY_MS = 1000
};

struct mqtt_member {
    struct rt_list link;
    struct mqtt_group *group;  // held
    struct rt_bytes filter;    // without "$share/NAME/"
    uint32_t credits;
    void (*arrived)(void *context);
    void *context;
    struct inlet *inlets;   // by partition
    struct rt_list filled;  // inlets that may have messages
    struct rt_timer stall, retry;
    struct mqtt_budget_wait room;
    unsigned failures;
    bool is_told;    // `arrived` was called, or the last take has found a message
    bool has_taken;  // since `stall` was armed
    bool is_paused;
    struct mqtt_conversion conversion;
};

// An inlet outlives its member while it has loans.
struct inlet {
    UT_hash_handle hh;
    struct rt_list link;
    struct mqtt_member *member;            // NULL: it is retired
    struct broker_subscriber *subscriber;  // NULL: it has failed
    struct broker_subscriber_owner owner;
    struct mqtt_budget_user user;
    uint64_t number;  // of the group
    size_t loans;
    bool is_open, is_wanted;
    char partition[];
};

struct mqtt_loan {
    struct inlet *inlet;
    struct broker_message_id id;
};

static struct mqtt_shard *shard_of(const struct mqtt_member *member) {
    return member->group->roster->groups->shard;
}

static struct mqtt_budget *budget_of(const struct mqtt_member *member) {
    return member->group->roster->budget;
}

// THE END OF AN INLET. Closing its consumer returns all that was not acknowledged.

static void consumer_free_if_unused(struct inlet *inlet) {
    if (inlet->member || inlet->loans) return;
    if (inlet->subscriber) broker_subscriber_close(inlet->subscriber, NULL);
    mqtt_budget_remove_consumer(&inlet->user);
    rt_free(inlet);
}

static void consumer_retire(struct inlet *inlet) {
    HASH_DEL(inlet->member->inlets, inlet);
    rt_list_remove(&inlet->link);
    inlet->member = NULL;
    if (inlet->is_open && inlet->loans) broker_subscriber_set_paused(inlet->subscriber, true);
    consumer_free_if_unused(inlet);
}

static void consumer_replace(struct inlet *inlet) {
    struct mqtt_member *member = inlet->member;
    if (!member) return;
    if (!rt_timer_is_armed(&member->retry))
        rt_timer_backoff(&member->retry, RT_RETRY_FAST, ++member->failures);
    consumer_retire(inlet);
}

static void consumer_close_and_replace(struct inlet *inlet) {
    broker_subscriber_close(inlet->subscriber, NULL);
    inlet->subscriber = NULL;
    inlet->is_open = false;
    consumer_replace(inlet);
}

// NOT_FOUND is not logged: the subscription of a new partition is missing for a moment.
static void on_subscriber_ended(struct broker_subscriber_owner *owner,
                                const struct broker_handle_result *result) {
    struct inlet *inlet = rt_container_of(owner, struct inlet, owner);
    if (inlet->member && result->status != BROKER_HANDLE_NOT_FOUND &&
        rt_log_allows(&shard_of(inlet->member)->shards->service->log_limit, "mqtt"))
        rt_log_warn("mqtt", "a member of a shared group cannot subscribe topic=%s why=%s",
                    inlet->partition, result->why);
    consumer_close_and_replace(inlet);
}

// TAKING MESSAGES

static void paused_set(struct mqtt_member *member, bool is_paused) {
    member->is_paused = is_paused;
    for (struct inlet *inlet = member->inlets; inlet; inlet = inlet->hh.next) {
        if (inlet->is_open) broker_subscriber_set_paused(inlet->subscriber, is_paused);
    }
}

static void stall_timer_start_if_idle(struct mqtt_member *member) {
    if (rt_timer_is_armed(&member->stall)) return;
    member->has_taken = false;
    rt_timer_after(&member->stall, STALL_MS * RT_NS_PER_MS);
}

static void stall_check(struct rt_timer *timer) {
    struct mqtt_member *member = rt_container_of(timer, struct mqtt_member, stall);
    if (!member->is_told) return;
    if (member->has_taken) return stall_timer_start_if_idle(member);
    paused_set(member, true);
}

static void member_notify(struct mqtt_member *member) {
    if (member->is_told) return;
    member->is_told = true;
    stall_timer_start_if_idle(member);
    member->arrived(member->context);
}

static void on_memory_wait_ended(struct mqtt_budget_wait *wait) {
    member_notify(rt_container_of(wait, struct mqtt_member, room));
}

// Pauses the member's inlets, except `spared` (or NULL), until memory is free. The member still
// takes the entries that it has begun.
static void memory_await(struct mqtt_member *member, const struct inlet *spared) {
    member->is_paused = true;
    for (struct inlet *inlet = member->inlets; inlet; inlet = inlet->hh.next) {
        if (inlet->is_open && inlet != spared)
            broker_subscriber_set_paused(inlet->subscriber, true);
    }
    mqtt_budget_await(budget_of(member), &member->room);
}

// Returns false if the member has to wait for memory. The inlet that is read next is not counted,
// and is paused last. Otherwise entries that together exceed the budget would be fetched and given
// back for ever.
static bool budget_admit_or_pause(struct mqtt_member *member) {
    const struct mqtt_budget *budget = budget_of(member);
    const struct inlet *first = rt_list_is_empty(&member->filled)
                                    ? NULL
                                    : rt_container_of(member->filled.next, struct inlet, link);
    size_t limit =
        mqtt_budget_limit(budget) + (first ? broker_subscriber_held_bytes(first->subscriber) : 0);
    if (budget->held_bytes <= limit) return true;
    memory_await(member, first);
    if (first && budget->held_bytes > limit) broker_subscriber_set_paused(first->subscriber, true);
    return false;
}

// Frees the inlet's messages. Keeps the consumer open if possible, so that a slow device's
// acknowledgements still count. It must close to free the chunks of an incomplete message.
static void consumer_shed_messages(struct mqtt_budget_user *user) {
    struct inlet *inlet = rt_container_of(user, struct inlet, user);
    struct broker_message_id last = {.ledger = -1};
    if (!inlet->is_open || !broker_subscriber_held_bytes(inlet->subscriber)) return;
    if (inlet->member) memory_await(inlet->member, NULL);
    for (const struct broker_message *next; (next = broker_subscriber_pop(inlet->subscriber));) {
        if (next->id.ledger == last.ledger && next->id.entry == last.entry) continue;
        last = next->id;
        broker_subscriber_give_back(inlet->subscriber, &last);
    }
    if (broker_subscriber_held_bytes(inlet->subscriber)) consumer_close_and_replace(inlet);
}

static void on_messages_arrived(struct broker_subscriber_owner *owner) {
    struct inlet *inlet = rt_container_of(owner, struct inlet, owner);
    struct mqtt_member *member = inlet->member;
    if (!member) return;
    if (!rt_list_is_linked(&inlet->link)) rt_list_push_back(&member->filled, &inlet->link);
    (void)budget_admit_or_pause(member);
    member_notify(member);
}

// Returns false for a message to skip. That includes QoS 0 messages from before this owner started,
// which an earlier owner of the shard may have sent already.
static bool message_convert(struct mqtt_member *member, const struct inlet *inlet,
                            const struct broker_message *stored, struct mqtt_message *message) {
    const struct mqtt_roster *roster = member->group->roster;
    return mqtt_message_from_broker(&member->conversion, mqtt_feed_rules(roster->feed),
                                    rt_bytes_of(inlet->partition), stored, message) &&
           proto_mqtt_filter_matches(member->filter, message->topic) &&
           (message->qos || message->published_ms >= roster->groups->started_ms) &&
           !(message->expires &&
             mqtt_message_has_expired(message, mqtt_shard_wall_ms(shard_of(member))));
}

struct mqtt_loan *mqtt_member_next_message(struct mqtt_member *member,
                                           struct mqtt_message *message) {
    if (budget_admit_or_pause(member) && member->is_paused) paused_set(member, false);
    for (struct rt_list *node; (node = rt_list_pop_front(&member->filled));) {
        struct inlet *inlet = rt_container_of(node, struct inlet, link);
        broker_subscriber_set_queue_bytes(inlet->subscriber, mqtt_budget_share(budget_of(member)));
        const struct broker_message *stored = broker_subscriber_pop(inlet->subscriber);
        if (!stored) continue;
        rt_list_push_back(&member->filled, node);
        if (!message_convert(member, inlet, stored, message)) {
            broker_subscriber_ack(inlet->subscriber, &stored->id, NULL);
            continue;
        }
        struct mqtt_loan *loan = RT_NEW(struct mqtt_loan);
        *loan = (struct mqtt_loan){.inlet = inlet, .id = stored->id};
        inlet->loans++;
        member->is_told = member->has_taken = true;
        stall_timer_start_if_idle(member);
        return loan;
    }
    member->is_told = false;
    return NULL;
}

static void loan_end(struct mqtt_loan *loan) {
    loan->inlet->loans--;
    consumer_free_if_unused(loan->inlet);
    rt_free(loan);
}

void mqtt_loan_acknowledge(struct mqtt_loan *loan) {
    if (loan->inlet->is_open) broker_subscriber_ack(loan->inlet->subscriber, &loan->id, NULL);
    loan_end(loan);
}

// Replaces the inlet's consumer, since the connection's other loans end too. Closing it returns all
// their messages together and in order.
void mqtt_loan_return(struct mqtt_loan *loan) {
    consumer_replace(loan->inlet);
    loan_end(loan);
}

void mqtt_loan_decline(struct mqtt_loan *loan) {
    if (loan->inlet->is_open) broker_subscriber_give_back_later(loan->inlet->subscriber, &loan->id);
    loan_end(loan);
}

// FOLLOWING THE PARTITIONS

static void on_subscriber_opened(struct broker_subscriber_owner *owner,
                                 const struct broker_handle_result *result) {
    struct inlet *inlet = rt_container_of(owner, struct inlet, owner);
    if (result->status) return on_subscriber_ended(owner, result);
    inlet->is_open = true;
    inlet->member->failures = 0;
    if (inlet->member->is_paused) broker_subscriber_set_paused(inlet->subscriber, true);
}

static void consumer_subscribe(struct inlet *inlet) {
    const struct mqtt_group *group = inlet->member->group;
    const struct mqtt_shards *shards = shard_of(inlet->member)->shards;
    const struct broker_dependent dependent =
        mqtt_group_dependent(group->number, mqtt_group_filter(group));
    const char *topic = inlet->partition;
    struct mqtt_budget *budget = budget_of(inlet->member);
    struct rt_buf name = {0};
    mqtt_budget_add_consumer(budget, &inlet->user, consumer_shed_messages);
    broker_dependent_name(mqtt_feed_hold_name(group->roster->feed), &dependent, &name);
    rt_buf_append(&name, RT_BYTES("", 1));
    const struct broker_subscriber_options options = {.topics = &topic,
                                                      .topic_count = 1,
                                                      .subscription = (const char *)name.data,
                                                      .type = BROKER_SUB_SHARED,
                                                      .credits = inlet->member->credits,
                                                      .queue_bytes = mqtt_budget_share(budget),
                                                      .all_held_bytes = &budget->held_bytes,
                                                      .message_bytes_max =
                                                          mqtt_expanded_bytes_max(shards),
                                                      .ack_delay_ms = ACK_DELAY_MS,
                                                      .give_back_delay_ms = DECLINE_DELAY_MS,
                                                      .acks_within_batches = true};
    inlet->number = group->number;
    inlet->owner = (struct broker_subscriber_owner){.opened = on_subscriber_opened,
                                                    .arrived = on_messages_arrived,
                                                    .ended = on_subscriber_ended};
    inlet->subscriber =
        broker_subscriber_open(shards->service, mqtt_broker_user(), &options, &inlet->owner);
    rt_buf_fini(&name);
}

static void consumer_ensure(void *context, const char *partition) {
    struct mqtt_member *member = context;
    size_t size = strlen(partition);
    struct inlet *inlet = NULL;
    HASH_FIND(hh, member->inlets, partition, size, inlet);
    if (!inlet || inlet->number != member->group->number) {
        if (inlet) consumer_retire(inlet);
        if (!mqtt_budget_admits_consumer(budget_of(member)))
            return rt_timer_retry(&member->retry, RT_RETRY_NORMAL);
        inlet = rt_alloc_zero(1, sizeof(*inlet) + size + 1);
        memcpy(inlet->partition, partition, size + 1);
        inlet->member = member;
        rt_list_init(&inlet->link);
        HASH_ADD_KEYPTR(hh, member->inlets, inlet->partition, size, inlet);
        consumer_subscribe(inlet);
    }
    inlet->is_wanted = true;
}

static void member_update(struct mqtt_member *member) {
    struct inlet *inlet, *next;
    for (inlet = member->inlets; inlet; inlet = inlet->hh.next) inlet->is_wanted = false;
    if (member->group->number)
        mqtt_feed_visit_partitions(member->group->roster->feed, consumer_ensure, member);
    HASH_ITER (hh, member->inlets, inlet, next) {
        if (!inlet->is_wanted) consumer_retire(inlet);
    }
}

static void on_retry_timer(struct rt_timer *timer) {
    member_update(rt_container_of(timer, struct mqtt_member, retry));
}

void mqtt_members_update(struct mqtt_roster *roster) {
    rt_list_each (node, &roster->members)
        member_update(rt_container_of(node, struct mqtt_member, link));
}

struct mqtt_member *mqtt_member_open(struct mqtt_group *group, uint32_t window,
                                     void (*arrived)(void *context), void *context) {
    struct mqtt_member *member = RT_NEW(struct mqtt_member);
    struct rt_bytes name;
    group->holds++;
    member->group = group;
    member->credits = window < CREDITS_MIN ? CREDITS_MIN : window;
    if (window > CREDITS_MAX) member->credits = CREDITS_MAX;
    member->arrived = arrived;
    member->context = context;
    (void)proto_mqtt_filter_split(mqtt_group_filter(group), &name, &member->filter);
    rt_list_init(&member->filled);
    member->room.done = on_memory_wait_ended;
    rt_list_init(&member->room.link);
    rt_timer_init(&member->stall, shard_of(member)->loop, stall_check, "mqtt.member_stall");
    rt_timer_init(&member->retry, shard_of(member)->loop, on_retry_timer, "mqtt.member_retry");
    rt_list_push_back(&group->roster->members, &member->link);
    member_update(member);
    return member;
}

void mqtt_member_close(struct mqtt_member *member) {
    struct inlet *inlet, *next;
    HASH_ITER (hh, member->inlets, inlet, next) consumer_retire(inlet);
    rt_timer_cancel(&member->stall);
    rt_timer_cancel(&member->retry);
    rt_list_remove(&member->link);
    rt_list_remove(&member->room.link);
    mqtt_group_drop(member->group);
    mqtt_conversion_fini(&member->conversion);
    rt_free(member);
}
