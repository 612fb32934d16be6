/** `kontiki what-if apply -k` builds kustomizations as kubectl does. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { kustomizationHere } from '../../../src/cli/client/manifest-files.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { manifestsIn } from '../../../src/machinery/manifests/reading.ts';
import { kubectls } from '../../support/kubectl-versions.ts';
import { test } from '../../support/uvu.ts';

const pod = `
      serviceAccountName: runner
      initContainers:
      - {name: first, image: "registry.example.com:5000/tools:1.2"}
      containers:
      - name: web
        image: nginx
        envFrom:
        - configMapRef: {name: settings}
        env:
        - {name: A, value: "1"}
        - name: WORD
          valueFrom: {secretKeyRef: {name: passwords, key: word}}
      - {name: side, image: "side@sha256:0123"}
      volumes:
      - {name: conf, configMap: {name: files}}
      - {name: data, persistentVolumeClaim: {claimName: data}}
      - name: both
        projected:
          sources:
          - secret: {name: passwords}
`;

const files: Record<string, string> = {
  'base/kustomization.yaml': `
resources: [web.yaml, others.yaml]
namePrefix: app-
configMapGenerator:
- name: settings
  literals: [MODE=plain, 'TEXT="a <b> & c"', EMPTY=]
- name: files
  files: [web.conf, other=conf/second.conf]
secretGenerator:
- name: passwords
  envs: [words.env]
  type: example.com/words
generatorOptions:
  labels: {made: generated}
labels:
- pairs: {tier: front}
  includeTemplates: true
- pairs: {only: here}
`,
  'base/web.conf': 'line one\nline two\n',
  'base/conf/second.conf': 'x: "y"\n',
  'base/words.env': '# a comment\nword=secret=really\nother=\n',
  'base/web.yaml': `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, annotations: {a: b}}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:${pod}`,
  'base/others.yaml': `
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ports: [{port: 80}], selector: {app: web}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: runner}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: runner}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: runner}
subjects:
- {kind: ServiceAccount, name: runner}
- {kind: ServiceAccount, name: default, namespace: old}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: runner}
rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  defaultBackend: {service: {name: web, port: {number: 80}}}
  tls: [{hosts: [a.example.com], secretName: passwords}]
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec: {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: web
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: "postgres:15"}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: tidy}
spec:
  schedule: "0 3 * * *"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: nginx, envFrom: [{secretRef: {name: passwords}}]}]}}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
---
apiVersion: example.com/v1
kind: Boat
metadata: {name: one}
spec: {containers: [{image: "nginx:1"}], list: [1, 2]}
`,
  'prod/kustomization.yaml': `
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]
components: [../more]
namespace: prod
nameSuffix: -v2
commonLabels: {env: prod}
commonAnnotations: {owner: ann}
images:
- {name: nginx, newTag: "1.27"}
- {name: "registry.example.com:5000/tools", newName: tools}
- {name: side, newName: other/side, digest: "sha256:4567"}
replicas:
- {name: web, count: 4}
configMapGenerator:
- name: settings
  behavior: merge
  literals: [MODE=prod, MORE=yes]
patches:
- path: web-patch.yaml
- target: {kind: Deployment|StatefulSet}
  patch: |-
    - {op: add, path: /spec/minReadySeconds, value: 5}
- target: {labelSelector: app=none}
  patch: |-
    - {op: remove, path: /spec}
- patch: |-
    $patch: delete
    apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: web}
- target: {kind: Boat, name: o.e}
  patch: |-
    kind: Boat
    metadata: {name: any, labels: {sail: red}}
    spec: {list: [3]}
`,
  'prod/web-patch.yaml': `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  template:
    spec:
      containers:
      - name: web
        env: [{name: B, value: "2"}, {name: A, $patch: delete}]
        resources: {limits: {memory: 64Mi}}
`,
  'more/kustomization.yaml': `
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [extra.yaml]
patchesStrategicMerge:
- |-
  apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec: {type: LoadBalancer}
`,
  'more/extra.yaml': 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: extra, namespace: other}\ndata: {a: "1"}\n',
};

const sorted = (objects: readonly KubeObject[]) => objects.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
const keyOf = ({ kind, metadata }: KubeObject) => `${kind}/${metadata.name}`;

test('bases, overlays and components, as every kubectl builds them', () => {
  const root = mkdtempSync(join(tmpdir(), 'kontiki-kustomize-'));
  try {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), content);
    }
    const [newest] = kubectls().slice(-1);
    for (const dir of ['base', 'prod']) {
      const printed = execFileSync(newest!, ['kustomize', join(root, dir)], { stdio: ['ignore', 'pipe', 'ignore'] });
      const theirs = sorted(manifestsIn(printed, dir).map(({ object }) => object));
      const ours = sorted(kustomizationHere(join(root, dir)).map(({ object }) => object));
      assert.equal(ours.map(keyOf), theirs.map(keyOf));
      for (const [index, object] of ours.entries()) assert.equal(JSON.parse(JSON.stringify(object)), theirs[index]);
    }
  } finally {
    rmSync(root, { recursive: true });
  }
});

test.run();
