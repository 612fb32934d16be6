/** `kubectl rollout history` and `undo` on a StatefulSet. The tutorials have a DaemonSet's, which also keeps ControllerRevisions. */

import * as assert from 'uvu/assert';
import { kinds } from '../../../src/api/kinds/index.ts';
import { startControllers } from '../../../src/controllers/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { kubectlHome } from '../../support/kubectl.ts';
import { kubectls } from '../../support/kubectl-versions.ts';
import { test } from '../../support/uvu.ts';
import { listeningApi } from '../../unit/api/listening.ts';
import { TestHealth } from '../../unit/api/widgets.ts';
import { deploymentNamed } from '../../unit/controllers/cluster.ts';

const timeoutMs = 240_000;

test('kubectl shows the history of a StatefulSet, and goes back in it', async () => {
  const it = await listeningApi({ kinds });
  const home = await kubectlHome(it);
  const abort = new AbortController();
  const client = it.api.client();
  const common = { client, clock: systemClock, random: systemRandom, logger: silentLogger, nodeHealth: new TestHealth() };
  const options = { namespacedResources: [], ownableResources: [], apiAddresses: () => [] };
  const ended = startControllers({ ...common, clusterCidr: '10.42.0.0/16', options }, abort.signal);
  const run = async (line: string) => {
    const { code, out, err } = await home.run(kubectls().at(-1) as string, line.split(' '));
    assert.is(code, 0, err);
    return out;
  };
  const hasRevision = async (number: number) => {
    const deadlineMs = performance.now() + timeoutMs;
    while (!(await client.list(r.controllerRevisions)).items.some(({ revision }) => revision === number)) {
      assert.ok(performance.now() < deadlineMs, `revision ${number}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  };
  try {
    const { selector, template } = deploymentNamed('w', 1).spec ?? {};
    await client.create(r.statefulSets, { metadata: { name: 'w' }, spec: { serviceName: 'w', selector, template } } as never, {
      namespace: 'default',
    });
    await hasRevision(1);
    const useImage = (image: string) => {
      const spec = { template: { spec: { containers: [{ name: 'web', image }] } } };
      return client.patch(r.statefulSets, 'w', 'strategic', { spec }, { namespace: 'default' });
    };
    await useImage('web:2');
    await hasRevision(2);
    assert.match(await run('rollout history sts/w'), /REVISION +CHANGE-CAUSE\n1 +<none>\n2 +<none>\n/);
    assert.match(await run('rollout undo sts/w'), / rolled back\n$/);
    await hasRevision(3);
    assert.match(await run('rollout undo sts/w --to-revision=3'), /skipped rollback \(current template already matches/);
    const { spec } = await client.get(r.statefulSets, 'w', { namespace: 'default' });
    assert.is(spec?.template.spec?.containers[0]?.image, 'web:1');
  } finally {
    abort.abort(new Error('end of test'));
    await ended;
    await home.close();
    await it.close();
  }
});

test.run();
