#include "broker/config/stores.h"

#include <stddef.h>
#include <string.h>

#include "runtime/json/json.h"
#include "runtime/mem.h"
#include "runtime/small_file.h"

#define SECRET_SCHEME "file:"
#define AT(member) offsetof(struct broker_config, member)

enum { FORMERS_MAX = 64 };

enum role { PLAIN, ENDPOINT, LOGIN, SECRET, KEY_FILE };
static const struct store_option {
    size_t offset;
    unsigned kind;
    enum role role;
} store_options[] = {
    {AT(offload.driver), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.bucket), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.region), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.endpoint), BROKER_OFFLOAD_PLACE, ENDPOINT},
    {AT(offload.bucket_in_host), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.folder), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.s3_bucket), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.s3_region), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.s3_endpoint), BROKER_OFFLOAD_PLACE, ENDPOINT},
    {AT(offload.s3_key_id), BROKER_OFFLOAD_PLACE, LOGIN},
    {AT(offload.s3_secret), BROKER_OFFLOAD_PLACE, SECRET},
    {AT(offload.s3_role), BROKER_OFFLOAD_PLACE, LOGIN},
    {AT(offload.s3_role_session), BROKER_OFFLOAD_PLACE, LOGIN},
    {AT(offload.gcs_bucket), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.gcs_region), BROKER_OFFLOAD_PLACE, PLAIN},
    {AT(offload.gcs_key_file), BROKER_OFFLOAD_PLACE, KEY_FILE},
    {AT(offload.threshold_bytes), BROKER_OFFLOAD_PACE, PLAIN},
    {AT(offload.threshold_s), BROKER_OFFLOAD_PACE, PLAIN},
    {AT(offload.lag_ms), BROKER_OFFLOAD_PACE, PLAIN},
    {AT(backup.url), BROKER_BACKUP_PLACE, PLAIN},
    {AT(backup.key_file), BROKER_BACKUP_PLACE, KEY_FILE},
    {AT(backup.key_id), BROKER_BACKUP_PLACE, LOGIN},
    {AT(backup.key_secret), BROKER_BACKUP_PLACE, SECRET},
    {AT(backup.interval_s), BROKER_BACKUP_PACE, PLAIN},
    {AT(backup.kept), BROKER_BACKUP_PACE, PLAIN},
    {AT(backup.days_kept), BROKER_BACKUP_PACE, PLAIN},
    {AT(backup.bytes_per_s), BROKER_BACKUP_PACE, PLAIN},
};

static struct store_option option_info_of(const struct rt_option *option) {
    for (size_t i = 0; option && i < sizeof(store_options) / sizeof(store_options[0]); i++) {
        if (store_options[i].offset == option->offset) return store_options[i];
    }
    return (struct store_option){.role = PLAIN};
}

unsigned broker_store_option_kind(const struct rt_option *option) {
    return option_info_of(option).kind;
}

// VALUES

// Returns the path of file:/PATH or file:///PATH, or NULL if the value is neither.
static const char *secret_path(const char *value) {
    if (strncmp(value, SECRET_SCHEME, strlen(SECRET_SCHEME)) != 0) return NULL;
    const char *path = value + strlen(SECRET_SCHEME);
    if (strncmp(path, "//", 2) == 0) path += 2;
    return *path == '/' ? path : NULL;
}

bool broker_store_secret_is_unread(const char *secret) {
    return secret_path(secret) != NULL;
}

static rt_err value_format_check(const struct rt_option *option, const char *value,
                                 struct rt_why *why) {
    const enum role role = option_info_of(option).role;
    if (role == SECRET && *value && !secret_path(value))
        return rt_why_set(why, RT_EINVAL,
                          "a secret is not stored in the metadata; name the file that has it on "
                          "every broker, as file:/etc/geminga/secrets/store");
    if (role == ENDPOINT && strchr(value, '@'))
        return rt_why_set(why, RT_EINVAL, "an endpoint has no credentials");
    return RT_OK;
}

static struct broker_config *default_config_new(void) {
    struct broker_config *scratch = RT_NEW(struct broker_config);
    rt_config_defaults(&broker_options, scratch);
    return scratch;
}

static void default_config_free(struct broker_config *scratch) {
    rt_config_fini(&broker_options, scratch);
    rt_free(scratch);
}

