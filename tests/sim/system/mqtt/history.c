#include "tests/sim/system/mqtt/history.h"

#include <stdlib.h>

#include "broker/listeners/mqtt/link/shard_end.h"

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

WRAPPED(mqtt_shard_end_open);
WRAPPED(mqtt_shard_end_close);

void wrap_mqtt_shard_end_close(struct mqtt_shard_end *end) {
    if (run.first_drain_ns[EAST]) *HISTORY_ADD(reloads) = (struct reload){now_ns(), NEVER};
    real_mqtt_shard_end_close(end);
}

struct mqtt_shard_end *wrap_mqtt_shard_end_open(struct rt_loop *loop, uint32_t shard_count,
                                                const struct mqtt_peer_events *events,
                                                void *context) {
    EACH_OF (reloads, reload) {
        if (reload->opened_ns != NEVER) continue;
        reload->opened_ns = now_ns();
        break;
    }
    return real_mqtt_shard_end_open(loop, shard_count, events, context);
}

bool shards_were_calm(uint64_t from_ns, uint64_t until_ns) {
    enum { CLAIMS_MS = 1000 };  // until fronts have their links again
    EACH_OF (reloads, reload) {
        if (reload->closed_ns <= until_ns && from_ns <= reload->opened_ns + MILLISECONDS(CLAIMS_MS))
            return false;
    }
    return region_was_calm(EAST, from_ns, until_ns);
}

bool shards_have_stayed(uint64_t from_ns, uint64_t until_ns) {
    const uint64_t move_ns = SECONDS(1);  // from the decision until fronts have their links again
    return shards_were_calm(from_ns, until_ns) &&
           !region_moved_system_bundle(EAST, from_ns > move_ns ? from_ns - move_ns : 0, until_ns);
}

void mqtt_reach(enum mqtt_reached situation) {
    run.verdict->mqtt_reached[situation]++;
}
