// The drivers against what the documents of the clouds describe, in the simulator, which contacts
// no address. Each test has a function that answers some requests; the S3 server gets the rest.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/storage/objects/aws_region.h"
#include "runtime/digest/md5.h"
#include "runtime/text/base64.h"
#include "tests/unit/broker_objects/claims.h"

enum { MIB = 1 << 20, PART = CLAIM_PART };

typedef bool answer_fn(const struct rt_fetch *fetch, struct rt_sim_reply *reply);

static struct user user;
static struct s3_server *server;
static struct object_store_settings settings;
static answer_fn *answer;
static unsigned count;  // of whatever `answer` counts

static void web_answer(struct rt_sim_web *web, const struct rt_fetch *fetch,
                       struct rt_sim_reply *reply) {
    (void)web;
    if (!answer(fetch, reply)) server->web.answer(&server->web, fetch, reply);
}

static void begin(void) {
    static struct rt_sim_web web = {web_answer};
    user_start_sim(&user, 1);
    server = user_serve_s3(&user);
    rt_sim_web_set(user.sim, &web);
    settings = (struct object_store_settings){.bucket = "bucket",
                                              .endpoint = "http://store",
                                              .key_id = "key",
                                              .key_secret = "a2V5",
                                              .part_bytes = PART};
}

static void end(void) {
    user_stop(&user);
}

TestSuite(clouds, .init = begin, .fini = end);

static void open_with(const char *driver, answer_fn *function) {
    if (user.store) user_close(&user);
    settings.driver = driver;
    answer = function;
    count = 0;
    cr_assert_eq(user_open(&user, &settings), RT_OK, "%s", user.why.text);
}

static bool reply_with(struct rt_sim_reply *reply, int status, const char *body) {
    reply->status = status;
    rt_buf_append(&reply->body, rt_bytes_of(body));
    return true;
}

static const char *header_of(const struct rt_fetch *fetch, const char *name) {
    for (size_t i = 0; i < fetch->header_count; i++) {
        if (strncmp(fetch->headers[i], name, strlen(name)) == 0)
            return fetch->headers[i] + strlen(name) + 2;
    }
    return "";
}

static bool is_finish(const struct rt_fetch *fetch) {
    return strcmp(fetch->method, "POST") == 0 && strstr(fetch->url, "uploadId=");
}

// CHECKSUMS

static void expect_checksum(const struct rt_fetch *fetch) {
    uint8_t digest[RT_MD5_SIZE];
    struct rt_buf given = {0};
    rt_md5_of(fetch->body, digest);
    cr_expect_eq(rt_base64_decode(rt_bytes_of(header_of(fetch, "Content-MD5")), &given), RT_OK);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&given), RT_BYTES(digest, sizeof(digest))), "%s",
              fetch->url);
    rt_buf_fini(&given);
}

// Google's metadata service gives a token. The first body and the third arrive damaged.
static bool damage_bodies(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    if (strstr(fetch->url, "/token"))
        return reply_with(reply, 200, "{\"access_token\":\"t\",\"expires_in\":3599}");
    if (strcmp(fetch->method, "PUT") != 0) return false;
    expect_checksum(fetch);
    count++;
    if (count != 1 && count != 3) return false;
    return reply_with(reply, 400, "<Error><Code>BadDigest</Code></Error>");
}

