#include "broker/listeners/kafka/operating/job.h"

#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/groups/group.h"
#include "broker/listeners/kafka/operating/requests.h"

enum { ROUND_MS = 15000, REQUESTS_MAX = 16 };

// ENDING

static void job_release(struct broker_steps *steps) {
    struct kafka_job *job = rt_container_of(steps, struct kafka_job, steps);
    broker_fan_out_abandon(&job->fan_out);
    kafka_lookup_abandon(&job->lookup);
    json_decref(job->answer);
    json_decref(job->kept);
    json_decref(job->rows);
}

void kafka_job_answer(struct kafka_job *job) {
    broker_steps_reply(&job->steps, BROKER_MANAGE_OK, "", json_incref(job->answer));
}

void kafka_job_refuse(struct kafka_job *job, enum broker_manage_error error, const char *why) {
    broker_steps_reply(&job->steps, error, why, NULL);
}

void kafka_job_answer_empty(struct kafka_job *job) {
    kafka_job_refuse(job, BROKER_MANAGE_OK, "");
}

struct meaning {
    int16_t error;
    enum broker_manage_error refusal;
    const char *text;
};

static struct meaning kafka_error_to_admin_error(int16_t error) {
    static const char has_members[] = "The group has members. Stop its consumers first";
    static const struct meaning meanings[] = {
        {PROTO_KAFKA_GROUP_AUTHORIZATION_FAILED, BROKER_MANAGE_FORBIDDEN,
         "This is not permitted for the group"},
        {PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED, BROKER_MANAGE_FORBIDDEN,
         "This is not permitted for the topic"},
        {PROTO_KAFKA_GROUP_ID_NOT_FOUND, BROKER_MANAGE_NOT_FOUND, "The group does not exist"},
        {PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION, BROKER_MANAGE_NOT_FOUND,
         "The topic or partition does not exist"},
        {PROTO_KAFKA_NON_EMPTY_GROUP, BROKER_MANAGE_IN_USE, has_members},
        {PROTO_KAFKA_UNKNOWN_MEMBER_ID, BROKER_MANAGE_IN_USE, has_members},
        {PROTO_KAFKA_REBALANCE_IN_PROGRESS, BROKER_MANAGE_IN_USE, has_members},
        {PROTO_KAFKA_INVALID_GROUP_ID, BROKER_MANAGE_BAD_NAME, "No group can have this name"},
        {PROTO_KAFKA_INVALID_TOPIC_EXCEPTION, BROKER_MANAGE_BAD_NAME,
         "No topic of Kafka can have this name"},
        {PROTO_KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT, BROKER_MANAGE_INVALID,
         "The topic has no offsets: no Kafka client has used it"},
        {PROTO_KAFKA_MESSAGE_TOO_LARGE, BROKER_MANAGE_LIMIT,
         "There are too many items for the admin API. Use one of Kafka's tools"}};
    static const int16_t temporary[] = {
        PROTO_KAFKA_OPERATION_NOT_ATTEMPTED,   PROTO_KAFKA_BROKER_NOT_AVAILABLE,
        PROTO_KAFKA_NOT_COORDINATOR,           PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
        PROTO_KAFKA_COORDINATOR_NOT_AVAILABLE, PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER,
        PROTO_KAFKA_LEADER_NOT_AVAILABLE,      PROTO_KAFKA_OFFSET_NOT_AVAILABLE,
        PROTO_KAFKA_KAFKA_STORAGE_ERROR,       PROTO_KAFKA_REQUEST_TIMED_OUT};
    for (size_t i = 0; i < sizeof(meanings) / sizeof(meanings[0]); i++) {
        if (meanings[i].error == error) return meanings[i];
    }
    for (size_t i = 0; i < sizeof(temporary) / sizeof(temporary[0]); i++) {
        if (temporary[i] == error)
            return (struct meaning){error, BROKER_MANAGE_UNAVAILABLE,
                                    "A coordinator or a partition is not ready. Try again"};
    }
    return (struct meaning){error, BROKER_MANAGE_INVALID, "The request was refused"};
}

