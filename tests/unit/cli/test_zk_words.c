#include <criterion/criterion.h>

#include "cli/zk/zk_words.h"

Test(cli_zk_words, a_long_flag_after_the_command_is_found_unless_it_is_marked_as_data) {
    static const struct {
        const char *line, *flag;
    } cases[] = {{"get /x --server host:1", "--server"},
                 {"create /x --server=host:1", "--server=host:1"},
                 {"ls --json /", "--json"},
                 {"set -v 3 /x --sever", "--sever"},
                 {"set -- /x --server", ""},
                 {"set /x '-----BEGIN KEY-----'", ""},
                 {"set -s /x -1", ""},
                 {"", ""}};
    struct rt_arena arena = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct zk_words words;
        cr_assert_null(zk_words_split(cases[i].line, &arena, &words));
        const char *flag = zk_long_flag_find(words.items, words.count);
        cr_expect_str_eq(flag ? flag : "", cases[i].flag, "%s", cases[i].line);
    }
    rt_arena_fini(&arena);
}
