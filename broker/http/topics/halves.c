// Routes that show the half messages of a staging topic, and let operators commit them or roll them
// back.
#include "broker/features/queues/halves/halves.h"

#include "broker/http/call/fields.h"
#include "broker/http/topics/topic_call.h"
#include "broker/names/staging_topics.h"
#include "broker/features/queues/shared/queue_values.h"

enum { PAGE_DEFAULT = 100, PAGE_MAX = 10000 };

struct halves_call {
    struct topic_call topic;
    struct broker_halves_listing listing;
    struct broker_half_verdict verdict;
};

static struct halves_call *halves_call_of(struct topic_call *self) {
    return rt_container_of(self, struct halves_call, topic);
}

static void refuse_closing(struct topic_call *self) {
    topic_refuse(self, 503, "The topic was closed during the request: try again");
}

static void staging_topic_run(struct admin_call *call, topic_step *each) {
    struct topic_call *self = topic_call_of(call);
    if (!topic_name_parse(self)) return;
    if (!broker_name_is_staging(&self->name))
        return admin_refuse(call, 412, "%s", BROKER_HALF_NAME_RULE);
    topic_run(call, TOPIC_ITSELF, each, topic_reply_result);
}

static void time_add(struct topic_call *self, json_t *object, const char *key, uint64_t ms) {
    if (ms) field_text(object, key, rt_bytes_of(field_time(self->call.arena, ms)));
}

static json_t *view_json(struct topic_call *self, struct rt_bytes id,
                         const struct broker_half_view *view) {
    json_t *object = json_object();
    field_text(object, "id", id);
    field_text(object, "state", rt_bytes_of(broker_half_state_name(view->state)));
    if (view->position.ledger < 0) return object;
    field_position(object, "position", view->position);
    time_add(self, object, "prepared", view->prepared_ms);
    field_int(object, "checks", view->checks);
    time_add(self, object, "nextCheck", view->next_check_ms);
    return object;
}

// LISTING

static void on_half_message_found(struct broker_halves_listing *listing, struct rt_bytes id,
                                  const struct broker_half_view *view) {
    struct topic_call *self = &rt_container_of(listing, struct halves_call, listing)->topic;
    json_array_append_new(json_object_get(self->call.result, "messages"),
                          view_json(self, id, view));
}

static void on_half_messages_listed(struct broker_halves_listing *listing, rt_err err) {
    struct topic_call *self = &rt_container_of(listing, struct halves_call, listing)->topic;
    if (err == RT_EAGAIN) return refuse_closing(self);
    if (err) return topic_refuse(self, 503, "Failed to read the messages: %s", rt_err_text(err));
    if (!listing->is_complete) field_position(self->call.result, "next", listing->after);
    topic_next(self);
}

static void each_topic_list_halves(struct topic_call *self) {
    struct broker_halves *halves = broker_halves_of(self->topic);
    if (!halves) return refuse_closing(self);
    const struct broker_halves_summary summary = broker_halves_summary(halves);
    self->call.result = json_object();
    field_int(self->call.result, "open", summary.open);
    field_int(self->call.result, "parked", summary.parked);
    field_int(self->call.result, "committed", summary.moving);
    field_int(self->call.result, "rememberedOutcomes", summary.outcomes);
    field_int(self->call.result, "waitingDeadLetters", summary.letters);
    field_int(self->call.result, "checkers", summary.checkers);
    if (summary.trouble[0]) field_text(self->call.result, "trouble", rt_bytes_of(summary.trouble));
    json_object_set_new(self->call.result, "messages", json_array());
    broker_halves_list(halves, &halves_call_of(self)->listing);
}

static bool position_parse(const char *text, struct proto_ml_position *position) {
    const char *colon = strchr(text, ':');
    uint64_t ledger = 0, entry = 0;
    if (!colon || !broker_queue_number_parse(RT_BYTES(text, (size_t)(colon - text)), &ledger) ||
        !broker_queue_number_parse(rt_bytes_of(colon + 1), &entry))
        return false;
    *position = (struct proto_ml_position){(int64_t)ledger, (int64_t)entry};
    return true;
}