rt_err broker_store_value_check(const struct rt_option *option, const char *value,
                                struct rt_why *why) {
    struct broker_config *scratch = default_config_new();
    rt_err err = value_format_check(option, value, why);
    if (!err) err = rt_config_set(option, scratch, value, why);
    default_config_free(scratch);
    return err ? rt_why_prefix(why, RT_EINVAL, "%s", option->name) : RT_OK;
}

json_t *broker_stores_select(const json_t *values, unsigned kinds) {
    json_t *selected = json_object(), *value;
    const char *name;
    json_object_foreach((json_t *)values, name, value) {
        const struct rt_option *option = rt_config_option(&broker_options, name);
        if ((broker_store_option_kind(option) & kinds) && json_is_string(value))
            json_object_set(selected, option->name, value);
    }
    return selected;
}

// APPLYING

// Checks that `path` is inside `folder`. Links are not resolved: Kubernetes mounts secrets through
// them, and only the operator of the machine can make one.
static rt_err folder_check(const char *folder, const char *path, struct rt_why *why) {
    size_t size = strlen(folder);
    while (size && folder[size - 1] == '/') size--;
    if (*folder && strncmp(path, folder, size) == 0 && path[size] == '/' &&
        !strstr(path + size, "/../"))
        return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "the file must be in geminga.secretFolder, which is \"%s\", and its path "
                      "must not have \"..\"",
                      folder);
}

// Sets the option to `path`. If the path is refused, sets it to the folder, so that reading the key
// fails. Falling back to "" or to broker.conf would give the store other credentials, and backups
// another key.
static rt_err key_file_set(const char *folder, const struct rt_option *option, const char *path,
                           struct broker_config *config, struct rt_why *why) {
    const rt_err err = folder_check(folder, path, why);
    RT_IGNORE(rt_config_set(option, config, !err ? path : *folder ? folder : "/", NULL));
    return err;
}

static rt_err secret_set_now(struct rt_machine *machine, const char *folder,
                             const struct rt_option *option, const char *value,
                             struct broker_config *config, struct rt_why *why) {
    struct rt_buf text = {0};
    const char *path = secret_path(value);
    rt_err err = folder_check(folder, path, why);
    if (!err) err = rt_small_file_read_now(machine, path, &text, why);
    while (!err && text.size && text.data[text.size - 1] <= ' ') text.size--;
    for (size_t i = 0; !err && i < text.size; i++) {
        if (text.data[i] <= ' ' || text.data[i] > '~')
            err = rt_why_set(why, RT_EINVAL, "%s must have only the secret, as one word", path);
    }
    if (!err && !text.size) err = rt_why_set(why, RT_EINVAL, "%s is empty", path);
    rt_buf_append(&text, RT_BYTES("", 1));
    RT_IGNORE(rt_config_set(option, config, err ? value : (const char *)text.data, NULL));
    rt_buf_fini(&text);
    return err;
}

static void option_copy(const struct rt_option *option, const struct broker_config *from,
                        struct broker_config *to) {
    const struct rt_option_table one = {.options = option, .count = 1};
    rt_config_copy(&one, to, from);
}

static rt_err option_set_now(struct rt_machine *machine, const struct broker_config *files,
                             const struct rt_option *option, const char *value,
                             struct broker_config *config, struct rt_why *why) {
    const enum role role = option_info_of(option).role;
    if (role == SECRET && secret_path(value))
        return secret_set_now(machine, files->secret_folder, option, value, config, why);
    if (role == KEY_FILE && *value)
        return key_file_set(files->secret_folder, option, value, config, why);
    rt_err err = value_format_check(option, value, why);
    if (!err) err = rt_config_set(option, config, value, why);
    if (err) option_copy(option, files, config);
    return err;
}

rt_err broker_stores_apply_now(struct rt_machine *machine, const struct broker_config *files,
                               const json_t *values, unsigned kinds, struct broker_config *config,
                               struct rt_why *why) {
    rt_err first = RT_OK;
    for (size_t i = 0; i < broker_options.count; i++) {
        const struct rt_option *option = &broker_options.options[i];
        const char *value = json_string_value(json_object_get(values, option->name));
        struct rt_why own = {{0}};
        if (!(broker_store_option_kind(option) & kinds)) continue;
        const rt_err err =
            value ? option_set_now(machine, files, option, value, config, &own) : RT_OK;
        if (!value) option_copy(option, files, config);
        if (err && !first) first = rt_why_set(why, err, "%s: %s", option->name, own.text);
    }
    config->offload.is_endpoint_dynamic =
        (kinds & BROKER_OFFLOAD_PLACE) &&
        strcmp(config->offload.endpoint, files->offload.endpoint) != 0;
    return first;
}

