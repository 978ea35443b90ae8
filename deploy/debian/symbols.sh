#!/bin/bash
# Prints a deb-symbols(5) file for the installed libraries. A symbol with version LOQUET_0.2 requires package version
# 0.2.
set -euo pipefail

for library in debian/libloquet0/usr/lib/*/lib*.so.0; do
    echo "${library##*/} libloquet0 #MINVER#"
    echo '* Build-Depends-Package: libloquet-dev'
    nm --dynamic --defined-only "$library" | sed -n 's/.* A LOQUET_\([0-9.]*\).*/ (symver)LOQUET_\1 \1/p'
done
