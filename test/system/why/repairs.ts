/** For each kind of fix, the cases that apply it, by the name of their last object. The compiler reports a kind without a case. */
import type { RegistryRemedyCode, RemedyCode } from '../../../src/machinery/diagnosis/advice.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { create } from '../../support/api-objects.ts';
import {
  type Apply,
  changed,
  created,
  inContainer,
  inPod,
  inSpec,
  kubectl,
  remove,
  replaced,
  restarted,
  runCommand,
  steps,
} from './changes.ts';
import {
  certificate,
  claim,
  client,
  correctedImage,
  hostOf,
  hostVolume,
  image,
  ingress,
  mountAt,
  namespace,
  object,
  pod,
  probe,
  server,
  service,
} from './objects.ts';

type Repair = [name: string, apply: Apply];

const rebuilt = inContainer({ image: correctedImage });
const rbac = 'rbac.authorization.k8s.io';

const createMissing = created(({ kind, name }): KubeObject => {
  if (kind === 'PersistentVolumeClaim') return claim(`${name}`);
  if (kind === 'Service') return service(`${name}`, 'web');
  return object('v1', `${kind}`, `${name}`, kind === 'ConfigMap' ? { data: { mode: 'on' } } : {});
});

const allowing = (app: string, direction: string, ports: object[]) =>
  object('networking.k8s.io/v1', 'NetworkPolicy', `allow-${app}`, {
    spec: {
      podSelector: { matchLabels: { app } },
      policyTypes: [direction === 'egress' ? 'Egress' : 'Ingress'],
      [direction]: [{ ports }],
    },
  });
const allowTraffic = (app: string) => created(({ direction, port }) => allowing(app, `${direction}`, [{ port }]));
const allowDns = (app: string) =>
  created(() =>
    allowing(
      app,
      'egress',
      ['UDP', 'TCP'].map((protocol) => ({ port: 53, protocol })),
    ),
  );

const emptyDirAt = (mountPath: unknown, emptyDir = {}) =>
  changed((pod) => {
    pod.volumes = [{ name: 'files', emptyDir }];
    Object.assign(pod.containers[0]!, mountAt(`${mountPath}`));
  });
const mountEmptyDir: Apply = (context) => emptyDirAt(context.values.mountPath)(context);

const annotate = (name: string, setting: string) =>
  kubectl(() => ['annotate', '--overwrite', 'ingress', name, `nginx.ingress.kubernetes.io/${setting}`]);
const targetPort = inSpec(({ port }) => ({ ports: [{ port: 80, targetPort: port }] }));
const renewed = (name: string): Repair => [name, replaced(() => certificate(name, `${name}.test`, 30))];
const memory = (limit: string) => inContainer({ resources: { limits: { memory: limit } } });

const useOwnClass: Apply = async (context) => {
  const { items } = await context.lab.request((client) => client.list(r.ingressClasses));
  await inSpec({ ingressClassName: items[0]?.metadata.name })(context);
};

const grantView: Apply = ({ lab, values }) => {
  const roleRef = { apiGroup: rbac, kind: 'Role', name: 'pods' };
  return create(
    lab,
    object(`${rbac}/v1`, 'Role', 'pods', { rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['list'] }] }),
    object(`${rbac}/v1`, 'RoleBinding', 'pods', {
      roleRef,
      subjects: [{ kind: 'ServiceAccount', name: values.account, namespace }],
    }),
  );
};

const merge = (patch: object) => ['--type=merge', '-p', JSON.stringify(patch)];