rt_err broker_stores_build_offload_layer_now(struct rt_machine *machine,
                                             const struct broker_config *files,
                                             const json_t *values, json_t **layer,
                                             struct rt_why *why) {
    struct broker_config *scratch = default_config_new();
    rt_config_copy(&broker_options, scratch, files);
    const rt_err err =
        broker_stores_apply_now(machine, files, values, BROKER_OFFLOAD_PLACE, scratch, why);
    *layer = broker_config_offload(scratch);
    default_config_free(scratch);
    return err;
}

// FORMER STORES

static json_t *former_stores_of(const json_t *values) {
    json_t *formers = NULL;
    const struct rt_bytes text = rt_bytes_of(rt_json_text_of(values, BROKER_FORMER_STORES));
    if (!rt_json_parse(text, &formers, NULL) && json_is_array(formers)) return formers;
    json_decref(formers);
    return json_array();
}

static bool is_same_place(const json_t *one, const json_t *other) {
    for (size_t i = 0; i < broker_options.count; i++) {
        const struct rt_option *option = &broker_options.options[i];
        const struct store_option about = option_info_of(option);
        const json_t *a = json_object_get(one, option->name);
        const json_t *b = json_object_get(other, option->name);
        const bool is_address = about.role == PLAIN || about.role == ENDPOINT;
        if (about.kind == BROKER_OFFLOAD_PLACE && is_address && (a || b) && !json_equal(a, b))
            return false;
    }
    return true;
}

static bool is_unchanged(const json_t *before, const json_t *after, const char *name) {
    return strcmp(rt_json_text_of(before, name), rt_json_text_of(after, name)) == 0;
}

rt_err broker_stores_remember_former(const json_t *before, json_t *after, struct rt_why *why) {
    static const char secret[] = "s3ManagedLedgerOffloadCredentialSecret";
    if (is_same_place(before, after)) return RT_OK;
    if (*rt_json_text_of(before, secret) && is_unchanged(before, after, secret) &&
        !is_unchanged(before, after, "s3ManagedLedgerOffloadCredentialId"))
        return rt_why_set(why, RT_EINVAL,
                          "the ledgers in the former store need its secret in %s; put the new "
                          "store's secret into another file",
                          rt_json_text_of(before, secret));
    json_t *formers = former_stores_of(before);
    struct rt_buf text = {0};
    for (size_t i = json_array_size(formers); i-- > 0;) {
        if (is_same_place(json_array_get(formers, i), before)) json_array_remove(formers, i);
    }
    json_array_insert_new(formers, 0, broker_stores_select(before, BROKER_OFFLOAD_PLACE));
    const bool fits = json_array_size(formers) <= FORMERS_MAX;
    rt_json_print(formers, &text);
    json_object_set_new(after, BROKER_FORMER_STORES, rt_json_text(rt_buf_bytes(&text)));
    rt_buf_fini(&text);
    json_decref(formers);
    return fits ? RT_OK
                : rt_why_set(why, RT_ETOOBIG,
                             "a cluster remembers at most %d former offload stores", FORMERS_MAX);
}

rt_err broker_stores_build_former_layers_now(struct rt_machine *machine,
                                             const struct broker_config *files,
                                             const json_t *values, json_t **layers,
                                             struct rt_why *why) {
    json_t *formers = former_stores_of(values);
    rt_err first = RT_OK;
    *layers = json_array();
    for (size_t i = 0; i < json_array_size(formers); i++) {
        struct rt_why own = {{0}};
        json_t *layer;
        const rt_err err = broker_stores_build_offload_layer_now(
            machine, files, json_array_get(formers, i), &layer, &own);
        if (err && !first) first = rt_why_set(why, err, "a former offload store: %s", own.text);
        json_array_append_new(*layers, layer);
    }
    json_decref(formers);
    return first;
}
