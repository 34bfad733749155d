#include "runtime/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <iconv.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/small_file.h"
#include "runtime/utf8.h"

enum { PIECE_SIZE = 64 << 10 };

// DECODING

#define UTF8_MARK RT_BYTES_LITERAL("\xef\xbb\xbf")

static bool is_utf16(struct rt_bytes bytes) {
    return rt_bytes_starts_with(bytes, RT_BYTES_LITERAL("\xff\xfe")) ||
           rt_bytes_starts_with(bytes, RT_BYTES_LITERAL("\xfe\xff"));
}

bool rt_text_is_marked(struct rt_bytes bytes) {
    return is_utf16(bytes) || rt_bytes_starts_with(bytes, UTF8_MARK);
}

// Leaves room for a NUL. iconv takes the byte order of UTF-16 from the mark, and drops the mark.
static bool convert(struct rt_bytes text, struct rt_buf *out) {
    size_t room = is_utf16(text) ? text.size / 2 * 3 : text.size;
    iconv_t converter = iconv_open("UTF-8", is_utf16(text) ? "UTF-16" : "UTF-8");
    if (rt_bytes_starts_with(text, UTF8_MARK)) text = rt_bytes_skip(text, UTF8_MARK.size);
    rt_buf_reserve(out, room + 1);
    if ((intptr_t)converter == -1) return false;
    char *from = (char *)text.data, *to = (char *)out->data;
    bool is_converted = iconv(converter, &from, &text.size, &to, &room) == 0;
    iconv_close(converter);
    out->size = (size_t)(to - (char *)out->data);
    return is_converted;
}

// The number of the line in which the first `size` bytes of a terminated text end.
static unsigned line_at(const uint8_t *text, size_t size) {
    unsigned line = 1;
    for (size_t i = 0; i < size; i++)
        line += text[i] == '\n' || (text[i] == '\r' && text[i + 1] != '\n');
    return line;
}

rt_err rt_text_decode(struct rt_buf *text, struct rt_why *why) {
    struct rt_buf out = {0};
    bool is_converted = convert(rt_buf_bytes(text), &out);
    out.data[out.size] = '\0';
    // No text has a NUL, while UTF-32 and unmarked UTF-16 are full of them. glibc's iconv passes
    // codes beyond Unicode.
    size_t good = rt_utf8_valid_size(rt_bytes_of((const char *)out.data)), size = 0;
    if (!is_converted || good < out.size) {
        unsigned line = line_at(out.data, good);
        rt_buf_fini(&out);
        return rt_why_set(why, RT_EINVAL, "line %u of the file is not text; save it as UTF-8",
                          line);
    }
    for (size_t at = 0; at < out.size; at++) {
        if (out.data[at] != '\r' || out.data[at + 1] != '\n') out.data[size++] = out.data[at];
    }
    out.size = size;
    out.data[size] = '\0';
    rt_buf_fini(text);
    *text = out;
    return RT_OK;
}

// READING

rt_err rt_text_file_read_now(struct rt_machine *machine, const char *path, size_t size_max,
                             struct rt_buf *text, struct rt_why *why) {
    rt_err err = rt_whole_file_read_now(machine, path, size_max, text, why);
    if (err) return err;
    err = rt_text_decode(text, why);
    return err ? rt_why_prefix(why, err, "%s", path) : RT_OK;
}

static rt_err descriptor_read(int fd, size_t size_max, struct rt_buf *content, struct rt_why *why) {
    for (ssize_t got = 1; got != 0;) {
        rt_buf_reserve(content, PIECE_SIZE);
        got = read(fd, content->data + content->size, PIECE_SIZE);
        int code = errno;
        if (got < 0 && code == EINTR) continue;
        if (got < 0)
            return rt_why_set(why, rt_err_from_errno(code), "cannot be read: %s",
                              strerrordesc_np(code));
        content->size += (size_t)got;
        if (content->size <= size_max) continue;
        bool is_large = size_max >= 1 << 20;
        return rt_why_set(why, RT_ETOOBIG, "larger than the limit of %zu %s",
                          size_max >> (is_large ? 20 : 10), is_large ? "MiB" : "KiB");
    }
    return RT_OK;
}

rt_err rt_text_file_read(const char *path, size_t size_max, struct rt_buf *text,
                         struct rt_why *why) {
    bool is_stdin = strcmp(path, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    int code = errno;
    rt_buf_clear(text);
    if (fd < 0)
        return rt_why_set(why, rt_err_from_errno(code), "%s: cannot be opened: %s", path,
                          strerrordesc_np(code));
    rt_err err = descriptor_read(fd, size_max, text, why);
    if (!is_stdin) close(fd);
    if (!err) err = rt_text_decode(text, why);
    return err ? rt_why_prefix(why, err, "%s", path) : RT_OK;
}

bool rt_text_file_is_regular(const char *path) {
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode);
}
