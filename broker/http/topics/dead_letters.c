// Lists the dead letters of a subscription, and sends them back. The first route belongs to the
// original topic. The others belong to its dead-letter topic, and name the original in the query.
// Without that parameter, the letters of all origins are listed.
#include <inttypes.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/call/known_rules.h"
#include "broker/http/topics/topic_call.h"
#include "broker/features/queues/retries/letters.h"
#include "broker/features/queues/shared/message_properties.h"
#include "broker/features/queues/shared/mover_dead_letters.h"
#include "broker/features/queues/shared/mover_targets.h"
#include "broker/features/queues/shared/queue_values.h"
#include "broker/records/partitions.h"

enum { LIST_DEFAULT = 100, LIST_MAX = 1000 };
// A list shows only the beginning of a value, and properties up to this size for each letter.
enum { PREVIEW_BYTES = 200, PROPERTY_BYTES = 4096 };

struct letters_call {
    struct topic_call topic;
    struct broker_letters_call letters;
    struct broker_name origin;
    struct broker_access_request access;
    uint64_t count_max;
    uint64_t began_ms;  // wall clock: later letters are not part of this operation
};

static struct letters_call *letters_call_of(struct topic_call *self) {
    return rt_container_of(self, struct letters_call, topic);
}

// WHERE THE LETTERS ARE

// Merges the partitions' responses. Prefers one from a partition that has the subscription, since
// it has its settings.
static void location_merge(struct topic_call *self, json_t *answer) {
    if (!json_is_object(answer)) return;
    if (self->call.result && !json_object_get(self->call.result, "subscriptionMissing")) return;
    json_decref(self->call.result);
    self->call.result = json_incref(answer);
}

// Works without the subscription too, because dead letters outlive it.
static void each_topic_locate_letters(struct topic_call *self) {
    struct rt_bytes given = admin_subscription(&self->call);
    const struct broker_subscription *subscription = broker_topic_subscription(self->topic, given);
    struct rt_buf name = {0};
    if (!subscription && self->topic->state != BROKER_TOPIC_READY)
        return topic_refuse(self, 503, "The topic was closed during the request: try again");
    const char *objection = queue_dead_letters_name(self->topic, subscription, given, &name);
    json_t *location = json_object();
    field_text(location, "topic", rt_buf_bytes(&name));
    field_text(location, "subscription", queue_dead_letters_subscription_name(self->topic));
    if (objection) field_text(location, "settingIgnoredBecause", rt_bytes_of(objection));
    if (!subscription) field_bool(location, "subscriptionMissing", true);
    rt_buf_fini(&name);
    topic_next_with(self, location);
}

static void location_reply(struct topic_call *self) {
    if (self->call.result) return topic_reply_result(self);
    admin_refuse(&self->call, 404, "Subscription not found");
}

static void get_location(struct admin_call *call) {
    topic_call_of(call)->merge = location_merge;
    topic_run(call, TOPIC_EVERY, each_topic_locate_letters, location_reply);
}

// THE QUERY. Each function returns false after refusing the call.

static bool position_read(struct admin_call *call, struct broker_letters_call *letters) {
    const char *text = admin_query(call, "id"), *colon = text ? strchr(text, ':') : NULL;
    uint64_t ledger = 0, entry = 0;
    if (!text) return true;
    if (!colon || !broker_queue_number_parse(RT_BYTES(text, (size_t)(colon - text)), &ledger) ||
        !broker_queue_number_parse(rt_bytes_of(colon + 1), &entry)) {
        admin_refuse(call, 400, "id must be that of a dead letter, as LEDGER:ENTRY");
        return false;
    }
    letters->has_position = true;
    letters->position = (struct proto_ml_position){(int64_t)ledger, (int64_t)entry};
    return true;
}