static void get_halves(struct admin_call *call) {
    struct broker_halves_listing *listing = &halves_call_of(topic_call_of(call))->listing;
    const char *after = admin_query(call, "after"), *limit = admin_query(call, "limit");
    uint64_t count = PAGE_DEFAULT;
    *listing = (struct broker_halves_listing){
        .after = {-1, -1}, .found = on_half_message_found, .done = on_half_messages_listed};
    if (after && !position_parse(after, &listing->after))
        return admin_refuse(call, 412, "after is the value of `next` of the page before");
    if (limit &&
        (!broker_queue_number_parse(rt_bytes_of(limit), &count) || !count || count > PAGE_MAX))
        return admin_refuse(call, 412, "limit is a number from 1 to %d", PAGE_MAX);
    listing->count_max = (unsigned)count;
    staging_topic_run(call, each_topic_list_halves);
}

// ONE ID

static void unknown_id_refuse(struct topic_call *self) {
    topic_refuse(self, 404,
                 "No half message has this id, or its outcome is older than queue.half.remember");
}

static void each_topic_get_half_state(struct topic_call *self) {
    struct broker_halves *halves = broker_halves_of(self->topic);
    if (!halves) return refuse_closing(self);
    struct rt_bytes id = halves_call_of(self)->verdict.id;
    const struct broker_half_view view = broker_halves_view(halves, id);
    if (view.state == HALF_UNKNOWN) return unknown_id_refuse(self);
    self->call.result = view_json(self, id, &view);
    topic_next(self);
}

static void on_verdict_stored(struct broker_half_verdict *verdict, rt_err err) {
    struct topic_call *self = &rt_container_of(verdict, struct halves_call, verdict)->topic;
    if (err == RT_ENOTFOUND) return unknown_id_refuse(self);
    if (err == RT_EEXIST)
        return topic_refuse(self, 409, "The first verdict counts: the message is %s",
                            verdict->commits ? "rolled back" : "committed");
    if (err)
        return topic_refuse(self, 503, "The verdict may not be stored, send it again: %s",
                            rt_err_text(err));
    self->call.result = json_object();
    field_text(self->call.result, "id", verdict->id);
    field_text(self->call.result, "state",
               rt_bytes_of(verdict->commits ? "committed" : "rolledBack"));
    topic_next(self);
}

static void each_topic_store_verdict(struct topic_call *self) {
    struct broker_halves *halves = broker_halves_of(self->topic);
    if (!halves) return refuse_closing(self);
    broker_halves_decide(halves, &halves_call_of(self)->verdict);
}

static void half_message_call_run(struct admin_call *call, bool commits, topic_step *each) {
    halves_call_of(topic_call_of(call))->verdict = (struct broker_half_verdict){
        .id = admin_param_text(call, "id"), .commits = commits, .done = on_verdict_stored};
    staging_topic_run(call, each);
}

static void get_half(struct admin_call *call) {
    half_message_call_run(call, false, each_topic_get_half_state);
}

static void post_commit(struct admin_call *call) {
    half_message_call_run(call, true, each_topic_store_verdict);
}

static void post_rollback(struct admin_call *call) {
    half_message_call_run(call, false, each_topic_store_verdict);
}

#define HALVES_CALL sizeof(struct halves_call)

static const struct admin_route routes[] = {
    {"GET", TOPIC_PATH "/halves", ADMIN_PRODUCE, get_halves, HALVES_CALL,
     "List the half messages that are neither delivered nor rolled back"},
    {"GET", TOPIC_PATH "/halves/:id", ADMIN_PRODUCE, get_half, HALVES_CALL,
     "Get the state of a half message"},
    {"POST", TOPIC_PATH "/halves/:id/commit", ADMIN_PRODUCE, post_commit, HALVES_CALL,
     "Commit a half message"},
    {"POST", TOPIC_PATH "/halves/:id/rollback", ADMIN_PRODUCE, post_rollback, HALVES_CALL,
     "Roll a half message back"},
};
const struct admin_table admin_halves = ADMIN_TABLE(routes);
