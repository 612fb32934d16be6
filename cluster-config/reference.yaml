# All node configuration keys, commented out at their defaults. Uncomment a key to set it. Unknown keys are rejected.
# Validate your file with: kontiki config check /etc/kontiki/config.yaml
# Generated from schema.json by: npm run generate

# Name of this node, a lowercase DNS name. Default: the hostname.
#nodeName: node-1  # example

# IP address at which other nodes reach this node. Default: the source address towards the node it joins through, else that of
# the default route; it is kept as long as the host has it.
#nodeIp: 10.0.0.1  # example

# Network interface to take nodeIp from, such as that of a VPN. Same as --interface.
#nodeInterface: tailscale0  # example

# Public IP address that is forwarded to nodeIp (1:1 NAT), for nodes in other networks. It is the Node's ExternalIP, and is in
# the API server certificate.
#nodeExternalIp: 203.0.113.7  # example

# Data directory of this node: identity, Raft log, cluster state, images and pods. Readable only by root. At most 80 bytes
# long.
#dataDir: /var/lib/kontiki

# Run as a witness (tiebreaker, arbiter) beside two other nodes: it votes and stores the Raft log, but runs no pods and serves
# no state or API. Same as kontiki up --witness. A witness uses only the keys nodeName, nodeIp, nodeInterface, nodeExternalIp,
# dataDir, peer and log.
#witness: false

# Node-to-node connections.
peer:
  # TCP port on nodeIp for connections from other nodes.
  #port: 7420

# The Kubernetes API server on this node.
api:
  # IP address to listen on. All requests require a client certificate or a token, except health and version.
  #address: 0.0.0.0
  # TCP port, TLS only.
  #port: 6443
  # Additional DNS names and IP addresses (SANs) for the API server certificate, such as those of a load balancer.
  #extraNames: [kontiki.example.com]  # example
  # Virtual IP (VIP) for the API server: an unused IP address in the nodes' subnet. The leader holds it, and it fails over to
  # the next leader. New kubeconfigs use it, if they are created on a node in its subnet. Cluster setting.
  #sharedAddress: 192.168.1.10  # example

# The OpenID Connect (OIDC) provider whose tokens the API server accepts. Cluster setting.
openId:
  # Issuer URL of the provider, as in the iss claim of its tokens. Default: OIDC is disabled.
  #issuerUrl: https://login.example.com  # example
  # Client ID, which tokens must have as their audience. Required with issuerUrl.
  #clientId: kubernetes  # example
  # The token claim to use as the username.
  #usernameClaim: sub
  # Prefix for usernames. Default: issuerUrl followed by #; none for email addresses.
  #usernamePrefix: "login:"  # example
  # The token claim to use as the user's groups. Default: none.
  #groupsClaim: groups  # example
  # Prefix for group names.
  #groupsPrefix: "login:"  # example
  # Claims that a token must have, with their required values.
  #requiredClaims: {team: platform}  # example
  # Scopes that the dashboard requests at login. Default: those of openid, profile, email, groups and offline_access that the
  # provider supports.
  #scopes: [openid, email, groups]  # example
  # Client secret for dashboard login. Set it in ClusterSettings, which only administrators can read. Default: none, which most
  # providers allow because the dashboard uses PKCE.
  #clientSecret: your-client-secret  # example
  # File on each node that contains the client secret, instead of clientSecret.
  #clientSecretFile: /etc/kontiki/openid-secret  # example
  # CA bundle (PEM) for verifying the provider. Default: the host's trusted CAs.
  #caFile: /etc/ssl/certs/ca-certificates.crt  # example

# Cluster-wide network settings. The node that bootstraps the cluster sets them; joining nodes ignore them. A second IP family
# (dual-stack) can be added later, on the control-plane nodes.
cluster:
  # Pod CIDR. Each node gets a /24 of it (IPv6: a /64). For dual-stack, give one CIDR per IP family, such as
  # 10.42.0.0/16,fd42::/56; Services use the first family by default. On a node with an IPv6 nodeIp the default is fd42::/56.
  #podCidr: 10.42.0.0/16
  # Service CIDR. For dual-stack, give one CIDR per IP family, such as 10.43.0.0/16,fd43::/112. With an IPv6-only podCidr the
  # default is fd43::/112.
  #serviceCidr: 10.43.0.0/16
  # Port range for NodePort Services, inclusive.
  nodePorts:
    # First port.
    #from: 30000
    # Last port.
    #to: 32767

