// Credentials of roles, which web services give for a limited time: the security token service, the
// agent of a container, or the metadata service of an instance.
#include <string.h>

#include "broker/storage/objects/aws_region.h"
#include "broker/storage/objects/credentials_private.h"
#include "broker/storage/objects/text.h"
#include "broker/storage/objects/xml.h"
#include "runtime/json/json.h"

enum { SERVICE_TIMEOUT_MS = 30000, LOCAL_TIMEOUT_MS = 2000 };

static void text_replace(char **field, const char *text) {
    rt_free(*field);
    *field = text && text[0] ? rt_strdup(text) : NULL;
}

static void fetch_set(struct credentials *credentials, const char *method, const char *url,
                      uint64_t timeout_ms) {
    rt_fetch_fini(&credentials->fetch);
    credentials->fetch = (struct rt_fetch){.method = method, .url = url, .timeout_ms = timeout_ms};
}

static void header_add(struct credentials *credentials, const char *name, const char *value) {
    struct rt_fetch *fetch = &credentials->fetch;
    credentials->headers[fetch->header_count++] =
        rt_arena_print(&credentials->arena, "%s: %s", name, value);
}

// Ends the lookup with the keys from a response, or with RT_EACCESS if they are incomplete.
static void found_keys_check_and_finish(struct credentials *credentials, const char *from) {
    const struct credential_keys *found = &credentials->found;
    rt_err err = RT_OK;
    if (!found->key_id || !found->secret || !found->token)
        err =
            rt_why_set(&credentials->why, RT_EACCESS, "the answer of %s has no credentials", from);
    rt_fetch_fini(&credentials->fetch);
    credentials_found(credentials, err);
}

// THE SECURITY TOKEN SERVICE

static void on_sts_reply(struct credentials *credentials, rt_err err) {
    struct credential_keys *found = &credentials->found;
    const char *code = "";
    struct xml_reader reader =
        xml_reader_over(rt_buf_bytes(&credentials->fetch.answer), &credentials->arena);
    credential_keys_clear(found);
    for (struct xml_leaf leaf; xml_next(&reader, &leaf);) {
        if (xml_is(leaf.name, "AccessKeyId")) text_replace(&found->key_id, leaf.text);
        if (xml_is(leaf.name, "SecretAccessKey")) text_replace(&found->secret, leaf.text);
        if (xml_is(leaf.name, "SessionToken")) text_replace(&found->token, leaf.text);
        if (xml_is(leaf.name, "Expiration")) found->expires_ms = text_parse_iso_time(leaf.text);
        if (xml_is(leaf.name, "Code")) code = leaf.text;
    }
    if (err) {
        if (strcmp(code, "Throttling") == 0 || strcmp(code, "IDPCommunicationError") == 0)
            err = RT_EBUSY;  // they come with status 400
        rt_fetch_fini(&credentials->fetch);
        rt_why_prepend(&credentials->why, err, "assuming a role%s%s", code[0] ? ": " : "", code);
        credentials_found(credentials, err);
        return;
    }
    found_keys_check_and_finish(credentials, "the security token service");
}

static void form_add(struct rt_buf *form, const char *name, const char *value) {
    rt_buf_print(form, "&%s=", name);
    text_url_encode(form, value, false);
}

static const char *sts_region(const struct credentials *credentials) {
    const char *region = credentials->region;
    if (!region) region = credentials_environment(credentials, "AWS_REGION");
    return region && aws_region_is_valid(region) ? region : "us-east-1";
}

static void sts_request_build(struct credentials *credentials, const char *action,
                              const struct credential_role *role, const char *web_token) {
    const char *url = credentials_environment(credentials, "AWS_ENDPOINT_URL_STS");
    const char *region = sts_region(credentials);
    if (!url) {
        url = rt_arena_print(&credentials->arena, "https://sts.%s.%s/", region,
                             aws_region_domain(region));
    }
    struct rt_buf form = {0};
    rt_buf_print(&form, "Action=%s&Version=2011-06-15", action);
    form_add(&form, "RoleArn", role->arn);
    form_add(&form, "RoleSessionName", role->session ? role->session : "pulsar-s3-offload");
    if (role->external_id && !web_token) form_add(&form, "ExternalId", role->external_id);
    if (web_token) form_add(&form, "WebIdentityToken", web_token);
    fetch_set(credentials, "POST", url, SERVICE_TIMEOUT_MS);
    credentials->fetch.body = rt_arena_copy(&credentials->arena, rt_buf_bytes(&form));
    credentials->fetch.tls.authorities = credentials_environment(credentials, "AWS_CA_BUNDLE");
    header_add(credentials, "Content-Type", "application/x-www-form-urlencoded");
    rt_buf_fini(&form);
}

