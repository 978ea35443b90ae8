{{/* After changing a template, run deploy/kubernetes/generate.py. Templates must tolerate the absence of any value that
the schema does not require. */}}

{{- define "loquet.image" -}}
{{ required "set image.repository: no image is published, so build one and push it to your registry" .Values.image.repository }}:
{{- .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* Prints a value as a quoted string. Helm reads numbers as floats, and would print a million as 1e+06. */}}
{{- define "loquet.text" -}}
{{ ternary (int64 .) . (kindIs "float64" .) | quote }}
{{- end }}

{{/* The keys of a certificate's secret. */}}
{{- define "loquet.certKey" }}{{ eq .Values.tls.source "script" | ternary "cert.pem" "tls.crt" }}{{ end }}
{{- define "loquet.keyKey" }}{{ eq .Values.tls.source "script" | ternary "key.pem" "tls.key" }}{{ end }}
{{- define "loquet.caKey" }}{{ eq .Values.tls.source "script" | ternary "ca.pem" "ca.crt" }}{{ end }}

{{/* The formula of docs/operate/sizing.md ("Peak memory"), rounded up to 256 MiB. */}}
{{- define "loquet.memoryLimit" -}}
{{- with .Values.limits }}
{{- $kib := add (mul 1024 (add (mul 3 .stateMiB) (mul 6 .snapshotMiB) .unreadTotalMiB .historyMiB 512)) (mul 384 .connections) }}
{{- $mib := mul 256 (div (add $kib 262143) 262144) }}
{{- if mod $mib 1024 }}{{ $mib }}Mi{{ else }}{{ div $mib 1024 }}Gi{{ end }}
{{- end }}
{{- end }}

{{- define "loquet.idleCommand" -}}
[sh, -c, "trap 'exit 0' TERM; while true; do sleep 86400 & wait; done"]
{{- end }}

{{/* Takes a list of the context and the pod's name. */}}
{{- define "loquet.podMetadata" -}}
{{- $values := (first .).Values -}}
labels: {{ merge (dict "app.kubernetes.io/name" (last .)) ($values.podLabels | default dict) | toJson }}
{{- with $values.podAnnotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* Annotations for an object that outlives the release. */}}
{{- define "loquet.keep" -}}
{helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
{{- end }}

{{/* Follows the names of the chart's own clients. Other releases may trust the certificates of a ClusterIssuer, so each
release then has names of its own. A common name has at most 64 characters. */}}
{{- define "loquet.nameSuffix" -}}
{{- if hasSuffix "ClusterIssuer" (.Values.tls.certManager.issuerRef.kind | default "") -}}
@{{ gt (len .Release.Namespace) 53 | ternary (sha1sum .Release.Namespace) .Release.Namespace }}
{{- end }}
{{- end }}

{{/* A certificate's file may include its key, which does not belong in a ConfigMap. */}}
{{- define "loquet.revoked" -}}
{{ regexReplaceAll `(?s)-----BEGIN [A-Z ]*(PRIVATE KEY|PARAMETERS)-----.*?-----END [A-Z ]*(KEY|PARAMETERS)-----` .Values.tls.revoked "" }}
{{- end }}

{{- define "loquet.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- with .Values.runAsUser | default 65532 | int }}{{/* `auto` converts to 0. */}}
  runAsUser: {{ . }}
  runAsGroup: {{ . }}
  fsGroup: {{ . }}
  {{- end }}
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "loquet.container" -}}
image: {{ include "loquet.image" . | quote }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "loquet.cliEnvironment" -}}
- name: LOQUET_ADMIN
  value: {{ range $n := until (int .Values.nodes) }}{{ if $n }},{{ end }}loquet-{{ $n }}.loquet-peers{{ end }}
- {name: LOQUET_TLS_CERT, value: /etc/loquet/tls/{{ include "loquet.certKey" . }}}
- {name: LOQUET_TLS_KEY, value: /etc/loquet/tls/{{ include "loquet.keyKey" . }}}
- {name: LOQUET_TLS_CA, value: /etc/loquet/tls/{{ include "loquet.caKey" . }}}
{{- end }}

{{- define "loquet.backupVolume" -}}
- name: backups
  persistentVolumeClaim: {claimName: {{ .Values.backup.existingClaim | default "loquet-backups" | quote }}}
{{- end }}

{{/* The command line holds a snapshot in memory while it verifies it. */}}
{{- define "loquet.cliMemoryLimit" -}}
{{ div (add .Values.limits.stateMiB 255) 256 }}Gi
{{- end }}
