// `geminga context`: saved addresses and credentials of several clusters.
#include <stdio.h>
#include <string.h>

#include "cli/shared/client_conf.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "cli/shared/unknown_word.h"
#include "client/auth_params.h"
#include "client/credentials.h"
#include "runtime/config/option_rows.h"
#include "runtime/file.h"
#include "runtime/host.h"

static const char command_name[] = "context";

struct context_config {
    char *web_url, *service_url, *auth_plugin, *auth_params, *ca_file, *cert_file, *key_file,
        *store_url, *user, *password_file, *standby_key_file;
    bool verify_host;
};
#define AT(member) offsetof(struct context_config, member)
static const struct rt_option options[] = {
    TEXT_OPTION("webServiceUrl", AT(web_url), "",
                "HTTP addresses of the brokers: http://host:port[,host:port..].",
                .also = "adminUrl"),
    TEXT_OPTION("brokerServiceUrl", AT(service_url), "",
                "Addresses for producers and consumers: pulsar://host:port[,host:port..].",
                .also = "serviceUrl"),
    TEXT_OPTION("metadataStoreUrl", AT(store_url), "",
                "Addresses of the metadata servers, for 'zk' and the tools of 'bookie': "
                "host:port[,host:port..][/chroot]."),
    TEXT_OPTION("user", AT(user), "", PULSAR_USER_HELP),
    TEXT_OPTION("passwordFile", AT(password_file), "",
                "File whose first line is the password of --user."),
    TEXT_OPTION("authPlugin", AT(auth_plugin), "", PULSAR_AUTH_PLUGIN_HELP),
    TEXT_OPTION("authParams", AT(auth_params), "",
                "Token, or file:PATH of a file with it, which is safer. For other plugins, their "
                "parameters.",
                .also = "token"),
    TEXT_OPTION("tlsTrustCertsFilePath", AT(ca_file), "", "File with trusted CA certificates.",
                .also = "trustCertFile"),
    TEXT_OPTION("tlsCertificateFilePath", AT(cert_file), "", "File with the client certificate."),
    TEXT_OPTION("tlsKeyFilePath", AT(key_file), "",
                "File with the private key of the client certificate."),
    TEXT_OPTION("standbyKeyFile", AT(standby_key_file), "",
                "File with the key of a standby, for 'region'."),
    BOOL_OPTION("tlsEnableHostnameVerification", AT(verify_host), "true",
                "Check that a broker's certificate is issued for its host name."),
};
static const struct rt_option_table table = OPTION_TABLE("context", options);

struct place {
    struct rt_machine *machine;
    struct rt_buf folder;
    struct rt_why why;
};

static const char *path_of(const struct place *place, struct rt_buf *path, const char *name,
                           const char *end) {
    rt_buf_clear(path);
    rt_buf_print(path, "%s/%s%s%c", (const char *)place->folder.data, name, end, 0);
    return (const char *)path->data;
}

// Replaces the file as a whole. It may contain a token.
static rt_err file_put(struct place *place, const char *name, const char *end,
                       struct rt_bytes content) {
    struct rt_buf path = {0}, draft = {0};
    struct rt_file *file = NULL;
    path_of(place, &path, name, end);
    path_of(place, &draft, name, ".new");
    rt_err err = rt_dir_create_now(place->machine, (const char *)place->folder.data, &place->why);
    if (!err) RT_IGNORE(rt_path_remove_now(place->machine, (const char *)draft.data));
    if (!err)
        err = rt_file_open_now(place->machine, (const char *)draft.data,
                               RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_SECRET, &file, &place->why);
    if (!err) {
        err = rt_file_write_now(file, 0, content);
        rt_file_close_now(file);
        if (!err)
            err = rt_path_rename_now(place->machine, (const char *)draft.data,
                                     (const char *)path.data);
    }
    rt_buf_fini(&path);
    rt_buf_fini(&draft);
    return err;
}

