// The conditions by which `geminga read` chooses messages. Pure.
#ifndef GEMINGA_CLI_MESSAGES_MESSAGE_CHOICE_H
#define GEMINGA_CLI_MESSAGES_MESSAGE_CHOICE_H

#include <jansson.h>

#include "client/consumer.h"

// The texts of the flags; "": not given.
struct message_conditions {
    char *since, *until, *key, *contains, *offset;
};

struct message_choice {
    bool has_conditions;  // otherwise all messages are chosen
    uint64_t since_ms, until_ms;
    struct rt_bytes key, text;  // borrowed from the conditions
    int64_t offset;             // -1: any
    // Counts of messages that have no stored offset, and so cannot be compared with `offset`: in
    // total, and by topic.
    uint64_t unjudged;
    json_t *unjudged_by_topic;
};

// Parses the conditions. Fails with RT_EINVAL, and `why` then names the flag that is wrong.
rt_err message_choice_read(const struct message_conditions *conditions, uint64_t now_ms,
                           struct message_choice *choice, struct rt_why *why);
void message_choice_fini(struct message_choice *choice);
bool message_is_chosen(struct message_choice *choice, const struct client_message *message);

// Returns Kafka's offset; -1: the entry has none, or the consumer has not asked for the broker's
// entry metadata.
int64_t message_offset(const struct client_message *message);
// Parses a date, or a duration with a unit, which counts back from now. Returns false if it is
// neither.
bool message_time_parse(const char *text, uint64_t now_ms, uint64_t *ms);

#endif
