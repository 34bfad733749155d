#include "cli/shared/client_conf.h"

#include <stdio.h>
#include <string.h>

#include "cli/shared/command.h"

enum { NAME_SIZE = 128 };

const char *client_conf_variable(const char *const *environment, const char *name) {
    const char *value = cli_variable(environment, name);
    return value[0] ? value : NULL;
}

bool client_conf_name_is_valid(const char *name) {
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    size_t size = strlen(name);
    return size && size < NAME_SIZE && name[0] != '.' && name[0] != '-' &&
           strspn(name, allowed) == size;
}

bool client_conf_folder(const char *const *environment, struct rt_buf *path) {
    const char *config = client_conf_variable(environment, "XDG_CONFIG_HOME");
    const char *home = client_conf_variable(environment, "HOME");
    if (config)
        rt_buf_print(path, "%s/geminga%c", config, 0);
    else if (home)
        rt_buf_print(path, "%s/.config/geminga%c", home, 0);
    return config || home;
}

bool client_conf_current(const char *const *environment, struct rt_buf *name) {
    struct rt_buf path = {0};
    char text[NAME_SIZE] = "";
    if (!client_conf_folder(environment, &path)) return false;
    path.size--;
    rt_buf_print(&path, "/current%c", 0);
    FILE *file = fopen((const char *)path.data, "r");
    bool is_read = file && fgets(text, sizeof(text), file);
    if (file) fclose(file);
    rt_buf_fini(&path);
    text[strcspn(text, "\r\n")] = '\0';
    if (!is_read || !client_conf_name_is_valid(text)) return false;
    rt_buf_print(name, "%s", text);
    return true;
}

bool client_conf_find(const char *const *environment, struct rt_buf *path) {
    const char *context = client_conf_variable(environment, "GEMINGA_CONTEXT");
    const char *file = client_conf_variable(environment, "PULSAR_CLIENT_CONF");
    struct rt_buf name = {0};
    if (context)
        rt_buf_print(&name, "%s", context);
    else if (file)
        rt_buf_print(path, "%s%c", file, 0);
    bool has_name = context || (!file && client_conf_current(environment, &name));
    if (has_name && client_conf_folder(environment, path)) {
        path->size--;
        rt_buf_print(path, "/%.*s.conf%c", (int)name.size, (const char *)name.data, 0);
    }
    rt_buf_fini(&name);
    return path->size > 0;
}