static bool context_exists(struct place *place, const char *name) {
    struct rt_buf path = {0};
    bool is_there = false;
    RT_IGNORE(rt_path_exists_now(place->machine, path_of(place, &path, name, ".conf"), &is_there));
    rt_buf_fini(&path);
    return is_there;
}

// COMMANDS

static void value_append(struct rt_buf *text, struct rt_bytes value) {
    for (size_t i = 0; i < value.size; i++) {
        char c = (char)value.data[i];
        if (c == '\n' || c == '\r')
            rt_buf_print(text, c == '\n' ? "\\n" : "\\r");
        else
            rt_buf_print(text, c == '\\' || c == '#' ? "\\%c" : "%c", c);
    }
}

// `path_at` is where a path begins in the value, or NULL. A relative path is made absolute, because
// the context is used in other directories too.
static void setting_line_append(struct rt_buf *text, const char *key, const char *value,
                                const char *path_at) {
    char here[4096];
    if (!value[0]) return;
    rt_buf_print(text, "%s=", key);
    if (path_at && path_at[0] != '/' && rt_host_working_dir(here, sizeof(here))) {
        value_append(text, RT_BYTES(value, (size_t)(path_at - value)));
        value_append(text, rt_bytes_of(here));
        rt_buf_print(text, "/");
        value = path_at;
    }
    value_append(text, rt_bytes_of(value));
    rt_buf_print(text, "\n");
}

// Returns where the path of the token, or of the key for OAuth2, begins in the parameters; or NULL.
static const char *path_in_auth_params(const struct context_config *config) {
    const char *params = config->auth_params;
    if (client_auth_kind_of(config->auth_plugin) != CLIENT_AUTH_OAUTH2)
        return strcmp(params, "file:-") != 0 ? client_auth_file_path(params) : NULL;
    char *key = client_auth_param(params, "privateKey");
    const char *at = key && *key && strncmp(key, "data:", 5) != 0 ? strstr(params, key) : NULL;
    rt_free(key);
    return at && client_auth_file_path(at) ? client_auth_file_path(at) : at;
}

static void config_print(const struct context_config *config, struct rt_buf *text) {
    setting_line_append(text, "webServiceUrl", config->web_url, NULL);
    setting_line_append(text, "brokerServiceUrl", config->service_url, NULL);
    setting_line_append(text, "metadataStoreUrl", config->store_url, NULL);
    setting_line_append(text, "user", config->user, NULL);
    setting_line_append(text, "passwordFile", config->password_file,
                        strcmp(config->password_file, "-") ? config->password_file : NULL);
    setting_line_append(text, "authPlugin", config->auth_plugin, NULL);
    setting_line_append(text, "authParams", config->auth_params, path_in_auth_params(config));
    setting_line_append(text, "tlsTrustCertsFilePath", config->ca_file, config->ca_file);
    setting_line_append(text, "tlsCertificateFilePath", config->cert_file, config->cert_file);
    setting_line_append(text, "tlsKeyFilePath", config->key_file, config->key_file);
    setting_line_append(text, "standbyKeyFile", config->standby_key_file, config->standby_key_file);
    setting_line_append(text, "tlsEnableHostnameVerification", config->verify_host ? "" : "false",
                        NULL);
}

static rt_err config_check(const struct context_config *config, struct rt_why *why) {
    const char *web = config->web_url, *service = config->service_url;
    if (web[0] && strncmp(web, "http://", 7) != 0 && strncmp(web, "https://", 8) != 0)
        return rt_why_set(why, RT_EINVAL, "--admin-url begins with http:// or https://, not '%s'",
                          web);
    if (service[0] && strncmp(service, "pulsar://", 9) != 0 &&
        strncmp(service, "pulsar+ssl://", 13) != 0)
        return rt_why_set(why, RT_EINVAL,
                          "--service-url begins with pulsar:// or pulsar+ssl://, not '%s'",
                          service);
    if (strchr(config->user, ':') ||
        (config->user[0] && (config->auth_params[0] || config->auth_plugin[0])))
        return rt_why_set(why, RT_EINVAL,
                          "--user takes only a name, and excludes --token and --auth-plugin");
    if (cli_names_a_file(config->auth_params))
        return rt_why_set(why, RT_EINVAL, "%s is a file, not a token: write --token file:%s",
                          config->auth_params, config->auth_params);
    if (client_auth_kind_of(config->auth_plugin) != CLIENT_AUTH_OAUTH2) return RT_OK;
    rt_err err = client_credentials_check(config->auth_plugin, config->auth_params, why);
    return err ? rt_why_prefix(why, err, "--auth-params") : RT_OK;
}

