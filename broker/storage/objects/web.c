#include "broker/storage/objects/web.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/storage/objects/text.h"
#include "runtime/digest/md5.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/base64.h"

enum {
    SENDS_MAX = 6,
    // An attempt times out even if bytes keep trickling: after TRY_TIMEOUT_MS plus the time that
    // its size takes at BYTES_PER_MS_MIN.
    TRY_TIMEOUT_MS = 5 * 60 * 1000,
    BYTES_PER_MS_MIN = 16,
    // Joining the parts of an upload can take minutes, and some stores are silent meanwhile.
    FINISH_STALL_MS = 10 * 60 * 1000,
    FINISH_TIMEOUT_MS = 30 * 60 * 1000
};

// OPENING

// Validates bucket and region. They may come from a tenant's policy, and must not redirect a
// request, which has the broker's credentials, to another host.
static rt_err place_check(const struct web_options *options, const char *bucket,
                          struct rt_why *why) {
    const char *endpoint = options->endpoint, *host = strstr(endpoint, "://");
    bool is_url = strncmp(endpoint, "http://", 7) == 0 || strncmp(endpoint, "https://", 8) == 0;
    if (!object_key_is_valid(bucket) || strchr(bucket, '/') ||
        (options->bucket_in_host && !text_fits_host(bucket, "._")))
        return rt_why_set(why, RT_EINVAL, "'%s' is not the name of a bucket", bucket);
    if (options->region && !text_fits_host(options->region, "._:"))
        return rt_why_set(why, RT_EINVAL, "'%s' is not the name of a region", options->region);
    // Credentials and parameters in a URL would end up in logs.
    if (!is_url || strpbrk(endpoint, " @?#") || !host[3] || host[3] == '/')
        return rt_why_set(why, RT_EINVAL, "the endpoint has to be a URL such as https://host:9000");
    return RT_OK;
}

// The bucket goes either before the host name, or after it as a part of the path.
void web_set_endpoint(struct object_store *store, const char *endpoint, const char *region) {
    struct web_store *web = store->state;
    char *base = rt_strdup(endpoint), *region_copy = region ? rt_strdup(region) : NULL;
    for (size_t size = strlen(base); base[size - 1] == '/';) base[--size] = '\0';
    const char *host = strstr(base, "://") + 3;
    struct rt_buf url = {0};
    if (web->bucket_in_host) {
        rt_buf_print(&url, "%.*s%s.%s", (int)(host - base), base, store->bucket, host);
    } else {
        rt_buf_print(&url, "%s/", base);
        text_url_encode(&url, store->bucket, false);
    }
    rt_buf_append(&url, RT_BYTES("", 1));
    rt_free(web->endpoint);
    rt_free(web->url);
    rt_free(web->region);
    web->endpoint = base;
    web->url = (char *)url.data;
    web->region = region_copy;
    web->moves++;
}

rt_err web_open(struct object_store *store, const struct object_store_settings *settings,
                const struct web_options *options, struct rt_why *why) {
    const char *bucket = settings->bucket ? settings->bucket : "";
    rt_err err = place_check(options, bucket, why);
    if (err) return err;
    struct web_store *web = RT_NEW(struct web_store);
    web->dialect = options->dialect;
    web->bucket_in_host = options->bucket_in_host;
    const struct credential_settings credentials = {.key_id = settings->key_id,
                                                    .secret = settings->key_secret,
                                                    .role = settings->role,
                                                    .role_session = settings->role_session,
                                                    .region = options->region,
                                                    .key_file = settings->key_file};
    web->credentials = credentials_new(store->loop, options->sources, &credentials);
    store->state = web;
    store->bucket = rt_strdup(bucket);
    web_set_endpoint(store, options->endpoint, options->region);
    return RT_OK;
}

void web_close(struct object_store *store) {
    struct web_store *web = store->state;
    credentials_free(web->credentials);
    rt_free(web->endpoint);
    rt_free(web->url);
    rt_free(web->region);
    rt_free(web);
}

