# Every key of a machine's configuration, each behind a # at its default. Take the # away to set one; an unknown key is refused.
# Check your file with: kontiki config check /etc/kontiki/config.yaml
# Made from schema.json by: npm run generate:reference

# Name of this machine in the cluster, a lower-case DNS name. Default: the host name.
#nodeName: machine-1  # an example

# Address by which the other machines reach this one. Default: the first address that is not loopback.
#nodeIp: 10.0.0.1  # an example

# Folder for all data of this machine: identity, log, store, images, pods. Only root can read it. At most 80 bytes long.
#dataDir: /var/lib/kontiki

# Only vote and hold the log, as the third machine beside two others: no pods, no state, no API. The same as kontiki up
# --witness. Of the other keys, only nodeName, nodeIp, dataDir, peer and log count then.
#witness: false

# Connections between the machines.
peer:
  # TCP port on nodeIp for the other peers.
  #port: 7420

# The Kubernetes API of this machine.
api:
  # Address to listen on. All requests need a certificate or a token, except for health and version.
  #address: 0.0.0.0
  # TCP port, TLS only.
  #port: 6443
  # Further DNS names and addresses for the API's certificate, for example a load balancer's.
  #extraNames: [kontiki.example.com]  # an example
  # A free address in the machines' network that always leads to the API: the leader answers for it, and the next one takes it
  # over. New kubeconfigs have it. A setting of the cluster.
  #sharedAddress: 192.168.1.10  # an example

# The OpenID Connect provider whose tokens the API accepts. A setting of the cluster.
openId:
  # URL of the provider, as in its tokens. Default: no provider.
  #issuerUrl: https://login.example.com  # an example
  # The audience that tokens must have. Required with issuerUrl.
  #clientId: kubernetes  # an example
  # The claim that holds the user's name.
  #usernameClaim: sub
  # Prefix of user names. Default: issuerUrl and #, but none for email addresses.
  #usernamePrefix: "login:"  # an example
  # The claim that holds the user's groups. Default: none.
  #groupsClaim: groups  # an example
  # Prefix of group names.
  #groupsPrefix: "login:"  # an example
  # Claims that a token must have, and their values.
  #requiredClaims: {team: platform}  # an example
  # What the web page asks the provider for when somebody signs in. Default: openid, profile, email, groups and offline_access,
  # as far as the provider allows.
  #scopes: [openid, email, groups]  # an example
  # The secret that the provider gave this client, for signing in on the web page. Write it into ClusterSettings, which only
  # administrators can read. Default: none, which most providers allow, as the page uses PKCE.
  #clientSecret: of-your-provider  # an example
  # A file on each machine that holds the secret instead.
  #clientSecretFile: /etc/kontiki/openid-secret  # an example
  # File with the certificates (PEM) of the provider's authority. Default: the authorities that the machine trusts.
  #caFile: /etc/ssl/certs/ca-certificates.crt  # an example

# Settings of the whole cluster. The first machine sets them, and machines that join ignore them. A second address family can
# be added later, on the machines that hold the cluster's state.
cluster:
  # Address range of pods. Each machine gets a /24 of it, with IPv6 a /64. For both families write one range of each, such as
  # 10.42.0.0/16,fd42::/56; services use the first family by default.
  #podCidr: 10.42.0.0/16
  # Address range of services. For both families write one range of each, such as 10.43.0.0/16,fd43::/112.
  #serviceCidr: 10.43.0.0/16
  # Range for node ports, inclusive.
  nodePorts:
    # First port.
    #from: 30000
    # Last port.
    #to: 32767

