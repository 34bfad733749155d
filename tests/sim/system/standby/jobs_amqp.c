// The jobs in a durable AMQP queue with a dead-letter exchange.
#include "proto/amqp/tables.h"
#include "tests/sim/system/amqp/connection.h"
#include "tests/sim/system/standby/jobs.h"

#define LETTER_EXCHANGE "amq.fanout"
enum { FIRST_NUMBER = 800000, PREFETCH = 3 };

static const char *const queues[JOB_STAGES] = {"jobs", "failed"};

static struct publisher {
    struct connection connection;
    unsigned count;
    struct job *unanswered[JOBS_MAX];  // by the number of the publish
} publisher;

static struct worker {
    struct connection connection;
    uint64_t delivered, settled;  // delivery tags
    struct holding {
        struct job *job;
        enum job_stage stage;
    } held[JOB_STAGES * PREFETCH];
} worker;

static bool has_come_unmarked[JOBS_MAX];

// THE PUBLISHER

static void on_answer(struct connection *connection, const struct arrival *arrival) {
    const struct proto_amqp_method *method = &arrival->method;
    const uint64_t tag = method->delivery_tag;
    (void)connection;
    if (method->id == PROTO_AMQP_BASIC_RETURN) {
        job_client_miss_queue(JOB_PUBLISHER, "a job is returned");
        job_identify(arrival->body)->may_be_lost = true;
    }
    if (method->id != PROTO_AMQP_BASIC_ACK && method->id != PROTO_AMQP_BASIC_NACK) return;
    if (!tag || tag > publisher.count || !publisher.unanswered[tag - 1])
        rule_broken("each publish gets one confirm", "the publisher of jobs got one too many");
    for (uint64_t i = method->multiple ? 0 : tag - 1; i < tag; i++) {
        if (!publisher.unanswered[i]) continue;
        job_answered(publisher.unanswered[i], method->id == PROTO_AMQP_BASIC_ACK ? NULL : "nack");
        publisher.unanswered[i] = NULL;
    }
}

static void jobs_send(void) {
    char expiration[16];
    snprintf(expiration, sizeof(expiration), "%d", JOB_TTL_MS);
    for (struct job *job; (job = job_send_next());) {
        const struct proto_amqp_properties properties = {
            .flags = job->expires ? PROTO_AMQP_HAS_EXPIRATION : 0,
            .expiration = rt_bytes_of(expiration)};
        publisher.unanswered[publisher.count++] = job;
        connection_send(&publisher.connection,
                        METHOD(BASIC_PUBLISH, .routing_key = rt_bytes_of(queues[JOB_WAITS]),
                               .mandatory = true));
        connection_send_content(&publisher.connection, &properties, rt_bytes_of(job->text));
    }
}

// THE WORKER

static void held_settle(void) {
    while (worker.settled < worker.delivered && job_may_take()) {
        const struct holding *held = &worker.held[++worker.settled % COUNT_OF(worker.held)];
        const bool acks = job_take(held->job, held->stage);
        const struct proto_amqp_method method = {
            .id = acks ? PROTO_AMQP_BASIC_ACK : PROTO_AMQP_BASIC_REJECT,
            .delivery_tag = worker.settled,
            .requeue = !acks && held->job->failures != FAILS_ALWAYS};
        connection_send(&worker.connection, &method);
    }
}

static void on_delivery(struct connection *connection, const struct arrival *arrival) {
    const struct proto_amqp_method *method = &arrival->method;
    (void)connection;
    if (method->id != PROTO_AMQP_BASIC_DELIVER) return;
    struct job *job = job_identify(arrival->body);
    const bool is_letter = rt_bytes_equal(method->consumer_tag, rt_bytes_of(queues[JOB_IS_LETTER]));
    if (++worker.delivered - worker.settled > COUNT_OF(worker.held))
        rule_broken("deliveries keep the prefetch", "job %u is one too many", job->number);
    if (!is_letter && !method->redelivered) {
        if (has_come_unmarked[job->number])
            rule_broken("repeated deliveries are marked", "job %u is not", job->number);
        has_come_unmarked[job->number] = true;
    }
    worker.held[worker.delivered % COUNT_OF(worker.held)] =
        (struct holding){job, is_letter ? JOB_IS_LETTER : JOB_WAITS};
    held_settle();
}

static void queues_declare(struct connection *connection) {
    const struct rt_bytes letters = rt_bytes_of(queues[JOB_IS_LETTER]);
    struct rt_buf arguments = {0};
    proto_amqp_put_string(&arguments, "x-dead-letter-exchange", rt_bytes_of(LETTER_EXCHANGE));
    connection_request(connection, METHOD(QUEUE_DECLARE, .queue = letters, .durable = true));
    connection_request(
        connection, METHOD(QUEUE_BIND, .queue = letters, .exchange = rt_bytes_of(LETTER_EXCHANGE)));
    connection_request(connection, METHOD(QUEUE_DECLARE, .queue = rt_bytes_of(queues[JOB_WAITS]),
                                          .durable = true, .arguments = rt_buf_bytes(&arguments)));
    rt_buf_fini(&arguments);
}

// CONNECTIONS

static void on_ended(struct connection *connection, const char *why) {
    const enum job_client client = connection == &worker.connection ? JOB_WORKER : JOB_PUBLISHER;
    if (connection->channel_code == PROTO_AMQP_NOT_FOUND) return job_client_miss_queue(client, why);
    job_client_ended(client, why);
}

// Most workers declare nothing, so the other region depends on the definitions that travel.
static void client_open_amqp(enum job_client client, unsigned region) {
    static unsigned count;
    const char *host = rt_sim_node_name(region_broker(region, count));
    const struct connection fresh = {.number = FIRST_NUMBER + count++,
                                     .arrived = client == JOB_WORKER ? on_delivery : on_answer,
                                     .ended = on_ended};
    if (client == JOB_PUBLISHER) {
        publisher = (struct publisher){.connection = fresh};
        connection_open(&publisher.connection, host);
        return connection_request(&publisher.connection, METHOD(CONFIRM_SELECT, .nowait = false));
    }
    worker = (struct worker){.connection = fresh};
    connection_open(&worker.connection, host);
    if (job_worker_declares()) queues_declare(&worker.connection);
    connection_request(&worker.connection, METHOD(BASIC_QOS, .prefetch_count = PREFETCH));
    for (unsigned i = 0; i < JOB_STAGES; i++)
        connection_request(&worker.connection,
                           METHOD(BASIC_CONSUME, .queue = rt_bytes_of(queues[i]),
                                  .consumer_tag = rt_bytes_of(queues[i])));
}

static void client_advance(enum job_client client) {
    (client == JOB_WORKER ? held_settle : jobs_send)();
}

const struct job_protocol jobs_by_amqp = {.topics = {"amqp.jobs", "amqp.failed"},
                                          .subscriptions = {"amqp", "amqp"},
                                          .open = client_open_amqp,
                                          .advance = client_advance};
