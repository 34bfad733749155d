// Object stores with the protocol of S3, one for each host name. An upload in parts is an object
// that is not finished yet; its parts must arrive in their order, or replace the last one.
#include <stdlib.h>
#include <string.h>

#include "broker/storage/offload/custody.h"
#include "runtime/digest/md5.h"
#include "tests/sim/system/system.h"

enum { OBJECTS_MAX = 2048, NAME_SIZE = 200, BACKUP_DELAY_MS = 100 };

struct object {
    char name[NAME_SIZE];  // host, bucket and key
    struct rt_buf data, fields;
    unsigned part;      // the last one that has arrived,
    size_t part_begin;  // and its place
    bool is_there, is_upload, is_disowned;
    bool is_backed_up[REGIONS];
    const struct rt_machine *late_writer;  // has begun it after the deletion of its key, or NULL
};

static struct {
    struct rt_sim_web web;
    enum store_state state;
    uint64_t repaired_ns;
    uint64_t
        failed_read_ns;  // the latest end of a read of an offloaded object that a fault has hit
    unsigned count, deleted_count;
    struct object objects[OBJECTS_MAX];
    char deleted[OBJECTS_MAX][NAME_SIZE];  // also names that had no object
} store;

struct request {
    const struct rt_fetch *fetch;
    struct rt_sim_reply *reply;
    char name[NAME_SIZE];
    const char *query;
};

// The faults of stores leave the bucket of backups alone.
static bool is_of_backups(const char *name) {
    return strstr(name, BACKUP_STORE) == name;
}

static void refuse(struct request *request, int status, const char *code) {
    request->reply->status = status;
    rt_buf_print(&request->reply->body, "<Error><Code>%s</Code></Error>", code);
}

static struct object *object_find(const char *name) {
    for (struct object *at = store.objects; at < store.objects + store.count; at++) {
        if (at->is_there && strcmp(at->name, name) == 0) return at;
    }
    return NULL;
}

// A claim is rewritten every minute, and outlasts its cluster.
static bool is_claim(const char *name) {
    return strstr(name, OFFLOAD_CLAIM_PREFIX) != NULL;
}

static bool was_deleted(const char *name) {
    for (unsigned i = 0; i < store.deleted_count; i++) {
        if (strcmp(store.deleted[i], name) == 0) return true;
    }
    return false;
}

static void object_finish(struct object *object) {
    struct object *former = object_find(object->name);
    if (former) former->is_there = false;
    object->is_upload = false;
    object->is_there = true;
}

static struct object *object_begin(const struct request *request) {
    if (store.count == OBJECTS_MAX) rule_broken("offloads end", "%u uploads", store.count);
    struct object *object = &store.objects[store.count++];
    memcpy(object->name, request->name, NAME_SIZE);
    object->is_upload = true;
    if (was_deleted(object->name)) object->late_writer = rt_loop_machine(request->fetch->loop);
    for (size_t i = 0; i < request->fetch->header_count; i++) {
        const char *header = request->fetch->headers[i];
        if (strstr(header, "x-amz-meta-") == header) rt_buf_print(&object->fields, "%s\n", header);
    }
    return object;
}

static void body_append(struct request *request, struct object *object) {
    uint8_t digest[RT_MD5_SIZE];
    rt_buf_append(&object->data, request->fetch->body);
    rt_md5_of(request->fetch->body, digest);
    rt_buf_print(&request->reply->fields, "etag: \"");
    for (unsigned i = 0; i < RT_MD5_SIZE; i++)
        rt_buf_print(&request->reply->fields, "%02x", digest[i]);
    rt_buf_print(&request->reply->fields, "\"\n");
}

// REQUESTS

static unsigned parameter(const struct request *request, const char *name) {
    const char *at = strstr(request->query, name);
    return at ? (unsigned)strtoul(at + strlen(name), NULL, 10) : 0;
}

static void upload_continue(struct request *request) {
    unsigned id = parameter(request, "uploadId="), part = parameter(request, "partNumber=");
    struct object *object = id && id <= store.count ? &store.objects[id - 1] : NULL;
    if (!object || !object->is_upload) return refuse(request, 404, "NoSuchUpload");
    if (part) {
        if (part == object->part) object->data.size = object->part_begin;
        object->part = part;
        object->part_begin = object->data.size;
        body_append(request, object);
    } else if (strcmp(request->fetch->method, "POST") == 0) {
        object_finish(object);
        rt_buf_print(&request->reply->body,
                     "<CompleteMultipartUploadResult><Key>k</Key>"
                     "</CompleteMultipartUploadResult>");
    } else if (uses(NARROW_STORE_RIGHTS)) {
        refuse(request, 403, "AccessDenied");
    } else {
        object->is_upload = false;
    }
}