static bool is_temporary(int16_t error) {
    return error && kafka_error_to_admin_error(error).refusal == BROKER_MANAGE_UNAVAILABLE;
}

void kafka_job_fail(struct kafka_job *job, int16_t error) {
    const struct meaning meaning = kafka_error_to_admin_error(error);
    const char *text = error == PROTO_KAFKA_BROKER_NOT_AVAILABLE ? job->why : meaning.text;
    kafka_job_refuse(job, meaning.refusal,
                     rt_arena_print(&job->arena, "%s (%s)%s", text ? text : meaning.text,
                                    proto_kafka_error_name(error), job->note ? job->note : ""));
}

// ROUNDS

static struct proto_kafka_header header_of(const struct kafka_round *round) {
    return (struct proto_kafka_header){round->api->key, round->version,
                                       .client_id = RT_BYTES_LITERAL("geminga-admin")};
}

static bool call_prepare(struct broker_fan_out *fan_out, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    struct kafka_job *job = rt_container_of(fan_out, struct kafka_job, fan_out);
    const struct kafka_round *round = job->round;
    if (!is_temporary(job->errors[index]) || job->final_error ||
        rt_loop_now(job->server->loop) > job->end_ns)
        return false;
    if (!round->api) {
        call->handler = KAFKA_ASK_GROUP;
        call->key = coord_group_key(job->space, rt_bytes_of(job->group), scratch);
        return true;
    }
    const struct proto_kafka_header header = header_of(round);
    void *body = proto_kafka_new(scratch, round->api->request, 1);
    struct rt_buf bytes = {0};
    round->prepare(job, index, body, call, scratch);
    call->handler = call->topic.size ? KAFKA_ASK_OWNER : KAFKA_ASK_BROKER;
    if (!call->topic.size && !call->broker.size) {
        broker_remote_own_name(job->server->service, &bytes);
        call->broker = rt_arena_copy(scratch, rt_buf_bytes(&bytes));
        rt_buf_clear(&bytes);
    }
    rt_buf_append(&bytes, job->asker);
    proto_kafka_request_encode(round->api, &header, body, &bytes);
    call->bytes = rt_arena_copy(scratch, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    return true;
}

static int16_t response_read(struct kafka_job *job, size_t index, struct rt_bytes answer) {
    const struct kafka_round *round = job->round;
    struct rt_arena arena = {0};
    json_t *value = NULL;
    void *response = NULL;
    rt_err err;
    if (round->api) {
        const struct proto_kafka_header header = header_of(round);
        err = proto_kafka_response_decode(round->api, &header, answer, &arena, &response);
    } else {
        err = rt_json_parse_content(answer, &value, NULL);
        response = value;
    }
    int16_t error = PROTO_KAFKA_UNKNOWN_SERVER_ERROR;
    if (!err && response) error = round->take(job, index, response);
    json_decref(value);
    rt_arena_fini(&arena);
    return error;
}

static bool on_broker_answered(struct broker_fan_out *fan_out, size_t index,
                               const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct kafka_job *job = rt_container_of(fan_out, struct kafka_job, fan_out);
    int16_t *error = &job->errors[index];
    if (!refusal) {
        *error = response_read(job, index, answer);
    } else if (refusal->reason == BROKER_REASON_TOO_LARGE) {
        *error = PROTO_KAFKA_MESSAGE_TOO_LARGE;
    } else {
        *error = PROTO_KAFKA_BROKER_NOT_AVAILABLE;
        if (!job->why || strcmp(job->why, refusal->why) != 0)
            job->why = rt_arena_text(&job->arena, rt_bytes_of(refusal->why));
    }
    if (!job->tolerates_errors && !job->final_error && !is_temporary(*error))
        job->final_error = *error;
    return false;
}

static void fan_out_start(struct broker_steps *steps);

static void on_fan_out_done(struct broker_fan_out *fan_out) {
    struct kafka_job *job = rt_container_of(fan_out, struct kafka_job, fan_out);
    int16_t doubt = 0;
    if (job->final_error) return kafka_job_fail(job, job->final_error);
    for (size_t i = 0; i < fan_out->count && !doubt; i++) {
        if (is_temporary(job->errors[i])) doubt = job->errors[i];
    }
    if (doubt && !job->server->is_stopping &&
        broker_steps_repeat(&job->steps, job->end_ns, fan_out_start))
        return;
    if (doubt && !job->tolerates_errors) return kafka_job_fail(job, doubt);
    job->then(job);
}

static void fan_out_start(struct broker_steps *steps) {
    struct kafka_job *job = rt_container_of(steps, struct kafka_job, steps);
    if (!broker_fan_out_start(job->server->service, &job->fan_out)) on_fan_out_done(&job->fan_out);
}

void kafka_job_send_requests(struct kafka_job *job, const struct kafka_round *round, size_t count,
                             kafka_job_step *then) {
    job->round = round;
    job->then = then;
    job->end_ns = rt_loop_now(job->server->loop) + ROUND_MS * RT_NS_PER_MS;
    job->errors = rt_arena_zero(&job->arena, count + 1, sizeof(*job->errors));
    for (size_t i = 0; i < count; i++) job->errors[i] = PROTO_KAFKA_OPERATION_NOT_ATTEMPTED;
    job->fan_out = (struct broker_fan_out){.count = count,
                                           .concurrency = REQUESTS_MAX,
                                           .prepare = call_prepare,
                                           .answered = on_broker_answered,
                                           .done = on_fan_out_done};
    fan_out_start(&job->steps);
}

// THE BROKERS

static void on_brokers_listed(struct broker_remote_brokers *query,
                              const struct broker_remote_broker *brokers, size_t count) {
    struct kafka_job *job = rt_container_of(query, struct kafka_job, broker_query);
    job->broker_count = count;
    job->brokers = rt_arena_zero(&job->arena, count, sizeof(const char *));
    for (size_t i = 0; i < count; i++)
        job->brokers[i] = rt_arena_text(&job->arena, rt_bytes_of(brokers[i].name));
    broker_steps_arrive(&job->steps);
}

static void broker_list_check(struct broker_steps *steps, rt_err err) {
    struct kafka_job *job = rt_container_of(steps, struct kafka_job, steps);
    if (err || !job->broker_count)
        return kafka_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The brokers are not known now");
    job->then(job);
}

void kafka_job_list_brokers(struct kafka_job *job, kafka_job_step *then) {
    job->then = then;
    broker_steps_await(&job->steps, broker_list_check);
    job->broker_query =
        (struct broker_remote_brokers){.listener = KAFKA_LISTENER, .done = on_brokers_listed};
    broker_remote_brokers_list(job->server->service, &job->broker_query);
}

// STARTING

const char *kafka_job_argument(const struct kafka_job *job, const char *name) {
    return json_string_value(json_object_get(job->arguments, name));
}

void kafka_job_start(struct kafka_server *server, struct broker_operator_call *call,
                     kafka_job_step *first) {
    struct kafka_job *job = RT_NEW(struct kafka_job);
    struct rt_buf asker = {0};
    *job = (struct kafka_job){.server = server,
                              .space = call->space,
                              .answer = json_object(),
                              .kept = json_object(),
                              .rows = json_array(),
                              .arguments = call->arguments};
    job->group = kafka_job_argument(job, "group");
    job->topic = kafka_job_argument(job, "topic");
    broker_steps_open(&job->steps, server->service, &job->arena, job_release);
    broker_steps_serve(&job->steps, call);
    if (!kafka_requester_encode(job->space, call->principal, &asker))
        return kafka_job_refuse(job, BROKER_MANAGE_FORBIDDEN, "The role is not UTF-8");
    job->asker = rt_arena_copy(&job->arena, rt_buf_bytes(&asker));
    rt_buf_fini(&asker);
    if (!kafka_namespace_is_legal(rt_bytes_of(job->space)))
        return kafka_job_refuse(job, BROKER_MANAGE_BAD_NAME, "Kafka cannot use this namespace");
    first(job);
}
