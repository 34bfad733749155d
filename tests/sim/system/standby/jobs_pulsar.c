// The jobs in a Shared subscription with retries, which keeps expired ones as dead letters.
#include "tests/sim/system/library.h"
#include "tests/sim/system/standby/jobs.h"

enum { CLOCK_SKEW_MS = 100, PREFETCH = 4 };

static struct publisher {
    struct client_producer *producer;
    struct client_producer_owner owner;
    bool is_open;
} publisher;

static struct inbox {
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    bool is_open;
} inboxes[JOB_STAGES];
static unsigned worker_region;

static struct job_send {
    struct client_send send;
    struct job *job;
} sends[JOBS_MAX];
static unsigned rejected_regions[JOBS_MAX];

static void settings_find_lack(struct lack *lack) {
    rest(WEST, "GET", NULL, TOPIC_PATH "/subscription/%s/properties",
         jobs_by_pulsar.topics[JOB_WAITS], jobs_by_pulsar.subscriptions[JOB_WAITS]);
    if (!rest_json("queue.expired", NULL))
        lack_note(lack, "settings travel", "west has %.200s for the jobs", rest_text());
}

static void topic_create(unsigned region) {
    const char *topic = jobs_by_pulsar.topics[JOB_WAITS];
    rest_insist(region, "PUT", NULL, TOPIC_PATH, topic);
    rest_insist(region, "PUT", "{\"queue.mode\":\"true\"}", TOPIC_PATH "/properties", topic);
}

static void standby_topic_create(unsigned region) {
    if (!settings_travel()) topic_create(region);
}

// The model kills its worker, which must not count as a failure of a job.
static const char *settings_text(void) {
    static char text[200];
    snprintf(text, sizeof(text),
             "{\"queue.retry.delays\":\"%dms,%dms\","
             "\"queue.retry.max\":\"%d\",\"queue.retry.suspectTimeout\":\"0\","
             "\"queue.expired\":\"deadLetter\"}",
             FIRST_RETRY_MS, LATER_RETRY_MS, RETRIES_MAX);
    return text;
}

static void subscription_create(unsigned region) {
    char body[300];
    snprintf(body, sizeof(body), "{\"ledgerId\":-1,\"entryId\":-1,\"properties\":%s}",
             settings_text());
    rest_insist(region, "PUT", body, TOPIC_PATH "/subscription/%s",
                jobs_by_pulsar.topics[JOB_WAITS], jobs_by_pulsar.subscriptions[JOB_WAITS]);
}

static void subscription_prepare(void) {
    topic_create(EAST);
    standby_topic_create(WEST);
    subscription_create(EAST);
    lack_await(settings_find_lack);
}

// A worker may have created the subscription without its settings.
static void subscription_declare_again(unsigned region) {
    topic_create(region);
    subscription_create(region);
    rest_insist(region, "PUT", settings_text(), TOPIC_PATH "/subscription/%s/properties",
                jobs_by_pulsar.topics[JOB_WAITS], jobs_by_pulsar.subscriptions[JOB_WAITS]);
}

// THE PUBLISHER

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)id;
    job_answered(rt_container_of(send, struct job_send, send)->job,
                 result ? client_result_name(result) : NULL);
}

static void jobs_send(void) {
    for (struct job *job; publisher.is_open && (job = job_send_next());) {
        struct queue_properties properties = {.count = 0};
        if (job->expires) queue_property_add(&properties, "queue.ttl", "%d", JOB_TTL_MS);
        const struct client_payload payload = {.data = rt_bytes_of(job->text),
                                               .properties = properties.list,
                                               .properties_count = properties.count};
        struct job_send *sent = &sends[job->number];
        sent->job = job;
        client_result result =
            client_producer_send(publisher.producer, &payload, &sent->send, on_sent);
        if (result) on_sent(&sent->send, result, NULL);
    }
}

static void on_producer(struct client_producer_owner *owner, client_result result,
                        const char *why) {
    (void)owner;
    publisher.is_open = !result;
    if (result) job_client_ended(JOB_PUBLISHER, why);
    jobs_send();
}

// THE WORKER

