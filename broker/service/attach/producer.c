// Attaching a producer: loads the topic, creates the initial subscription if requested, registers
// the schema, then asks the topic for admission. See docs/protocols/pulsar-wire-behaviour.md, 6.
#include <inttypes.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/names/internal_clients.h"
#include "broker/features/groups/groups.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/queues/shared/mover.h"
#include "broker/features/replication/migration.h"
#include "broker/features/replication/queue_copies.h"
#include "broker/features/replication/remote_topic.h"
#include "broker/features/transactions/transactions.h"
#include "broker/service/attach/producer_state.h"
#include "broker/service/attach/replicator_name.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/unclaimed.h"
#include "broker/types/offset_receipts.h"

enum { PROPERTIES_SIZE_MAX = 64 << 10 };  // or maxConsumerMetadataSize, if that is larger
enum { FIRST_THROTTLE_MAX_MS = 5000 };    // well below the time-outs of clients

static struct service_producer *producer_of(const struct attachment *attachment) {
    return rt_container_of(attachment, struct service_producer, attachment);
}

static struct service_producer *producer_of_core(const struct broker_producer *core) {
    return rt_container_of(core, struct service_producer, core);
}

// THE END

static void producer_leave(struct attachment *attachment) {
    struct service_producer *self = producer_of(attachment);
    rt_list_remove(&self->departure.link);
    broker_topic_produced(&self->core);
}

static void producer_release(struct attachment *attachment) {
    struct service_producer *self = producer_of(attachment);
    const struct service_producer_events *events = self->events;
    void *context = attachment->context;
    rt_buf_fini(&self->name);
    broker_producer_fini(&self->core);
    rt_free(self);
    events->released(context);
}

static void producer_revoke(struct attachment *attachment) {
    struct service_producer *self = producer_of(attachment);
    rt_log_info("broker", "producer closed, its permission was revoked peer=%s topic=%s role=%s",
                self->core.party.address, attachment->topic->full,
                attachment->principal->role ? attachment->principal->role : "");
    attachment_end(attachment);
    self->events->closed(attachment->context,
                         &(struct service_closure){.cause = SERVICE_CLOSED_REVOKED});
}

static const struct attachment_kind producer_kind = {
    .leave = producer_leave, .revoked = producer_revoke, .release = producer_release};

void service_producer_detach(struct service_producer *producer) {
    attachment_detach(&producer->attachment);
}

// CALLBACKS OF THE TOPIC

// Returns the pause with which a new producer begins. A rate limit pauses a producer only after its
// entry, so a client that connects for each message would otherwise have no limit.
static uint64_t initial_throttle_ns(const struct broker_topic *topic) {
    if (broker_topic_is_internal(&topic->name)) return 0;
    const struct broker_shared_rate *all = &topic->topics->publishing;
    uint64_t now_ns = rt_loop_now(topic->loop), max_ns = FIRST_THROTTLE_MAX_MS * RT_NS_PER_MS;
    uint64_t wait_ns = broker_rate_wait(&topic->received, &topic->settings.publish, now_ns);
    uint64_t all_ns = broker_rate_share_wait(&all->rate, &all->share, &all->whole, now_ns);
    uint64_t group_ns = broker_group_publish_wait(topic);
    if (all_ns > wait_ns) wait_ns = all_ns;
    if (group_ns > wait_ns) wait_ns = group_ns;
    return wait_ns < max_ns ? wait_ns : max_ns;
}

static void on_producer_ready(struct broker_producer *core) {
    struct service_producer *self = producer_of_core(core);
    const struct broker_access access = {.action = BROKER_PRODUCE, .topic = &core->topic->name};
    attachment_become_ready(&self->attachment, &access);
    uint64_t pause_ns = initial_throttle_ns(core->topic);
    if (pause_ns) self->events->throttled(self->attachment.context, pause_ns);
    self->events->ready(self->attachment.context);
}

static void on_producer_queued(struct broker_producer *core) {
    struct service_producer *self = producer_of_core(core);
    broker_deadline_stop(&self->attachment.setup->deadline);
    if (self->events->queued) self->events->queued(self->attachment.context);
}

