/** What add-ons expect of a node, and the logs of deleted pods. */
import * as assert from 'uvu/assert';
import type { RetainedList } from '../../../src/machinery/pods/retained-logs.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

const manifest = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 32Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      nodeSelector: {node-role.kubernetes.io/control-plane: ""}
      terminationGracePeriodSeconds: 0
      volumes:
      - {name: data, persistentVolumeClaim: {claimName: data}}
      - {name: pods, hostPath: {path: /var/lib/kubelet/pods}}
      - {name: logs, hostPath: {path: /var/log}}
      containers:
      - name: main
        image: busybox:1
        command: [sh, -c, "echo order-4711 | tee /data/order; exec sleep 1000"]
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: pods, mountPath: /pods, mountPropagation: HostToContainer}
        - {name: logs, mountPath: /var/log, readOnly: true}
`;

export function addNodeLayoutTests(test: AddTest, lab: Lab): void {
  test("a pod that selects the control plane finds its log and PVC at the kubelet's paths; the log outlives its namespace", async () => {
    const inside = ['-n', 'layout'];
    await lab.ok(['create', 'namespace', 'layout']);
    await lab.ok([...inside, 'create', '-f', '-'], { input: manifest });
    await lab.ok([...inside, 'rollout', 'status', 'deployment/web']);

    const script = 'cat /var/log/containers/web-*_layout_main-*.log /pods/*/volumes/kubernetes.io~csi/pvc-*/mount/order';
    await lab.prints(/ stdout F order-4711\norder-4711\n$/, [...inside, 'exec', 'deployment/web', '--', 'sh', '-c', script]);

    await lab.ok([...inside, 'delete', 'deployment/web']);
    await lab.eventually('the retained log', async () => {
      const found: RetainedList = JSON.parse(await lab.ok(['get', '--raw', '/kontiki/logs?namespace=layout']));
      return found.items[0];
    });
    const { stdout, stderr } = await execute('./kontiki', ['logs', 'deploy/web', ...inside], { env: lab.asAdministrator });
    assert.match(stdout, /^order-4711$/m, stderr);
    await lab.ok(['delete', 'namespace', 'layout']);

    for (const form of [['deploy/web'], ['--grep', '4711']]) {
      const { stdout, stderr } = await execute('./kontiki', ['logs', ...form, ...inside], { env: lab.asAdministrator });
      assert.match(stdout, /order-4711$/m, stderr);
    }
  });
}