static rt_err context_save(struct place *place, const struct cli_call *call, const char *name) {
    struct cli_call flags = *call;
    struct context_config config;
    struct rt_buf text = {0};
    flags.argc -= 2;
    flags.argv += 2;
    if (pulsar_config_load(&flags, command_name, &config, NULL, NULL))
        return rt_why_set(&place->why, RT_EINVAL, "nothing was saved");
    config_print(&config, &text);
    rt_err err = config_check(&config, &place->why);
    if (!err) err = file_put(place, name, ".conf", rt_buf_bytes(&text));
    rt_buf_fini(&text);
    rt_config_fini(&table, &config);
    return err;
}

// Removes a context, and deselects it if it is the current one. A missing current context would
// make every command fail.
static rt_err context_remove(struct place *place, const struct cli_call *call, const char *name) {
    struct rt_buf path = {0}, current = {0};
    rt_err err = RT_OK;
    if (client_conf_current(call->environment, &current) &&
        rt_bytes_equal(rt_buf_bytes(&current), rt_bytes_of(name)))
        err = rt_path_remove_now(place->machine, path_of(place, &path, "current", ""));
    if (!err) err = rt_path_remove_now(place->machine, path_of(place, &path, name, ".conf"));
    rt_buf_fini(&path);
    rt_buf_fini(&current);
    return err;
}

// Returns the name of an environment variable that overrides the context `name`, or NULL.
static const char *overruling_variable(const struct cli_call *call, struct rt_bytes name) {
    static const char *const addresses[] = {"GEMINGA_URL",
                                            "GEMINGA_url",
                                            "GEMINGA_ADMIN_URL",
                                            "GEMINGA_adminUrl",
                                            "GEMINGA_WEB_SERVICE_URL",
                                            "GEMINGA_webServiceUrl",
                                            "GEMINGA_SERVICE_URL",
                                            "GEMINGA_serviceUrl",
                                            "GEMINGA_METADATA_STORE_URL",
                                            "GEMINGA_metadataStoreUrl"};
    const char *context = client_conf_variable(call->environment, "GEMINGA_CONTEXT");
    if (context && !rt_bytes_equal(rt_bytes_of(context), name)) return "GEMINGA_CONTEXT";
    if (!context && client_conf_variable(call->environment, "PULSAR_CLIENT_CONF"))
        return "PULSAR_CLIENT_CONF";
    for (size_t i = 0; i < sizeof(addresses) / sizeof(addresses[0]); i++) {
        if (client_conf_variable(call->environment, addresses[i])) return addresses[i];
    }
    return NULL;
}

// Chooses a context. Refuses if a variable would overrule the choice, since the next command may
// delete something.
static rt_err context_select(struct place *place, const struct cli_call *call, const char *name) {
    const char *variable = overruling_variable(call, rt_bytes_of(name));
    if (!variable) return file_put(place, "current", "", rt_bytes_of(name));
    return rt_why_set(&place->why, RT_EINVAL,
                      "nothing was chosen, because the variable %s overrules the choice; run "
                      "'unset %s' first",
                      variable, variable);
}

