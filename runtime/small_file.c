#include "runtime/small_file.h"

#include "runtime/file.h"

rt_err rt_whole_file_read_now(struct rt_machine *machine, const char *path, size_t size_max,
                              struct rt_buf *out, struct rt_why *why) {
    struct rt_file *file;
    uint64_t size = 0;
    rt_buf_clear(out);
    rt_err err = rt_file_open_now(machine, path, RT_FILE_READ, &file, why);
    if (err) return err;
    err = rt_file_size_now(file, &size);
    if (!err && size > size_max) err = RT_ETOOBIG;
    if (!err) {
        rt_buf_reserve(out, (size_t)size);
        err = rt_file_read_now(file, 0, out->data, (size_t)size, &out->size);
    }
    rt_file_close_now(file);
    return err ? rt_why_set(why, err, "%s: %s", path, rt_err_text(err)) : RT_OK;
}

rt_err rt_small_file_read_now(struct rt_machine *machine, const char *path, struct rt_buf *out,
                              struct rt_why *why) {
    return rt_whole_file_read_now(machine, path, RT_SMALL_FILE_SIZE_MAX, out, why);
}
