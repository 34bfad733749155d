// The drivers "aws-s3", "S3", "google-cloud-storage" and "aliyun-oss": the REST protocol of Amazon
// S3.
//
// Sizes and metadata are read with GET, since an answer to HEAD does not tell a missing object from
// a missing bucket.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/storage/objects/aws_region.h"
#include "broker/storage/objects/text.h"
#include "broker/storage/objects/web.h"
#include "broker/storage/objects/xml.h"

static const char *non_empty(const char *text) {
    return text && text[0] ? text : NULL;
}

static const char *environment(const struct object_store *store, const char *name) {
    return non_empty(rt_machine_environment(store->machine, name));
}

// REQUESTS

struct parameter {
    const char *name, *value;  // value NULL: the parameter is absent
};

// Parameters have to come in the order of their names, as the signature needs them.
static void url_set(struct web_try *try, const char *key, const struct parameter *parameters,
                    size_t count) {
    struct rt_buf url = {0};
    rt_buf_print(&url, "%s/", try->web->url);
    text_url_encode(&url, key, true);
    char mark = '?';
    for (size_t i = 0; i < count; i++) {
        if (!parameters[i].value) continue;
        rt_buf_print(&url, "%c%s=", mark, parameters[i].name);
        text_url_encode(&url, parameters[i].value, false);
        mark = '&';
    }
    try->fetch.url = rt_arena_text(&try->arena, rt_buf_bytes(&url));
    rt_buf_fini(&url);
}

static void read_request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    bool looks = request->verb == OBJECT_LOOK;
    url_set(try, request->key, NULL, 0);
    try->fetch.method = "GET";
    if (looks && try->step > 0) {  // an empty object has no range
        try->fetch.method = "HEAD";
        return;
    }
    uint64_t last = request->offset + (looks ? 1 : request->size) - 1;
    web_header_add(try, "Range",
                   rt_arena_print(&try->arena, "bytes=%llu-%llu",
                                  (unsigned long long)request->offset, (unsigned long long)last));
    try->fetch.memory = looks ? rt_arena_alloc(&try->arena, 1) : request->memory;
    try->fetch.memory_size = looks ? 1 : request->size;
}

static void finish_request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    struct rt_buf list = {0};
    rt_buf_print(&list, "<CompleteMultipartUpload>");
    for (unsigned i = 0; i < request->tag_count; i++) {
        rt_buf_print(&list, "<Part><PartNumber>%u</PartNumber><ETag>", i + 1);
        xml_escape(&list, request->tags[i]);
        rt_buf_print(&list, "</ETag></Part>");
    }
    rt_buf_print(&list, "</CompleteMultipartUpload>");
    try->fetch.body = rt_arena_copy(&try->arena, rt_buf_bytes(&list));
    rt_buf_fini(&list);
    url_set(try, request->key, &(struct parameter){"uploadId", request->upload}, 1);
    try->fetch.method = "POST";
    web_header_add(try, "Content-Type", "application/xml");
}

static void write_request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    bool starts = request->verb == OBJECT_UPLOAD_START;
    url_set(try, request->key, &(struct parameter){"uploads", ""}, starts ? 1 : 0);
    try->fetch.method = starts ? "POST" : "PUT";
    try->fetch.body = request->body;
    web_header_add(try, "Content-Type", "application/octet-stream");
    // Google expects its own header prefix in requests that lack an Amazon-style signature.
    web_metadata_headers_add(try, try->keys.key_id ? "x-amz-meta-" : "x-goog-meta-");
}

static void part_request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    const char *number = rt_arena_print(&try->arena, "%u", request->part);
    const struct parameter parameters[] = {{"partNumber", number}, {"uploadId", request->upload}};
    url_set(try, request->key, parameters, 2);
    try->fetch.method = "PUT";
    try->fetch.body = request->body;
    web_header_add(try, "Content-Type", "application/octet-stream");
}

// Writes a list request. Its continuation is a token for objects; for uploads it is a key, a line
// break and an upload id.
static void list_request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    const char *after = non_empty(request->after), *prefix = non_empty(request->key);
    if (request->verb == OBJECT_LIST) {
        const struct parameter parameters[] = {
            {"continuation-token", after}, {"list-type", "2"}, {"prefix", prefix}};
        url_set(try, "", parameters, 3);
    } else {
        const char *line = after ? strchr(after, '\n') : NULL;
        const char *key =
            line ? rt_arena_text(&try->arena, RT_BYTES(after, (size_t)(line - after))) : after;
        const struct parameter parameters[] = {
            {"key-marker", key},
            {"prefix", prefix},
            {"upload-id-marker", line ? non_empty(line + 1) : NULL},
            {"uploads", ""}};
        url_set(try, "", parameters, 4);
    }
    try->fetch.method = "GET";
}

