#include "broker/storage/backup/place.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/storage/backup/roster.h"
#include "broker/storage/objects/text.h"
#include "runtime/mem.h"

enum { NUMBER_DIGITS = 20, INSTANCE_SIZE_MAX = 64, LOAD_STEP_BYTES = 8 << 20 };
#define LOAD_BYTES_MAX (4ULL << 30)

// URLS

static const struct scheme {
    const char *prefix, *driver;
} schemes[] = {{"s3://", "aws-s3"},
               {"gs://", "google-cloud-storage"},
               {"azure://", "azureblob"},
               {"oss://", "aliyun-oss"}};

// Ends the text at the first separator. Returns what follows it, or "".
static char *text_split(char *text, char separator) {
    char *found = strchr(text, separator);
    if (!found) return text + strlen(text);
    *found = '\0';
    return found + 1;
}

static rt_err parameters_parse(char *rest, struct object_store_settings *settings,
                               struct rt_why *why) {
    while (*rest) {
        char *name = rest;
        rest = text_split(name, '&');
        const char *value = text_split(name, '=');
        if (strcmp(name, "endpoint") == 0)
            settings->endpoint = value;
        else if (strcmp(name, "region") == 0)
            settings->region = value;
        else
            return rt_why_set(why, RT_EINVAL, "'%s' is no parameter: use endpoint and region",
                              name);
    }
    return RT_OK;
}

static rt_err prefix_parse(char *rest, struct rt_arena *arena, struct backup_place *place,
                           struct rt_why *why) {
    while (*rest) {
        char *part = rest;
        rest = text_split(part, '/');
        if (part[0] == '.' || (part[0] && !text_fits_host(part, "._")))
            return rt_why_set(why, RT_EINVAL,
                              "a prefix has only letters, digits and -._/, and no part of it "
                              "begins with a dot");
        if (part[0]) place->prefix = rt_arena_print(arena, "%s%s/", place->prefix, part);
    }
    return RT_OK;
}

rt_err backup_place_parse(const char *url, struct rt_arena *arena, struct backup_place *place,
                          struct rt_why *why) {
    *place = (struct backup_place){.prefix = ""};
    if (url[0] == '/' || text_starts_with(url, "file:///")) {
        place->settings.driver = "filesystem";
        place->settings.folder = rt_arena_optional_text(arena, url);
        return RT_OK;
    }
    for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
        if (!text_starts_with(url, schemes[i].prefix)) continue;
        char *bucket = rt_arena_text(arena, rt_bytes_of(url + strlen(schemes[i].prefix)));
        char *parameters = text_split(bucket, '?');
        if (strchr(bucket, '@') || strchr(parameters, '@'))
            return rt_why_set(why, RT_EINVAL, "credentials belong in the environment");
        char *prefix = text_split(bucket, '/');
        if (!bucket[0]) return rt_why_set(why, RT_EINVAL, "the URL names no bucket");
        place->settings.driver = schemes[i].driver;
        place->settings.bucket = bucket;
        rt_err err = prefix_parse(prefix, arena, place, why);
        if (!err) err = parameters_parse(parameters, &place->settings, why);
        if (i == 0 && place->settings.endpoint) place->settings.driver = "S3";  // not Amazon's
        return err;
    }
    return rt_why_set(why, RT_EINVAL,
                      "the place of backups is s3://BUCKET/PREFIX, gs://…, azure://…, oss://…, or "
                      "the absolute path of a folder");
}

// NAMES

static const char *const folders[] = {[BACKUP_MANIFESTS] = "manifests",
                                      [BACKUP_SNAPSHOTS] = "snapshots",
                                      [BACKUP_PACKS] = "packs",
                                      [BACKUP_CHECKPOINTS] = "checkpoints",
                                      [BACKUP_HOLDS] = "holds"};

bool backup_instance_is_valid(const char *instance) {
    return instance[0] && strlen(instance) <= INSTANCE_SIZE_MAX && text_fits_host(instance, "");
}

const char *backup_object_key(const struct backup_place *place, enum backup_kind kind,
                              const char *instance, uint64_t number, struct rt_arena *arena) {
    return rt_arena_print(arena, "%s%s/%s/%020" PRIu64, place->prefix, folders[kind], instance,
                          number);
}

// LISTING

static void listing_entry_add(struct backup_listing *listing, const struct object_entry *entry) {
    if (strlen(entry->key) < listing->folder_size) return;
    char *instance = rt_arena_text(listing->arena, rt_bytes_of(entry->key + listing->folder_size));
    const char *name = text_split(instance, '/');
    if (!backup_instance_is_valid(instance) || strspn(name, "0123456789") != NUMBER_DIGITS ||
        name[NUMBER_DIGITS] != (listing->kind == BACKUP_HOLDS ? '-' : '\0'))
        return;
    const struct backup_object object = {.key = rt_arena_optional_text(listing->arena, entry->key),
                                         .instance = instance,
                                         .number = strtoull(name, NULL, 10),
                                         .size = entry->size,
                                         .modified_ms = entry->modified_ms,
                                         .is_archived = entry->is_archived};
    rt_buf_append(&listing->found, RT_BYTES(&object, sizeof(object)));
}

static int object_compare(const void *one, const void *other) {
    return strcmp(((const struct backup_object *)one)->key,
                  ((const struct backup_object *)other)->key);
}

