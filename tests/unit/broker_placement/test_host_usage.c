#include <criterion/criterion.h>
#include <string.h>

#include "broker/balancer/host_usage.h"

static const char stat_text[] = "cpu  100 50 50 5000 700 0 0 0 0 0\ncpu0 1 1\ncpu1 1 1\nintr 5\n";
static const char network_text[] =
    "Inter-|   Receive                     |  Transmit\n"
    " face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs\n"
    "    lo: 111 1 0 0 0 0 0 0 111 1 0 0 0 0 0 0\n"
    "  eth0:5000 9 0 0 0 0 0 0 7000 9 0 0 0 0 0 0\n";

static struct broker_host_files files(void) {
    return (struct broker_host_files){.proc_stat = stat_text,
                                      .statm = "9000 512 30 1 0 40 0\n",
                                      .meminfo = "MemTotal:       2097152 kB\nMemFree: 1 kB\n",
                                      .network = network_text};
}

Test(broker_host_usage, a_computer_has_all_its_processors_and_memory) {
    const struct broker_host_files read = files();
    struct broker_host_sample sample = {0};
    broker_host_parse(&read, &sample);
    cr_expect_float_eq(sample.cpu_s, 2, 1e-9);
    cr_expect_float_eq(sample.cpus, 2, 1e-9);
    cr_expect_float_eq(sample.memory_mib, 2, 1e-9);
    cr_expect_float_eq(sample.memory_mib_max, 2048, 1e-9);
}

Test(broker_host_usage, a_container_has_its_limits) {
    struct broker_host_files read = files();
    struct broker_host_sample sample = {0};
    read.group = (struct rt_cgroup){
        .cpus = 0.5, .cpu_s = 7, .memory_limit_bytes = 1 << 30, .memory_bytes = 5 << 20};
    broker_host_parse(&read, &sample);
    cr_expect_float_eq(sample.cpu_s, 7, 1e-9);
    cr_expect_float_eq(sample.cpus, 0.5, 1e-9);
    cr_expect_float_eq(sample.memory_mib_max, 1024, 1e-9);
    cr_expect_float_eq(sample.memory_mib, 5, 1e-9);
    read.group.cpus = 0;
    read.group.memory_limit_bytes = 0;
    broker_host_parse(&read, &sample);
    cr_expect_float_eq(sample.cpus, 2, 1e-9);
    cr_expect_float_eq(sample.memory_mib_max, 2048, 1e-9);
}

Test(broker_host_usage, a_pod_without_a_cpu_limit_is_measured_against_its_request) {
    struct broker_host_files read = files();
    struct broker_host_sample sample = {0};
    read.group.cpu_s = 7;
    read.cpu_request = "200";
    broker_host_parse(&read, &sample);
    cr_expect_float_eq(sample.cpus, 1, 1e-9);
    cr_expect_float_eq(sample.cpu_s, 7, 1e-9);
}

Test(broker_host_usage, network_interfaces_are_found_with_and_without_a_space) {
    struct rt_bytes name;
    double in_bytes, out_bytes;
    const char *at = broker_host_interface_parse(network_text, &name, &in_bytes, &out_bytes);
    cr_expect(rt_bytes_equal(name, RT_BYTES_LITERAL("lo")));
    at = broker_host_interface_parse(at, &name, &in_bytes, &out_bytes);
    cr_expect(rt_bytes_equal(name, RT_BYTES_LITERAL("eth0")));
    cr_expect_float_eq(in_bytes, 5000, 1e-9);
    cr_expect_float_eq(out_bytes, 7000, 1e-9);
    cr_expect_null(broker_host_interface_parse(at, &name, &in_bytes, &out_bytes));
}

Test(broker_host_usage, usage_is_the_difference_of_two_samples) {
    const struct broker_host_sample before = {.cpu_s = 10, .in_bytes = 1000},
                                    now = {
                                        .cpu_s = 13, .cpus = 2, .in_bytes = 11000, .kbit_max = 100};
    const struct rt_budget buffers = {.limit_bytes = 4 << 20, .used_bytes = 1 << 20};
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES];
    broker_host_usage(&before, &now, 2, &buffers, usage);
    cr_expect_float_eq(usage[BROKER_LOAD_CPU].used, 150, 1e-9);
    cr_expect_float_eq(usage[BROKER_LOAD_CPU].limit, 200, 1e-9);
    cr_expect_float_eq(usage[BROKER_LOAD_DIRECT_MEMORY].used, 1, 1e-9);
    cr_expect_float_eq(usage[BROKER_LOAD_BANDWIDTH_IN].used, 40, 1e-9);
    cr_expect_float_eq(usage[BROKER_LOAD_BANDWIDTH_OUT].used, 0, 1e-9);
}

Test(broker_host_usage, a_broker_never_uses_more_than_all_processors) {
    const struct broker_host_sample before = {.cpu_s = 10}, now = {.cpu_s = 14.1, .cpus = 2};
    const struct rt_budget buffers = {.limit_bytes = 1 << 20};
    struct broker_load_usage usage[BROKER_LOAD_RESOURCES];
    broker_host_usage(&before, &now, 2, &buffers, usage);
    cr_expect_float_eq(usage[BROKER_LOAD_CPU].used, 200, 1e-9);
}
