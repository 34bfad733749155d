#include "broker/storage/offload/settings.h"

#include <string.h>

enum { BLOCK_MIN = 5 << 20, READ_MIN = 64 << 10, READ_MAX = 16 << 20 };
static const int64_t block_standard = 64 << 20, block_google = 128 << 20, read_standard = 1 << 20;

// DRIVERS

struct driver {
    const char *name, *constant;
    const char *prefix;  // of keys that only this driver reads, before the general ones
};
static const struct driver drivers[] = {
    {"aws-s3", "AWS_S3", "s3"},         {"S3", "S3", NULL},
    {"aliyun-oss", "ALIYUN_OSS", NULL}, {"google-cloud-storage", "GOOGLE_CLOUD_STORAGE", "gcs"},
    {"azureblob", "AZURE_BLOB", NULL},  {"filesystem", "FILE_SYSTEM", NULL},
};

static const struct driver *driver_find(struct rt_bytes name) {
    for (size_t i = 0; i < sizeof(drivers) / sizeof(drivers[0]); i++) {
        if (strlen(drivers[i].name) == name.size &&
            strncasecmp(drivers[i].name, (const char *)name.data, name.size) == 0)
            return &drivers[i];
    }
    return NULL;
}

const char *offload_driver_constant(struct rt_bytes driver) {
    const struct driver *found = driver_find(driver);
    return found ? found->constant : NULL;
}

// LAYERS

enum { OWN_NAME_SIZE = 80 };

// Prints the driver-specific name of a member, such as s3ManagedLedgerOffloadBucket for
// managedLedgerOffloadBucket. Returns false if this driver has no such names.
static bool own_name_print(const struct driver *driver, const char *name, char own[OWN_NAME_SIZE]) {
    static const char general[] = "managedLedger";
    if (!driver || !driver->prefix || strncmp(name, general, strlen(general)) != 0) return false;
    (void)snprintf(own, OWN_NAME_SIZE, "%sM%s", driver->prefix, name + 1);
    return true;
}

// If `from` sets a member under its general name, drops the driver-specific names of lower layers:
// a specific name takes precedence only within a layer. Go clients send "" and 0 for unset members.
static void own_names_drop(json_t *merged, const json_t *from) {
    const char *name;
    json_t *value;
    char own[OWN_NAME_SIZE];
    json_object_foreach((json_t *)from, name, value) {
        if (!json_string_length(value) && json_integer_value(value) <= 0) continue;
        for (size_t i = 0; i < sizeof(drivers) / sizeof(drivers[0]); i++) {
            if (own_name_print(&drivers[i], name, own)) json_object_del(merged, own);
        }
    }
}

static void members_merge(json_t *merged, const json_t *from) {
    const char *name;
    json_t *value;
    own_names_drop(merged, from);
    json_object_foreach((json_t *)from, name, value) {
        if (!json_is_null(value)) json_object_set(merged, name, value);
    }
}

const struct offload_old_member offload_old_members[] = {
    {"offload_threshold", "managedLedgerOffloadThresholdInBytes"},
    {"offload_threshold_in_seconds", "managedLedgerOffloadThresholdInSeconds"},
    {"offload_deletion_lag_ms", "managedLedgerOffloadDeletionLagInMillis"},
    {NULL, NULL}};

// Merges the namespace's older members. A threshold of -1 is skipped as unset, while a lag of -1
// means "never".
static void old_members_merge(json_t *merged, const json_t *record) {
    for (const struct offload_old_member *old = offload_old_members; old->name; old++) {
        json_t *value = json_object_get(record, old->name);
        bool is_lag = strcmp(old->name, "offload_deletion_lag_ms") == 0;
        if (json_is_integer(value) && (is_lag || json_integer_value(value) != -1))
            json_object_set(merged, old->member, value);
    }
}

