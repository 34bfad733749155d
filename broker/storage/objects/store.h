// Internals of broker/storage/objects: a store, the requests that it sends, and the drivers that
// send them.
//
// An operation of objects.h consists of requests. request.c repeats a request until it succeeds,
// its error is final, or the store's timeout has expired; a driver makes one try.
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_STORE_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_STORE_H

#include "broker/storage/objects/objects.h"
#include "runtime/arena.h"

enum {
    OBJECT_KEY_MAX = 1024,          // bytes; the limit of S3 and Azure
    OBJECT_METADATA_MAX = 2048,     // bytes of names and values; S3's limit
    OBJECT_PART_MIN = 5 << 20,      // bytes; S3 refuses smaller parts, except the last
    OBJECT_PART_DEFAULT = 8 << 20,  // bytes
    OBJECT_PART_COUNT_MAX = 10000,  // S3's limit
    OBJECT_LIST_PAGE = 1000         // entries
};

enum object_verb {
    OBJECT_WRITE,          // a whole object
    OBJECT_UPLOAD_START,   // -> upload
    OBJECT_UPLOAD_PART,    // -> tag
    OBJECT_UPLOAD_FINISH,  // RT_ENOTFOUND: there is no such upload (any more)
    OBJECT_UPLOAD_CANCEL,
    OBJECT_READ,  // -> read_size, object_size, fields
    OBJECT_LOOK,  // -> object_size, fields
    OBJECT_REMOVE,
    OBJECT_LIST,         // -> entries, next
    OBJECT_LIST_UPLOADS  // -> entries, next; `upload` of each entry in upload_ids
};

struct object_request {
    struct object_store *store;
    enum object_verb verb;
    void (*done)(struct object_request *request, rt_err err);
    void *owner;
    // Operands, borrowed until done.
    const char *key;     // of lists: the prefix
    const char *upload;  // id of the upload
    const char *after;   // of lists
    bool is_one;         // of lists: only what belongs to `key` is needed, though more may come
    const struct object_field *metadata;
    size_t metadata_count;
    struct rt_bytes body;
    unsigned part;            // from 1
    const char *const *tags;  // of the parts, in order, to finish the upload
    unsigned tag_count;
    uint64_t offset;  // of a part or a read
    uint8_t *memory;  // to read into
    size_t size;
    // Results. Texts and arrays are in the arena.
    struct object_answer {
        struct rt_arena arena;
        const char *upload, *tag, *next;
        uint64_t object_size;
        size_t read_size;
        struct object_field *fields;
        size_t field_count;
        struct object_entry *entries;
        const char **upload_ids;
        size_t entry_count;
    } answer;
    struct rt_why why;
    // Private to request.c
    struct rt_list link;
    struct rt_timer timer;
    uint64_t since_ns;
    unsigned tries;  // number of times that the driver has sent it
    bool canceled, sending;
    // Private to the driver: its state of the current try.
    void *transfer;
};

struct object_driver {
    const char *name;  // as configured in Pulsar
    rt_err (*open)(struct object_store *store, const struct object_store_settings *settings,
                   struct rt_why *why);
    void (*close)(struct object_store *store);
    // Makes one try. Calls object_request_answered, now or later.
    void (*send)(struct object_request *request);
    void (*cancel)(struct object_request *request);  // optional: the answer may come sooner
};
extern const struct object_driver object_driver_aliyun, object_driver_aws, object_driver_azure,
    object_driver_folder, object_driver_google, object_driver_s3;

struct object_store {
    struct rt_machine *machine;
    struct rt_loop *loop;
    const struct object_driver *driver;
    char *bucket;  // or folder; for messages
    size_t part_bytes;
    uint64_t wait_timeout_ns;
    void *state;              // the driver's
    struct rt_list requests;  // in flight or waiting for their next try
    unsigned busy;            // puts that have not ended, and callbacks that are running
    struct rt_task *closed;   // set once the store is closing
};

// REQUESTS (request.c)

// The caller has set store, verb, done and operands; all other fields are zero.
void object_request_start(struct object_request *request);
void object_request_cancel(struct object_request *request);  // done is called nevertheless
void object_request_fini(struct object_request *request);    // frees the answer
// Called by a driver with the result of an attempt. If `err` is set, so is the request's `why`.
void object_request_answered(struct object_request *request, rt_err err);

// Whether the text can be the key of an object: no empty segment and none that begins with a dot,
// since those would leave the folder or name the files that a folder keeps for itself.
bool object_key_is_valid(const char *key);

// Posts `closed` if the store is closing and idle.
void object_store_close_if_idle(struct object_store *store);

#endif