# How this machine runs pods.
agent:
  # The OCI runtime of pods without a RuntimeClass: crun or runc. A RuntimeClass can use either as its handler if it is
  # installed.
  #runtime: crun
  # Runs this machine's pods by another container runtime that speaks CRI v1, such as containerd: the address of its socket.
  # See docs/user/containerd.md. The machine must be drained before this changes. Left out: by the built-in one.
  #runtimeEndpoint: unix:///run/containerd/containerd.sock  # an example
  # Cgroup, below the root of each controller, for everything that this machine's agent runs.
  #cgroupRoot: kontiki
  # Registries (host or host:port) that use plain HTTP. Those at localhost need no entry.
  #insecureRegistries: [registry.example.com:5000]  # an example
  # Mirrors of each registry, which are tried before it, in this order: host, host:port or URL (http:// for plain HTTP).
  # docker.io is the registry of names without a host, "*" means all registries that are not listed. A mirror gets credentials
  # only from pull secrets that name it.
  #registryMirrors: {docker.io: [https://mirror.example.com, https://cache.example.com/docker-hub]}  # an example
  # Machines take images from each other before they ask a registry for the content.
  sharedImages:
    # false: this machine neither gives images to others nor takes any from them.
    #enabled: true
    # The most that this machine sends of its images, to all others together. Lower it for a slow network.
    #megabytesPerSecond: 60
  # Unused images are deleted when this percentage of the disk is used, least recently used first. Pinned images (kontiki image
  # pin) are never deleted. 100: never.
  #imageGCHighThresholdPercent: 85
  # Then images are deleted until this percentage of the disk is used.
  #imageGCLowThresholdPercent: 80
  # Images are kept for at least this time after their pull or last use.
  #imageMinimumGCAgeSeconds: 120
  # Images that were not used for this time are deleted even if there is enough space. 0: never.
  #imageMaximumGCAgeSeconds: 0
  # Resources that pods do not get, because the system and Kontiki need them.
  systemReserved:
    # Cores.
    #cpu: 100m
    # Bytes.
    #memory: 256Mi
  # static: containers of Guaranteed pods that request whole cores get cores that no other container uses. systemReserved.cpu
  # is then rounded up to whole cores. A change counts for pods that start afterwards.
  #cpuManager: none
  # Overrides the machine's resources, for several peers on one machine.
  capacity:
    # Cores.
    #cpu: "2"  # an example
    # Bytes.
    #memory: 4Gi  # an example
  # TCP port at api.address for metrics, logs and pods of this machine, as a kubelet serves them, for Prometheus and others
  # with the permissions. TLS only. 0: none.
  #kubeletPort: 10250
  # The most pods on this machine.
  #podsMax: 110
  # Kernel settings that pods may change in addition to those that Kubernetes considers safe. A * at the end matches all
  # settings with this beginning.
  #allowedUnsafeSysctls: [net.core.somaxconn, kernel.msg*]  # an example
  # Your own DNS servers for the cluster's names. Default: each machine answers itself, at the address of the service kube-dns.
  #clusterDns: [10.0.0.53]  # an example
  # Additional names and servers for the DNS of this machine's pods.
  dns:
    # Names with fixed addresses.
    #hosts: {printer.example: [10.0.0.9]}  # an example
    # DNS servers for certain domains.
    #forward: {corp.example: [10.0.0.53]}  # an example
  # How this machine serves Ingresses and Gateways.
  ingress:
    # Address ranges of load balancers in front of this machine. They must use the PROXY protocol.
    #proxyProtocolFrom: [10.0.0.0/24]  # an example
    # Logs each request to agent/ingress-access.log in the data folder. The last 64 to 128 MiB are kept.
    #accessLog: false
  # File with the DNS servers for pods. If it names only a resolver on the machine itself (127.0.0.53), pods use the servers
  # behind it, as known to systemd-resolved, NetworkManager or Debian's dnsmasq.
  #resolvConf: /etc/resolv.conf
  # MTU of the network between the machines. Pods get 50 bytes less, which the tunnel needs. 0: the MTU of the device with
  # nodeIp when the agent starts. Set it only if large packets get lost on the way.
  #underlayMtu: 0
  # How packets reach pods on other machines. auto: by plain routes within a subnet if the network forwards them, otherwise
  # through a VXLAN tunnel. tunnel: always through the tunnel. wireguard: encrypted between machines with this setting, through
  # the tunnel to others; needs Debian's wireguard-tools, and wireguard-go if the kernel has no WireGuard.
  #podRoutes: auto
  # Who connects pods: builtin is Kontiki; cni are the plugins of flannel, Calico, Cilium and others, once they have written a
  # configuration to agent.cni.confDir. Configure all machines equally, with the addresses of pods as cluster.podCidr. To
  # change it, restart the machine.
  #network: builtin
  # The CNI plugins of this machine, for agent.network and for further networks of pods.
  cni:
    # Folder with network configurations. The first one by name is that of all pods if agent.network is cni.
    #confDir: /etc/cni/net.d
    # Folders with plugins. The first that has a plugin counts.
    #binDirs: [/opt/cni/bin, /usr/lib/cni]
    # Whether Kontiki enforces network policies when agent.network is cni. false: the plugins do, such as Calico's and
    # Cilium's.
    #networkPolicies: true
  # When pods are evicted because the machine runs out of resources. Thresholds are amounts or percentages; 0% disables one.
  eviction:
    # A pod is evicted at once when less than this is left. pid.available has no default.
    hard:
      # Available memory.
      #memory.available: 100Mi
      # Free space on the disk of the data folder.
      #nodefs.available: 10%
      # Inodes of that disk.
      #nodefs.inodesFree: 5%
      # Free space on the disk of the images.
      #imagefs.available: 15%
      # Inodes of that disk.
      #imagefs.inodesFree: 5%
      # Free ids for processes and threads.
      #pid.available: "500"  # an example
    # A pod is evicted when less than this is left for the time in softGracePeriodSeconds. Default: none.
    soft:
      # Available memory.
      #memory.available: 300Mi  # an example
      # Free space on the disk of the data folder.
      #nodefs.available: 10%  # an example
      # Inodes of that disk.
      #nodefs.inodesFree: 5%  # an example
      # Free space on the disk of the images.
      #imagefs.available: 15%  # an example
      # Inodes of that disk.
      #imagefs.inodesFree: 5%  # an example
      # Free ids for processes and threads.
      #pid.available: "500"  # an example
    # How long each soft threshold must be exceeded. Required for every soft threshold.
    softGracePeriodSeconds:
      # Available memory.
      #memory.available: 90  # an example
      # Free space on the disk of the data folder.
      #nodefs.available: 90  # an example
      # Inodes of that disk.
      #nodefs.inodesFree: 90  # an example
      # Free space on the disk of the images.
      #imagefs.available: 90  # an example
      # Inodes of that disk.
      #imagefs.inodesFree: 90  # an example
      # Free ids for processes and threads.
      #pid.available: 90  # an example
    # How much more than the threshold must be free before evictions stop. Default: nothing more.
    minimumReclaim:
      # Available memory.
      #memory.available: 100Mi  # an example
      # Free space on the disk of the data folder.
      #nodefs.available: 1Gi  # an example
      # Inodes of that disk.
      #nodefs.inodesFree: 1%  # an example
      # Free space on the disk of the images.
      #imagefs.available: 2Gi  # an example
      # Inodes of that disk.
      #imagefs.inodesFree: 1%  # an example
      # Free ids for processes and threads.
      #pid.available: "100"  # an example
    # How long a pressure condition of the Node stays after a threshold was last exceeded.
    #pressureTransitionSeconds: 300
    # The longest grace period of a pod that is evicted because of a soft threshold.
    #maxPodGracePeriodSeconds: 0
  # How long the pods have to end when this machine is switched off or rebooted, including their preStop hooks. 0: the system
  # kills them last, without hooks.
  #shutdownGracePeriodSeconds: 60
  # The part of shutdownGracePeriodSeconds that is reserved for critical pods, which end after all others. At most half of it.
  #shutdownGracePeriodCriticalPodsSeconds: 10
  # How long StatefulSet pods keep running when this machine has lost contact with the quorum. The annotation
  # kontiki.io/on-lease-loss: Stop or Keep overrides it for a pod. With more than 0, another machine may run the same pod at
  # the same time.
  #stopAfterLeaseLossSeconds: 0
  # Devices of this machine that pods can ask for by name, without a device plugin. `paths` are its files, `count` says how
  # many containers may use it at the same time (1). kontiki doctor shows what the machine has, and the lines for it.
  #devices: [{name: home.example/zigbee, paths: [/dev/serial/by-id/usb-stick]}]  # an example
  # Folder with manifests (YAML or JSON, one Pod in each file) that this machine runs even without a cluster. Default: none.
  #staticPodPath: /etc/kontiki/static-pods  # an example
  # Shows containers their own limits in /proc/meminfo, cpuinfo, stat, uptime, loadavg, swaps, diskstats and slabinfo.
  lxcfs:
    # off; auto: used if it is mounted when a container starts; required: no container starts without it.
    #mode: off
    # Mount point of lxcfs (Debian's package lxcfs).
    #path: /var/lib/lxcfs
  # Labels of this machine's Node. Those of kubernetes.io and k8s.io, such as node-role.kubernetes.io/…, are for `kubectl label
  # node`, but for zone, region, instance type and node.kubernetes.io/….
  #labels: {disk: ssd}  # an example

