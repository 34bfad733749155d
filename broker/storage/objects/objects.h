// Objects with names, in a bucket, a container or a mounted folder: the storage of offloaded
// ledgers.
//
// Loop: the store's. Operations are caller-owned structs. `done` runs exactly once, on the loop,
// never before the starting call has returned; the caller may then free the struct. `why` names
// bucket and key and says what failed; it never contains credentials.
//
// A store retries what is worth a retry (503, resets, time-outs) with back-off and jitter. After
// that, errors mean:
//   RT_EUNREACHABLE  the store does not answer or cannot serve now: try later. It says nothing
//                    about the object.
//   RT_ENOTFOUND     the store itself said that there is no such object
//   RT_EACCESS       wrong or expired credentials, missing rights, or a wrong clock
//   RT_EINVAL        wrong settings: no such bucket or folder, wrong region
//   RT_ENOSPACE      the store is full
//   RT_ECORRUPT      the store's answer contradicts itself
//   RT_ECANCELED     the store was closed
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_OBJECTS_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_OBJECTS_H

#include "runtime/machine.h"

struct object_store;

// Texts are copied. NULL or 0 selects the default.
struct object_store_settings {
    // Pulsar's name, in any case: "aws-s3", "S3", "google-cloud-storage", "azureblob",
    // "aliyun-oss", "filesystem"
    const char *driver;
    const char *bucket, *region, *endpoint;  // endpoint: URL of the service
    // NULL: the credentials of the environment, the shared file, or the pod's or instance's role
    const char *key_id, *key_secret;
    const char *key_file;             // of a service account of Google, in JSON
    const char *role, *role_session;  // of AWS, to assume unless there is a key_id
    bool bucket_in_host;              // https://bucket.host/key instead of https://host/bucket/key
    const char *folder;               // of "filesystem": it must exist; "file:///mnt/x" or "/mnt/x"
    size_t part_bytes;  // [8 MiB] of an upload; a put needs the memory of three. Not visible later.
    uint64_t wait_timeout_ms;  // [30 s] how long one request is retried
};

// Checks the settings; no request is sent yet.
rt_err object_store_open(struct rt_loop *loop, const struct object_store_settings *settings,
                         struct object_store **store, struct rt_why *why);
// Closes the store. Operations in flight complete first, those that wait for the store with
// RT_ECANCELED. All puts must have ended or be ending. `closed` is posted last.
void object_store_close(struct object_store *store, struct rt_task *closed);

// User metadata of an object. Names are compared without case.
struct object_field {
    const char *name, *value;
};

// PUT: writes an object in order. It becomes visible, whole, when object_put_end succeeds.
//
//   begin, (write, done)*, end or abort, done
//
// One step at a time. Each put that was begun must be ended or aborted, also after a failed write.
struct object_put {
    // Set before the begin, and borrowed until the put has ended.
    const char *key;
    const struct object_field *metadata;
    size_t metadata_count;
    uint64_t size;  // of the whole object, at least roughly; 0: unknown, then at most 80 GB
    void (*done)(struct object_put *put, rt_err err);
    // ----
    struct rt_why why;
    struct object_upload *upload;  // private
};
void object_put_begin(struct object_store *store, struct object_put *put);
// Adds bytes; array and bytes are borrowed until done, when the next piece may come.
void object_put_write(struct object_put *put, const struct rt_bytes *pieces, size_t count);
// Finishes the object. After an error it may exist anyway, if the response was lost, so delete it.
void object_put_end(struct object_put *put);
void object_put_abort(struct object_put *put);  // removes what was uploaded; errors are harmless

// GET: reads a range of an object. A range that reaches beyond the end is cut there. Size 0 reads
// only the object's size and metadata.
struct object_get {
    const char *key;  // borrowed until done
    uint64_t offset;
    size_t size;
    struct rt_budget *budget;  // charged with the memory; NULL: the machine's
    void (*done)(struct object_get *get, rt_err err);
    // ----
    struct rt_slice data;  // the caller drops it
    uint64_t object_size;
    struct rt_why why;
    struct object_request *request;  // private
};
void object_get(struct object_store *store, struct object_get *get);
// Returns the value of a metadata field, or NULL. Call it only in `done`.
const char *object_get_field(const struct object_get *get, const char *name);

// DELETE: at least one key. A missing object is a success. The first error ends the operation.
struct object_delete {
    const char *const *keys;  // borrowed until done
    size_t key_count;
    bool uploads;  // also removes unfinished uploads of these keys
    void (*done)(struct object_delete *delete, rt_err err);
    // ----
    struct rt_why why;
    size_t deleted;                // keys done
    struct object_removal *state;  // private
};
void object_delete(struct object_store *store, struct object_delete *delete);

// LIST: one page of the keys that start with a prefix. Stores differ in the order of keys, and some
// list an object late. Only a GET shows that an object does not exist.
struct object_entry {
    const char *key;
    uint64_t size;         // 0 for uploads
    uint64_t modified_ms;  // since 1970; of an upload, its begin. 0: unknown
    bool is_archived;      // it can be read only after the store was asked to restore it
};
struct object_list {
    const char *prefix;  // NULL: all; borrowed until done
    const char *after;   // `next` of the page before; NULL: the first page
    bool uploads;        // lists unfinished uploads instead of objects
    void (*done)(struct object_list *list, rt_err err);
    // ----
    struct object_entry *entries;  // these are valid only in `done`
    size_t entry_count;
    const char *next;  // NULL: this was the last page
    struct rt_why why;
    struct object_request *request;  // private
};
void object_list(struct object_store *store, struct object_list *list);

#endif
