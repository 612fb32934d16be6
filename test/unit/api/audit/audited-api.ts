/** The in-memory API with a history and an audit record. */

import * as assert from 'uvu/assert';
import type { ApiOptions } from '../../../../src/api/types.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { AuditNodes } from '../../cluster/audit/audit-nodes.ts';
import { recordedHistory } from '../history/recorded-history.ts';
import { listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';

export async function auditedApi(options: Omit<Partial<ApiOptions>, 'store'> = {}) {
  const store = await MemoryCluster.open();
  const history = await recordedHistory(store);
  const auditRecord = await new AuditNodes(store, systemClock).record();
  const api = await listeningApi({ store, history, auditRecord, ...options });

  async function post<T>(path: string, body: object): Promise<T> {
    const headers = { 'content-type': 'application/json' };
    const response = await api.request(path, { method: 'POST', headers, body: JSON.stringify(body) });
    assert.ok(response.code < 300, response.text);
    return response.json<T>();
  }

  const bind = (user: string, role: string, namespace: string) =>
    post(`/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}/rolebindings`, {
      metadata: { name: `${user}-${role}` },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role },
      subjects: [{ kind: 'User', name: user }],
    });

  for (const name of ['shop', 'other']) {
    await post('/api/v1/namespaces', { metadata: { name } });
    await post(`/api/v1/namespaces/${name}/secrets`, { metadata: { name: 'db' }, stringData: { password: 'hunter2' } });
  }
  // No controller aggregates the roles here.
  await bind('ann', 'system:aggregate-to-edit', 'shop');
  const annIdentity = await api.issuer.issue('CN=ann');

  return {
    ...api,
    post,
    bind,
    annIdentity,
    ann: api.as(annIdentity),
    async close() {
      await api.close();
      await auditRecord.stop();
    },
  };
}

export type AuditedApi = Awaited<ReturnType<typeof auditedApi>>;
