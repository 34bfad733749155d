#include "broker/listeners/amqp/core/statistics.h"

#define COUNTER(id, name, help) [AMQP_STATISTIC_##id] = {"geminga_amqp_" name "_total", help, false}
#define GAUGE(id, name, help) [AMQP_STATISTIC_##id] = {"geminga_amqp_" name, help, true}

const struct broker_statistic amqp_statistics[AMQP_STATISTICS] = {
    // CONNECTIONS
    GAUGE(CHANNELS, "channels", "Open channels."),
    GAUGE(CONSUMERS, "consumers", "Consumers on these channels."),
    GAUGE(BLOCKED, "blocked_connections", "Connections whose publishes wait for room."),
    COUNTER(RECEIVED, "messages_received", "Messages that clients have published."),
    COUNTER(UNROUTABLE, "messages_unroutable", "Published messages that matched no queue."),
    COUNTER(REFUSED, "messages_refused", "Published messages that a queue did not take."),
    COUNTER(DENIED, "messages_denied", "Messages of MQTT that permissions kept from a queue."),
    COUNTER(SENT, "messages_sent", "Messages that were delivered to clients."),
    COUNTER(CHANNEL_ERRORS, "channel_errors", "Channels that the broker closed with an error."),
    COUNTER(CONNECTION_ERRORS, "connection_errors",
            "Connections that the broker closed with an error."),
    COUNTER(FAILED_LOGINS, "failed_logins", "Credentials that were refused."),
    COUNTER(HEARTBEAT_TIMEOUTS, "heartbeat_timeouts",
            "Connections that were closed because the client was silent."),

    // LINKS
    GAUGE(LINKS, "links", "Queues that this broker's clients use, counted once for each loop."),
    COUNTER(LINK_BREAKS, "link_breaks",
            "Links that had to find their queue again, after a move or a failure."),

    // QUEUES
    COUNTER(DEAD_LETTER_FAILURES, "dead_letter_failures",
            "Failed attempts to store a dead letter in its target."),
};
