// Creates, changes and deletes topics. A topic never shrinks: lower numbers of read or write queues
// are stored as properties, which affect only routes and clients.
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/topics/records.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "broker/service/staging_topics.h"

enum { PERMISSIONS_MAX = 15, MAY_USE = ROCKETMQ_MAY_READ | ROCKETMQ_MAY_WRITE };

struct change {
    struct rocketmq_lookup lookup;
    struct broker_manage_request managing;
    const char *command;
    rocketmq_step_fn *next;
    int64_t read_queues, write_queues, permissions;
    const char *message_type;  // NULL: it stays; "": it is removed
    bool has_raced;
    struct broker_staging_list listing;
    struct staging {
        struct staging *next;
        struct rt_bytes full, local;
    } *staging_topics;        // that are still to be deleted
    struct rt_bytes subject;  // for the audit log
};

// MANAGING

static void topic_find(struct rocketmq_request *request) {
    struct change *self = request->state;
    rocketmq_lookup_start(request->server, &self->lookup);
}

static void on_manage_request_done(struct broker_manage_request *managing) {
    struct change *self = rt_container_of(managing, struct change, managing);
    struct rocketmq_request *request = self->lookup.request;
    const enum broker_manage_error error = managing->result.error;
    const char *why =
        error ? rt_arena_text(&request->arena, rt_bytes_of(managing->result.why)) : NULL;
    broker_manage_fini(managing);
    rocketmq_directory_forget(request->server, self->lookup.space, self->lookup.given);
    if (error == BROKER_MANAGE_EXISTS && !self->has_raced) {
        self->has_raced = true;
        return topic_find(request);
    }
    if (error == BROKER_MANAGE_NOT_FOUND && request->header.code == PROTO_ROCKETMQ_DELETE_TOPIC)
        return self->next(request);  // as in RocketMQ
    rocketmq_change_audit(request, self->command, "topic", self->subject, why);
    if (error >= BROKER_MANAGE_CONFLICT) return rocketmq_fail_for_now(request, why);
    if (error) return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR, "%s", why);
    self->next(request);
}

static void manage_start(struct change *self, struct broker_manage_request managing,
                         rocketmq_step_fn *next) {
    self->managing = managing;
    if (!managing.topic.size) self->managing.topic = self->lookup.topic.name.full;
    self->managing.is_vouched = true;
    self->managing.done = on_manage_request_done;
    self->next = next;
    broker_manage_start(&self->managing, &self->lookup.request->conn->principal);
}

// Returns NULL after refusing the request.
static struct change *change_new(struct rocketmq_request *request, const char *command,
                                 void (*found)(struct rocketmq_lookup *lookup)) {
    const struct rt_bytes given = rocketmq_field(request, "topic");
    struct change *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->command = command;
    self->subject = given;
    self->lookup = rocketmq_lookup_of(request, given, found);
    self->lookup.is_fresh = self->lookup.only_looks = true;
    if (!rocketmq_topic_is_of_cluster(request->server, given) &&
        !rt_bytes_equal(given, RT_BYTES_LITERAL(ROCKETMQ_TEMPLATE_TOPIC)))
        return rocketmq_need_topic_name(request, given, &self->lookup.topic.name) ? self : NULL;
    rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT, "This name is that of a system topic");
    return NULL;
}

// UPDATING

static uint32_t partitions_wanted(const struct change *self) {
    const int64_t queues =
        self->read_queues > self->write_queues ? self->read_queues : self->write_queues;
    const uint32_t least = self->lookup.topic.partitions ? self->lookup.topic.partitions : 1;
    return queues > least ? (uint32_t)queues : least;
}

// A limit that covers all queues is not stored, so that it hides no partition that is added later.
static void limit_property_put(json_t *properties, const char *key, int64_t value, uint32_t most,
                               bool is_new) {
    if (value < most)
        json_object_set_new(properties, key, json_sprintf("%d", (int)value));
    else if (!is_new)
        json_object_set_new(properties, key, json_string(""));
}

