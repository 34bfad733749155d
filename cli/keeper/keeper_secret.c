#include "cli/keeper/keeper_secret.h"

#include <stdio.h>
#include <string.h>

#include "cli/keeper/keeper_api.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "k8s/keeper/objects.h"
#include "runtime/config/option_rows.h"
#include "runtime/json/base64_text.h"
#include "runtime/log.h"
#include "runtime/text/base64.h"

static const char command_name[] = "keeper fill-secret";

struct secret_options {
    char *name, *namespace, *printed_key, *api_server, *account_dir;
};

#define AT(member) offsetof(struct secret_options, member)

static const struct rt_option options[] = {
    TEXT_OPTION("name", AT(name), "", "Name of the secret."),
    TEXT_OPTION("namespace", AT(namespace), "", "Namespace of the secret."),
    TEXT_OPTION("print", AT(printed_key), "",
                "Key whose value in the secret goes to stdout afterwards."),
    TEXT_OPTION("apiServer", AT(api_server), "",
                "host:port of the API of Kubernetes. The default is the cluster of this pod."),
    TEXT_OPTION("accountDir", AT(account_dir), KEEPER_ACCOUNT_DIR,
                "Folder with the files token and ca.crt of the service account."),
};
static const struct rt_option_table table = OPTION_TABLE("keeper", options);

// Returns the data of a secret, or NULL after printing an error.
static json_t *files_read(const char *const *paths, size_t count) {
    json_t *data = json_object();
    for (size_t i = 0; i < count && data; i++) {
        struct rt_buf content = {0};
        const char *slash = strrchr(paths[i], '/');
        if (pulsar_file_read(command_name, paths[i], &content)) {
            json_object_set_new_nocheck(data, slash ? slash + 1 : paths[i],
                                        rt_json_base64(rt_buf_bytes(&content)));
        } else {
            json_decref(data);
            data = NULL;
        }
        rt_buf_fini(&content);
    }
    return data;
}

static rt_err secret_value_print(const struct secret_options *with, const json_t *kept,
                                 struct rt_why *why) {
    struct rt_buf value = {0};
    const char *text = keeper_text(kept, with->printed_key, NULL);
    if (!text[0] || rt_base64_decode(rt_bytes_of(text), &value)) {
        rt_buf_fini(&value);
        return rt_why_set(why, RT_ENOTFOUND, "the secret %s has data, but no key %s", with->name,
                          with->printed_key);
    }
    bool is_written = fwrite(value.data, 1, value.size, stdout) == value.size && !fflush(stdout);
    rt_buf_fini(&value);
    return is_written ? RT_OK : rt_why_set(why, RT_EIO, "stdout cannot be written");
}

static rt_err secret_fill(const struct secret_options *with, json_t *data,
                          const char *const *environment, struct rt_why *why) {
    struct rt_machine *machine = NULL;
    struct keeper_api api;
    json_t *kept = NULL;
    rt_err err = cli_machine_open(&machine, why);
    if (err) return err;
    err = keeper_api_init(&api, machine, with->api_server, with->account_dir, environment, why);
    if (!err)
        err = keeper_secret_fill(&api, with->namespace, with->name, json_incref(data), &kept, why);
    rt_real_close(machine);
    if (!err && with->printed_key[0]) err = secret_value_print(with, kept, why);
    json_decref(kept);
    return err;
}

static int files_store(const struct cli_call *call, const struct secret_options *with,
                       const char *const *paths, size_t count) {
    struct rt_why why = {{0}};
    if (!with->name[0] || !with->namespace[0] || !count) {
        pulsar_complain(command_name, "--name, --namespace and at least one file are needed");
        return CLI_USAGE;
    }
    json_t *data = files_read(paths, count);
    if (!data) return CLI_FAILED;
    rt_err err = secret_fill(with, data, call->environment, &why);
    json_decref(data);
    if (err) pulsar_complain(command_name, "%s", why.text);
    return err ? CLI_FAILED : CLI_OK;
}

static int run_secret(const struct cli_call *call) {
    struct secret_options with = {0};
    const char **paths = rt_alloc_zero((size_t)call->argc + 1, sizeof(paths[0]));
    size_t count = 0;
    int status = pulsar_config_load(call, command_name, &with, paths, &count);
    if (!status) {
        status = files_store(call, &with, paths, count);
        rt_config_fini(&table, &with);
    }
    rt_free(paths);
    return status;
}

const struct cli_command keeper_command_secret = {
    .name = "fill-secret",
    .summary = "Store files in an empty secret of Kubernetes.",
    .usage = "--namespace NAMESPACE --name SECRET [--print KEY] FILE...",
    .about =
        "Each file becomes a key with the file's name. The secret has to exist. If it has\n"
        "data, it stays as it is, so the command can be repeated.",
    .options = &table,
    .run = run_secret,
};
