/** `kontiki why` on applications that fail although most of their pods are Ready. All run together on one node. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import type { ClusterResponse, WhyResponse } from '../../../src/why/index.ts';
import { isReady, when } from '../../support/api-objects.ts';
import { isLongForm } from '../../support/long-form.ts';
import { suite } from '../../support/uvu.ts';
import { remove } from './changes.ts';
import { MistakeCluster, type User } from './cluster.ts';
import { namespace } from './objects.ts';
import { assertRepairable, repair } from './outcome.ts';
import { background, reports, requests } from './reports.ts';

const test = suite('why, for experienced users');
const lab = new MistakeCluster();
const users = ['administrator', 'edit'] as const;

const responses = new Map<KubeObject, WhyResponse>();

async function request(name: string): Promise<void> {
  const [path, ...options] = requests[name] ?? [];
  if (path) await lab.on('1', 'curl', '-s', '--noproxy', '*', '-H', `Host: ${name}.test`, ...options, `http://127.0.0.1${path}`);
}

/** A reload of the proxy resets its counters, so each attempt sends a request. */
function respondWhen(kind: string, name: string, user: User, isSo: (response: WhyResponse) => unknown): Promise<WhyResponse> {
  return lab.eventually(`${kind}/${name} for ${user}`, async () => {
    await request(name);
    const response = await lab.why(`${kind}/${name}`, user);
    if (!isSo(response)) throw new Error(response.text);
    return response;
  });
}

const hasCause = (wanted: string) => (response: WhyResponse) => response.causes?.some(({ code }) => code === wanted);

test.before(async () => {
  await lab.prepare();
  const file = join(lab.dir, 'reports.json');
  const items = [...background, ...reports.flatMap(({ objects }) => objects)];
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await lab.ok(['create', '--validate=false', '-f', file]);

  for (const name of ['site', 'tls-pods', 'slow-stop']) await when(lab, r.pods, name, (pod) => pod && isReady(pod), namespace);
  await lab.request((client) => client.delete(r.pods, 'slow-stop', { namespace }));
});
test.after(() => lab.down());

for (const { cause, code, objects } of reports) {
  const { kind, metadata } = objects.at(-1)!;

  test(cause, async () => {
    for (const user of users) {
      const response = await respondWhen(kind, metadata.name, user, hasCause(code));
      assert.not.match(response.label, /^(healthy|working|served|running and ready)/);
      assertRepairable(objects.at(-1)!, response);
      responses.set(objects.at(-1)!, response);
    }
  });
}

test('server errors and a full volume show at the objects around them', async () => {
  await respondWhen('ing', 'errors', 'edit', hasCause('backend-errors'));
  await respondWhen('svc', 'errors', 'edit', hasCause('backend-errors'));
  await respondWhen('pvc', 'metrics', 'edit', hasCause('volume-full'));
});

test('a route with a prefix that gets only 4xx responses has unknown health', async () => {
  const { causes } = await respondWhen('ing', 'sub-path', 'edit', ({ health, notes }) => health === 'unknown' && notes?.length);
  assert.equal(causes, []);
});

test('a working application is healthy, but only for those who may see the evidence', async () => {
  for (const user of users) {
    await respondWhen('ing', 'calm', user, ({ label }) => label === 'served');
    for (const requested of ['svc/calm', 'deploy/calm']) {
      const { causes, health, text } = await lab.why(requested, user);
      assert.equal([causes, health], [[], undefined], text);
    }
  }

  const { health, state, log } = await lab.why('deploy/logo', 'lister');
  assert.equal([health, state, log], ['unknown', 'complete, 1 of 1 available', undefined]);
});

test('why cluster lists failing Ready pods and routes', async () => {
  for (let sent = 0; sent < 3; sent++) await request('errors');

  for (const user of users) {
    const { problems, text } = await lab.eventually('all counters', async () => {
      const response = await lab.why<ClusterResponse>('cluster', user);
      return response.unknown.length === 0 ? response : undefined;
    });
    const reasons = ['shm', 'errors', 'calm'].map((name) => problems.find((one) => one.name === name)?.reason);
    assert.equal(reasons, ['ReadyPodFailing', 'RequestsFailing', undefined], text);
  }
});

if (isLongForm) {
  test('each workload works after its fix', async () => {
    const fixable = [...responses].filter(([, { remedies }]) => remedies?.length);
    const repairs = fixable.map(async ([subject, response]) => {
      await repair(lab, subject, response, requests[subject.metadata.name]);
      // Without its limit, it takes a whole CPU.
      if (response.remedies?.[0]?.code === 'remove-cpu-limit') await remove(lab, subject);
    });
    await Promise.all(repairs);
  });
}

test.run();
