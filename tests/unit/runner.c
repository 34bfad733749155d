// The main function of every Criterion program. Assertions, messages and test options are
// Criterion's; this file replaces its runner, which talks to test processes over sockets. That
// runner sometimes waits for ever for a lost message, ThreadSanitizer cannot follow it, and it
// passes tests whose process crashes after the last assertion. Here each test runs in a fork and
// passes by its exit status.
//
//   PROGRAM [--filter PATTERN] [--skip PATTERN]... [--seeded] [--jobs N | -jN] [--tap FILE]
//           [--list]
//
// PATTERN is a shell pattern, matched against SUITE/TEST. --seeded selects the tests that take
// their seeds from tests/lib/seeds.h. Parameterized tests and theories are not supported and are
// reported as failed.
#include <criterion/criterion.h>
#include <errno.h>
#include <fnmatch.h>
#include <getopt.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/seeds.h"

enum { TIMEOUT_DEFAULT_S = 300, SKIPPED = 77, JOBS_MAX = 64, SKIPS_MAX = 64, STATUS_NOT_RUN = -1 };

// The linker places pointers to all tests of the program between these two symbols.
extern struct criterion_test *__start_cr_tst[];
extern struct criterion_test *__stop_cr_tst[];
extern struct criterion_suite *__start_cr_sts[] __attribute__((weak));
extern struct criterion_suite *__stop_cr_sts[] __attribute__((weak));

// The test that runs in this process. Set only in forked test processes.
static const struct criterion_test *running;
static const struct criterion_suite *running_suite;
static bool failed;

void criterion_send_assert(struct criterion_assert_stats *stats) {
    if (stats->passed) return;
    failed = true;
    fprintf(stderr, "%s:%u: %s\n", stats->file, stats->line, stats->message);
}

void cri_asserts_passed_incr(void) {
}

void criterion_continue_test(void) {
}

void criterion_abort_test(void) {
    fflush(NULL);
    _exit(1);
}

void criterion_skip_test(const char *format, ...) {
    (void)format;
    _exit(SKIPPED);
}

__attribute__((format(printf, 1, 2))) void criterion_test_die(const char *format, ...) {
    va_list args;
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    criterion_abort_test();
}

void criterion_internal_test_setup(void) {
    if (running_suite && running_suite->data->init) running_suite->data->init();
    if (running->data->init) running->data->init();
}

void criterion_internal_test_main(void (*body)(void)) {
    body();
}

void criterion_internal_test_teardown(void) {
    if (running->data->fini) running->data->fini();
    if (running_suite && running_suite->data->fini) running_suite->data->fini();
}

static const struct criterion_suite *suite_of(const struct criterion_test *test) {
    for (struct criterion_suite **s = __start_cr_sts; s < __stop_cr_sts; s++) {
        if (*s && strcmp((*s)->name, test->category) == 0) return *s;
    }
    return NULL;
}

// The options of a test (.signal, .exit_code, .timeout). Options that a test does not set come from
// its suite.
struct requested {
    int signal;
    int exit_code;
    unsigned timeout_s;
    bool disabled;
};

static struct requested options_of(const struct criterion_test *test) {
    static const struct criterion_test_extra_data nothing;
    const struct criterion_suite *suite = suite_of(test);
    const struct criterion_test_extra_data *own = test->data;
    const struct criterion_test_extra_data *shared = suite ? suite->data : &nothing;
    double timeout = own->timeout > 0 ? own->timeout : shared->timeout;
    return (struct requested){
        .signal = own->signal ? own->signal : shared->signal,
        .exit_code = own->exit_code ? own->exit_code : shared->exit_code,
        .timeout_s = timeout > 0 ? (unsigned)timeout + 1 : TIMEOUT_DEFAULT_S,
        .disabled = own->disabled || shared->disabled,
    };
}

static pid_t start(const struct criterion_test *test) {
    fflush(NULL);
    pid_t runner = getpid();
    pid_t child = fork();
    if (child != 0) return child;
    prctl(PR_SET_PDEATHSIG, SIGKILL);  // a test process ends with its runner
    if (getppid() != runner) _exit(1);
    running = test;
    running_suite = suite_of(test);
    alarm(options_of(test).timeout_s);
    test->test();
    exit(failed ? 1 : 0);
}

struct run {
    FILE *tap;
    int passed;
    int failed;
    int skipped;
};

static void write_reason(char *text, size_t size, struct requested requested, int status) {
    if (status == STATUS_NOT_RUN) {
        snprintf(text, size, "this kind of test is not supported");
    } else if (WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM) {
        snprintf(text, size, "no end within %u s", requested.timeout_s);
    } else if (WIFSIGNALED(status)) {
        snprintf(text, size, "ended by signal %d", WTERMSIG(status));
    } else {
        snprintf(text, size, "exit status %d", WEXITSTATUS(status));
    }
}

