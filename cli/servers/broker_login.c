#include "cli/servers/broker_login.h"

#include <string.h>

#include "broker/auth/own_login.h"
#include "runtime/mem.h"
#include "runtime/text_file.h"
#include "runtime/tls/tls_keys.h"

enum { SECRET_BYTES = 32, SECRET_SIZE_MIN = 32, FILE_SIZE_MAX = 4096 };

static void warning_add(struct rt_config_report *report, const char *key, const char *text) {
    rt_buf_print(&report->text, "%s: warning: %s\n", key, text);
    report->warnings++;
}

void cli_unused_logins_report(const struct broker_config *config, struct rt_config_report *report) {
    static const char text[] =
        "has no effect without authenticationEnabled=true: every client may connect";
    if (config->authenticates) return;
    if (config->auth_providers[0]) warning_add(report, "authenticationProviders", text);
    if (config->passwords && config->passwords[0]) warning_add(report, "basicAuthConf", text);
}

rt_err cli_broker_secret_generate(struct rt_buf *secret, struct rt_why *why) {
    struct rt_buf random = {0};
    rt_err err = rt_key_random(SECRET_BYTES, &random);
    for (size_t i = 0; i < random.size; i++) rt_buf_print(secret, "%02x", random.data[i]);
    rt_buf_fini(&random);
    return err ? rt_why_set(why, err, "the system gives no random numbers") : RT_OK;
}

// Turns the lines of the file into a list with commas.
static rt_err secrets_read(const char *path, struct rt_buf *secrets, struct rt_why *why) {
    static const char digits[] =
        "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz+/=-_";
    rt_err err = rt_text_file_read(path, FILE_SIZE_MAX, secrets, why);
    if (err) return err;
    char *at = (char *)secrets->data;
    do {
        size_t size = strspn(at, digits), end = strspn(at + size, "\n ");
        if (size < SECRET_SIZE_MIN || (!end && at[size]))
            return rt_why_set(why, RT_EINVAL,
                              "%s: each line needs 32 or more letters and digits, as from "
                              "'openssl rand -hex 32'",
                              path);
        memset(at + size, ',', end);
        at += size + end;
    } while (*at);
    return RT_OK;
}

rt_err cli_broker_login_open(struct broker_config *config, bool is_standalone,
                             struct rt_config_report *report, struct rt_why *why) {
    struct broker_config_process *process = &config->process;
    struct rt_buf secrets = {0};
    rt_err err = RT_OK;
    process->shares_secrets = config->broker_secret_file[0] != '\0';
    if (process->shares_secrets)
        err = secrets_read(config->broker_secret_file, &secrets, why);
    else if (config->authenticates)
        err = cli_broker_secret_generate(&secrets, why);
    if (!err && secrets.size) process->secrets = rt_strdup((const char *)secrets.data);
    rt_buf_fini(&secrets);
    cli_unused_logins_report(config, report);
    if (config->authenticates && !is_standalone && !broker_has_shared_login(config))
        warning_add(report, "authenticationEnabled",
                    "other brokers will refuse this one, so dead letters, half messages and "
                    "transactions between them stall: give all brokers one "
                    "geminga.brokerSecretFile, or set brokerClientAuthenticationPlugin");
    return err ? rt_why_prefix(why, err, "geminga.brokerSecretFile") : RT_OK;
}

void cli_broker_login_close(struct broker_config *config) {
    rt_free((char *)config->process.secrets);
    config->process.secrets = NULL;
}
