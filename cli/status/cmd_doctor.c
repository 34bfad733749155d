#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/admin/admin_session.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/bundle.h"
#include "cli/status/doctor.h"
#include "runtime/digest/crc32c.h"
#include "runtime/host.h"

enum { NODE_SILENCE_S = 5, BUNDLE_REQUEST_S = 10 };

struct doctor_config {
    struct admin_access access;
    char *data_dir, *bundle, *servers;
};

static const struct rt_option options[] = {
    {.name = "dataDir",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct doctor_config, data_dir),
     .fallback = "data",
     .help = "Directory whose disk is tested. If it does not exist, its nearest parent is used."},
    {.name = "bundle",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct doctor_config, bundle),
     .fallback = "",
     .help = "Write a tar archive for a request for support to this file, which must not exist."},
    {.name = "servers",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct doctor_config, servers),
     .fallback = "",
     .help = "For --bundle: HTTP or metrics addresses of bookies, metadata servers and gateways, "
             "behind commas. They get the client certificate, and no password or token."},
    ADMIN_ACCESS_OPTIONS,
};
static const struct rt_option_table table = {
    .name = "doctor", .options = options, .count = sizeof(options) / sizeof(options[0])};

void doctor_fact_print(const char *name, const char *format, ...) {
    va_list args;
    va_start(args, format);
    printf("  %-18s ", name);
    vfprintf(stdout, format, args);
    printf("\n");
    va_end(args);
}

void doctor_warn(struct doctor *doctor, const char *format, ...) {
    va_list args;
    va_start(args, format);
    printf("  warning: ");
    vfprintf(stdout, format, args);
    printf("\n");
    va_end(args);
    doctor->warnings++;
}

static void show_program(void) {
    printf("program\n");
    doctor_fact_print("version", "%s", cli_version());
    doctor_fact_print("libraries", "nng %s, RocksDB %s", rt_version_nng(), rt_version_rocksdb());
    doctor_fact_print("compiler", "%s", rt_version_compiler());
    doctor_fact_print("CRC32C", "%s", rt_crc32c_implementation());
}

static int all_checks_run(const struct doctor_config *config, bool has_node) {
    struct doctor doctor = {.warnings = 0};
    struct rt_why why = {{0}};
    rt_err err = cli_machine_open(&doctor.machine, &why);
    if (err) {
        fprintf(stderr, "geminga doctor: %s\n", why.text);
        return CLI_FAILED;
    }
    show_program();
    doctor_host(&doctor);
    doctor_disk(&doctor, config->data_dir);
    rt_real_close(doctor.machine);
    doctor.machine = NULL;
    const int status = has_node ? doctor_server(&doctor, &config->access) : CLI_OK;
    printf("%u %s\n", doctor.warnings, doctor.warnings == 1 ? "warning" : "warnings");
    return status;
}

static int examine_host(const void *config) {
    return all_checks_run(config, false);
}

static int run_doctor(const struct cli_call *call) {
    struct doctor_config config;
    int status = pulsar_config_load(call, "doctor", &config, NULL, NULL);
    if (status) return status;
    if (!cli_has_flag(call, "--request-timeout") && !cli_has_flag(call, "--requestTimeout"))
        config.access.timeout_s = config.bundle[0] ? BUNDLE_REQUEST_S : NODE_SILENCE_S;
    // Checks a node only if a flag names one. A context's address is that of the cluster, not of a
    // node on this computer.
    const bool has_node = cli_has_flag(call, "--url") || cli_has_flag(call, "--admin-url") ||
                          cli_has_flag(call, "--adminUrl") ||
                          cli_has_flag(call, "--web-service-url") ||
                          cli_has_flag(call, "--webServiceUrl");
    if (config.bundle[0]) {
        status = bundle_write(&(struct bundle_request){config.bundle, config.servers,
                                                       &config.access, examine_host, &config});
    } else if (config.servers[0] || cli_has_flag(call, "--bundle")) {
        pulsar_complain("doctor", "the name of the archive is missing: give --bundle FILE");
        status = CLI_USAGE;
    } else {
        status = all_checks_run(&config, has_node);
    }
    rt_config_fini(&table, &config);
    return status;
}

const struct cli_command cli_command_doctor = {
    .name = "doctor",
    .summary = "Check this computer, its disk and a running node for problems.",
    .usage = "[FLAGS]",
    .about =
        "The disk test writes 7 MB to a file in the data directory and deletes it afterwards.\n"
        "Only with --url is a node examined, with the login and certificates of the context. The\n"
        "exit status is 1 if it shows no metrics within 5 s, or within a given --request-timeout.\n"
        "--bundle collects status, region status, the backups' runs, and each server's version,\n"
        "configuration, metrics and last warnings, without secrets or messages. It needs a\n"
        "superuser, lists what is missing, and exits with 0 if the archive is written. It waits\n"
        "10 s (--request-timeout) for an answer, and six times as long in all.",
    .options = &table,
    .run = run_doctor,
};
