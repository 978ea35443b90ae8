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
