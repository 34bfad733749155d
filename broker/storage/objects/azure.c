// The driver "azureblob": block blobs of Azure's Blob service, with the shared key of an account.
//
// Azure has no request that starts an upload. The parts are blocks, and committing the list of
// their ids makes the blob. Azure drops uncommitted blocks after a week.
#include <stdlib.h>
#include <string.h>

#include "broker/storage/objects/text.h"
#include "broker/storage/objects/web.h"
#include "broker/storage/objects/xml.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/base64.h"

#define VERSION "2021-08-06"  // of the protocol

enum { UPLOAD_ID_BYTES = 8, PARAMETERS_MAX = 6 };

// SIGNATURES: a digest of the method, some headers, and the decoded parameters in order.

struct parameter {
    const char *name, *value;  // value NULL: the parameter is absent
};

static int header_compare(const void *a, const void *b) {
    const char *left = *(const char *const *)a, *right = *(const char *const *)b;
    size_t left_size = strcspn(left, ":"), right_size = strcspn(right, ":");
    int order = memcmp(left, right, left_size < right_size ? left_size : right_size);
    return order ? order : (int)left_size - (int)right_size;
}

static void headers_sign(struct web_try *try, struct rt_buf *text) {
    const char *sorted[WEB_HEADERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < try->fetch.header_count; i++) {
        if (text_starts_with(try->headers[i], "x-ms-")) sorted[count++] = try->headers[i];
    }
    qsort(sorted, count, sizeof(sorted[0]), header_compare);
    for (size_t i = 0; i < count; i++) {
        const char *colon = strchr(sorted[i], ':');
        rt_buf_print(text, "%.*s:%s\n", (int)(colon - sorted[i]), sorted[i], colon + 2);
    }
}

static void request_sign(struct web_try *try, const struct parameter *parameters,
                         const char *digest_text) {
    const struct rt_fetch *fetch = &try->fetch;
    const struct credential_keys *keys = &try->keys;
    struct rt_buf text = {0}, key = {0};
    const char *path = strchr(strstr(fetch->url, "://") + 3, '/');
    rt_buf_print(&text, "%s\n\n\n", fetch->method);
    if (fetch->body.size > 0) rt_buf_print(&text, "%zu", fetch->body.size);
    // The fields: digest, content type, date, four conditions, and range. The only condition used
    // is If-None-Match, when an upload is canceled.
    bool is_new = try->request->verb == OBJECT_UPLOAD_CANCEL && try->step == 0;
    rt_buf_print(&text, "\n%s\n%s\n\n\n\n%s\n\n\n", digest_text ? digest_text : "",
                 fetch->method[0] == 'P' ? "application/octet-stream" : "", is_new ? "*" : "");
    headers_sign(try, &text);
    rt_buf_print(&text, "/%s%.*s", keys->key_id, (int)strcspn(path, "?"), path);
    for (size_t i = 0; i < PARAMETERS_MAX && parameters[i].name; i++) {
        if (parameters[i].value)
            rt_buf_print(&text, "\n%s:%s", parameters[i].name, parameters[i].value);
    }
    uint8_t digest[RT_SHA256_SIZE];
    RT_IGNORE(rt_base64_decode(rt_bytes_of(keys->secret), &key));  // then the store refuses it
    rt_hmac_sha256_of(rt_buf_bytes(&key), rt_buf_bytes(&text), digest);
    rt_buf_clear(&text);
    rt_base64_encode(RT_BYTES(digest, sizeof(digest)), false, &text);
    web_header_add(try, "Authorization",
                   rt_arena_print(&try->arena, "SharedKey %s:%.*s", keys->key_id, (int)text.size,
                                  (const char *)text.data));
    rt_buf_fini(&text);
    rt_buf_fini(&key);
}

// REQUESTS

