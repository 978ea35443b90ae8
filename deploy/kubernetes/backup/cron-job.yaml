apiVersion: batch/v1
kind: CronJob
metadata:
  name: loquet-backup
spec:
  schedule: "0 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job that cannot start or finish must not block the following ones.
      activeDeadlineSeconds: 1800
      backoffLimit: 2
      template:
        metadata:
          labels: {app.kubernetes.io/name: loquet-backup}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          # The admin pod has the volume too, and a ReadWriteOnce volume attaches to one host.
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: {app.kubernetes.io/name: loquet-admin}
          containers:
            - name: loquet
              image: loquet:local
              command: [loquet, snapshot, save, --wait=5m, --keep=48, /var/lib/loquet-backups]
              env:
                - {name: LOQUET_ADMIN, value: "loquet-0.loquet-peers,loquet-1.loquet-peers,loquet-2.loquet-peers"}
                - {name: LOQUET_TLS_CERT, value: /etc/loquet/tls/cert.pem}
                - {name: LOQUET_TLS_KEY, value: /etc/loquet/tls/key.pem}
                - {name: LOQUET_TLS_CA, value: /etc/loquet/tls/ca.pem}
              resources:
                requests: {cpu: 10m, memory: 32Mi}
                limits: {memory: 1Gi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: tls, mountPath: /etc/loquet/tls, readOnly: true}
                - {name: backups, mountPath: /var/lib/loquet-backups}
          volumes:
            - name: tls
              secret: {secretName: loquet-backup, defaultMode: 0440}
            - name: backups
              persistentVolumeClaim: {claimName: loquet-backups}
