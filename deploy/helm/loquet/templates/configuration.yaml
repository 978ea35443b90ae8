apiVersion: v1
kind: ConfigMap
metadata:
  name: loquet
  namespace: {{ quote .Release.Namespace }}
data:
  {{- $members := list }}
  {{- range $n := until (int .Values.nodes) }}
  {{- $members = append $members (printf "%d=loquet-%d.loquet-peers:7312" (add1 $n) $n) }}
  loquet-{{ $n }}.conf: |
    node_id = {{ add1 $n }};
    @include "founding.conf"
  {{- end }}
  founding.conf: |
    initial_cluster = "{{ join "," $members }}";
  {{- if ne .Values.tls.source "script" }}
  rights: |
    admin operator *
    see prometheus *
    backup backup *
    {{- range .Values.tls.rights }}
    {{ . }}
    {{- end }}
  revoked.pem: {{ print "# Revoked certificates, or CRLs.\n" .Values.tls.revoked | quote }}
  {{- end }}
{{- if .Values.http.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: loquet-tokens
  namespace: {{ quote .Release.Namespace }}
data:
  tokens: |
    # The hashes of the bearer tokens.
    {{- range .Values.http.tokens }}
    {{ . }}
    {{- end }}
{{- end }}
