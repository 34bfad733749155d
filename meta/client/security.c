#include "meta/client/security.h"

#include <string.h>

#include "meta/client/security_options.h"
#include "proto/zookeeper/zookeeper_jaas.h"
#include "runtime/mem.h"
#include "runtime/tls/tls_trust.h"

const char *const meta_security_java_variables[] = {"OPTS", "PULSAR_EXTRA_OPTS",
                                                    "BOOKIE_EXTRA_OPTS", "CLIENT_JVMFLAGS", NULL};

static const struct rt_option options[] = {META_SECURITY_OPTIONS(0)};
enum { OPTION_COUNT = sizeof(options) / sizeof(options[0]) };
static const struct rt_foreign_key foreign[META_SECURITY_FOREIGN_COUNT] = {META_SECURITY_FOREIGN};
static const char *const protecting[] = {META_SECURITY_PROTECTING, NULL};

static const struct rt_option_table table = {.name = "metadata client",
                                             .options = options,
                                             .count = OPTION_COUNT,
                                             .env_bare = true,
                                             .java_variables = meta_security_java_variables,
                                             .foreign = foreign,
                                             .foreign_count = META_SECURITY_FOREIGN_COUNT,
                                             .protecting = protecting};

// FROM VALUES TO SETTINGS

static const char *copy_if_given(struct rt_arena *arena, const char *text) {
    return text[0] ? rt_arena_text(arena, rt_bytes_of(text)) : NULL;
}

static rt_err tls_fill(struct meta_security *security, const struct meta_security_values *values,
                       struct rt_why *why) {
    if (!values->is_secure) return RT_OK;
    struct rt_arena *arena = &security->arena;
    struct rt_tls *tls = rt_arena_zero(arena, 1, sizeof(*tls));
    *tls = (struct rt_tls){.cert_file = copy_if_given(arena, values->cert),
                           .key_file = copy_if_given(arena, values->key),
                           .key_password = copy_if_given(arena, values->key_password),
                           .key_password_file = copy_if_given(arena, values->key_password_file),
                           .ca_file = values->ca[0] ? copy_if_given(arena, values->ca)
                                                    : RT_TLS_SYSTEM_TRUST,
                           .ca_password = copy_if_given(arena, values->ca_password),
                           .ca_password_file = copy_if_given(arena, values->ca_password_file),
                           .versions = copy_if_given(arena, values->versions),
                           .ciphers = copy_if_given(arena, values->ciphers),
                           .verify_peer = true,
                           .any_server_name = !values->verifies_names,
                           .any_name_setting = "zookeeper.ssl.hostnameVerification=false"};
    security->tls = tls;
    return rt_tls_client_check_now(tls, "zookeeper.client.secure", why);
}

static rt_err login_read(struct meta_security *security, const char *path, struct rt_why *why) {
    struct rt_buf text = {0};
    if (!path[0]) return RT_OK;
    rt_err err = rt_config_read_file(path, &text, why);
    if (!err) {
        char *line = rt_arena_text(&security->arena, rt_buf_bytes(&text));
        line[strcspn(line, "\r\n")] = '\0';
        security->login = line;
        if (line[0] == ':' || !strchr(line, ':'))
            err = rt_why_set(why, RT_EINVAL, "the first line of %s is not USER:PASSWORD", path);
    }
    rt_buf_fini(&text);
    return err ? rt_why_prefix(why, err, "geminga.metadataLoginFile") : RT_OK;
}

// A file without the client's section asks for no SASL, as in ZooKeeper.
static rt_err sasl_read(struct meta_security *security, const struct meta_security_values *values,
                        struct rt_why *why) {
    struct rt_buf text = {0};
    struct proto_zk_jaas jaas = {0};
    if (!values->uses_sasl || !values->jaas_file[0]) return RT_OK;
    rt_err err = rt_config_read_file(values->jaas_file, &text, why);
    if (!err)
        err = proto_zk_jaas_parse(rt_buf_bytes(&text), values->jaas_section, &security->arena,
                                  &jaas, why);
    rt_buf_fini(&text);
    security->sasl_user = proto_zk_jaas_find(&jaas, "username");
    security->sasl_password = proto_zk_jaas_find(&jaas, "password");
    if (!err && jaas.has_section && (!security->sasl_user || !security->sasl_password))
        err = rt_why_set(why, RT_EINVAL, "section %s needs a username and a password",
                         values->jaas_section);
    return err ? rt_why_prefix(why, err, "java.security.auth.login.config") : RT_OK;
}

