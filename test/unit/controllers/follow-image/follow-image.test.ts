/** Auto-update on image tag changes: how often registries are polled, and when pods are replaced. */

import * as assert from 'uvu/assert';
import { intervalOf, newlyMoved, samplePods, withImages } from '../../../../src/controllers/follow-image/plan.ts';
import type { Workload } from '../../../../src/controllers/workload.ts';
import { type MovedTag, requiredDigests } from '../../../../src/machinery/pods/image-digests.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { decisionText } from '../../../../src/why/decision-text.ts';
import { test } from '../../../support/uvu.ts';
import { Cluster, deploymentNamed } from '../cluster.ts';

const minuteMs = 60_000;
const first = 'docker.io/library/web@sha256:1';
const second = 'docker.io/library/web@sha256:2';

test('the interval is a time, of a minute at least', () => {
  const of = (text: string) => intervalOf(deploymentFollowing(text));
  assert.is(of('10m'), 10 * minuteMs);
  assert.is(of('1h30m'), 90 * minuteMs);
  assert.is(of('1s'), minuteMs);
  for (const wrong of ['', 'true', '10']) assert.is(of(wrong), 0);
  assert.is(intervalOf(deploymentNamed('web', 1) as Workload), undefined);
});

test('templates keep the digests of the images that they use', () => {
  const web = deploymentNamed('web', 1) as Workload;
  const once = withImages(web, [{ image: 'web:1', digest: first }]);
  const digestsOf = ({ spec }: Workload) => ({ ...requiredDigests({ metadata: { name: '', ...spec?.template.metadata } }) });
  assert.equal(digestsOf(once), { 'web:1': first });
  once.spec!.template.spec!.containers[0]!.image = 'web:2';
  assert.equal(digestsOf(withImages(once, [{ image: 'web:2', digest: second }])), { 'web:2': second });
});

test('one pod is asked for each combination of images, init containers and crashing pods included', () => {
  const web = deploymentNamed('web', 1) as Workload;
  const pod = (name: string, init: string, main: string, ready = 'True') => ({
    metadata: { name, labels: web.spec!.template.metadata!.labels, creationTimestamp: `2026-01-01T00:00:0${name}Z` },
    spec: { nodeName: 'one' },
    status: {
      conditions: [{ type: 'Ready', status: ready }],
      initContainerStatuses: [{ name: 'init', imageID: init }],
      containerStatuses: [{ name: 'web', imageID: main }],
    },
  });
  const pods = [pod('1', first, first), pod('2', first, first), pod('3', first, second), pod('4', second, second, 'False')];
  assert.equal(
    samplePods(web, [...pods, pod('5', '', '', 'False')] as never).map(({ metadata }) => metadata.name),
    ['3', '2', '4'],
  );
});

test('images that the template does not have cause no rollout', () => {
  const moved = [{ image: 'web:1', digest: second }];
  const injected = { image: 'sidecar:1', digest: second };
  assert.equal(newlyMoved(deploymentNamed('web', 1) as Workload, [...moved, ...moved, injected]), moved);
});

function deploymentFollowing(interval: string) {
  const deployment = deploymentNamed('web', 2);
  deployment.metadata.annotations = { 'kontiki.io/follow-image': interval };
  return deployment as Workload;
}

test('a moved tag replaces the pods once, and the next poll comes after the interval', async () => {
  /** Where the registry's tag points, and what the pods run, by name. */
  let tag = first;
  const runs = new Map<string, string>();
  let polls = 0;
  let isUnreachable = false;
  const movedTags = async ({ name }: { name: string }): Promise<MovedTag[]> => {
    polls += 1;
    if (isUnreachable) throw serviceUnavailable('the registry is away');
    const pod = cluster.client.find(r.pods, name, 'default');
    // Nodes run the digest in a pod's annotation, or else the image they have.
    if (!runs.has(name)) runs.set(name, requiredDigests(pod!)['web:1'] ?? first);
    return runs.get(name) === tag ? [] : [{ image: 'web:1', digest: tag }];
  };
  const cluster = await new Cluster({ drivers: { movedTags } }).start();
  const { client, clock } = cluster;
  const rollouts = () => client.all(r.replicaSets).length;
  try {
    await cluster.addNode('one');
    await client.create(r.deployments, deploymentFollowing('10m') as never, { namespace: 'default' });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    await clock.advance(2 * minuteMs);
    assert.equal([polls, rollouts()], [1, 1]);
    tag = second;
    await clock.advance(5 * minuteMs);
    assert.equal([polls, rollouts()], [1, 1]);
    await clock.advance(5 * minuteMs);
    assert.equal([polls, rollouts()], [2, 2]);
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out again');
    const text = 'because image web:1 has changed';
    assert.equal(cluster.events('ImageChanged'), [`Rolling out new pods ${text}`]);
    const decisions = cluster.decisions.get('deployments/default/web') ?? [];
    assert.ok(decisions.map(decisionText).includes(`its pods are being replaced ${text}`));
    await clock.advance(30 * minuteMs);
    assert.equal([polls, rollouts()], [5, 2]);
    isUnreachable = true;
    await clock.advance(10 * minuteMs);
    assert.match(cluster.events('ImageNotFollowed')[0] ?? '', 'the registry is away');
    await cluster.change('web', ({ metadata }) => {
      metadata.annotations = {};
    });
    const before = polls;
    await clock.advance(30 * minuteMs);
    assert.equal([polls, rollouts()], [before, 2]);
  } finally {
    await cluster.stop();
  }
});

test.run();
