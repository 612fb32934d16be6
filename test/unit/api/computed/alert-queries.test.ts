import * as assert from 'uvu/assert';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { activeAlerts } from '../../../../src/cluster/alerts/active.ts';
import { oldCertificates } from '../../../../src/cluster/problems/detectors/certificates.ts';
import { fullDisks } from '../../../../src/cluster/problems/detectors/disks.ts';
import { failingWorkloads, type Workload } from '../../../../src/cluster/problems/detectors/workloads.ts';
import { type ActiveAlertList, alertsPath } from '../../../../src/machinery/diagnosis/active-alerts.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { listeningApi } from '../listening.ts';

const workload = (namespace: string) =>
  ({ kind: 'Deployment', metadata: { namespace, name: 'web' }, spec: { replicas: 1 } }) as Workload;
const alerts = [
  ...failingWorkloads([workload('default'), workload('other')], new Map(), 0),
  ...oldCertificates([{ secret: 'default/tls', fromMs: 0, toMs: 1 }], 2),
  ...fullDisks([], ['node-1']),
].map((problem) => ({ ...problem, sinceMs: 0, told: [], toldEnd: [] }));
const [own, foreign, ofSecret, ofNode] = alerts.map(({ id }) => id);

test('a user sees the alerts of objects that they may read, and only with the permission for logs', async () => {
  const it = await listeningApi({ kinds, alerts: async () => activeAlerts([...alerts, { ...alerts[0]!, endedMs: 1 }]) });
  const seenBy = async (user?: string, query = '') => {
    const response = await it.request(alertsPath + query, { headers: user ? { 'impersonate-user': user } : {} });
    return response.json<ActiveAlertList>().items.map(({ id }) => id);
  };
  const allow = async (resource: string) => {
    const metadata = { name: resource.replace('/', '-'), namespace: 'default' };
    const roleRef = { apiGroup: r.rbacGroup, kind: 'Role', name: metadata.name };
    await it.api
      .client()
      .create(
        r.roles,
        { metadata, rules: [{ apiGroups: ['*'], resources: [resource], verbs: ['get'] }] },
        { namespace: 'default' },
      );
    await it.api
      .client()
      .create(r.roleBindings, { metadata, roleRef, subjects: [{ kind: 'User', name: 'ann' }] }, { namespace: 'default' });
  };

  try {
    assert.equal(await seenBy(), [own, foreign, ofSecret, ofNode]);
    assert.equal(await seenBy(undefined, '?namespace=other'), [foreign, ofNode]);

    await allow('deployments');
    assert.equal(await seenBy('ann'), []);
    await allow('pods/log');
    assert.equal(await seenBy('ann'), [own]);
    await allow('secrets');
    assert.equal(await seenBy('ann'), [own, ofSecret]);
  } finally {
    await it.close();
  }
});

test.run();
