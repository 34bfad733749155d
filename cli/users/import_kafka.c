// `geminga users import kafka SERVERS`: the ACLs of a running Kafka. --command-config is a file of
// Kafka's tools, with the keys of the Java client or of librdkafka.
#include <string.h>

#include "broker/listeners/kafka/security/acl_rules.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/import.h"
#include "cli/users/kafka_source.h"
#include "runtime/config/properties.h"
#include "runtime/text/comma_list.h"
#include "runtime/tls/tls_trust.h"

// THE CLIENT'S PROPERTIES

static bool properties_read(struct users_import *import, json_t *values) {
    const char *path = import->flags->command_config;
    struct rt_properties reader;
    struct rt_bytes text;
    rt_err err;
    if (!path[0]) return true;
    if (!users_import_read(import, path, &text)) return false;
    rt_properties_init(&reader, text);
    while (!(err = rt_properties_next(&reader)))
        json_object_set_new(values, (const char *)reader.key.data,
                            rt_json_text(rt_buf_bytes(&reader.value)));
    if (err != RT_ENOTFOUND)
        pulsar_complain(import->session.command, "%s:%u: %s", path, reader.entry_line,
                        reader.error);
    rt_properties_fini(&reader);
    return err == RT_ENOTFOUND;
}

static const char *value_of(const json_t *values, const char *key, const char *other_key) {
    const json_t *value = json_object_get(values, key);
    return json_string_value(value || !other_key ? value : json_object_get(values, other_key));
}

// Reads a word of sasl.jaas.config, or a text in quotes. Returns NULL at the end.
static const char *jaas_word_next(const char **rest, struct rt_arena *arena) {
    const char *at = *rest + strspn(*rest, " \t\r\n=;");
    char *word = rt_arena_zero(arena, strlen(at) + 1, 1), *out = word;
    char quote = *at == '"' || *at == '\'' ? *at++ : '\0';
    for (; *at && (quote ? *at != quote : !strchr(" \t\r\n=;", *at)); at++) {
        if (quote && at[0] == '\\' && at[1]) at++;
        *out++ = *at;
    }
    *rest = at + (*at != '\0');
    return quote || *word ? word : NULL;
}

// The text is: MODULE FLAG KEY=VALUE ... ;
static const char *jaas_value(const char *text, const char *key, struct rt_arena *arena) {
    for (const char *word; text && (word = jaas_word_next(&text, arena));) {
        const char *value = jaas_word_next(&text, arena);
        if (strcmp(word, key) == 0) return value;
    }
    return NULL;
}

static struct rt_tls tls_of(const json_t *values) {
    const char *check = value_of(values, "ssl.endpoint.identification.algorithm", NULL);
    const char *trust = value_of(values, "ssl.truststore.location", "ssl.ca.location");
    return (struct rt_tls){
        .cert_file = value_of(values, "ssl.keystore.location", "ssl.certificate.location"),
        .key_file = value_of(values, "ssl.key.location", NULL),
        .key_password = value_of(values, "ssl.keystore.password", "ssl.key.password"),
        .ca_file = trust ? trust : RT_TLS_SYSTEM_TRUST,
        .ca_password = value_of(values, "ssl.truststore.password", NULL),
        .verify_peer = true,
        .any_server_name = check && (!check[0] || strcmp(check, "none") == 0),
        .any_name_setting = "an empty ssl.endpoint.identification.algorithm"};
}

