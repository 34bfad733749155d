#include "broker/listeners/kafka/shares/tour.h"

#include "broker/listeners/kafka/shares/acquisition.h"

#define HANDLER "kafka.share-offsets"

// clang-format off
PROTO_KAFKA_RECORD(stop_question,
    (string, group),
    (boolean, resets),
    (boolean, deletes),
    (int64, offset));
PROTO_KAFKA_RECORD(stop_answer,
    (int64, offset),
    (int64, lag));
// clang-format on

// AT THE OWNER

struct serving {
    struct broker_lease_call call;
    struct broker_remote_request *request;
};

static void on_served(struct broker_lease_call *call, const struct broker_refusal *refusal,
                      const struct broker_lease_result *result) {
    struct serving *self = rt_container_of(call, struct serving, call);
    if (refusal)
        kafka_question_refuse(self->request, refusal->reason, refusal->why);
    else
        kafka_question_answer(self->request, &stop_answer_table,
                              &(struct stop_answer){result->offset, result->lag});
    rt_free(self);
}

static void question_serve(struct broker_remote_request *request) {
    if (!request->topic->is_persistent)
        return kafka_question_refuse(request, BROKER_REASON_TOPIC_NAME,
                                     "The topic is not persistent");
    struct rt_arena arena = {0};
    const struct stop_question *question =
        kafka_question_read(request, &stop_question_table, &arena);
    if (question) {
        struct broker_lease_order order = {
            .act = question->resets ? BROKER_LEASE_RESET : BROKER_LEASE_DESCRIBE,
            .subscription = kafka_share_subscription(question->group, &arena),
            .start.value = question->offset};
        if (question->deletes) order.act = BROKER_LEASE_DELETE;
        struct serving *self = RT_NEW(struct serving);
        *self = (struct serving){.call.done = on_served, .request = request};
        broker_lease_call_start(request->service, request->topic, &order, &self->call);
    }
    rt_arena_fini(&arena);
}

void kafka_tours_serve(struct kafka_server *server) {
    broker_remote_handler_add(
        server->service, &(struct broker_remote_handler){.name = HANDLER, .run = question_serve});
}

// THE TOUR

// Returns NULL at the end. Afterwards `next_topic` is the topic of the stop.
static struct kafka_tour_stop *stop_next(struct kafka_tour *self) {
    for (; !self->is_undecided && self->next_topic < self->topic_count; self->next_topic++) {
        const struct kafka_tour_topic *topic = &self->topics[self->next_topic];
        while (self->next_stop < topic->stop_count) {
            struct kafka_tour_stop *stop = &topic->stops[self->next_stop++];
            if (!stop->error) return stop;
        }
        self->next_stop = 0;
    }
    return NULL;
}

static void lane_continue(struct kafka_tour_lane *lane);

static void on_answered(struct kafka_question *question, const struct broker_refusal *refusal,
                        const void *answer) {
    struct kafka_tour_lane *lane = rt_container_of(question, struct kafka_tour_lane, question);
    struct kafka_tour *self = lane->tour;
    if (refusal) {
        lane->stop->error = kafka_share_error(refusal);
        lane->stop->message = rt_arena_copy(self->arena, rt_bytes_of(refusal->why));
        self->is_undecided |= broker_reason_is_temporary(refusal->reason);
    } else {
        lane->stop->offset = ((const struct stop_answer *)answer)->offset;
        lane->stop->lag = ((const struct stop_answer *)answer)->lag;
    }
    lane_continue(lane);
    if (!--self->under_way) self->done(self);
}

static void lane_continue(struct kafka_tour_lane *lane) {
    struct kafka_tour *self = lane->tour;
    lane->stop = stop_next(self);
    if (!lane->stop) return;
    const struct broker_name name = kafka_topic_partition_name(
        &self->lookup.topics[self->next_topic], (uint32_t)lane->stop->partition, self->arena);
    const struct stop_question question = {self->group, self->act == BROKER_LEASE_RESET,
                                           self->act == BROKER_LEASE_DELETE, lane->stop->offset};
    self->under_way++;
    lane->question = (struct kafka_question){.server = self->server,
                                             .call = {.handler = HANDLER, .topic = name.full},
                                             .answer_table = &stop_answer_table,
                                             .arena = self->arena,
                                             .patience_ms = KAFKA_QUESTION_PATIENCE_MS,
                                             .done = on_answered};
    kafka_question_ask(&lane->question, &stop_question_table, &question);
}

static void topic_prepare(struct kafka_tour *self, struct kafka_tour_topic *topic,
                          const struct kafka_topic *found) {
    if (!topic->error && found->presence == KAFKA_TOPIC_UNDECIDED) self->is_undecided = true;
    if (!topic->error && found->presence != KAFKA_TOPIC_EXISTS)
        topic->error = PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (!topic->error) topic->id = found->id;
    if (!topic->error && !topic->stops) {
        topic->stop_count = found->partitions;
        topic->stops = rt_arena_zero(self->arena, found->partitions, sizeof(*topic->stops));
        for (size_t i = 0; i < topic->stop_count; i++) topic->stops[i].partition = (int32_t)i;
    }
    for (size_t i = 0; topic->stops && i < topic->stop_count; i++) {
        if (topic->error)
            topic->stops[i].error = topic->error;
        else if ((uint32_t)topic->stops[i].partition >= found->partitions)
            topic->stops[i].error = PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
}

static void on_topics_found(struct kafka_lookup *lookup) {
    struct kafka_tour *self = rt_container_of(lookup, struct kafka_tour, lookup);
    for (size_t i = 0; i < self->topic_count; i++)
        topic_prepare(self, &self->topics[i], &lookup->topics[i]);
    for (size_t i = 0; i < KAFKA_TOUR_LANES; i++) {
        self->lanes[i].tour = self;
        lane_continue(&self->lanes[i]);
    }
    if (!self->under_way) self->done(self);
}

void kafka_tour_start(struct kafka_tour *tour) {
    struct kafka_topic_key *keys = rt_arena_zero(tour->arena, tour->topic_count, sizeof(*keys));
    for (size_t i = 0; i < tour->topic_count; i++)
        keys[i].name = tour->topics[i].error ? RT_BYTES_LITERAL("") : tour->topics[i].name;
    tour->lookup = (struct kafka_lookup){.space = tour->space,
                                         .keys = keys,
                                         .count = tour->topic_count,
                                         .is_fresh = true,
                                         .arena = tour->arena,
                                         .done = on_topics_found};
    kafka_lookup_start(tour->server, &tour->lookup);
}

void kafka_tour_abandon(struct kafka_tour *tour) {
    kafka_lookup_abandon(&tour->lookup);
    for (size_t i = 0; i < KAFKA_TOUR_LANES; i++) kafka_question_abandon(&tour->lanes[i].question);
}

int16_t kafka_tour_topic_error(const struct kafka_tour_topic *topic) {
    int16_t error = topic->error;
    for (size_t i = 0; !error && i < topic->stop_count; i++) error = topic->stops[i].error;
    return error;
}
