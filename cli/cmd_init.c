// `geminga init`: creates the metadata of a new cluster, or writes the files of one of its
// machines.
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/bk_config.h"
#include "bookie/server/node/layout.h"
#include "cli/init_files.h"
#include "cli/shared/command.h"
#include "cli/shared/machine.h"
#include "cli/zk/zk_session.h"
#include "runtime/config/option_rows.h"

static const char command_name[] = "init";

struct init_config {
    char *file, *metadata_uri;
    uint64_t timeout_ms;
    bool if_missing;
    struct init_files_config files;
};

#define AT(member) offsetof(struct init_config, member)

// The first FILE_OPTION_COUNT options write files, and the first SECURE_OPTION_COUNT need --secure.
enum { SECURE_OPTION_COUNT = 6, FILE_OPTION_COUNT = 12 };
static const struct rt_option options[] = {
    BOOL_OPTION("secure", AT(files.is_secure), "false",
                "Make certificates and an administrator, and write files for servers that need TLS "
                "and a login on every port. Without --hosts they are for a standalone."),
    TEXT_OPTION("user", AT(files.user), "admin", "With --secure: name of the administrator."),
    TEXT_OPTION("passwordFile", AT(files.password_file), "",
                "With --secure: file with the administrator's password; - is stdin. Without it the "
                "terminal asks. Without a terminal a password is generated into admin.password."),
    TEXT_OPTION("names", AT(files.names), "",
                "With --secure: further names and addresses by which clients reach this machine, "
                "with commas."),
    TEXT_OPTION("authority", AT(files.authority), "",
                "With --secure: folder with the keys that sign certificates. Without it, authority "
                "in --config-dir."),
    BOOL_OPTION("renew", AT(files.renews), "false",
                "With --secure: only replace the certificates in --config-dir. Their keys and "
                "names stay, and --names are added."),
    TEXT_OPTION("hosts", AT(files.hosts), "",
                "Names or addresses of all machines, with commas, in the same order on each. The "
                "first three also run the metadata service."),
    TEXT_OPTION("host", AT(files.host), "",
                "The machine of --hosts whose files are written. Without it, this machine. For a "
                "standalone: the name by which other computers connect."),
    TEXT_OPTION("configDir", AT(files.config_dir), "",
                "Directory that the files are written to. Without it /etc/geminga, or for a "
                "standalone the working directory."),
    TEXT_OPTION(
        "dataDir", AT(files.data_dir), "",
        "Absolute path of the directory that the servers keep their data in. Without it "
        "/var/lib/geminga, or for a standalone outside /etc/geminga, data in --config-dir."),
    TEXT_OPTION("clusterName", AT(files.cluster), "",
                "Name of the cluster. Without it cluster-1, or standalone."),
    BOOL_OPTION("allProtocols", AT(files.serves_all_protocols), "false",
                "With --hosts: the brokers also serve Kafka, MQTT and AMQP."),
    TEXT_OPTION("config", AT(file), "",
                "bookkeeper.conf of the cluster's bookies. The address of the metadata service is "
                "read from it."),
    TEXT_OPTION("metadataServiceUri", AT(metadata_uri), "",
                "Metadata service and path of the new cluster, instead of those in --config. "
                "Without either it is zk+hierarchical://localhost:2181/ledgers."),
    DURATION_OPTION("timeout", AT(timeout_ms), "10000", RT_NS_PER_MS, 1, 3600000,
                    "Longest time to wait for the metadata service to start, or to reply."),
    BOOL_OPTION("ifMissing", AT(if_missing), "false",
                "Exit with status 0 if the cluster exists already."),
};

static const struct rt_option_table table = OPTION_TABLE("init", options);

struct making {
    struct bookie_layout layout;
    struct rt_machine *machine;
    struct rt_task start;
    struct rt_latch *made;
    rt_err err;
    struct rt_why why;
};

static void made(struct bookie_layout *layout, rt_err err, const char *why) {
    struct making *making = rt_container_of(layout, struct making, layout);
    making->err = err;
    snprintf(making->why.text, sizeof(making->why.text), "%s", why);
    rt_latch_open(making->made);
}

static void start(struct rt_task *task) {
    struct making *making = rt_container_of(task, struct making, start);
    bookie_layout_make(&making->layout, making->machine);
}

static rt_err layout_make(struct zk_session *session, const char *root, struct making *making) {
    making->layout = (struct bookie_layout){.client = session->client, .root = root, .done = made};
    making->machine = session->machine;
    cli_run_and_wait(session->loop, &making->start, start, &making->made);
    return making->err;
}

