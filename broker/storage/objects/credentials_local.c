// Fixed credentials: from the settings or the environment.
#include "broker/storage/objects/credentials_private.h"

static void settings_lookup(struct credentials *credentials) {
    bool has_both = credentials->key_id && credentials->secret;
    if (has_both) {
        credentials->found.key_id = rt_strdup(credentials->key_id);
        credentials->found.secret = rt_strdup(credentials->secret);
    }
    credentials_found(credentials, has_both ? RT_OK : RT_ENOTFOUND);
}

static void environment_keys_read(struct credentials *credentials, const char *key_id,
                                  const char *secret, const char *token) {
    const char *key_value = credentials_environment(credentials, key_id);
    const char *secret_value = credentials_environment(credentials, secret);
    if (!key_value || !secret_value) {
        credentials_found(credentials, RT_ENOTFOUND);
        return;
    }
    const char *token_value = token ? credentials_environment(credentials, token) : NULL;
    credentials->found.key_id = rt_strdup(key_value);
    credentials->found.secret = rt_strdup(secret_value);
    credentials->found.token = token_value ? rt_strdup(token_value) : NULL;
    credentials_found(credentials, RT_OK);
}

static void aws_environment_lookup(struct credentials *credentials) {
    environment_keys_read(credentials, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY",
                          "AWS_SESSION_TOKEN");
}

static void s3_environment_lookup(struct credentials *credentials) {
    environment_keys_read(credentials, "ACCESS_KEY_ID", "ACCESS_KEY_SECRET", NULL);
}

static void aliyun_environment_lookup(struct credentials *credentials) {
    environment_keys_read(credentials, "ALIYUN_OSS_ACCESS_KEY_ID", "ALIYUN_OSS_ACCESS_KEY_SECRET",
                          NULL);
}

static void azure_environment_lookup(struct credentials *credentials) {
    environment_keys_read(credentials, "AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_ACCESS_KEY", NULL);
}

// LISTS

static const struct credential_source source_settings = {"the settings", settings_lookup};
const struct credential_source credential_source_environment = {
    "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", aws_environment_lookup};
static const struct credential_source source_environment_s3 = {
    "ACCESS_KEY_ID and ACCESS_KEY_SECRET", s3_environment_lookup};
static const struct credential_source source_environment_azure = {
    "AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_ACCESS_KEY", azure_environment_lookup};
static const struct credential_source source_environment_aliyun = {
    "ALIYUN_OSS_ACCESS_KEY_ID and ALIYUN_OSS_ACCESS_KEY_SECRET", aliyun_environment_lookup};

const struct credential_source *const credential_sources_aws[] = {&source_settings,
                                                                  &credential_source_environment,
                                                                  &credential_source_web_identity,
                                                                  &credential_source_profile,
                                                                  &credential_source_container,
                                                                  &credential_source_instance,
                                                                  NULL};
const struct credential_source *const credential_sources_s3[] = {&source_settings,
                                                                 &source_environment_s3,
                                                                 &credential_source_environment,
                                                                 &credential_source_web_identity,
                                                                 &credential_source_profile,
                                                                 NULL};
const struct credential_source *const credential_sources_azure[] = {
    &source_settings, &source_environment_azure, NULL};
const struct credential_source *const credential_sources_google[] = {
    &source_settings, &credential_source_google_account, &credential_source_google_instance, NULL};
const struct credential_source *const credential_sources_aliyun[] = {
    &source_settings, &source_environment_aliyun, NULL};
