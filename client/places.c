// Remembers which broker serves each topic that was used for single requests (topic_request.h).
#include <string.h>

#include "client/internal.h"

enum { PLACES_MAX = 10000 };

void client_place_forget(struct client *client, struct client_topic_place *place) {
    HASH_DEL(client->places, place);
    rt_free(place->address);
    rt_free(place->target);
    rt_free(place);
}

struct client_topic_place *client_place_find(const struct client *client, const char *topic) {
    struct client_topic_place *place = NULL;
    HASH_FIND_STR(client->places, topic, place);
    return place;
}

void client_place_remember(struct client *client, const char *topic,
                           const struct client_place *found) {
    size_t size = strlen(topic);
    struct client_topic_place *place = client_place_find(client, topic);
    if (place) client_place_forget(client, place);
    if (HASH_COUNT(client->places) >= PLACES_MAX) client_place_forget(client, client->places);
    place = rt_alloc_zero(1, sizeof(*place) + size + 1);
    memcpy(place->topic, topic, size);
    place->address = rt_strdup(found->address);
    place->target = found->target ? rt_strdup(found->target) : NULL;
    HASH_ADD_KEYPTR(hh, client->places, place->topic, size, place);
}

void client_places_forget_at(const struct client_channel *channel) {
    const char *target = channel->target ? channel->target : "";
    struct client_topic_place *place, *next;
    HASH_ITER (hh, channel->client->places, place, next) {
        if (strcmp(place->address, channel->address) == 0 &&
            strcmp(place->target ? place->target : "", target) == 0)
            client_place_forget(channel->client, place);
    }
}

void client_places_free(struct client *client) {
    while (client->places) client_place_forget(client, client->places);
}
