# See docs/install/kubernetes.md. Install one release per namespace, because the objects have fixed names.

image:
  # Required. No image is published, so build one and push it to your registry.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  # Names of secrets for a private registry.
  pullSecrets: []

# 3 or 5. Changing it does not change the membership of a running cluster.
nodes: 3

# For disaster recovery: `stopped` runs no node pods, and `idle` runs them without loquetd.
mode: running

tls:
  # cert-manager: the chart requests all certificates.
  # secrets:      you provide secrets with the keys tls.crt, tls.key and ca.crt.
  # script:       you provide secrets made from the directories of deploy/certificates.sh, which include the ACL.
  source: script
  secrets:
    # For server and client authentication, with the names under "Install with existing secrets" in docs/install/kubernetes.md.
    nodes: loquet-tls
    # For the name operator (certificates.sh --admin operator).
    admin: loquet-admin
    # With serviceMonitor.enabled, for the name prometheus (--viewer prometheus).
    prometheus: loquet-prometheus
    # With backup.enabled, for the name backup (--backup backup).
    backup: loquet-backup
  # Unless the source is `script`: ACL rules in addition to those for the names operator, prometheus and backup, such as
  # "lock billing billing/*".
  rights: []
  # Unless the source is `script`: revoked certificates or CRLs, in PEM format. If the nodes cannot use them, for example
  # because they include the nodes' own CA, the earlier revocations stay in force, and `loquet status` and an alert say so.
  # Until you correct the value, a node with a new volume does not start.
  revoked: ""
  certManager:
    # By default, the chart creates a CA. To use another, name an issuer that also provides ca.crt: {name: my-loquet-ca}.
    # Do not share its CA with other releases or services, because anyone who can use it can claim any name in the ACL.
    # With a ClusterIssuer, the chart's own clients are named operator@NAMESPACE and so on.
    issuerRef: {}
    duration: 720h
    clusterDomain: cluster.local
    # More DNS names for the nodes' certificate, such as that of a load balancer.
    extraNames: []
    # Each of these names gets a certificate in the secret loquet-client-NAME.
    clients: []
    # Annotations of these secrets, by client name. They tell a controller to copy a secret to the client's namespace.
    clientAnnotations: {}

# The Service that clients use. For a LoadBalancer, add its name to the nodes' certificate.
service:
  type: ClusterIP
  annotations: {}

# Listen on IPv6 as well as IPv4. Pods whose first address is IPv6 need this.
ipv6: false

# The HTTP API, on port 7314 of both Services.
http:
  enabled: false
  # Bearer tokens, each as the line "NAME sha256:HEX" from `loquet token`.
  tokens: []

backup:
  enabled: false
  schedule: "0 * * * *"
  keep: 48
  # By default, the chart creates a claim and never deletes it.
  existingClaim: ""
  size: 10Gi
  # Prefer network storage. The admin pod mounts this volume, so a local one ties both it and the backups to one host.
  storageClass: ""

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects it.
  labels: {}

# The alert rules, for this release's nodes. Needs the Prometheus Operator, and the labels that the ServiceMonitor sets.
prometheusRule:
  enabled: false
  labels: {}
  # The names of alerts to leave out, such as those that you replace.
  without: []

# The nodes' memory limit is calculated from these, so that a full node refuses requests instead of being killed.
limits:
  stateMiB: 256
  unreadTotalMiB: 128
  snapshotMiB: 64
  historyMiB: 4
  connections: 6000

# Per certificate name, so that one leaking service cannot exhaust the limits for all. Lists such as
# "1000,batch=50000" work too.
quotas:
  locks: 10000
  connections: 1000

# Other options of loquetd, such as {max_lease: 2h}.
settings: {}

# Each node's volume. Kubernetes cannot change these after the installation. It must honor fsync, and share flock between pods,
# which NFS with nolock and gVisor do not: see "Choose a volume" in docs/install/servers.md.
storage:
  size: 2Gi
  storageClass: ""

# There is no CPU limit, because followers would treat a throttled leader as failed.
requests:
  cpu: 250m
  memory: 256Mi

# How long a stopping pod keeps serving. Must be longer than the time for which DNS caches a pod's old address.
stopDelaySeconds: 35

# What keeps a rollout from restarting a pod while another is down.
# install:  admission policies, which stay when the release is uninstalled.
# existing: deploy/kubernetes/permanent-guard, which an administrator has applied. Use it if you may not create policies.
# none:     nothing, so Kubernetes restarts no pod by itself. Delete them one at a time, each once `loquet status` exits with 0.
rolloutGuard: install

# Opens the admin port only to this namespace, to Prometheus, and to namespaces labeled loquet-admin-access=true.
networkPolicy:
  enabled: true
  # The peers that may use the client and HTTP ports, as in a NetworkPolicy's `from`. By default, anyone.
  clientsFrom: []

# The nodes are spread evenly over each of these labels. Add topology.kubernetes.io/zone to survive the loss of a zone.
# Each node needs its own host, and any other label needs three values. A pod that finds no such place stays Pending.
spreadOver: [kubernetes.io/hostname]
# Makes spreadOver a preference, for fewer hosts or zones. The failure of one can then cost the quorum.
allowColocation: false

# These apply to all pods.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# The user, group and fsGroup. With `auto`, the platform must assign them, as OpenShift does.
runAsUser: 65532