// Whether the endpoint is Google's own. A request to Google's store has a token of the broker,
// which is valid for all buckets of its service account. So only broker.conf may send it to another
// server, not a policy or a dynamic option.
static bool is_of_google(const char *endpoint) {
    static const char scheme[] = "https://", domain[] = ".googleapis.com";
    if (strncmp(endpoint, scheme, strlen(scheme)) != 0) return false;
    const char *host = endpoint + strlen(scheme);
    size_t size = strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789-.");
    return size > strlen(domain) && (!host[size] || host[size] == '/') &&
           strncmp(host + size - strlen(domain), domain, strlen(domain)) == 0;
}

static void google_endpoint_check(json_t *merged, const json_t *broker) {
    static const char *const names[] = {"managedLedgerOffloadServiceEndpoint",
                                        "gcsManagedLedgerOffloadServiceEndpoint"};
    const char *name = json_string_value(json_object_get(merged, "managedLedgerOffloadDriver"));
    const struct driver *driver = name ? driver_find(rt_bytes_of(name)) : NULL;
    if (!driver || strcmp(driver->name, "google-cloud-storage") != 0) return;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char *endpoint = json_string_value(json_object_get(merged, names[i]));
        json_t *own = json_object_get(broker, names[i]);
        if (!endpoint || is_of_google(endpoint)) continue;
        if (own && !json_object_get(broker, OFFLOAD_DYNAMIC_ENDPOINT))
            json_object_set(merged, names[i], own);
        else
            json_object_del(merged, names[i]);
    }
}

json_t *offload_layers_merge(const struct offload_layers *layers) {
    json_t *merged = json_object();
    members_merge(merged, layers->broker);
    old_members_merge(merged, layers->space);
    members_merge(merged, json_object_get(layers->space, "offload_policies"));
    members_merge(merged, layers->topic);
    google_endpoint_check(merged, layers->broker);
    // Only the broker's layer sets this: a tenant must not turn its bucket into a host that gets
    // the broker's credentials.
    json_object_set_new(
        merged, "bucketInHost",
        json_boolean(json_is_true(json_object_get(layers->broker, "bucketInHost"))));
    const char *tenant = layers->tenant.size ? (const char *)layers->tenant.data : "";
    json_object_set_new(merged, "tenant", json_stringn_nocheck(tenant, layers->tenant.size));
    return merged;
}

// VALUES

// Finds a member under the driver's own name, or else the general one. NULL or "" count as absent.
static const json_t *member_find(const json_t *merged, const struct driver *driver,
                                 const char *name) {
    char own[OWN_NAME_SIZE];
    const json_t *value = own_name_print(driver, name, own) ? json_object_get(merged, own) : NULL;
    if (!value || (json_is_string(value) && !json_string_length(value)))
        value = json_object_get(merged, name);
    return value;
}

static const char *text_or_empty(const json_t *value, struct rt_arena *arena) {
    return json_is_string(value) ? rt_arena_text(arena, rt_bytes_of(json_string_value(value))) : "";
}

static int64_t number_or(const json_t *value, int64_t fallback) {
    return json_is_integer(value) ? json_integer_value(value) : fallback;
}

static bool is_bookies_first(const json_t *value) {
    const char *name = json_is_string(value) ? json_string_value(value) : "";
    return strcasecmp(name, "bookkeeper-first") == 0 || strcasecmp(name, "BOOKKEEPER_FIRST") == 0;
}

static int64_t clamp_to_range(int64_t value, int64_t low, int64_t high) {
    return value < low ? low : value > high ? high : value;
}

