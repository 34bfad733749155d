#include "cli/init_files.h"

#include <stdio.h>
#include <string.h>

#include "cli/shared/client_conf.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/address.h"
#include "runtime/digest/md5.h"
#include "runtime/file.h"
#include "runtime/host.h"
#include "runtime/ip.h"
#include "runtime/text/comma_list.h"

enum { META_SERVER_COUNT = 3, FILES_MAX = 3 };
// The services' user must be able to read what root writes here. The files have no secrets.
enum { FILE_MODE = 0644, FOLDER_MODE = 0755 };

struct host {
    const char *name;
    const char *in_url;  // an IPv6 address has brackets
};

struct file {
    const char *path;
    struct rt_buf text;
    bool is_current;  // the file has this text already
};

struct plan {
    const struct init_files_config *config;
    struct rt_arena arena;
    struct host *hosts;
    size_t host_count, own;
    struct file files[FILES_MAX];
    size_t file_count;
    struct rt_why why;
};

// HOSTS

static rt_err host_add(struct plan *plan, struct rt_bytes given) {
    struct rt_ip ip;
    char address[RT_IP_TEXT_SIZE];
    const char *name = rt_arena_text(&plan->arena, given);
    const bool is_address = rt_ip_parse(given, &ip);
    if (is_address ? rt_ip_is_unspecified(&ip) : !client_conf_name_is_valid(name))
        return rt_why_set(&plan->why, RT_EINVAL,
                          "--hosts: '%.200s' is not the name or address of a machine, without port",
                          name);
    if (is_address) {
        rt_ip_print(&ip, address);
        name = rt_arena_text(&plan->arena, rt_bytes_of(address));
    }
    for (size_t i = 0; i < plan->host_count; i++) {
        if (strcasecmp(plan->hosts[i].name, name) == 0)
            return rt_why_set(&plan->why, RT_EINVAL, "--hosts has %s twice", name);
    }
    plan->hosts[plan->host_count++] =
        (struct host){name, strchr(name, ':') ? rt_arena_print(&plan->arena, "[%s]", name) : name};
    return RT_OK;
}

static rt_err hosts_parse(struct plan *plan) {
    const char *rest = plan->config->hosts;
    plan->hosts = rt_arena_zero(&plan->arena, strlen(rest) + 1, sizeof(*plan->hosts));
    for (struct rt_bytes item = rt_comma_list_next(&rest); item.size;
         item = rt_comma_list_next(&rest)) {
        rt_err err = host_add(plan, item);
        if (err) return err;
    }
    if (plan->host_count >= META_SERVER_COUNT) return RT_OK;
    return rt_why_set(&plan->why, RT_EINVAL,
                      "--hosts needs three machines or more, so that a majority outlasts the loss "
                      "of one; on a single machine run 'geminga standalone'");
}

static rt_err named_host_find(struct plan *plan) {
    const char *wanted = plan->config->host;
    for (plan->own = 0; plan->own < plan->host_count; plan->own++) {
        const struct host *host = &plan->hosts[plan->own];
        if (strcasecmp(host->name, wanted) == 0 || strcmp(host->in_url, wanted) == 0) return RT_OK;
    }
    return rt_why_set(&plan->why, RT_EINVAL, "--host %.200s is not one of --hosts", wanted);
}

static rt_err own_host_find(struct plan *plan) {
    char address[RT_HOST_TEXT_SIZE];
    size_t matches = 0;
    bool is_loopback = false;
    for (size_t i = 0; i < plan->host_count; i++) {
        if (rt_host_listen_address(plan->hosts[i].name, address, NULL) ||
            !rt_host_has_address(address))
            continue;
        is_loopback = rt_host_is_loopback(address);
        plan->own = i;
        matches++;
    }
    if (matches != 1)
        return rt_why_set(&plan->why, RT_EINVAL,
                          "%s of --hosts is an address of this machine; choose one with --host",
                          matches ? "more than one" : "none");
    // Debian's /etc/hosts has the machine's own name at 127.0.1.1.
    if (is_loopback)
        return rt_why_set(&plan->why, RT_EINVAL,
                          "%s is a loopback address here, which the other machines cannot reach; "
                          "correct /etc/hosts, or give addresses in --hosts",
                          plan->hosts[plan->own].name);
    return RT_OK;
}

static rt_err flags_check(struct plan *plan) {
    const struct init_files_config *config = plan->config;
    if (!client_conf_name_is_valid(config->cluster))
        return rt_why_set(&plan->why, RT_EINVAL, "--cluster-name takes letters, digits and -_.");
    if (config->data_dir[0] != '/' || strpbrk(config->data_dir, ",#\\\r\n"))
        return rt_why_set(&plan->why, RT_EINVAL,
                          "--data-dir needs an absolute path without comma, # or backslash");
    if (!config->config_dir[0]) return rt_why_set(&plan->why, RT_EINVAL, "--config-dir is empty");
    rt_err err = hosts_parse(plan);
    if (err) return err;
    return config->host[0] ? named_host_find(plan) : own_host_find(plan);
}

