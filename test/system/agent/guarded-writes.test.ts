/** Policies and webhooks that reject other writers do not block a node's readiness or the creation of a mirror pod. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { nodes } from '../../../src/machinery/resources/resources.ts';
import { forbidden } from '../../../src/machinery/values/status.ts';
import { test } from '../../support/uvu.ts';
import type { Call } from '../../unit/api/test-client.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

let lab: AgentLab;
const dir = mkdtempSync(join(tmpdir(), 'kontiki-static-'));
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(async () => {
  await lab.close();
  rmSync(dir, { recursive: true });
});

const refuse = (...refused: Partial<Call>[]) => {
  lab.nodeClient.intercept = (call) => {
    const meant = (one: Partial<Call>) => Object.entries(one).every(([field, value]) => call[field as keyof Call] === value);
    if (refused.some(meant)) throw forbidden({ group: '', resource: call.resource }, call.name ?? '', 'it is guarded');
  };
};

test('a node whose Node object must not be changed still reports its labels and readiness', async () => {
  await lab.stopAgent();
  const node = { resource: 'nodes', subresource: undefined };
  refuse({ ...node, verb: 'patch' }, { ...node, verb: 'update' });
  const conditions = [{ type: 'Ready', status: 'Unknown', reason: 'NodeStatusUnknown' }];
  await lab.api.patch(nodes, 'test-node', 'merge', { status: { conditions } }, { subresource: 'status' });
  lab.options.labels = { zone: 'b' };
  await lab.startAgent();
  await until('the new label and Ready', async () => {
    const { metadata, status } = await lab.api.get(nodes, 'test-node');
    const ready = status?.conditions?.find(({ type }) => type === 'Ready');
    return metadata.labels?.zone === 'b' && ready?.status === 'True';
  });
});

test('a mirror that is refused holds up no other', async () => {
  await lab.stopAgent();
  refuse({ resource: 'pods', verb: 'create', name: 'first-test-node' });
  for (const name of ['first', 'second']) {
    const containers = [{ name: 'main', image, command: ['sleep', '1000'] }];
    const spec = { terminationGracePeriodSeconds: 0, containers };
    writeFileSync(join(dir, `${name}.json`), JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec }));
  }
  lab.options.staticPodPath = dir;
  await lab.startAgent();
  await lab.running('second-test-node');
  refuse();
  const first = await lab.running('first-test-node');
  assert.ok(first.status?.containerStatuses?.[0]?.started);
  for (const name of ['first', 'second']) rmSync(join(dir, `${name}.json`));
  await until('both have ended', async () => (await lab.cgroups.list()).length === 0);
});

test.run();