static void prefix_decode(const char *query, char prefix[NAME_SIZE]) {
    const char *at = strstr(query, "prefix=");
    for (at = at ? at + strlen("prefix=") : ""; *at && *at != '&'; at++) {
        bool is_slash = strncmp(at, "%2F", 3) == 0;
        *prefix++ = is_slash ? '/' : *at;
        at += is_slash ? 2 : 0;
    }
    *prefix = '\0';
}

static int name_compare(const void *a, const void *b) {
    return strcmp(store.objects[*(const unsigned *)a].name,
                  store.objects[*(const unsigned *)b].name);
}

static void bucket_list(struct request *request, bool lists_uploads) {
    static unsigned order[OBJECTS_MAX];
    struct rt_buf *out = &request->reply->body;
    const char *element = "Contents";
    size_t bucket_size = strlen(request->name);
    char prefix[NAME_SIZE];
    prefix_decode(request->query, prefix);
    for (unsigned i = 0; i < store.count; i++) order[i] = i;
    qsort(order, store.count, sizeof(order[0]), name_compare);
    if (lists_uploads && uses(NARROW_STORE_RIGHTS)) return refuse(request, 403, "AccessDenied");
    if (lists_uploads) element = "Upload";
    rt_buf_print(out, "<Result><IsTruncated>false</IsTruncated>");
    for (unsigned k = 0; k < store.count; k++) {
        unsigned i = order[k];
        const struct object *object = &store.objects[i];
        const char *key = object->name + bucket_size;
        if (!(lists_uploads ? object->is_upload : object->is_there) ||
            strncmp(object->name, request->name, bucket_size) != 0 ||
            strncmp(key, prefix, strlen(prefix)) != 0)
            continue;
        rt_buf_print(out, "<%s><Key>%s</Key><Size>%zu</Size>", element, key, object->data.size);
        rt_buf_print(out, "<LastModified>2001-01-01T00:00:00.000Z</LastModified>");
        if (lists_uploads) rt_buf_print(out, "<UploadId>%u</UploadId>", i + 1);
        rt_buf_print(out, "</%s>", element);
    }
    rt_buf_print(out, "</Result>");
}

static void object_read(struct request *request) {
    const struct object *object = object_find(request->name);
    struct rt_sim_reply *reply = request->reply;
    bool is_hidden = store.state == STORE_HIDES_OBJECTS && !is_of_backups(request->name);
    if (!object || is_hidden) return refuse(request, 404, "NoSuchKey");
    size_t size = object->data.size, first = 0, end = size;
    for (size_t i = 0; i < request->fetch->header_count; i++) {
        const char *header = request->fetch->headers[i];
        char *rest = NULL;
        if (strncasecmp(header, "Range: bytes=", 13) != 0) continue;
        first = strtoull(header + 13, &rest, 10);
        size_t last = strtoull(rest + 1, NULL, 10);
        if (first >= size) return refuse(request, 416, "InvalidRange");
        if (last < size) end = last + 1;
        reply->status = 206;
        rt_buf_print(&reply->fields, "content-range: bytes %zu-%zu/%zu\n", first, end - 1, size);
    }
    rt_buf_print(&reply->fields, "content-length: %zu\n", end - first);
    rt_buf_append(&reply->fields, rt_buf_bytes(&object->fields));
    if (end > first) rt_buf_append(&reply->body, RT_BYTES(object->data.data + first, end - first));
}

