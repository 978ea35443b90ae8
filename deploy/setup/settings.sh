# shellcheck shell=bash
# Reads and edits loquetd.conf and loquet.conf, in the syntax of protocol/common/lq_conf_file.h. It does not validate names
# or values. The caller sets LC_ALL=C.

# Moves the first token of $rest to $token, and sets $kind. A comment counts as a blank.
next_token() {
    local string=$'"([^"\\\r\n]|\\\\.)*"' blank=$'^([[:space:]]+|\xc2\xa0|\xef\xbb\xbf|(#|//)[^\r\n]*|/\\*([^*]|\\*+[^*/])*\\*+/)'
    local -A patterns=([blank]=$blank [word]='^[A-Za-z0-9_.+*-]+' [equals]='^[=:]' [string]="^$string" [terminator]='^[;,]'
        [include]="^@include[[:blank:]]+$string" [invalid]='^.')
    for kind in blank word equals string terminator include invalid; do
        [[ ! $rest =~ ${patterns[$kind]} ]] || break
    done
    token=${BASH_REMATCH[0]} rest=${rest:${#BASH_REMATCH[0]}}
}

# accept KIND: takes the next token that is not blank, if it is of that kind.
accept() {
    local before=$rest
    kind=blank
    while [[ $kind == blank && -n $rest ]]; do next_token; done
    [ "$kind" = "$1" ] || { rest=$before && return 1; }
}

# Takes a value and sets $value. Adjacent strings are joined, and true, false and integers get their plain form.
next_value() {
    value=''
    if accept word; then
        value=${token,,}
        [[ ! $value =~ ^(0x[0-9a-f]+|\+?[1-9][0-9]*|[+-]?0)l*$ ]] || value=$((BASH_REMATCH[1]))
        return 0
    fi
    accept string || return
    while token=${token:1:-1} && printf -v value %s%b "$value" "${token//\\\"/\"}" && accept string; do :; done
}

# Takes a blank, an include or a whole setting from $rest. Sets $name and $value, which are empty for a blank. Fails on a
# syntax error.
next_setting() {
    local token kind
    name='' value=''
    next_token
    case $kind in
    blank) ;;
    include) name=@include value=$(sed -E 's/^[^"]*"(.*)"$/\1/; s/\\(.)/\1/g' <<<"$token") ;;
    word) name=$token && accept equals && next_value && { accept terminator || true; } ;;
    *) return 1 ;;
    esac
}

# Prints a line "NAME VALUE" for each setting on standard input, and "@include PATH" for each include.
list_settings() {
    local rest name value
    rest=$(cat)
    while [ -n "$rest" ]; do
        next_setting || return
        [ -z "$name" ] || printf '%s %s\n' "$name" "${value//$'\n'/ }"
    done
}

# list_all_settings FOLDER: like list_settings, for a file in FOLDER. Also resolves each include, and lists its settings.
list_all_settings() {
    local lines line file depth=${2:-0}
    [ "$depth" -le 8 ] && lines=$(list_settings) || return
    while IFS= read -r line; do
        [[ $line == '@include '* ]] || { printf '%s\n' "$line" && continue; }
        file=${line#* }
        [[ $file == /* || ! -e $1/$file ]] || file=$1/$file
        printf '@include %s\n' "$file"
        # shellcheck disable=SC2094 # the file is only read
        [ -f "$file" ] && list_all_settings "$(dirname -- "$file")" $((depth + 1)) <"$file" || return
    done <<<"$lines"
}

# value_of NAME: prints the value from the list on standard input, or nothing.
value_of() {
    sed -n "s/^$1 //p"
}

# names_among NAMES: prints those names from the list on standard input that are among NAMES, which are separated by |.
names_among() {
    sed -nE "s/^($1) .*/\\1/p" | sort -u | xargs
}

# Succeeds if the list on standard input has an initial_cluster of one node.
lists_one_node() {
    [ "$(value_of initial_cluster | tr -cd =)" = = ]
}

# without_settings NAMES: copies a file from standard input, except for these settings and the lines that they leave empty.
without_settings() {
    local rest name value before kept=''
    IFS= read -rd '' rest || true
    while [ -n "$rest" ]; do
        before=$rest
        next_setting || return
        if [[ ! $name =~ ^($1)$ ]]; then
            kept+=${before:0:${#before}-${#rest}}
        elif [[ $'\n'$kept == *$'\n' && $rest =~ ^[[:blank:]]*$'\r'?$'\n'? ]]; then
            rest=${rest:${#BASH_REMATCH[0]}}
        fi
    done
    printf %s "$kept"
}
