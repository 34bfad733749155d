#include "cli/shared/pulsar_auth.h"

#include <stdio.h>
#include <string.h>

#include "cli/shared/password.h"
#include "cli/shared/unknown_word.h"
#include "client/auth_params.h"
#include "client/credentials.h"
#include "runtime/json/json.h"
#include "runtime/small_file.h"
#include "runtime/text_file.h"

static rt_err token_set(struct pulsar_auth *auth, struct rt_bytes token, struct rt_why *why) {
    while (token.size && token.data[token.size - 1] <= ' ') token.size--;
    for (size_t i = 0; i < token.size; i++) {
        if (token.data[i] <= ' ') return rt_why_set(why, RT_EINVAL, "the token contains spaces");
    }
    auth->plugin = token.size ? "token" : NULL;
    auth->params = token.size ? rt_arena_text(&auth->arena, token) : NULL;
    return RT_OK;
}

// A regular file is read again for each connection, so that a command outlasts its first token.
static rt_err token_file_read(struct pulsar_auth *auth, const char *path, struct rt_why *why) {
    struct rt_buf content = {0};
    rt_err err = rt_text_file_read(path, RT_SMALL_FILE_SIZE_MAX, &content, why);
    if (!err) err = token_set(auth, rt_buf_bytes(&content), why);
    rt_buf_fini(&content);
    if (!err && auth->plugin && strcmp(path, "-") != 0 && rt_text_file_is_regular(path))
        auth->params = rt_arena_print(&auth->arena, "file://%s", path);
    return err;
}

static rt_err token_read(struct pulsar_auth *auth, const char *given, struct rt_why *why) {
    const char *member = *given == '{' ? client_auth_param_in(&auth->arena, given, "token") : NULL;
    if (member) return token_set(auth, rt_bytes_of(member), why);
    if (*given == '{' && strstr(given, "issuer"))
        return rt_why_set(why, RT_EINVAL, "these parameters need --auth-plugin oauth2");
    if (strncmp(given, "token:", strlen("token:")) == 0) given += strlen("token:");
    const char *path = client_auth_file_path(given);
    if (path) return token_file_read(auth, path, why);
    if (!cli_names_a_file(given)) return token_set(auth, rt_bytes_of(given), why);
    return rt_why_set(why, RT_EINVAL, "%s is a file, not a token: write --token file:%s", given,
                      given);
}

// Commands also take other spellings of the plugins for tokens and passwords.
static const char *plugin_normalize(const char *plugin) {
    if (!*plugin) return "token";
    if (client_auth_kind_of(plugin) != CLIENT_AUTH_UNKNOWN) return plugin;
    if (strcasestr(plugin, "oauth2")) return "oauth2";
    if (strcasestr(plugin, "basic")) return "basic";
    if (strcasestr(plugin, "AuthenticationTls")) return "tls";
    return strcasestr(plugin, "token") ? "token" : plugin;
}

static rt_err plugin_read(struct pulsar_auth *auth, struct rt_why *why) {
    enum client_auth_kind kind = client_auth_kind_of(auth->plugin);
    if (kind == CLIENT_AUTH_TOKEN) return token_read(auth, auth->params, why);
    if (kind == CLIENT_AUTH_UNKNOWN)
        return rt_why_set(why, RT_EINVAL,
                          "--auth-plugin '%s' is not supported: use token, oauth2, basic or tls",
                          auth->plugin);
    if (kind == CLIENT_AUTH_BASIC &&
        !(client_auth_param_in(&auth->arena, auth->params, "userId") &&
          client_auth_param_in(&auth->arena, auth->params, "password")))
        return rt_why_set(why, RT_EINVAL,
                          "--auth-params needs {\"userId\":\"NAME\",\"password\":\"PASSWORD\"}");
    rt_err err = client_credentials_check(auth->plugin, auth->params, why);
    if (kind == CLIENT_AUTH_NONE) auth->plugin = auth->params = NULL;
    return err ? rt_why_prefix(why, err, "--auth-params") : RT_OK;
}

static rt_err user_read(struct pulsar_auth *auth, struct pulsar_auth_flags flags,
                        struct rt_why *why) {
    const char *password = NULL;
    struct rt_buf params = {0};
    if (!flags.user[0])
        return rt_why_set(why, RT_EINVAL,
                          "--password-file is for the login of --user, which is missing");
    if (flags.plugin[0] || flags.params[0])
        return rt_why_set(why, RT_EINVAL, "give --user, or --token or --auth-plugin, not both");
    if (strchr(flags.user, ':'))
        return rt_why_set(why, RT_EINVAL,
                          "--user takes only the name; the password comes from the terminal or "
                          "from --password-file");
    rt_err err = cli_password_read(flags.password_file, flags.user, &auth->arena, &password, why);
    if (err) return err;
    json_t *pair = json_pack("{s:s,s:s}", "userId", flags.user, "password", password);
    if (!pair) return rt_why_set(why, RT_EINVAL, "--user is not text in UTF-8");
    rt_json_print(pair, &params);
    auth->plugin = "basic";
    auth->params = rt_arena_text(&auth->arena, rt_buf_bytes(&params));
    json_decref(pair);
    rt_buf_fini(&params);
    return RT_OK;
}

rt_err pulsar_auth_read(struct pulsar_auth *auth, struct pulsar_auth_flags flags,
                        struct rt_why *why) {
    *auth = (struct pulsar_auth){.plugin = plugin_normalize(flags.plugin), .params = flags.params};
    rt_err err = flags.user[0] || flags.password_file[0] ? user_read(auth, flags, why)
                                                         : plugin_read(auth, why);
    if (err) pulsar_auth_fini(auth);
    return err;
}

// Geminga (broker_auth_identify) ends a refusal with the kinds of login that it accepts. Other
// servers do not.
const char *pulsar_auth_advice(const char *reason, bool is_anonymous) {
    const char *taken = strstr(reason, "; the server takes ");
    bool takes_passwords = !taken || strstr(taken, "password");
    bool takes_tokens = !taken || strstr(taken, "token");
    if (!taken && !is_anonymous) return "";
    if (takes_passwords && takes_tokens)
        return "; log in with --user NAME, or give a token with --token file:PATH";
    if (takes_passwords) return "; log in with --user NAME";
    if (takes_tokens) return "; give a token with --token file:PATH";
    return "; give --tls-certificate-file-path and --tls-key-file-path";
}

struct rt_tls pulsar_auth_tls(struct pulsar_auth *auth, struct pulsar_tls_flags flags) {
    // The system's trusted certificates on Debian and other distributions.
    const char *trust = flags.allow_insecure ? NULL : "/etc/ssl/certs/ca-certificates.crt";
    struct rt_tls tls = {.ca_file = flags.ca_file[0] ? flags.ca_file : trust,
                         .cert_file = flags.cert_file[0] ? flags.cert_file : NULL,
                         .key_file = flags.key_file[0] ? flags.key_file : NULL,
                         .verify_peer = !flags.allow_insecure,
                         .any_server_name = !flags.verify_host,
                         .any_name_setting = "--tls-enable-hostname-verification=false"};
    client_auth_set_certificate(&auth->arena, auth->plugin, auth->params, &tls);
    return tls;
}

void pulsar_auth_fini(struct pulsar_auth *auth) {
    rt_arena_fini(&auth->arena);
    *auth = (struct pulsar_auth){0};
}