// Sets the rest of a request and signs it. Parameters are in the order of their names.
static void request_set(struct web_try *try, const char *method, const char *key,
                        const struct parameter parameters[PARAMETERS_MAX]) {
    struct rt_buf url = {0}, date = {0};
    rt_buf_print(&url, "%s%s", try->web->url, key[0] ? "/" : "");
    text_url_encode(&url, key, true);
    char mark = '?';
    for (size_t i = 0; i < PARAMETERS_MAX && parameters[i].name; i++) {
        if (!parameters[i].value) continue;
        rt_buf_print(&url, "%c%s=", mark, parameters[i].name);
        text_url_encode(&url, parameters[i].value, false);
        mark = '&';
    }
    try->fetch.method = method;
    try->fetch.url = rt_arena_text(&try->arena, rt_buf_bytes(&url));
    text_print_http_time(&date, rt_machine_wall_ns(try->request->store->machine) / RT_NS_PER_MS);
    if (method[0] == 'P') web_header_add(try, "Content-Type", "application/octet-stream");
    web_header_add(try, "x-ms-date", rt_arena_text(&try->arena, rt_buf_bytes(&date)));
    web_header_add(try, "x-ms-version", VERSION);
    const char *digest = try->body_md5;
    if (!digest && try->fetch.body.size > 0) digest = web_md5(&try->arena, try->fetch.body);
    if (digest) web_header_add(try, "Content-MD5", digest);
    request_sign(try, parameters, digest);
    rt_buf_fini(&url);
    rt_buf_fini(&date);
}

// All ids of a blob's blocks have the same length.
static const char *block_id(struct web_try *try, unsigned part) {
    const char *text = rt_arena_print(&try->arena, "%s-%05u", try->request->upload, part);
    struct rt_buf id = {0};
    rt_base64_encode(rt_bytes_of(text), false, &id);
    text = rt_arena_text(&try->arena, rt_buf_bytes(&id));
    rt_buf_fini(&id);
    return text;
}

static void list_of_blocks_set(struct web_try *try, unsigned count) {
    struct rt_buf list = {0};
    rt_buf_print(&list, "<?xml version=\"1.0\" encoding=\"utf-8\"?><BlockList>");
    for (unsigned i = 1; i <= count; i++)
        rt_buf_print(&list, "<Latest>%s</Latest>", block_id(try, i));
    rt_buf_print(&list, "</BlockList>");
    try->fetch.body = rt_arena_copy(&try->arena, rt_buf_bytes(&list));
    rt_buf_fini(&list);
}

static void upload_id_generate(struct object_request *request) {
    uint8_t bytes[UPLOAD_ID_BYTES];
    struct rt_buf id = {0};
    rt_machine_entropy(request->store->machine, bytes, sizeof(bytes));
    text_print_hex(&id, RT_BYTES(bytes, sizeof(bytes)));
    request->answer.upload = rt_arena_text(&request->answer.arena, rt_buf_bytes(&id));
    rt_buf_fini(&id);
}

// Cancels an upload. Blocks cannot be deleted, so an empty blob replaces them, unless the blob
// exists, and that empty blob is then deleted.
static void cancel_request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    if (try->step == 0) {
        list_of_blocks_set(try, 0);
        web_header_add(try, "x-ms-blob-content-type", "application/octet-stream");
        web_header_add(try, "If-None-Match", "*");
        request_set(try, "PUT", request->key,
                    (struct parameter[PARAMETERS_MAX]){{"comp", "blocklist"}});
    } else {
        request_set(try, "DELETE", request->key, (struct parameter[PARAMETERS_MAX]){{0}});
    }
}

static void read_request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    if (request->verb == OBJECT_READ) {
        uint64_t last = request->offset + request->size - 1;
        web_header_add(try, "x-ms-range",
                       rt_arena_print(&try->arena, "bytes=%llu-%llu",
                                      (unsigned long long)request->offset,
                                      (unsigned long long)last));
        try->fetch.memory = request->memory;
        try->fetch.memory_size = request->size;
    }
    request_set(try, request->verb == OBJECT_READ ? "GET" : "HEAD", request->key,
                (struct parameter[PARAMETERS_MAX]){{0}});
}