# The node agent, which runs pods (Kontiki's kubelet).
agent:
  # OCI runtime for pods without a RuntimeClass: crun or runc. A RuntimeClass can use either as its handler if it is installed.
  #runtime: crun
  # Socket of an external CRI v1 container runtime, such as containerd. See docs/user/containerd.md. Drain the node before
  # changing this. Default: the built-in runtime.
  #runtimeEndpoint: unix:///run/containerd/containerd.sock  # example
  # Parent cgroup for what the agent runs, relative to the root of each cgroup controller. HAProxy runs beside it, in one with
  # the suffix `-ingress`.
  #cgroupRoot: kontiki
  # Registries (host or host:port) that use plain HTTP. Registries on localhost need no entry.
  #insecureRegistries: [registry.example.com:5000]  # example
  # Registry mirrors, rewrites, credentials and CAs, in the format of k3s' registries.yaml. The file need not exist, and is
  # read for every pull.
  #registriesFile: /etc/kontiki/registries.yaml
  # Mirrors for each registry, tried in order before the registry itself: host, host:port or URL (http:// for plain HTTP).
  # docker.io is the registry of image names without a host; "*" matches all unlisted registries. A mirror receives credentials
  # only from pull secrets that name it.
  #registryMirrors: {docker.io: [https://mirror.example.com, https://cache.example.com/docker-hub]}  # example
  # Peer-to-peer image sharing: nodes fetch image content from each other before pulling it from a registry.
  sharedImages:
    # false: this node neither serves images to other nodes nor fetches images from them.
    #enabled: true
    # Total bandwidth limit for serving images to other nodes. Lower it on a slow network.
    #megabytesPerSecond: 60
  # Disk usage at which image garbage collection starts. 100: never. Default: that of imagefs.available; 85 if the low
  # threshold is set.
  #imageGCHighThresholdPercent: 85  # example
  # Disk usage at which image garbage collection stops. Default: 5% lower, at most 4Gi; 80 if the high threshold is set.
  #imageGCLowThresholdPercent: 80  # example
  # Minimum time that an image is kept after it was pulled or last used.
  #imageMinimumGCAgeSeconds: 120
  # Images unused for this long are deleted regardless of disk usage. 0: never.
  #imageMaximumGCAgeSeconds: 0
  # Resources reserved for the operating system and Kontiki, and not allocatable to pods. All pods together are limited to the
  # remaining memory.
  systemReserved:
    # CPU cores.
    #cpu: 100m
    # Memory, in bytes.
    #memory: 256Mi
  # CPU manager policy. static: containers of Guaranteed pods that request whole cores get exclusive cores, and
  # systemReserved.cpu is rounded up to whole cores. A change applies to pods that start afterwards.
  #cpuManager: none
  # Overrides the detected capacity, for running several nodes on one host.
  capacity:
    # CPU cores.
    #cpu: "2"  # example
    # Memory, in bytes.
    #memory: 4Gi  # example
  # TCP port on api.address for the kubelet API (metrics, logs and pods of this node), for Prometheus and other authorized
  # clients. TLS only. 0: disabled.
  #kubeletPort: 10250
  # Maximum number of pods on this node.
  #podsMax: 110
  # Unsafe sysctls that pods may set, in addition to those that Kubernetes considers safe. A trailing * matches a prefix.
  #allowedUnsafeSysctls: [net.core.somaxconn, kernel.msg*]  # example
  # IP addresses of your own cluster DNS servers. Default: each node serves DNS itself, at the cluster IP of the kube-dns
  # Service.
  #clusterDns: [10.0.0.53]  # example
  # Additional DNS records and forwarders for pods on this node.
  dns:
    # Static hostnames and their IP addresses.
    #hosts: {printer.example: [10.0.0.9]}  # example
    # Upstream DNS servers for specific domains.
    #forward: {corp.example: [10.0.0.53]}  # example
  # How this node serves Ingresses and Gateways.
  ingress:
    # CIDRs of load balancers in front of this node. They must use the PROXY protocol.
    #proxyProtocolFrom: [10.0.0.0/24]  # example
    # Log each request to agent/ingress-access.log in the data directory. The last 64 to 128 MiB are kept.
    #accessLog: false
  # Resolver configuration with the upstream DNS servers for pods. If it lists only a local stub resolver (127.0.0.53), pods
  # use that resolver's upstream servers, taken from systemd-resolved, NetworkManager or Debian's dnsmasq.
  #resolvConf: /etc/resolv.conf
  # MTU of the network between nodes. The pod MTU is 50 bytes less, for the tunnel overhead. 0: the MTU of the interface with
  # nodeIp when the agent starts. Set it only if large packets are dropped. It then also limits the packets between daemons.
  #underlayMtu: 0
  # How pod traffic reaches other nodes. auto: direct routes within a subnet if the network forwards them; otherwise WireGuard
  # (UDP 8473) if the nodes are in several networks, else a VXLAN tunnel; between public IP addresses, only WireGuard. tunnel:
  # always VXLAN. wireguard: always encrypted (UDP 51820) between nodes with this setting. WireGuard uses wireguard-tools, and
  # wireguard-go if the kernel has no WireGuard.
  #podRoutes: auto
  # Allows direct routes, and VXLAN while WireGuard does not answer, also between public IP addresses and on paths that have
  # been encrypted. Set it on both nodes of a path.
  #allowUnencryptedPodTraffic: false
  # Opens all Services, including ClusterIPs, and all host ports on every interface, whatever the host's firewall says about
  # incoming traffic.
  #servicesBypassFirewall: false
  # Pod network provider. builtin: Kontiki's own. cni: a CNI plugin such as flannel, Calico or Cilium, once it has written its
  # configuration to agent.cni.confDir. Use the same value on all nodes, and set cluster.podCidr to the plugin's pod CIDR.
  # Reboot the host after changing it.
  #network: builtin
  # CNI plugins on this node, for agent.network and for secondary pod networks.
  cni:
    # Directory of CNI network configurations. If agent.network is cni, the first one by name is the default pod network.
    #confDir: /etc/cni/net.d
    # Directories of CNI plugin binaries, searched in order.
    #binDirs: [/opt/cni/bin, /usr/lib/cni]
    # Whether Kontiki enforces NetworkPolicies when agent.network is cni. false: leave enforcement to the plugin, such as
    # Calico or Cilium.
    #networkPolicies: true
  # Node-pressure eviction. Thresholds are quantities or percentages; 0% disables one.
  eviction:
    # Hard thresholds: a pod is evicted immediately when less than this is available. pid.available has no default.
    hard:
      # Available memory.
      #memory.available: 100Mi
      # Free space on the data directory's file system. Default: 5%, within 1Gi to 10Gi, at most 10%.
      #nodefs.available: 5%  # example
      # Free inodes on that file system.
      #nodefs.inodesFree: 5%
      # Free space on the image file system. Default: the same, at most 12.5%.
      #imagefs.available: 5%  # example
      # Free inodes on that file system.
      #imagefs.inodesFree: 5%
      # Available process IDs (PIDs).
      #pid.available: "500"  # example
    # Soft thresholds: a pod is evicted when less than this is available for softGracePeriodSeconds. Default: none.
    soft:
      # Available memory.
      #memory.available: 300Mi  # example
      # Free space on the data directory's file system.
      #nodefs.available: 10%  # example
      # Free inodes on that file system.
      #nodefs.inodesFree: 5%  # example
      # Free space on the image file system.
      #imagefs.available: 15%  # example
      # Free inodes on that file system.
      #imagefs.inodesFree: 5%  # example
      # Available process IDs (PIDs).
      #pid.available: "500"  # example
    # How long each soft threshold must be exceeded. Required for every soft threshold.
    softGracePeriodSeconds:
      # Grace period of the soft threshold memory.available, in seconds.
      #memory.available: 90  # example
      # Grace period of the soft threshold nodefs.available, in seconds.
      #nodefs.available: 90  # example
      # Grace period of the soft threshold nodefs.inodesFree, in seconds.
      #nodefs.inodesFree: 90  # example
      # Grace period of the soft threshold imagefs.available, in seconds.
      #imagefs.available: 90  # example
      # Grace period of the soft threshold imagefs.inodesFree, in seconds.
      #imagefs.inodesFree: 90  # example
      # Grace period of the soft threshold pid.available, in seconds.
      #pid.available: 90  # example
    # How much must be reclaimed beyond the threshold before evictions stop. Default: 0.
    minimumReclaim:
      # Amount to reclaim beyond the threshold memory.available.
      #memory.available: 100Mi  # example
      # Amount to reclaim beyond the threshold nodefs.available.
      #nodefs.available: 1Gi  # example
      # Amount to reclaim beyond the threshold nodefs.inodesFree.
      #nodefs.inodesFree: 1%  # example
      # Amount to reclaim beyond the threshold imagefs.available.
      #imagefs.available: 2Gi  # example
      # Amount to reclaim beyond the threshold imagefs.inodesFree.
      #imagefs.inodesFree: 1%  # example
      # Amount to reclaim beyond the threshold pid.available.
      #pid.available: "100"  # example
    # How long a node pressure condition persists after its threshold was last exceeded.
    #pressureTransitionSeconds: 300
    # Maximum termination grace period for a pod evicted by a soft threshold.
    #maxPodGracePeriodSeconds: 0
  # Graceful node shutdown: how long pods have to terminate, including preStop hooks, when the host shuts down or reboots. 0:
  # the operating system kills them last, without hooks.
  #shutdownGracePeriodSeconds: 60
  # The part of shutdownGracePeriodSeconds reserved for critical pods, which terminate last. At most half of it.
  #shutdownGracePeriodCriticalPodsSeconds: 10
  # How long StatefulSet pods keep running after this node loses contact with the quorum, before they are fenced. The
  # annotation kontiki.io/on-lease-loss (Stop or Keep) overrides it for a pod. Above 0, another node may run the same pod at
  # the same time.
  #stopAfterLeaseLossSeconds: 0
  # Host devices that pods can request as extended resources, without a device plugin. `paths` lists the device files; `count`
  # is how many containers may use the device at once (default 1). kontiki doctor lists the host's devices and prints entries
  # for them.
  #devices: [{name: home.example/zigbee, paths: [/dev/serial/by-id/usb-zigbee]}]  # example
  # Directory of static pod manifests (YAML or JSON, one Pod per file), which this node runs even without a control plane.
  # Default: none.
  #staticPodPath: /etc/kontiki/static-pods  # example
  # Shows containers their own limits in /proc/meminfo, cpuinfo, stat, uptime, loadavg, swaps, diskstats and slabinfo.
  lxcfs:
    # off: disabled. auto: used if it is mounted when a container starts. required: containers do not start without it.
    #mode: off
    # Mount point of lxcfs (Debian's package lxcfs).
    #path: /var/lib/lxcfs
  # Labels for this Node. Set labels in kubernetes.io and k8s.io, such as node-role.kubernetes.io/…, with `kubectl label node`
  # instead; the exceptions are zone, region, instance type and node.kubernetes.io/….
  #labels: {disk: ssd}  # example

