#include "broker/auth/client_params.h"
#include "broker/config/config.h"

struct rt_tls broker_client_tls_verify_options(const struct broker_config *config) {
    struct rt_tls tls = broker_config_client_tls(config, config->tls_believes_anybody);
    tls.cert_file = tls.key_file = tls.key_password = NULL;
    return tls;
}