static rt_err connection_settings_parse(const json_t *values, struct rt_arena *arena,
                                        struct kafka_source *source, struct rt_why *why) {
    const char *protocol = value_of(values, "security.protocol", NULL);
    const char *jaas = value_of(values, "sasl.jaas.config", NULL);
    if (!protocol) protocol = "PLAINTEXT";
    bool has_sasl = strncasecmp(protocol, "SASL_", strlen("SASL_")) == 0;
    if (has_sasl) protocol += strlen("SASL_");
    if (strcasecmp(protocol, "SSL") == 0) {
        struct rt_tls *tls = rt_arena_alloc(arena, sizeof(*tls));
        struct rt_tls_context *context;
        *tls = tls_of(values);
        source->tls = tls;
        rt_err err = rt_tls_context_open(tls, false, &context, why);
        if (err) return err;
        rt_tls_context_free(context);
    } else if (strcasecmp(protocol, "PLAINTEXT") != 0) {
        return rt_why_set(why, RT_EINVAL,
                          "security.protocol is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    }
    if (!has_sasl) return RT_OK;
    source->mechanism = value_of(values, "sasl.mechanism", "sasl.mechanisms");
    source->user =
        jaas ? jaas_value(jaas, "username", arena) : value_of(values, "sasl.username", NULL);
    source->password =
        jaas ? jaas_value(jaas, "password", arena) : value_of(values, "sasl.password", NULL);
    if (source->mechanism && source->user && source->password) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "SASL needs sasl.mechanism (PLAIN or SCRAM), and a user name and a password "
                      "in sasl.jaas.config or in sasl.username and sasl.password");
}

// THE ACLS

// Warns once of a principal that matches no client here. It is stored anyway.
static void principal_warn_once(struct users_import *import, const char *principal, json_t *noted) {
    if (json_object_get(noted, principal)) return;
    json_object_set_new(noted, principal, json_true());
    if (!rt_bytes_starts_with(rt_bytes_of(principal), RT_BYTES_LITERAL(BROKER_PRINCIPAL_PREFIX)))
        users_import_note(import, "%s matches no client: only the type User does", principal);
    else if (strcasestr(principal, "CN="))
        users_import_note(import,
                          "%s matches no certificate, whose role is its common name alone: add "
                          "its ACLs for that name, above all its denials",
                          principal);
}

static void acl_import(struct users_import *import, const struct kafka_acl *acl, bool takes_denials,
                       json_t *noted) {
    const char *principal = rt_arena_text(&import->arena, acl->principal);
    struct broker_rule rule;
    struct rt_why why;
    struct rt_buf what = {0};
    rt_err err = kafka_acl_to_rule(acl, &rule, &why);
    if (err && takes_denials)
        users_import_leave_out(import,
                               rt_arena_print(&import->arena, "Kafka ACL of %s on %s", principal,
                                              rt_arena_text(&import->arena, acl->name)),
                               "%s", why.text);
    if (err && acl->permission_type != KAFKA_ACL_ALLOW) users_import_lose_denial(import, principal);
    if (err || rule.acl.denies != takes_denials) return;
    broker_rule_print(principal, &rule, &what);
    users_import_add_rules(import, rt_arena_text(&import->arena, rt_buf_bytes(&what)),
                           import->flags->space, kafka_acl_edit("add", acl->principal, &rule));
    rt_buf_fini(&what);
    principal_warn_once(import, principal, noted);
}

static void acls_import(struct users_import *import,
                        const struct proto_kafka_describe_acls_response *response,
                        bool takes_denials, json_t *noted) {
    for (size_t i = 0; i < response->resources_count; i++) {
        const struct proto_kafka_describe_acls_response_resource *resource =
            &response->resources[i];
        for (size_t k = 0; k < resource->acls_count; k++) {
            const struct proto_kafka_describe_acls_response_acl *entry = &resource->acls[k];
            const struct kafka_acl acl = {.resource_type = resource->resource_type,
                                          .pattern_type = resource->pattern_type,
                                          .operation = entry->operation,
                                          .permission_type = entry->permission_type,
                                          .name = resource->resource_name,
                                          .principal = entry->principal,
                                          .host = entry->host};
            acl_import(import, &acl, takes_denials, noted);
        }
    }
}

// Returns NULL after printing an error for each server that was asked.
static const struct proto_kafka_describe_acls_response *acls_fetch(
    struct users_import *import, const struct kafka_source *source) {
    const struct proto_kafka_describe_acls_response *response = NULL;
    const char *rest = import->source;
    rt_err err = RT_OK;
    do {
        struct rt_why why;
        const char *server = rt_arena_text(&import->arena, rt_comma_list_next(&rest));
        err = kafka_source_acls(source, import->session.machine, server, &import->arena, &response,
                                &why);
        if (err) pulsar_complain(import->session.command, "%s: %s", server, why.text);
    } while (err && err != RT_EACCESS && *rest);
    return response;
}

// Denials go first, so that an import that is interrupted allows no more than Kafka does.
bool users_import_kafka(struct users_import *import) {
    struct kafka_source source = {.timeout_ms = import->flags->access.timeout_s * 1000};
    const struct proto_kafka_describe_acls_response *response = NULL;
    json_t *values = json_object(), *noted = json_object();
    struct rt_why why;
    if (properties_read(import, values)) {
        if (connection_settings_parse(values, &import->arena, &source, &why))
            pulsar_complain(import->session.command, "%s: %s", import->flags->command_config,
                            why.text);
        else
            response = acls_fetch(import, &source);
    }
    if (response) {
        acls_import(import, response, true, noted);
        acls_import(import, response, false, noted);
        users_import_note(import,
                          "Kafka does not tell its passwords, super.users and "
                          "allow.everyone.if.no.acl.found: add the users and superusers with "
                          "geminga users add. What no ACL allows is denied");
    }
    json_decref(values);
    json_decref(noted);
    return response != NULL;
}