static rt_err acl_protection_configure(struct meta_security *security, const char *ledgers_root,
                                       struct rt_why *why) {
    bool has_certificate = security->tls && security->tls->cert_file;
    if (!has_certificate && !security->login && !security->sasl_user)
        return rt_why_set(why, RT_EINVAL,
                          "zkEnableSecurity needs an identity at the metadata service: set "
                          "java.security.auth.login.config, geminga.metadataLoginFile, or "
                          "zookeeper.client.secure and zookeeper.ssl.keyStore.location");
    if (ledgers_root) security->protected_root = copy_if_given(&security->arena, ledgers_root);
    return RT_OK;
}

static rt_err security_build(const struct meta_security_values *values, const char *ledgers_root,
                             struct meta_security **made, struct rt_why *why) {
    struct meta_security *security = RT_NEW(struct meta_security);
    rt_err err = tls_fill(security, values, why);
    if (!err) err = login_read(security, values->login_file, why);
    if (!err) err = sasl_read(security, values, why);
    if (!err && values->protects_nodes) err = acl_protection_configure(security, ledgers_root, why);
    if (err) meta_security_free(security);
    *made = err ? NULL : security;
    return err;
}

// LOADING

// Copies only the report's first error. The others show once it is fixed.
static rt_err first_error_copy(const struct rt_config_report *report, struct rt_why *why) {
    struct rt_bytes rest = rt_buf_bytes(&report->text);
    while (rest.size) {
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        size_t size = end ? (size_t)(end - rest.data) : rest.size;
        if (memmem(rest.data, size, ": error: ", strlen(": error: ")))
            return rt_why_set(why, RT_EINVAL, "%.*s", (int)size, (const char *)rest.data);
        rest = rt_bytes_skip(rest, end ? size + 1 : size);
    }
    return rt_why_set(why, RT_EINVAL, "the settings of the metadata client are not valid");
}

static rt_err security_load(const struct rt_option_table *keys,
                            const struct rt_config_source *source, const char *ledgers_root,
                            struct meta_security **security, struct rt_why *why) {
    struct meta_security_values values;
    struct rt_config_report report = {0};
    rt_err err = rt_config_load(keys, &values, source, &report, NULL, NULL);
    err =
        err ? first_error_copy(&report, why) : security_build(&values, ledgers_root, security, why);
    rt_config_report_fini(&report);
    rt_config_fini(keys, &values);
    return err;
}

static const char *value_text(const struct rt_option *option,
                              const struct meta_security_values *values) {
    const void *field = (const char *)values + option->offset;
    if (option->type == RT_OPTION_BOOL) return *(const bool *)field ? "true" : "false";
    return *(char *const *)field;
}

// source->values serve as defaults, which the file overrides.
rt_err meta_security_open_now(const struct meta_security_source *source,
                              struct meta_security **security, struct rt_why *why) {
    if (!source->file || !source->file[0])
        return security_build(source->values, source->ledgers_root, security, why);
    struct rt_option rows[OPTION_COUNT];
    struct rt_option_table keys = table;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        rows[i] = options[i];
        rows[i].fallback = value_text(&options[i], source->values);
    }
    keys.options = rows;
    return security_load(&keys, &(struct rt_config_source){.file = source->file},
                         source->ledgers_root, security, why);
}

rt_err meta_security_from_environment_now(const char *const *environment, const char *ledgers_root,
                                          struct meta_security **security, struct rt_why *why) {
    return security_load(&table, &(struct rt_config_source){.environment = environment},
                         ledgers_root, security, why);
}

void meta_security_free(struct meta_security *security) {
    if (security) rt_arena_fini(&security->arena);
    rt_free(security);
}
