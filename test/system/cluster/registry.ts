/** A node is reconfigured, and then pulls an image from a real registry (Debian's docker-registry). */
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { configMaps, deployments, pods } from '../../../src/machinery/resources/resources.ts';
import { create, endPods, podsReady, when } from '../../support/api-objects.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { configureAgents, startRegistry } from '../../support/registry.ts';
import type { AddTest } from './lanes.ts';
import { getPod, runPod } from './pods.ts';
import { sharedHosts } from './shared-images.ts';

/** The registry is on loopback in the peer's own network namespace. */
const host = '127.0.0.1:5000';
/** Also on the peer's loopback. */
const autoUpdateHost = '127.0.0.1:5001';

export function addRestartTests(test: AddTest, lab: Lab): void {
  test('containers outlive a restart of the daemon, which a new configuration needs, and are adopted again', async () => {
    const containerOf = async () => (await getPod(lab, 'survivor')).status?.containerStatuses?.[0];
    await runPod(lab, 'survivor', { command: 'while true; do date +%s%N; sleep 0.2; done', spec: { nodeName: 'peer-3' } });
    await podsReady(lab, 'survivor');
    const before = await containerOf();
    await configureAgents(lab, [3], { insecureRegistries: [host, ...sharedHosts] });
    await lab.eventually('the pod served by the new agent', async () => {
      const outcome = await lab.kubectl(['exec', 'survivor', '--', 'echo', 'still']);
      return outcome.stdout === 'still\n' ? true : undefined;
    });
    await podsReady(lab, 'survivor');
    const after = await containerOf();
    assert.is(after?.containerID, before?.containerID);
    assert.is(after?.restartCount, 0);
    await endPods(lab, 'survivor');
  });
}

/** Tests for after the restart. */
export function addRegistryTests(test: AddTest, lab: Lab): void {
  test('an image is pulled from a registry, with Events, and a missing one is reported', async () => {
    const peer = lab.state.peers[2]!;
    const { netnsFile } = new LabNetwork(lab.state.id).peer(peer.number);
    const registry = await startRegistry(lab, { netnsFile, host, dir: `${lab.dir}/registry` });
    try {
      const archive = `${lab.dir}/pulled.tar`;
      writeImageArchive(archive, busyboxImage('pulled:1'));
      await registry.push(archive, 'team/pulled:1');
      const container = { image: `${host}/team/pulled:1`, imagePullPolicy: 'Always' };
      await runPod(lab, 'pulled', { command: 'sleep 1000', container, spec: { nodeName: peer.name } });
      await podsReady(lab, 'pulled');
      assert.match((await getPod(lab, 'pulled')).status?.containerStatuses?.[0]?.imageID ?? '', /sha256:/);
      await lab.eventually('the events', async () =>
        /Pulling image[\s\S]*Successfully pulled image/.test(await lab.ok(['describe', 'pod', 'pulled'])) ? true : undefined,
      );

      const missing = { image: `${host}/team/absent:1` };
      await runPod(lab, 'absent', { command: 'true', container: missing, spec: { nodeName: peer.name } });
      const reason = 'ImagePullBackOff';
      await when(lab, pods, 'absent', (pod) => pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason === reason);
      await endPods(lab, 'pulled', 'absent');
    } finally {
      await registry.stop();
    }
  });

  test('a Deployment rolls out when its tag or ConfigMap changes, and why reports the cause', async () => {
    const peer = lab.state.peers.at(-1)!;
    const { netnsFile } = new LabNetwork(lab.state.id).peer(peer.number);
    const registry = await startRegistry(lab, { netnsFile, host: autoUpdateHost, dir: `${lab.dir}/followed-registry` });
    const push = async (version: string) => {
      const archive = `${lab.dir}/followed-${version}.tar`;
      writeImageArchive(archive, busyboxImage('followed:1', { files: { version: { text: version } } }));
      await registry.push(archive, 'team/followed:1');
    };
    const labels = { app: 'followed' };
    const image = `${autoUpdateHost}/team/followed:1`;
    const command = ['sh', '-c', 'echo $(cat /version) $colour; exec sleep 1000'];
    const container = {
      name: 'main',
      image,
      command,
      imagePullPolicy: 'IfNotPresent',
      envFrom: [{ configMapRef: { name: 'followed' } }],
    };
    const spec = { nodeName: peer.name, terminationGracePeriodSeconds: 1, containers: [container] };
    const waitForLog = (wanted: string) => lab.prints(wanted, ['logs', '-l', 'app=followed', '--tail=1']);
    const waitForCause = (changed: string) =>
      lab.eventually(`${changed} as the cause`, async () => {
        const { stdout } = await execute('./kontiki', ['why', 'deploy/followed'], { env: lab.asAdministrator });
        return stdout.includes(`its pods were last replaced because ${changed} has changed`) ? true : undefined;
      });
    const annotate = (annotations: Record<string, string>) =>
      lab.request((client) =>
        client.patch(deployments, 'followed', 'merge', { metadata: { annotations } }, { namespace: 'default' }),
      );
    try {
      await push('first');
      await create(
        lab,
        { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'followed' }, data: { colour: 'red' } } as KubeObject,
        {
          ...{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'followed' } },
          spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
        } as KubeObject,
      );
      await waitForLog('first red\n');
      await push('second');
      await annotate({ 'kontiki.io/follow-image': '10m', 'kontiki.io/restart-on-change': 'true' });
      await waitForLog('second red\n');
      await waitForCause(`image ${image}`);
      await lab.request((client) =>
        client.patch(configMaps, 'followed', 'merge', { data: { colour: 'blue' } }, { namespace: 'default' }),
      );
      await waitForLog('second blue\n');
      await waitForCause('ConfigMap followed');
      await lab.request((client) => client.delete(deployments, 'followed', { namespace: 'default' }));
    } finally {
      await registry.stop();
    }
  });
}
