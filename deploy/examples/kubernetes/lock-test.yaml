# Takes the lock billing/test, prints a line, and releases the lock. See "Take a lock from a pod" in docs/install/kubernetes.md.
apiVersion: v1
kind: Pod
metadata: {name: lock-test}
spec:
  restartPolicy: Never
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: lock-test
      image: registry.example.org/loquet:0.15.0
      command: [loquet, run, --wait, 1m, billing/test, --, echo, one at a time]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      env:
        - {name: LOQUET_ENDPOINTS, value: loquet.locks.svc}
        - {name: LOQUET_TLS_CA, value: /etc/loquet/tls/ca.crt}     # without cert-manager: ca.pem
        - {name: LOQUET_TLS_CERT, value: /etc/loquet/tls/tls.crt}  # without cert-manager: cert.pem
        - {name: LOQUET_TLS_KEY, value: /etc/loquet/tls/tls.key}   # without cert-manager: key.pem
      volumeMounts: [{name: tls, mountPath: /etc/loquet/tls, readOnly: true}]
  volumes: [{name: tls, secret: {secretName: loquet-client-billing, defaultMode: 0440}}]