static void request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    switch (request->verb) {
    case OBJECT_WRITE:
    case OBJECT_UPLOAD_START: write_request_build(try); break;
    case OBJECT_UPLOAD_PART: part_request_build(try); break;
    case OBJECT_UPLOAD_FINISH: finish_request_build(try); break;
    case OBJECT_READ:
    case OBJECT_LOOK: read_request_build(try); break;
    case OBJECT_LIST:
    case OBJECT_LIST_UPLOADS: list_request_build(try); break;
    case OBJECT_UPLOAD_CANCEL:
    case OBJECT_REMOVE:
        url_set(try, request->key, &(struct parameter){"uploadId", request->upload}, 1);
        try->fetch.method = "DELETE";
        break;
    }
}

static bool s3_request_build(struct web_try *try) {
    request_build(try);
    if (try->body_md5) web_header_add(try, "Content-MD5", try->body_md5);
    try->fetch.tls.authorities = environment(try->request->store, "AWS_CA_BUNDLE");
    const struct credential_keys *keys = &try->keys;
    if (!keys->key_id) {
        web_header_add(try, "Authorization", rt_arena_print(&try->arena, "Bearer %s", keys->token));
        return true;
    }
    if (keys->token) web_header_add(try, "x-amz-security-token", keys->token);
    const char *region = try->web->region ? try->web->region : "us-east-1";
    try->fetch.signature = (struct rt_fetch_signature){
        keys->key_id, keys->secret, rt_arena_text(&try->arena, rt_bytes_of(region)), "s3"};
    return true;
}

// ERRORS

static const struct web_error errors[] = {
    {"NoSuchKey", RT_ENOTFOUND, "there is no such object"},
    {"NoSuchUpload", RT_ENOTFOUND, "there is no such upload"},
    {"NoSuchBucket", RT_EINVAL, "there is no such bucket"},
    {"RequestTimeTooSkewed", RT_EACCESS,
     "the clock of this computer and that of the store differ by more than 15 minutes"},
    {"InvalidAccessKeyId", RT_EACCESS, "the store does not know the access key"},
    {"SignatureDoesNotMatch", RT_EACCESS, "the secret of the access key is wrong"},
    {"ExpiredToken", RT_EACCESS, "the credentials have expired"},
    {"TokenRefreshRequired", RT_EACCESS, "the credentials have expired"},
    {"InvalidToken", RT_EACCESS, "the store does not accept the token of the credentials"},
    {"BadDigest", RT_EIO, "the bytes were damaged on their way to the store"},
    {"XAmzContentSHA256Mismatch", RT_EIO, "the bytes were damaged on their way to the store"},
    {"IncompleteBody", RT_ERESET, "not all bytes have reached the store"},
    {"ConditionalRequestConflict", RT_EBUSY, NULL},
    {"KMS.ThrottlingException", RT_EBUSY, NULL},
    {"AccessDenied", RT_EACCESS, "the credentials do not permit it"},
    {"RequestTimeout", RT_ETIMEDOUT, NULL},
    {"OperationAborted", RT_EBUSY, NULL},
    {"SlowDown", RT_EBUSY, "the store asks to slow down"},
    {"InternalError", RT_EBUSY, NULL},
    {"QuotaExceeded", RT_ENOSPACE, "the quota of the store is used up"},
    {"XMinioStorageFull", RT_ENOSPACE, "the store is full"},
    {"InvalidObjectState", RT_EUNSUPPORTED, "the object is in an archive and must be restored"},
    {NULL, RT_OK, NULL}};

// Switches to the region that the store has named, if it is not the configured one.
static void region_learn(struct web_try *try, const char *region) {
    const struct web_store *web = try->web;
    if (!aws_region_is_valid(region)) return;
    const char *endpoint = aws_region_endpoint(&try->arena, web->endpoint, region);
    bool is_known = web->region && strcmp(web->region, region) == 0;
    // A store names its region in other errors, too; only a redirect asks for another host.
    if (is_known && (try->fetch.status == 400 || strcmp(endpoint, web->endpoint) == 0)) return;
    web_set_endpoint(try->request->store, endpoint, region);
}

static rt_err error_read(struct web_try *try, bool *again) {
    struct rt_bytes header = rt_fetch_field(&try->fetch, "x-amz-bucket-region");
    const char *region = rt_arena_text(&try->arena, header);
    struct xml_reader reader = xml_reader_over(web_document(&try->fetch), &try->arena);
    for (struct xml_leaf leaf; xml_next(&reader, &leaf);) {
        if (xml_is(leaf.name, "Code")) try->code = leaf.text;
        if (xml_is(leaf.name, "Message")) try->message = leaf.text;
        if (xml_is(leaf.name, "Region")) region = leaf.text;
    }
    int status = try->fetch.status;
    if (status / 100 == 3 || status == 400) {
        region_learn(try, region);
        *again = try->moves != try->web->moves;  // also if another request has learned it
    }
    return web_error_translate(try, errors);
}

