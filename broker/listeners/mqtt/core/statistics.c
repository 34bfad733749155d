#include "broker/listeners/mqtt/core/statistics.h"

#define COUNTER(id, name, help) [MQTT_STATISTIC_##id] = {"geminga_mqtt_" name "_total", help, false}
#define GAUGE(id, name, help) [MQTT_STATISTIC_##id] = {"geminga_mqtt_" name, help, true}

const struct broker_statistic mqtt_statistics[MQTT_STATISTICS] = {
    // FRONT
    COUNTER(RECEIVED, "messages_received", "PUBLISH packets from devices."),
    COUNTER(SENT, "messages_sent", "PUBLISH packets to devices."),
    COUNTER(INVALID_PACKETS, "invalid_packets",
            "Packets that were malformed, too large or against the protocol."),
    COUNTER(FAILED_LOGINS, "failed_logins", "Credentials of devices that were refused."),
    COUNTER(REFUSED_CONNECTS, "refused_connects", "CONNECT packets that were refused."),
    COUNTER(DENIED, "denied", "Publishes and filters for which a device had no permission."),
    COUNTER(KEEP_ALIVE_TIMEOUTS, "keep_alive_timeouts",
            "Connections that were closed because the device was silent."),
    COUNTER(DROPPED_SLOW, "dropped_slow",
            "Messages of QoS 0 that were dropped because a device read too slowly."),

    // LOGS AND RETAINED MESSAGES
    GAUGE(SHARDS, "shards", "Shards that this broker serves."),
    GAUGE(LOG_BYTES, "log_bytes", "Size of the logs of these shards."),
    COUNTER(CHECKPOINTS, "checkpoints", "Checkpoints that shards have written."),
    COUNTER(LOG_COPIED_BYTES, "log_copied_bytes",
            "Bytes of waiting and retained messages that were copied to free old ledgers."),
    COUNTER(LOG_READS, "log_reads", "Reads of stored messages that were not cached."),
    COUNTER(LOG_FAILED_READS, "log_failed_reads",
            "Reads of stored messages that failed and are repeated."),
    GAUGE(RETAINED, "retained_messages", "Retained messages in the shards of this broker."),
    GAUGE(RETAINED_BYTES, "retained_bytes", "Memory for the index of these retained messages."),
    COUNTER(RETAINED_REFUSED, "retained_refused",
            "Retained messages of devices that were refused for lack of memory."),
    COUNTER(RETAINED_DROPPED, "retained_dropped",
            "Messages in data topics that were delivered, but not retained for lack of memory."),

    // PUBLISHING, FEEDS AND GROUPS
    COUNTER(UNSTORED, "messages_unstored", "Messages of devices that no data topic would take."),
    COUNTER(
        SKIPPED, "messages_skipped",
        "Messages of data topics that are encrypted, damaged, too large or have no MQTT topic."),

    // SESSIONS
    GAUGE(SESSIONS, "sessions", "Sessions in the shards of this broker."),
    GAUGE(SUBSCRIPTIONS, "subscriptions", "Filters of the sessions in the shards of this broker."),
    GAUGE(INBOX_MESSAGES, "inbox_messages",
          "Messages of QoS 1 and 2 that sessions have not acknowledged."),
    COUNTER(DROPPED_FULL, "dropped_full",
            "Messages of QoS 1 and 2 that a full inbox dropped, or had when it was ended."),
    COUNTER(DROPPED_EXPIRED, "dropped_expired",
            "Messages that expired before they were sent to a session."),
    COUNTER(DROPPED_TOO_LARGE, "dropped_too_large",
            "Messages that were larger than a device accepts."),
    COUNTER(DROPPED_DENIED, "dropped_denied",
            "Messages that a subscribed session had no permission to receive."),
    COUNTER(ROLLED_BACK_SESSIONS, "rolled_back_sessions",
            "Sessions that were ended because a restore had undone their changes."),
    COUNTER(TAKEOVERS, "takeovers",
            "Connections that were replaced by one with the same client id."),
    COUNTER(UNCLAIMED, "unclaimed",
            "Connections that counted as lost because their server did not reach the shard."),
    COUNTER(WILLS, "wills", "Wills that were published."),
    COUNTER(EXPIRED_SESSIONS, "expired_sessions",
            "Sessions that ended because their device did not return in time."),
};