void offload_settings_read(const json_t *merged, struct rt_arena *arena,
                           struct offload_settings *settings) {
    const char *name = text_or_empty(json_object_get(merged, "managedLedgerOffloadDriver"), arena);
    const struct driver *driver = driver_find(rt_bytes_of(name));
    bool is_google = driver && driver->prefix && driver->prefix[0] == 'g';
#define MEMBER(name) member_find(merged, driver, "managedLedgerOffload" name)
    // Read for every driver, since older ledgers may be in Google's store.
    const char *key_file = text_or_empty(
        json_object_get(merged, "gcsManagedLedgerOffloadServiceAccountKeyFile"), arena);
    const char *uri = text_or_empty(json_object_get(merged, "fileSystemURI"), arena);
    *settings = (struct offload_settings){
        .driver = driver ? driver->name : "",
        .bucket = text_or_empty(MEMBER("Bucket"), arena),
        .region = text_or_empty(MEMBER("Region"), arena),
        .endpoint = text_or_empty(MEMBER("ServiceEndpoint"), arena),
        .key_id =
            text_or_empty(json_object_get(merged, "s3ManagedLedgerOffloadCredentialId"), arena),
        .key_secret =
            text_or_empty(json_object_get(merged, "s3ManagedLedgerOffloadCredentialSecret"), arena),
        .role = text_or_empty(MEMBER("Role"), arena),
        .role_session = text_or_empty(MEMBER("RoleSessionName"), arena),
        .folder = uri,
        .tenant = text_or_empty(json_object_get(merged, "tenant"), arena),
        .key_file = key_file,
        .bucket_in_host = json_is_true(json_object_get(merged, "bucketInHost")),
        .block_max = (uint64_t)clamp_to_range(
            number_or(MEMBER("MaxBlockSizeInBytes"), is_google ? block_google : block_standard),
            BLOCK_MIN, INT32_MAX),
        .read_bytes = (uint64_t)clamp_to_range(
            number_or(MEMBER("ReadBufferSizeInBytes"), read_standard), READ_MIN, READ_MAX),
        .threshold_size =
            number_or(json_object_get(merged, "managedLedgerOffloadThresholdInBytes"), -1),
        .threshold_s =
            number_or(json_object_get(merged, "managedLedgerOffloadThresholdInSeconds"), -1),
        .lag_ms = number_or(json_object_get(merged, "managedLedgerOffloadDeletionLagInMillis"), -1),
        .prefers_bookies =
            is_bookies_first(json_object_get(merged, "managedLedgerOffloadedReadPriority"))};
#undef MEMBER
}

const char *offload_folder_path(const char *uri, struct rt_arena *arena) {
    static const char scheme[] = "file://";
    if (strncmp(uri, scheme, strlen(scheme)) == 0) uri += strlen(scheme);
    if (*uri != '/') return NULL;
    char *path = rt_arena_zero(arena, strlen(uri) + 1, 1), *end = path;
    while (*uri) {
        uri += strspn(uri, "/");
        size_t size = strcspn(uri, "/");
        if (size && !(size == 1 && *uri == '.')) {
            *end++ = '/';
            memcpy(end, uri, size);
            end += size;
        }
        uri += size;
    }
    return *path ? path : "/";
}

rt_err offload_settings_check(const struct offload_settings *settings, struct rt_why *why) {
    const char *driver = settings->driver;
    if (!*driver) return RT_OK;
    if (strcmp(driver, "filesystem") == 0) {
        struct rt_arena arena = {0};
        bool is_path = offload_folder_path(settings->folder, &arena) != NULL;
        rt_arena_fini(&arena);
        if (is_path || !*settings->folder) return RT_OK;  // policies may name folders
        // The value is not quoted, since a URL may have a password.
        return rt_why_set(why, RT_EINVAL,
                          "fileSystemURI must be a mounted folder such as file:///mnt/offload; "
                          "other addresses are not supported");
    }
    if (!*settings->bucket)
        return rt_why_set(why, RT_EINVAL, "the offload driver %s needs managedLedgerOffloadBucket",
                          driver);
    bool needs_endpoint = strcmp(driver, "S3") == 0 || strcmp(driver, "aliyun-oss") == 0;
    if (!needs_endpoint || *settings->endpoint) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "the offload driver %s needs managedLedgerOffloadServiceEndpoint", driver);
}
