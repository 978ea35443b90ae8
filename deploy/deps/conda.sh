# shellcheck shell=bash disable=SC2154 # install-deps.sh sets the variables
# Installs dependencies from conda-forge into $deps, without root. Part of install-deps.sh.
#
# There are two environments. `libs` has what Loquet is compiled with and linked to, and `tools` has programs such as CMake and
# Python. In a single one, the tools' own libraries would take precedence over the system's.

find_conda() {
    local program
    for program in micromamba "${MAMBA_EXE:-}" mamba conda "${CONDA_EXE:-}"; do
        command -v "$program" && return
    done
}

# conda_add ENVIRONMENT NAME...
conda_add() {
    local prefix=$deps/$1 action=install packages
    mapfile -t packages < <(packages_for conda "${@:2}")
    [ ${#packages[@]} -gt 0 ] || return 0
    [[ " $* " != *" gcc "* ]] || packages+=("sysroot_linux-$(uname -m | sed s/x86_//)=2.28")
    [ -e "$prefix/complete" ] || { action=create && rm -rf "$prefix"; }
    log "installing ${packages[*]} from conda-forge into $prefix"
    logged "$conda" "$action" --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "${packages[@]}" ||
        die "could not install from conda-forge: see above"
    touch "$prefix/complete"
    activation "$deps/libs" "$deps/tools" >"$deps/env"
    activate_deps
}

# Claims $deps, and empties it if its environments were made elsewhere.
prepare_conda_folder() {
    require_plain_deps
    require_writable "$deps"
    ! has_conda_deps || return 0
    [ -z "$(ls -A "$deps")" ] || grep -qs '^case .*/tools/bin:' "$deps/env" ||
        die "$deps contains other files. Set LQ_DEPS to a new directory"
    rm -rf "$deps/libs" "$deps/tools"
    activation "$deps/libs" "$deps/tools" >"$deps/env"
}

# conda_install NAME...: installs those that are absent.
conda_install() {
    local name libs=() tools=()
    prepare_conda_folder
    # These two decide which libraries can be found.
    # shellcheck disable=SC2046 # a list of names
    conda_add libs $(absent_of gcc pkg-config)
    for name in $(absent_of "$@"); do
        case ${kind[$name]} in
        program | python) tools+=("$name") ;;
        *) libs+=("$name") ;;
        esac
    done
    conda_add libs "${libs[@]}"
    conda_add tools "${tools[@]}"
    log "Loquet's scripts find these packages. Before you run CMake yourself, run: . $deps/env"
}