// The connection is lost at each change of the leader, which is likely while the servers start.
static int make(const struct init_config *config, const struct bookie_config *bookie) {
    enum { ATTEMPTS = 5 };
    const char *servers = bookie->servers, *root = bookie->root;
    struct rt_why why = {{0}};
    struct zk_session session;
    struct making making = {0};
    const struct zk_session_options with = {.servers = servers,
                                            .timeout_ms = config->timeout_ms,
                                            .auth = "",
                                            .security = bookie->security,
                                            .is_patient = true};
    rt_err err = RT_ERESET;
    unsigned attempts = 0;
    for (; err == RT_ERESET && attempts < ATTEMPTS; attempts++) {
        if (zk_session_open(&session, &with, &why)) {
            fprintf(stderr, "geminga init: %s\n", why.text);
            return CLI_FAILED;
        }
        err = layout_make(&session, root, &making);
        zk_session_close(&session);
    }
    if (!err) printf("created %s at %s, instance %s\n", root, servers, making.layout.instance);
    // An attempt whose reply was lost may have created the cluster.
    if (err == RT_EEXIST && (config->if_missing || attempts > 1)) return CLI_OK;
    if (err) fprintf(stderr, "geminga init: %s: %s\n", servers, making.why.text);
    return err ? CLI_FAILED : CLI_OK;
}

// Takes the URI from the flag, else from the file or the environment, else the default.
static rt_err bookie_keys_load(const struct cli_call *call, const struct init_config *config,
                               struct bookie_config *bookie) {
    struct rt_buf flag = {0};
    struct rt_config_report report = {0};
    rt_buf_print(&flag, "--metadataServiceUri=%s%c", config->metadata_uri, 0);
    const char *const flags[] = {(const char *)flag.data};
    const struct rt_config_source source = {.file = config->file[0] ? config->file : NULL,
                                            .environment = call->environment,
                                            .argc = config->metadata_uri[0] ? 1 : 0,
                                            .argv = flags};
    rt_err err = bookie_config_load(&source, bookie, &report);
    cli_print_report(command_name, &report);
    rt_config_report_fini(&report);
    rt_buf_fini(&flag);
    return err;
}

static int metadata_create(const struct cli_call *call, const struct init_config *config) {
    struct bookie_config bookie;
    int status = bookie_keys_load(call, config, &bookie) ? CLI_USAGE : make(config, &bookie);
    bookie_config_fini(&bookie);
    return status;
}

static bool has_flag(const struct cli_call *call, const struct rt_option *first, size_t count) {
    const struct rt_option_table part = {.name = command_name, .options = first, .count = count};
    for (int i = 0; i < call->argc; i++) {
        char name[64];
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(call->argv[i], "="), call->argv[i]);
        // Every flag of the table, and no other, takes "true" behind it as its value.
        if (rt_config_flag_width(&part, name, "true") == 2) return true;
    }
    return false;
}

// Only flags choose the task: the environment may have these names for a server.
static int task_run(const struct cli_call *call, const struct init_config *config) {
    if (!has_flag(call, options, FILE_OPTION_COUNT)) return metadata_create(call, config);
    if (!config->files.is_secure && has_flag(call, options + 1, SECURE_OPTION_COUNT - 1)) {
        fprintf(stderr,
                "geminga init: --user, --password-file, --names, --authority and --renew "
                "need --secure\n");
        return CLI_USAGE;
    }
    if (!has_flag(call, options + FILE_OPTION_COUNT, table.count - FILE_OPTION_COUNT))
        return init_files_write(&config->files);
    fprintf(stderr,
            "geminga init: the flags of --hosts and --secure cannot be used with --config, "
            "--metadata-service-uri, --timeout or --if-missing\n");
    return CLI_USAGE;
}

static int run_init(const struct cli_call *call) {
    struct init_config config = {0};
    struct rt_config_report report = {0};
    const struct rt_config_source source = {
        .environment = call->environment, .argc = call->argc, .argv = call->argv};
    rt_err err = rt_config_load(&table, &config, &source, &report, NULL, NULL);
    cli_print_report(command_name, &report);
    rt_config_report_fini(&report);
    if (err) return CLI_USAGE;
    int status = task_run(call, &config);
    rt_config_fini(&table, &config);
    return status;
}

const struct cli_command cli_command_init = {
    .name = command_name,
    .summary = "Write the files of a secure server or a new cluster, or create its metadata.",
    .usage = "--secure [FLAGS] | --hosts HOST,HOST,HOST [--secure] [FLAGS] | [FLAGS]",
    .about =
        "With --secure, it makes certificates and an administrator, and writes standalone.conf\n"
        "and client.conf. It prints how each kind of client connects, and never replaces a key:\n"
        "  geminga init --secure --host broker.example.com\n"
        "\n"
        "With --hosts, it writes zoo.cfg, bookkeeper.conf and broker.conf of one machine. It\n"
        "replaces only the unchanged samples of the package. Run the same command on each "
        "machine:\n"
        "  geminga init --hosts 10.0.0.1,10.0.0.2,10.0.0.3\n"
        "With --secure too, run it on the first machine, and copy the folder authority from there\n"
        "to the others before you run it on them.\n"
        "\n"
        "Without either, it creates the root path of the ledgers with available/, INSTANCEID and\n"
        "LAYOUT, like BookKeeper's tools. Missing parts of an incomplete cluster are added; a\n"
        "complete cluster is not changed. Bookies that are already running wait for this command,\n"
        "then continue. The service geminga-bookie runs it by itself.",
    .options = &table,
    .run = run_init,
};
