#include "broker/storage/offload/routes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/records/properties.h"
#include "broker/storage/log/pages/pages.h"

// Properties of our own. Pulsar's brokers keep and ignore them.
static const char folder_id_key[] = "gemingaFolderId", operators_key[] = "gemingaBrokerEndpoint";
static const char in_host_key[] = "gemingaBucketInHost";
static const char lender_key[] = "gemingaSourceInstance", ledger_key[] = BROKER_PLACE_LEDGER_KEY;

static bool is_folder(const char *driver) {
    return strcasecmp(driver, "filesystem") == 0;
}

static bool is_same_folder(const char *one, const char *other, struct rt_arena *arena) {
    one = offload_folder_path(one, arena);
    other = offload_folder_path(other, arena);
    return one && other && strcmp(one, other) == 0;
}

// THE RECORD

static const char *property_or(const struct proto_ml_offload_driver *place, const char *name,
                               const char *fallback, struct rt_arena *arena) {
    const struct rt_bytes *value =
        broker_properties_get(place->properties, place->property_count, name);
    return value ? rt_arena_text(arena, *value) : fallback;
}

static struct proto_ml_property property_of(const char *name, const char *value) {
    return (struct proto_ml_property){rt_bytes_of(name), rt_bytes_of(value)};
}

struct proto_ml_offload_driver offload_place_build(const struct offload_storage *storage,
                                                   const struct offload_settings *settings,
                                                   const char *folder_id, struct rt_arena *arena) {
    struct proto_ml_property *items = rt_arena_zero(arena, 6, sizeof(*items));
    size_t count = 0;
    if (is_folder(settings->driver)) {
        items[count++] = property_of("storageBasePath", settings->folder);
        if (*folder_id) items[count++] = property_of(folder_id_key, folder_id);
    } else {
        struct offload_settings own;
        offload_settings_of_broker(storage->broker, settings->driver, arena, &own);
        items[count++] = property_of("managedLedgerOffloadDriver",
                                     offload_driver_constant(rt_bytes_of(settings->driver)));
        items[count++] = property_of("bucket", settings->bucket);
        items[count++] = property_of("region", settings->region);
        items[count++] = property_of("serviceEndpoint", settings->endpoint);
        if (*own.endpoint && strcmp(own.endpoint, settings->endpoint) == 0)
            items[count++] = property_of(operators_key, "true");
        if (settings->bucket_in_host) items[count++] = property_of(in_host_key, "true");
    }
    return (struct proto_ml_offload_driver){
        .name = rt_bytes_of(settings->driver), .properties = items, .property_count = count};
}

// If the broker's settings have no bucket, the place counts as the broker's if it is marked as
// written through the broker's endpoint.
bool offload_place_is_brokers(const struct offload_storage *storage,
                              const struct proto_ml_offload_driver *place) {
    struct rt_arena arena = {0};
    struct offload_settings own;
    const char *driver = rt_arena_text(&arena, place->name);
    offload_settings_of_broker(storage->broker, driver, &arena, &own);
    const bool is_brokers =
        is_folder(driver) ||
        (*own.bucket ? strcmp(own.bucket, property_or(place, "bucket", "", &arena)) == 0
                     : property_or(place, operators_key, NULL, &arena) != NULL);
    rt_arena_fini(&arena);
    return is_brokers;
}

void offload_place_borrow(struct proto_ml_offload_driver *place, const char *instance,
                          int64_t ledger, struct rt_arena *arena) {
    size_t count = place->property_count;
    struct proto_ml_property *items = rt_arena_zero(arena, count + 2, sizeof(*items));
    memcpy(items, place->properties, count * sizeof(*items));
    items[count] = property_of(lender_key, instance);
    items[count + 1] = property_of(ledger_key, rt_arena_print(arena, "%" PRId64, ledger));
    place->properties = items;
    place->property_count = count + 2;
}

struct rt_bytes offload_place_lender(const struct proto_ml_offload_driver *place) {
    const struct rt_bytes *lender =
        broker_properties_get(place->properties, place->property_count, lender_key);
    return lender ? *lender : (struct rt_bytes){0};
}