void credentials_assume_role(struct credentials *credentials, const struct credential_role *role) {
    const struct credential_keys *found = &credentials->found;
    struct rt_arena *arena = &credentials->arena;
    sts_request_build(credentials, "AssumeRole", role, NULL);
    if (found->token) header_add(credentials, "x-amz-security-token", found->token);
    credentials->fetch.signature =
        (struct rt_fetch_signature){.key_id = rt_arena_text(arena, rt_bytes_of(found->key_id)),
                                    .secret = rt_arena_text(arena, rt_bytes_of(found->secret)),
                                    .region = sts_region(credentials),
                                    .service = "sts"};
    credentials_send(credentials, on_sts_reply);
}

// WEB IDENTITY: Kubernetes gives a pod a token in a file, which the service exchanges.

static void on_identity_token_file_read(struct credentials *credentials, rt_err err) {
    if (err) {
        rt_why_prepend(&credentials->why, err, "%s",
                       credentials->profile ? "web_identity_token_file"
                                            : "AWS_WEB_IDENTITY_TOKEN_FILE");
        credentials_found(credentials, err == RT_ENOTFOUND ? RT_EACCESS : err);
        return;
    }
    char *token = (char *)credentials->content.data;
    token[strcspn(token, "\r\n")] = '\0';
    sts_request_build(credentials, "AssumeRoleWithWebIdentity", &credentials->web_role, token);
    credentials_send(credentials, on_sts_reply);
}

void credentials_assume_web_role(struct credentials *credentials, const char *path,
                                 const struct credential_role *role) {
    credentials->web_role = *role;
    credentials_read_file(credentials, path, on_identity_token_file_read);
}

static void web_identity_lookup(struct credentials *credentials) {
    const char *path = credentials_environment(credentials, "AWS_WEB_IDENTITY_TOKEN_FILE");
    const char *session = credentials_environment(credentials, "AWS_ROLE_SESSION_NAME");
    const struct credential_role role = {.arn =
                                             credentials_environment(credentials, "AWS_ROLE_ARN"),
                                         .session = session ? session : credentials->role_session};
    if (path && role.arn) {
        credentials_assume_web_role(credentials, path, &role);
    } else {
        credentials_found(credentials, RT_ENOTFOUND);
    }
}

const struct credential_source credential_source_web_identity = {
    "AWS_WEB_IDENTITY_TOKEN_FILE with AWS_ROLE_ARN", web_identity_lookup};

// THE AGENT OF A CONTAINER, and the format of its answers, which the metadata service has, too.

static void json_reply_parse(struct credentials *credentials, const char *from) {
    struct credential_keys *found = &credentials->found;
    json_t *answer = NULL;
    if (!rt_json_parse(rt_buf_bytes(&credentials->fetch.answer), &answer, NULL)) {
        const char *expires = json_string_value(json_object_get(answer, "Expiration"));
        text_replace(&found->key_id, json_string_value(json_object_get(answer, "AccessKeyId")));
        text_replace(&found->secret, json_string_value(json_object_get(answer, "SecretAccessKey")));
        text_replace(&found->token, json_string_value(json_object_get(answer, "Token")));
        found->expires_ms = expires ? text_parse_iso_time(expires) : 0;
    }
    json_decref(answer);
    found_keys_check_and_finish(credentials, from);
}

static void on_container_reply(struct credentials *credentials, rt_err err) {
    if (!err) {
        json_reply_parse(credentials, "the container's agent");
        return;
    }
    rt_fetch_fini(&credentials->fetch);
    credentials_found(credentials, rt_why_prefix(&credentials->why, err, "the container's agent"));
}