static json_t *properties_put(const struct change *self, json_t *properties) {
    const bool is_new = self->lookup.topic.presence != ROCKETMQ_TOPIC_EXISTS;
    const uint32_t partitions = partitions_wanted(self);
    limit_property_put(properties, ROCKETMQ_READ_QUEUES_PROPERTY, self->read_queues, partitions,
                       is_new);
    limit_property_put(properties, ROCKETMQ_WRITE_QUEUES_PROPERTY, self->write_queues, partitions,
                       is_new);
    limit_property_put(properties, ROCKETMQ_PERMISSIONS_PROPERTY, self->permissions & MAY_USE,
                       MAY_USE, is_new);
    if (self->message_type)
        json_object_set_new(properties, ROCKETMQ_MESSAGE_TYPE_PROPERTY,
                            json_string(self->message_type));
    return properties;
}

static void topic_create(struct rocketmq_request *request) {
    struct change *self = request->state;
    const struct broker_manage_request creation =
        rocketmq_topic_creation(request->server, &self->lookup.topic.name, partitions_wanted(self));
    (void)properties_put(self, creation.value);
    manage_start(self, creation, rocketmq_answer_ok);
}

static void partitions_add(struct rocketmq_request *request) {
    struct change *self = request->state;
    if (partitions_wanted(self) == self->lookup.topic.partitions)
        return rocketmq_answer_ok(request);
    manage_start(self,
                 (struct broker_manage_request){.action = BROKER_MANAGE_GROW,
                                                .partitions = partitions_wanted(self)},
                 rocketmq_answer_ok);
}

// Stores the queue limits before adding partitions, so that no route shows an unwanted new queue.
static void topic_configure(struct rocketmq_request *request) {
    struct change *self = request->state;
    const struct rocketmq_topic *topic = &self->lookup.topic;
    if (!topic->is_partitioned && partitions_wanted(self) > 1)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "The topic is not partitioned, so it can have only one queue");
    manage_start(self,
                 (struct broker_manage_request){.action = BROKER_MANAGE_SET_PROPERTIES,
                                                .value = properties_put(self, json_object())},
                 partitions_add);
}

static void on_found_for_update(struct rocketmq_lookup *lookup) {
    const enum rocketmq_presence presence = lookup->topic.presence;
    if (presence == ROCKETMQ_TOPIC_UNDECIDED)
        return rocketmq_fail_for_now(lookup->request, lookup->topic.why);
    const bool is_new = presence != ROCKETMQ_TOPIC_EXISTS;
    struct broker_access access =
        broker_topic_access(&lookup->topic.name, is_new ? BROKER_OP_CREATE : BROKER_OP_ALTER);
    if (is_new) access.query.or_cluster = BROKER_OP_CREATE;
    rocketmq_request_permit(lookup->request, access, is_new ? topic_create : topic_configure);
}

// "+NAME=VALUE" sets an attribute, and "-NAME" removes it.
static bool attributes_read(struct change *self, struct rt_bytes list) {
    for (struct rt_bytes item; broker_log_list_next(&list, &item);) {
        if (rt_bytes_strip(&item, "+message.type=")) {
            self->message_type = rocketmq_message_type_find(item);
            if (!self->message_type) return false;
        } else if (rt_bytes_equal(item, RT_BYTES_LITERAL("-message.type"))) {
            self->message_type = "";
        } else {
            return false;
        }
    }
    return true;
}

void rocketmq_topic_update(struct rocketmq_request *request) {
    struct change *self = change_new(request, "updateTopic", on_found_for_update);
    if (!self ||
        !rocketmq_need_number(request, "readQueueNums", 0, BROKER_PARTITIONS_MAX,
                              &self->read_queues) ||
        !rocketmq_need_number(request, "writeQueueNums", 0, BROKER_PARTITIONS_MAX,
                              &self->write_queues) ||
        !rocketmq_need_number(request, "perm", 0, PERMISSIONS_MAX, &self->permissions))
        return;
    if (!attributes_read(self, rocketmq_field(request, "attributes")))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "The only attribute is message.type: NORMAL, FIFO, DELAY, "
                               "TRANSACTION, MIXED or UNSPECIFIED");
    topic_find(request);
}