static void list_request_build(struct web_try *try) {
    const struct object_request *request = try->request;
    const char *include = request->verb == OBJECT_LIST ? NULL : "uncommittedblobs";
    const char *after = request->after && request->after[0] ? request->after : NULL;
    const char *page = rt_arena_print(&try->arena, "%d", (int)OBJECT_LIST_PAGE);
    request_set(
        try, "GET", "",
        (struct parameter[PARAMETERS_MAX]){{"comp", "list"},
                                           {"include", include},
                                           {"marker", after},
                                           {"maxresults", page},
                                           {"prefix", request->key[0] ? request->key : NULL},
                                           {"restype", "container"}});
}

static bool azure_request_build(struct web_try *try) {
    struct object_request *request = try->request;
    const struct parameter none[PARAMETERS_MAX] = {{0}};
    const struct parameter list[PARAMETERS_MAX] = {{"comp", "blocklist"}};
    switch (request->verb) {
    case OBJECT_UPLOAD_START: upload_id_generate(request); return false;
    case OBJECT_WRITE:
        try->fetch.body = request->body;
        web_header_add(try, "x-ms-blob-type", "BlockBlob");
        web_metadata_headers_add(try, "x-ms-meta-");
        request_set(try, "PUT", request->key, none);
        return true;
    case OBJECT_UPLOAD_PART:
        try->fetch.body = request->body;
        request_set(try, "PUT", request->key,
                    (struct parameter[PARAMETERS_MAX]){{"blockid", block_id(try, request->part)},
                                                       {"comp", "block"}});
        return true;
    case OBJECT_UPLOAD_FINISH:
        list_of_blocks_set(try, request->tag_count);
        web_header_add(try, "x-ms-blob-content-type", "application/octet-stream");
        web_metadata_headers_add(try, "x-ms-meta-");
        request_set(try, "PUT", request->key, list);
        return true;
    case OBJECT_UPLOAD_CANCEL: cancel_request_build(try); return true;
    case OBJECT_READ:
    case OBJECT_LOOK: read_request_build(try); return true;
    case OBJECT_REMOVE: request_set(try, "DELETE", request->key, none); return true;
    case OBJECT_LIST:
    case OBJECT_LIST_UPLOADS: list_request_build(try); return true;
    }
    return false;
}

// ANSWERS

static const struct web_error errors[] = {
    {"BlobNotFound", RT_ENOTFOUND, "there is no such object"},
    {"InvalidBlockList", RT_ENOTFOUND, "there is no such upload"},
    {"ContainerNotFound", RT_EINVAL, "there is no such container"},
    {"AuthenticationFailed", RT_EACCESS,
     "the key of the account is wrong, or the clock of this computer"},
    {"BlobImmutableDueToPolicy", RT_EACCESS, "a retention policy protects the object"},
    {"BlobImmutableDueToLegalHold", RT_EACCESS, "a legal hold protects the object"},
    {"Md5Mismatch", RT_EIO, "the bytes were damaged on their way to the store"},
    {"BlobBeingRehydrated", RT_EUNSUPPORTED, "the object is being restored from an archive"},
    {"ServerBusy", RT_EBUSY, "the store asks to slow down"},
    {"BlobArchived", RT_EUNSUPPORTED, "the object is in an archive and must be restored"},
    {NULL, RT_OK, NULL}};

static rt_err error_read(struct web_try *try) {
    struct rt_bytes code = rt_fetch_field(&try->fetch, "x-ms-error-code");
    try->code = rt_arena_text(&try->arena, code);
    struct xml_reader reader = xml_reader_over(web_document(&try->fetch), &try->arena);
    for (struct xml_leaf leaf; xml_next(&reader, &leaf);) {
        if (xml_is(leaf.name, "Code") && code.size == 0) try->code = leaf.text;
    }
    return web_error_translate(try, errors);
}