// SENDING

static void try_end(struct web_try *try, rt_err err) {
    struct object_request *request = try->request;
    rt_fetch_fini(&try->fetch);
    rt_arena_fini(&try->arena);
    rt_free(try);
    object_request_answered(request, err);
}

static void on_http_response(struct rt_fetch *fetch, rt_err err);

static void limits_set(struct web_try *try) {
    const struct object_request *request = try->request;
    bool finishes = request->verb == OBJECT_UPLOAD_FINISH;
    uint64_t transfer_ms = (request->body.size + request->size) / BYTES_PER_MS_MIN;
    try->fetch.timeout_ms = finishes ? FINISH_TIMEOUT_MS : TRY_TIMEOUT_MS + transfer_ms;
    try->fetch.stall_ms = finishes ? FINISH_STALL_MS : 0;
}

static void fetch_send(struct web_try *try) {
    rt_fetch_fini(&try->fetch);
    try->fetch = (struct rt_fetch){.headers = try->headers, .done = on_http_response};
    try->code = try->message = "";
    try->moves = try->web->moves;
    limits_set(try);
    if (try->web->dialect->write(try)) {
        try->is_fetching = true;
        rt_fetch_start(&try->fetch, try->request->store->loop);
    } else {
        try_end(try, RT_OK);
    }
}

// Marks the credentials as refused, and returns whether to retry with new ones. Temporary
// credentials can expire early, or by another clock.
static bool credentials_refusal_handle(struct web_try *try) {
    credentials_mark_refused(try->web->credentials, &try->keys);
    bool is_expired = try->fetch.status == 401 || strstr(try->code, "Token") ||
                      strcmp(try->code, "InvalidAccessKeyId") == 0;
    return try->keys.token && is_expired && !try->has_renewed;
}

static void on_http_response(struct rt_fetch *fetch, rt_err err) {
    struct web_try *try = rt_container_of(fetch, struct web_try, fetch);
    bool again = false;
    try->is_fetching = false;
    if (err) {
        try->request->why = fetch->why;
    } else {
        err = try->web->dialect->read(try, &again);
    }
    bool renews = err == RT_EACCESS && credentials_refusal_handle(try);
    if (try->is_canceled && (again || renews)) {
        try_end(try, RT_ECANCELED);
    } else if (renews) {
        try->has_renewed = true;
        credentials_get(try->web->credentials, &try->wait);
    } else if (again && (++try->sends < SENDS_MAX || !err)) {
        fetch_send(try);
    } else {
        try_end(try, err);
    }
}

static const char *text_copy(struct web_try *try, const char *text) {
    return text ? rt_arena_text(&try->arena, rt_bytes_of(text)) : NULL;
}

static void on_credentials_ready(struct credentials_wait *wait, rt_err err) {
    struct web_try *try = rt_container_of(wait, struct web_try, wait);
    if (!err && try->is_canceled) err = RT_ECANCELED;
    if (err) {
        try->request->why = wait->why;
        try_end(try, err);
        return;
    }
    const struct credential_keys *keys = credentials_keys(try->web->credentials);
    try->keys = (struct credential_keys){.key_id = (char *)(uintptr_t)text_copy(try, keys->key_id),
                                         .secret = (char *)(uintptr_t)text_copy(try, keys->secret),
                                         .token = (char *)(uintptr_t)text_copy(try, keys->token)};
    fetch_send(try);
}

static void digest_compute(struct rt_work *work) {
    struct web_try *try = rt_container_of(work, struct web_try, work);
    try->body_md5 = web_md5(&try->arena, try->request->body);
}

static void on_digest_computed(struct rt_work *work) {
    struct web_try *try = rt_container_of(work, struct web_try, work);
    if (try->is_canceled) {
        try_end(try, RT_ECANCELED);
    } else {
        credentials_get(try->web->credentials, &try->wait);
    }
}