# Placement of pods. A setting of the cluster.
scheduler:
  # Default topologySpreadConstraints of pods. Each spreads the pods of one controller. Empty: over zones and machines, as far
  # as possible.
  #defaultSpread: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]  # an example
  # When a machine has joined or come back, pods of ReplicaSets move to it if that clearly improves their distribution or the
  # load. They are evicted one at a time, within their disruption budgets. Pods with their own volumes, and single pods, are
  # never moved.
  rebalancing:
    # Whether pods are moved.
    #enabled: false
    # The pause before each move.
    #pauseSeconds: 30

# Services of type LoadBalancer. A setting of the cluster.
loadBalancer:
  # Free addresses in the machines' network, as ranges or with a prefix length. Each service gets one, and one machine at a
  # time answers for it. Empty: services use the addresses of the machines.
  #addresses: [192.168.1.240-192.168.1.250]  # an example

# Encryption of stored objects. A setting of the cluster.
encryption:
  # Resources to encrypt, as kubectl api-resources -o name lists them: secrets, configmaps, widgets.example.com.
  #resources: [secrets]

# Scheduled backups of the cluster's state, which one machine at a time makes, and of volumes. They are encrypted for the owner
# of the recovery key, which kontiki backup key create makes. Until then whoever has one can read all objects but the Secrets,
# which are encrypted with cluster.key: keep a copy of that file elsewhere. A setting of the cluster; a machine whose file says
# something else follows its file.
backup:
  # Folder on another disk, such as a mounted NAS, or S3 bucket: s3://BUCKET/PREFIX. Default: no backups.
  #to: /mnt/nas/kontiki  # an example
  # Time between two backups, such as 30m, 6h or 1d.
  #every: 6h
  # Number of backups that are kept. Older ones of this cluster are deleted, other files never.
  #keep: 28
  # Allows a folder on the disk of the operating system. By default it is refused, so that backups do not fill this disk when
  # the NAS is not mounted.
  #onRootDisk: false
  # Access to the S3 server.
  s3:
    # URL of the server. Default: AWS_ENDPOINT_URL in the daemon's environment, or Amazon's server.
    #endpoint: https://s3.example.com:9000  # an example
    # Region of the bucket. Default: AWS_REGION in the daemon's environment, or us-east-1.
    #region: eu-central-1  # an example
    # Position of the bucket's name in URLs: path or host. auto: host on Amazon's server, path elsewhere.
    #addressing: auto
    # The account for the S3 server. Default: that in credentialsFile.
    #accessKeyId: kontiki  # an example
    # Its secret key. Write it into ClusterSettings, which only administrators can read.
    #secretAccessKey: the-secret-of-the-account  # an example
    # File on each machine that has aws_access_key_id and aws_secret_access_key, if the keys are not here. It must not be
    # readable by everybody. Default: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the daemon's environment.
    #credentialsFile: /etc/kontiki/s3-credentials  # an example
    # Certificates (PEM) that sign the server's. Default: those that the machine trusts.
    #caFile: /etc/kontiki/s3-ca.pem  # an example