static void expect_objects_whole(void) {
    cr_expect_eq(user_put(&user, "small", 10, 10, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect_eq(user_put(&user, "large", PART + 1, MIB, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect(user_has(&user, "small", 10) && user_has(&user, "large", PART + 1));
    cr_expect_eq(count, 5);
}

Test(clouds, s3_gets_a_checksum_with_each_body_and_a_damaged_one_again) {
    open_with("S3", damage_bodies);
    expect_objects_whole();
}

Test(clouds, google_gets_a_checksum_with_each_body_and_a_damaged_one_again) {
    settings.key_id = settings.key_secret = NULL;
    server->key_id = "";  // the simulated server sees no key in a request with a token
    server->region = "";
    open_with("google-cloud-storage", damage_bodies);
    expect_objects_whole();
}

static bool damage_blocks(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    expect_checksum(fetch);
    count++;
    if (count != 1 && count != 3) return reply_with(reply, 201, "");
    rt_buf_print(&reply->fields, "x-ms-error-code: Md5Mismatch\n");
    return reply_with(reply, 400, "");
}

Test(clouds, azure_gets_a_checksum_with_each_body_and_a_damaged_one_again) {
    open_with("azureblob", damage_blocks);
    cr_expect_eq(user_put(&user, "small", 10, 10, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect_eq(user_put(&user, "large", PART + 1, MIB, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect_eq(count, 6);  // with the list of blocks
}

// THE END OF AN UPLOAD, and errors behind status 200

static bool finish_slowly(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    if (!is_finish(fetch)) return false;
    reply->delay_ns = 240 * RT_NS_PER_S;
    cr_expect_gt(fetch->stall_ms * RT_NS_PER_MS, reply->delay_ns);
    cr_expect_gt(fetch->timeout_ms * RT_NS_PER_MS, reply->delay_ns);
    return count++ == 0 && reply_with(reply, 200, "   <Error><Code>Unheard</Code></Error>");
}

Test(clouds, the_end_of_an_upload_may_take_minutes_and_fail_once) {
    open_with("S3", finish_slowly);
    cr_expect_eq(user_put(&user, "k", PART + 1, MIB, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect(user_has(&user, "k", PART + 1));
    cr_expect_eq(count, 2);
}

static bool fail_behind_200(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    (void)fetch;
    return reply_with(reply, 200, "<Error><Code>InternalError</Code></Error>");
}

Test(clouds, an_error_behind_status_200_is_no_success) {
    open_with("S3", fail_behind_200);
    cr_expect_eq(user_put(&user, "k", 10, 10, USER_ENDS), RT_EUNREACHABLE);
    cr_expect_eq(user_delete(&user, "k", false), RT_EUNREACHABLE);
    cr_expect_eq(user_list(&user, NULL, false), RT_EUNREACHABLE);
}

static bool fail_in_invalid_xml(const struct rt_fetch *, struct rt_sim_reply *reply) {
    return reply_with(reply, 200, "<Error><Message>gr\xfcn</Message></Error>");
}

Test(clouds, an_error_that_does_not_parse_is_no_success) {
    open_with("S3", fail_in_invalid_xml);
    cr_expect_eq(user_put(&user, "k", 10, 10, USER_ENDS), RT_EUNREACHABLE);
    cr_expect_eq(user_delete(&user, "k", false), RT_EUNREACHABLE);
}

static bool send_other_range(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    (void)fetch;
    rt_buf_print(&reply->fields, "Content-Range: bytes 0-3/100\n");
    return reply_with(reply, 206, "abcd");
}

Test(clouds, bytes_of_another_range_are_refused) {
    open_with("S3", send_other_range);
    cr_expect_eq(user_get(&user, "k", 0, 4), RT_OK);
    cr_expect_eq(user_get(&user, "k", 8, 4), RT_ECORRUPT);
}

// LISTS

static bool send_web_page(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    (void)fetch;
    return reply_with(reply, 200, "<html><p>Welcome</p></html>");
}

static bool repeat_page(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    return reply_with(reply, 200,
                      strstr(fetch->url, "comp=list")
                          ? "<EnumerationResults><NextMarker>m</NextMarker></EnumerationResults>"
                          : "<ListBucketResult><IsTruncated>true</IsTruncated>"
                            "<NextContinuationToken>m</NextContinuationToken></ListBucketResult>");
}

Test(clouds, neither_a_web_page_nor_a_page_without_end_is_a_list) {
    static const char *const drivers[] = {"S3", "azureblob"};
    for (size_t i = 0; i < 2; i++) {
        open_with(drivers[i], send_web_page);
        cr_expect_eq(user_list(&user, NULL, false), RT_ECORRUPT, "%s", drivers[i]);
        open_with(drivers[i], repeat_page);
        cr_expect_eq(user_list(&user, NULL, false), RT_ECORRUPT, "%s", drivers[i]);
    }
}

enum { LONG_PAGE = 2500 };

// A page with more entries than were asked for. Entry i has i bytes.
static bool send_long_page(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    bool is_azure = strstr(fetch->url, "comp=list") != NULL;
    const char *root = is_azure ? "EnumerationResults" : "ListBucketResult";
    cr_expect(!is_azure || strstr(fetch->url, "&maxresults=1000&"), "%s", fetch->url);
    cr_expect(!strstr(fetch->url, "continuation-token") && !strstr(fetch->url, "marker"), "%s",
              fetch->url);
    rt_buf_print(&reply->body, "<%s>", root);
    for (unsigned i = 0; i < LONG_PAGE; i++) {
        rt_buf_print(&reply->body,
                     is_azure
                         ? "<Blob><Name>k</Name><P><Content-Length>%u</Content-Length></P></Blob>"
                         : "<Contents><Key>k</Key><Size>%u</Size></Contents>",
                     i);
    }
    rt_buf_print(&reply->body, "</%s>", root);
    return reply_with(reply, 200, "");
}

static void on_long_page(struct object_list *list, rt_err err) {
    cr_expect_eq(err, RT_OK, "%s", list->why.text);
    cr_expect_eq(list->entry_count, LONG_PAGE);
    for (size_t i = 0; i < list->entry_count; i++) cr_assert_eq(list->entries[i].size, i);
    count++;
}

static void list_from_empty_place(struct rt_task *task) {
    static struct object_list list;
    (void)task;
    list = (struct object_list){.after = "", .done = on_long_page};
    object_list(user.store, &list);
}

Test(clouds, the_first_page_has_no_token_and_may_be_long) {
    static const char *const drivers[] = {"S3", "azureblob"};
    struct rt_task task;
    for (size_t i = 0; i < 2; i++) {
        open_with(drivers[i], send_long_page);
        rt_task_init(&task, list_from_empty_place, "test.list");
        rt_post(rt_machine_loop(user.machine, 0), &task);
        while (count == 0) cr_assert(rt_sim_step(user.sim));
    }
}

// The size of each entry says whether it is archived.
static bool send_classes(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    static const char *const classes[] = {"STANDARD",     "GLACIER", "GLACIER_IR",
                                          "DEEP_ARCHIVE", "ARCHIVE", "ColdArchive"};
    static const char *const tiers[] = {"Hot", "Archive", "Cold"};
    bool is_azure = strstr(fetch->url, "comp=list") != NULL;
    const char *root = is_azure ? "EnumerationResults" : "ListBucketResult";
    rt_buf_print(&reply->body, "<%s>", root);
    for (unsigned i = 0; i < (is_azure ? 3 : 6); i++) {
        rt_buf_print(&reply->body,
                     is_azure ? "<Blob><Name>k</Name><P><Content-Length>%u</Content-Length>"
                                "<AccessTier>%s</AccessTier></P></Blob>"
                              : "<Contents><Key>k</Key><Size>%u</Size>"
                                "<StorageClass>%s</StorageClass></Contents>",
                     i % 2, is_azure ? tiers[i] : classes[i]);
    }
    rt_buf_print(&reply->body, "</%s>", root);
    return reply_with(reply, 200, "");
}

static void on_classes(struct object_list *list, rt_err err) {
    cr_assert(!err && list->entry_count > 0, "%s", list->why.text);
    for (size_t i = 0; i < list->entry_count; i++)
        cr_expect_eq(list->entries[i].is_archived, list->entries[i].size == 1, "entry %zu", i);
    count++;
}

static void list_classes(struct rt_task *task) {
    static struct object_list list;
    (void)task;
    list = (struct object_list){.done = on_classes};
    object_list(user.store, &list);
}

Test(clouds, a_listing_tells_which_objects_are_archived) {
    static const char *const drivers[] = {"S3", "azureblob"};
    struct rt_task task;
    for (size_t i = 0; i < 2; i++) {
        open_with(drivers[i], send_classes);
        rt_task_init(&task, list_classes, "test.list");
        rt_post(rt_machine_loop(user.machine, 0), &task);
        while (count == 0) cr_assert(rt_sim_step(user.sim));
    }
}

// REGIONS

static bool move_during_parts(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    if (!strstr(fetch->url, "partNumber=")) return false;
    server->region = "eu-north-1";
    count += strcmp(fetch->signature.region, server->region) != 0;
    reply->delay_ns = RT_NS_PER_S;
    return false;
}

Test(clouds, all_requests_that_were_sent_to_the_wrong_region_are_repeated) {
    open_with("S3", move_during_parts);
    cr_expect_eq(user_put(&user, "k", PART + 1, MIB, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect_eq(count, 2);
}

// Only the host of the bucket's region serves it.
static bool redirect_to_region(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    if (strstr(fetch->url, "s3.eu-north-1.amazonaws.com/")) return false;
    rt_buf_print(&reply->fields, "x-amz-bucket-region: %s\n", server->region);
    return reply_with(reply, 301, "<Error><Code>PermanentRedirect</Code></Error>");
}

Test(clouds, the_global_endpoint_leads_to_that_of_the_region) {
    static const char *const regions[] = {NULL, "us-east-1", "eu-north-1"};
    server->region = "eu-north-1";
    settings.endpoint = "https://s3.amazonaws.com";
    for (size_t i = 0; i < 3; i++) {
        settings.region = regions[i];
        open_with("aws-s3", redirect_to_region);
        cr_expect_eq(user_get(&user, "k", 0, 0), RT_ENOTFOUND, "%s", user.why.text);
    }
}

Test(clouds, a_region_in_the_name_of_the_bucket_stays) {
    server->region = "eu-north-1";
    server->bucket = settings.bucket = "logs-us-east-1";
    settings.region = "us-east-1";
    settings.endpoint = NULL;
    open_with("aws-s3", redirect_to_region);
    cr_expect_eq(user_put(&user, "k", 10, 10, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect_str_eq(server->host, "logs-us-east-1.s3.eu-north-1.amazonaws.com");
}

Test(clouds, only_the_hosts_of_amazon_move_to_another_region) {
    static const char *const cases[][3] = {
        {"https://s3-us-west-2.amazonaws.com", "x-1", "https://s3.x-1.amazonaws.com"},
        {"https://s3.dualstack.y-2.amazonaws.com:443", "x-1",
         "https://s3.dualstack.x-1.amazonaws.com:443"},
        {"https://s3.cn-y-2.amazonaws.com.cn", "cn-x-1", "https://s3.cn-x-1.amazonaws.com.cn"},
        {"https://s3-accelerate.amazonaws.com", "x-1", NULL},
        {"https://bucket.vpce-1.s3.y-2.vpce.amazonaws.com", "x-1", NULL},
        {"https://s3.y-2.amazonaws.com.example", "x-1", NULL},
        {"http://minio/s3.y-2.amazonaws.com", "x-1", NULL}};
    struct rt_arena arena = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_str_eq(aws_region_endpoint(&arena, cases[i][0], cases[i][1]),
                         cases[i][2] ? cases[i][2] : cases[i][0]);
    }
    rt_arena_fini(&arena);
}

static bool redirect_elsewhere(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    cr_expect_str_eq(fetch->url, "https://bucket.s3.us-east-1.amazonaws.com/k");
    rt_buf_print(&reply->fields, "Location: http://other.example/\n");
    return reply_with(reply, 307, "<Error><Region>other.example/</Region></Error>");
}

Test(clouds, no_redirect_region_or_bucket_leads_credentials_to_another_host) {
    settings.region = "us-east-1";
    settings.endpoint = NULL;
    open_with("aws-s3", redirect_elsewhere);
    cr_expect_eq(user_get(&user, "k", 0, 1), RT_EINVAL);
    cr_expect_not_null(strstr(user.why.text, "redirects"), "%s", user.why.text);
    user_close(&user);
    settings.region = "other.example/";
    cr_expect_eq(user_open(&user, &settings), RT_EINVAL);
    settings.region = NULL;
    settings.driver = "aliyun-oss";
    settings.endpoint = "https://oss.example";
    settings.bucket = "other.example?";
    cr_expect_eq(user_open(&user, &settings), RT_EINVAL);
}

// CREDENTIALS. The simulator has no environment, so the search ends at the metadata service.

static int token_status = 200;  // 0: no answer
static bool is_service_down;
static const char *refused_token = "none";

// Counts the credentials that it gives; each has its number as its token.
static bool serve_instance(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    if (!fetch->is_local) {
        return strcmp(header_of(fetch, "x-amz-security-token"), refused_token) == 0 &&
               reply_with(reply, 400, "<Error><Code>ExpiredToken</Code></Error>");
    }
    bool asks_token = strcmp(fetch->method, "PUT") == 0;
    if (is_service_down || (asks_token && token_status == 0)) reply->err = RT_ETIMEDOUT;
    if (reply->err || asks_token) return reply_with(reply, token_status, "session");
    cr_expect_str_eq(header_of(fetch, "X-aws-ec2-metadata-token"),
                     token_status == 200 ? "session" : "");
    if (!strstr(fetch->url, "/my-role")) return reply_with(reply, 200, "my-role");
    rt_buf_print(&reply->body,
                 "{\"AccessKeyId\":\"key\",\"SecretAccessKey\":\"s\",\"Token\":\"%u\","
                 "\"Expiration\":\"2999-01-01T00:00:00Z\"}",
                 ++count);
    return reply_with(reply, 200, "");
}

static rt_err put_with_instance(void) {
    settings.key_id = settings.key_secret = NULL;
    open_with("aws-s3", serve_instance);
    return user_put(&user, "k", 10, 10, USER_ENDS);
}

Test(clouds, a_metadata_service_without_tokens_is_asked_without_one) {
    static const int statuses[] = {403, 404, 405, 0};
    for (size_t i = 0; i < 4; i++) {
        token_status = statuses[i];
        cr_expect_eq(put_with_instance(), RT_OK, "%d: %s", token_status, user.why.text);
    }
    token_status = 400;
    cr_expect_eq(put_with_instance(), RT_EACCESS);
}

Test(clouds, a_busy_metadata_service_is_no_lack_of_credentials) {
    token_status = 503;
    cr_expect_eq(put_with_instance(), RT_EUNREACHABLE, "%s", user.why.text);
}

Test(clouds, a_request_with_an_expired_token_is_repeated_with_a_new_one) {
    refused_token = "1";
    cr_expect_eq(put_with_instance(), RT_OK, "%s", user.why.text);
    cr_expect_eq(count, 2);
}

Test(clouds, valid_credentials_outlast_a_refusal_and_their_service) {
    cr_assert_eq(put_with_instance(), RT_OK, "%s", user.why.text);
    is_service_down = true;
    server->fail_next = 1;
    server->fail_status = 403;
    server->fail_code = "AccessDenied";
    cr_expect_eq(user_get(&user, "k", 0, 1), RT_EACCESS);
    cr_expect_eq(user_get(&user, "k", 0, 1), RT_OK, "%s", user.why.text);
}

// The security token service is busy at first.
static bool serve_role_in_china(const struct rt_fetch *fetch, struct rt_sim_reply *reply) {
    if (!strstr(fetch->url, "//sts.")) return serve_instance(fetch, reply);
    cr_expect_str_eq(fetch->url, "https://sts.cn-north-1.amazonaws.com.cn/");
    if (count == 1) return reply_with(reply, 400, "<E><Error><Code>Throttling</Code></Error></E>");
    return reply_with(reply, 200,
                      "<R><AccessKeyId>assumed</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"
                      "<SessionToken>t</SessionToken></R>");
}

Test(clouds, a_role_in_china_is_assumed_there_also_after_throttling) {
    server->region = settings.region = "cn-north-1";
    server->key_id = "assumed";
    settings.key_id = settings.key_secret = NULL;
    settings.role = "arn:aws-cn:iam::1:role/r";
    open_with("aws-s3", serve_role_in_china);
    cr_expect_eq(user_put(&user, "k", 10, 10, USER_ENDS), RT_OK, "%s", user.why.text);
}
