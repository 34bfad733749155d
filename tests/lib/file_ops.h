// Starts the kinds of file operations that the servers only run blocking, or not at all, so that
// tests can have them in flight together with writes and syncs. The rules of runtime/file.h apply.
#ifndef GEMINGA_TESTS_LIB_FILE_OPS_H
#define GEMINGA_TESTS_LIB_FILE_OPS_H

#include "runtime/backend.h"
#include "runtime/file.h"

static inline void test_file_start(struct rt_file_op *op, rt_file_done_fn *done) {
    op->loop = rt_loop_current();
    op->done = done;
    op->file->backend->submit(op);
}

static inline void test_file_read(struct rt_file_op *op, struct rt_file *file, uint64_t offset,
                                  void *memory, size_t size, rt_file_done_fn *done) {
    *op = (struct rt_file_op){
        .kind = RT_FILE_DO_READ, .file = file, .offset = offset, .memory = memory, .size = size};
    test_file_start(op, done);
}

static inline void test_file_truncate(struct rt_file_op *op, struct rt_file *file, uint64_t size,
                                      rt_file_done_fn *done) {
    *op = (struct rt_file_op){.kind = RT_FILE_DO_TRUNCATE, .file = file, .size = size};
    test_file_start(op, done);
}

static inline void test_file_allocate(struct rt_file_op *op, struct rt_file *file, uint64_t size,
                                      rt_file_done_fn *done) {
    *op = (struct rt_file_op){.kind = RT_FILE_DO_ALLOCATE, .file = file, .size = size};
    test_file_start(op, done);
}

#endif