# Pod scheduling. Cluster setting.
scheduler:
  # Default topologySpreadConstraints, each applied to the pods of one controller. Empty: best-effort spreading across zones
  # and nodes.
  #defaultSpread: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]  # example
  # After a node joins or recovers, move ReplicaSet pods to it if that clearly improves their spread or the load (like the
  # descheduler). Pods are evicted one at a time, respecting PodDisruptionBudgets. Pods with their own volumes, and single
  # pods, are never moved.
  rebalancing:
    # Enables rebalancing.
    #enabled: false
    # Delay before each eviction.
    #pauseSeconds: 30

# Services of type LoadBalancer. Cluster setting.
loadBalancer:
  # Pool of unused IP addresses in the nodes' subnet, as ranges or CIDRs. Each Service gets one, announced by one node at a
  # time (like MetalLB in layer 2 mode). Empty: Services use the nodes' IP addresses.
  #addresses: [192.168.1.240-192.168.1.250]  # example

# Ingresses and Gateways. Cluster setting.
ingress:
  # CIDRs of CDNs, tunnels and load balancers whose X-Forwarded-For and X-Forwarded-Proto count.
  #trustedProxies: [192.0.2.0/24]  # example

# Encryption at rest. Cluster setting.
encryption:
  # Resources to encrypt, as kubectl api-resources -o name lists them: secrets, configmaps, widgets.example.com.
  #resources: [secrets]

