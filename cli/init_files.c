#include "cli/init_files.h"

#include <stdio.h>
#include <string.h>

#include "broker/auth/user.h"
#include "cli/init_plan.h"
#include "cli/shared/client_conf.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/address.h"
#include "runtime/digest/md5.h"
#include "runtime/file.h"
#include "runtime/host.h"
#include "runtime/ip.h"
#include "runtime/text/comma_list.h"

// HOSTS

// Returns the name in its usual form, or NULL if it is invalid.
static const char *name_parse(struct init_plan *plan, const char *flag, struct rt_bytes given) {
    struct rt_ip ip;
    char address[RT_IP_TEXT_SIZE];
    const char *name = rt_arena_text(&plan->arena, given);
    const bool is_address = rt_ip_parse(given, &ip);
    if (is_address ? rt_ip_is_unspecified(&ip) : !client_conf_name_is_valid(name)) {
        RT_IGNORE(rt_why_set(&plan->why, RT_EINVAL,
                             "%s: '%.200s' is not the name or address of a machine, without port",
                             flag, name));
        return NULL;
    }
    if (!is_address) return name;
    rt_ip_print(&ip, address);
    return rt_arena_text(&plan->arena, rt_bytes_of(address));
}

static rt_err host_add(struct init_plan *plan, struct rt_bytes given) {
    const char *name = name_parse(plan, plan->is_standalone ? "--host" : "--hosts", given);
    if (!name) return RT_EINVAL;
    for (size_t i = 0; i < plan->host_count; i++) {
        if (strcasecmp(plan->hosts[i].name, name) == 0)
            return rt_why_set(&plan->why, RT_EINVAL, "--hosts has %s twice", name);
    }
    plan->hosts[plan->host_count++] = (struct init_host){
        name, strchr(name, ':') ? rt_arena_print(&plan->arena, "[%s]", name) : name};
    return RT_OK;
}

static rt_err hosts_parse(struct init_plan *plan) {
    const char *rest = plan->config->hosts;
    plan->hosts = rt_arena_zero(&plan->arena, strlen(rest) + 1, sizeof(*plan->hosts));
    for (struct rt_bytes item = rt_comma_list_next(&rest); item.size;
         item = rt_comma_list_next(&rest)) {
        rt_err err = host_add(plan, item);
        if (err) return err;
    }
    if (plan->host_count >= INIT_META_SERVERS) return RT_OK;
    return rt_why_set(&plan->why, RT_EINVAL,
                      "--hosts needs three machines or more, so that a majority outlasts the loss "
                      "of one; on a single machine run 'geminga standalone'");
}

static rt_err own_host_find_by_flag(struct init_plan *plan) {
    const char *wanted = plan->config->host;
    for (plan->own = 0; plan->own < plan->host_count; plan->own++) {
        const struct init_host *host = &plan->hosts[plan->own];
        if (strcasecmp(host->name, wanted) == 0 || strcmp(host->in_url, wanted) == 0) return RT_OK;
    }
    return rt_why_set(&plan->why, RT_EINVAL, "--host %.200s is not one of --hosts", wanted);
}