// THE TEXTS

static struct rt_buf *file_add(struct plan *plan, const char *name) {
    struct file *file = &plan->files[plan->file_count++];
    file->path = rt_arena_print(&plan->arena, "%s/%s", plan->config->config_dir, name);
    rt_buf_print(&file->text, "# Written by 'geminga init' for %s.\n", plan->hosts[plan->own].name);
    return &file->text;
}

static void meta_servers_print(const struct plan *plan, const char *separator, struct rt_buf *out) {
    for (size_t i = 0; i < META_SERVER_COUNT; i++)
        rt_buf_print(out, "%s%s:2181", i ? separator : "", plan->hosts[i].in_url);
}

static void meta_file_add(struct plan *plan) {
    const char *own = plan->hosts[plan->own].name;
    struct rt_buf *out = file_add(plan, "zoo.cfg");
    rt_buf_print(out, "geminga.myid=%zu\n", plan->own + 1);
    rt_buf_print(out, "dataDir=%s/meta\n", plan->config->data_dir);
    rt_buf_print(out, "clientPort=2181\nclientPortAddress=%s\n", own);
    rt_buf_print(out, "admin.serverPort=8081\nadmin.serverAddress=%s\n", own);
    rt_buf_print(out, "tickTime=2000\ninitLimit=10\n");
    for (size_t i = 0; i < META_SERVER_COUNT; i++)
        rt_buf_print(out, "server.%zu=%s:2888:3888\n", i + 1, plan->hosts[i].in_url);
}

static void bookie_file_add(struct plan *plan) {
    const char *own = plan->hosts[plan->own].name, *data = plan->config->data_dir;
    struct rt_buf *out = file_add(plan, "bookkeeper.conf");
    rt_buf_print(out, "metadataServiceUri=zk+hierarchical://");
    meta_servers_print(plan, ";", out);
    rt_buf_print(out, "/ledgers\nlisteningInterface=%s\nadvertisedAddress=%s\n", own, own);
    rt_buf_print(out, "journalDirectories=%s/bookie/journal\n", data);
    rt_buf_print(out, "ledgerDirectories=%s/bookie/ledgers\n", data);
    rt_buf_print(out, "autoRecoveryDaemonEnabled=true\n");
    rt_buf_print(out, "httpServerEnabled=true\nhttpServerPort=8082\nhttpServerHost=%s\n", own);
}

static void broker_file_add(struct plan *plan) {
    static const char *const listeners[] = {"kafkaListeners=PLAINTEXT://:9092",
                                            "mqttListeners=mqtt://:1883",
                                            "amqpListeners=amqp://:5672"};
    const char *own = plan->hosts[plan->own].name;
    struct rt_buf *out = file_add(plan, "broker.conf");
    rt_buf_print(out, "clusterName=%s\nmetadataStoreUrl=zk:", plan->config->cluster);
    meta_servers_print(plan, ",", out);
    rt_buf_print(out, "\nbindAddress=%s\nadvertisedAddress=%s\n", own, own);
    rt_buf_print(out,
                 "metadataStoreSessionTimeoutMillis=10000\n"
                 "managedLedgerDefaultEnsembleSize=2\n"
                 "managedLedgerDefaultWriteQuorum=2\n"
                 "managedLedgerDefaultAckQuorum=2\n"
                 "\n# Further protocols. All brokers need the same listeners.\n");
    for (size_t i = 0; i < sizeof(listeners) / sizeof(listeners[0]); i++)
        rt_buf_print(out, "%s%s\n", plan->config->serves_all_protocols ? "" : "#", listeners[i]);
}

// WRITING

static bool is_sample(struct rt_bytes text) {
    uint8_t digest[RT_MD5_SIZE];
    struct rt_buf sum = {0};
    rt_md5_of(text, digest);
    for (size_t i = 0; i < RT_MD5_SIZE; i++) rt_buf_print(&sum, "%02x", digest[i]);
    bool is_known = rt_comma_list_has(INIT_SAMPLE_SUMS, rt_buf_bytes(&sum));
    rt_buf_fini(&sum);
    return is_known;
}

static rt_err existing_file_check(struct plan *plan, struct rt_machine *machine,
                                  struct file *file) {
    struct rt_buf text = {0};
    bool exists = false;
    rt_err err = rt_path_exists_now(machine, file->path, &exists);
    if (err) return rt_why_set(&plan->why, err, "%s: %s", file->path, rt_err_text(err));
    if (!exists) return RT_OK;
    err = rt_config_read_file(file->path, &text, &plan->why);
    file->is_current = !err && rt_bytes_equal(rt_buf_bytes(&text), rt_buf_bytes(&file->text));
    if (!err && !file->is_current && !is_sample(rt_buf_bytes(&text)))
        err = rt_why_set(&plan->why, RT_EEXIST,
                         "%s exists with other settings; edit it, or move it away", file->path);
    rt_buf_fini(&text);
    return err;
}

