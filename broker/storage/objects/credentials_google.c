// Credentials for Google's store: a token for an hour, in exchange for a request that the key of a
// service account has signed, or from the metadata service of an instance or pod.

#include "broker/storage/objects/credentials_private.h"
#include "runtime/digest/sha256.h"
#include "runtime/json/members.h"
#include "runtime/text/base64.h"

#define SCOPE "https://www.googleapis.com/auth/devstorage.read_write"
#define TOKEN_PATH "/computeMetadata/v1/instance/service-accounts/default/token"
enum { LIFE_S = 3600, SERVICE_TIMEOUT_MS = 30000, LOCAL_TIMEOUT_MS = 2000 };

// THE ANSWER of both services: {"access_token": "…", "expires_in": 3599}

static void token_parse(struct credentials *credentials) {
    struct credential_keys *found = &credentials->found;
    json_t *answer = NULL;
    rt_err err = rt_json_parse(rt_buf_bytes(&credentials->fetch.answer), &answer, NULL);
    const char *token = err ? NULL : rt_json_string_of(answer, "access_token");
    uint64_t life_s = rt_json_count_of(answer, "expires_in");
    if (token) {
        found->token = rt_strdup(token);
        found->expires_ms = rt_machine_wall_ns(credentials->machine) / RT_NS_PER_MS + life_s * 1000;
    } else {
        err = rt_why_set(&credentials->why, RT_EACCESS, "Google's answer has no token");
    }
    json_decref(answer);
    rt_fetch_fini(&credentials->fetch);
    credentials_found(credentials, err);
}

// THE KEY OF A SERVICE ACCOUNT

static void on_account_reply(struct credentials *credentials, rt_err err) {
    if (!err) {
        token_parse(credentials);
        return;
    }
    rt_fetch_fini(&credentials->fetch);
    rt_why_prepend(&credentials->why, err, "Google refused the key of the service account");
    credentials_found(credentials, err);
}

// Appends a JSON web token that requests access. Fails with RT_EINVAL if the file holds no private
// key.
static rt_err assertion_add(struct credentials *credentials, const json_t *account,
                            struct rt_buf *out) {
    const char *email = rt_json_string_of(account, "client_email");
    const char *key = rt_json_string_of(account, "private_key");
    const char *audience = rt_json_string_of(account, "token_uri");
    if (!email || !key || !audience) return RT_EINVAL;
    json_int_t now_s = (json_int_t)(rt_machine_wall_ns(credentials->machine) / RT_NS_PER_S);
    json_t *claims = json_pack("{s:s, s:s, s:s, s:I, s:I}", "iss", email, "scope", SCOPE, "aud",
                               audience, "iat", now_s, "exp", now_s + LIFE_S);
    struct rt_buf text = {0}, token = {0};
    rt_json_print(claims, &text);
    json_decref(claims);
    rt_base64_encode_url(RT_BYTES_LITERAL("{\"alg\":\"RS256\",\"typ\":\"JWT\"}"), &token);
    rt_buf_print(&token, ".");
    rt_base64_encode_url(rt_buf_bytes(&text), &token);
    rt_buf_clear(&text);
    rt_err err = rt_rsa_sha256_sign(rt_bytes_of(key), rt_buf_bytes(&token), &text);
    rt_buf_print(&token, ".");
    rt_base64_encode_url(rt_buf_bytes(&text), &token);
    if (!err) rt_buf_append(out, rt_buf_bytes(&token));
    rt_buf_fini(&text);
    rt_buf_fini(&token);
    return err;
}

static rt_err account_send(struct credentials *credentials, const json_t *account) {
    struct rt_buf form = {0};
    rt_buf_print(
        &form, "grant_type=urn%%3Aietf%%3Aparams%%3Aoauth%%3Agrant-type%%3Ajwt-bearer&assertion=");
    if (assertion_add(credentials, account, &form)) {
        rt_buf_fini(&form);
        return rt_why_set(&credentials->why, RT_EACCESS, "%s is not the key of a service account",
                          credentials->path);
    }
    const char *url = rt_json_string_of(account, "token_uri");
    credentials->headers[0] = "Content-Type: application/x-www-form-urlencoded";
    credentials->fetch =
        (struct rt_fetch){.method = "POST",
                          .url = rt_arena_text(&credentials->arena, rt_bytes_of(url)),
                          .header_count = 1,
                          .body = rt_arena_copy(&credentials->arena, rt_buf_bytes(&form)),
                          .timeout_ms = SERVICE_TIMEOUT_MS};
    rt_buf_fini(&form);
    credentials_send(credentials, on_account_reply);
    return RT_OK;
}

static void on_account_file_read(struct credentials *credentials, rt_err err) {
    json_t *account = NULL;
    if (!err) {
        err = rt_json_parse(rt_buf_bytes(&credentials->content), &account, NULL);
        if (!err) err = account_send(credentials, account);
        if (!err) {
            json_decref(account);
            return;
        }
        if (!account) rt_why_write(&credentials->why, "%s is not JSON", credentials->path);
        json_decref(account);
    }
    credentials_found(credentials, err == RT_ENOTFOUND ? RT_EACCESS : err);
}

static void account_lookup(struct credentials *credentials) {
    const char *path = credentials->key_file;
    if (!path) path = credentials_environment(credentials, "GOOGLE_APPLICATION_CREDENTIALS");
    if (path) {
        credentials_read_file(credentials, path, on_account_file_read);
    } else {
        credentials_found(credentials, RT_ENOTFOUND);
    }
}

// THE METADATA SERVICE. Its host name is unknown outside instances and pods, so a failure means
// that there is no service, unless the service itself asks for a retry.

static void on_instance_reply(struct credentials *credentials, rt_err err) {
    if (!err) {
        token_parse(credentials);
        return;
    }
    rt_fetch_fini(&credentials->fetch);
    rt_why_prepend(&credentials->why, err, "the metadata service");
    credentials_found(credentials, err == RT_EBUSY ? err : RT_ENOTFOUND);
}

static void instance_lookup(struct credentials *credentials) {
    const char *host = credentials_environment(credentials, "GCE_METADATA_HOST");
    const char *url = rt_arena_print(&credentials->arena, "http://%s" TOKEN_PATH,
                                     host ? host : "metadata.google.internal");
    credentials->headers[0] = "Metadata-Flavor: Google";
    credentials->fetch = (struct rt_fetch){.method = "GET",
                                           .url = url,
                                           .header_count = 1,
                                           .timeout_ms = LOCAL_TIMEOUT_MS,
                                           .is_local = true};
    credentials_send(credentials, on_instance_reply);
}

const struct credential_source credential_source_google_account = {
    "the key file of a service account (gcsManagedLedgerOffloadServiceAccountKeyFile)",
    account_lookup};
const struct credential_source credential_source_google_instance = {
    "the service account of the instance or pod", instance_lookup};
