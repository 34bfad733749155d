// Requirements that files and directories must meet on every machine: scripts of operations with
// their expected results, and checks that use the blocking calls. Test runners for the real machine
// and for the simulator run all of them.
#ifndef GEMINGA_TESTS_LIB_CONFORMANCE_FILE_H
#define GEMINGA_TESTS_LIB_CONFORMANCE_FILE_H

#include "runtime/file.h"

enum file_step_kind {
    FILE_STEP_END,
    FILE_WRITE,   // writes text, `times` times, at offset
    // Reads size bytes (0: as many as expected) at offset; must be text, `times` times.
    FILE_READ,
    FILE_SYNC,
    FILE_TRUNCATE,  // to size
    FILE_ALLOCATE,  // size
    FILE_CLOSE,
    FILE_OPEN,       // reopens the file, after a close
    FILE_SIZE,       // the file size must be size
    FILE_WAIT,       // until all started operations are complete; steps before it start in one turn
    FILE_FAULT_ON,   // from now on all writes fail
    FILE_FAULT_OFF
};

struct file_step {
    enum file_step_kind kind;
    const char *text;
    unsigned times;  // 0: once
    unsigned parts;  // number of parts in which the text is passed; 0: one
    uint64_t offset, size;
    bool sync;
    rt_err err;  // expected result
    bool fails;  // any error is accepted
};

enum { FILE_STEPS_MAX = 24 };

// Either steps on one file, which is new and open, or a function that uses blocking calls.
struct file_run;
struct file_case {
    const char *name;
    unsigned flags;  // besides READ and WRITE
    void (*check)(struct file_run *run);
    struct file_step steps[FILE_STEPS_MAX];
};

extern const struct file_case file_cases[];
extern const size_t file_case_count;

// One run of a case. Set the fields up to `ended` and zero the rest. Only `failure` may be read
// afterwards.
struct file_run {
    struct rt_machine *machine;
    const struct file_case *is;
    const char *dir;  // must exist and contain no files of an earlier run
    unsigned flags;   // additional flags: RT_FILE_OWN_THREAD
    void (*fault)(struct file_run *run,
                  bool on);               // makes all writes fail; NULL where no case needs it
    void (*ended)(struct file_run *run);  // on loop 0

    char failure[512];  // empty: success
    struct rt_task task;
    char *path;
    struct rt_file *file;
    unsigned step, in_flight;
    uint64_t started, answered;  // operations that change the file, which must complete in order
    bool starting;
};

// Posts the start to loop 0 of the machine.
void file_run_start(struct file_run *run);

// For checks: records the first failure. Returns ok.
bool file_run_expect(struct file_run *run, bool ok, const char *format, ...) RT_PRINTF(3, 4);
bool file_run_expect_err(struct file_run *run, rt_err err, rt_err expected, const char *what);
char *file_run_path(const struct file_run *run, const char *name);  // dir/name, from rt_alloc

#endif
