// Where credentials come from. All services that give some are routes of a server in the test; no
// test asks another address.
#include <criterion/criterion.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "runtime/json/json.h"
#include "runtime/real/real.h"
#include "runtime/text/base64.h"
#include "tests/unit/broker_objects/user.h"

static struct user user;
static struct s3_server *server;

// THE SERVICES: each gives the key "role-key", which the store accepts.

static struct services {
    struct rt_task task;
    struct rt_http_server *http;
    struct rt_http_closing closing;
    atomic_bool closed;
    atomic_uint answers;
    _Atomic(const char *) expiration;
    char url[64];
} services;

// An RSA key that was made for this test.
static _Atomic(EVP_PKEY *) account_key;

static bool assertion_is_signed(struct rt_bytes assertion) {
    const uint8_t *dot = memrchr(assertion.data, '.', assertion.size);
    if (!dot) return false;
    size_t size = (size_t)(dot - assertion.data);
    struct rt_buf signature = {0};
    bool is_valid = !rt_base64_decode(rt_bytes_skip(assertion, size + 1), &signature);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    is_valid = is_valid &&
               EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, account_key) == 1 &&
               EVP_DigestVerify(context, signature.data, signature.size, assertion.data, size) == 1;
    EVP_MD_CTX_free(context);
    rt_buf_fini(&signature);
    return is_valid;
}

static void json_reply(struct rt_http_request *request) {
    atomic_fetch_add(&services.answers, 1);
    const char *text = rt_arena_print(rt_http_arena(request),
                                      "{\"AccessKeyId\":\"role-key\",\"SecretAccessKey\":\"s\","
                                      "\"Token\":\"t\",\"Expiration\":\"%s\"}",
                                      services.expiration);
    rt_http_reply(request, 200, "application/json", rt_bytes_of(text));
}

static bool has_header(struct rt_http_request *request, const char *name, const char *value) {
    const char *given = rt_http_header(request, name);
    if (given && strcmp(given, value) == 0) return true;
    rt_http_reply(request, 401, "text/plain", RT_BYTES_LITERAL("no"));
    return false;
}

static void on_container(struct rt_http_request *request) {
    if (has_header(request, "authorization", "pod token")) json_reply(request);
}

static void on_token(struct rt_http_request *request) {
    rt_http_reply(request, 200, "text/plain", RT_BYTES_LITERAL("session"));
}

static void on_role(struct rt_http_request *request) {
    if (!has_header(request, "x-aws-ec2-metadata-token", "session")) return;
    rt_http_reply(request, 200, "text/plain", RT_BYTES_LITERAL("my-role"));
}

static void on_role_keys(struct rt_http_request *request) {
    if (has_header(request, "x-aws-ec2-metadata-token", "session")) json_reply(request);
}

static void on_old_role(struct rt_http_request *request) {
    rt_http_reply(request, 200, "text/plain", RT_BYTES_LITERAL("my-role"));
}

static void on_sts(struct rt_http_request *request) {
    struct rt_bytes body = rt_http_body(request);
    static const char web_identity[] =
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%"
        "2Fr"
        "&RoleSessionName=pulsar-s3-offload&WebIdentityToken=a.b%2Fc";
    static const char assume[] =
        "Action=AssumeRole&Version=2011-06-15&RoleArn=arn%3Ar"
        "&RoleSessionName=session";
    const char *authorization = rt_http_header(request, "authorization");
    bool is_assumed = rt_bytes_equal(body, rt_bytes_of(assume)) && authorization &&
                      strstr(authorization, "Credential=base-key/") &&
                      strstr(authorization, "/eu-west-1/sts/aws4_request");
    if (!is_assumed && !rt_bytes_equal(body, rt_bytes_of(web_identity))) {
        static const char refusal[] =
            "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>";
        rt_http_reply(request, 403, "text/xml", rt_bytes_of(refusal));
        return;
    }
    atomic_fetch_add(&services.answers, 1);
    const char *text = rt_arena_print(
        rt_http_arena(request),
        "<R><Credentials><AccessKeyId>role-key</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"
        "<SessionToken>t</SessionToken><Expiration>%s</Expiration></Credentials></R>",
        services.expiration);
    rt_http_reply(request, 200, "text/xml", rt_bytes_of(text));
}

// The assertion has to be signed with the account's key, whose public half is in `account`.
static void on_google(struct rt_http_request *request) {
    struct rt_bytes body = rt_http_body(request);
    static const char begin[] =
        "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=";
    if (!rt_bytes_starts_with(body, rt_bytes_of(begin)) ||
        !assertion_is_signed(rt_bytes_skip(body, sizeof(begin) - 1))) {
        rt_http_reply(request, 400, "application/json", RT_BYTES_LITERAL("{}"));
        return;
    }
    rt_http_reply(request, 200, "application/json",
                  RT_BYTES_LITERAL("{\"access_token\":\"role-key\",\"expires_in\":3599}"));
}

