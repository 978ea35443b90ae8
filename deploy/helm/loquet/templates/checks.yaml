{{- /* Rejects values that would be ignored without a word. */}}
{{- with .Values.tls }}
{{- if and (eq .source "script") (or .rights .revoked) }}
{{- fail "with tls.source=script, the nodes' secret has the ACL and the revocations: remove tls.rights and tls.revoked" }}
{{- end }}
{{- if and (ne .source "cert-manager") (or .certManager.issuerRef .certManager.clients .certManager.extraNames) }}
{{- fail "tls.certManager needs tls.source=cert-manager" }}
{{- end }}
{{- if ne (values .secrets | uniq | len) 4 }}
{{- fail "each of tls.secrets needs its own secret, because their certificates have different permissions" }}
{{- end }}
{{- end }}
{{- if and .Values.http.tokens (not .Values.http.enabled) }}
{{- fail "http.tokens needs http.enabled=true" }}
{{- end }}
{{- /* The schema does not check these, because its errors would quote a secret that was given by mistake. */}}
{{- range $index, $line := .Values.http.tokens }}
{{- if not (regexMatch `^[^\s#]+ sha256:[0-9a-f]{64}$` $line) }}
{{- fail (printf "http.tokens[%d] must be the line NAME sha256:HEX from `loquet token`, not the token" $index) }}
{{- end }}
{{- end }}
{{- with .Values.tls.revoked }}
{{- if not (regexMatch "-----BEGIN (CERTIFICATE|X509 CRL)-----" .) }}
{{- fail "tls.revoked must have certificates or CRLs in PEM format" }}
{{- end }}
{{- end }}
