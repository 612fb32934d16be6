# Every kontiki.io/ name in src, by section: [where it appears, meaning]. After a change, run: npm run generate
Annotations that you set:
  acme-account-binding: [IngressClass or GatewayClass, "the Secret in `kube-system` with the CA's external account binding"]
  acme-contact: [IngressClass or GatewayClass, the ACME account's email address]
  acme-directory: [IngressClass or GatewayClass, "the CA's directory URL; turns on [ACME certificates](../user/certificates.md)"]
  acme-dns-credentials: [IngressClass or GatewayClass, "the Secret in `kube-system` with lego's environment variables"]
  acme-dns-flags: [IngressClass or GatewayClass, further flags for lego]
  acme-dns-image: [IngressClass or GatewayClass, lego's image]
  acme-dns-names: [IngressClass or GatewayClass, which namespaces may order which names]
  acme-dns-provider:
    [IngressClass or GatewayClass, "lego's DNS provider; turns on [DNS-01](behavior/certificates.md#dns-01-and-wildcards)"]
  acme-dns-resolvers: [IngressClass or GatewayClass, DNS servers that see the public zone]
  acme-orders-per-namespace: [IngressClass or GatewayClass, how many orders a namespace may place in 3 hours]
  address:
    [
      "IngressClass, Gateway or Service",
      "IP addresses of the load balancer's pool, or `auto`: a [dedicated address](behavior/load-balancers.md#addresses-for-ingresses-and-gateways)",
    ]
  backup: [PVC, "`true` or `false`: whether it gets [scheduled backups](../user/backups.md)"]
  backup-request: [PVC, each new value requests one backup]
  dismissed-checks: [ClusterSettings, "the dismissed items of the [production checklist](behavior/checklist.md), comma-separated"]
  defaults-reviewed: [ClusterSettings, "`true` ends the alert [`DefaultsAdopted`](behavior/upgrades.md#pending-defaults)"]
  needs-caller:
    ["Compose service, Service", "whether it must be [reachable](behavior/compose-releases.md#traffic) to become healthy"]
  bind-mounts:
    [
      "Pod; a label in Compose files",
      "`shared`: all nodes have the same data in its [bind mounts](behavior/compose.md#bind-mounts), so it may move",
    ]
  detach-fences:
    [
      CSIDriver,
      "`true`: its detach cuts a node off, so its disks [fail over in seconds](behavior/failover.md#drivers-whose-detach-fences)",
    ]
  dns-aliases: [Service, "more DNS names in its namespace, comma-separated"]
  follow-image: [workload, "a poll interval such as `10m`: [roll out](../user/automatic-rollouts.md) when an image tag moves"]
  fs-group-policy:
    [PVC, "`None`: a pod's `fsGroup` changes no file of a built-in volume; set by a [migration](../user/migration.md)"]
  image-quota: [Namespace, "the total size of its [images](../user/images.md), such as `50Gi`"]
  state-bytes: [ResourceQuota, "in `spec.hard`: the [size of the namespace's objects](../user/quotas.md#a-quota-for-a-namespace)"]
  kept-images:
    ["Secret, ConfigMap", "imported [images](behavior/images.md#remove-images) that count as used, separated by commas"]
  local-name: [LoadBalancer Service, "its [mDNS name](../user/home-network.md#mdns-names-local)"]
  machines:
    [
      IngressClass or GatewayClass,
      "a label selector for the [nodes that serve it](../user/ingress.md#serve-ingresses-on-selected-nodes); default: all",
    ]
  on-lease-loss: [Pod, "`Stop` or `Keep`: whether it is [fenced](behavior/failover.md#fencing)"]
  on-removal: [any object, "`Keep`: GitOps [never prunes it](behavior/gitops.md#exclude-an-object-from-pruning)"]
  restart-on-change: [workload, "`true`: [roll out](../user/automatic-rollouts.md) when one of its ConfigMaps or Secrets changes"]
  side-cars: [CSIDriver, "`none`: the [driver](behavior/csi.md#sidecars) has no sidecars, so Kontiki does their work"]
  start-after:
    ["Pod, with a scheduling gate of the same name", "its [startup order](behavior/compose.md#startup-order), such as `db=ready`"]

Controller names, taints and finalizers:
  AddressAssigned: [condition of a Service, why it lacks the load balancer address that it requests]
  csi-attacher: [finalizer of a VolumeAttachment, waits until the volume is detached]
  gateway: [controller of a GatewayClass, the built-in Gateway controller]
  helm-release: [finalizer of a HelmChart, waits until the release is uninstalled]
  ingress: [controller of an IngressClass, the built-in Ingress controller]
  local: [provisioner of a StorageClass, "[local and replicated volumes](../user/storage.md)"]
  local-volume: [finalizer of a PV, waits until the node has removed the volume's files]
  restoring: [taint, "`NoSchedule` while a [full restore](../user/restore-everything.md) waits for nodes"]
  unsteady: [taint, "`PreferNoSchedule` on a [flapping node](behavior/failover.md#pod-failover)"]

Labels that Kontiki sets:
  acme-order: ["Secret, Job or Pod", belongs to an unfinished ACME order]
  acme-orders-of: [ConfigMap, "the namespace whose [ACME orders](limits.md#services-ingresses-and-gateways) it counts"]
  access: [role binding, "created by `kontiki access add`"]
  compose-anonymous: [PVC, holds anonymous volumes of a Compose service]
  compose-inspection: [Pod, "a temporary pod with which `kontiki compose up` inspects an image"]
  compose-project: [Compose objects, the project]
  compose-release:
    [Secret, "the record of a [release](../user/compose-updates.md#releases-and-rollbacks) of this Compose project"]
  compose-run: [Pod, "a pod of `kontiki compose run`"]
  compose-service: [Compose objects, the service]
  helm-chart: [Helm release, the HelmChart that owns it]
  network.compose.kontiki.io/: [Pod, followed by the name of a Compose network that the pod is in]
  revision: [Helm release, "tells the controller's revisions from a manual `helm upgrade`"]
  run: [container of a CRI runtime, the agent's ID of the container]

Annotations that Kontiki sets, and that you can read:
  acme-hosts: [Secret, the hosts of a certificate that Kontiki manages]
  compose-author: ["workload, Secret", the user with whose rights a Compose release is restored; only the API server sets it]
  compose-directory: [Compose objects, the directory from which they were deployed]
  devices: [Node, "its allocated and missing [devices](../user/devices.md)"]
  fencing-exemption:
    [Pod, "`TiedToNode`, `OutsideStorage`, `FencingDisabled` or `Revoked`: why it is [not fenced](behavior/failover.md#fencing)"]
  imported-from: [imported object, "the ID of its [export](../user/migration.md)"]
  kept-differences:
    [PV, "where nodes keep [data that a resync has overwritten](../user/replica-recovery.md#overwritten-differences), as JSON"]
  used: ["PV; `status.allocatedResources` of a PVC", its used space]

# The sections named "Internal" go to docs/contributing, and their links start there.
Internal annotations on nodes:
  device-states: [Node, "the states of its devices, as JSON"]
  driver-folders: [CSINode, "each driver's socket directory, as JSON"]
  managed-role-label: [Node, "Kontiki set the control-plane label, and may remove it"]
  network-policies: [Node, whether CNI plugins enforce network policies instead of the agent]
  network-probe: [Node, "the result of the pod network probe, as JSON"]
  pod-paths: [Node, how it sends pod traffic to each other node]
  address-report: [Node, "its subnets in the load balancer pool, and what keeps it from serving addresses"]
  served-addresses: [Node, the dedicated addresses of IngressClasses and Gateways that it can serve]
  served-ports: [Node, the ports on which it serves Ingresses and Gateways]
  taken-ports: [Node, "the ports of host processes, such as `22,53/udp`"]
  token-key: [Node, the key that signed the tokens of all its pods]
  unresponsive-mounts: [Node, "the mounts that hang, one per line"]
  wireguard-key: [Node, "its public key, with `agent.podRoutes: wireguard`"]
  wireguard-mesh: [Node, its WireGuard public key and port for paths between sites]

Internal annotations on workloads:
  anonymous-volumes: [Pod, the volume that holds its anonymous Compose volumes]
  anonymous-volumes-nocopy: [Pod, the anonymous volumes that start empty]
  compose-content: [Pod, "changes with the content that Compose copies into the cluster, which causes a rollout"]
  compose-docker-build: [workload, "its image is built from the files that Docker reads, also by Podman and Buildah"]
  compose-kept-files: [Service, the former pods of a Compose service whose files its next pods take over]
  compose-mistyped-keys: [workload, "set by `compose up` of 1.3.0 if it accepted mistyped keys; `upgrade check` reads it"]
  compose-standby:
    ["Job, StatefulSet", "the Compose project whose unfinished release keeps an earlier version in this idle workload"]
  compose-standby-of: ["Job, StatefulSet", the workload of that version]
  compose-fallback: [workload, the revision to return to if its Compose release is interrupted]
  compose-release-holder: [Secret, the command that works on a Compose release]
  compose-release-renewed: [Secret, the last heartbeat of that command]
  compose-release-state: [Secret, the state of a Compose release]
  compose-network:
    [Compose objects, "`isolated`: the project has [its own network](../reference/behavior/compose.md#several-projects)"]
  compose-options: [Pod, "Compose options that a pod's spec cannot express, as JSON"]
  compose-restart-with: ["workload, Pod", "its Compose dependencies with `restart: true`"]
  compose-started: [Service, the versions of a Compose service whose dependencies have been met]
  compose-version: [Pod, identifies a version of a Compose service that has dependencies]
  compose-stopped: [workload, "stopped by `kontiki compose stop`; the replicas that it had"]
  dns-scope: [Pod, "its Compose project's names take precedence in DNS"]
  first-ready: [Service, "with `prefer-ready`: a pod has been ready"]
  health-gate: [Service, "with `prefer-ready`: unhealthy versions are withheld, also by 1.3.0"]
  withhold-updates: [Service, "with `prefer-ready`: a new version is no endpoint until it is ready"]
  prefer-ready: [Service, "its unready pods get [traffic](../reference/behavior/compose.md#names-and-traffic) as a last resort"]
  virtual-ip: [Service, the Service whose cluster IP its names resolve to]
  virtual-ip-of: [Service, the headless Service to whose pods it forwards all ports]
  dns-pod-aliases: [Service, DNS names that resolve to its pods despite a virtual IP]
  own-names: [Service, names that each of its pods resolves to itself]
  prefer-local:
    [Service, "nodes that have one of its pods keep [client addresses](../reference/behavior/compose.md#client-addresses)"]
  configuration: [pod template, a new value starts an automatic rollout]
  configuration-seen: [workload, the last seen state of its ConfigMaps and Secrets]
  fits-on: [Pod, the nodes where it would fit if its volumes had replicas there]
  image-digests: [Pod, "the digest that each image must have, as JSON"]
  prefetch-images: [Node, "the UIDs of its pods whose images other nodes should fetch, as JSON"]
  standby-images: [Node, "the state of its [standby images](../reference/behavior/images.md#standby-images), as JSON"]
  inspect-image: [Pod, "the agent pulls the image, and reports on it in the container's status"]
  inspect-image-report: [Pod, "requests the full report, not only the image's `VOLUME`s"]

Internal annotations on volumes:
  awaits-backup: [PV, "its data comes from a restore, so it is not created empty; `resumable` for a migration"]
  backed-up: [PV, the time of its latest backup]
  backup-answer: [PV, "the result of the last backup request, as JSON"]
  backup-damage: [PV, the backups that cannot be restored]
  backup-failure: [PV, "why its last backup has failed, as JSON"]
  backup-retry: [PV, the error that the running backup is retrying]
  backup-progress: [PV, the running backup's percentage]
  backup-salt: [PV, the key of the fingerprints in its backups; it decrypts nothing]
  backup-series: [PV, separates a restored volume's backups from the original's]
  backup-uid: [PV, the deleted PV whose backups it continues]
  backup-target: [PV, the repository of its latest backup]
  backup-attempt: [PV, identifies the backups that were begun since its last successful one]
  backup-hold: [PV, why its backups are not pruned]
  backup-target-missing: [PV, the backup target in which its node found no repository]
  backup-verified: [PV, when all data of its backups was last read]
  copies: [PV, "the replica record: writer, term and in-sync replicas"]
  clone-to: [PV, the node to which a new clone is moved]
  copy-of: [PV, the PV that it is cloned from]
  copy-of-uid: [PV, the UID of the PV that it is cloned from]
  copy-progress: [PV, "each replica's resync progress from 0 to 1, as JSON"]
  cordoned-for-reboot: [Node, a rolling reboot has cordoned it]
  evacuate-from: [PV, the nodes that its replicas must leave]
  evacuating: [Node, it is evacuated for its removal while it stays cordoned]
  evacuation-blocked: [PV, why its evacuation cannot continue]
  fills-up: [PV or Node, an interval that ends when the volume or disk is predicted to be full]
  from-trash: [PV, the handle of the trashed file that it is restored from]
  full-disk: [Node, "the largest users of its disk while that is full, as JSON"]
  io-fault: [PV, "`ReadOnly/NODE` or `Stalled/NODE`, while that fault lasts"]
  hung-replicas: [PV, "the out-of-sync replicas whose disk has hung, as JSON"]
  last-scrub: [PV, "the result of the last [scrub](../reference/behavior/replicas.md#scrubbing), as JSON"]
  local-size: [PV, its file system's size in bytes]
  made-with: [PVC, "the same pod's new PVCs, which are provisioned on one node"]
  missing: [PV, "its file is [missing](../user/lost-volumes.md) on its node"]
  move-from: [PV, the node whose replica a move replaces]
  move-step: [PV, the current step of a move]
  move-to: [PV, "the destination of `kontiki volume move`"]
  original-uid: [PV, "after a restore from the trash, the first PV that had its data"]
  replicated-since: [PV, the release that began to replicate it]
  former-handle: [PV, "the handle of its file, while a full restore has yet to give it that file or its backup"]
  restore-on: [PV, the node that the scheduler chose for its restore]
  restored-from: [PV, "the backup that a restore or an import has sent to it, or `empty`"]
  resync-seconds-left: [PV, "the estimated rest of each replica's resync, as JSON"]
  scrub-progress: [PV, "the running scrub, as JSON"]
  snapshot-aliases: [PV, the pre-provisioned VolumeSnapshots that are bound to it]
  snapshot-deleted: [PV, the retained volume of a deleted VolumeSnapshot]
  source-node: [PV, "its node in the cluster that it was [migrated](../user/migration.md) from"]
  trash-retention: [PV, "how long its data will stay in the [trash](../user/volume-trash.md)"]
  unreachable-replicas: [PV, "the replication ports that the writer cannot reach, as JSON"]
  verify: [PV, "each new value, from `kontiki volume verify`, starts a scrub"]
  volume-handle: [VolumeAttachment, "the driver's volume ID, for a detach after the PV is gone"]
  wanted-size: [PV, the size that it is being expanded to]

Internal annotations on other objects:
  acme-account: [Secret, the ACME account's URL]
  acme-thumbprint: [IngressClass or GatewayClass, "the account key's thumbprint, with which nodes answer challenges"]
  api-address: [Service `kubernetes`, "the value of `api.sharedAddress`, for the nodes"]
  awaits-owner: [restored object, "its former UID, until it has its owner references again"]
  awaits-status: [imported Job, "it has finished, and is suspended until it has its status again"]
  backup-of-files: [ClusterSettings, "a digest of the `backup` section that was imported from a node's file"]
  removed-sections:
    [ClusterSettings, "removed sections that the previous release lacks. They count as empty, so that no file's values return"]
  external-addresses:
    [ClusterSettings, "[names and routed addresses](../reference/behavior/load-balancers.md#external-addresses), as JSON"]
  verified-backups: [ClusterSettings, "the repository and the recovery keys that `kontiki backup verify` has found valid"]
  claim-ranks:
    [Service, "the addresses and ports that it [asked for after another Service](../reference/behavior/services.md#external-ips)"]
  confirmed-upgrade:
    [
      ClusterSettings,
      "the version whose [check](../user/upgrade.md#before-you-upgrade) was confirmed, and the state of that confirmation",
    ]
  finding: [Event, "its cause as JSON, for `kontiki why`"]
  mirrored-class-made: ["Namespace `kube-system`", "the StorageClass `mirrored` was created once, and is not recreated"]
  provided: [built-in CRDs and other replaceable objects, identifies the built-in content]
  provided-update: [built-in CRDs, identifies the content after an upgrade has changed it]
  storage-class-made: ["Namespace `kube-system`", "the StorageClass `local` was created once, and is not recreated"]
  untrusted-writer: [Helm release record, "its writer, if that user may not change the HelmChart"]
  was-default-class: [built-in class, it was the default before its built-in was disabled]
  was-available: [ControllerRevision, a pod of this revision has been available]
