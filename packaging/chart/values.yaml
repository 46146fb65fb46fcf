# The image that packaging/image has written, in a registry or loaded on every node.
image: tenet:0.1.0

# Number of members, each on a node of its own. An upgrade with another number adds or removes members.
members: 3

# More flags for every member, by name, such as `quota-backend-bytes: 8589934592`.
settings: {}

# More flags as a list, such as --quota-backend-bytes=8589934592. Prefer `settings`: Helm merges maps,
# but an upgrade that sets this list replaces all of it.
flags: []

# CPU and memory of a member. Keys are held in memory.
resources:
  requests:
    cpu: 500m
    memory: 1Gi

# Size and class of each member's volume. Without a class it is the cluster's default.
storage:
  size: 10Gi
  class: ""

# How long a member whose pod is deleted keeps running while another member is down.
terminationGracePeriodSeconds: 86400

tls:
  # Secret with ca.crt, tls.crt and tls.key, for clients and between members. An empty text switches
  # TLS off. That cannot be changed after the installation.
  secret: tenet-tls
  # Issuer of cert-manager that fills this secret, such as {kind: ClusterIssuer, name: internal-ca}.
  issuer: {}

# The names of these secrets may be templates.
auth:
  # Secret and key with the password of root. Once authentication is enabled, changes of
  # `members` need the password. The chart does not enable authentication.
  passwordSecret: ""
  passwordKey: password
  # Secret and key with a private RSA key. With it, the members sign their tokens (JWT).
  tokenSecret: ""
  tokenKey: key.pem

# The continuous backup. See "Back up and restore" in docs/build/kubernetes.md.
backup:
  enabled: true
  # A bucket, such as s3://bucket/prefix?region=eu-central-1. Without one, each member has an archive
  # on a volume.
  url: ""
  # Secret with the variables for that bucket, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""
  # Secret with a key file under the name `key`. With it, the archive is encrypted.
  keySecret: ""
  # The period of which every second stays restorable.
  retention: 7d
  # If no member has data, start from the archive at this point: latest, a time or a revision.
  restore: ""
  # Whether each member has a second volume for its archive; otherwise that is beside its data. It
  # cannot change after the installation. With null, a new release has one unless it has a bucket or no
  # backup, and an upgrade keeps what it finds. `helm template` finds nothing, so it needs true or false.
  ownVolume: null
  # Size of that volume. Its class is storage.class.
  size: 10Gi

# Let the operator of Prometheus collect the metrics.
serviceMonitor: false

# For a release that began with Bitnami's etcd chart; see from-bitnami.yaml.
bitnami:
  # Use that chart's names, labels, URLs and user id.
  enabled: false
  # Name of the StatefulSet, if the release had fullnameOverride.
  name: ""
  clusterDomain: cluster.local