// ANSWERS

static rt_err incomplete_error(struct web_try *try) {
    return rt_why_set(&try->request->why, RT_ERESET, "the answer is incomplete");
}

static rt_err start_reply_parse(struct web_try *try) {
    struct object_answer *answer = &try->request->answer;
    struct xml_reader reader = xml_reader_over(web_document(&try->fetch), &answer->arena);
    for (struct xml_leaf leaf; xml_next(&reader, &leaf);) {
        if (xml_is(leaf.name, "UploadId")) answer->upload = leaf.text;
    }
    return non_empty(answer->upload) && !reader.failed ? RT_OK : incomplete_error(try);
}

static rt_err part_reply_parse(struct web_try *try) {
    struct object_answer *answer = &try->request->answer;
    struct rt_bytes tag = rt_fetch_field(&try->fetch, "etag");
    answer->tag = rt_arena_text(&answer->arena, tag);
    return tag.size ? RT_OK : incomplete_error(try);
}

// Whether the response is an error. The store may begin a response before it knows the outcome, so
// status 200 can carry an error. An object's own bytes are never parsed as the document.
static bool is_error_response(struct web_try *try) {
    if (try->fetch.status / 100 != 2) return true;
    struct rt_arena arena = {0};
    bool has_error = xml_is(xml_reader_over(web_document(&try->fetch), &arena).root, "Error");
    rt_arena_fini(&arena);
    return has_error;
}

static rt_err finish_reply_parse(struct web_try *try) {
    struct xml_reader reader = xml_reader_over(web_document(&try->fetch), &try->arena);
    bool is_finished = xml_is(reader.root, "CompleteMultipartUploadResult");
    return is_finished && !reader.failed ? RT_OK : incomplete_error(try);
}

struct listing {
    struct object_answer *answer;
    unsigned group;  // of the current entry
    const char *next, *next_upload;
    bool is_cut, is_list;
};

// Whether objects of this storage class cannot be read at once: Amazon's classes, then Alibaba's.
// Amazon's GLACIER_IR and Google's ARCHIVE can be.
static bool is_archive(const char *name) {
    static const char *const classes[] = {"GLACIER", "DEEP_ARCHIVE", "Archive", "ColdArchive",
                                          "DeepColdArchive"};
    for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++) {
        if (strcmp(name, classes[i]) == 0) return true;
    }
    return false;
}

static void entry_read(struct listing *listing, const struct xml_leaf *leaf) {
    struct object_answer *answer = listing->answer;
    if (leaf->group != listing->group) {
        listing->group = leaf->group;
        web_entry_add(answer);
    }
    struct object_entry *entry = &answer->entries[answer->entry_count - 1];
    if (xml_is(leaf->name, "Key")) entry->key = leaf->text;
    if (xml_is(leaf->name, "Size")) entry->size = strtoull(leaf->text, NULL, 10);
    if (xml_is(leaf->name, "StorageClass")) entry->is_archived = is_archive(leaf->text);
    if (xml_is(leaf->name, "LastModified") || xml_is(leaf->name, "Initiated"))
        entry->modified_ms = text_parse_iso_time(leaf->text);
    if (xml_is(leaf->name, "UploadId")) answer->upload_ids[answer->entry_count - 1] = leaf->text;
}

static void leaf_read(struct listing *listing, const struct xml_leaf *leaf) {
    if (xml_is(leaf->parent, "Contents") || xml_is(leaf->parent, "Upload")) {
        entry_read(listing, leaf);
    } else if (xml_is(leaf->name, "IsTruncated")) {
        listing->is_cut = text_equal(leaf->text, "true");
        listing->is_list = true;
    } else if (xml_is(leaf->name, "NextContinuationToken") || xml_is(leaf->name, "NextKeyMarker")) {
        listing->next = leaf->text;
    } else if (xml_is(leaf->name, "NextUploadIdMarker")) {
        listing->next_upload = leaf->text;
    }
}

static rt_err list_reply_parse(struct web_try *try) {
    struct object_answer *answer = &try->request->answer;
    struct listing listing = {.answer = answer};
    struct xml_reader reader = xml_reader_over(web_document(&try->fetch), &answer->arena);
    for (struct xml_leaf leaf; xml_next(&reader, &leaf);) leaf_read(&listing, &leaf);
    if (listing.is_cut && !non_empty(listing.next)) return incomplete_error(try);
    if (listing.is_cut) {
        answer->next = try->request->verb == OBJECT_LIST
                           ? listing.next
                           : rt_arena_print(&answer->arena, "%s\n%s", listing.next,
                                            listing.next_upload ? listing.next_upload : "");
    }
    bool is_named_list = rt_bytes_starts_with(reader.root, RT_BYTES_LITERAL("List"));
    return web_page_check(try, &reader, listing.is_list || is_named_list);
}