static void on_google_instance(struct rt_http_request *request) {
    if (!has_header(request, "metadata-flavor", "Google")) return;
    rt_http_reply(request, 200, "application/json",
                  RT_BYTES_LITERAL("{\"access_token\":\"role-key\",\"expires_in\":3599}"));
}

static const struct rt_http_route routes[] = {
    {"POST", "/google", on_google, ""},
    {"GET", "/computeMetadata/v1/instance/service-accounts/default/token", on_google_instance, ""},
    {"POST", "/sts", on_sts, ""},
    {"GET", "/container", on_container, ""},
    {"PUT", "/latest/api/token", on_token, ""},
    {"GET", "/latest/meta-data/iam/security-credentials/", on_role, ""},
    {"GET", "/latest/meta-data/iam/security-credentials/my-role", on_role_keys, ""},
    {"GET", "/old/latest/meta-data/iam/security-credentials/", on_old_role, ""},
    {"GET", "/old/latest/meta-data/iam/security-credentials/my-role", json_reply, ""},
};

static void serve(struct rt_task *task) {
    (void)task;
    rt_err err =
        rt_http_server_open(rt_machine_loop(user.machine, 1), "tcp://127.0.0.1:0", routes,
                            sizeof(routes) / sizeof(routes[0]), NULL, &services.http, NULL);
    cr_assert_eq(err, RT_OK);
}

static void on_closed(struct rt_http_closing *closing) {
    (void)closing;
    atomic_store(&services.closed, true);
}

static void unserve(struct rt_task *task) {
    (void)task;
    services.closing.closed = on_closed;
    rt_http_server_close(services.http, &services.closing);
}

static void begin(void) {
    static const char *const names[] = {"HOME",
                                        "ACCESS_KEY_ID",
                                        "AWS_ACCESS_KEY_ID",
                                        "AWS_PROFILE",
                                        "AWS_CONFIG_FILE",
                                        "AWS_SHARED_CREDENTIALS_FILE",
                                        "AWS_WEB_IDENTITY_TOKEN_FILE",
                                        "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
                                        "AWS_REGION"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) unsetenv(names[i]);
    user_start_real(&user);
    server = user_serve_s3(&user);
    server->key_id = "role-key";
    server->region = "eu-west-1";
    services.expiration = "2999-01-01T00:00:00Z";
    rt_task_init(&services.task, serve, "test.serve");
    rt_real_call(rt_machine_loop(user.machine, 1), &services.task);
    snprintf(services.url, sizeof(services.url), "http://127.0.0.1:%u",
             (unsigned)rt_http_server_port(services.http));
}

static void end(void) {
    rt_task_init(&services.task, unserve, "test.unserve");
    rt_real_call(rt_machine_loop(user.machine, 1), &services.task);
    const struct timespec pause = {.tv_nsec = 100000};
    while (!atomic_load(&services.closed)) nanosleep(&pause, NULL);
    user_stop(&user);
}

static void set_url(const char *name, const char *path) {
    char url[128];
    snprintf(url, sizeof(url), "%s%s", services.url, path);
    setenv(name, url, 1);
}

static const char *file_with(const char *text) {
    static char path[64];
    snprintf(path, sizeof(path), "/tmp/geminga-credentials-XXXXXX");
    int fd = mkstemp(path);
    FILE *file = fdopen(fd, "w");
    fputs(text, file);
    fclose(file);
    return path;
}

static struct object_store_settings settings_of_aws(void) {
    return (struct object_store_settings){.driver = "aws-s3",
                                          .bucket = "bucket",
                                          .endpoint = user_s3_url(&user),
                                          .region = "eu-west-1",
                                          .wait_timeout_ms = 3000};
}

// Stores an object with the credentials that are found.
static rt_err try_it(const struct object_store_settings *settings) {
    cr_assert_eq(user_open(&user, settings), RT_OK, "%s", user.why.text);
    return user_put(&user, "x", 10, 10, USER_ENDS);
}

// TESTS

Test(credentials, the_environment_is_used, .init = begin, .fini = end) {
    setenv("AWS_ACCESS_KEY_ID", "role-key", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "s", 1);
    const struct object_store_settings settings = settings_of_aws();
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
}

Test(credentials, the_shared_file_has_profiles, .init = begin, .fini = end) {
    const char *path = file_with(
        "[default]\naws_access_key_id = other\naws_secret_access_key = x\n\n"
        "[ mine ]\n# comment\naws_access_key_id=role-key\r\n"
        " aws_secret_access_key = s \n");
    setenv("AWS_SHARED_CREDENTIALS_FILE", path, 1);
    setenv("AWS_PROFILE", "mine", 1);
    const struct object_store_settings settings = settings_of_aws();
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
    remove(path);
}

