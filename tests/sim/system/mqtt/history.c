#include "tests/sim/system/mqtt/history.h"

#include <stdlib.h>

struct history history;

unsigned history_grow(unsigned *count, unsigned capacity) {
    if (*count == capacity) rule_broken("nothing repeats without end", "the history is full");
    return (*count)++;
}

struct publication *publication_add(struct device_message message) {
    snprintf(message.text, sizeof(message.text), "%u", history.publications_count);
    message.retain = is_state_topic(message.topic);
    struct publication *publication = HISTORY_ADD(publications);
    *publication = (struct publication){message, .sent_ns = NEVER, .confirmed_ns = NEVER};
    return publication;
}

struct publication *publication_of(const struct device_message *message) {
    if (!message->text[0] && !message->padding && is_state_topic(message->topic)) return NULL;
    struct publication *found =
        &history.publications[strtoul(message->text, NULL, 10) % PUBLICATIONS_MAX];
    if (found->sent_ns == NEVER || strcmp(found->message.text, message->text) != 0 ||
        strcmp(found->message.topic, message->topic) != 0 ||
        found->message.padding != message->padding)
        rule_broken("only what was sent arrives", "'%s' and %u more bytes on %s", message->text,
                    message->padding, message->topic);
    return found;
}

const char *publication_text(const struct publication *publication) {
    static char texts[2][240];
    static unsigned calls;
    if (!publication) return "a deletion";
    char *text = texts[calls++ % 2];
    const struct visit *visit = publication->visit;
    snprintf(text, sizeof(texts[0]), "%s '%s' (%s, QoS %u, from %s at %llu ms, %u stored)",
             visit && visit->will == publication ? "will" : "message", publication->message.text,
             publication->message.topic, publication->message.qos, visit ? visit->client : "Pulsar",
             (unsigned long long)(publication->sent_ns / RT_NS_PER_MS), publication->copies);
    return text;
}

bool is_state_topic(const char *topic) {
    return strncmp(topic, STATE_PREFIX, strlen(STATE_PREFIX)) == 0;
}

void mqtt_reach(enum mqtt_reached situation) {
    run.verdict->mqtt_reached[situation]++;
}