// A migrating topic is terminated. Its producers are sent to the new cluster once its replicators
// have no backlog.
static void on_producer_refused(struct broker_producer *core,
                                const struct broker_refusal *refusal) {
    struct service_producer *self = producer_of_core(core);
    struct attachment *attachment = &self->attachment;
    struct broker_migration target;
    if (refusal->reason != BROKER_REASON_TERMINATED || broker_label_is_own(core->name) ||
        !broker_migration_get_target(attachment->topic, &target))
        return attachment_refuse(attachment, refusal->reason, refusal->why);
    if (!target.is_replicated)
        return attachment_refuse(
            attachment, BROKER_REASON_NOT_READY,
            target.url.size || target.url_tls.size
                ? "The topic moves to another cluster as soon as all its messages are replicated"
                : "The policies of this cluster are being read");
    const struct service_closure closure = {SERVICE_CLOSED_MIGRATED, {target.url, target.url_tls}};
    attachment_end(attachment);
    self->events->closed(attachment->context, &closure);
}

static void on_topic_moved_away(struct broker_departure_notice *notice,
                                const struct broker_urls *urls) {
    struct service_producer *self = rt_container_of(notice, struct service_producer, departure);
    struct service_closure closure = {.cause = SERVICE_CLOSED_BY_TOPIC};
    if (urls)
        closure.destination = (struct service_destination){rt_bytes_of(urls->service),
                                                           rt_bytes_of(urls->service_tls)};
    self->events->closed(self->attachment.context, &closure);
}

static void on_producer_closed(struct broker_producer *core) {
    struct service_producer *self = producer_of_core(core);
    attachment_end(&self->attachment);
    if (!self->awaits_new_owner || !broker_departure_wait(self->attachment.topic, &self->departure))
        on_topic_moved_away(&self->departure, NULL);
}

static void on_throttled(struct broker_producer *core, uint64_t wait_ns) {
    struct service_producer *self = producer_of_core(core);
    self->events->throttled(self->attachment.context, wait_ns);
}

static void producer_probe(struct attachment *attachment) {
    struct service_producer *self = producer_of(attachment);
    if (self->events->probed) return self->events->probed(attachment->context);
    service_producer_confirm_alive(self);
}

// Defers the probe, since the topic accepts the probe's result only after it has finished examining
// the new producer.
static void on_liveness_probe_requested(struct broker_producer *core) {
    struct attachment *attachment = &producer_of_core(core)->attachment;
    if (!attachment->deferred) attachment_defer(attachment, producer_probe);
}

static const struct broker_producer_events core_events = {.ready = on_producer_ready,
                                                          .queued = on_producer_queued,
                                                          .refused = on_producer_refused,
                                                          .closed = on_producer_closed,
                                                          .throttled = on_throttled,
                                                          .asked = on_liveness_probe_requested};

void service_producer_confirm_alive(struct service_producer *producer) {
    broker_producer_lives(&producer->core);
}

// STEPS, in reverse order

static void request_admission_to_topic(struct attachment *attachment) {
    struct service_producer *self = producer_of(attachment);
    struct schema_check *schema = attachment->setup->schema;
    if (schema) {
        memcpy(self->schema_version, schema->version, schema->version_size);
        self->schema_version_size = schema->version_size;
        schema_check_free(schema);
        attachment->setup->schema = NULL;
    }
    broker_topic_produce(attachment->topic, &self->core);
}

static void check_schema(struct attachment *attachment) {
    struct service_producer *self = producer_of(attachment);
    struct attachment_setup *setup = attachment->setup;
    // A replicator has no schema of its own: it sends the messages of many producers.
    if (!setup->schema && !self->core.is_replicator && !self->skips_schema)
        setup->schema = schema_check_new_schemaless(attachment->service, attachment->topic);
    if (!setup->schema) return request_admission_to_topic(attachment);
    setup->schema->is_replicated = self->core.is_replicator;
    attachment_check_schema(attachment, request_admission_to_topic);
}

static void create_subscription(struct attachment *attachment) {
    struct broker_topic *topic = attachment->topic;
    struct rt_bytes name = rt_buf_bytes(&attachment->setup->subscription);
    if (!name.size || !topic->name.is_persistent || broker_topic_subscription(topic, name))
        return check_schema(attachment);
    if (!topic->settings.creates_subscriptions)
        return attachment_refuse(attachment, BROKER_REASON_NOT_ALLOWED,
                                 "Could not create the initial subscription due to the auto "
                                 "subscription creation is not allowed.");
    attachment_open_subscription(
        attachment, broker_ledger_list_first(managed_ledger_spans(topic->log)), check_schema);
}

static void prepare_queues(struct attachment *attachment) {
    producer_prepare_queues(attachment, create_subscription);
}

