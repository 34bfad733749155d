// bookkeeper.conf: every key is read, invalid values are refused with a reason, and derived
// settings are right.
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bookie/server/node/bk_config.h"

enum { LINE_SIZE = 256 };

struct loaded {
    struct bookie_config config;
    struct rt_config_report report;
    rt_err err;
};

static struct loaded load(const char *first, const char *second) {
    const char *const flags[] = {first, second};
    struct loaded l = {.err = RT_OK};
    const struct rt_config_source source = {.argc = !!first + !!second, .argv = flags};
    l.err = bookie_config_load(&source, &l.config, &l.report);
    rt_buf_append(&l.report.text, RT_BYTES("", 1));
    return l;
}

static void unload(struct loaded *l) {
    bookie_config_fini(&l->config);
    rt_config_report_fini(&l->report);
}

static void check_refused(const char *first, const char *second, const char *reason) {
    struct loaded l = load(first, second);
    const char *text = (const char *)l.report.text.data;
    cr_expect_eq(l.err, RT_EINVAL, "%s was taken", first);
    cr_expect(strstr(text, reason), "no '%s' in: %s", reason, text);
    unload(&l);
}

// Returns a valid value that differs from the default.
static void other_value(const struct rt_option *option, char value[LINE_SIZE]) {
    int64_t low = option->min ? option->min : 1;
    switch (option->type) {
    case RT_OPTION_BOOL:
        snprintf(value, LINE_SIZE, "%s", strcmp(option->fallback, "true") == 0 ? "false" : "true");
        return;
    case RT_OPTION_TEXT:
        if (strstr(option->name, "Threshold"))
            snprintf(value, LINE_SIZE, "0.%s", strstr(option->name, "minor") ? "15" : "93");
        else if (strstr(option->name, "Uri"))
            snprintf(value, LINE_SIZE, "zk://elsewhere:2181/other");
        else
            snprintf(value, LINE_SIZE, "/other");
        return;
    case RT_OPTION_INT:
    case RT_OPTION_SIZE:
    case RT_OPTION_DURATION:
        snprintf(value, LINE_SIZE, "%" PRId64, low + 1);
        if (strcmp(value, option->fallback) == 0) snprintf(value, LINE_SIZE, "%" PRId64, low + 2);
        return;
    case RT_OPTION_CHOICE: snprintf(value, LINE_SIZE, "%s", option->choices[1]); return;
    }
}

static void values_print(const char *flag, struct rt_buf *out) {
    struct loaded l = load(flag, NULL);
    cr_assert_not(l.err, "%s: %s", flag, (const char *)l.report.text.data);
    rt_config_print_values(&bookie_options, &l.config.values, out);
    rt_buf_append(out, RT_BYTES("", 1));
    unload(&l);
}

// Returns the number of lines that differ between two texts.
static unsigned lines_apart(const char *some, const char *others) {
    unsigned apart = 0;
    for (const char *at = some; *at;) {
        size_t size = strcspn(at, "\n") + 1;
        char line[LINE_SIZE] = {0};
        cr_assert_lt(size, sizeof(line));
        memcpy(line, at, size);
        apart += !strstr(others, line);
        at += size;
    }
    return apart;
}

// These keys are refused without other keys, or without their file.
static bool needs_more(const char *name) {
    static const char *const names[] = {"tlsProviderFactoryClass",
                                        "geminga.requireTls",
                                        "bookieAuthProviderFactoryClass",
                                        "authorizedRoles",
                                        "zkEnableSecurity",
                                        "zookeeper.client.secure",
                                        "geminga.metadataLoginFile",
                                        "java.security.auth.login.config"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(name, names[i]) == 0) return true;
    }
    return false;
}

Test(bookie_node_config, every_key_changes_only_its_own_value) {
    struct rt_buf plain = {0};
    values_print(NULL, &plain);
    for (size_t i = 0; i < bookie_options.count; i++) {
        const struct rt_option *option = &bookie_options.options[i];
        struct rt_buf changed = {0};
        char value[LINE_SIZE], flag[2 * LINE_SIZE];
        if (needs_more(option->name)) continue;
        other_value(option, value);
        snprintf(flag, sizeof(flag), "--%s=%s", option->name, value);
        values_print(flag, &changed);
        unsigned apart = lines_apart((const char *)changed.data, (const char *)plain.data);
        cr_expect_eq(apart, 1, "%s changed %u values", flag, apart);
        rt_buf_fini(&changed);
    }
    rt_buf_fini(&plain);
}

