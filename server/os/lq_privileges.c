/* Drops root privileges at startup by switching to the configured user. */
#include "lq_privileges.h"

#include "lq_ignored_files.h"
#include "lq_listen_socket.h"
#include "lq_log.h"

#include <dirent.h>
#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The same mode that server/disk uses for a new data directory. */
#define DIRECTORY_MODE 0700

/* ---- Looking up the user and group. */

/* Parses a numeric user or group ID. Rejects (uid_t)-1, which system calls treat as "no ID". */
static bool is_number(const char *text, unsigned *ret_id)
{
    unsigned long long id = 0;
    size_t len = strspn(text, "0123456789");
    if (len == 0 || len > 10 || text[len] != '\0') {
        return false;
    }
    id = strtoull(text, NULL, 10);
    *ret_id = (unsigned)id;
    return id < (uid_t)-1;
}

static bool find_group(const char *text, struct lq_privileges *user)
{
    unsigned id;
    const struct group *group = getgrnam(text);
    if (group != NULL) {
        user->gid = group->gr_gid;
        return true;
    }
    if (is_number(text, &id)) {
        user->gid = id;
        return true;
    }
    return false;
}

/* Looks up a user by name or number, and returns false if there is none. A number without a passwd
 * entry is accepted if `has_group` is set. */
static bool find_account(const char *text, bool has_group, struct lq_privileges *user)
{
    unsigned id;
    const struct passwd *account = getpwnam(text);
    if (account == NULL && is_number(text, &id)) {
        account = getpwuid(id);
        if (account == NULL && has_group) {
            user->uid = id;
            return true;
        }
    }
    if (account == NULL) {
        return false;
    }
    user->uid = account->pw_uid;
    user->gid = account->pw_gid;
    (void)snprintf(user->name, sizeof user->name, "%s", account->pw_name);
    return true;
}

bool lq_privileges_find(const char *text, struct lq_privileges *ret_user, char *ret_why, size_t cap)
{
    char name[LQ_CONFIG_TEXT];
    char *group;
    *ret_user = (struct lq_privileges){0};
    (void)snprintf(name, sizeof name, "%s", text);
    group = strchr(name, ':');
    if (group != NULL) {
        *group++ = '\0';
    }
    if (!find_account(name, group != NULL, ret_user)) {
        (void)snprintf(ret_why, cap, "there is no user '%s' on this machine", name);
        return false;
    }
    if (group != NULL && !find_group(group, ret_user)) {
        (void)snprintf(ret_why, cap, "there is no group '%s' on this machine", group);
        return false;
    }
    if (ret_user->uid == 0) {
        (void)snprintf(ret_why, cap,
                       "'%s' is root; specify an unprivileged user or omit the option", name);
        return false;
    }
    return true;
}

/* ---- Setup that requires root. */

static bool log_failure(const char *msg, const char *what)
{
    lq_log(LQ_LOG_ERROR, msg, LQ_TEXT("what", what), LQ_TEXT("reason", strerror(errno)),
           LQ_TEXT("setting", "--user"));
    return false;
}

static bool is_empty(const char *path)
{
    DIR *directory = opendir(path);
    const struct dirent *entry;
    size_t n = 0;
    if (directory == NULL) {
        return false;
    }
    while ((entry = readdir(directory)) != NULL) {
        n += !lq_is_ignored_file(entry->d_name);
    }
    (void)closedir(directory);
    return n == 0;
}

/* Creates the data directory if it is missing. If the directory is empty and owned by root, makes
 * `user` its owner. A non-empty directory keeps its owner, because only the operator knows who
 * should own those files. */
static bool prepare_directory(const char *path, const struct lq_privileges *user)
{
    struct stat info;
    if (mkdir(path, DIRECTORY_MODE) != 0 && errno != EEXIST) {
        return log_failure("cannot make the data directory", path);
    }
    if (lstat(path, &info) != 0) {
        return log_failure("cannot look at the data directory", path);
    }
    bool is_empty_and_owned_by_root = S_ISDIR(info.st_mode) && info.st_uid == 0 && is_empty(path);
    if (is_empty_and_owned_by_root && lchown(path, user->uid, user->gid) != 0) {
        return log_failure("cannot hand the data directory over", path);
    }
    return true;
}

