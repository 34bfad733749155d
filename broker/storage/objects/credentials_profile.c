// Credentials from a profile in the files of AWS: its keys, or a role and the source of the keys to
// assume it with. A profile that cannot be followed ends the search with an error, because the next
// source would act under another identity.
#include <string.h>

#include "broker/storage/objects/credentials_private.h"
#include "broker/storage/objects/profile.h"
#include "broker/storage/objects/text.h"

static void profile_fail(struct credentials *credentials, const char *text, const char *name) {
    credentials_found(credentials, rt_why_set(&credentials->why, RT_EACCESS, "%s%s", text, name));
}

static struct profile profile_find(struct credentials *credentials, const char *name) {
    struct profile profile = {0};
    profile_read(rt_bytes_of(credentials->config_text), true, name, &credentials->arena, &profile);
    profile_read(rt_buf_bytes(&credentials->content), false, name, &credentials->arena, &profile);
    return profile;
}

static void keys_apply(struct credentials *credentials, const struct profile *profile) {
    if (profile->key_id && profile->secret) {
        credentials->found.key_id = rt_strdup(profile->key_id);
        credentials->found.secret = rt_strdup(profile->secret);
        credentials->found.token = profile->token ? rt_strdup(profile->token) : NULL;
        credentials_found(credentials, RT_OK);
    } else if (profile->unsupported) {
        profile_fail(credentials, "this setting is not supported: ", profile->unsupported);
    } else {
        profile_fail(credentials, "a setting is missing: ",
                     profile->key_id ? "aws_secret_access_key" : "aws_access_key_id");
    }
}

static void named_source_lookup(struct credentials *credentials, const char *name) {
    if (text_equal(name, "Environment")) {
        credential_source_environment.look(credentials);
    } else if (text_equal(name, "EcsContainer")) {
        credential_source_container.look(credentials);
    } else if (text_equal(name, "Ec2InstanceMetadata")) {
        credential_source_instance.look(credentials);
    } else {
        profile_fail(credentials, "this credential_source is not known: ", name);
    }
}

// Follows source_profile up to a profile that has its own credentials. Keys take precedence over a
// role in all profiles but the first, so a profile may name itself as its source.
static void source_profiles_follow(struct credentials *credentials, struct profile profile) {
    do {
        const struct credential_role role = {profile.role, profile.role_session,
                                             profile.external_id};
        const char *source = profile.source_profile;
        if (profile.unsupported)
            return profile_fail(credentials,
                                "this setting is not supported: ", profile.unsupported);
        if (profile.web_identity_file)
            return credentials_assume_web_role(credentials, profile.web_identity_file, &role);
        if (credentials->role_count == CREDENTIALS_ROLES_MAX)
            return profile_fail(credentials, "too many roles, or a circle, up to ", role.arn);
        credentials->roles[credentials->role_count++] = role;
        if (profile.credential_source)
            return named_source_lookup(credentials, profile.credential_source);
        if (!source) return profile_fail(credentials, "a setting is missing: ", "source_profile");
        profile = profile_find(credentials, source);
        if (!profile.exists) return profile_fail(credentials, "there is no profile ", source);
    } while (profile.role && !profile.key_id);
    keys_apply(credentials, &profile);
}

static void profile_apply(struct credentials *credentials) {
    const char *name = credentials_environment(credentials, "AWS_PROFILE");
    struct profile profile = profile_find(credentials, name ? name : "default");
    bool has_credentials = profile.key_id || profile.secret || profile.role || profile.unsupported;
    // A profile may have nothing but a region and the like.
    if (!has_credentials && (profile.exists || !name))
        return credentials_found(credentials, RT_ENOTFOUND);
    credentials->profile = name ? name : "default";
    if (!profile.exists) {
        profile_fail(credentials, "neither ~/.aws/credentials nor ~/.aws/config has it", "");
    } else if (profile.role) {
        source_profiles_follow(credentials, profile);
    } else {
        keys_apply(credentials, &profile);
    }
}

// THE FILES. One that does not exist is empty.

static void file_read(struct credentials *credentials, const char *variable, const char *name,
                      void (*then)(struct credentials *credentials, rt_err err)) {
    const char *path = credentials_environment(credentials, variable);
    const char *home = credentials_environment(credentials, "HOME");
    if (!path && home) path = rt_arena_print(&credentials->arena, "%s/.aws/%s", home, name);
    if (path && home && strncmp(path, "~/", 2) == 0)
        path = rt_arena_print(&credentials->arena, "%s%s", home, path + 1);
    rt_buf_clear(&credentials->content);
    if (path) {
        credentials_read_file(credentials, path, then);
    } else {
        then(credentials, RT_ENOTFOUND);
    }
}

static void on_credentials_file_read(struct credentials *credentials, rt_err err) {
    if (err && err != RT_ENOTFOUND) return credentials_found(credentials, err);
    profile_apply(credentials);
}

static void on_config_file_read(struct credentials *credentials, rt_err err) {
    if (err && err != RT_ENOTFOUND) return credentials_found(credentials, err);
    credentials->config_text =
        rt_arena_text(&credentials->arena, rt_buf_bytes(&credentials->content));
    file_read(credentials, "AWS_SHARED_CREDENTIALS_FILE", "credentials", on_credentials_file_read);
}

static void profile_lookup(struct credentials *credentials) {
    file_read(credentials, "AWS_CONFIG_FILE", "config", on_config_file_read);
}

const struct credential_source credential_source_profile = {"~/.aws/credentials and ~/.aws/config",
                                                            profile_lookup};
