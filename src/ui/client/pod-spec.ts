/** The parts of pods that the dashboard shows, and where workloads keep them. Pure. */

interface Named {
  name?: string;
  optional?: boolean;
}

interface KeyReference extends Named {
  key: string;
}

export interface EnvVariable {
  name: string;
  value?: string;
  valueFrom?: {
    configMapKeyRef?: KeyReference;
    secretKeyRef?: KeyReference;
    fieldRef?: { fieldPath: string };
    resourceFieldRef?: { resource: string; containerName?: string };
    fileKeyRef?: { volumeName: string; path: string; key: string };
  };
}

export interface Probe {
  exec?: { command?: string[] };
  httpGet?: { scheme?: string; host?: string; port: number | string; path?: string };
  tcpSocket?: { host?: string; port: number | string };
  grpc?: { port: number; service?: string };
  initialDelaySeconds?: number;
  timeoutSeconds?: number;
  periodSeconds?: number;
  successThreshold?: number;
  failureThreshold?: number;
}

export interface Resources {
  requests?: Record<string, string>;
  limits?: Record<string, string>;
}

export interface Container {
  name: string;
  image?: string;
  command?: string[];
  args?: string[];
  restartPolicy?: string;
  targetContainerName?: string;
  ports?: { name?: string; containerPort: number; protocol?: string; hostPort?: number }[];
  resources?: Resources;
  startupProbe?: Probe;
  readinessProbe?: Probe;
  livenessProbe?: Probe;
  env?: EnvVariable[];
  envFrom?: { prefix?: string; configMapRef?: Named; secretRef?: Named }[];
  volumeMounts?: { name: string; mountPath: string; readOnly?: boolean; subPath?: string; subPathExpr?: string }[];
  volumeDevices?: { name: string; devicePath: string }[];
}

export interface Volume {
  name: string;
  configMap?: Named;
  secret?: { secretName?: string; optional?: boolean };
  persistentVolumeClaim?: { claimName: string };
  ephemeral?: object;
  projected?: { sources?: { configMap?: Named; secret?: Named }[] };
  emptyDir?: { medium?: string; sizeLimit?: string };
  hostPath?: { path: string };
  nfs?: { server: string; path: string };
  image?: { reference?: string };
  csi?: { driver: string; nodePublishSecretRef?: Named };
}

export interface PodSpec {
  containers: Container[];
  initContainers?: Container[];
  ephemeralContainers?: Container[];
  volumes?: Volume[];
  resources?: Resources;
  nodeName?: string;
  serviceAccountName?: string;
  imagePullSecrets?: Named[];
}

export interface ContainerState {
  waiting?: { reason?: string; message?: string };
  running?: { startedAt?: string };
  terminated?: { reason?: string; message?: string; exitCode: number; finishedAt?: string };
}

export interface ContainerStatus {
  name: string;
  ready: boolean;
  restartCount: number;
  state?: ContainerState;
  lastState?: ContainerState;
}

export interface PodStatus {
  podIPs?: { ip: string }[];
  qosClass?: string;
  containerStatuses?: ContainerStatus[];
  initContainerStatuses?: ContainerStatus[];
  ephemeralContainerStatuses?: ContainerStatus[];
}

export type ContainerRole = 'init' | 'sidecar' | 'app' | 'ephemeral';

export interface PodContainer {
  container: Container;
  role: ContainerRole;
  /** Undefined in a template, and until the node has reported it. */
  status: ContainerStatus | undefined;
}

interface Template {
  template?: { spec?: PodSpec };
}

const templated = new Set(
  'deployments.apps statefulsets.apps daemonsets.apps replicasets.apps replicationcontrollers jobs.batch'.split(' '),
);

/** Pods and workloads. */
export const kindsWithPodSpec: readonly string[] = ['pods', 'cronjobs.batch', ...templated];

/** Undefined for other kinds than pods and workloads: a custom resource may have these fields with any content. */
export function podSpecOf(kindName: string, spec: unknown): PodSpec | undefined {
  if (kindName === 'pods') return spec as PodSpec;
  if (kindName === 'cronjobs.batch') return (spec as { jobTemplate: { spec?: Template } }).jobTemplate.spec?.template?.spec;
  return templated.has(kindName) ? (spec as Template | undefined)?.template?.spec : undefined;
}

/** In the order in which they start. */
export function containersOf(spec: PodSpec, status: PodStatus = {}): PodContainer[] {
  const joined = (role: ContainerRole, containers: Container[] = [], statuses: ContainerStatus[] = []) =>
    containers.map((container) => ({
      container,
      role: role === 'init' && container.restartPolicy === 'Always' ? ('sidecar' as const) : role,
      status: statuses.find(({ name }) => name === container.name),
    }));
  return [
    ...joined('init', spec.initContainers, status.initContainerStatuses),
    ...joined('app', spec.containers, status.containerStatuses),
    ...joined('ephemeral', spec.ephemeralContainers, status.ephemeralContainerStatuses),
  ];
}
