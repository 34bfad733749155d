#include "broker/storage/backup/roster.h"

#include <inttypes.h>
#include <string.h>

#include "proto/decimal.h"
#include "runtime/mem.h"

enum { NAME_SIZE_MAX = 128, GENERATIONS_MAX = 1 << 30 };

static const char *folder_of(enum backup_kind kind) {
    return kind == BACKUP_HOLDS ? "holds" : "manifests";
}

static const char *roster_key(const struct backup_listing *listing, uint32_t generation) {
    const char *first = rt_arena_print(listing->arena, "%srosters/%s/%s", listing->place->prefix,
                                       listing->instance, folder_of(listing->kind));
    return generation ? rt_arena_print(listing->arena, "%s-%" PRIu32, first, generation) : first;
}

// READING

struct consulting {
    struct backup_listing *listing;
    void (*take)(struct backup_listing *, const struct object_entry *);
    void (*done)(struct backup_listing *, rt_err);
    uint32_t probed, missing;  // generations; 0: none is known to be missing
    struct backup_load load;
    struct rt_bytes lines;  // that are left
    struct object_get get;
};

static void roster_read_end(struct consulting *self, rt_err err, const struct rt_why *why) {
    struct backup_listing *listing = self->listing;
    void (*done)(struct backup_listing *, rt_err) = self->done;
    if (err) listing->list.why = *why;
    rt_buf_fini(&self->load.bytes);
    rt_free(self);
    done(listing, err);
}

static bool is_valid_object_name(struct rt_bytes line) {
    for (size_t i = 0; i < line.size; i++) {
        const uint8_t c = line.data[i];
        if (c != '-' && (c < '0' || c > '9') && ((c | ' ') < 'a' || (c | ' ') > 'z')) return false;
    }
    return line.size && line.size <= NAME_SIZE_MAX;
}