static void tell(struct run *run, const struct criterion_test *test, int status) {
    struct requested requested = options_of(test);
    bool ran = status != STATUS_NOT_RUN;
    if (requested.disabled || (ran && WIFEXITED(status) && WEXITSTATUS(status) == SKIPPED)) {
        run->skipped++;
        fprintf(run->tap, "ok - %s::%s # SKIP\n", test->category, test->name);
        return;
    }
    bool passed = requested.signal
                      ? ran && WIFSIGNALED(status) && WTERMSIG(status) == requested.signal
                      : ran && WIFEXITED(status) && WEXITSTATUS(status) == requested.exit_code;
    if (passed) {
        run->passed++;
        fprintf(run->tap, "ok - %s::%s\n", test->category, test->name);
        return;
    }
    char reason[64];
    write_reason(reason, sizeof reason, requested, status);
    run->failed++;
    fprintf(run->tap, "not ok - %s::%s: %s\n", test->category, test->name, reason);
    fprintf(stderr, "[FAIL] %s/%s: %s\n", test->category, test->name, reason);
}

// The test processes that run now. A free slot has pid 0.
struct jobs {
    pid_t pids[JOBS_MAX];
    const struct criterion_test *tests[JOBS_MAX];
    int busy;
};

static void wait_for_one(struct jobs *jobs, struct run *run) {
    int status = 0;
    pid_t pid = waitpid(-1, &status, 0);
    if (pid < 0 && errno == EINTR) return;
    if (pid < 0) abort();
    for (int i = 0; i < JOBS_MAX; i++) {
        if (jobs->pids[i] != pid) continue;
        jobs->pids[i] = 0;
        jobs->busy--;
        tell(run, jobs->tests[i], status);
        return;
    }
}

static void start_one(struct jobs *jobs, const struct criterion_test *test) {
    int place = 0;
    while (jobs->pids[place] != 0) place++;
    jobs->pids[place] = start(test);
    if (jobs->pids[place] < 0) {
        perror("fork");
        exit(1);
    }
    jobs->tests[place] = test;
    jobs->busy++;
}

struct choice {
    const char *pattern;
    const char *const *skips;
    size_t skip_count;
    bool only_seeded;
};

static bool is_wanted(const struct criterion_test *test, struct choice choice) {
    const char *description = test->data->description;
    if (choice.only_seeded && !(description && strcmp(description, TEST_SEEDED) == 0)) return false;
    char name[512];
    snprintf(name, sizeof name, "%s/%s", test->category, test->name);
    for (size_t i = 0; i < choice.skip_count; i++) {
        if (fnmatch(choice.skips[i], name, 0) == 0) return false;
    }
    return fnmatch(choice.pattern, name, 0) == 0;
}

static void run_all(struct run *run, struct choice choice, int jobs_max) {
    struct jobs jobs = {0};
    for (struct criterion_test **t = __start_cr_tst; t < __stop_cr_tst; t++) {
        if (!*t || !is_wanted(*t, choice)) continue;
        if (options_of(*t).disabled || (*t)->data->kind_ != CR_TEST_NORMAL) {
            tell(run, *t, STATUS_NOT_RUN);
            continue;
        }
        while (jobs.busy >= jobs_max) wait_for_one(&jobs, run);
        start_one(&jobs, *t);
    }
    while (jobs.busy > 0) wait_for_one(&jobs, run);
}

static int list(struct choice choice) {
    for (struct criterion_test **t = __start_cr_tst; t < __stop_cr_tst; t++) {
        if (*t && is_wanted(*t, choice)) printf("%s/%s\n", (*t)->category, (*t)->name);
    }
    return 0;
}

static int jobs_from(const char *text) {
    long jobs = text ? strtol(text, NULL, 10) : sysconf(_SC_NPROCESSORS_ONLN);
    if (jobs < 1) return 1;
    return jobs < JOBS_MAX ? (int)jobs : JOBS_MAX;
}

int main(int argc, char **argv) {
    static const struct option options[] = {
        {"filter", required_argument, NULL, 'f'},
        {"jobs", required_argument, NULL, 'j'},
        {"tap", required_argument, NULL, 't'},
        {"list", no_argument, NULL, 'l'},
        {"seeded", no_argument, NULL, 's'},
        {"skip", required_argument, NULL, 'x'},
        {NULL, 0, NULL, 0},
    };
    struct run run = {0};
    const char *skips[SKIPS_MAX];
    struct choice choice = {.pattern = "*", .skips = skips};
    const char *jobs = NULL, *tap = "/dev/null";
    bool only_list = false;
    for (int option; (option = getopt_long(argc, argv, "f:j:t:ls", options, NULL)) != -1;) {
        if (option == 'f')
            choice.pattern = optarg;
        else if (option == 'x' && choice.skip_count < SKIPS_MAX)
            skips[choice.skip_count++] = optarg;
        else if (option == 'j')
            jobs = optarg;
        else if (option == 't')
            tap = optarg;
        else if (option == 'l')
            only_list = true;
        else if (option == 's')
            choice.only_seeded = true;
        else
            return 2;
    }
    if (only_list) return list(choice);
    run.tap = fopen(tap, "w");
    if (!run.tap) {
        perror(tap);
        return 2;
    }
    run_all(&run, choice, jobs_from(jobs));
    fclose(run.tap);
    printf("%d passed, %d failed, %d skipped\n", run.passed, run.failed, run.skipped);
    if (run.passed + run.failed + run.skipped == 0) fprintf(stderr, "no test matches\n");
    return run.failed || run.passed + run.skipped == 0 ? 1 : 0;
}
