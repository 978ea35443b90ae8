apiVersion: v1
kind: Service
metadata:
  name: loquet-peers
  namespace: {{ quote .Release.Namespace }}
  labels: {app.kubernetes.io/name: loquet, app.kubernetes.io/component: peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: loquet}
  ports:
    - {name: client, port: 7311}
    - {name: peer, port: 7312}
    - {name: admin, port: 7313}
    {{- if .Values.http.enabled }}
    - {name: http, port: 7314}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: loquet
  namespace: {{ quote .Release.Namespace }}
  labels: {app.kubernetes.io/name: loquet}
spec:
  selector: {app.kubernetes.io/name: loquet}
  ports:
    - {name: client, port: 7311}
    {{- if .Values.http.enabled }}
    - {name: http, port: 7314}
    {{- end }}
