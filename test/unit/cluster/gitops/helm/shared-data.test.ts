/** Which data a HelmChart needs. */

import * as assert from 'uvu/assert';
import { needs } from '../../../../../src/cluster/gitops/helm/shared-data.ts';
import { manifestOutliner, outlinesIn } from '../../../../../src/machinery/helm/release-outlines.ts';
import type { KubeObject } from '../../../../../src/machinery/kinds/types.ts';
import { test } from '../../../../support/uvu.ts';

function object(kind: string, name: string, namespace?: string, spec = {}) {
  return { apiVersion: kind === 'StatefulSet' ? 'apps/v1' : 'v1', kind, metadata: { name, namespace }, spec };
}

const chart = object('HelmChart', 'a', 'charts', { targetNamespace: 'shop' });
const claim = (namespace?: string) => object('PersistentVolumeClaim', 'data-db-0', namespace, { volumeName: 'disk' });
const set = (namespace?: string) =>
  object('StatefulSet', 'db', namespace, { volumeClaimTemplates: [{ metadata: { name: 'data' } }] });
const pod = object('Pod', 'p', undefined, { volumes: [{ persistentVolumeClaim: { claimName: 'data-db-0' } }] });

function isNeeded(live: KubeObject, items: KubeObject[], isComplete = true): boolean {
  const outlines = manifestOutliner.parse({ text: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
  return needs({ chart, objects: outlinesIn(outlines, 'a')!, isComplete }, live);
}

test('a PVC is needed by its name and namespace', () => {
  for (const user of [claim(), pod, set()])
    assert.equal([isNeeded(claim('shop'), [user]), isNeeded(claim('other'), [user])], [true, false]);
  assert.equal([isNeeded(claim('shop'), [], false), isNeeded(claim('other'), [], false)], [true, false]);
});

test('so is what would take that PVC with it', () => {
  for (const name of ['shop', 'charts', 'other']) assert.ok(isNeeded(object('Namespace', name), [claim('other')]), name);
  assert.not.ok(isNeeded(object('Namespace', 'other'), [claim()]));
  assert.ok(isNeeded(object('PersistentVolume', 'disk'), [claim()]));
  assert.ok(isNeeded(set('shop'), [pod]));
});

test.run();