# Scheduled cluster backups, taken by one node at a time, and volume backups. They are encrypted once you create a recovery key
# with kontiki backup key create. Until then, anyone with a backup can read all objects except Secrets, which are encrypted
# with cluster.key: keep a copy of that file elsewhere. Cluster setting; a different backup section in a node's configuration
# file overrides it on that node.
backup:
  # Backup target: a directory on another disk, such as a mounted NAS, or an S3 bucket as s3://BUCKET/PREFIX. Default: no
  # backups.
  #to: /mnt/nas/kontiki  # example
  # Backup interval, such as 30m, 6h or 1d.
  #every: 6h
  # Number of backups to retain. Older backups of this cluster are deleted; other files never are.
  #keep: 28
  # Also retain the last backup of this many days (UTC). Default: 0.
  #keepDaily: 14  # example
  # Also retain the last backup of this many weeks. Default: 0.
  #keepWeekly: 8  # example
  # Also retain the last backup of this many months. Default: 0.
  #keepMonthly: 12  # example
  # Back up every local and replicated volume, except ephemeral ones and those whose PVC has the annotation kontiki.io/backup:
  # "false". Default: only PVCs where it is "true".
  #allVolumes: true  # example
  # How often the backups of volumes and images are read in full to verify them. Default: 7d.
  #verifyEvery: 30d  # example
  # Allow a target directory on the root disk. By default it is rejected, so that backups do not fill that disk when the NAS is
  # not mounted.
  #onRootDisk: false
  # Do not upload imported images to the target.
  #skipImages: false
  # S3 connection settings.
  s3:
    # S3 endpoint URL. Default: AWS_ENDPOINT_URL in the daemon's environment, or Amazon S3.
    #endpoint: https://s3.example.com:9000  # example
    # Region of the bucket. Default: AWS_REGION in the daemon's environment, or us-east-1.
    #region: eu-central-1  # example
    # Bucket addressing style: path, or host (virtual-hosted). auto: host for Amazon S3, path elsewhere.
    #addressing: auto
    # S3 access key ID. Default: read from credentialsFile.
    #accessKeyId: kontiki  # example
    # S3 secret access key. Set it in ClusterSettings, which only administrators can read.
    #secretAccessKey: your-secret-access-key  # example
    # File on each node with aws_access_key_id and aws_secret_access_key, used if the keys are not set here. It must not be
    # world-readable. Default: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the daemon's environment.
    #credentialsFile: /etc/kontiki/s3-credentials  # example
    # CA bundle (PEM) for verifying the S3 server. Default: the host's trusted CAs.
    #caFile: /etc/kontiki/s3-ca.pem  # example