// Computes digests on a worker, since that of a part would keep the loop from its producers for
// tens of milliseconds.
void web_send(struct object_request *request) {
    struct web_try *try = RT_NEW(struct web_try);
    try->request = request;
    try->web = request->store->state;
    try->wait.ready = on_credentials_ready;
    request->transfer = try;
    if (request->verb == OBJECT_WRITE || request->verb == OBJECT_UPLOAD_PART) {
        rt_work_submit(&try->work, request->store->loop, digest_compute, on_digest_computed,
                       "objects.digest");
    } else {
        credentials_get(try->web->credentials, &try->wait);
    }
}

void web_cancel(struct object_request *request) {
    struct web_try *try = request->transfer;
    try->is_canceled = true;
    if (try->is_fetching) rt_fetch_cancel(&try->fetch);
}

// HEADERS

void web_header_add(struct web_try *try, const char *name, const char *value) {
    assert(try->fetch.header_count < WEB_HEADERS_MAX);
    try->headers[try->fetch.header_count++] = rt_arena_print(&try->arena, "%s: %s", name, value);
}

const char *web_md5(struct rt_arena *arena, struct rt_bytes body) {
    uint8_t digest[RT_MD5_SIZE];
    rt_md5_of(body, digest);
    struct rt_buf text = {0};
    rt_base64_encode(RT_BYTES(digest, RT_MD5_SIZE), false, &text);
    const char *copy = rt_arena_text(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return copy;
}

void web_metadata_headers_add(struct web_try *try, const char *prefix) {
    const struct object_request *request = try->request;
    for (size_t i = 0; i < request->metadata_count; i++) {
        const struct object_field *field = &request->metadata[i];
        char *name = rt_arena_print(&try->arena, "%s%s", prefix, field->name);
        for (char *at = name; *at; at++) *at = *at >= 'A' && *at <= 'Z' ? (char)(*at | 32) : *at;
        web_header_add(try, name, field->value);
    }
}

// Returns the name of a metadata header without its prefix, or NULL for another header. Google's
// store uses one of two prefixes, depending on the credentials.
static const char *metadata_name(const char *line) {
    static const char *const prefixes[] = {"x-amz-meta-", "x-goog-meta-", "x-ms-meta-"};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        if (text_starts_with(line, prefixes[i])) return line + strlen(prefixes[i]);
    }
    return NULL;
}

void web_metadata_read(struct web_try *try) {
    struct object_answer *answer = &try->request->answer;
    char *text = rt_arena_text(&answer->arena, rt_buf_bytes(&try->fetch.fields));
    answer->fields = rt_arena_zero(&answer->arena, WEB_HEADERS_MAX, sizeof(answer->fields[0]));
    char *rest = NULL;
    for (char *line = strtok_r(text, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest)) {
        char *colon = strchr(line, ':');
        const char *name = metadata_name(line);
        if (!colon || !name || answer->field_count == WEB_HEADERS_MAX) continue;
        *colon = '\0';
        const char *value = colon + 1 + strspn(colon + 1, " \t");
        answer->fields[answer->field_count++] = (struct object_field){name, value};
    }
}

// CONTENT: "Content-Range: bytes 0-9/1000" has the object's size if a part was asked for, else
// "Content-Length".

static bool number_read(struct rt_bytes text, uint64_t *number) {
    char digits[20] = {0};
    if (text.size == 0 || text.size >= sizeof(digits)) return false;
    memcpy(digits, text.data, text.size);
    *number = strtoull(digits, NULL, 10);
    return strspn(digits, "0123456789") == text.size;
}

static bool size_read(const struct rt_fetch *fetch, uint64_t *size) {
    struct rt_bytes range = rt_fetch_field(fetch, "content-range");
    if (range.size == 0) return number_read(rt_fetch_field(fetch, "content-length"), size);
    const uint8_t *slash = memrchr(range.data, '/', range.size);
    return slash && number_read(rt_bytes_skip(range, (size_t)(slash + 1 - range.data)), size);
}