// After a promotion the worker may be on a standby, which repeats the last attempt if its failure
// has arrived without its dead letter. A region without the settings knows no limit.
static void retry_check(const struct job *job, uint32_t count) {
    const bool may_exceed = job_has_seen_promotion(job) &&
                            (job->is_in_doubt || standby_may_refuse(worker_region, now_ns()) ||
                             job_may_lack_definitions(worker_region));
    if ((count > RETRIES_MAX && !may_exceed) || (count > job->rejections && !job->may_be_in_batch))
        rule_broken("retries have a limit", "job %u has the count %u after %u rejections",
                    job->number, count, job->rejections);
    if (!job->rejections || !job_is_undisturbed(job) || standby_may_refuse(worker_region, now_ns()))
        return;
    const uint64_t waited_ms = (now_ns() - job->rejected_ns) / RT_NS_PER_MS;
    run.verdict->standby_reached[STANDBY_RETRY] += rejected_regions[job->number] != worker_region;
    if (count != job->rejections)
        rule_broken("each failure counts once", "job %u has the count %u after %u rejections",
                    job->number, count, job->rejections);
    if (waited_ms + CLOCK_SKEW_MS < (count > 1 ? LATER_RETRY_MS : FIRST_RETRY_MS))
        rule_broken("nothing is retried early", "job %u has the count %u after %llu ms",
                    job->number, count, (unsigned long long)waited_ms);
}

static void on_arrived(struct client_consumer_owner *owner) {
    struct inbox *self = rt_container_of(owner, struct inbox, owner);
    const enum job_stage stage = (enum job_stage)(self - inboxes);
    const struct client_message *taken = NULL;
    while (self->is_open && job_may_take() && (taken = client_consumer_take(self->consumer))) {
        struct job *job = job_identify(taken->data);
        if (stage == JOB_WAITS) retry_check(job, taken->redelivery_count);
        if (job_take(job, stage)) {
            client_consumer_ack(self->consumer, &taken->id);
            continue;
        }
        rejected_regions[job->number] = worker_region;
        client_consumer_redeliver_one(self->consumer, &taken->id);
    }
}

static void on_consumer(struct client_consumer_owner *owner, client_result result,
                        const char *why) {
    rt_container_of(owner, struct inbox, owner)->is_open = !result;
    if (result) job_client_ended(JOB_WORKER, why);
    on_arrived(owner);
}

static void inbox_open(struct client *client, enum job_stage stage) {
    char topic[80];
    const char *topics[] = {topic};
    snprintf(topic, sizeof(topic), "persistent://" SPACE "/%s", jobs_by_pulsar.topics[stage]);
    const struct client_consumer_options options = {
        .topics = topics,
        .topic_count = 1,
        .subscription = jobs_by_pulsar.subscriptions[stage],
        .type = PROTO_PULSAR_SUB_SHARED,
        // A new standby may be promoted without the subscription.
        .initial =
            copies_began_anew() ? PROTO_PULSAR_INITIAL_EARLIEST : PROTO_PULSAR_INITIAL_LATEST,
        .queue_size = PREFETCH,
        .ack_delay_ms = 1};
    struct inbox *self = &inboxes[stage];
    *self = (struct inbox){
        .owner = {.opened = on_consumer, .arrived = on_arrived, .ended = on_consumer}};
    self->consumer = client_consumer_open(client, &options, &self->owner);
}

// PROCESSES

static void client_open_pulsar(enum job_client kind, unsigned region) {
    struct client *client = application_client_open(rt_loop_current(), region);
    if (kind == JOB_WORKER) {
        worker_region = region;
        for (enum job_stage stage = JOB_WAITS; stage < JOB_STAGES; stage++)
            inbox_open(client, stage);
        return;
    }
    publisher = (struct publisher){.owner = {.opened = on_producer, .ended = on_producer}};
    publisher.producer = application_producer_open(client, "persistent://" SPACE "/jobs", NULL,
                                                   NO_SCHEMA, &publisher.owner);
}

static void client_advance(enum job_client kind) {
    if (kind == JOB_PUBLISHER) return jobs_send();
    for (unsigned i = 0; i < JOB_STAGES; i++) on_arrived(&inboxes[i].owner);
}

const struct job_protocol jobs_by_pulsar = {.topics = {"jobs", "jobs-work-DLQ"},
                                            .subscriptions = {"work", "dead-letters"},
                                            .prepare = subscription_prepare,
                                            .prepare_anew = standby_topic_create,
                                            .declare_again = subscription_declare_again,
                                            .open = client_open_pulsar,
                                            .advance = client_advance};