int64_t offload_ledger_id(const struct proto_ml_ledger *ledger) {
    struct rt_arena arena = {0};
    const char *text = property_or(&ledger->offload.driver, ledger_key, NULL, &arena);
    int64_t id = text ? strtoll(text, NULL, 10) : ledger->ledger;
    rt_arena_fini(&arena);
    return id;
}

const struct proto_ml_ledger *offload_attempt_find(const struct proto_ml_info *info,
                                                   int64_t uid_msb, int64_t uid_lsb) {
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *item = &info->ledgers[i];
        if (item->has_offload && item->offload.uid_msb == uid_msb &&
            item->offload.uid_lsb == uid_lsb)
            return item;
    }
    return NULL;
}

bool offload_page_borrows(const struct broker_page *page) {
    struct rt_arena arena = {0};
    struct proto_ml_info places;
    bool borrows = proto_pb_decode(&proto_ml_info_message, page->places, &arena, &places) != RT_OK;
    for (size_t i = 0; !borrows && i < places.ledger_count; i++)
        borrows = offload_place_lender(&places.ledgers[i].offload.driver).size > 0;
    rt_arena_fini(&arena);
    return borrows;
}

bool offload_folder_is_inherited(const struct offload_settings *settings,
                                 const struct proto_ml_info *info) {
    bool is_inherited = false;
    for (size_t i = 0; is_folder(settings->driver) && i < info->ledger_count && !is_inherited;
         i++) {
        const struct proto_ml_offload *offload = &info->ledgers[i].offload;
        struct rt_arena arena = {0};
        const char *folder = property_or(&offload->driver, "storageBasePath", "", &arena);
        is_inherited = offload->complete && !offload_place_lender(&offload->driver).size &&
                       !property_or(&offload->driver, folder_id_key, NULL, &arena) &&
                       is_same_folder(folder, settings->folder, &arena);
        rt_arena_fini(&arena);
    }
    return is_inherited;
}

// ROUTES

struct finding {
    struct offload_storage *storage;
    const struct proto_ml_offload_driver *place;
    struct offload_routes *routes;
    struct rt_arena arena;
};

// Returns the settings with the recorded place instead of their own.
static struct offload_settings recorded_settings(struct finding *self,
                                                 struct offload_settings settings) {
    const struct proto_ml_offload_driver *place = self->place;
    struct rt_arena *arena = &self->arena;
    const char *driver = rt_arena_text(arena, place->name);
    const char *bucket = property_or(place, "bucket", "", arena);
    if (strcasecmp(driver, settings.driver) != 0) settings.region = settings.endpoint = "";
    settings.driver = driver;
    if (*bucket) settings.bucket = bucket;
    settings.region = property_or(place, "region", settings.region, arena);
    const char *endpoint = property_or(place, "serviceEndpoint", settings.endpoint, arena);
    if (strcmp(endpoint, settings.endpoint) != 0)  // today's setting is about another server
        settings.bucket_in_host = property_or(place, in_host_key, NULL, arena) != NULL;
    settings.endpoint = endpoint;
    settings.folder = property_or(place, "storageBasePath", settings.folder, arena);
    return settings;
}

// `broker` is the layer of broker.conf that says which credentials the operator permits.
static void route_add(struct finding *self, const json_t *broker, struct offload_settings settings,
                      bool is_recorded) {
    struct offload_storage *storage = self->storage;
    struct offload_routes *routes = self->routes;
    struct offload_route route = {.is_recorded = is_recorded};
    const struct object_mark mark = {
        .id = property_or(self->place, folder_id_key, NULL, &self->arena)};
    route.has_folder_id = mark.id != NULL;
    bool was_operators = is_recorded && property_or(self->place, operators_key, NULL, &self->arena);
    route.is_restricted =
        offload_places_restrict(&storage->places, broker, was_operators, &settings, &self->arena);
    if (is_folder(settings.driver) && !offload_folder_path(settings.folder, &self->arena))
        route.err = rt_why_set(
            &route.why, RT_EUNSUPPORTED, "it is in Hadoop's format, which is not supported, at %s",
            strchr(settings.folder, '@') ? "a URL with a login" : settings.folder);
    else
        route.err = offload_store_at(storage, &settings, mark, &route.store, &route.why);
    if (route.err) route.store = NULL;
    for (unsigned i = 0; i < routes->count; i++) {
        if (!route.store || routes->items[i].store == route.store) return;
    }
    routes->items[routes->count++] = route;
}