// The instance has a role that the store would accept, too.
static rt_err try_profile(const char *name, const char *config, const char *credentials) {
    char config_path[64];
    snprintf(config_path, sizeof(config_path), "%s", file_with(config));
    const char *path = file_with(credentials);
    setenv("AWS_CONFIG_FILE", config_path, 1);
    setenv("AWS_SHARED_CREDENTIALS_FILE", path, 1);
    setenv("AWS_PROFILE", name, 1);
    set_url("AWS_ENDPOINT_URL_STS", "/sts");
    set_url("AWS_EC2_METADATA_SERVICE_ENDPOINT", "/");
    unsetenv("AWS_EC2_METADATA_DISABLED");
    atomic_store(&services.answers, 0);
    const struct object_store_settings settings = settings_of_aws();
    rt_err err = try_it(&settings);
    user_close(&user);
    remove(config_path);
    remove(path);
    return err;
}

#define KEYS(id) "aws_access_key_id = " id "\naws_secret_access_key = s\n"
#define ROLE "role_arn = arn:r\nrole_session_name = session\n"

Test(credentials, profiles_are_read_as_the_tools_of_aws_do, .init = begin, .fini = end) {
    static const struct {
        const char *name, *config, *credentials;
        unsigned answers;
    } cases[] = {
        {"", "[default]\n" KEYS("role-key"), "", 0},
        {"p", "[p]\n" KEYS("other") "[profile p] # mine\n" KEYS("role-key ; mine"), "", 0},
        {"p", "[profile p]\n" KEYS("other"), "[p]\n" KEYS("role-key"), 0},
        {"", "", "\xef\xbb\xbf[default]\nAWS_ACCESS_KEY_ID=role-key\nAWS_SECRET_ACCESS_KEY=s", 0},
        {"p", "[profile p]\n" ROLE "source_profile = q\n", "[q]\n" KEYS("base-key"), 1},
        {"p", "[profile p]\n" ROLE "source_profile = p\n", "[p]\n" KEYS("base-key"), 1},
        {"p", "[profile p]\nregion = eu-west-1\n", "", 1},  // the instance's role
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_eq(try_profile(cases[i].name, cases[i].config, cases[i].credentials), RT_OK,
                     "%zu: %s", i, user.why.text);
        cr_expect_eq(atomic_load(&services.answers), cases[i].answers, "%zu", i);
    }
}

Test(credentials, a_profile_that_fails_is_named_and_not_replaced, .init = begin, .fini = end) {
    static const char *const cases[][2] = {
        {"[profile q]\n" KEYS("role-key"), "neither"},
        {"[profile p]\naws_access_key_id = role-key\n", "aws_secret_access_key"},
        {"[profile p]\ncredential_process = /bin/true\n", "credential_process"},
        {"[profile p]\nsso_session = work\n", "sso_session"},
        {"[profile p]\n" ROLE, "source_profile"},
        {"[profile p]\n" ROLE "source_profile = q\n", "there is no profile q"},
        {"[profile p]\n" ROLE "source_profile = p\n", "a circle"},
        {"[profile p]\n" ROLE "credential_source = Environment\n", "has no credentials"},
        {"[profile p]\n" ROLE "source_profile = q\n[profile q]\n" KEYS("other"), "AccessDenied"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_eq(try_profile("p", cases[i][0], ""), RT_EACCESS, "%zu", i);
        cr_expect(strstr(user.why.text, "the profile 'p'") && strstr(user.why.text, cases[i][1]),
                  "%zu: %s", i, user.why.text);
        cr_expect_eq(atomic_load(&services.answers), 0, "%zu", i);
    }
}

Test(credentials, a_pod_exchanges_its_web_identity, .init = begin, .fini = end) {
    const char *path = file_with("a.b/c\n");
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", path, 1);
    setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/r", 1);
    set_url("AWS_ENDPOINT_URL_STS", "/sts");
    const struct object_store_settings settings = settings_of_aws();
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
    cr_expect_eq(user_put(&user, "y", 10, 10, USER_ENDS), RT_OK);
    cr_expect_eq(atomic_load(&services.answers), 1);
    remove(path);
}

Test(credentials, the_role_of_the_settings_is_assumed, .init = begin, .fini = end) {
    setenv("AWS_ACCESS_KEY_ID", "base-key", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "s", 1);
    set_url("AWS_ENDPOINT_URL_STS", "/sts");
    struct object_store_settings settings = settings_of_aws();
    settings.role = "arn:r";
    settings.role_session = "session";
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
    user_close(&user);
    settings.role = "arn:wrong";
    cr_expect_eq(try_it(&settings), RT_EACCESS);
    cr_expect_not_null(strstr(user.why.text, "AccessDenied"), "%s", user.why.text);
}

Test(credentials, the_agent_of_a_container_gives_some, .init = begin, .fini = end) {
    const char *path = file_with("pod token\n");
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", path, 1);
    set_url("AWS_CONTAINER_CREDENTIALS_FULL_URI", "/container");
    const struct object_store_settings settings = settings_of_aws();
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
    remove(path);
}

Test(credentials, an_instance_has_a_role, .init = begin, .fini = end) {
    set_url("AWS_EC2_METADATA_SERVICE_ENDPOINT", "/");
    unsetenv("AWS_EC2_METADATA_DISABLED");
    const struct object_store_settings settings = settings_of_aws();
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
}

Test(credentials, asking_an_instance_without_a_token_can_be_forbidden, .init = begin, .fini = end) {
    set_url("AWS_EC2_METADATA_SERVICE_ENDPOINT", "/old");
    unsetenv("AWS_EC2_METADATA_DISABLED");
    setenv("AWS_EC2_METADATA_V1_DISABLED", "True", 1);
    const struct object_store_settings settings = settings_of_aws();
    cr_expect_eq(try_it(&settings), RT_EACCESS);
    unsetenv("AWS_EC2_METADATA_V1_DISABLED");
    cr_expect_eq(user_put(&user, "x", 10, 10, USER_ENDS), RT_OK, "%s", user.why.text);
}

Test(credentials, they_are_renewed_before_they_expire, .init = begin, .fini = end) {
    char soon[64];
    time_t then = time(NULL) + 60;
    struct tm parts;
    strftime(soon, sizeof(soon), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&then, &parts));
    services.expiration = soon;
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN", "pod token", 1);
    set_url("AWS_CONTAINER_CREDENTIALS_FULL_URI", "/container");
    const struct object_store_settings settings = settings_of_aws();
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
    cr_expect_eq(user_put(&user, "y", 10, 10, USER_ENDS), RT_OK);
    cr_expect_geq(atomic_load(&services.answers), 2);
    set_url("AWS_CONTAINER_CREDENTIALS_FULL_URI", "/gone");  // the old ones are still valid
    cr_expect_eq(user_put(&user, "z", 10, 10, USER_ENDS), RT_OK, "%s", user.why.text);
}