static rt_err context_list(struct place *place, const struct cli_call *call) {
    struct rt_dir_listing listing = {0};
    struct rt_buf current = {0};
    const char *context = client_conf_variable(call->environment, "GEMINGA_CONTEXT");
    if (context) rt_buf_print(&current, "%s", context);
    bool has_current = context || client_conf_current(call->environment, &current);
    const char *variable = overruling_variable(call, rt_buf_bytes(&current));
    if (has_current && variable) {
        pulsar_complain(command_name, "the variable %s overrules the context '%.*s'", variable,
                        (int)current.size, (const char *)current.data);
        has_current = false;
    }
    if (rt_dir_list_now(place->machine, (const char *)place->folder.data, &listing, &place->why)) {
        rt_buf_fini(&current);
        return RT_OK;
    }
    for (size_t i = 0; i < listing.count; i++) {
        const char *name = listing.entries[i].name, *end = strstr(name, ".conf");
        if (!end || end[5]) continue;
        struct rt_bytes own = RT_BYTES(name, (size_t)(end - name));
        printf("%c %.*s\n", has_current && rt_bytes_equal(own, rt_buf_bytes(&current)) ? '*' : ' ',
               (int)own.size, name);
    }
    rt_dir_listing_fini(&listing);
    rt_buf_fini(&current);
    return RT_OK;
}

static rt_err context_dispatch(struct place *place, const struct cli_call *call) {
    const char *verb = call->argc ? call->argv[0] : "list",
               *name = call->argc > 1 ? call->argv[1] : "";
    if (strcmp(verb, "list") == 0) return context_list(place, call);
    if (!client_conf_name_is_valid(name))
        return rt_why_set(&place->why, RT_EINVAL, "a name is missing, or not valid: '%s'", name);
    if (strcmp(verb, "save") == 0) return context_save(place, call, name);
    if (!context_exists(place, name))
        return rt_why_set(&place->why, RT_ENOTFOUND,
                          "there is no context '%s'; 'geminga context list' lists them", name);
    if (strcmp(verb, "use") == 0) return context_select(place, call, name);
    return context_remove(place, call, name);
}

static int run_context(const struct cli_call *call) {
    static const char *const verbs[] = {"list", "save", "use", "remove"};
    enum { VERB_COUNT = sizeof(verbs) / sizeof(verbs[0]) };
    size_t verb = 0;
    while (call->argc && verb < VERB_COUNT && strcmp(verbs[verb], call->argv[0]) != 0) verb++;
    if (verb == VERB_COUNT)
        return cli_refuse_word(command_name, "command", call->argv[0], verbs, VERB_COUNT);
    struct place place = {.machine = NULL};
    rt_err err = client_conf_folder(call->environment, &place.folder)
                     ? cli_machine_open(&place.machine, &place.why)
                     : rt_why_set(&place.why, RT_EINVAL, "HOME is not set");
    if (!err) {
        err = context_dispatch(&place, call);
        rt_real_close(place.machine);
    }
    if (err)
        pulsar_complain(command_name, "%s", place.why.text[0] ? place.why.text : rt_err_text(err));
    rt_buf_fini(&place.folder);
    return err ? CLI_FAILED : CLI_OK;
}

const struct cli_command cli_command_context = {
    .name = command_name,
    .summary = "Save the addresses of clusters, and choose one for the other commands.",
    .usage = "list | save NAME [FLAGS] | use NAME | remove NAME",
    .about =
        "A context is a file as Pulsar's client.conf. The commands admin, users, status, produce, "
        "consume,\n"
        "read, perf, zk and the tools of bookie use it. GEMINGA_CONTEXT=NAME chooses another one\n"
        "for a single command. PULSAR_CLIENT_CONF overrules the chosen context, so 'use' fails "
        "while\n"
        "it is set. 'save' replaces the whole context. Example:\n"
        "  geminga context save prod --admin-url http://b1:8080,b2:8080 \\\n"
        "      --service-url pulsar://b1:6650,b2:6650 --metadata-store-url m1:2181,m2:2181,m3:2181",
    .options = &table,
    .run = run_context,
};
