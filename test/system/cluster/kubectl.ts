/** The oldest and newest stock kubectl on running pods, which test/system/conformance can only simulate. */

import * as assert from 'uvu/assert';
import { podMetrics } from '../../../src/machinery/resources/resources.ts';
import { kubectlVersions, oldestAndNewest } from '../../support/kubectl-versions.ts';
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

const deployment = (name: string) => `apiVersion: apps/v1
kind: Deployment
metadata:
  name: ${name}
spec:
  replicas: 2
  selector: {matchLabels: {app: ${name}}}
  template:
    metadata: {labels: {app: ${name}}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - {name: main, image: "busybox:1", command: [sleep, "1000"], ports: [{containerPort: 80}]}
`;

export function addKubectlTests(test: AddTest, lab: Lab): void {
  for (const version of oldestAndNewest(kubectlVersions())) {
    test(`kubectl ${version}: apply, read, roll and delete`, async () => {
      const name = `web-${version.replace('.', '-')}`;
      const ok = (args: string[], input?: string) => lab.ok(args, { version, ...(input === undefined ? {} : { input }) });

      assert.match(await ok(['apply', '-f', '-'], deployment(name)), `deployment.apps/${name} created`);
      await ok(['rollout', 'status', `deployment/${name}`, '--timeout=180s']);
      assert.match(
        await ok(['get', 'pods', '-l', `app=${name}`, '-o', 'wide']),
        /Running\s+0\s+\S+\s+10\.77\.\d+\.\d+\s+peer-\d/,
      );
      // Events are recorded after the fact.
      await lab.eventually('the story of both pods', async () => {
        const description = await ok(['describe', 'pod', '-l', `app=${name}`]);
        return description.match(/Successfully assigned default\/[\s\S]*?Started container main/g)?.length === 2 || undefined;
      });
      assert.match(await ok(['describe', 'node', 'peer-1']), /Allocated resources/);
      // New pods were missing from the nodes' last sample, and one node restarted a moment ago.
      const selection = { namespace: 'default', labelSelector: `app=${name}` };
      await lab.request((client) =>
        lab.eventually('the use of both pods', async () =>
          (await client.list(podMetrics, selection)).items.length === 2 ? true : undefined,
        ),
      );
      await lab.prints(/^(web-\S+ +\d+m +\d+Mi *\n){2}$/, ['top', 'pods', '-l', `app=${name}`, '--no-headers'], { version });
      await lab.prints(/^(peer-\d +\d+m +\d+% +\d+Mi +\d+% *\n){3}$/, ['top', 'nodes', '--no-headers'], { version });
      await ok(['rollout', 'restart', `deployment/${name}`]);
      await ok(['rollout', 'status', `deployment/${name}`, '--timeout=180s']);
      await ok(['rollout', 'undo', `deployment/${name}`]);
      await ok(['rollout', 'status', `deployment/${name}`, '--timeout=180s']);
      await ok(['delete', 'deployment', name]);
    });
  }

  test('get -w shows each change as it comes', async () => {
    await lab.ok(['create', 'configmap', 'seen', '--from-literal=a=1']);
    const format = 'jsonpath={.data.a}{"\\n"}';
    const watch = lab.start(['get', 'configmap', 'seen', '-w', '-o', format]);
    await watch.until('1\n');
    await lab.ok(['patch', 'configmap', 'seen', '-p', '{"data":{"a":"2"}}']);
    await watch.until('2\n');
    await watch.end();
  });
}
