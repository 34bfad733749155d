#include "broker/storage/offload/places.h"

#include <string.h>

#define LOWER_OR_DIGIT "abcdefghijklmnopqrstuvwxyz0123456789"
#define ALPHANUMERIC LOWER_OR_DIGIT "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static bool is_same(const char *one, const char *other) {
    return strcmp(one, other) == 0;
}

static bool has_driver(const struct offload_settings *settings, const char *driver) {
    return strcasecmp(settings->driver, driver) == 0;
}

static bool consists_of(const char *text, const char *characters) {
    return !text[strspn(text, characters)];
}

void offload_settings_of_broker(const json_t *broker, const char *driver, struct rt_arena *arena,
                                struct offload_settings *settings) {
    json_t *policy = json_pack("{s:o}", "managedLedgerOffloadDriver", json_string_nocheck(driver));
    json_t *merged =
        offload_layers_merge(&(struct offload_layers){.topic = policy, .broker = broker});
    offload_settings_read(merged, arena, settings);
    json_decref(merged);
    json_decref(policy);
}

// LISTS

static bool has_dot_dot_segment(const char *name) {
    size_t size = strlen(name);
    return strstr(name, "/../") || (size >= 3 && is_same(name + size - 3, "/.."));
}

static bool name_matches(struct rt_bytes pattern, const char *name) {
    struct rt_bytes whole = rt_bytes_of(name);
    if (pattern.size && pattern.data[pattern.size - 1] == '/') pattern.size--;
    if (!pattern.size || pattern.data[pattern.size - 1] != '*')
        return rt_bytes_equal(pattern, whole);
    if (--pattern.size == 0) return true;
    if (!rt_bytes_starts_with(whole, pattern) || has_dot_dot_segment(name)) return false;
    return strncmp(name, "http", 4) != 0 || !strchr(name + pattern.size, '/');
}

// Matches an entry of the form NAME or TENANT=NAME. A name always has a colon before its first "=".
static bool entry_matches(struct rt_bytes entry, const char *tenant, const char *name) {
    size_t at = 0;
    while (at < entry.size && entry.data[at] != '=' && entry.data[at] != ':') at++;
    if (at == entry.size || entry.data[at] == ':') return name_matches(entry, name);
    return rt_bytes_equal(RT_BYTES(entry.data, at), rt_bytes_of(tenant)) &&
           name_matches(rt_bytes_skip(entry, at + 1), name);
}

static bool list_has(const char *list, const char *tenant, const char *name) {
    while (list && *list) {
        list += strspn(list, ", ");
        size_t size = strcspn(list, ","), used = size;
        while (used && list[used - 1] == ' ') used--;
        if (used && entry_matches(RT_BYTES(list, used), tenant, name)) return true;
        list += size;
    }
    return false;
}

// ONE PLACE

struct judging {
    const struct offload_places *places;
    const struct offload_settings *settings;
    struct offload_settings own;  // of broker.conf
    bool has_other_driver;        // broker.conf has
    struct rt_arena *arena;
};

static void place_check_state_init(struct judging *self, const json_t *broker) {
    const char *driver = json_string_value(json_object_get(broker, "managedLedgerOffloadDriver"));
    offload_settings_of_broker(broker, self->settings->driver, self->arena, &self->own);
    self->has_other_driver = driver && !has_driver(self->settings, driver);
}

static const char *place_name(const struct offload_settings *settings, struct rt_arena *arena) {
    if (has_driver(settings, "filesystem")) {
        const char *path = offload_folder_path(settings->folder, arena);
        return rt_arena_print(arena, "file://%s", path ? path : settings->folder);
    }
    size_t size = strlen(settings->endpoint);
    while (size && settings->endpoint[size - 1] == '/') size--;
    if (size)
        return rt_arena_print(arena, "%.*s/%s", (int)size, settings->endpoint, settings->bucket);
    const char *scheme = has_driver(settings, "google-cloud-storage") ? "gs"
                         : has_driver(settings, "azureblob")          ? "azure"
                                                                      : "s3";
    return rt_arena_print(arena, "%s://%s", scheme, settings->bucket);
}

static bool is_place_allowed(const struct judging *self, const char *name) {
    return list_has(self->places->operators, self->settings->tenant, name) ||
           list_has(self->places->tenants, self->settings->tenant, name);
}

// Whether this is the location from broker.conf. A bucket of the same name in another cloud is not.
static bool is_brokers_place(const struct judging *self, const char *name) {
    bool is_of_cloud = !has_driver(self->settings, "filesystem") && !*self->settings->endpoint;
    return !(is_of_cloud && self->has_other_driver) &&
           is_same(name, place_name(&self->own, self->arena));
}

// Whether the policy has its own keys. They replace all credentials of the broker, but only for
// stores with the S3 protocol.
static bool has_own_keys(const struct judging *self) {
    const struct offload_settings *settings = self->settings;
    return !has_driver(settings, "azureblob") && !has_driver(settings, "google-cloud-storage") &&
           *settings->key_id && !is_same(settings->key_id, self->own.key_id) &&
           *settings->key_secret && !is_same(settings->key_secret, self->own.key_secret);
}

// Whether the region is safe to use: region and bucket become parts of host names and paths. At
// Amazon, a region that begins with "s3" would turn the rest of the host into a bucket name.
static bool has_safe_region_name(const struct judging *self) {
    const char *region = self->settings->region;
    return is_same(region, self->own.region) ||
           (consists_of(region, ALPHANUMERIC "-_") && strncasecmp(region, "s3", 2) != 0);
}