# Alert notifications: see docs/user/alerts.md. Cluster setting.
alerts:
  # Notification receivers. `type` is webhook (Alertmanager's format), ntfy, slack, discord or telegram. Keep secrets in
  # ClusterSettings, which only administrators can read, or in files that are not world-readable.
  #receivers: [{type: ntfy, url: https://ntfy.example.com/cluster}, {type: slack, urlFile: /etc/kontiki/slack-url}, {type: telegram, chat: "-1001234", tokenFile: /etc/kontiki/bot-token}]  # example
  # A dead man's switch: an external monitor alerts you when the cluster stops pinging it.
  heartbeat:
    # Secret: the URL that the leader requests with GET every 30 s.
    #url: https://monitor.example.com/ping/TOKEN  # example

# Directory of manifests that the cluster applies and keeps in sync. Read on control-plane nodes only. See docs/user/gitops.md.
#manifestsPath: /etc/kontiki/manifests

# GitOps: manifests that the cluster syncs automatically. See docs/user/gitops.md. Cluster setting.
manifests:
  # Revert manual changes and deletions (self-heal). Otherwise the drift stays, and kontiki status reports it.
  #undoChanges: false
  # The manifests directory (manifestsPath) of all nodes.
  directory:
    # confirm: pruning a Namespace, CRD, PVC or PV, or more than half of a source's objects, waits for kontiki manifests prune.
    # auto: it does not wait.
    #prune: confirm
  # Git repositories to sync manifests from. `git` is the URL (https, ssh, git@host:path or file), `branch` is a branch, tag or
  # commit hash and defaults to the repository's default branch, and `path` is a directory in it. `secret` is a Secret, as
  # NAMESPACE/NAME, with ssh-privatekey and known_hosts, or with username and password. `prune` is confirm (the default) or
  # auto, as for the directory.
  #repositories: [{git: ssh://git@git.example.com/ann/home.git, path: cluster, secret: kube-system/deploy-key}]  # example

