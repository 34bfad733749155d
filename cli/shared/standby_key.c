#include "cli/shared/standby_key.h"

#include "cli/shared/command.h"
#include "cli/shared/pulsar_run.h"

int cli_standby_key_load(struct rt_machine *machine, const char *command, const char *path,
                         struct standby_tokens *tokens) {
    struct backup_key key;
    struct rt_why why = {{0}};
    if (!path[0]) {
        pulsar_complain(command,
                        "--standby-key-file is needed: the file of geminga.standbyKeyFile");
        return CLI_USAGE;
    }
    if (backup_key_read_now(machine, path, &key, &why)) {
        pulsar_complain(command, "--standby-key-file: %s", why.text);
        return CLI_USAGE;
    }
    *tokens = standby_tokens_of(&key);
    return CLI_OK;
}
