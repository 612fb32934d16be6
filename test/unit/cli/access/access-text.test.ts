import * as assert from 'uvu/assert';
import { accessTable, revocationText } from '../../../../src/cli/access/access-text.ts';
import type { AccessView } from '../../../../src/machinery/access/user-access.ts';
import { test } from '../../../support/uvu.ts';

const nowMs = Date.parse('2026-03-01T12:00:00Z');
const admin = { role: 'cluster-admin', group: 'system:masters' };
const view = (name: string, id: string, more: Partial<AccessView> = {}): AccessView => ({
  ...{ id: id.padEnd(64, '0'), name, groups: [], purpose: 'access', untilMs: nowMs + 86_400_000 },
  ...{ state: 'good', rights: [{ role: 'edit', namespace: 'shop' }], ...more },
});

const ann = view('ann', 'aaaaaaaaaa', { usedMs: nowMs - 3_600_000 * 3 });
const root = view('kubernetes-admin', 'bbbbbbbbbb', { purpose: 'kubeconfig', rights: [admin] });
const file = view('kubernetes-admin', 'cccccccccc', { purpose: 'machine', node: 'one', rights: [admin] });

test('the table shows who may do what, and until when', () => {
  const [, first = '', second = ''] = accessTable([ann, file], nowMs).split('\n');
  assert.equal(first.split(/ {2,}/), ['ann', 'good', '2026-03-02', '3h ago', 'kontiki access', 'aaaaaaaaaa', 'edit in shop']);
  assert.match(second, /never +file on one +cccccccccc +cluster-admin by system:masters/);
});

test('a recent use is shown no more precisely than it is recorded', () => {
  assert.match(accessTable([{ ...ann, usedMs: nowMs - 172_000 }], nowMs), 'within 1h');
});

test('a revocation first shows what it ends, and warns if no administrator would remain', () => {
  const warning = 'no other user has an administrator certificate';
  assert.not.match(revocationText('ann', [ann, root], nowMs), warning);
  assert.match(revocationText('kubernetes-admin', [ann, root, file], nowMs), warning);
  assert.match(revocationText('kubernetes-admin', [ann, root, file], nowMs), 'Nodes regenerate their own kubeconfig files');
  assert.match(revocationText('bbbbbbbb', [ann, root, file], nowMs), warning, 'a file on a disk is for root there');
  const bob = view('bob', 'dddddddddd', { rights: [{ role: 'cluster-admin' }] });
  assert.not.match(revocationText('bbbbbbbb', [ann, root, bob], nowMs), warning);
  assert.match(revocationText('anne', [ann, root], nowMs), 'No certificate of anne is known');
  assert.match(revocationText('anne', [ann, root], nowMs), 'Known users: ann, kubernetes-admin');
});

test.run();
