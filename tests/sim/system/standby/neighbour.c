// A third region shares another namespace with the two of the standby namespace. Switches and
// promotions must not touch that one: each region takes its messages, and all get them.
#include <stdlib.h>

#include "tests/sim/system/standby/standby.h"

#define NEWS_SPACE "partners/news"
#define NEWS_SPACE_PATH "/admin/v2/namespaces/" NEWS_SPACE
#define NEWS_TOPIC NEWS_SPACE "/bulletins"
#define ALL_CLUSTERS "[\"east\",\"west\",\"north\"]"

static struct bulletin {
    unsigned region;
    uint64_t sent_ns;
    bool is_confirmed, has_come[REGIONS];
} bulletins[4 * STEPS_MAX];
static unsigned bulletin_count;

static bool has_neighbour(void) {
    return has_trait(STANDBY) && has_trait(THIRD_REGION);
}

void neighbour_prepare_space(unsigned region) {
    if (!has_neighbour()) return;
    for (unsigned other = 0; other < REGIONS; other++) {
        if (other != region && (other == NORTH || region == NORTH)) cluster_name(region, other);
    }
    rest_insist(region, "PUT", "{\"allowedClusters\":" ALL_CLUSTERS "}",
                "/admin/v2/tenants/partners");
    rest_insist(region, "PUT", NULL, NEWS_SPACE_PATH);
    if (has_trait(AUTHORIZATION))
        rest_insist(region, "POST", "[\"consume\"]", NEWS_SPACE_PATH "/permissions/application");
    rest_insist(region, "PUT", NULL, "/admin/v2/persistent/" NEWS_TOPIC);
    rest_insist(region, "PUT", "{\"ledgerId\":-1,\"entryId\":-1}",
                "/admin/v2/persistent/" NEWS_TOPIC "/subscription/readers");
    rest_insist(region, "POST", ALL_CLUSTERS, NEWS_SPACE_PATH "/replication");
}

void neighbour_found(void) {
    if (!has_neighbour()) return;
    region_create(NORTH);
    for (unsigned r = 0; r < NORTH; r++) distance_set(r, NORTH);
    region_found(NORTH);
    neighbour_prepare_space(NORTH);
}

// A call during a fault would hold the plan up until the repair.
void neighbour_publish(unsigned region) {
    char body[64];
    if (!has_neighbour() || bulletin_count == COUNT_OF(bulletins)) return;
    if (oracle_calm_ns(region) > now_ns()) return;
    struct bulletin *bulletin = &bulletins[bulletin_count];
    *bulletin = (struct bulletin){.region = region, .sent_ns = now_ns()};
    snprintf(body, sizeof(body), "{\"messages\":[{\"payload\":\"%u\"}]}", bulletin_count++);
    int status = rest(region, "POST", body, "/topics/persistent/" NEWS_TOPIC);
    const json_t *result = json_array_get(rest_json("messagePublishResults", NULL), 0);
    bulletin->is_confirmed = status == 200 && json_object_get(result, "messageId") &&
                             !json_integer_value(json_object_get(result, "errorCode"));
    if (!bulletin->is_confirmed && region_was_calm(region, bulletin->sent_ns, now_ns()) &&
        !region_moved_bundle(region, bulletin->sent_ns, now_ns()))
        rule_broken("other namespaces have no standby", "%s answers %d %.300s",
                    region_names[region], status, rest_text());
}

static void bulletin_take(struct audience_place place, struct rt_bytes data) {
    char text[16];
    snprintf(text, sizeof(text), "%.*s", (int)data.size, (const char *)data.data);
    const unsigned long number = strtoul(text, NULL, 10);
    if (number >= bulletin_count) rule_broken("only what was sent arrives", "a bulletin: %s", text);
    bulletins[number].has_come[place.region] = true;
    run.verdict->standby_reached[STANDBY_BULLETIN]++;
}

static bool has_lost_disks(unsigned region, uint64_t since_ns) {
    return region != NORTH && copies_were_lost_since(region, since_ns);
}

// Outside a standby namespace no region is refilled.
static void bulletins_lack_find(struct lack *lack) {
    for (const struct bulletin *b = bulletins; b < bulletins + bulletin_count; b++) {
        for (unsigned r = 0; r < REGIONS; r++) {
            if (b->is_confirmed && !b->has_come[r] && !has_lost_disks(r, b->sent_ns) &&
                !has_lost_disks(b->region, b->sent_ns))
                lack_note(lack, "a third region gets its messages", "%s lacks bulletin %d of %s",
                          region_names[r], (int)(b - bulletins), region_names[b->region]);
        }
    }
}

void neighbour_settle(void) {
    if (!has_neighbour()) return;
    for (unsigned r = 0; r < REGIONS; r++) {
        neighbour_publish(r);
        reader_start((struct audience_place){.region = r}, "persistent://" NEWS_TOPIC, "readers",
                     bulletin_take);
    }
    lack_await(bulletins_lack_find);
}

void neighbour_delete(void) {
    for (unsigned r = 0; r < REGIONS && has_neighbour(); r++) {
        char body[16];
        snprintf(body, sizeof(body), "[\"%s\"]", region_names[r]);
        rest_insist(r, "POST", body, NEWS_SPACE_PATH "/replication");
    }
    for (unsigned r = 0; r < REGIONS && has_neighbour(); r++)
        rest_insist(r, "DELETE", NULL, NEWS_SPACE_PATH "?force=true");
}
