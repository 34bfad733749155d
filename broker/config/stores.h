// The dynamic options of the offload store and of backups. They are applied together, over the
// values that the broker has started with. `values` is the record /admin/configuration.
//
// The record has no secret. The value of such an option is "file:" and an absolute path, and each
// broker reads the file. Such files and key files must be in geminga.secretFolder, since the
// signature of a request lets a superuser guess their content. Functions that end in _now block.
#ifndef GEMINGA_BROKER_CONFIG_STORES_H
#define GEMINGA_BROKER_CONFIG_STORES_H

#include "broker/config/config.h"

#define BROKER_DYNAMIC_PATH "/admin/configuration"
// The member of the record that lists the earlier offload stores, newest first, so that their
// ledgers are still read with their credentials. Its text is a JSON array of sets of options.
#define BROKER_FORMER_STORES "geminga.formerOffloadStores"

// The kinds of these options, as bits.
enum {
    BROKER_OFFLOAD_PLACE = 1,  // with its credentials
    BROKER_OFFLOAD_PACE = 2,
    BROKER_BACKUP_PLACE = 4,  // with its credentials and its key
    BROKER_BACKUP_PACE = 8,
    BROKER_STORE_OPTIONS = 15
};
unsigned broker_store_option_kind(const struct rt_option *option);  // 0: another option, or NULL

// Checks a value before it is stored. Fails with RT_EINVAL; `why` never repeats a secret.
rt_err broker_store_value_check(const struct rt_option *option, const char *value,
                                struct rt_why *why);
// Returns the members of `values` that are options of these kinds, as a new reference.
json_t *broker_stores_select(const json_t *values, unsigned kinds);
// Adds the offload store of `before` to the former ones in `after`. Fails with RT_ETOOBIG, or with
// RT_EINVAL if both stores name one file for different secrets.
rt_err broker_stores_remember_former(const json_t *before, json_t *after, struct rt_why *why);

// Sets all options of these kinds in `config`, and returns the first error. If a secret cannot be
// read, its file name stays as the value, so requests to its store fail instead of going to another
// store. Pointers to unchanged texts stay valid.
rt_err broker_stores_apply_now(struct rt_machine *machine, const struct broker_config *files,
                               const json_t *values, unsigned kinds, struct broker_config *config,
                               struct rt_why *why);
bool broker_store_secret_is_unread(const char *secret);
// Sets `layer` to broker_config_offload() of the offload store, as a new reference. It is complete
// even after an error, which can only concern a secret.
rt_err broker_stores_build_offload_layer_now(struct rt_machine *machine,
                                             const struct broker_config *files,
                                             const json_t *values, json_t **layer,
                                             struct rt_why *why);
// Like broker_stores_build_offload_layer_now, for each former store. `layers` is an array.
rt_err broker_stores_build_former_layers_now(struct rt_machine *machine,
                                             const struct broker_config *files,
                                             const json_t *values, json_t **layers,
                                             struct rt_why *why);

#endif