// The properties of a blob are in an element inside that of the blob.
static void listing_xml_leaf_read(struct object_answer *answer, const struct xml_leaf *leaf) {
    if (xml_is(leaf->name, "Name") && xml_is(leaf->parent, "Blob"))
        web_entry_add(answer)->key = leaf->text;
    if (xml_is(leaf->name, "NextMarker") && leaf->text[0]) answer->next = leaf->text;
    if (answer->entry_count == 0) return;
    struct object_entry *entry = &answer->entries[answer->entry_count - 1];
    if (xml_is(leaf->name, "Content-Length")) entry->size = strtoull(leaf->text, NULL, 10);
    if (xml_is(leaf->name, "Last-Modified")) entry->modified_ms = text_parse_http_time(leaf->text);
    if (xml_is(leaf->name, "AccessTier")) entry->is_archived = text_equal(leaf->text, "Archive");
}

// Finds unfinished uploads by their size of 0: a blob without a committed block list has no size.
// Empty blobs match too, which is harmless: canceling their upload changes nothing.
static void uploads_filter(struct object_answer *answer) {
    size_t count = 0;
    for (size_t i = 0; i < answer->entry_count; i++) {
        if (answer->entries[i].size == 0) answer->entries[count++] = answer->entries[i];
    }
    answer->entry_count = count;
}

static rt_err list_reply_parse(struct web_try *try) {
    struct object_answer *answer = &try->request->answer;
    struct xml_reader reader = xml_reader_over(web_document(&try->fetch), &answer->arena);
    for (struct xml_leaf leaf; xml_next(&reader, &leaf);) listing_xml_leaf_read(answer, &leaf);
    if (try->request->verb == OBJECT_LIST_UPLOADS) uploads_filter(answer);
    return web_page_check(try, &reader, xml_is(reader.root, "EnumerationResults"));
}

static rt_err azure_reply_parse(struct web_try *try, bool *again) {
    const struct object_request *request = try->request;
    int status = try->fetch.status;
    if (request->verb == OBJECT_READ && status == 416)
        return RT_OK;  // nothing is behind the offset
    if (request->verb == OBJECT_UPLOAD_CANCEL) {
        if (try->step == 0 && (status == 409 || status == 412)) return RT_OK;  // the blob exists
        *again = status / 100 == 2 && try->step++ == 0;
    }
    if (status / 100 != 2) return error_read(try);
    if (request->verb == OBJECT_UPLOAD_PART) try->request->answer.tag = "";
    if (request->verb == OBJECT_LIST || request->verb == OBJECT_LIST_UPLOADS)
        return list_reply_parse(try);
    if (request->verb != OBJECT_READ && request->verb != OBJECT_LOOK) return RT_OK;
    web_metadata_read(try);
    return web_content_read(try);
}

static const struct web_dialect dialect = {azure_request_build, azure_reply_parse};

// THE DRIVER

static rt_err azure_open(struct object_store *store, const struct object_store_settings *settings,
                         struct rt_why *why) {
    const char *account = settings->key_id, *endpoint = settings->endpoint;
    if (!account || !account[0])
        account = rt_machine_environment(store->machine, "AZURE_STORAGE_ACCOUNT");
    struct rt_buf url = {0};
    if (endpoint && endpoint[0]) {
        rt_buf_print(&url, "%s", endpoint);
    } else if (account && account[0]) {
        if (!text_fits_host(account, ""))
            return rt_why_set(why, RT_EINVAL, "the name of the storage account is not valid");
        rt_buf_print(&url, "https://%s.blob.core.windows.net", account);
    } else {
        return rt_why_set(why, RT_EINVAL, "neither AZURE_STORAGE_ACCOUNT nor an endpoint is set");
    }
    rt_buf_append(&url, RT_BYTES("", 1));
    const struct web_options options = {.dialect = &dialect,
                                        .endpoint = (const char *)url.data,
                                        .sources = credential_sources_azure};
    rt_err err = web_open(store, settings, &options, why);
    rt_buf_fini(&url);
    return err;
}

const struct object_driver object_driver_azure = {"azureblob", azure_open, web_close, web_send,
                                                  web_cancel};