// Data of a standalone or of another cluster must not be opened under a new identity.
static rt_err existing_data_check(struct plan *plan, struct rt_machine *machine) {
    static const char *const folders[] = {"meta", "bookie"};
    for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]); i++) {
        const char *path =
            rt_arena_print(&plan->arena, "%s/%s", plan->config->data_dir, folders[i]);
        struct rt_dir_listing listing = {0};
        rt_err err = rt_dir_list_now(machine, path, &listing, &plan->why);
        bool has_data = false;
        for (size_t j = 0; j < listing.count; j++)
            has_data |= strcmp(listing.entries[j].name, "lost+found") != 0;
        rt_dir_listing_fini(&listing);
        if (err && err != RT_ENOTFOUND) return err;
        if (has_data)
            return rt_why_set(&plan->why, RT_EEXIST,
                              "%s has data of an earlier server; choose another --data-dir", path);
    }
    return RT_OK;
}

static rt_err folder_ensure(struct plan *plan, struct rt_machine *machine) {
    const char *path = plan->config->config_dir;
    bool exists = false;
    rt_err err = rt_path_exists_now(machine, path, &exists);
    if (err) return rt_why_set(&plan->why, err, "%s: %s", path, rt_err_text(err));
    err = rt_dir_create_now(machine, path, &plan->why);
    if (err || exists || rt_host_mode_set(path, FOLDER_MODE)) return err;
    return rt_why_set(&plan->why, RT_EIO, "%s: %s", path, rt_host_last_error());
}

static rt_err file_write(struct plan *plan, struct rt_machine *machine, const struct file *file) {
    const char *draft = rt_arena_print(&plan->arena, "%s.new", file->path);
    FILE *out = fopen(draft, "w");
    bool is_written = out && fwrite(file->text.data, file->text.size, 1, out) == 1;
    if (out && fclose(out)) is_written = false;
    if (!is_written || !rt_host_mode_set(draft, FILE_MODE))
        return rt_why_set(&plan->why, RT_EIO, "%s cannot be written: %s", file->path,
                          rt_host_last_error());
    rt_err err = rt_path_rename_now(machine, draft, file->path);
    if (err) return rt_why_set(&plan->why, err, "%s: %s", file->path, rt_err_text(err));
    printf("wrote %s\n", file->path);
    return RT_OK;
}

// Writes no file unless all may be written.
static rt_err files_write(struct plan *plan, struct rt_machine *machine) {
    bool are_current = true;
    for (size_t i = 0; i < plan->file_count; i++) {
        rt_err err = existing_file_check(plan, machine, &plan->files[i]);
        if (err) return err;
        are_current &= plan->files[i].is_current;
    }
    if (are_current) {
        printf("The files in %s are up to date.\n", plan->config->config_dir);
        return RT_OK;
    }
    rt_err err = existing_data_check(plan, machine);
    if (!err) err = folder_ensure(plan, machine);
    for (size_t i = 0; !err && i < plan->file_count; i++)
        err = file_write(plan, machine, &plan->files[i]);
    return err;
}

static void next_steps_print(const struct plan *plan) {
    const char *own = plan->hosts[plan->own].in_url, *folder = plan->config->config_dir;
    const bool has_meta = plan->own < META_SERVER_COUNT;
    printf("\nThe servers accept every client that reaches %s; see docs/security.md.\n", own);
    if (strcmp(folder, "/etc/geminga") != 0)
        printf("The services read these files from /etc/geminga.\n");
    printf(
        "Start them:\n"
        "  systemctl enable --now%s geminga-bookie geminga-broker\n"
        "When all machines run, check the cluster:\n"
        "  geminga status --admin-url http://%s:8080\n",
        has_meta ? " geminga-meta" : "", own);
}

static rt_err plan_run(struct plan *plan) {
    const struct rt_real_options options = {
        .loop_count = 1, .worker_count = 1, .logs_only_errors = true};
    struct rt_machine *machine = NULL;
    if (plan->own < META_SERVER_COUNT) meta_file_add(plan);
    bookie_file_add(plan);
    broker_file_add(plan);
    rt_err err = rt_real_open(&options, &machine, &plan->why);
    if (err) return err;
    rt_real_start(machine);
    err = files_write(plan, machine);
    rt_real_close(machine);
    if (!err) next_steps_print(plan);
    return err;
}

int init_files_write(const struct init_files_config *config) {
    struct plan plan = {.config = config};
    int status = flags_check(&plan) ? CLI_USAGE : CLI_OK;
    if (!status && plan_run(&plan)) status = CLI_FAILED;
    if (status) pulsar_complain("init", "%s", plan.why.text);
    for (size_t i = 0; i < plan.file_count; i++) rt_buf_fini(&plan.files[i].text);
    rt_arena_fini(&plan.arena);
    return status;
}
