/** Nodes pull images from each other, so they tolerate a registry outage. */
import { bridgeAddress } from '../../../src/local-cluster/network.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { create, endPods, podsReady, when } from '../../support/api-objects.ts';
import { imageOrigins, sharedHost } from '../../support/image-origins.ts';
import type { Lab } from '../../support/lab.ts';
import { exampleAccount } from '../../support/registry.ts';
import type { AddTest } from './lanes.ts';
import { runPod } from './pods.ts';

const privateHost = `${bridgeAddress}:5001`;
export const sharedHosts = [sharedHost, privateHost];

const sleep = 'sleep 1000';

export function addSharedImageTests(test: AddTest, lab: Lab): void {
  const { start, push, reportsOrigin } = imageOrigins(lab);

  test('a private image of an unreachable registry is available only to pods with its secret', async () => {
    const { name, password, line } = exampleAccount;
    const registry = await start(privateHost, 'private-registry', line);
    const image = `${privateHost}/team/private:1`;
    const secretOf = (metadataName: string, login: string) => ({
      ...{ apiVersion: 'v1', kind: 'Secret', type: 'kubernetes.io/dockerconfigjson', metadata: { name: metadataName } },
      data: {
        '.dockerconfigjson': Buffer.from(
          JSON.stringify({ auths: { [privateHost]: { username: name, password: login } } }),
        ).toString('base64'),
      },
    });
    const run = (pod: string, node: string, secret?: string) =>
      runPod(lab, pod, {
        ...{ command: sleep, container: { image } },
        spec: { nodeName: node, ...(secret && { imagePullSecrets: [{ name: secret }] }) },
      });
    try {
      await push(registry, 'team/private:1', `${name}:${password}`);
      await create(lab, secretOf('right', password), secretOf('wrong', 'wrong'));
      await run('first', 'peer-1', 'right');
      await podsReady(lab, 'first');
    } finally {
      await registry.stop();
    }
    await run('second', 'peer-2', 'right');
    await run('stranger', 'peer-3', 'wrong');
    await run('nobody', 'peer-2');
    await podsReady(lab, 'second');
    await reportsOrigin('second', /Pulled from peer-1\./);
    for (const refused of ['stranger', 'nobody']) {
      const isRefused = (pod: Pod | undefined) =>
        /^(ErrImagePull|ImagePullBackOff)$/.test(pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason ?? '');
      await when(lab, pods, refused, isRefused);
    }
    await endPods(lab, 'first', 'second', 'stranger', 'nobody');
  });

  test('wrong content from a node is rejected', async () => {
    const registry = await start(sharedHost, 'right-registry');
    const name = 'team/changed:1';
    const container = { image: `${sharedHost}/${name}` };
    try {
      await push(registry, name);
      await runPod(lab, 'origin', { command: sleep, container, spec: { nodeName: 'peer-1' } });
      await podsReady(lab, 'origin');
      await lab.on(
        '1',
        'sh',
        '-c',
        `grep -lx ${name} ${lab.state.peers[0]!.dataDir}/agent/images/layers/*/name | xargs sed -i s/changed/CHANGED/`,
      );
      await runPod(lab, 'copy', { command: `cat /name; ${sleep}`, container, spec: { nodeName: 'peer-2' } });
      await lab.prints(name, ['logs', 'copy']);
      await reportsOrigin('copy', /Pulled from peer-1 and its registry\./);
      await endPods(lab, 'origin', 'copy');
    } finally {
      await registry.stop();
    }
  });
}
