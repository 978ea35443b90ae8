# shellcheck shell=bash disable=SC2154 # install-deps.sh sets the variables
# Installs dependencies with dnf. Part of install-deps.sh.

# dnf_add PACKAGE...: installs those that a repository has. RHEL and its rebuilds keep many headers in the CodeReady Builder
# repository, which is enabled only for this command.
dnf_add() {
    local options
    mapfile -t options < <("${root[@]}" dnf --quiet repolist --all </dev/null 2>/dev/null |
        sed -nE '/-(debug|source|eus)-/d; s/^(crb|powertools|\S*codeready[-_]builder\S*)\s.*/--enablerepo=\1/p')
    logged "${root[@]}" dnf install --assumeyes --setopt=strict=0 --setopt=install_weak_deps=0 "${options[@]}" "$@"
}

# dnf_install NAME...
dnf_install() {
    local packages name
    mapfile -t packages < <(packages_for dnf "$@")
    become_root "${packages[@]}" || return 0
    log "installing ${packages[*]}"
    dnf_add "${packages[@]}" || return 0
    # libsodium is in EPEL, and so is xxHash since RHEL 10. The rebuilds have a package that adds that repository, but RHEL
    # itself does not.
    for name in libsodium libxxhash; do
        if [[ " $* " == *" $name "* ]] && ! is_present "$name"; then
            log "installing epel-release, which adds the EPEL repository, for $name"
            if dnf_add epel-release; then
                dnf_add "${packages[@]}" || true
            fi
            return 0
        fi
    done
}
