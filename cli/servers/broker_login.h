// Prepares the login of a broker to itself and to other brokers (broker/auth/own_login.h), and
// warns of settings for authentication that do not work together.
#ifndef GEMINGA_CLI_SERVERS_BROKER_LOGIN_H
#define GEMINGA_CLI_SERVERS_BROKER_LOGIN_H

#include "broker/config/config.h"

// Sets the secrets in `config->process`, and adds warnings to the report. Blocks.
rt_err cli_broker_login_open(struct broker_config *config, bool is_standalone,
                             struct rt_config_report *report, struct rt_why *why);
void cli_broker_login_close(struct broker_config *config);

// Warns of providers and passwords without authenticationEnabled. cli_broker_login_open calls it.
void cli_unused_logins_report(const struct broker_config *config, struct rt_config_report *report);

// Appends a new secret: 64 hexadecimal digits.
rt_err cli_broker_secret_generate(struct rt_buf *secret, struct rt_why *why);

#endif