static struct broker_refusal replicator_refuse(struct broker_service *service,
                                               const struct broker_principal *principal) {
    static const char why[] =
        "Only replicators may use this producer name. If the role is that of "
        "another cluster's brokers, add it to geminga.replicatorRoles";
    if (rt_log_allows(&service->log_limit, "broker"))
        rt_log_warn("broker", "refused a replicator role=%s why=\"%s\"",
                    principal->role ? principal->role : "", why);
    return (struct broker_refusal){BROKER_REASON_NOT_AUTHORIZED, why};
}

// Returns the refusal, if the request fails before its topic is loaded. Otherwise charges the
// producer to its role, and parses the topic's name.
static struct broker_refusal check_request(struct attachment *attachment,
                                           const struct service_producer_options *options) {
    const struct service_attachment *common = &options->attachment;
    const struct broker_service *service = attachment->service;
    struct rt_bytes subscription = options->initial_subscription;
    if (!broker_label_is_valid(common->name) ||
        (subscription.size && !broker_subscription_is_valid(subscription)))
        return (struct broker_refusal){BROKER_REASON_NOT_ALLOWED,
                                       "The producer name or initial subscription name is longer "
                                       "than 4096 bytes or no valid UTF-8"};
    if (replicator_name_matches(common->name, broker_service_cluster(service)) &&
        common->principal && !broker_principal_may_replicate(common->principal))
        return replicator_refuse(attachment->service, common->principal);
    if (broker_label_is_own(common->name) && common->principal &&
        !broker_principal_is_superuser(common->principal))
        return (struct broker_refusal){BROKER_REASON_NOT_AUTHORIZED,
                                       "Only superusers may use names with " BROKER_OWN_PREFIX};
    size_t size = attachment_properties_size(common);
    if (size > PROPERTIES_SIZE_MAX && size > (size_t)service->config->consumer_metadata_max)
        return (struct broker_refusal){
            BROKER_REASON_NOT_ALLOWED,
            "The metadata of the producer are larger than 64 KiB and than maxConsumerMetadataSize"};
    const struct broker_refusal refusal =
        attachment_charge(attachment, common, sizeof(struct service_producer) + subscription.size,
                          BROKER_REASON_PRODUCER_BUSY);
    if (refusal.why) return refusal;
    return attachment_parse_topic(service, common->topic, &attachment->setup->full,
                                  &attachment->setup->name);
}

static void set_name(struct service_producer *self, struct rt_bytes given) {
    struct broker_service *service = self->attachment.service;
    rt_buf_append(&self->name, given);
    if (!given.size && !service->names)
        rt_machine_entropy(rt_loop_machine(service->loop), &service->name_salt,
                           sizeof(service->name_salt));
    if (!given.size)
        rt_buf_print(&self->name, "%012" PRIx64 "-%" PRIu64, service->name_salt >> 16,
                     service->names++);
    replicator_name_normalize(&self->name, broker_service_cluster(service));
    self->core.name = rt_buf_bytes(&self->name);
    self->core.is_replicator = replicator_name_matches(self->core.name, NULL);
    // A mover may send encrypted messages, since it copies them as they are. The topic still checks
    // each entry's encryption.
    self->core.is_encrypted |= rt_bytes_starts_with(given, RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX));
}

static bool has_property(const struct service_attachment *options, const char *key) {
    for (size_t i = 0; i < options->property_count; i++) {
        if (rt_bytes_equal(options->properties[i].key, rt_bytes_of(key))) return true;
    }
    return false;
}

