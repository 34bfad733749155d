# Who clients are, and what they may do.
gem_library(gem_broker_auth SOURCES admission.c auth.c client_params.c grant_records.c grants.c hashes.c issuer_load.c issuers.c jwt.c key_set.c known_users.c
        openid.c password_file.c passwords.c tokens.c user_password.c
        audit_line.c audit_log.c
        copies.c decision.c origin_notes.c origins.c origins_wait.c owners.c permit.c removals.c rule_index.c rules/mosquitto.c rules/rabbitmq.c rules/rules.c rules/ruling.c
        tables/bucket.c tables/draft.c tables/edit.c tables/follow.c tables/readings.c tables/tables.c tables/user_mirror.c user.c
    DEPENDS gem_runtime_crypt gem_broker_config gem_broker_topic gem_meta_client gem_runtime gem_broker_base gem::jansson)