# Tells people when the cluster needs them: see docs/user/monitoring.md. A setting of the cluster.
alerts:
  # Who is told. `type` is webhook (as Alertmanager calls it), ntfy, slack, discord or telegram. Secrets are in
  # ClusterSettings, which only administrators can read, or in files that not everybody can read.
  #receivers: [{type: ntfy, url: https://ntfy.example.com/cluster}, {type: slack, urlFile: /etc/kontiki/slack-url}, {type: telegram, chat: "-1001234", tokenFile: /etc/kontiki/bot-token}]  # an example

# Folder with manifests that the cluster applies and follows, if this machine holds its state: see docs/user/manifests.md.
#manifestsPath: /etc/kontiki/manifests

# Manifests that the cluster applies by itself: see docs/user/manifests.md. A setting of the cluster.
manifests:
  # Puts back what somebody changes or deletes by hand. Otherwise it stays, and kontiki status names it.
  #undoChanges: false
  # The manifests directory (manifestsPath) of all nodes.
  directory:
    # confirm: pruning a Namespace, CRD, PVC or PV, or more than half of a source's objects, waits for kontiki manifests prune.
    # auto: it does not wait.
    #prune: confirm
  # Git repositories whose manifests are applied and followed. `git` is the URL (https, ssh or file), `branch` its default
  # branch unless you name another one, `path` a folder in it. `secret` names a Secret as NAMESPACE/NAME: ssh-privatekey, with
  # known_hosts if you like, or username and password. `prune` is confirm (the default) or auto, as for the directory.
  #repositories: [{git: ssh://git@git.example.com/ann/home.git, path: cluster, secret: kube-system/deploy-key}]  # an example

