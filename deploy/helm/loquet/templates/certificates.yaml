{{- if eq .Values.tls.source "cert-manager" -}}
{{- $options := .Values.tls.certManager }}
{{- $secrets := .Values.tls.secrets }}
{{- $space := .Release.Namespace }}
{{- $issuer := $options.issuerRef | default (dict "name" "loquet") | toJson -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: loquet-nodes
  namespace: {{ quote $space }}
spec:
  secretName: {{ quote $secrets.nodes }}
  issuerRef: {{ $issuer }}
  commonName: loquet
  dnsNames:
    {{- /* Five pods in any case, so that the cluster can grow. */}}
    {{- $hosts := list "loquet" "loquet-peers" }}
    {{- range until 5 }}
    {{- $hosts = append $hosts (printf "loquet-%d.loquet-peers" .) }}
    {{- end }}
    {{- range $hosts }}
    - {{ . }}
    - {{ . }}.{{ $space }}
    - {{ . }}.{{ $space }}.svc
    - {{ . }}.{{ $space }}.svc.{{ $options.clusterDomain }}
    {{- end }}
    {{- range $options.extraNames }}
    - {{ quote . }}
    {{- end }}
  usages: [digital signature, server auth, client auth]
  duration: {{ $options.duration }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}

{{- /* Maps each client's secret to its name in the ACL. */}}
{{- $clients := dict $secrets.admin "operator" $secrets.prometheus "prometheus" }}
{{- if .Values.backup.enabled }}
{{- $_ := set $clients $secrets.backup "backup" }}
{{- end }}
{{- range $options.clients }}
{{- $_ := set $clients (print "loquet-client-" .) . }}
{{- end }}
{{- range $secret, $name := $clients }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ quote $secret }}
  namespace: {{ quote $space }}
spec:
  secretName: {{ quote $secret }}
  issuerRef: {{ $issuer }}
  commonName: {{ quote $name }}
  usages: [digital signature, client auth]
  duration: {{ $options.duration }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
{{- end }}
{{- end }}
