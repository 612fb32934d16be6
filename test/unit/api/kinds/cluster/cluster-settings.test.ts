import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClusterSettings } from '../../../../../src/machinery/types.ts';
import { created, kindOf, updated } from '../support.ts';

const ofResources = (...resources: string[]) => ({ spec: { encryption: { resources } } });

test('who would store Secrets readable is warned, once', () => {
  const { warnings } = kindOf('ClusterSettings');
  const [all, some, none] = [ofResources('secrets', 'configmaps'), ofResources('configmaps'), { spec: {} }].map((fields) =>
    created('ClusterSettings', fields),
  );
  assert.equal([warnings?.(all!, none), warnings?.(none!, some), warnings?.(some!, some)], [[], [], []]);
  assert.match(String(warnings?.(some!, all)), /^spec\.encryption\.resources: Secrets will now be stored unencrypted/);
  assert.is(warnings?.(some!, undefined).length, 1);
});

test('a removed section stays as an empty one, so its defaults apply', () => {
  const before = created('ClusterSettings', {
    spec: { scheduler: { rebalancing: { enabled: true } }, alerts: { receivers: [] } },
  });
  const after = updated(before, { spec: { alerts: null } }) as ClusterSettings;
  assert.equal(after.spec, { alerts: {}, scheduler: {} });
});

test.run();
