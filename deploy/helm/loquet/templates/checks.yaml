{{- /* Rejects values that would be ignored without a word, or that a node would refuse at its next start. The
messages quote no value, because it may be a secret that was given by mistake. */}}
{{- with .Values.tls }}
{{- if and (eq .source "script") (or .rights .revoked) }}
{{- fail "with tls.source=script, the nodes' secret has the ACL and the revocations: remove tls.rights and tls.revoked" }}
{{- end }}
{{- if and (ne .source "cert-manager") (or .certManager.issuerRef .certManager.clients .certManager.extraNames) }}
{{- fail "tls.certManager needs tls.source=cert-manager" }}
{{- end }}
{{- range $name, $_ := .certManager.clientAnnotations }}
{{- if not (has $name $.Values.tls.certManager.clients) }}
{{- fail "each name in tls.certManager.clientAnnotations must be in tls.certManager.clients" }}
{{- end }}
{{- end }}
{{- if ne (values .secrets | uniq | len) 4 }}
{{- fail "each of tls.secrets needs its own secret, because their certificates have different permissions" }}
{{- end }}
{{- end }}
{{- if and .Values.http.tokens (not .Values.http.enabled) }}
{{- fail "http.tokens needs http.enabled=true" }}
{{- end }}
{{- if hasKey (.Values.podLabels | default dict) "app.kubernetes.io/name" }}
{{- fail "podLabels cannot set app.kubernetes.io/name, which the selectors use" }}
{{- end }}

{{- /* These follow consensus/session/lq_acl.c and server/http/lq_bearer_tokens.c. */}}
{{- $quotes := `\x60"'«»‘-‟‹›⹂「-』〝-〟﹁-﹄＂＇｢｣` }}
{{- range $index, $rule := .Values.tls.rights }}
{{- $words := regexSplit `[ \t]+` (trimAll " \t" $rule) 3 }}
{{- if regexMatch `[\x00\r\n]` $rule }}
{{- fail (printf "tls.rights[%d] must be a single line" $index) }}
{{- else if contains "<no value>" $rule }}{{/* Helm removes this from its output. */}}
{{- fail (printf "tls.rights[%d] comes from a template with an undefined variable" $index) }}
{{- else if regexMatch `[\p{Z}\p{Cc}\p{Cf}]` (regexReplaceAll `[ \t\x{200c}\x{200d}]` $rule "") }}
{{- fail (printf "tls.rights[%d] has a no-break space or another invisible character: type it again, with ordinary spaces" $index) }}
{{- else if regexMatch `[ \t]#` (last $words) }}
{{- fail (printf "tls.rights[%d] ends with a comment, which would be part of its key: move it out of the string" $index) }}
{{- else if not (regexMatch (printf `^(see|lock|admin|backup) ([^ *%s][^ *]*\*?|\*) ([^*%s][^*]*\*?|\*)$` $quotes $quotes) (join " " $words)) }}
{{- fail (printf "tls.rights[%d] must be see, lock, admin or backup, a name and a key, without quotes, and with * only at the end of a name or key" $index) }}
{{- else if regexMatch "[,;]" (index $words 1 | replace ",%20" "") }}
{{- fail (printf "tls.rights[%d] has a list of names: write one rule for each name" $index) }}
{{- else if gt (last $words | trimSuffix "*" | len) 1024 }}
{{- fail (printf "tls.rights[%d] has a key of more than 1024 bytes" $index) }}
{{- else if and (eq (first $words) "backup") (ne (last $words) "*") }}
{{- fail (printf "tls.rights[%d] must have the key *, because a backup contains all keys" $index) }}
{{- end }}
{{- end }}
{{- $hashes := dict (sha256sum "") "an empty token" (sha256sum "\n") "an empty token" }}
{{- range $index, $line := .Values.http.tokens }}
{{- $words := splitList " sha256:" $line }}
{{- if not (regexMatch `^[^\x00-\x20\x7f#]+ sha256:[0-9a-f]{64}$` $line) }}
{{- fail (printf "http.tokens[%d] must be the line NAME sha256:HEX from `loquet token`, not the token" $index) }}
{{- else if gt (first $words | len) 150 }}
{{- fail (printf "http.tokens[%d] has a name of more than 150 bytes" $index) }}
{{- else if hasKey $hashes (last $words) }}
{{- fail (printf "http.tokens[%d] has the hash of %s" $index (last $words | get $hashes)) }}
{{- end }}
{{- $_ := set $hashes (last $words) (printf "http.tokens[%d]" $index) }}
{{- end }}

{{- /* A template cannot parse these, so it compares each block's size with its DER header. The nodes survive the rest. */}}
{{- if .Values.tls.revoked }}
{{- $pem := include "loquet.revoked" . }}
{{- $blocks := regexFindAll `-----BEGIN (CERTIFICATE|X509 CRL)-----[^-]*-----END (CERTIFICATE|X509 CRL)-----` $pem -1 }}
{{- if or (not $blocks) (ne (regexFindAll "-----(BEGIN|END) " $pem -1 | len) (len $blocks | mul 2)) }}
{{- fail "tls.revoked must have whole certificates or CRLs in PEM format" }}
{{- end }}
{{- range $index, $block := $blocks }}
{{- $der := regexReplaceAll `-----[^-]+-----|\s` $block "" | b64dec | printf "%x" }}
{{- $size := div (len $der) 2 }}
{{- if not (regexMatch (printf "^30(81%02x|82%04x|83%06x)" (sub $size 3) (sub $size 4) (sub $size 5)) $der) }}
{{- fail (printf "block %d of tls.revoked is damaged" (add1 $index)) }}
{{- end }}
{{- end }}
{{- end }}