Test(credentials, their_absence_says_where_they_were_looked_for, .init = begin, .fini = end) {
    const struct object_store_settings settings = settings_of_aws();
    cr_expect_eq(try_it(&settings), RT_EACCESS);
    cr_expect_not_null(strstr(user.why.text,
                              "there are no credentials; looked in: the settings, "
                              "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "),
                       "%s", user.why.text);
}

static struct object_store_settings settings_of_google(void) {
    return (struct object_store_settings){.driver = "google-cloud-storage",
                                          .bucket = "bucket",
                                          .endpoint = user_s3_url(&user),
                                          .wait_timeout_ms = 3000};
}

static const char *account_file(void) {
    account_key = EVP_RSA_gen(2048);
    BIO *memory = BIO_new(BIO_s_mem());
    PEM_write_bio_PrivateKey(memory, account_key, NULL, NULL, 0, NULL, NULL);
    char *key = NULL, url[128];
    long size = BIO_get_mem_data(memory, &key);
    snprintf(url, sizeof(url), "%s/google", services.url);
    json_t *account = json_pack("{s:s, s:s%, s:s}", "client_email", "a@b", "private_key", key,
                                (size_t)size, "token_uri", url);
    struct rt_buf text = {0};
    rt_json_print(account, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    const char *path = file_with((const char *)text.data);
    rt_buf_fini(&text);
    json_decref(account);
    BIO_free(memory);
    return path;
}

Test(credentials, the_key_of_a_google_service_account_gives_a_token, .init = begin, .fini = end) {
    struct object_store_settings settings = settings_of_google();
    settings.key_file = account_file();
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
    cr_expect(user_has(&user, "x", 10));
    cr_expect_str_eq(user.field, "data");
    remove(settings.key_file);
    EVP_PKEY_free(account_key);
}

Test(credentials, a_google_instance_has_a_token, .init = begin, .fini = end) {
    setenv("GCE_METADATA_HOST", services.url + strlen("http://"), 1);
    const struct object_store_settings settings = settings_of_google();
    cr_expect_eq(try_it(&settings), RT_OK, "%s", user.why.text);
}

Test(credentials, a_wrong_google_key_file_is_named, .init = begin, .fini = end) {
    struct object_store_settings settings = settings_of_google();
    settings.key_file = file_with("{\"client_email\":\"a@b\",\"private_key\":\"SECRET\"}");
    cr_expect_eq(try_it(&settings), RT_EACCESS);
    cr_expect_not_null(strstr(user.why.text, settings.key_file), "%s", user.why.text);
    cr_expect_null(strstr(user.why.text, "SECRET"));
    remove(settings.key_file);
}