export const repairs: Record<Exclude<RemedyCode, RegistryRemedyCode>, [Repair, ...Repair[]]> = {
  'provide-program': [
    ['no-bash', rebuilt],
    ['no-python', inContainer({ command: ['sh', '-c', 'true'] })],
    ['no-curl', inContainer({ readinessProbe: { exec: { command: ['true'] }, timeoutSeconds: 20 } })],
  ],
  'split-command': [['one-string', inContainer({ command: ['sleep', '9999'] })]],
  'join-script': [['two-items', inContainer({ command: ['sh', '-c', 'sleep 9999'] })]],
  'name-program': [['flag-as-command', inContainer({ command: ['echo'], args: ['--port=80'] })]],
  'make-executable': [['no-chmod', rebuilt]],
  'set-default-mode': [
    ['default-mode', inPod({ volumes: [{ name: 'files', configMap: { name: 'settings', defaultMode: 0o755 } }] })],
  ],
  'convert-line-endings': [['crlf', rebuilt]],
  'provide-interpreter': [['bash-script', rebuilt]],
  'add-shebang': [['no-shebang', rebuilt]],
  'build-for-node': [['foreign', rebuilt]],
  'link-statically': [['no-libc', rebuilt]],
  'stay-in-foreground': [['daemonizes', inContainer({ command: ['httpd', '-f', '-p', '8080'] })]],
  'expand-without-shell': [['dollar', inContainer(({ name }) => ({ command: ['sleep', `$(${name})`] }))]],
  'correct-hook': [['post-start', inContainer({ lifecycle: undefined })]],
  'make-sidecar': [
    [
      'sidecar',
      changed((pod) => {
        pod.initContainers = [{ ...pod.containers.pop()!, restartPolicy: 'Always' }];
      }),
    ],
  ],
  'raise-deadline': [['deadline', inSpec({ activeDeadlineSeconds: 900 })]],

  'move-mount': [
    ['hidden-program', inContainer(mountAt('/f'))],
    ['hidden-file', inContainer(mountAt('/f'))],
  ],
  'correct-sub-path': [['sub-path-typo', inContainer(mountAt('/etc/app.conf', 'app.conf'))]],
  'add-sub-path': [['no-sub-path', inContainer(mountAt('/app/index.html', 'app.conf'))]],
  'mount-single-files': [['writes-config', inContainer(mountAt('/f/app.conf', 'app.conf'))]],
  'mount-writable': [['read-only-volume', inContainer(mountAt('/f'))]],
  'mount-empty-dir': [
    ['writes-root', mountEmptyDir],
    ['logo', mountEmptyDir],
  ],
  'set-fs-group': [['owner-only', inPod({ securityContext: { fsGroup: 2000 } })]],
  'provide-file': [['wrong-path', inContainer({ command: ['cat', '/f/app.conf'] })]],
  'enlarge-shm': [['shm', emptyDirAt('/dev/shm', { medium: 'Memory' })]],

  'create-object': [
    ['no-config-map', createMissing],
    ['no-secret', createMissing],
    ['no-claim', createMissing],
    ['no-account', createMissing],
    ['no-service', createMissing],
  ],
  'add-key': [
    ['no-key', kubectl(({ kind, name, key }) => ['patch', `${kind}`, `${name}`, ...merge({ data: { [`${key}`]: 'on' } })])],
  ],
  'set-variable': [['no-variable', inContainer(({ name }) => ({ env: [{ name, value: 'set' }] }))]],
  'strip-newline': [
    [
      'echo-base64',
      steps(
        replaced(() => object('v1', 'Secret', 'login', { stringData: { PASSWORD: 'private-value' } })),
        restarted,
      ),
    ],
  ],
  'restart-workload': [['old-replicas', runCommand]],
  'recreate-pod': [
    ['old-variable', restarted],
    ['old-file', restarted],
  ],
  'set-user': [['root-image', inContainer({ securityContext: { runAsNonRoot: true, runAsUser: 1000 } })]],
  'grant-role': [['no-role', steps(grantView, restarted)]],
  'resume-rollout': [['paused', runCommand]],
  'recreate-strategy': [['own-port', runCommand]],

  'correct-image-name': [['capitals', inContainer({ image })]],
  'import-image': [['never-pulled', steps(({ lab }) => lab.importImage('laptop:1', {}), restarted)]],
  'write-memory-unit': [['millibytes', memory('128Mi')]],
  'raise-memory-limit': [
    ['hungry', memory('512Mi')],
    ['workers', memory('512Mi')],
  ],
  'remove-cpu-limit': [['throttled', inContainer({ resources: {} })]],
  'request-less': [['cores', inContainer(({ resource }) => ({ resources: { requests: { [`${resource}`]: '1m' } } }))]],
  'free-resources': [['crowded-out', kubectl(() => ['delete', 'pod', 'hog'])]],
  'label-node': [['no-label', kubectl(() => ['label', 'nodes', '--all', 'disk=ssd'])]],
  'tolerate-taint': [['intolerant', inPod((taint) => ({ tolerations: [taint] }))]],
  'uncordon-node': [
    ['cordoned', kubectl(() => ['uncordon', '--selector', 'kubernetes.io/os=linux'])],
    ['cordoned-node', runCommand],
  ],
  'raise-quota': [
    ['greedy', kubectl(({ name }) => ['patch', 'resourcequota', `${name}`, ...merge({ spec: { hard: { 'limits.cpu': '9' } } })])],
  ],
  'declare-resources': [['unlimited', inContainer({ resources: { requests: { cpu: '1m' }, limits: { cpu: '100m' } } })]],

  'use-storage-class': [['cloud-class', replaced((values) => claim('cloud', values))]],
  'create-volume': [
    ['small-volume', created((values) => hostVolume('large', values))],
    ['no-volume', created((values) => hostVolume('first', values))],
  ],
  'reserve-volume': [['retained', runCommand]],
  'remove-node-name': [
    ['pinned', inPod(({ node }) => ({ nodeName: undefined, nodeSelector: { 'kubernetes.io/hostname': node } }))],
  ],
  'delete-claim-user': [['second-user', kubectl(() => ['delete', 'pod', 'first-user'])]],
  'expand-claim': [
    [
      'metrics',
      steps(
        kubectl(({ name }) => ['patch', 'pvc', `${name}`, ...merge({ spec: { resources: { requests: { storage: '64Mi' } } } })]),
        ({ lab, subject }) => remove(lab, subject),
        kubectl(({ name }) => ['wait', `pvc/${name}`, '--for=jsonpath={.status.capacity.storage}=64Mi', '--timeout=200s']),
        restarted,
      ),
    ],
  ],

  'set-probe-path': [['readiness-path', inContainer({ readinessProbe: probe({ port: 8080, path: '/' }) })]],
  'set-probe-scheme': [['plain-probe', inContainer(({ scheme }) => ({ readinessProbe: probe({ port: 8080, scheme }) }))]],
  'add-startup-probe': [['slow-start', inContainer({ startupProbe: { ...probe({ port: 8080 }), failureThreshold: 60 } })]],

  'set-port': [
    ['liveness-port', inContainer(({ port }) => ({ livenessProbe: probe({ port }) }))],
    ['target-port', targetPort],
    ['port-name', targetPort],
  ],
  'listen-on-all': [['loopback', replaced(() => pod('loopback', server))]],
  'separate-ports': [
    [
      'same-port',
      inPod({
        containers: ['8080', '8081'].map((port) => ({ name: `at-${port}`, image, command: ['httpd', '-f', '-p', port] })),
      }),
    ],
  ],
  'match-selector': [['selector', inSpec({ selector: { app: 'web' } })]],
  'narrow-selector': [['cloud', inSpec(({ label }) => ({ selector: { app: 'cloud', [`${label}`]: 'one' } }))]],
  'use-service-port': [
    ['container-port', inContainer(({ port }) => client(`${hostOf('web')}:${port}`))],
    ['backend-port', replaced(({ port }) => ingress('backend-port', 'web', Number(port)))],
  ],
  'allow-traffic': [
    ['guarded', allowTraffic('guarded')],
    ['denied', steps(allowTraffic('closed'), restarted)],
  ],
  'allow-dns': [
    ['no-dns', allowDns('no-dns')],
    ['dns-peer', allowDns('dns-peer')],
  ],
  'use-ingress-class': [['cloud-ingress', useOwnClass]],
  'provide-certificate': [renewed('no-certificate'), renewed('other-host'), renewed('expired')],
  'set-backend-protocol': [
    ['tls-pods', annotate('tls-pods', 'backend-protocol=HTTPS')],
    ['plain-pods', annotate('plain-pods', 'backend-protocol=HTTP')],
  ],
  'raise-body-limit': [['upload', annotate('upload', 'proxy-body-size=1m')]],
};

/** Undefined for a case that must get only requests. */
export function repairOf(name: string): { code: string; apply: Apply } | undefined {
  const all = Object.entries(repairs).flatMap(([code, cases]) => cases.map(([of, apply]) => ({ code, of, apply })));
  return all.find(({ of }) => of === name);
}