# The cluster state: all objects and records. Cluster setting.
state:
  # Size in MiB at which new and larger objects are refused. 0 means a quarter of the memory of the smallest control-plane
  # node.
  #budgetMiB: 0

# History of the cluster state, kept on each control-plane node (kontiki history). It uses at most 5% of the disk and 10% of
# the free space, and is dropped first when the disk is full. Cluster setting; each node uses its own configuration file until
# ClusterSettings has this section.
history:
  # Retention period, such as 12h or 30d.
  #keep: 7d
  # Maximum size in MiB. 0 disables the history.
  #maxSizeMiB: 2048

# Volumes of the StorageClasses local and mirrored. Cluster setting.
volumes:
  # How long the data of a deleted PVC stays in the trash, such as 12h or 30d. "0" erases it at once. The StorageClass
  # parameter of the same name overrides it.
  #trashRetention: 7d

# Fencing and failover of stateful pods. Cluster setting.
fencing:
  # Whether a node without contact to the quorum kills the stateful pods that another node could take over. With false they
  # keep running and do not fail over automatically, as in Kubernetes.
  #enabled: true

# Automatic reboots. Cluster setting.
reboots:
  # When nodes that need a reboot take their turns. Without it, none does.
  #window: Sun 03:00-05:00 Europe/Berlin  # example

# What the API server refuses, in addition to the checks of Kubernetes. Cluster setting.
admission:
  # What Compose services may get beyond their pod spec. New pods that need a permission which is not listed are refused, also
  # for administrators.
  #composePermissions: [devices, hostFiles, sysctls, users]
  # Refuse new values in spec.externalIPs of Services, like Kubernetes' admission plugin DenyServiceExternalIPs. Existing
  # values stay, and can be removed.
  #denyServiceExternalIPs: false
  # What happens when an Ingress or route names a host that another namespace uses.
  #sharedHosts: warn

# The components that Kontiki has in place of add-ons. Cluster setting.
builtIns:
  # Built-ins to turn off: acme, dashboard, dns, gateway, helm-controller, ingress, load-balancer, local-storage, mdns,
  # metrics-api, network-policy, restart-on-change, service-proxy. The names of k3s' --disable work too. Nothing is deleted.
  # See docs/user/add-ons.md.
  #disable: [load-balancer, ingress]  # example

# Audit log of requests to this node's API server.
audit:
  # Enables the audit log.
  #enabled: false
  # Audit policy file (an audit.k8s.io/v1 Policy, as YAML). Default: level Metadata for all requests, omitting the
  # RequestReceived stage.
  #policyFile: /etc/kontiki-audit.yaml  # example
  # Path of the log file. Default: audit/audit.log in dataDir.
  #file: /var/log/kontiki/audit.log  # example
  # The log is rotated at this size.
  #maxSizeMiB: 100
  # Number of rotated files to keep. 0: all.
  #maxBackups: 10
  # Days to keep rotated files. 0: forever.
  #maxAgeDays: 30

# The daemon's log, written to standard error. Read it with kontiki logs.
log:
  # Minimum log level: debug, info, warn or error.
  #level: info
  # json: one object per line. text: human-readable. auto: text on a terminal, otherwise json.
  #format: auto