// Sorts the objects, drops duplicates and returns the new count. The keys of one instance have the
// same prefix and numbers of equal length. Duplicates occur, for example, for a key with several
// unfinished uploads.
static size_t objects_sort(struct backup_object *objects, size_t count) {
    size_t distinct = 0;
    qsort(objects, count, sizeof(*objects), object_compare);
    for (size_t i = 0; i < count; i++) {
        if (!distinct || object_compare(&objects[distinct - 1], &objects[i]))
            objects[distinct++] = objects[i];
    }
    return distinct;
}

static void listing_result_build(struct backup_listing *listing) {
    struct backup_object *objects = rt_arena_alloc(listing->arena, listing->found.size + 1);
    if (listing->found.size) memcpy(objects, listing->found.data, listing->found.size);
    listing->objects = objects;
    listing->count = objects_sort(objects, listing->found.size / sizeof(*objects));
}

static void listing_end(struct backup_listing *listing, rt_err err) {
    if (err) rt_buf_clear(&listing->found);
    listing_result_build(listing);
    rt_buf_fini(&listing->found);
    listing->done(listing, err);
}

static void on_page_listed(struct object_list *list, rt_err err) {
    struct backup_listing *listing = rt_container_of(list, struct backup_listing, list);
    for (size_t i = 0; !err && i < list->entry_count; i++)
        listing_entry_add(listing, &list->entries[i]);
    if (!err && list->next) {
        list->after = rt_arena_optional_text(listing->arena, list->next);
        return object_list(listing->place->store, list);
    }
    const bool has_roster = listing->kind == BACKUP_MANIFESTS || listing->kind == BACKUP_HOLDS;
    if (err || !has_roster || !listing->instance || listing->uploads)
        return listing_end(listing, err);
    listing_result_build(listing);
    backup_roster_consult(listing, listing_entry_add, listing_end);
}

void backup_list(const struct backup_place *place, struct backup_listing *listing) {
    const char *prefix =
        rt_arena_print(listing->arena, "%s%s/", place->prefix, folders[listing->kind]);
    listing->place = place;
    listing->folder_size = strlen(prefix);
    listing->found = (struct rt_buf){0};
    if (listing->instance)
        prefix = rt_arena_print(listing->arena, "%s%s/", prefix, listing->instance);
    listing->list =
        (struct object_list){.prefix = prefix, .uploads = listing->uploads, .done = on_page_listed};
    object_list(place->store, &listing->list);
}

size_t backup_listing_lower_bound(const struct backup_listing *listing, uint64_t number) {
    size_t low = 0, high = listing->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (listing->objects[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

size_t backup_listing_find(const struct backup_listing *listing, uint64_t number) {
    const size_t at = backup_listing_lower_bound(listing, number);
    return at < listing->count && listing->objects[at].number == number ? at : listing->count;
}

uint64_t backup_listing_last(const struct backup_listing *listing) {
    return listing->count ? listing->objects[listing->count - 1].number : 0;
}

uint64_t backup_listing_unfinished(const struct backup_listing *packs,
                                   const struct backup_listing *manifests) {
    const uint64_t begun = BACKUP_OF_PACK(backup_listing_last(packs));
    return begun > backup_listing_last(manifests) ? begun : 0;
}

// WHOLE OBJECTS

static void on_range_loaded(struct object_get *get, rt_err err) {
    struct backup_load *load = rt_container_of(get, struct backup_load, get);
    if (err) return load->done(load, err);
    size_t size = get->data.size;
    rt_buf_append(&load->bytes, rt_slice_bytes(get->data));
    rt_slice_drop(&get->data);
    if (get->object_size > LOAD_BYTES_MAX)
        return load->done(load, rt_why_set(&get->why, RT_ETOOBIG, "%s is too large", load->key));
    if (!size || load->bytes.size >= get->object_size) return load->done(load, RT_OK);
    get->offset = load->bytes.size;
    object_get(load->store, get);
}

void backup_load(const struct backup_place *place, struct backup_load *load) {
    rt_buf_clear(&load->bytes);
    load->store = place->store;
    load->get =
        (struct object_get){.key = load->key, .size = LOAD_STEP_BYTES, .done = on_range_loaded};
    object_get(load->store, &load->get);
}

rt_err backup_manifest_decode_checked(const struct backup_load *load,
                                      const struct backup_object *object, struct rt_arena *arena,
                                      struct backup_manifest *manifest, struct rt_why *why) {
    rt_err err = backup_manifest_decode(rt_buf_bytes(&load->bytes), arena, manifest, why);
    if (!err &&
        (manifest->id != object->number || strcmp(manifest->instance, object->instance) != 0))
        err = rt_why_set(why, RT_ECORRUPT, "it is the manifest of another backup");
    return err ? rt_why_prefix(why, err, "%s", object->key) : RT_OK;
}

static void on_save_ended(struct object_put *put, rt_err err) {
    struct backup_save *save = rt_container_of(put, struct backup_save, put);
    if (!save->err) save->why = put->why;
    save->done(save, save->err ? save->err : err);
}

static void on_save_written(struct object_put *put, rt_err err) {
    struct backup_save *save = rt_container_of(put, struct backup_save, put);
    put->done = on_save_ended;
    if (!err) return object_put_end(put);
    save->err = err;
    save->why = put->why;
    object_put_abort(put);
}

void backup_save(const struct backup_place *place, struct backup_save *save) {
    save->err = RT_OK;
    save->put =
        (struct object_put){.key = save->key, .size = save->bytes.size, .done = on_save_written};
    object_put_begin(place->store, &save->put);
    object_put_write(&save->put, &save->bytes, 1);
}