static bool prepare(const struct lq_config *config, const struct lq_privileges *user)
{
    const char *peer = config->peer_listen[0] != '\0' ? config->peer_listen : config->peer;
    if (!lq_listen_bind(config->listen, "--listen")) {
        return false;
    }
    if (config->http[0] != '\0' && !lq_listen_bind(config->http, "--http")) {
        return false;
    }
    if (config->node_id != 0 && !lq_listen_bind(peer, "--peer, or --peer-listen")) {
        return false;
    }
    if (config->admin[0] != '\0' && lq_config_is_given(config, "admin") &&
        !lq_listen_bind(config->admin, "--admin")) {
        return false;
    }
    return config->data_dir[0] == '\0' || prepare_directory(config->data_dir, user);
}

/* ---- Switching users. */

/* Clears all capabilities. Changing the user ID is not enough, because it does not clear the
 * inheritable set. If the parent process enabled no_setuid_fixup, it clears no set at all. */
static bool drop_capabilities(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};
    return syscall(SYS_capset, &header, none) == 0;
}

/* Switches to `user` permanently. Groups are changed first, because that requires root. */
static bool drop(const struct lq_privileges *user)
{
    bool is_done =
        user->name[0] != '\0' ? initgroups(user->name, user->gid) == 0 : setgroups(0, NULL) == 0;
    is_done = is_done && setresgid(user->gid, user->gid, user->gid) == 0 &&
              setresuid(user->uid, user->uid, user->uid) == 0 && drop_capabilities();
    if (!is_done) {
        return log_failure("cannot become another user", "setuid");
    }
    if (setresuid((uid_t)-1, 0, (uid_t)-1) == 0 || getuid() != user->uid ||
        geteuid() != user->uid || getgid() != user->gid || getegid() != user->gid) {
        errno = EPERM;
        return log_failure("is still root", "setuid");
    }
    /* Changing the user ID disables core dumps. Allow them again, as if `user` had started us. */
    (void)prctl(PR_SET_DUMPABLE, 1, 0, 0, 0);
    return true;
}

/* Returns true if the current user can access the data directory. Checking here gives a clearer
 * message than a later error on a single file. */
static bool can_use_directory(const struct lq_config *config)
{
    if (config->data_dir[0] != '\0' && access(config->data_dir, R_OK | W_OK | X_OK) != 0) {
        return log_failure(
            "this user cannot use the data directory; give it to it, with all files in "
            "it (chown -R)",
            config->data_dir);
    }
    return true;
}

static bool switch_user(const struct lq_config *config)
{
    struct lq_privileges user;
    char why[LQ_CONFIG_ERROR];
    if (!lq_privileges_find(config->user, &user, why, sizeof why)) {
        lq_log(LQ_LOG_ERROR, "cannot become another user", LQ_TEXT("reason", why),
               LQ_TEXT("setting", "--user"));
        return false;
    }
    if (geteuid() != 0) {
        if (user.uid == geteuid() && user.uid == getuid()) {
            return true;
        }
        lq_log(LQ_LOG_ERROR, "only root can become another user: start it as root, or without",
               LQ_TEXT("user", config->user), LQ_TEXT("setting", "--user"));
        return false;
    }
    if (!prepare(config, &user) || !drop(&user) || !can_use_directory(config)) {
        return false;
    }
    lq_log(LQ_LOG_INFO, "runs without privileges", LQ_TEXT("user", config->user),
           LQ_NUMBER("uid", user.uid), LQ_NUMBER("gid", user.gid));
    return true;
}

bool lq_privileges_drop(const struct lq_config *config)
{
    bool is_done = true;
    if (config->user[0] != '\0') {
        is_done = switch_user(config);
    } else if (geteuid() == 0) {
        lq_log(LQ_LOG_INFO,
               "runs as root, which it does not need: --user NAME makes it run as NAME",
               LQ_NUMBER("uid", 0));
    }
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    return is_done;
}
