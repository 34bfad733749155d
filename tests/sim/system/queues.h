// Business queues in the model: how operators set them up, what applications put into messages,
// and the rules that consumers check. halves.h has half messages.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_QUEUES_H
#define GEMINGA_TESTS_SIM_SYSTEM_QUEUES_H

#include "tests/sim/system/oracle.h"

enum {
    RETRIES_MAX = 2,
    FIRST_RETRY_MS = 200,
    LATER_RETRY_MS = 700,
    ACK_TIMEOUT_MS = 1500,
    PRIORITY_MAX = 3,
    QUEUE_PROPERTIES_MAX = 7
};

// queue_setup.c

// What operators have changed since the beginning of the run.
struct subscription_changes {
    unsigned filter_shift;
    unsigned former_colours;  // that earlier filters have passed
    unsigned unsure_colours;  // that the last filter has rejected, while it is being changed
    bool has_no_retries;
    uint64_t filtered_ns, retried_ns;  // the end of the last change
};
struct subscription_changes *subscription_changes_of(struct audience_place place);
extern struct topic_changes {
    bool has_no_split, has_no_priorities, has_no_trace;
} topic_changes[REGIONS];

struct filter {
    const char *key, *value;  // NULL: there is no filter
    unsigned colours;         // a bit for each enum colour that passes
    bool is_of_consumer;      // else of the subscription
};
// `is_second`: of the second consumer that the feature SORTING gives to a Shared subscription.
struct filter filter_of(struct audience_place place, bool is_second);
bool is_selector(struct filter filter);  // of JMS
bool is_sorted(struct audience_place place);
bool is_retried(struct audience_place place);
bool is_prioritized(struct audience_place place);
bool keeps_expired(struct audience_place place);             // as dead letters
const char *dead_letter_name(struct audience_place place);   // valid until the next call
const char *subscription_body(struct audience_place place);  // for its creation; valid likewise
const char *subscription_settings_body(struct audience_place place);
void queues_prepare_space(unsigned region);
void queues_prepare_topic(unsigned region, unsigned topic);

struct queue_properties {
    struct proto_pulsar_property list[QUEUE_PROPERTIES_MAX];
    char texts[QUEUE_PROPERTIES_MAX][24];
    size_t count;
};
void queue_property_add(struct queue_properties *properties, const char *key, const char *format,
                        ...) RT_PRINTF(3, 4);
bool queue_property_is_drawn(struct rt_bytes key);  // each message has its own
// Draws the colour, priority, time to live and failures of a message that was just added.
void queue_traits_draw(struct message *message);
void queue_properties_of_message(const struct message *message, uint64_t wall_ms,
                                 struct queue_properties *properties);
// The list is valid until the next call.
void queue_consumer_options_fill(struct audience_place place, bool is_second,
                                 struct client_consumer_options *options);

// queue_rules.c

// What a consumer knows of the time at which a broker has sent its next message.
struct queue_consumer {
    struct audience_place place;
    bool is_second;
    uint64_t began_ns;
    struct last_delivery {
        struct client_id id;
        uint64_t permitted_ns, taken_ns;
    } last[PARTITIONS_MAX];
    bool is_empty;       // its prefetch queue
    uint64_t filled_ns;  // the last time that the queue ceased to be empty
};

enum reaction { ACKNOWLEDGES, REJECTS, CRASHES };
// Checks a delivery before the oracle hears of it, and returns what the application does. In a
// transaction it always acknowledges.
enum reaction queue_delivery_check(struct queue_consumer *consumer,
                                   const struct client_message *delivered, bool is_in_txn);
void queue_dead_letter_check(struct audience_place place, const struct client_message *delivered);
void queue_consumer_lost(struct audience_place place, bool has_crashed);
// Whether the filter of the subscription, or one that it has had, passes the message.
bool queue_filter_may_pass(const struct message *message, struct audience_place place);
bool queue_may_have_expired(const struct message *message);
bool queue_is_sent_back(const struct client_message *delivered);
// Whether the broker may have given the consumer's next message up, and have sent it again.
bool queue_may_have_timed_out(const struct queue_consumer *consumer);
// Whether it may have expired or failed often enough to be a dead letter.
bool queue_may_be_given_up(const struct message *message, struct audience_place place);
// Whether a filter, the time to live or a dead letter has taken the message from the audience.
bool queue_excuses(const struct message *message, struct audience_place place);

// queue_changes.c

// False: in some seeds with changes, each region keeps its own settings.
bool settings_travel(void);
void filter_change(const struct step *step);
void retries_switch(const struct step *step);
void priorities_switch(const struct step *step);
void trace_switch(const struct step *step);
void split_switch(const struct step *step);
void dead_letters_send_back(const struct step *step);

// queue_trace.c

void trace_inspect(const struct step *step);
void trace_check_end(unsigned region);

#endif