static void container_send(struct credentials *credentials, const char *token) {
    const char *url = credentials_environment(credentials, "AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *path =
        credentials_environment(credentials, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    if (path) url = rt_arena_print(&credentials->arena, "http://169.254.170.2%s", path);
    fetch_set(credentials, "GET", url, LOCAL_TIMEOUT_MS);
    credentials->fetch.is_local = true;
    if (token) header_add(credentials, "Authorization", token);
    credentials_send(credentials, on_container_reply);
}

static void on_container_token_file_read(struct credentials *credentials, rt_err err) {
    if (err) {
        rt_why_prepend(&credentials->why, err, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
        credentials_found(credentials, err == RT_ENOTFOUND ? RT_EACCESS : err);
        return;
    }
    char *token = (char *)credentials->content.data;
    token[strcspn(token, "\r\n")] = '\0';
    container_send(credentials, token);
}

static void container_lookup(struct credentials *credentials) {
    const char *path =
        credentials_environment(credentials, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    if (!credentials_environment(credentials, "AWS_CONTAINER_CREDENTIALS_FULL_URI") &&
        !credentials_environment(credentials, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")) {
        credentials_found(credentials, RT_ENOTFOUND);
    } else if (path) {
        credentials_read_file(credentials, path, on_container_token_file_read);
    } else {
        container_send(credentials,
                       credentials_environment(credentials, "AWS_CONTAINER_AUTHORIZATION_TOKEN"));
    }
}

const struct credential_source credential_source_container = {"the container's role",
                                                              container_lookup};

// THE METADATA SERVICE OF AN INSTANCE is asked for a token, the role's name, then its credentials.
// Outside of instances nothing answers. So a failure before the role is known means "no role",
// unless the service itself asks for a retry.

#define ROLES_PATH "/latest/meta-data/iam/security-credentials/"

static const char *instance_url(struct credentials *credentials, const char *path,
                                const char *rest) {
    const char *base = credentials_environment(credentials, "AWS_EC2_METADATA_SERVICE_ENDPOINT");
    if (!base) base = "http://169.254.169.254";
    size_t size = strlen(base);
    while (size > 0 && base[size - 1] == '/') size--;
    return rt_arena_print(&credentials->arena, "%.*s%s%s", (int)size, base, path, rest);
}

static const char *answer_line(struct credentials *credentials) {
    struct rt_bytes answer = rt_buf_bytes(&credentials->fetch.answer);
    char *text = rt_arena_text(&credentials->arena, answer);
    text[strcspn(text, "\r\n")] = '\0';
    return text;
}

static bool is_variable_true(const struct credentials *credentials, const char *name) {
    const char *value = credentials_environment(credentials, name);
    return value && text_equal(value, "true");
}

static void instance_get(struct credentials *credentials, const char *role,
                         void (*then)(struct credentials *credentials, rt_err err)) {
    fetch_set(credentials, "GET", instance_url(credentials, ROLES_PATH, role), LOCAL_TIMEOUT_MS);
    credentials->fetch.is_local = true;
    if (credentials->instance_token)
        header_add(credentials, "X-aws-ec2-metadata-token", credentials->instance_token);
    credentials_send(credentials, then);
}

static void instance_fail(struct credentials *credentials, rt_err err) {
    rt_fetch_fini(&credentials->fetch);
    credentials_found(credentials, rt_why_prefix(&credentials->why, err, "the metadata service"));
}

static void on_instance_reply(struct credentials *credentials, rt_err err) {
    if (err) {
        instance_fail(credentials, err);
    } else {
        json_reply_parse(credentials, "the metadata service");
    }
}

static void on_role_reply(struct credentials *credentials, rt_err err) {
    bool is_instance = credentials->instance_token && err != RT_EACCESS;
    if (err) {
        instance_fail(credentials, err == RT_EBUSY || is_instance ? err : RT_ENOTFOUND);
    } else {
        instance_get(credentials, answer_line(credentials), on_instance_reply);
    }
}

// Goes on without a token (IMDSv1) if none is to be had: old services and proxies such as kube2iam
// have no tokens, and the token response does not reach a container if the instance's hop limit is
// one.
static void on_token_reply(struct credentials *credentials, rt_err err) {
    int status = credentials->fetch.status;
    bool has_no_tokens = status == 403 || status == 404 || status == 405 || err == RT_ETIMEDOUT;
    if (err && (!has_no_tokens || is_variable_true(credentials, "AWS_EC2_METADATA_V1_DISABLED"))) {
        instance_fail(credentials, err == RT_EBUSY ? err : RT_ENOTFOUND);
        return;
    }
    credentials->instance_token = err ? NULL : answer_line(credentials);
    instance_get(credentials, "", on_role_reply);
}

static void instance_lookup(struct credentials *credentials) {
    if (is_variable_true(credentials, "AWS_EC2_METADATA_DISABLED")) {
        credentials_found(credentials, RT_ENOTFOUND);
        return;
    }
    fetch_set(credentials, "PUT", instance_url(credentials, "/latest/api/token", ""),
              LOCAL_TIMEOUT_MS);
    credentials->fetch.is_local = true;
    header_add(credentials, "X-aws-ec2-metadata-token-ttl-seconds", "21600");
    credentials_send(credentials, on_token_reply);
}

const struct credential_source credential_source_instance = {"the instance's role",
                                                             instance_lookup};
