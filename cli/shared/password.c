#include "cli/shared/password.h"

#include "runtime/host.h"
#include "runtime/mem.h"
#include "runtime/terminal.h"
#include "runtime/text_file.h"
#include "runtime/utf8.h"

enum { FILE_SIZE_MAX = 64 << 10 };

static rt_err first_line_parse(struct rt_buf *text, struct rt_arena *arena, const char **password,
                               struct rt_why *why) {
    const uint8_t *end = text->size ? memchr(text->data, '\n', text->size) : NULL;
    struct rt_bytes line = RT_BYTES(text->data, end ? (size_t)(end - text->data) : text->size);
    if (!line.size) return rt_why_set(why, RT_EINVAL, "the password is empty");
    if (rt_utf8_valid_size(line) < line.size || memchr(line.data, '\0', line.size))
        return rt_why_set(why, RT_EINVAL, "the password is not text in UTF-8");
    *password = rt_arena_text(arena, line);
    return RT_OK;
}

static rt_err password_get(const char *file, const char *prompt, struct rt_arena *arena,
                           const char **password, struct rt_why *why) {
    struct rt_buf text = {0};
    rt_err err = file[0] ? rt_text_file_read(file, FILE_SIZE_MAX, &text, why)
                         : rt_terminal_ask_secret(prompt, &text, why);
    if (!err) err = first_line_parse(&text, arena, password, why);
    rt_buf_fini(&text);
    return err;
}

rt_err cli_password_read(const char *file, const char *user, struct rt_arena *arena,
                         const char **password, struct rt_why *why) {
    const char *prompt = rt_arena_print(arena, "Password of %s: ", user);
    rt_err err = password_get(file, prompt, arena, password, why);
    if (err != RT_ENOTFOUND || file[0]) return err;
    return rt_why_set(why, err,
                      "there is no terminal to ask for the password of %s; give "
                      "--password-file PATH, or - for standard input",
                      user);
}

rt_err cli_password_read_new(const char *file, const char *user, struct rt_arena *arena,
                             const char **password, struct rt_why *why) {
    const char *prompt = rt_arena_print(arena, "New password of %s: ", user), *again = "";
    if (!file[0] && !rt_host_input_is_terminal()) file = "-";
    rt_err err = password_get(file, prompt, arena, password, why);
    if (err || file[0]) return err;
    err = password_get("", "Once more: ", arena, &again, why);
    if (err || strcmp(*password, again) == 0) return err;
    return rt_why_set(why, RT_EINVAL, "the two passwords differ");
}

bool cli_login_replace(const char *user, const char *file, char **username, char **password,
                       struct rt_why *why) {
    struct rt_arena arena = {0};
    const char *read = NULL;
    if (!user[0] && !file[0]) return true;
    if (user[0]) {
        rt_free(*username);
        *username = rt_strdup(user);
    }
    if (!cli_password_read(file, *username, &arena, &read, why)) {
        rt_free(*password);
        *password = rt_strdup(read);
    }
    rt_arena_fini(&arena);
    return read != NULL;
}
