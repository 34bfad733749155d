#include "cli/messages/message_files.h"

#include <assert.h>
#include <string.h>

#include "cli/messages/message_json.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/host.h"
#include "runtime/text_file.h"

enum { LINE_MIB_MAX = 512, BLOCK_SIZE = 64 << 10 };

static const char command_name[] = "produce";

// Reads a line without its line feed. Returns RT_ENOTFOUND at the end of the file.
static rt_err line_read(struct message_files *files, FILE *file) {
    struct rt_buf *line = &files->line;
    rt_buf_clear(line);
    rt_buf_reserve(&files->block, BLOCK_SIZE);
    for (;;) {
        if (!files->unread.size)
            files->unread =
                RT_BYTES(files->block.data, fread(files->block.data, 1, BLOCK_SIZE, file));
        const struct rt_bytes unread = files->unread;
        if (!unread.size) return ferror(file) ? RT_EIO : line->size ? RT_OK : RT_ENOTFOUND;
        const uint8_t *end = memchr(unread.data, '\n', unread.size);
        const size_t size = end ? (size_t)(end - unread.data) : unread.size;
        if (line->size + size > (size_t)LINE_MIB_MAX << 20) return RT_ETOOBIG;
        rt_buf_append(line, RT_BYTES(unread.data, size));
        files->unread = rt_bytes_skip(unread, end ? size + 1 : size);
        if (end) return RT_OK;
    }
}

// Returns the line without white space in front.
static struct rt_bytes line_trimmed(const struct rt_buf *line) {
    struct rt_bytes text = rt_buf_bytes(line);
    while (text.size && (text.data[0] == ' ' || text.data[0] == '\t' || text.data[0] == '\r'))
        text = rt_bytes_skip(text, 1);
    return text;
}

// Reads the next message of a file and counts the lines. Returns RT_ENOTFOUND at the end of the
// file.
static rt_err message_read(struct message_files *files, FILE *file, uint64_t *line_number,
                           struct rt_why *why) {
    rt_err err = RT_OK;
    do {
        err = line_read(files, file);
        ++*line_number;
        if (!err && rt_text_decode(&files->line, NULL))
            return rt_why_set(why, RT_EINVAL, "the file is not text; save it as UTF-8");
    } while (!err && !line_trimmed(&files->line).size);
    if (err == RT_ETOOBIG) return rt_why_set(why, err, "longer than %d MiB", LINE_MIB_MAX);
    if (err) return rt_why_set(why, err, "cannot be read");
    rt_arena_clear(&files->arena);
    return message_json_decode(line_trimmed(&files->line), &files->arena, &files->message, why);
}

// Returns a temporary file with the rest of `from`, or NULL after printing an error.
static FILE *temporary_copy(FILE *from, const char *name) {
    char piece[16 << 10];
    size_t size = sizeof(piece);
    FILE *copy = tmpfile();
    while (copy && size == sizeof(piece) && !ferror(copy)) {
        size = fread(piece, 1, sizeof(piece), from);
        fwrite(piece, 1, size, copy);
    }
    if (copy && !ferror(from) && !ferror(copy) && fseek(copy, 0, SEEK_SET) == 0) return copy;
    pulsar_complain(command_name, "%s cannot be copied to /tmp: %s; give a regular file", name,
                    rt_host_last_error());
    if (copy) fclose(copy);
    return NULL;
}

// Returns a file that can be read again from its start, or NULL after printing an error.
static FILE *file_open(const char *path) {
    bool is_stdin = strcmp(path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(path, "rb");
    if (!file) pulsar_complain(command_name, "%s cannot be opened: %s", path, rt_host_last_error());
    if (!file || (!is_stdin && fseek(file, 0, SEEK_SET) == 0)) return file;
    FILE *copy = temporary_copy(file, is_stdin ? "stdin" : path);
    if (!is_stdin) fclose(file);
    return copy;
}

// Replaces a file in UTF-16 by a temporary one in UTF-8. Returns NULL after printing an error.
static FILE *file_decode(FILE *file, const char *path) {
    uint8_t piece[16 << 10];
    struct rt_buf text = {0};
    struct rt_why why = {{0}};
    size_t size = fread(piece, 1, sizeof(piece), file);
    bool is_wide = rt_text_is_marked(RT_BYTES(piece, size)) && piece[0] != 0xef;
    if (!is_wide && fseek(file, 0, SEEK_SET) == 0) return file;
    for (; size; size = fread(piece, 1, sizeof(piece), file))
        rt_buf_append(&text, RT_BYTES(piece, size));
    FILE *copy = !ferror(file) && !rt_text_decode(&text, &why) ? tmpfile() : NULL;
    if (!copy || fwrite(text.data, 1, text.size, copy) < text.size || fseek(copy, 0, SEEK_SET)) {
        pulsar_complain(command_name, "%s: %s", path,
                        why.text[0] ? why.text : rt_host_last_error());
        if (copy) fclose(copy);
        copy = NULL;
    }
    fclose(file);
    rt_buf_fini(&text);
    return copy;
}

bool message_files_add(struct message_files *files, const char *path) {
    struct rt_why why = {{0}};
    uint64_t line_number = 0;
    rt_err err = RT_OK;
    FILE *file = file_open(path);
    if (file) file = file_decode(file, path);
    if (!file) return false;
    files->files = rt_realloc(files->files, (files->file_count + 1) * sizeof(FILE *));
    files->files[files->file_count++] = file;
    while ((err = message_read(files, file, &line_number, &why)) == RT_OK) {
        files->message_count++;
        if (files->message.has_partition && files->message.partition >= files->partitions)
            files->partitions = files->message.partition + 1;
    }
    if (err == RT_ENOTFOUND && fseek(file, 0, SEEK_SET) == 0) return true;
    pulsar_complain(command_name, "%s:%llu: %s; nothing was sent", path,
                    (unsigned long long)line_number, why.text);
    return false;
}

const struct client_payload *message_files_next(struct message_files *files) {
    struct rt_why why = {{0}};
    uint64_t line_number = 0;
    assert(files->message_count > 0);
    for (size_t ends = 0; ends <= files->file_count; ends++) {
        FILE *file = files->files[files->current];
        rt_err err = message_read(files, file, &line_number, &why);
        if (!err) return &files->message;
        if (err != RT_ENOTFOUND || fseek(file, 0, SEEK_SET) != 0) break;
        files->current = (files->current + 1) % files->file_count;
    }
    pulsar_complain(command_name, "a file has changed while it was sent: %s", why.text);
    return NULL;
}

void message_files_fini(struct message_files *files) {
    for (size_t i = 0; i < files->file_count; i++) fclose(files->files[i]);
    rt_free(files->files);
    rt_buf_fini(&files->block);
    rt_buf_fini(&files->line);
    rt_arena_fini(&files->arena);
}