# History of the cluster's state on each machine that holds it (kontiki history). It takes at most a twentieth of the disk and
# a tenth of the free space, and is dropped first when the disk is full. A setting of the cluster, but each machine follows its
# own file until ClusterSettings has it.
history:
  # How far back it reaches, such as 12h or 30d.
  #keep: 7d
  # Its largest size in MiB. 0: no history.
  #maxSizeMiB: 2048

# Volumes of the classes local and mirrored. A setting of the cluster.
volumes:
  # How long the data of a deleted PVC stays in the trash, such as 12h or 30d. "0" erases it at once. The StorageClass
  # parameter of the same name overrides it.
  #trashRetention: 7d

# A log of the requests to this machine's API, with their users.
audit:
  # Enables the audit log.
  #enabled: false
  # File with a Policy of audit.k8s.io/v1, as YAML. Default: level Metadata for all requests, without RequestReceived.
  #policyFile: /etc/kontiki-audit.yaml  # an example
  # The log file. Default: audit/audit.log below dataDir.
  #file: /var/log/kontiki/audit.log  # an example
  # The log is rotated at this size.
  #maxSizeMiB: 100
  # Rotated files that are kept; 0: all.
  #maxBackups: 10
  # How long rotated files are kept, in days; 0: for ever.
  #maxAgeDays: 30

# The daemon's log, on standard error. Read it with kontiki logs.
log:
  # The lowest level that is written: debug, info, warn or error.
  #level: info
  # json: one object per line; text: for people; auto: text on a terminal, otherwise json.
  #format: auto
