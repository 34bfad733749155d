// The place of backups, a bucket or a folder, and the names of its objects:
//
//   PREFIX/manifests/INSTANCE/ID        manifest.h
//   PREFIX/snapshots/INSTANCE/ID        snapshot.h
//   PREFIX/packs/INSTANCE/PACK          piece.h
//   PREFIX/checkpoints/INSTANCE/ID      manifest.h: what an unfinished backup has uploaded
//   PREFIX/holds/INSTANCE/ID-RESTORED   empty: the cluster RESTORED still reads backup ID
//
// INSTANCE is the instance id of the cluster that was backed up. A manifest names only packs of its
// own instance, so clusters can share a place. Numbers have 20 digits, so names sort by time.
//
// A HOLD that was written less than BACKUP_HOLD_MS ago keeps its backup from being pruned. A
// restore writes the hold and then reads the manifest. Pruning deletes the manifest and then lists
// the holds again: while one of them has no manifest, the packs up to its ID stay.
//
// Loop: the one given. Operations are caller-owned and complete once, later. Errors are those of
// objects.h.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_PLACE_H
#define GEMINGA_BROKER_STORAGE_BACKUP_PLACE_H

#include "broker/storage/backup/manifest.h"
#include "broker/storage/objects/objects.h"

#define BACKUP_HOLD_MS (7 * 24 * 3600 * 1000ULL)

struct backup_place {
    struct object_store_settings settings;
    const char *prefix;          // empty, or ends with a slash
    struct object_store *store;  // the caller opens it with `settings`, and closes it
};

// Parses s3://BUCKET/PREFIX, gs://, azure:// or oss://, each with the parameters endpoint=URL and
// region=NAME; or a folder as /PATH or file:///PATH. Strings live in the arena. Fails with
// RT_EINVAL.
rt_err backup_place_parse(const char *url, struct rt_arena *arena, struct backup_place *place,
                          struct rt_why *why);

enum backup_kind {
    BACKUP_MANIFESTS,
    BACKUP_SNAPSHOTS,
    BACKUP_PACKS,
    BACKUP_CHECKPOINTS,
    BACKUP_HOLDS
};

// Whether the text can be an instance id in a name: 1 to 64 letters, digits and hyphens.
bool backup_instance_is_valid(const char *instance);
// Returns the name of an object. The full name of a hold has the suffix "-RESTORED" in addition.
const char *backup_object_key(const struct backup_place *place, enum backup_kind kind,
                              const char *instance, uint64_t number, struct rt_arena *arena);

// LISTS the objects of a kind, by instance and then by number, whatever the store's order. Skips
// names of another form.
struct backup_object {
    const char *key, *instance;
    uint64_t number, size, modified_ms;
    bool is_archived;
};
struct backup_listing {
    enum backup_kind kind;
    const char *instance;    // NULL: of all
    bool uploads;            // lists unfinished uploads instead
    struct rt_arena *arena;  // for the result
    void (*done)(struct backup_listing *listing, rt_err err);
    // ----
    const struct backup_object *objects;
    size_t count;
    uint64_t enrolled;  // the highest number of a manifest in the instance's roster, or 0
    struct object_list list;           // its `why` explains an error
    const struct backup_place *place;  // private, as are all below
    size_t folder_size;
    uint32_t roster_generation;
    struct rt_buf found;
};
void backup_list(const struct backup_place *place, struct backup_listing *listing);
// Returns the index of the object with this number in a listing of one instance, or `count`.
size_t backup_listing_find(const struct backup_listing *listing, uint64_t number);
// Like backup_listing_find, but finds the first object with at least this number.
size_t backup_listing_lower_bound(const struct backup_listing *listing, uint64_t number);
uint64_t backup_listing_last(const struct backup_listing *listing);  // the highest number, or 0
// Returns the number of the last backup if it has left packs but no manifest, otherwise 0.
uint64_t backup_listing_unfinished(const struct backup_listing *packs,
                                   const struct backup_listing *manifests);

// READS a whole object, in steps. Fails with RT_ETOOBIG if it has more than 4 GiB.
struct backup_load {
    const char *key;  // borrowed until done
    void (*done)(struct backup_load *load, rt_err err);
    // ----
    struct rt_buf bytes;         // zero at first; the caller frees it, also after an error
    struct object_get get;       // its `why` explains an error
    struct object_store *store;  // private
};
void backup_load(const struct backup_place *place, struct backup_load *load);
// Decodes the manifest that `load` has read, and checks that it matches the object's name.
rt_err backup_manifest_decode_checked(const struct backup_load *load,
                                      const struct backup_object *object, struct rt_arena *arena,
                                      struct backup_manifest *manifest, struct rt_why *why);

// WRITES a whole object.
struct backup_save {
    const char *key;        // borrowed until done
    struct rt_bytes bytes;  // the same
    void (*done)(struct backup_save *save, rt_err err);
    // ----
    struct rt_why why;
    bool is_stored;         // after backup_save_with_roster, also if it has failed
    struct object_put put;  // private, as is the next
    rt_err err;
};
void backup_save(const struct backup_place *place, struct backup_save *save);

#endif