static void request_serve(struct request *request) {
    const char *method = request->fetch->method;
    if (strstr(request->query, "uploadId=")) return upload_continue(request);
    if (request->name[strlen(request->name) - 1] == '/')
        return bucket_list(request, strstr(request->query, "uploads=") != NULL);
    if (strcmp(method, "POST") == 0) {
        object_begin(request);
        rt_buf_print(&request->reply->body, "<Result><UploadId>%u</UploadId></Result>",
                     store.count);
    } else if (strcmp(method, "PUT") == 0) {
        struct object *object = is_claim(request->name) ? object_find(request->name) : NULL;
        if (object) rt_buf_clear(&object->data);
        if (!object) object = object_begin(request);
        body_append(request, object);
        object_finish(object);
    } else if (strcmp(method, "DELETE") == 0) {
        struct object *object = object_find(request->name);
        if (object) object->is_there = false;
        if (store.deleted_count < OBJECTS_MAX && !was_deleted(request->name))
            memcpy(store.deleted[store.deleted_count++], request->name, NAME_SIZE);
        request->reply->status = 204;
    } else {
        object_read(request);
    }
}

static bool reads_offloaded(const struct request *request) {
    const char *name = request->name, *method = request->fetch->method;
    return (strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0) && !is_of_backups(name) &&
           !is_claim(name) && object_find(name);
}

static void store_answer(struct rt_sim_web *web, const struct rt_fetch *fetch,
                         struct rt_sim_reply *reply) {
    struct request request = {.fetch = fetch, .reply = reply};
    size_t size = strcspn(fetch->url, "?");
    (void)web;
    snprintf(request.name, sizeof(request.name), "%.*s", (int)size, fetch->url);
    request.query = fetch->url + size;
    if (is_of_backups(request.name)) {
        reply->status = 200;
        reply->delay_ns = MILLISECONDS(BACKUP_DELAY_MS);
        request_serve(&request);
    } else if (store.state == STORE_REFUSES || !strstr(request.name, "://store")) {
        reply->err = RT_EREFUSED;
    } else if (store.state == STORE_HANGS) {
        reply->err = RT_ETIMEDOUT;
        reply->delay_ns = SECONDS(30);
    } else {
        reply->status = 200;
        request_serve(&request);
    }
    const uint64_t end_ns = now_ns() + reply->delay_ns;
    if (store.state != STORE_WORKS && reads_offloaded(&request) && end_ns > store.failed_read_ns)
        store.failed_read_ns = end_ns;
    trace("store: %s %s: %d %s", fetch->method, fetch->url, reply->status, rt_err_name(reply->err));
}

// THE MODEL'S VIEW

void store_open(void) {
    store.web.answer = store_answer;
    rt_sim_web_set(run.sim, &store.web);
}

void store_set(enum store_state state) {
    store.state = state;
    store.repaired_ns = now_ns();
}

bool store_has_worked_since(uint64_t time_ns) {
    return store.state == STORE_WORKS && store.repaired_ns <= time_ns;
}

uint64_t store_failed_read_end(void) {
    return store.failed_read_ns;
}

void store_back_up(unsigned region) {
    for (unsigned i = 0; i < store.count; i++)
        store.objects[i].is_backed_up[region] =
            store.objects[i].is_there && !is_claim(store.objects[i].name);
}

void store_restore(unsigned region) {
    for (unsigned i = 0; i < store.count; i++) {
        if (store.objects[i].is_backed_up[region]) object_finish(&store.objects[i]);
    }
    store_disown();
}

void store_disown(void) {
    for (unsigned i = 0; i < store.count; i++) store.objects[i].is_disowned = true;
}

void store_disown_late(const struct rt_machine *writer) {
    for (struct object *at = store.objects; at < store.objects + store.count; at++) {
        if (at->late_writer != writer) continue;
        if (at->is_there) trace("store: %s has outlived its late writer", at->name);
        at->late_writer = NULL;
        at->is_disowned = true;
    }
}

const char *store_last_below(const char *prefix, const char *folder) {
    char start[NAME_SIZE];
    size_t size = (size_t)snprintf(start, sizeof(start), BACKUP_STORE "/" BACKUP_BUCKET "/%s/%s/",
                                   prefix, folder);
    for (unsigned i = store.count; i--;) {
        if (strncmp(store.objects[i].name, start, size) == 0) return store.objects[i].name + size;
    }
    return "";
}

void store_erase_backups(void) {
    for (struct object *at = store.objects; at < store.objects + store.count; at++)
        at->is_there &= !is_of_backups(at->name);
}

const char *store_find_leftover(void) {
    for (const struct object *at = store.objects; at < store.objects + store.count; at++) {
        if (at->is_there && !at->is_disowned && !is_claim(at->name) && !is_of_backups(at->name))
            return at->name;
    }
    return NULL;
}