static void copy_options(struct service_producer *self,
                         const struct service_producer_options *options) {
    const struct service_attachment *common = &options->attachment;
    struct attachment_setup *setup = self->attachment.setup;
    self->core = (struct broker_producer){.events = &core_events,
                                          .access = options->access,
                                          .topic_epoch = options->topic_epoch,
                                          .has_topic_epoch = options->has_topic_epoch,
                                          .is_encrypted = options->is_encrypted,
                                          .is_unnumbered = options->is_unnumbered,
                                          .has_headroom = options->is_kafka,
                                          .has_own_size_limit = options->is_kafka,
                                          .stops_at_failure = options->is_kafka,
                                          .needs_offsets = options->is_kafka};
    self->is_kafka = options->is_kafka;
    self->has_offset_receipts =
        setup->name.is_persistent && has_property(common, BROKER_OFFSET_RECEIPTS);
    self->core.needs_offsets |= self->has_offset_receipts;
    set_name(self, common->name);
    attachment_describe_client(common, &self->core.party);
    self->note_size = options->note_size;
    self->partition = setup->name.partition;
    self->skips_schema = options->skips_schema;
    self->names_sources =
        options->names_sources && self->core.is_replicator && setup->name.is_persistent;
    self->awaits_new_owner = options->awaits_new_owner;
    rt_buf_append(&setup->subscription, options->initial_subscription);
    setup->schema = schema_check_new(self->attachment.service, common->principal, common->schema,
                                     SCHEMA_OF_PRODUCER);
    setup->wait.is_of_replicator = self->core.is_replicator;
    if (queue_copies_id_of(&self->core)) setup->gate = producer_find_queue;
    // The replicator of a shadow topic must not bring that topic back after its deletion.
    setup->creates &= !rt_bytes_starts_with(common->name, RT_BYTES_LITERAL("pulsar.repl-"));
    bool only_completes = broker_label_is_own(common->name) || self->has_offset_receipts;
    setup->creates &=
        !only_completes && (self->partition >= 0 || !has_property(common, QUEUE_MOVER_PARTITIONED));
    setup->creates &= !has_property(common, REPLICATION_EXPECTS_TOPIC);
    // A mover of delayed messages may create a partition only if the partitioned topic includes it.
    const bool moves_delays =
        rt_bytes_starts_with(common->name,
                             RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX QUEUE_MOVER_OF_DELAYS ".")) &&
        (!common->principal || broker_principal_may_replicate(common->principal));
    if (options->completes_partitions || ((only_completes || moves_delays) && self->partition >= 0))
        setup->creates = setup->wait.is_explicit = setup->wait.is_of_replicator = true;
}

struct service_producer *service_producer_attach(struct broker_service *service,
                                                 const struct service_producer_options *options) {
    struct service_producer *self = RT_NEW(struct service_producer);
    const struct service_producer_events *events = self->events = options->events;
    attachment_init(&self->attachment, &producer_kind, service, &options->attachment,
                    (struct attachment_events){events->loaded, events->refused});
    self->departure.tell = on_topic_moved_away;
    rt_list_init(&self->departure.link);
    const struct broker_refusal refusal = check_request(&self->attachment, options);
    if (refusal.why) {
        attachment_refuse_later(&self->attachment, refusal);
        return self;
    }
    copy_options(self, options);
    attachment_load_topic(&self->attachment, &options->attachment, BROKER_PRODUCE, prepare_queues);
    return self;
}

// QUERIES

bool service_producer_is_ready(const struct service_producer *producer) {
    return producer->attachment.state == ATTACHMENT_READY;
}

struct service_producer_info service_producer_info(const struct service_producer *producer) {
    const struct broker_producer *core = &producer->core;
    bool was_ready = !producer->attachment.setup;
    return (struct service_producer_info){
        .name = core->name,
        .schema_version = RT_BYTES(producer->schema_version, producer->schema_version_size),
        .last_sequence = was_ready ? core->last_sequence : -1,
        .topic_epoch = core->topic_epoch,
        .has_topic_epoch = was_ready && core->has_topic_epoch,
        .partition = producer->partition,
        .is_trusted_replicator = producer->core.is_replicator};
}

bool service_producer_topic_retains_nothing(const struct service_producer *producer) {
    if (!service_producer_is_ready(producer)) return false;
    const struct broker_topic *topic = producer->core.topic;
    const struct broker_retention retention = broker_topic_retention(topic);
    if (topic->subscriptions || topic->cursors || broker_topic_keeps_unclaimed(topic)) return false;
    return !topic->name.is_persistent || !retention.ms || !retention.bytes;
}

int64_t service_producer_start_offset(const struct service_producer *producer) {
    struct broker_offset_bounds bounds;
    if (!service_producer_is_ready(producer)) return -1;
    return broker_offsets_bounds(producer->core.topic, &bounds) ? bounds.start : -1;
}

bool service_producer_is_in_txn(const struct service_producer *producer,
                                const struct broker_txn_id *txn) {
    return broker_txn_presence(producer->core.topic, txn) == BROKER_TXN_UNDER_WAY;
}

bool producer_replicates(const struct broker_topic *topic,
                         const struct broker_principal *principal) {
    rt_list_each (node, &topic->producers) {
        const struct broker_producer *core = rt_container_of(node, struct broker_producer, link);
        if (core->is_replicator && core->events == &core_events &&
            producer_of_core(core)->attachment.principal == principal)
            return true;
    }
    return false;
}