// DELETING. A deletion runs for an absent topic too, which completes an interrupted one.

static void topic_remove(struct change *self, struct rt_bytes full, rocketmq_step_fn *next) {
    manage_start(
        self,
        (struct broker_manage_request){
            .action = BROKER_MANAGE_DELETE, .topic = full, .is_global = true, .is_forced = true},
        next);
}

static void next_staging_remove(struct rocketmq_request *request) {
    struct change *self = request->state;
    const struct staging *staging = self->staging_topics;
    if (!staging) return rocketmq_answer_ok(request);
    self->staging_topics = staging->next;
    self->subject = staging->local;
    topic_remove(self, staging->full, next_staging_remove);
}

static void on_staging_topic_found(struct broker_staging_list *listing,
                                   const struct broker_name *name) {
    struct change *self = rt_container_of(listing, struct change, listing);
    struct rt_arena *arena = self->lookup.arena;
    struct rt_bytes topic;
    if (broker_half_role_of(name, &topic) != BROKER_HALF_STAGING ||
        !rt_bytes_equal(topic, self->lookup.topic.name.local) ||
        !rt_bytes_equal(broker_name_namespace(name), rt_bytes_of(self->lookup.space)))
        return;
    struct staging *staging = rt_arena_alloc(arena, sizeof(*staging));
    *staging = (struct staging){self->staging_topics, rt_arena_copy(arena, name->full),
                                rt_arena_copy(arena, name->local)};
    self->staging_topics = staging;
}

static void on_staging_topics_listed(struct broker_staging_list *listing, rt_err err) {
    struct rocketmq_request *request =
        rt_container_of(listing, struct change, listing)->lookup.request;
    if (err)
        return rocketmq_fail_for_now(request,
                                     "The topic's half messages are left: delete it again");
    next_staging_remove(request);
}

// Deletes the staging topics too, or committed half messages would wait for ever, or reach the next
// topic with this name.
static void staging_topics_remove(struct rocketmq_request *request) {
    struct change *self = request->state;
    self->listing = (struct broker_staging_list){on_staging_topic_found, on_staging_topics_listed};
    broker_staging_list_start(&self->listing, request->server->service);
}

static void on_found_for_deletion(struct rocketmq_lookup *lookup) {
    struct rocketmq_request *request = lookup->request;
    if (lookup->topic.presence == ROCKETMQ_TOPIC_UNDECIDED)
        return rocketmq_fail_for_now(request, lookup->topic.why);
    if (request->header.code == PROTO_ROCKETMQ_DELETE_ROUTE) {
        if (lookup->topic.presence == ROCKETMQ_TOPIC_ABSENT) return rocketmq_answer_ok(request);
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR,
                               "A topic has a route until it is deleted");
    }
    if (lookup->topic.why_kept)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_ERROR, "%s", lookup->topic.why_kept);
    topic_remove(request->state, lookup->topic.name.full, staging_topics_remove);
}

void rocketmq_topic_delete(struct rocketmq_request *request) {
    struct change *self = change_new(request, "deleteTopic", on_found_for_deletion);
    if (self)
        rocketmq_request_permit(
            request, broker_topic_access(&self->lookup.topic.name, BROKER_OP_DELETE), topic_find);
}

// Accepts ORDER_TOPIC_CONFIG and stores nothing. A name server uses it to keep an ordered topic's
// route the same while brokers are away, which holds for every route here.
void rocketmq_order_topic_config_accept(struct rocketmq_request *request) {
    if (rt_bytes_equal(rocketmq_field(request, "namespace"),
                       RT_BYTES_LITERAL("ORDER_TOPIC_CONFIG")))
        return rocketmq_answer_ok(request);
    rocketmq_refuse(request, PROTO_ROCKETMQ_UNKNOWN_REQUEST,
                    "Geminga stores no keys and values for RocketMQ's clients");
}