static bool query_read(struct letters_call *own) {
    struct admin_call *call = &own->topic.call;
    struct broker_letters_call *letters = &own->letters;
    const char *origin = admin_query(call, "origin");
    const char *subscription = admin_query(call, "originSubscription");
    struct rt_buf full = {0};
    struct rt_why why = {{0}};
    if (origin) broker_name_complete(rt_bytes_of(origin), &full);
    letters->origin = rt_arena_copy(call->arena, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    letters->subscription = rt_bytes_of(subscription ? subscription : "");
    letters->holder = admin_subscription(call);
    own->count_max = LIST_DEFAULT;
    const bool lists_all = letters->found && !origin && !subscription;
    if (!lists_all && (!origin || broker_name_parse(letters->origin, &own->origin) ||
                       !letters->subscription.size ||
                       queue_target_subscription_check(letters->subscription, &why))) {
        admin_refuse(call, 400,
                     "origin and originSubscription must name the topic and the subscription that "
                     "the dead letters came from");
        return false;
    }
    return admin_query_number(call, "count", 1, LIST_MAX, &own->count_max) &&
           admin_query_number(call, "before", 1, INT64_MAX, &letters->before_ms) &&
           position_read(call, letters);
}

// RUNNING ON EACH PARTITION

static void result_add(struct topic_call *self, uint64_t sent, bool is_complete) {
    field_int(self->call.result, "sent",
              (uint64_t)json_integer_value(json_object_get(self->call.result, "sent")) + sent);
    if (!is_complete) field_bool(self->call.result, "complete", false);
}

static void on_letters_walk_done(struct broker_letters_call *letters, rt_err err) {
    struct topic_call *self = &rt_container_of(letters, struct letters_call, letters)->topic;
    if (err) {
        int status = err == RT_ENOTFOUND ? 404 : err == RT_EIO ? 500 : 503;
        if (letters->found) return topic_refuse(self, status, "%s", letters->why.text);
        return topic_refuse(self, status, "%s. Dead letters that were not sent back stay",
                            letters->why.text);
    }
    if (!letters->is_complete) field_bool(self->call.result, "complete", false);
    if (letters->found) return topic_next(self);
    result_add(self, letters->count, true);
    const struct broker_subscription *holder = topic_subscription(self);
    if (holder) topic_cursor_store(self, holder, topic_next);
}

static void result_begin(struct topic_call *self) {
    if (self->call.result) return;
    self->call.result = letters_call_of(self)->letters.found
                            ? json_pack("{s:[], s:b}", "letters", "complete", true)
                            : json_pack("{s:i, s:b}", "sent", 0, "complete", true);
}

static void each_topic_walk_letters(struct topic_call *self) {
    struct broker_letters_call *letters = &letters_call_of(self)->letters;
    result_begin(self);
    letters->topic = self->topic;
    letters->done = on_letters_walk_done;
    broker_letters_start(letters);
}

// LISTING

static json_t *properties_json(struct admin_call *call, struct broker_properties properties) {
    struct proto_pulsar_property pair;
    json_t *all = json_object();
    size_t size = 0;
    while (broker_property_next(&properties, &pair)) {
        if (size + pair.key.size + pair.value.size + 1 > PROPERTY_BYTES) continue;
        size += pair.key.size + pair.value.size + 1;
        field_text(all, rt_arena_text(call->arena, pair.key), pair.value);
    }
    return all;
}

static void property_copy(json_t *out, const char *key, const struct broker_letter *letter,
                          const char *name) {
    struct rt_bytes value = {0};
    if (!broker_property_find(letter->properties, rt_bytes_of(name), &value)) return;
    field_text(out, key, RT_BYTES(value.data, value.size < PROPERTY_BYTES ? value.size : 0));
}

static void content_describe(json_t *out, const struct broker_letter *letter) {
    struct broker_entry_messages *messages = letter->messages;
    const struct broker_entry_message *first = &messages->items[0];
    struct rt_bytes value = {0};
    if (first->has_key && first->key.size < PROPERTY_BYTES) field_text(out, "key", first->key);
    if (letter->facts->is_batch) field_int(out, "messages", letter->facts->messages);
    if (messages->is_chunk) field_bool(out, "chunked", true);
    if (messages->is_chunk || !broker_entry_value(messages, first, &value)) return;
    field_int(out, "size", value.size);
    field_text(out, "preview",
               RT_BYTES(value.data, value.size < PREVIEW_BYTES ? value.size : PREVIEW_BYTES));
}

// Returns false if the list is full.
static bool letter_list(struct letters_call *own, json_t *letter) {
    json_t *all = json_object_get(own->topic.call.result, "letters");
    if (json_array_size(all) == own->count_max) return false;
    json_array_append(all, letter);
    return true;
}

static bool on_letter_found(struct broker_letters_call *letters,
                            const struct broker_letter *letter) {
    struct letters_call *own = rt_container_of(letters, struct letters_call, letters);
    struct admin_call *call = &own->topic.call;
    if (!letters->origin.size && letter->origin.size &&
        admin_is_denied(call, BROKER_CONSUME, letter->origin)) {
        field_bool(call->result, "complete", false);
        return true;
    }
    json_t *out = json_object();
    field_position(out, "id", letter->position);
    if (letter->origin.size && letter->origin.size + letter->subscription.size < PROPERTY_BYTES) {
        field_text(out, "origin", letter->origin);
        field_text(out, "originSubscription", letter->subscription);
    }
    field_text(out, "time", rt_bytes_of(field_time(call->arena, letter->facts->publish_ms)));
    property_copy(out, "reason", letter, QUEUE_LETTER_REASON);
    property_copy(out, "attempts", letter, QUEUE_LETTER_ATTEMPTS);
    property_copy(out, "originId", letter, QUEUE_LETTER_ORIGIN);
    content_describe(out, letter);
    json_object_set_new(out, "properties", properties_json(call, letter->properties));
    bool is_listed = letter_list(own, out);
    json_decref(out);
    return is_listed;
}

static void list_merge(struct topic_call *self, json_t *answer) {
    const json_t *letters = json_object_get(answer, "letters");
    bool is_complete = json_is_true(json_object_get(answer, "complete"));
    result_begin(self);
    for (size_t i = 0; i < json_array_size(letters); i++)
        is_complete &= letter_list(letters_call_of(self), json_array_get(letters, i));
    if (!is_complete) field_bool(self->call.result, "complete", false);
}

static void list_reply(struct topic_call *self) {
    result_begin(self);
    topic_reply_result(self);
}

static void get_letters(struct admin_call *call) {
    struct letters_call *own = letters_call_of(topic_call_of(call));
    own->letters.found = on_letter_found;
    own->topic.merge = list_merge;
    if (!query_read(own) || !admin_rules_are_known(call, own->letters.origin)) return;
    if (own->letters.origin.size && admin_is_denied(call, BROKER_CONSUME, own->letters.origin))
        return admin_refuse(call, 401, "A rule denies the topic that these dead letters came from");
    topic_run(call, TOPIC_EVERY | TOPIC_IN_TURN, each_topic_walk_letters, list_reply);
}

// SENDING BACK. The mover writes with the broker's rights, so the client's right to write to the
// original topic is checked first.

static void sent_counts_merge(struct topic_call *self, json_t *answer) {
    result_begin(self);
    result_add(self, (uint64_t)json_integer_value(json_object_get(answer, "sent")),
               json_is_true(json_object_get(answer, "complete")));
}

// Replies with `before`, the start time. A client passes it when it repeats the call, to exclude
// dead letters that have failed again since.
static void sent_count_reply(struct topic_call *self) {
    result_begin(self);
    field_int(self->call.result, "before", letters_call_of(self)->began_ms);
    topic_reply_result(self);
}

static void on_origin_read(struct admin_call *call, rt_err err) {
    if (err == RT_ENOTFOUND &&
        !broker_partitions_are_current(broker_service_records(call->site->service)))
        err = RT_ETIMEDOUT;
    if (topic_partitions_parse(call, err,
                               &letters_call_of(topic_call_of(call))->letters.partitions))
        topic_run(call, TOPIC_EVERY | TOPIC_IN_TURN, each_topic_walk_letters, sent_count_reply);
}

static void origin_read(struct admin_call *call) {
    const struct broker_name *origin = &letters_call_of(topic_call_of(call))->origin;
    struct rt_buf path = {0};
    if (origin->partition >= 0)
        return topic_run(call, TOPIC_EVERY | TOPIC_IN_TURN, each_topic_walk_letters,
                         sent_count_reply);
    broker_partitions_path(origin, &path);
    const char *text = rt_arena_text(call->arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    if (admin_path_set(call, "%s", text)) admin_read(call, on_origin_read);
}

static void on_send_back_permit_decided(struct admin_call *call, rt_err err) {
    if (err == RT_EACCESS)
        return admin_refuse(call, 401,
                            "Sending dead letters back needs the permissions to produce to their "
                            "topic and to consume their subscription");
    if (err) return admin_refuse_err(call, err, "Tenant does not exist");
    origin_read(call);
}

static void post_send_back(struct admin_call *call) {
    struct letters_call *own = letters_call_of(topic_call_of(call));
    if (!topic_name_parse(&own->topic) || !query_read(own)) return;
    const char *objection =
        queue_target_refusal_reason(&own->topic.name, own->letters.origin, false);
    if (objection) return admin_refuse(call, 412, "The origin is not permitted: %s", objection);
    own->topic.merge = sent_counts_merge;
    own->began_ms = own->letters.before_ms;
    if (!own->began_ms) own->began_ms = broker_stats_now_ms(call->site->topics) + 1;
    if (admin_is_superuser(call)) return on_send_back_permit_decided(call, RT_OK);
    own->access = (struct broker_access_request){
        .action = BROKER_PRODUCE, .topic = &own->origin, .subscription = own->letters.subscription};
    admin_permit(call, own->origin.tenant, own->origin.space, &own->access,
                 on_send_back_permit_decided);
}

#define SUBSCRIPTION_PATH TOPIC_PATH "/subscription/:subscription"
#define LETTERS_CALL sizeof(struct letters_call)
static const struct admin_route routes[] = {
    {"GET", SUBSCRIPTION_PATH "/deadLetterTopic", ADMIN_CONSUME, get_location, LETTERS_CALL,
     "Get the topic and the subscription that hold the dead letters of a subscription"},
    {"GET", SUBSCRIPTION_PATH "/deadLetters", ADMIN_PEEK_MESSAGES, get_letters, LETTERS_CALL,
     "List the dead letters in the backlog: all, or those of ?origin= and ?originSubscription="},
    {"POST", SUBSCRIPTION_PATH "/sendBack", ADMIN_CONSUME, post_send_back, LETTERS_CALL,
     "Send these dead letters back to the subscription that they came from"},
};
const struct admin_table admin_dead_letters = ADMIN_TABLE(routes);