// An answer without a range begins at 0.
static bool content_range_begins_at(struct web_try *try, uint64_t offset) {
    const char *range = rt_arena_text(&try->arena, rt_fetch_field(&try->fetch, "content-range"));
    return strtoull(range + strcspn(range, "0123456789"), NULL, 10) == offset;
}

rt_err web_content_read(struct web_try *try) {
    struct object_request *request = try->request;
    struct object_answer *answer = &request->answer;
    if (!size_read(&try->fetch, &answer->object_size))
        return rt_why_set(&request->why, RT_ECORRUPT, "the answer does not tell the object's size");
    if (request->verb == OBJECT_LOOK) return RT_OK;
    if (!content_range_begins_at(try, request->offset) && try->fetch.memory_used > 0)
        return rt_why_set(&request->why, RT_ECORRUPT, "the answer has another range of the object");
    uint64_t left =
        answer->object_size > request->offset ? answer->object_size - request->offset : 0;
    uint64_t expected = left < request->size ? left : request->size;
    answer->read_size = try->fetch.memory_used;
    if (answer->read_size == expected) return RT_OK;
    return rt_why_set(&request->why, RT_ERESET, "%zu bytes came instead of %llu", answer->read_size,
                      (unsigned long long)expected);
}

struct rt_bytes web_document(const struct rt_fetch *fetch) {
    struct rt_bytes body = rt_buf_bytes(&fetch->answer);
    return rt_bytes_starts_with(body, RT_BYTES_LITERAL("\xef\xbb\xbf")) ? rt_bytes_skip(body, 3)
                                                                        : body;
}

// LISTS

static void *array_double(struct rt_arena *arena, const void *items, size_t count, size_t size) {
    void *larger = rt_arena_zero(arena, count ? 2 * count : 1, size);
    if (count > 0) memcpy(larger, items, count * size);
    return larger;
}

struct object_entry *web_entry_add(struct object_answer *answer) {
    struct rt_arena *arena = &answer->arena;
    size_t count = answer->entry_count++;
    if ((count & (count - 1)) == 0) {  // the arrays have room for a power of two
        answer->entries = array_double(arena, answer->entries, count, sizeof(answer->entries[0]));
        answer->upload_ids = array_double(arena, answer->upload_ids, count, sizeof(char *));
    }
    answer->entries[count].key = answer->upload_ids[count] = "";
    return &answer->entries[count];
}

rt_err web_page_check(struct web_try *try, const struct xml_reader *reader, bool is_list) {
    struct object_request *request = try->request;
    const char *next = request->answer.next;
    if (reader->failed)
        return rt_why_set(&request->why, RT_ERESET, "the list is cut or invalid XML");
    if (!is_list) return rt_why_set(&request->why, RT_ECORRUPT, "the answer is not a list");
    if (next && request->after && strcmp(next, request->after) == 0)
        return rt_why_set(&request->why, RT_ECORRUPT, "the store sends the same page again");
    return RT_OK;
}

// ERRORS

static rt_err err_of_status(int status) {
    if (status == 507) return RT_ENOSPACE;
    // An error in a response with status 200 arose after the request was found valid, so it is
    // retried.
    if (status == 408 || status == 429 || status / 100 == 5 || status / 100 == 2) return RT_EBUSY;
    if (status == 401 || status == 403) return RT_EACCESS;
    return RT_EINVAL;
}

rt_err web_error_translate(struct web_try *try, const struct web_error *errors) {
    struct rt_why *why = &try->request->why;
    for (; errors->code; errors++) {
        if (strcmp(errors->code, try->code) != 0) continue;
        return rt_why_set(why, errors->err, "%s (%s)", errors->text ? errors->text : try->message,
                          try->code);
    }
    if (try->fetch.status / 100 == 3) {
        return rt_why_set(why, RT_EINVAL,
                          "the store redirects with status %d %s, which is not followed: set the "
                          "endpoint and the region that have the bucket",
                          try->fetch.status, try->code);
    }
    return rt_why_set(why, err_of_status(try->fetch.status),
                      "the store answered with status %d %s %s", try->fetch.status, try->code,
                      try->message);
}
