# Every Event reason in src. After a change, run: npm run generate
# Reasons that only Kontiki has, by section: [type, meaning].
own:
  Nodes:
    ClusterDNSFailed: [Warning, pods on the node cannot resolve names]
    ContainersCannotStart: [Warning, the node cannot start containers]
    DeviceGone: [Warning, "a configured [device](../user/devices.md) is missing"]
    DevicePluginAway: [Warning, a device plugin has stopped reporting; new pods that need it wait]
    DevicePluginRefused: [Warning, a device plugin's registration was refused]
    DevicePluginsUnavailable: [Warning, no device plugin can register]
    ExitWatchLost: [Warning, the agent's watch for container exits has failed]
    FailedMirrorPod: [Warning, the API refused a static pod's mirror pod]
    HostLogsNotWritable:
      [Warning, "the agent cannot write to /var/log, which affects [log shippers](behavior/monitoring.md#log-files)"]
    IngressNotServed: [Warning, the node cannot apply an Ingress configuration]
    InvalidStaticPod: [Warning, a static pod's file is ignored]
    KubeletPortUnavailable: [Warning, the agent cannot serve the kubelet port]
    NetworkProbeFailed: [Warning, "the probe cannot run, so the pod network is not monitored"]
    NetworkUnavailable: [Warning, the probe found the node's pod network broken]
    NodeLeaseLost: [Warning, "the node has lost its [fencing](behavior/failover.md#fencing) lease"]
    NodeLeaseRegained: [Normal, the node has its lease again]
    PortOfPod: [Warning, "a pod's `hostPort` takes the traffic of a host process"]
    RebootFailed: [Warning, the node has stopped a rolling reboot]
    RebootFinished: [Normal, the node is back]
    RebootStarted: [Normal, its turn has begun]
    ReplicationProcessOutdated: [Warning, "pods still use a replication process that is [too old](behavior/replicas.md#upgrades)"]
    RuntimeNotChanged: [Warning, the node keeps its previous container runtime until it is drained and restarted]
    VolumeTrashErased: [Warning, "low disk space has purged a volume from the [trash](../user/volume-trash.md)"]
    WireGuardUnavailable: [Warning, the node cannot run WireGuard]

  Pods and workloads:
    ConfigurationChanged: [Normal, "a changed ConfigMap or Secret started an [automatic rollout](../user/automatic-rollouts.md)"]
    ExclusiveCPUs: [Normal, the pod's containers got exclusive CPUs]
    ReleaseNotRolledBack: [Warning, the cluster cannot undo an interrupted Compose release]
    ReleaseRolledBack: [Warning, the cluster has undone an interrupted Compose release]
    FailedUnmount:
      [
        Warning,
        "the pod cannot end, since a [CSI driver](behavior/csi.md#failures) is missing or fails, or a [mount is busy](behavior/volumes.md#a-busy-mount)",
      ]
    ImageChanged: [Normal, a moved image tag started an automatic rollout]
    ImageNotFollowed: [Warning, the check for a new image has failed]
    ImageVolumeNotKept:
      [Warning, "a Compose container's `VOLUME` has [no PVC](behavior/compose.md#anonymous-volumes), so its data will be lost"]
    LeaseLost: [Warning, "the container was [fenced](behavior/failover.md#fencing)"]
    MountNotShared: [Warning, "`mountPropagation` does not work, since the host's mount is not shared"]
    MountUnresponsive: [Warning, "the file system of a volume [hangs](behavior/volumes.md#a-mount-that-hangs)"]
    NoExclusiveCPUs: [Warning, "the pod, or every pod of the Node, runs without exclusive CPUs"]
    Rebalanced: [Normal, the pod was evicted to rebalance the nodes]
    UnsupportedOption: [Warning, the node rejected the pod for a field that it cannot honor]
    VolumeMoving: [Normal, the pod is stopped because its volume moves]
    VolumeNotPopulated: [Warning, a Compose volume starts empty on a node with a CRI runtime]

  Volumes and backups:
    BackupDamaged: [Warning, "earlier backups have damaged data; run `kontiki backup verify`"]
    BackupFailed: [Warning, "a volume backup or its pruning has failed; on a Node, a cluster backup"]
    CopyLost: [Warning, a replica is out of sync]
    CopyRestored: [Normal, a replica is in sync again]
    DiskFailed: [Warning, a replica's disk has failed]
    FillsUp: [Warning, "the volume, or the Node's disk, will soon be full"]
    NoPlaceForCopy: [Warning, no node can host a missing replica]
    RecordOutdated:
      [
        Warning,
        "a replica has [newer data than recorded](../user/replica-recovery.md#after-a-restore), and the volume continues from it",
      ]
    ReplicaDifferencesKept:
      [
        Warning,
        "a resync has [overwritten unexpected differences](../user/replica-recovery.md#overwritten-differences), and kept a copy",
      ]
    ReplicaFileDeleted: [Warning, "the open file of a replica was [deleted](behavior/replicas.md#a-deleted-replica-file)"]
    ReplicaFileNotSaved: [Warning, "a replica's deleted file cannot be saved yet, as on a full disk; do not reboot the node"]
    ReplicaFileSaved: [Warning, a replica's deleted file was saved with all of its data]
    ReplicaForPod: [Normal, a replica is built on a node where a pending pod fits]
    SharedOnOneNode: [Warning, all pods of a ReadWriteMany or ReadOnlyMany PVC run on one node]
    ReplicaOrphaned: [Warning, "a replica was kept as an [orphan](../user/replica-recovery.md#orphans)"]
    ReplicaOutdated: [Warning, the disk of the only replica was rolled back; later writes are lost]
    ReplicaUnverified: [Warning, "the volume continues from a replica that may be outdated, since the others are gone"]
    ReplicasDiffer: [Warning, "a [scrub](behavior/replicas.md#scrubbing) found a difference"]
    ReplicasDiverged: [Warning, "replicas have different writes; [choose one](../user/replica-recovery.md#diverged-replicas)"]
    VolumeLost: [Warning, "the volume's node or file is [gone](../user/lost-volumes.md)"]
    VolumeMoveFailed: [Warning, the volume stays on its node]
    VolumeMoveWaits: [Warning, a pod that cannot be evicted delays a move]
    VolumeMoved: [Normal, a move has finished]
    VolumeReadOnly: [Warning, the volume is read-only after file system errors]
    VolumeStalled: [Warning, its I/O makes no progress]

  Ingresses, Gateways and Services:
    AccessClosed:
      [
        Warning,
        "all requests are refused, because an [access rule](behavior/ingress.md#unsupported-access-rules) cannot be enforced",
      ]
    BackendMissing: [Warning, a backend Service or port is missing; requests get HTTP 503]
    BackendNotSupported: [Warning, this type of backend is not served]
    CanaryWithoutRequests: [Warning, a canary Ingress gets no requests]
    CertificateIssued: [Normal, an ACME certificate was issued]
    CertificateMissing: [Warning, a TLS Secret is missing or unusable]
    CertificateNotIssued: [Warning, "an ACME order has failed, and will be retried"]
    CertificateOrderWaiting: [Warning, "the namespace has reached its bound of ACME orders, or its quota of Secrets"]
    CertificateRenewalAdvised: [Normal, "the CA asks for an early renewal, as before it revokes a certificate"]
    ClassNotServed: [Warning, "the built-in controller is disabled, or the class has an invalid node selector"]
    EntryPointMissing: [Warning, an IngressRoute has no entry point that is served]
    ExternalIPUnavailable: [Warning, "another holds the address or port of an [external IP](behavior/services.md#external-ips)"]
    ErrorPagesMissing: [Warning, "the Service for [error pages](behavior/ingress.md#error-pages) is unusable"]
    FailedToUpdateEndpointSlices: [Warning, a quota or a policy refuses a Service's EndpointSlice]
    HostShared: [Warning, "[another namespace](behavior/ingress.md#hosts-and-namespaces) uses the same host"]
    InvalidRoute: [Warning, "a route, or an object that routes use, is [left out](kubernetes.md#malformed-routes)"]
    NameAnnounced: [Normal, an mDNS name is announced]
    NameTaken: [Warning, another device has the mDNS name]
    NotApplied:
      [
        Warning,
        "nodes leave out a [faulty or oversized](limits.md#service-rules-networkpolicies-and-dns) Service, EndpointSlice, NetworkPolicy, host port or mDNS name, or a part of it",
      ]
    PathNotSupported: [Warning, a path cannot be served]
    PathTaken: [Warning, an older Ingress serves the same host and path]
    PortUnavailable: [Warning, a port is already in use on a node]
    RuleNotSupported: [Warning, a rule of an IngressRoute is not served]
    SignInMissing: [Warning, the forward auth server is missing]
    UsersMissing: [Warning, the Secret with the allowed users is missing or unusable]

  HelmCharts:
    Aborted: [Warning, "the release has failed, and its failure policy prevents a retry"]
    DataKept: [Normal, an uninstall kept an object that another HelmChart needs]
    Deployed: [Normal, the release was installed or upgraded]
    Failed: [Warning, a Helm operation has failed]
    ReleaseAdopted: [Normal, the HelmChart took over another one's release]
    Unmanaged: [Warning, Kontiki does not manage this HelmChart]

  ClusterSettings and GitOps:
    ManifestsApplied: [Normal, a source was applied]
    ManifestsNotPruned: [Warning, "[pruning](behavior/gitops.md#pruning) is blocked, or needs a confirmation"]
    ManifestsPruned: [Normal, objects were pruned]
    ManifestsRefused: [Warning, a source has an error; its objects are kept]
    ManifestsRemoved: [Normal, a removed source has no objects left]
    SettingRefused: [Warning, the VIP in a node's configuration file is ignored]
    SettingsTakenOver: [Normal, "sections of a node's file became [cluster settings](../user/settings.md)"]

  Other objects:
    AnnotationIgnored: [Warning, another program's annotation has no effect]
    ConfigurationIgnored: [Warning, "the object configures an [add-on](../user/add-ons.md) that a built-in replaces"]
    FieldIgnored: [Warning, a field has no effect]
    SetAside: [Warning, "a controller hung or crashed on the object, and skips it for now"]

# Reasons that Kubernetes and its CSI sidecars also record, by area.
kubernetes:
  nodes: CIDRNotAvailable EvictionThresholdMet FreeDiskSpaceFailed ImageGCFailed InvalidDiskCapacity NodeHasDiskPressure
    NodeHasInsufficientMemory NodeHasInsufficientPID NodeHasNoDiskPressure NodeHasSufficientMemory NodeHasSufficientPID
    NodeNotReady RegisteredNode RemovingNode
  scheduling and eviction: DeviceTaintManagerEviction Evicted FailedScheduling Preempted Preempting Scheduled TaintManagerEviction
  admission on a node: AppArmor NodeAffinity NodePorts OutOf{RESOURCE} PodOSNotSupported
    PodOSSelectorNodeLabelDoesNotMatch SysctlForbidden TaintToleration UnexpectedAdmissionError
  pods: DeadlineExceeded DNSConfigForming FailedCreatePodSandBox FailedMount FailedPrepareDynamicResources
    FailedResourceClaimCreation MissingClusterDNS SandboxChanged Terminated
  images: ErrImageNeverPull FailedToRetrieveImagePullSecret InspectFailed Pulled Pulling
  containers: BackOff Created Failed FailedPostStartHook FailedPreStopHook InvalidEnvironmentVariableNames Killing ProbeWarning
    Started Unhealthy
  workloads: ConflictingController FailedCreate FailedDaemonPod FailedDelete FailedUpdate ReplicaSetCreateError ScalingReplicaSet
    SelectingAll SucceededDaemonPod SuccessfulCreate SuccessfulDelete SuccessfulUpdate
  Jobs: BackoffLimitExceeded Completed DeadlineExceeded FailedIndexes MaxFailedIndexesExceeded PodFailurePolicy Resumed Suspended
  CronJobs: InvalidSchedule JobAlreadyActive MissingJob MissSchedule SawCompletedJob TooManyMissedTimes UnexpectedJob
    UnknownTimeZone UnparseableSchedule
  autoscalers: AmbiguousSelector FailedComputeMetricsReplicas FailedGet{TYPE}Metric FailedGetScale FailedRescale
    InvalidMetricSourceType InvalidSelector SelectorRequired SuccessfulRescale
  disruption budgets: CalculateExpectedPodCountFailed NoPods NotDeleted UnmanagedPods
  Services: ClusterIPNotAllocated EnsuredLoadBalancer SyncLoadBalancerFailed TopologyAwareHintsDisabled TopologyAwareHintsEnabled
    UpdatedLoadBalancer
  volume binding: ClaimLost ClaimMisbound ExternalProvisioning FailedAttachVolume FailedBinding Provisioning ProvisioningFailed
    ProvisioningSucceeded SuccessfulAttachVolume VolumeFailedDelete VolumeFailedRecycle VolumeMismatch WaitForFirstConsumer
  volume changes: FileSystemResizeRequired FileSystemResizeSuccessful Resizing VolumeModify VolumeModifyFailed
    VolumeModifySuccessful VolumeResizeFailed VolumeResizeSuccessful
  snapshots: CreatingSnapshot SnapshotContentCreationFailed SnapshotContentMisbound SnapshotContentMissing SnapshotCreationFailed
    SnapshotDeleteError SnapshotDeletePending SnapshotReady
  garbage collection: OwnerRefInvalidNamespace
