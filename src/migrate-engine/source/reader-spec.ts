/** The temporary pod that reads a PVC. It has no fsGroup and its volume is read-only, so the kubelet changes no file. Pure. */
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Container, PodSpec } from '../../machinery/kinds/types.ts';
import { isBlock } from '../source-volumes.ts';

export const readerContainer = 'reader';
export const readerPath = '/volume';
const nobody = 65_534;
/** Owns the block devices on most distributions. */
const diskGroup = 6;

export interface Reader {
  volume: PersistentVolume;
  image: string;
  /** From `--pod-user`. */
  user?: { runAsUser: number; runAsGroup: number };
  /** A pod of the application that uses the PVC. */
  application?: PodSpec;
  /** The node with the data, if the PersistentVolume does not name it. */
  node?: string;
}

type Identity = NonNullable<PodSpec['securityContext']>;

/** A LimitRange has defaults, but a ResourceQuota alone demands values. */
const sizes: Container['resources'][] = [
  {},
  { requests: { cpu: '10m', memory: '32Mi' }, limits: { cpu: '1', memory: '256Mi' } },
  { limits: { cpu: '100m', memory: '64Mi', 'ephemeral-storage': '16Mi' } },
];

/** The best first: use the first one that the source admits. `node` is where the volume is mounted. */
export function readerSpecs(reader: Reader, node: string | undefined): PodSpec[] {
  return identitiesOf(reader).flatMap((identity) => sizes.map((size) => podSpec(reader, node, identity, size)));
}

/** Root reads every file. Where Pod Security forbids it, the application's user reads what the application can. */
function identitiesOf({ volume, user, application }: Reader): Identity[] {
  const name = application?.volumes?.find((one) => one.persistentVolumeClaim?.claimName === volume.spec?.claimRef?.name)?.name;
  const mounting = application?.containers.find(({ volumeMounts }) => volumeMounts?.some((mount) => mount.name === name));
  const own = { ...application?.securityContext, ...(mounting ?? application?.containers[0])?.securityContext };
  const supplementalGroups = [own.supplementalGroups ?? [], own.fsGroup ?? [], isBlock(volume) ? diskGroup : []].flat();

  const unprivileged = { runAsUser: own.runAsUser || own.fsGroup || nobody, runAsGroup: own.runAsGroup };
  const users = user ? [user] : [{ runAsUser: 0 }, unprivileged];
  // Without relabeling, only the application's SELinux level or the type spc_t can read the files.
  const labels = own.seLinuxOptions ? [own.seLinuxOptions] : [{ type: 'spc_t' }, undefined];
  return users.flatMap((one) => labels.map((seLinuxOptions) => ({ ...one, supplementalGroups, seLinuxOptions })));
}

function podSpec(reader: Reader, node: string | undefined, identity: Identity, resources: Container['resources']): PodSpec {
  const { volume, image, application } = reader;
  const isRoot = identity.runAsUser === 0;
  const name = 'volume';
  const access = isBlock(volume)
    ? { volumeDevices: [{ name, devicePath: readerPath }] }
    : { volumeMounts: [{ name, mountPath: readerPath, readOnly: true }] };
  const container: Container = {
    name: readerContainer,
    image,
    imagePullPolicy: 'IfNotPresent',
    command: ['sleep', '2147483647'],
    resources,
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'], add: isRoot ? ['DAC_OVERRIDE'] : [] },
    },
    ...access,
  };

  return {
    containers: [container],
    volumes: [{ name, persistentVolumeClaim: { claimName: volume.spec?.claimRef?.name ?? '', readOnly: true } }],
    securityContext: { ...identity, runAsNonRoot: !isRoot, seccompProfile: { type: 'RuntimeDefault' } },
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: 1,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    imagePullSecrets: application?.imagePullSecrets,
    ...placement(application, reader.node ?? node),
  };
}

/** Most volumes attach to one node at a time. Where the application may run, its driver does too. */
function placement(application: PodSpec | undefined, node: string | undefined): Partial<PodSpec> {
  if (node) return { nodeName: node, tolerations: [{ operator: 'Exists' }] };

  const { nodeSelector, affinity, tolerations = [] } = application ?? {};
  const cordon = { key: 'node.kubernetes.io/unschedulable', operator: 'Exists' };
  return { nodeSelector, affinity: { nodeAffinity: affinity?.nodeAffinity }, tolerations: [...tolerations, cordon] };
}
