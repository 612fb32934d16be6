/** `kontiki why` for the most common requests, and on another peer after the leader has died. */
import * as assert from 'uvu/assert';
import { isAlive } from '../../../src/local-cluster/state/state.ts';
import type { WhyResponse } from '../../../src/why/index.ts';
import { create, rolledOut } from '../../support/api-objects.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { ApiClient, identityOf } from '../chaos/http.ts';
import type { AddTest } from './lanes.ts';

const pod = (name: string, container: object) => ({
  ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name } },
  spec: { terminationGracePeriodSeconds: 0, containers: [{ name: 'c', image: 'busybox:1', ...container }] },
});
const objects = [
  pod('vast', { resources: { requests: { memory: '4000Gi' } } }),
  pod('crashing', { command: ['sh', '-c', 'exit 3'] }),
  {
    ...{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'rolling' } },
    spec: {
      ...{ replicas: 1, selector: { matchLabels: { app: 'rolling' } } },
      template: {
        metadata: { labels: { app: 'rolling' } },
        spec: pod('', { command: ['sleep', '1000'] }).spec,
      },
    },
  },
];

/** The output of `kontiki why`, without the time that the command takes. */
async function text(lab: Lab, of: string, peer = 1): Promise<string> {
  const api = new ApiClient(lab.state.peers[peer - 1]!.localPort, identityOf(lab.state));
  try {
    const { body } = await api.call('GET', `/kontiki/why?of=${of}`, undefined, 60_000);
    return (body as { text?: string }).text ?? JSON.stringify(body);
  } finally {
    api.close();
  }
}

const waitForMatch = (lab: Lab, pattern: RegExp, request: () => Promise<string>): Promise<string> =>
  lab.eventually(String(pattern), async () => {
    const found = await request();
    if (!pattern.test(found)) throw new Error(found);
    return found;
  });

export function addWhyTests(test: AddTest, lab: Lab): void {
  const why = async (...words: string[]) => {
    const { stdout, stderr } = await execute('./kontiki', ['why', ...words], { env: { KUBECONFIG: `${lab.dir}/kubeconfig` } });
    return stdout + stderr;
  };

  test('why explains an unschedulable pod, a crashing pod, and a Deployment that was scaled and is stuck', async () => {
    await create(lab, ...objects);
    await rolledOut(lab, 'rolling');
    await lab.ok(['scale', 'deployment/rolling', '--replicas=2']);
    await rolledOut(lab, 'rolling');
    const template = { spec: { containers: [{ name: 'c', image: '127.0.0.1:1/nothing:1' }] } };
    const patch = JSON.stringify({ spec: { progressDeadlineSeconds: 1, template } });
    await lab.ok(['patch', 'deployment', 'rolling', '-p', patch]);
    await waitForMatch(lab, /Pending\n {2}3 nodes checked: all lack memory \(it requests 3.9 TiB, the largest has/, () =>
      text(lab, 'pod/vast'),
    );
    await waitForMatch(
      lab,
      /CrashLoopBackOff\n.*exit code 3[\s\S]*Decisions:[\s\S]*scheduled on peer-\d[\s\S]*\(restart 1\)/,
      () => text(lab, 'po/crashing'),
    );
    // On a busy host the deadline passes before the node has tried to pull the image.
    const rollout = await waitForMatch(
      lab,
      /rollout stuck, 2 of 2 available[\s\S]*the image 127.0.0.1:1\/nothing:1 of container c is not available[\s\S]*the rollout of revision 2 is stuck/,
      () => text(lab, 'deploy/rolling'),
    );
    assert.match(rollout, 'scaled from 1 to 2 pods');
    assert.match(await why('pod/vast'), 'Pod default/vast: Pending');
    const { state, decisions } = JSON.parse(await why('pod/vast', '-o', 'json')) as WhyResponse;
    assert.equal([state, decisions[0]?.decision.type], ['Pending', 'unplaced']);
    const served = JSON.parse(await lab.ok(['get', '--raw', '/kontiki/why?of=pod/vast']));
    assert.ok('cures' in served && 'machines' in served.decisions[0].decision, 'the API has the released keys');
    assert.is(await why('pod/nobody'), 'kontiki: pods "nobody" not found in the namespace default\n');
    const asUnprivileged = await lab.kubectl(['get', '--raw', '/kontiki/why?of=pod/vast', '--as=nobody']);
    assert.match(asUnprivileged.stderr, 'pods "vast" is forbidden: User "nobody" cannot get');
  });
}

/** Tests for after the leader has died. */
export function addLaterWhyTests(test: AddTest, lab: Lab): void {
  test('the other peers still know why after the leader has died', async () => {
    const alive = lab.state.peers.filter(isAlive);
    assert.is(alive.length, 2);
    for (const { number } of alive) {
      await waitForMatch(lab, /scaled from 1 to 2 pods[\s\S]*the rollout of revision 2 is stuck/, () =>
        text(lab, 'deployment/rolling', number),
      );
    }
  });
}