static bool has_safe_region_and_bucket(const struct judging *self) {
    const struct offload_settings *settings = self->settings;
    return has_driver(settings, "filesystem") ||
           (has_safe_region_name(self) && (is_same(settings->bucket, self->own.bucket) ||
                                           consists_of(settings->bucket, ALPHANUMERIC "-_.")));
}

// These return the name that the operator's list lacks, or NULL.

static const char *unlisted_role_name(const struct judging *self) {
    const char *role = self->settings->role;
    const char *name = rt_arena_print(self->arena, "role:%s", role);
    return !*role || is_same(role, self->own.role) || is_place_allowed(self, name) ? NULL : name;
}

static const char *unlisted_key_file_name(const struct judging *self) {
    const char *file = self->settings->key_file;
    const char *name = rt_arena_print(self->arena, "keyfile:%s", file);
    return !*file || is_same(file, self->own.key_file) || is_place_allowed(self, name) ? NULL
                                                                                       : name;
}

static rt_err unlisted_refuse(const char *name, const char *key, struct rt_why *why) {
    return rt_why_set(why, RT_EACCESS, "the operator has not listed in %s: %s", key, name);
}

// Refuses a location. An address with a login or a query is not quoted: it may hold a secret, and
// no store can be opened there.
static rt_err place_refuse(const struct offload_settings *settings, const char *name,
                           const char *key, struct rt_arena *arena, struct rt_why *why) {
    if (has_driver(settings, "filesystem") ? !offload_folder_path(settings->folder, arena)
                                           : strpbrk(settings->endpoint, "@?#") != NULL)
        name = "an address that is neither a plain endpoint nor a folder";
    return unlisted_refuse(name, key, why);
}

static rt_err place_check(const struct judging *self, struct rt_why *why) {
    static const char operators[] = "managedLedgerOffloadOperatorPlaces",
                      tenants[] = "managedLedgerOffloadTenantPlaces";
    const struct offload_settings *settings = self->settings;
    const char *name = unlisted_role_name(self);
    if (!name) name = unlisted_key_file_name(self);
    if (name) return unlisted_refuse(name, operators, why);
    if (!has_safe_region_and_bucket(self))
        return rt_why_set(why, RT_EACCESS, "the bucket or the region has no valid name");
    name = place_name(settings, self->arena);
    if (is_brokers_place(self, name) || list_has(self->places->operators, settings->tenant, name))
        return RT_OK;
    if (!has_driver(settings, "filesystem") && !has_own_keys(self))
        return place_refuse(settings, name, operators, self->arena, why);
    return is_place_allowed(self, name) ? RT_OK
                                        : place_refuse(settings, name, tenants, self->arena, why);
}

rt_err offload_places_check(const struct offload_places *places, const json_t *broker,
                            const struct offload_settings *settings, struct rt_why *why) {
    if (!places->are_guarded) return RT_OK;
    struct rt_arena arena = {0};
    struct judging judging = {.places = places, .settings = settings, .arena = &arena};
    place_check_state_init(&judging, broker);
    rt_err err = place_check(&judging, why);
    rt_arena_fini(&arena);
    return err;
}

// POLICIES

// A policy without a driver is checked for each kind of driver, since another layer may name one
// later.
rt_err offload_places_check_policy(const struct offload_places *places, const json_t *broker,
                                   const json_t *policy, const char *tenant, struct rt_why *why) {
    static const char member[] = "managedLedgerOffloadDriver";
    static const char *const kinds[] = {"aws-s3", "google-cloud-storage", "filesystem"};
    const struct offload_layers layers = {
        .topic = policy, .broker = broker, .tenant = rt_bytes_of(tenant)};
    struct rt_arena arena = {0};
    struct offload_settings settings;
    json_t *merged = offload_layers_merge(&layers);
    offload_settings_read(merged, &arena, &settings);
    bool is_open = !*settings.driver;
    rt_err err = is_open ? RT_OK : offload_places_check(places, broker, &settings, why);
    for (size_t i = 0; is_open && !err && i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        json_object_set_new(merged, member, json_string(kinds[i]));
        offload_settings_read(merged, &arena, &settings);
        if (i == 1 && !json_is_string(json_object_get(policy, "gcsManagedLedgerOffloadBucket")))
            continue;
        err = offload_places_check(places, broker, &settings, why);
    }
    json_decref(merged);
    rt_arena_fini(&arena);
    return err;
}

// PLACES THAT HAVE LEDGERS

// Whether the broker's credentials may be used here. The broker only requests objects that it has
// written, so any bucket is allowed, as long as the server is one that the operator trusts.
static bool may_use_brokers_credentials(const struct judging *self) {
    const struct offload_settings *settings = self->settings;
    const char *name = place_name(settings, self->arena);
    if (!*settings->endpoint) return has_safe_region_and_bucket(self);
    return is_same(settings->endpoint, self->own.endpoint) ||
           list_has(self->places->operators, settings->tenant, name);
}

bool offload_places_restrict(const struct offload_places *places, const json_t *broker,
                             bool was_operators, struct offload_settings *settings,
                             struct rt_arena *arena) {
    if (!places->are_guarded || has_driver(settings, "filesystem")) return false;
    struct judging judging = {.places = places, .settings = settings, .arena = arena};
    place_check_state_init(&judging, broker);
    bool loses_role = unlisted_role_name(&judging), loses_file = unlisted_key_file_name(&judging);
    if (loses_role) settings->role = judging.own.role;
    if (loses_file) settings->key_file = judging.own.key_file;
    if (has_own_keys(&judging)) return false;
    if ((was_operators && has_safe_region_and_bucket(&judging)) ||
        may_use_brokers_credentials(&judging))
        return loses_role || loses_file;
    settings->is_anonymous = true;
    return true;
}
