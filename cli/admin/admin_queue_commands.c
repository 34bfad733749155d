// The commands of the group `queues` that show and change settings. A row's body is either an
// object of the properties to set, with null for omitted flags, or a list of the properties to
// remove. admin_queue_settings.c makes the requests.
#include "cli/admin/admin_commands.h"

#define OF_TOPIC "topic"
#define OF_EITHER "topic --subscription/-s"
#define OF_SPACE "--namespace/-n!"
#define DEAD_LETTERS "\"queue.deadLetterTopic\":{dead-letter-topic|text?}"
#define EXPIRED "\"queue.expired\":{expired|text?}," DEAD_LETTERS

// Two rows for each command: one for a topic or its subscription, and one for a namespace.
#define ROWS(name, special, body, place, flags, help)            \
    {"queues", name, 0, special, body, place " " flags, help}, { \
        "queues", name, 0, special, body, OF_SPACE " " flags,    \
            "The same for all topics of a namespace."            \
    }
#define SET(name, body, place, flags, help) ROWS(name, "queue-set", body, place, flags, help)
#define REMOVE(name, body, place, flags, help) ROWS(name, "queue-remove", body, place, flags, help)

const struct admin_verb admin_queue_verbs[] = {
    {"queues", "list-settings", 0, "queue-list", 0, "",
     "List all settings, where they may stand and what they do."},
    ROWS("show", "queue-show", 0, OF_EITHER, "",
         "Show the settings in effect and where each comes from. A subscription inherits from its "
         "topic, a partition from its partitioned topic, and a topic from its namespace."),
    SET("set", "{\"key\":{key|text},\"value\":{value|text}}", OF_EITHER, "--key/-k! --value/-v!",
        "Set any setting by its name."),
    REMOVE("remove", "[{key|text}]", OF_EITHER, "--key/-k!",
           "Remove any setting by its name. The inherited value or the default applies again."),

    SET("enable", "{\"queue.mode\":true}", OF_TOPIC, "",
        "Store each message of a batch on its own. Settings for retries, times to live and "
        "priorities switch this on by themselves."),
    SET("disable", "{\"queue.mode\":false}", OF_TOPIC, "",
        "Store batches as they come. This also overrides an inherited setting."),

    {"queues", "set-filter", 0, "queue-set",
     "{\"queue.tags\":{tags|text?},\"queue.filter\":{expression|text?}}",
     "topic --subscription/-s! --tags --expression/-e",
     "Let a subscription deliver only some messages. It acknowledges all others."},
    {"queues", "remove-filter", 0, "queue-remove", "[\"queue.tags\",\"queue.filter\"]",
     "topic --subscription/-s!", "Let a subscription deliver all further messages."},

    SET("set-retries",
        "{\"queue.retry.delays\":{delays|text?},\"queue.retry.max\":{max|text?},"
        "\"queue.retry.jitter\":{jitter|text?},\"queue.ackTimeout\":{ack-timeout|text?},"
        "\"queue.retry.suspectTimeout\":{suspect-timeout|text?}," DEAD_LETTERS "}",
        OF_EITHER, "--delays --max --jitter --ack-timeout --suspect-timeout --dead-letter-topic",
        "Retry failed messages after delays, then make them dead letters."),
    REMOVE("remove-retries",
           "[\"queue.retry.delays\",\"queue.retry.max\",\"queue.retry.jitter\","
           "\"queue.retry.suspectTimeout\",\"queue.ackTimeout\"]",
           OF_EITHER, "",
           "Remove the settings of retries. The dead-letter topic stays set, because expired "
           "messages use it, too."),

    {"queues", "dead-letters", 0, "queue-dead-letters", 0,
     "topic --subscription/-s! --count/-n=100 --json?",
     "List the dead letters of a subscription, the oldest first."},
    {"queues", "send-back", 0, "queue-send-back", 0, "topic --subscription/-s! --id",
     "Send the dead letters of a subscription back to it, with a count of 0. Other subscriptions "
     "do not get them again."},

    {"queues", "set-ttl", 0, "queue-set", "{" EXPIRED "}",
     "topic --subscription/-s! --expired! --dead-letter-topic",
     "Say where the expired messages of one subscription go."},
    SET("set-ttl", "{\"queue.ttl\":{ttl|text?}," EXPIRED "}", OF_TOPIC,
        "--ttl --expired --dead-letter-topic",
        "Limit the life of messages, and say where expired ones go."),
    REMOVE("remove-ttl", "[\"queue.ttl\",\"queue.expired\"]", OF_EITHER, "",
           "Remove the limit of the life of messages. Their own times to live still apply."),

    SET("set-priorities",
        "{\"queue.priority.max\":{max|text?},\"queue.priority.default\":{default|text?},"
        "\"queue.priority.fairness\":{fairness|text?}}",
        OF_TOPIC, "--max --default --fairness",
        "Let Shared subscriptions deliver higher priorities first."),
    REMOVE("remove-priorities",
           "[\"queue.priority.max\",\"queue.priority.default\",\"queue.priority.fairness\"]",
           OF_EITHER, "", "Deliver messages in the order of the topic."),

    SET("set-index", "{\"queue.index\":true,\"queue.index.properties\":{properties|text?}}",
        OF_TOPIC, "--properties", "Keep an index by which 'topics trace' finds keys quickly."),
    REMOVE("remove-index", "[\"queue.index\",\"queue.index.properties\"]", OF_TOPIC, "",
           "Remove the settings of the index of keys."),
    SET("set-trace",
        "{\"queue.trace\":true,\"queue.trace.retention\":{retention|text?},"
        "\"queue.trace.sample\":{sample|text?}}",
        OF_TOPIC, "--retention --sample",
        "Record what happens to each message, for 'topics trace'."),
    REMOVE("remove-trace", "[\"queue.trace\",\"queue.trace.retention\",\"queue.trace.sample\"]",
           OF_TOPIC, "", "Remove the settings of the history of messages."),
};
const size_t admin_queue_verb_count = sizeof(admin_queue_verbs) / sizeof(admin_queue_verbs[0]);
