#include "broker/http/cluster/kafka.h"

#include "broker/http/call/redirect.h"
#include "broker/http/cluster/listener_call.h"

static const char *const arguments[] = {"search", "group", "topic",   "partitions",
                                        "to",     "value", "dry-run", NULL};
static const char if_absent[] =
    "This broker has no Kafka listener. It needs kafkaListeners in broker.conf, or --kafka-port";

static void kafka_forward_at_named_broker(struct admin_call *call) {
    static const struct admin_listener kafka = {"kafka", arguments, if_absent,
                                                .names_brokers = true};
    if (admin_is_for_this_broker(call)) admin_listener_ask(call, &kafka);
}

static void kafka_listener_forward(struct admin_call *call) {
    static const struct admin_listener kafka = {
        .name = "kafka", .arguments = arguments, .if_absent = if_absent};
    admin_listener_ask(call, &kafka);
}

static void schema_registry_forward(struct admin_call *call) {
    static const char *const names[] = {"subject", "version", NULL};
    static const struct admin_listener registry = {
        .name = "registry",
        .arguments = names,
        .if_absent =
            "This broker has no schema registry. It needs geminga.schemaRegistryPort in "
            "broker.conf"};
    admin_listener_ask(call, &registry);
}

#define ROUTE(method, last, need, run, help)                           \
    {                                                                  \
        method, "/admin/v3/kafka/:tenant/:namespace/" last, need, run, \
            sizeof(struct admin_listener_call), help                   \
    }
// The listener checks the permissions of Kafka's requests.
#define AS_KAFKA(method, last, help) ROUTE(method, last, ADMIN_KNOWN, kafka_listener_forward, help)
#define OF_REGISTRY(last, help)                     \
    {"GET",                                         \
     "/admin/v3/registry/:tenant/:namespace/" last, \
     ADMIN_KNOWN,                                   \
     schema_registry_forward,                       \
     sizeof(struct admin_listener_call),            \
     help}

static const struct admin_route routes[] = {
    ROUTE("GET", "groups", ADMIN_OF_TENANT, kafka_forward_at_named_broker,
          "Get the groups that a broker coordinates, with members and offsets: ?search, group, "
          "broker"),
    ROUTE("GET", "transactions", ADMIN_OF_TENANT, kafka_forward_at_named_broker,
          "Get the transactional ids with an open transaction that a broker coordinates: ?broker"),
    AS_KAFKA("GET", "group-list", "Get the names, types and states of Kafka's groups"),
    AS_KAFKA("GET", "group", "Get a Kafka group with members, offsets and lag: ?group"),
    AS_KAFKA("DELETE", "group", "Delete a Kafka group that has no members: ?group"),
    AS_KAFKA("POST", "group-offsets",
             "Reset the offsets of a Kafka group: ?group, to, value, topic, partitions, dry-run"),
    AS_KAFKA("GET", "offsets", "Get the start and end offsets of a topic's partitions: ?topic"),
    AS_KAFKA("GET", "configs", "Get the Kafka configs of a topic: ?topic"),
    OF_REGISTRY("subjects", "Get the subjects of the schema registry"),
    OF_REGISTRY("versions", "Get the versions of a subject: ?subject"),
    OF_REGISTRY("version", "Get a version of a subject with its schema: ?subject, version"),
    OF_REGISTRY("config", "Get the compatibility level of a subject: ?subject"),
};
const struct admin_table admin_kafka = ADMIN_TABLE(routes);
