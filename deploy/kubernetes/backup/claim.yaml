# Not part of the kustomization, so that deleting the cluster does not delete its backups.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: loquet-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