static rt_err content_read(struct web_try *try) {
    web_metadata_read(try);
    return web_content_read(try);
}

static rt_err s3_reply_parse(struct web_try *try, bool *again) {
    const struct object_request *request = try->request;
    int status = try->fetch.status;
    bool reads = request->verb == OBJECT_READ || request->verb == OBJECT_LOOK;
    if (reads && status == 416) {  // nothing is behind the offset
        *again = request->verb == OBJECT_LOOK && try->step++ == 0;
        return RT_OK;
    }
    if (is_error_response(try)) return error_read(try, again);
    switch (request->verb) {
    case OBJECT_UPLOAD_START: return start_reply_parse(try);
    case OBJECT_UPLOAD_PART: return part_reply_parse(try);
    case OBJECT_UPLOAD_FINISH: return finish_reply_parse(try);
    case OBJECT_READ:
    case OBJECT_LOOK: return content_read(try);
    case OBJECT_LIST:
    case OBJECT_LIST_UPLOADS: return list_reply_parse(try);
    case OBJECT_WRITE:
    case OBJECT_UPLOAD_CANCEL:
    case OBJECT_REMOVE: return RT_OK;
    }
    return RT_OK;
}

static const struct web_dialect dialect = {s3_request_build, s3_reply_parse};

// DRIVERS

// Reads the same environment variable as Pulsar's brokers.
static bool is_bucket_in_host(const struct object_store *store,
                              const struct object_store_settings *settings) {
    const char *variable = environment(store, "jclouds.s3.virtual-host-buckets");
    return settings->bucket_in_host || (variable && text_equal(variable, "true"));
}

static rt_err aws_open(struct object_store *store, const struct object_store_settings *settings,
                       struct rt_why *why) {
    const char *region = non_empty(settings->region), *endpoint = non_empty(settings->endpoint);
    if (!region) region = environment(store, "AWS_REGION");
    if (!region) region = environment(store, "AWS_DEFAULT_REGION");
    if (!endpoint) endpoint = environment(store, "AWS_ENDPOINT_URL_S3");
    if (!endpoint) endpoint = environment(store, "AWS_ENDPOINT_URL");
    bool in_host = is_bucket_in_host(store, settings);
    char host[128];
    if (!endpoint) {
        if (!region) return rt_why_set(why, RT_EINVAL, "neither a region nor an endpoint is set");
        if (!aws_region_is_valid(region))
            return rt_why_set(why, RT_EINVAL, "'%s' is not the name of a region", region);
        snprintf(host, sizeof(host), "https://s3.%s.%s", region, aws_region_domain(region));
        endpoint = host;
        // A bucket name with dots stays out of the host name, since Amazon's certificates do not
        // cover it.
        in_host = settings->bucket && text_fits_host(settings->bucket, "");
    }
    const struct web_options options = {.dialect = &dialect,
                                        .endpoint = endpoint,
                                        .region = region,
                                        .bucket_in_host = in_host,
                                        .sources = credential_sources_aws};
    return web_open(store, settings, &options, why);
}

static rt_err compatible_open(struct object_store *store,
                              const struct object_store_settings *settings, struct rt_why *why) {
    if (!non_empty(settings->endpoint)) return rt_why_set(why, RT_EINVAL, "no endpoint is set");
    bool is_aliyun = store->driver == &object_driver_aliyun;  // which knows no bucket in the path
    const struct web_options options = {
        .dialect = &dialect,
        .endpoint = settings->endpoint,
        .region = non_empty(settings->region),
        .bucket_in_host = is_bucket_in_host(store, settings) || is_aliyun,
        .sources = is_aliyun ? credential_sources_aliyun : credential_sources_s3};
    return web_open(store, settings, &options, why);
}

// Google's store speaks the protocol of Amazon's, with keys of its own (HMAC) or with tokens.
static rt_err google_open(struct object_store *store, const struct object_store_settings *settings,
                          struct rt_why *why) {
    const char *endpoint = non_empty(settings->endpoint);
    const struct web_options options = {.dialect = &dialect,
                                        .endpoint =
                                            endpoint ? endpoint : "https://storage.googleapis.com",
                                        .region = "auto",
                                        .sources = credential_sources_google};
    return web_open(store, settings, &options, why);
}

const struct object_driver object_driver_aws = {"aws-s3", aws_open, web_close, web_send,
                                                web_cancel};
const struct object_driver object_driver_s3 = {"S3", compatible_open, web_close, web_send,
                                               web_cancel};
const struct object_driver object_driver_google = {"google-cloud-storage", google_open, web_close,
                                                   web_send, web_cancel};
const struct object_driver object_driver_aliyun = {"aliyun-oss", compatible_open, web_close,
                                                   web_send, web_cancel};