static bool is_same_server(const struct offload_settings *one, const struct offload_settings *other,
                           struct rt_arena *arena) {
    if (is_folder(one->driver)) return is_same_folder(one->folder, other->folder, arena);
    return strcmp(one->endpoint, other->endpoint) == 0 && strcmp(one->region, other->region) == 0;
}

// Adds a route to the recorded bucket at the current endpoint, or to the current folder.
static void moved_route_add(struct finding *self, const struct offload_settings *settings,
                            const struct offload_settings *recorded) {
    struct offload_settings moved = *recorded;
    if (strcasecmp(settings->driver, recorded->driver) != 0) return;
    if (*settings->region) moved.region = settings->region;
    if (*settings->endpoint) moved.endpoint = settings->endpoint;
    if (*settings->endpoint) moved.bucket_in_host = settings->bucket_in_host;
    if (*settings->folder) moved.folder = settings->folder;
    if (is_same_server(&moved, recorded, &self->arena)) return;
    if (offload_storage_permits(self->storage, settings, NULL)) return;
    route_add(self, self->storage->broker, moved, false);
}

// How closely a set of the broker's settings matches the recorded place. All drivers share one pair
// of keys, so settings with another driver may have the right bucket and the wrong keys.
enum { SAME_SERVER = 1, SAME_DRIVER = 2, SAME_BUCKET = 4, SAME_PLACE = 7 };

static unsigned settings_match_score(struct finding *self, const json_t *broker,
                                     const struct offload_settings *recorded) {
    const char *driver = rt_json_text_of(broker, "managedLedgerOffloadDriver");
    struct offload_settings own;
    offload_settings_of_broker(broker, recorded->driver, &self->arena, &own);
    if (strcmp(own.endpoint, recorded->endpoint) != 0) return 0;
    return SAME_SERVER | (strcasecmp(driver, recorded->driver) == 0 ? SAME_DRIVER : 0) |
           (strcmp(own.bucket, recorded->bucket) == 0 ? SAME_BUCKET : 0);
}

static void layer_route_add(struct finding *self, const json_t *broker,
                            const struct offload_settings *recorded) {
    struct offload_settings own;
    offload_settings_of_broker(broker, recorded->driver, &self->arena, &own);
    route_add(self, broker, recorded_settings(self, own), true);
}

// Adds routes with the broker's current or former credentials. The ledger may have been written to
// the broker's store before a policy or dynamic option named other credentials, or to a policy's
// bucket with a former store's credentials.
static void broker_routes_add(struct finding *self, const struct offload_settings *recorded) {
    const struct offload_storage *storage = self->storage;
    if (is_folder(recorded->driver) || !*recorded->bucket) return;
    const unsigned current = settings_match_score(self, storage->broker, recorded);
    if (current & SAME_BUCKET) layer_route_add(self, storage->broker, recorded);
    if (current == SAME_PLACE) return;
    const json_t *best = NULL;
    unsigned most = 0;
    for (size_t i = 0; i < json_array_size(storage->formers) && most < SAME_PLACE; i++) {
        const json_t *former = json_array_get(storage->formers, i);
        const unsigned likeness = settings_match_score(self, former, recorded);
        if (likeness <= most) continue;
        most = likeness;
        best = former;
    }
    if (best) layer_route_add(self, best, recorded);
}

void offload_routes_find(struct offload_storage *storage, const struct offload_settings *settings,
                         const struct proto_ml_offload_driver *place,
                         struct offload_routes *routes) {
    struct finding finding = {.storage = storage, .place = place, .routes = routes};
    const struct offload_layers none = {0};
    if (!settings) settings = offload_settings_of(storage, &none);
    const struct offload_settings recorded = recorded_settings(&finding, *settings);
    routes->count = 0;
    route_add(&finding, storage->broker, recorded, true);
    broker_routes_add(&finding, &recorded);
    moved_route_add(&finding, settings, &recorded);
    rt_arena_fini(&finding.arena);
}
