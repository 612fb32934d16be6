/** Invalid values of single pod fields. */
import { at, type BadInput, invalid, pod, podSpec, post } from './case.ts';

type Row = [what: string, spec: object, ...errors: string[]];

const container = (fields: object, spec: object = {}) => podSpec(spec, fields);
const mounts = (mount: object, spec: object = {}, fields: object = {}) =>
  podSpec(
    { volumes: [{ name: 'v', emptyDir: {} }], ...spec },
    { volumeMounts: [{ name: 'v', mountPath: '/v', ...mount }], ...fields },
  );
const claim = { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }] };
const term = (expression: object) => ({
  affinity: {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions: [expression] }] },
    },
  },
});
const near = (fields: object) => ({
  affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'zone', ...fields }] } },
});
const nearTerm = 'spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0]';
const spread = (fields: object) => ({
  topologySpreadConstraints: [{ maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'DoNotSchedule', ...fields }],
});

const rows: Row[] = [
  [
    'a pod that shares what cannot be shared',
    container({}, { resources: { limits: { 'ephemeral-storage': '1Gi' } } }),
    'spec.resources.limits[ephemeral-storage]: Unsupported value: "ephemeral-storage": supported values: "cpu", "memory"',
  ],
  [
    'a pod that asks for less than its containers, one of which may have more than all',
    container(
      { resources: { requests: { cpu: '800m' }, limits: { cpu: '2' } } },
      { resources: { requests: { cpu: '500m' }, limits: { cpu: '1' } } },
    ),
    'spec.resources.requests[cpu]: Invalid value: "500m": must be greater than or equal to aggregate container requests of 800m',
    'spec.resources.containers[0][cpu].limits: Invalid value: "2": must be less than or equal to pod limits of 1',
  ],
  [
    'a mount out of its volume',
    mounts({ subPath: '../up' }),
    `spec.containers[0].volumeMounts.subPath: Invalid value: "../up": must not contain '..'`,
  ],
  [
    'a mount with two paths below',
    mounts({ subPath: 'a', subPathExpr: 'b' }),
    'spec.containers[0].volumeMounts[0].subPathExpr: Invalid value: "b": subPathExpr and subPath are mutually exclusive',
  ],
  [
    'an unknown mount propagation',
    mounts({ mountPropagation: 'Both' }),
    'spec.containers[0].volumeMounts.mountPropagation: Unsupported value: "Both": supported values: "Bidirectional", "HostToContainer", "None"',
  ],
  [
    'mounts shared both ways without privilege',
    mounts({ mountPropagation: 'Bidirectional' }),
    'spec.containers[0].volumeMounts.mountPropagation: Forbidden: Bidirectional mount propagation is available only to privileged containers',
  ],
  [
    'a recursively read-only mount that can be written',
    mounts({ recursiveReadOnly: 'Enabled' }),
    'spec.containers[0].volumeMounts.recursiveReadOnly: Forbidden: may only be specified when readOnly is true',
  ],
  [
    'a device of no claim',
    container({ volumeDevices: [{ name: 'v', devicePath: '/dev/x' }] }, { volumes: [{ name: 'v', emptyDir: {} }] }),
    'spec.containers[0].volumeDevices[0].name: Invalid value: "v": can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode',
  ],
  [
    'a device without a path',
    container({ volumeDevices: [{ name: 'v', devicePath: '' }] }, claim),
    'spec.containers[0].volumeDevices[0].devicePath: Required value',
  ],
  [
    'a device that is mounted too',
    mounts({}, claim, { volumeDevices: [{ name: 'v', devicePath: '/dev/x' }] }),
    'spec.containers[0].volumeMounts[0].name: Invalid value: "v": must not already exist in volumeDevices',
    'spec.containers[0].volumeDevices[0].name: Invalid value: "v": must not already exist in volumeMounts',
  ],
  [
    'an unknown seccomp profile',
    container({}, { securityContext: { seccompProfile: { type: 'Mine' } } }),
    'spec.securityContext.seccompProfile.type: Unsupported value: "Mine": supported values: "Localhost", "RuntimeDefault", "Unconfined"',
  ],
  [
    'a seccomp profile of the node without a path',
    container({}, { securityContext: { seccompProfile: { type: 'Localhost' } } }),
    'spec.securityContext.seccompProfile.localhostProfile: Required value: must be set when seccomp type is Localhost',
  ],
  [
    'an AppArmor profile with a needless path',
    container({ securityContext: { appArmorProfile: { type: 'Unconfined', localhostProfile: 'x' } } }),
    'spec.containers[0].securityContext.appArmorProfile.localhostProfile: Invalid value: "x": can only be set when AppArmor type is Localhost',
  ],
  [
    'a sysctl with a wrong name',
    container({}, { securityContext: { sysctls: [{ name: 'a..b', value: '1' }] } }),
    'spec.securityContext.sysctls[0].name: Invalid value: "a..b": must have at most 253 characters and match regex ^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$',
  ],
  [
    'one sysctl twice',
    container(
      {},
      {
        securityContext: {
          sysctls: [
            { name: 'a.b', value: '1' },
            { name: 'a.b', value: '2' },
          ],
        },
      },
    ),
    'spec.securityContext.sysctls[1].name: Duplicate value: "a.b"',
  ],
  [
    'a negative user',
    container({ securityContext: { runAsUser: -1 } }),
    'spec.containers[0].securityContext.runAsUser: Invalid value: -1: must be between 0 and 2147483647, inclusive',
  ],
  [
    'privilege without escalation',
    container({ securityContext: { privileged: true, allowPrivilegeEscalation: false } }),
    'spec.containers[0].securityContext: Invalid value: {"privileged":true,"allowPrivilegeEscalation":false}: cannot set `allowPrivilegeEscalation` to false and `privileged` to true',
  ],
  [
    'a port of the node that differs on its network',
    container({ ports: [{ containerPort: 80, hostPort: 81 }] }, { hostNetwork: true }),
    'spec.containers[0].ports[0].hostPort: Invalid value: 81: must match `containerPort` when `hostNetwork` is true',
  ],
  [
    'a port of the node twice',
    container({
      ports: [
        { containerPort: 80, hostPort: 81 },
        { containerPort: 82, hostPort: 81 },
      ],
    }),
    'spec.containers[0].ports[1].hostPort: Duplicate value: "TCP//81"',
  ],
  [
    'a variable with a wrong name',
    container({ env: [{ name: 'a=b' }] }),
    `spec.containers[0].env[0].name: Invalid value: "a=b": a valid environment variable name must consist only of printable ASCII characters other than '='`,
  ],
  [
    'a variable with a value and a source',
    container({ env: [{ name: 'a', value: 'b', valueFrom: { secretKeyRef: { name: 's', key: 'k' } } }] }),
    'spec.containers[0].env[0].valueFrom: Invalid value: "": may not be specified when `value` is not empty',
  ],
  [
    'variables from nowhere',
    container({ envFrom: [{}] }),
    'spec.containers[0].envFrom: Invalid value: "": must specify one of: `configMapRef` or `secretRef`',
  ],
  [
    'a field that variables cannot have',
    container({ env: [{ name: 'a', valueFrom: { fieldRef: { fieldPath: 'status.phase' } } }] }),
    'spec.containers[0].env[0].valueFrom.fieldRef.fieldPath: Unsupported value: "status.phase": supported values: "metadata.name", "metadata.namespace", "metadata.uid", "spec.nodeName", "spec.serviceAccountName", "status.hostIP", "status.hostIPs", "status.podIP", "status.podIPs"',
  ],
  [
    'an unknown field for a variable',
    container({ env: [{ name: 'a', valueFrom: { fieldRef: { fieldPath: 'spec.x' } } }] }),
    'spec.containers[0].env[0].valueFrom.fieldRef.fieldPath: Invalid value: "spec.x": error converting fieldPath: field label not supported: spec.x',
  ],
  [
    'a header with a space',
    container({ livenessProbe: { httpGet: { port: 80, httpHeaders: [{ name: 'a b', value: '' }] } } }),
    `spec.containers[0].livenessProbe.httpGet.httpHeaders: Invalid value: "a b": a valid HTTP header must consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', regex used for validation is '[-A-Za-z0-9]+')`,
  ],
  [
    'an address of no host',
    container({}, { hostAliases: [{ ip: 'x', hostnames: ['a_b'] }] }),
    'spec.hostAliases[0].ip: Invalid value: "x": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)',
    `spec.hostAliases[0].hostnames[0]: Invalid value: "a_b": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')`,
  ],
  [
    'a toleration of every key that asks for one value',
    container({}, { tolerations: [{ operator: 'Exists', key: 'a', value: 'b' }] }),
    'spec.tolerations[0].operator: Invalid value: "b": value must be empty when `operator` is \'Exists\'',
  ],
  [
    'a toleration of no key',
    container({}, { tolerations: [{ operator: 'Equal', value: 'b' }] }),
    'spec.tolerations[0].operator: Invalid value: "Equal": operator must be Exists when `key` is empty, which means "match all values and all keys"',
  ],
  [
    'seconds of a toleration that does not evict',
    container({}, { tolerations: [{ key: 'a', operator: 'Exists', effect: 'NoSchedule', tolerationSeconds: 5 }] }),
    'spec.tolerations[0].effect: Invalid value: "NoSchedule": effect must be \'NoExecute\' when `tolerationSeconds` is set',
  ],
  [
    'an expression without values',
    container({}, term({ key: 'a', operator: 'In' })),
    "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0].matchExpressions[0].values: Required value: must be specified when `operator` is 'In' or 'NotIn'",
  ],
  [
    'two numbers to be greater than',
    container({}, term({ key: 'a', operator: 'Gt', values: ['1', '2'] })),
    "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0].matchExpressions[0].values: Required value: must be specified single value when `operator` is 'Lt' or 'Gt'",
  ],
  [
    'an unknown operator for nodes',
    container({}, term({ key: 'a', operator: 'Near', values: ['x'] })),
    'spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0].matchExpressions[0].operator: Invalid value: "Near": not a valid selector operator',
  ],
  [
    'spreading with no skew',
    container({}, spread({ maxSkew: 0 })),
    'spec.topologySpreadConstraints[0].maxSkew: Invalid value: 0: must be greater than zero',
  ],
  [
    'domains of a preferred term',
    container({}, spread({ whenUnsatisfiable: 'ScheduleAnyway', minDomains: 2 })),
    'spec.topologySpreadConstraints[0].minDomains: Invalid value: 2: can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ScheduleAnyway',
  ],
  [
    'spreading twice over one key',
    container(
      {},
      { topologySpreadConstraints: [...spread({}).topologySpreadConstraints, ...spread({}).topologySpreadConstraints] },
    ),
    'spec.topologySpreadConstraints[0].{topologyKey, whenUnsatisfiable}: Duplicate value: "{zone, DoNotSchedule}"',
  ],
  [
    'label keys without a selector',
    container({}, spread({ matchLabelKeys: ['a'] })),
    'spec.topologySpreadConstraints[0].matchLabelKeys: Forbidden: must not be specified when labelSelector is not set',
  ],
  [
    'label keys of affinity without a selector',
    container({}, near({ mismatchLabelKeys: ['a'] })),
    `${nearTerm}.mismatchLabelKeys: Forbidden: must not be specified when labelSelector is not set`,
  ],
  [
    'a label key that must and must not match',
    container({}, near({ labelSelector: {}, matchLabelKeys: ['a'], mismatchLabelKeys: ['a'] })),
    `${nearTerm}.matchLabelKeys[0]: Invalid value: "a": exists in both matchLabelKeys and mismatchLabelKeys`,
  ],
  [
    'a name server that is no address',
    container({}, { dnsPolicy: 'None', dnsConfig: { nameservers: ['x'] } }),
    'spec.dnsConfig.nameservers[0]: Invalid value: "x": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)',
  ],
  [
    'no name server at all',
    container({}, { dnsPolicy: 'None' }),
    'spec.dnsConfig: Required value: must provide `dnsConfig` when `dnsPolicy` is None',
  ],
  [
    'a gate twice',
    container({}, { schedulingGates: [{ name: 'a' }, { name: 'a' }] }),
    'spec.schedulingGates[1]: Duplicate value: "a"',
  ],
  [
    'a gated pod that has its node',
    container({}, { nodeName: 'n', schedulingGates: [{ name: 'a' }] }),
    'spec.nodeName: Forbidden: cannot be set until all schedulingGates have been cleared',
  ],
  [
    'half a huge page',
    container({ resources: { limits: { cpu: '1', 'hugepages-2Mi': '3Mi' } } }),
    'spec.containers[0].resources.limits[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi',
    'spec.containers[0].resources.requests[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi',
  ],
  [
    'a working directory of the node that is relative',
    container({}, { volumes: [{ name: 'v', hostPath: { path: '/a/../b' } }] }),
    `spec.volumes[0].hostPath.path: Invalid value: "/a/../b": must not contain '..'`,
  ],
];

export const podFields: BadInput[] = rows.map(([what, spec, ...errors]) => [
  what,
  post(at.pods, pod(spec)),
  invalid('Pod "new"', ...errors),
]);
