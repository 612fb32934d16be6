/** ConfigMaps and Secrets as environment variables and as files that track their source. */
import * as assert from 'uvu/assert';
import { endPods, podsReady } from '../../support/api-objects.ts';
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';
import { runPod } from './pods.ts';

export function addConfigurationTests(test: AddTest, lab: Lab): void {
  test('a ConfigMap and a Secret reach a pod as environment and as files', async () => {
    await lab.ok(['create', 'configmap', 'ui-config', '--from-literal=colour=blue', '--from-literal=ui.properties=a=1']);
    await lab.ok(['create', 'secret', 'generic', 'user', '--from-literal=username=admin']);
    await runPod(lab, 'website', {
      command: 'sleep 1000',
      container: {
        env: [
          { name: 'COLOUR', valueFrom: { configMapKeyRef: { name: 'ui-config', key: 'colour' } } },
          { name: 'WHO', valueFrom: { secretKeyRef: { name: 'user', key: 'username' } } },
          { name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
          { name: 'BOTH', value: '$(COLOUR)-$(WHO)-$$(COLOUR)' },
        ],
        volumeMounts: [
          { name: 'config', mountPath: '/config' },
          { name: 'secret', mountPath: '/secret', readOnly: true },
        ],
      },
      spec: {
        volumes: [
          { name: 'config', configMap: { name: 'ui-config' } },
          { name: 'secret', secret: { secretName: 'user', defaultMode: 0o400 } },
        ],
      },
    });
    await podsReady(lab, 'website');
    const script = 'env; cat /config/ui.properties /secret/username; echo; mount';
    const environment = await lab.ok(['exec', 'website', '--', 'sh', '-c', script]);
    assert.match(environment, /^COLOUR=blue$/m);
    assert.match(environment, /^WHO=admin$/m);
    assert.match(environment, /^NODE=peer-\d$/m);
    assert.match(environment, /^BOTH=blue-admin-\$\(COLOUR\)$/m);
    assert.match(environment, /^a=1admin$/m);
    assert.match(environment, /tmpfs on \/secret/);
  });

  test('the files are updated with the ConfigMap', async () => {
    await lab.ok(['patch', 'configmap', 'ui-config', '-p', '{"data":{"colour":"green"}}']);
    const wait = 'until [ "$(cat /config/colour)" = green ]; do sleep 0.5; done';
    await lab.ok(['exec', 'website', '--', 'sh', '-c', wait]);
    await endPods(lab, 'website');
  });

  test('a pod whose ConfigMap is missing waits and reports that, and starts once it exists', async () => {
    await runPod(lab, 'waiting', {
      command: 'sleep 1000',
      container: { env: [{ name: 'A', valueFrom: { configMapKeyRef: { name: 'late', key: 'a' } } }] },
    });
    await lab.eventually('the reason', async () => {
      const text = await lab.ok(['describe', 'pod', 'waiting']);
      return /CreateContainerConfigError/.test(text) && /configmap "late" not found/.test(text) ? true : undefined;
    });
    await lab.ok(['create', 'configmap', 'late', '--from-literal=a=b']);
    await podsReady(lab, 'waiting');
    await endPods(lab, 'waiting');
  });
}
