# shellcheck shell=bash disable=SC2154 # environment.sh and table.sh set the variables
# Decides whether a build uses the conda environments that the user has active, or in PATH.
#
# Most were made for something else, and only get in the way: conda's compiler and pkg-config do not see the system's libraries,
# and a program that links one of the environment's stops working when that changes. So a build leaves them out, unless the user
# evidently means them to be used, or it cannot do without them.

# A distribution's own conda has the system as its base environment, which no build can leave out.
is_user_prefix() {
    [[ $1 != "$deps"/* && ! $1/ -ef /usr && ! $1/ -ef / ]]
}

find_user_environments() {
    local folder folders
    user_environments=()
    IFS=: read -r -a folders <<<"$PATH"
    for folder in "${folders[@]%/}"; do
        folder=${folder%/bin}
        if [ -d "$folder/conda-meta" ] && is_user_prefix "$folder"; then user_environments+=("$folder"); fi
    done
    [[ ${CONDA_PREFIX:-} != /?* || " ${user_environments[*]} " == *" $CONDA_PREFIX "* ]] || ! is_user_prefix "$CONDA_PREFIX" ||
        user_environments+=("$CONDA_PREFIX")
}

# Succeeds if a path or option points into one of them. A base environment contains the others, in envs/.
is_in_environment() {
    local prefix
    for prefix in "${user_environments[@]}"; do
        [[ $1/ != *"$prefix"[/=]* || $1 == *"$prefix"/envs/* || $1 == *"$deps"/* ]] || return 0
    done
    return 1
}

# others_in VARIABLE SEPARATOR: prints the variable's paths or options, except those that point into the environments.
others_in() {
    local IFS=$2 word words kept=()
    read -r -a words <<<"${!1:-}"
    for word in "${words[@]}"; do
        if ! is_in_environment "$word"; then
            kept+=("$word")
        elif [[ ${#kept[@]} -gt 0 && ${kept[-1]} =~ ^-(I|L|B|isystem|idirafter|-sysroot|Wl,-rpath(-link)?)$ ]]; then
            unset 'kept[-1]'
        fi
    done
    printf '%s\n' "${kept[*]}"
}

uses_their_compiler() {
    local word
    for word in ${CC:-cc}; do
        ! is_in_environment "$(command -v -- "$word")" || return 0
    done
    return 1
}

# Succeeds if their compiler is in use, and has not been told where the system's headers are.
is_isolated() {
    # shellcheck disable=SC2086 # a command and its options
    uses_their_compiler && [[ $(${CC:-cc} ${CFLAGS:-} -E -v - </dev/null 2>&1) != *$'\n /usr/include\n'* ]]
}

# Succeeds if the user has pointed the build at them. Activating a compiler sets most of these variables too.
are_named() {
    local prefix word paths="${PKG_CONFIG_PATH:-} ${CMAKE_PREFIX_PATH:-} ${CFLAGS:-}"
    ! uses_their_compiler || return 0
    for prefix in "${user_environments[@]}"; do
        ! compgen -G "$prefix/bin/*-conda*-linux-gnu-cc" >/dev/null || paths=${PKG_CONFIG_PATH:-}
    done
    for word in ${paths//:/ }; do
        ! is_in_environment "$word" || return 0
    done
    return 1
}

# Succeeds if they have every library of a group, which no environment has by accident.
have_libraries_of() {
    local name prefix
    for name in $(names_in "$1"); do
        [ "${kind[$name]}:${need[$name]}" = module:required ] || continue
        for prefix in "${user_environments[@]}"; do
            [ ! -e "$prefix/lib/pkgconfig/$name.pc" ] || continue 2
        done
        return 1
    done
}

can_build() {
    local name
    ! is_isolated || return 1
    for name in $(names_in "$1"); do
        [ "${need[$name]}" != required ] || is_present "$name" || return 1
    done
}

# Removes them from the variables that the build reads. Their deactivation scripts would also undo the user's later settings.
leave_user_environments() {
    local variable word
    PATH=$(others_in PATH :)
    for variable in {CMAKE_{PREFIX,INCLUDE,LIBRARY},PKG_CONFIG,C_INCLUDE,LIBRARY,LD_LIBRARY,LD_RUN}_PATH CPATH PKG_CONFIG_LIBDIR; do
        [ -z "${!variable:-}" ] || printf -v "$variable" %s "$(others_in "$variable" :)"
        [ -n "${!variable:-}" ] || unset "$variable"
    done
    for variable in CFLAGS LDFLAGS; do
        [ -z "${!variable:-}" ] || printf -v "$variable" %s "$(others_in "$variable" ' ')"
    done
    for variable in CC PKG_CONFIG; do
        for word in ${!variable:-}; do
            if is_in_environment "$word" || { [[ $word == *-conda*-linux-* ]] && ! command -v -- "$word" >/dev/null; }; then
                unset "$variable"
            fi
        done
    done
    unset CONDA_PREFIX CONDA_BUILD_SYSROOT HOST # conda-forge's pkg-config follows these, also the one in $deps
}

are_wanted() {
    local group
    for group in build cli; do
        ! have_libraries_of $group || return 0
        ! { are_named && can_build $group; } || return 0
        ! (leave_user_environments && can_build $group) || return 1
        ! can_build $group || return 0
    done
    return 1
}

# Sets $user_environments to those that the build uses, and $unused_environments to the others.
# shellcheck disable=SC2034 # for the caller
choose_user_environments() {
    local prefix
    unused_environments=()
    find_user_environments
    [ ${#user_environments[@]} -gt 0 ] || return 0
    if ! are_wanted; then
        leave_user_environments
        unused_environments=("${user_environments[@]}") user_environments=()
    elif is_isolated; then # The build must not find an optional library on the system, which this compiler cannot use.
        for prefix in "${user_environments[@]}"; do
            export CMAKE_PREFIX_PATH=${CMAKE_PREFIX_PATH:+$CMAKE_PREFIX_PATH:}$prefix
            export PKG_CONFIG_LIBDIR=${PKG_CONFIG_LIBDIR:+$PKG_CONFIG_LIBDIR:}$prefix/lib/pkgconfig:$prefix/share/pkgconfig
        done
    fi
}