Test(bookie_node_config, every_form_of_the_metadata_address_is_accepted) {
    static const struct {
        const char *flag, *servers, *root;
    } cases[] = {
        {"--metadataServiceUri=zk+hierarchical://a:1;b:2/bk/ledgers", "a:1,b:2", "/bk/ledgers"},
        {"--metadataServiceUri=metadata-store:zk:a:1,b:2/ledgers/", "a:1,b:2", "/ledgers"},
        {"--metadataServiceUri=zk://a:1", "a:1", "/ledgers"},
        {"--zkServers=a:1,b:2", "a:1,b:2", "/ledgers"},
        {"--zkLedgersRootPath=/elsewhere", "localhost:2181", "/elsewhere"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct loaded l = load(cases[i].flag, NULL);
        cr_assert_not(l.err, "%s", cases[i].flag);
        cr_expect_str_eq(l.config.servers, cases[i].servers);
        cr_expect_str_eq(l.config.root, cases[i].root);
        unload(&l);
    }
    check_refused("--metadataServiceUri=etcd:http://a:1", NULL, "is not a metadata address");
    check_refused("--zkLedgersRootPath=ledgers", NULL, "with a slash in front");
}

Test(bookie_node_config, lists_of_directories_are_split_and_checked) {
    struct loaded l = load("--ledgerDirectories=/a/, /b", "--journalDirectory=/j1,/j2");
    cr_assert_not(l.err);
    cr_assert_eq(l.config.ledger_dir_count, 2);
    cr_expect_str_eq(l.config.ledger_dirs[0], "/a");
    cr_expect_str_eq(l.config.ledger_dirs[1], "/b");
    cr_expect_eq(l.config.journal_count, 2);
    cr_expect_str_eq(l.config.index_dir, "/a");
    unload(&l);
    check_refused("--ledgerDirectories=/a,/a/", NULL, "ledgerDirectories: /a is given twice");
    check_refused("--journalDirectories=,", NULL, "journalDirectories: no directory is given");
    check_refused("--indexDirectories=/a,/b", NULL, "indexDirectories: more than 1 directories");
}

Test(bookie_node_config, thresholds_must_be_ordered_fractions) {
    struct loaded l = load("--diskUsageThreshold=0.955f", "--diskUsageWarnThreshold=.5");
    cr_assert_not(l.err);
    cr_expect_eq(l.config.disk_full, 955);
    cr_expect_eq(l.config.disk_low, 955);
    cr_expect_eq(l.config.disk_warn, 500);
    unload(&l);
    check_refused("--diskUsageThreshold=95", NULL, "diskUsageThreshold: '95' is not a fraction");
    check_refused("--diskUsageThreshold=0.9", "--diskUsageLwmThreshold=0.91",
                  "diskUsageLwmThreshold is higher than diskUsageThreshold");
    check_refused("--minorCompactionThreshold=0.9", NULL,
                  "is higher than majorCompactionThreshold");
}

// KEYS OF BOOKKEEPER AND PULSAR

// The keys and values of Pulsar 4.0.4's bookkeeper.conf, without its comments.
static const char file_of_pulsar[] =
    "bookiePort=3181\n"
    "journalDirectory=data/bookkeeper/journal\n"
    "minUsableSizeForIndexFileCreation=1073741824\n"
    "advertisedAddress=\n"
    "allowLoopback=false\n"
    "bookieDeathWatchInterval=1000\n"
    "flushInterval=60000\n"
    "useHostNameAsBookieID=false\n"
    "gcWaitTime=900000\n"
    "gcOverreplicatedLedgerWaitTime=86400000\n"
    "numAddWorkerThreads=0\n"
    "numReadWorkerThreads=8\n"
    "numHighPriorityWorkerThreads=8\n"
    "maxPendingReadRequestsPerThread=2500\n"
    "maxPendingAddRequestsPerThread=10000\n"
    "readWorkerThreadsThrottlingEnabled=true\n"
    "enableBusyWait=false\n"
    "forceAllowCompaction=true\n"
    "auditorPeriodicBookieCheckInterval=86400\n"
    "rereplicationEntryBatchSize=100\n"
    "stickyReadSEnabled=true\n"
    "reorderReadSequenceEnabled=true\n"
    "openLedgerRereplicationGracePeriod=30000\n"
    "autoRecoveryDaemonEnabled=true\n"
    "lostBookieRecoveryDelay=0\n"
    "useV2WireProtocol=true\n"
    "reppDnsResolverClass=org.apache.pulsar.zookeeper.ZkBookieRackAffinityMapping\n"
    "serverTcpNoDelay=true\n"
    "nettyMaxFrameSizeBytes=5253120\n"
    "journalFormatVersionToWrite=5\n"
    "journalMaxSizeMB=2048\n"
    "journalMaxBackups=5\n"
    "journalPreAllocSizeMB=16\n"
    "journalWriteBufferSizeKB=64\n"
    "journalRemoveFromPageCache=true\n"
    "journalWriteData=true\n"
    "journalSyncData=true\n"
    "journalAdaptiveGroupWrites=true\n"
    "journalMaxGroupWaitMSec=1\n"
    "journalBufferedWritesThreshold=524288\n"
    "numJournalCallbackThreads=8\n"
    "journalAlignmentSize=4096\n"
    "journalFlushWhenQueueEmpty=false\n"
    "ledgerStorageClass=org.apache.bookkeeper.bookie.storage.ldb.DbLedgerStorage\n"
    "ledgerDirectories=data/bookkeeper/ledgers\n"
    "auditorPeriodicCheckInterval=604800\n"
    "openFileLimit=0\n"
    "fileInfoFormatVersionToWrite=0\n"
    "pageLimit=0\n"
    "zkLedgersRootPath=/ledgers\n"
    "logSizeLimit=1073741824\n"
    "entryLogFilePreallocationEnabled=true\n"
    "flushEntrylogBytes=33554432\n"
    "readBufferSizeBytes=4096\n"
    "writeBufferSizeBytes=65536\n"
    "compactionRate=1000\n"
    "minorCompactionThreshold=0.2\n"
    "minorCompactionInterval=3600\n"
    "compactionMaxOutstandingRequests=100000\n"
    "majorCompactionThreshold=0.5\n"
    "majorCompactionInterval=86400\n"
    "isThrottleByBytes=false\n"
    "compactionRateByEntries=1000\n"
    "compactionRateByBytes=1000000\n"
    "statsProviderClass=org.apache.bookkeeper.stats.prometheus.PrometheusMetricsProvider\n"
    "prometheusStatsHttpPort=8000\n"
    "readOnlyModeEnabled=true\n"
    "diskCheckInterval=10000\n"
    "metadataServiceUri=\n"
    "zkServers=localhost:2181\n"
    "zkTimeout=30000\n"
    "zkEnableSecurity=false\n"
    "httpServerEnabled=false\n"
    "httpServerPort=8000\n"
    "httpServerClass=org.apache.bookkeeper.http.vertx.VertxHttpServer\n"
    "dbStorage_writeCacheMaxSizeMb=\n"
    "dbStorage_readAheadCacheMaxSizeMb=\n"
    "dbStorage_readAheadCacheBatchSize=1000\n"
    "dbStorage_rocksDB_blockCacheSize=\n"
    "dbStorage_rocksDB_writeBufferSizeMB=64\n"
    "dbStorage_rocksDB_sstSizeInMB=64\n"
    "dbStorage_rocksDB_blockSize=65536\n"
    "dbStorage_rocksDB_bloomFilterBitsPerKey=10\n"
    "dbStorage_rocksDB_numLevels=-1\n"
    "dbStorage_rocksDB_numFilesInLevel0=4\n"
    "dbStorage_rocksDB_maxSizeInLevel1MB=256\n";

Test(bookie_node_config, bookkeeper_conf_of_pulsar_causes_no_warning) {
    struct loaded l = {.err = RT_OK};
    char path[] = "/tmp/geminga-config-XXXXXX";
    int fd = mkstemp(path);
    cr_assert_geq(fd, 0);
    cr_assert_eq(write(fd, file_of_pulsar, sizeof(file_of_pulsar) - 1),
                 (ssize_t)sizeof(file_of_pulsar) - 1);
    close(fd);
    const struct rt_config_source source = {.file = path};
    l.err = bookie_config_load(&source, &l.config, &l.report);
    unlink(path);
    cr_expect_eq(l.err, RT_OK);
    cr_expect_eq(l.report.text.size, 0, "%.*s", (int)l.report.text.size,
                 (const char *)l.report.text.data);
    cr_expect(l.config.values.auto_recovery);
    cr_expect_eq(l.config.values.compaction_bytes_per_s, 16 << 20, "it limits entries, not bytes");
    unload(&l);
}

// Settings that ask for unsupported protection prevent the start.
Test(bookie_node_config, unsupported_security_settings_are_refused) {
    check_refused("--bookieAuthProviderFactoryClass=com.example.Auth", NULL,
                  "clients of this bookie would not be authenticated");
    check_refused("--zkEnableSecurity=true", NULL, "needs an identity");
    check_refused("--authorizedRoles=broker", NULL, "every client could use this bookie");
    check_refused("--httpServerTlsEnable=true", NULL, "the HTTP port would not be encrypted");
    check_refused("--disableServerSocketBind=true", NULL, "the port for clients would be open");
}

Test(bookie_node_config, keys_without_effect_cause_one_warning) {
    struct loaded l = load("--extraServerComponents=com.example.Component", NULL);
    cr_expect_eq(l.err, RT_OK);
    cr_expect_eq(l.report.warnings, 1);
    cr_expect(strstr((const char *)l.report.text.data, "these components are not started"), "%s",
              (const char *)l.report.text.data);
    unload(&l);
}

// Container images of Pulsar and BookKeeper use such variables, and sizes with a unit.
Test(bookie_node_config, environment_variables_set_keys) {
    static const char *const environment[] = {"PULSAR_PREFIX_bookiePort=4181",
                                              "BK_zkServers=elsewhere:2181",
                                              "dbStorage_writeCacheMaxSizeMb=1G", NULL};
    struct loaded l = {.err = RT_OK};
    const struct rt_config_source source = {.environment = environment};
    l.err = bookie_config_load(&source, &l.config, &l.report);
    cr_expect_eq(l.err, RT_OK, "%.*s", (int)l.report.text.size, (const char *)l.report.text.data);
    cr_expect_eq(l.config.values.port, 4181);
    cr_expect_str_eq(l.config.servers, "elsewhere:2181");
    cr_expect_eq(l.config.values.write_cache_mb, 1024);
    unload(&l);
}

static void check_versions(const char *list, const char *used) {
    char flag[LINE_SIZE];
    const char *const flags[] = {
        "--tlsProviderFactoryClass=org.apache.bookkeeper.tls.TLSContextFactory",
        "--tlsKeyStore=/store.jks", flag};
    struct loaded l = {.err = RT_OK};
    const struct rt_config_source source = {.argc = 3, .argv = flags};
    snprintf(flag, sizeof(flag), "--tlsEnabledProtocols=%s", list);
    cr_assert_not(bookie_config_load(&source, &l.config, &l.report), "%s", list);
    cr_expect_str_eq(l.config.tls.versions, used, "%s: %s", list, l.config.tls.versions);
    unload(&l);
}

// BookKeeper's tests and many files for Java bookies name both.
Test(bookie_node_config, unsafe_tls_versions_are_left_out_if_others_are_named) {
    check_versions("TLSv1.2,TLSv1.1", "TLSv1.2");
    check_versions("SSLv2Hello, TLSv1, TLSv1.1, TLSv1.2 , TLSv1.3", "TLSv1.2,TLSv1.3");
    check_versions("TLSv1.3", "TLSv1.3");
    check_versions("TLSv1.1", "TLSv1.1");  // refused when the certificates are read
}