// Returns whether the listing, which is sorted by key, has `key`.
static bool is_listed(const struct backup_listing *listing, const char *key) {
    size_t low = 0, high = listing->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = strcmp(listing->objects[middle].key, key);
        if (!order) return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

static void next_line_probe(struct consulting *self);

static void on_object_probed(struct object_get *get, rt_err err) {
    struct consulting *self = rt_container_of(get, struct consulting, get);
    const struct object_entry entry = {
        .key = get->key, .size = get->object_size, .is_archived = err == RT_EUNSUPPORTED};
    rt_slice_drop(&get->data);
    if (!err || entry.is_archived)
        self->take(self->listing, &entry);
    else if (err != RT_ENOTFOUND)
        return roster_read_end(self, err, &get->why);
    next_line_probe(self);
}

static void next_line_probe(struct consulting *self) {
    struct backup_listing *listing = self->listing;
    while (self->lines.size) {
        const struct rt_bytes line = proto_text_take(&self->lines, '\n');
        int64_t number;
        if (!is_valid_object_name(line)) continue;
        if (proto_decimal_read(line, &number) && number > (int64_t)listing->enrolled)
            listing->enrolled = (uint64_t)number;
        const char *key = rt_arena_print(listing->arena, "%s%s/%s/%.*s", listing->place->prefix,
                                         folder_of(listing->kind), listing->instance,
                                         (int)line.size, (const char *)line.data);
        if (is_listed(listing, key)) continue;
        self->get = (struct object_get){.key = key, .done = on_object_probed};
        return object_get(listing->place->store, &self->get);
    }
    roster_read_end(self, RT_OK, NULL);
}

static void on_roster_loaded(struct backup_load *load, rt_err err) {
    struct consulting *self = rt_container_of(load, struct consulting, load);
    if (err && err != RT_ENOTFOUND && err != RT_EUNSUPPORTED)
        return roster_read_end(self, err, &load->get.why);
    self->lines = rt_buf_bytes(&load->bytes);
    next_line_probe(self);
}

static void generation_find(struct consulting *self);

static void on_generation_probed(struct object_get *get, rt_err err) {
    struct consulting *self = rt_container_of(get, struct consulting, get);
    rt_slice_drop(&get->data);
    if (!err || err == RT_EUNSUPPORTED)
        self->listing->roster_generation = self->probed;
    else if (err == RT_ENOTFOUND)
        self->missing = self->probed;
    else
        return roster_read_end(self, err, &get->why);
    generation_find(self);
}

// An exponential search for the last generation.
static void generation_find(struct consulting *self) {
    const struct backup_listing *listing = self->listing;
    const uint32_t found = listing->roster_generation;
    if (self->missing == found + 1 || found >= GENERATIONS_MAX) {
        self->load =
            (struct backup_load){.key = roster_key(listing, found), .done = on_roster_loaded};
        return backup_load(listing->place, &self->load);
    }
    self->probed = self->missing ? found + (self->missing - found) / 2 : 2 * found + 1;
    self->get =
        (struct object_get){.key = roster_key(listing, self->probed), .done = on_generation_probed};
    object_get(listing->place->store, &self->get);
}

void backup_roster_consult(struct backup_listing *listing,
                           void (*take)(struct backup_listing *, const struct object_entry *),
                           void (*done)(struct backup_listing *, rt_err)) {
    struct consulting *self = RT_NEW(struct consulting);
    listing->enrolled = 0;
    listing->roster_generation = 0;
    *self = (struct consulting){.listing = listing, .take = take, .done = done};
    generation_find(self);
}

// WRITING

struct enrolling {
    struct backup_save *save;
    struct rt_arena arena;
    struct backup_listing listing;
    struct rt_buf lines;
    struct backup_save roster, object;
    bool is_new_generation;
};

static void save_with_roster_end(struct enrolling *self, rt_err err, const struct rt_why *why) {
    struct backup_save *save = self->save;
    save->why = *why;
    rt_buf_fini(&self->lines);
    rt_arena_fini(&self->arena);
    rt_free(self);
    save->done(save, err);
}

static void roster_write(struct enrolling *self);

static void on_object_saved(struct backup_save *object, rt_err err) {
    struct enrolling *self = rt_container_of(object, struct enrolling, object);
    self->save->is_stored = !err;
    if (err || self->listing.kind == BACKUP_MANIFESTS)
        return save_with_roster_end(self, err, &object->why);
    roster_write(self);
}

static void roster_save(struct enrolling *self);

static void on_roster_saved(struct backup_save *roster, rt_err err) {
    struct enrolling *self = rt_container_of(roster, struct enrolling, roster);
    if (err == RT_EACCESS && !self->is_new_generation) {
        self->is_new_generation = true;
        return roster_save(self);
    }
    if (!err && self->listing.kind == BACKUP_MANIFESTS)
        return backup_save(self->listing.place, &self->object);
    save_with_roster_end(self, err, &roster->why);
}

static void roster_save(struct enrolling *self) {
    const struct backup_listing *listing = &self->listing;
    const uint32_t generation = listing->roster_generation + self->is_new_generation;
    self->roster = (struct backup_save){.key = roster_key(listing, generation),
                                        .bytes = rt_buf_bytes(&self->lines),
                                        .done = on_roster_saved};
    backup_save(listing->place, &self->roster);
}

static void line_add(struct enrolling *self, const char *key) {
    rt_buf_print(&self->lines, "%s\n", strrchr(key, '/') + 1);
}

static void on_objects_listed(struct backup_listing *listing, rt_err err) {
    struct enrolling *self = rt_container_of(listing, struct enrolling, listing);
    if (err) return save_with_roster_end(self, err, &listing->list.why);
    for (size_t i = 0; i < listing->count; i++) line_add(self, listing->objects[i].key);
    if (!is_listed(listing, self->save->key)) line_add(self, self->save->key);
    roster_save(self);
}

static void roster_write(struct enrolling *self) {
    backup_list(self->listing.place, &self->listing);
}

void backup_save_with_roster(const struct backup_place *place, struct backup_save *save,
                             enum backup_kind kind, const char *instance) {
    struct enrolling *self = RT_NEW(struct enrolling);
    save->is_stored = false;
    self->save = save;
    self->object =
        (struct backup_save){.key = save->key, .bytes = save->bytes, .done = on_object_saved};
    self->listing =
        (struct backup_listing){.kind = kind,
                                .instance = rt_arena_optional_text(&self->arena, instance),
                                .arena = &self->arena,
                                .done = on_objects_listed,
                                .place = place};
    if (kind == BACKUP_HOLDS) return backup_save(place, &self->object);
    roster_write(self);
}