static rt_err own_host_find(struct init_plan *plan) {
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

// FLAGS

static rt_err names_parse(struct init_plan *plan) {
    const char *rest = plan->config->names;
    plan->names = "";
    for (struct rt_bytes item; (item = rt_comma_list_next(&rest)).size;) {
        const size_t wildcard = rt_bytes_starts_with(item, RT_BYTES_LITERAL("*.")) ? 2 : 0;
        const char *name = name_parse(plan, "--names", rt_bytes_skip(item, wildcard));
        if (!name) return RT_EINVAL;
        plan->names =
            rt_arena_print(&plan->arena, "%s,%s%s", plan->names, wildcard ? "*." : "", name);
    }
    return RT_OK;
}

static bool is_config_safe_path(const char *path) {
    return path && path[0] == '/' && !strpbrk(path, ",#\\\r\n");
}

static rt_err folders_choose(struct init_plan *plan) {
    const struct init_files_config *config = plan->config;
    plan->folder = config->config_dir[0] ? config->config_dir
                   : plan->is_standalone ? "."
                                         : INIT_SERVICE_DIR;
    if (config->is_secure) {
        plan->folder = init_path_absolute(plan, plan->folder);
        if (!is_config_safe_path(plan->folder))
            return rt_why_set(&plan->why, RT_EINVAL,
                              "--config-dir needs a path without comma, # or backslash");
        plan->authority = config->authority[0] ? init_path_absolute(plan, config->authority)
                                               : init_path(plan, plan->folder, "authority");
        if (!plan->authority)
            return rt_why_set(&plan->why, RT_EINVAL, "--authority needs an absolute path here");
    }
    plan->data_dir = config->data_dir[0] ? config->data_dir : "/var/lib/geminga";
    if (plan->is_standalone && config->data_dir[0])
        plan->data_dir = init_path_absolute(plan, config->data_dir);
    else if (plan->is_standalone && strcmp(plan->folder, INIT_SERVICE_DIR) != 0)
        plan->data_dir = init_path(plan, plan->folder, "data");
    if (is_config_safe_path(plan->data_dir)) return RT_OK;
    return rt_why_set(&plan->why, RT_EINVAL,
                      "--data-dir needs an absolute path without comma, # or backslash");
}

static rt_err flags_check(struct init_plan *plan) {
    const struct init_files_config *config = plan->config;
    const char *fault = broker_user_name_fault(rt_bytes_of(config->user));
    plan->is_standalone = config->is_secure && !config->hosts[0];
    if (config->cluster[0] && !client_conf_name_is_valid(config->cluster))
        return rt_why_set(&plan->why, RT_EINVAL, "--cluster-name takes letters, digits and -_.");
    if (config->is_secure && (fault || strpbrk(config->user, " #\\")))
        return rt_why_set(&plan->why, RT_EINVAL, "--user: %s",
                          fault ? fault : "the first user's name has no space, # or backslash");
    rt_err err = folders_choose(plan);
    if (!err && config->is_secure) err = names_parse(plan);
    if (err || config->renews) return err;
    if (plan->is_standalone) {
        plan->hosts = rt_arena_zero(&plan->arena, 1, sizeof(*plan->hosts));
        return host_add(plan, rt_bytes_of(config->host[0] ? config->host : "localhost"));
    }
    err = hosts_parse(plan);
    if (err) return err;
    return config->host[0] ? own_host_find_by_flag(plan) : own_host_find(plan);
}

// WRITING

static bool is_unmodified_sample_config(struct rt_bytes text) {
    uint8_t digest[RT_MD5_SIZE];
    struct rt_buf sum = {0};
    rt_md5_of(text, digest);
    for (size_t i = 0; i < RT_MD5_SIZE; i++) rt_buf_print(&sum, "%02x", digest[i]);
    bool is_known = rt_comma_list_has(INIT_SAMPLE_SUMS, rt_buf_bytes(&sum));
    rt_buf_fini(&sum);
    return is_known;
}

static rt_err existing_file_check(struct init_plan *plan, struct init_file *file) {
    const char *path = init_path(plan, plan->folder, file->name);
    struct rt_bytes text;
    rt_err err = init_file_read(plan, path, &text);
    if (err || !text.data) return err;
    file->is_current = rt_bytes_equal(text, rt_buf_bytes(&file->text));
    if (file->is_current || is_unmodified_sample_config(text)) return RT_OK;
    return rt_why_set(&plan->why, RT_EEXIST,
                      "%s exists with other settings; edit it, or move it away", path);
}

// Refuses existing data: that of a standalone or of another cluster must not be opened under a new
// identity.
static rt_err existing_data_check(struct init_plan *plan) {
    static const char *const folders[] = {"meta", "bookie"};
    for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]); i++) {
        const char *path = init_path(plan, plan->data_dir, folders[i]);
        struct rt_dir_listing listing = {0};
        rt_err err = rt_dir_list_now(plan->machine, path, &listing, &plan->why);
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

// Writes no file unless all may be written. A standalone may already have data, which it keeps when
// it is secured.
static rt_err files_write(struct init_plan *plan) {
    bool are_current = true;
    init_texts_build(plan);
    for (size_t i = 0; i < plan->file_count; i++) {
        rt_err err = existing_file_check(plan, &plan->files[i]);
        if (err) return err;
        are_current &= plan->files[i].is_current;
    }
    rt_err err = are_current || plan->is_standalone ? RT_OK : existing_data_check(plan);
    if (!err) err = init_folder_ensure(plan, plan->folder, INIT_PUBLIC);
    if (!err && plan->config->is_secure) err = init_secrets_write(plan);
    for (size_t i = 0; !err && !are_current && i < plan->file_count; i++) {
        const char *path = init_path(plan, plan->folder, plan->files[i].name);
        err = init_file_write(plan, path, INIT_PUBLIC, rt_buf_bytes(&plan->files[i].text));
        if (!err) printf("wrote %s\n", path);
    }
    if (err) return err;
    if (are_current) printf("The files in %s are up to date.\n", plan->folder);
    init_next_steps_print(plan);
    return RT_OK;
}

static rt_err plan_run(struct init_plan *plan) {
    rt_err err = cli_machine_open(&plan->machine, &plan->why);
    if (err) return err;
    err = plan->config->renews ? init_secrets_write(plan) : files_write(plan);
    if (!err && plan->config->renews) printf("Running servers use the new files within 10 s.\n");
    rt_real_close(plan->machine);
    return err;
}

int init_files_write(const struct init_files_config *config) {
    struct init_plan plan = {.config = config};
    int status = flags_check(&plan) ? CLI_USAGE : CLI_OK;
    if (!status && plan_run(&plan)) status = CLI_FAILED;
    if (status) pulsar_complain("init", "%s", plan.why.text);
    for (size_t i = 0; i < plan.file_count; i++) rt_buf_fini(&plan.files[i].text);
    rt_arena_fini(&plan.arena);
    return status;
}
