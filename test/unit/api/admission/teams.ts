/** An API with the namespaces `owner` and `guest`. The user `guest` has the rules of `edit` in the second. */
import * as assert from 'uvu/assert';
import { listeningApi } from '../listening.ts';

const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/guest';

export async function twoTeams() {
  const it = await listeningApi();

  const as =
    (identity: Record<string, string>) =>
    async (method: 'POST' | 'PATCH' | 'DELETE', path: string, body = {}) => {
      const headers = { ...identity, 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' };
      const response = await it.request(path, { method, headers, body: JSON.stringify(body) });
      return { ...response, warning: String(response.headers.warning ?? '') };
    };
  const admin = as({});

  async function create(path: string, object: object) {
    const response = await admin('POST', path, object);
    assert.is(response.code, 201, response.text);
    return response;
  }

  const bind = (kind: string, name: string) =>
    create(`${rbac}/rolebindings`, { metadata: { name }, roleRef: { kind, name }, subjects: [{ kind: 'User', name: 'guest' }] });

  for (const name of ['owner', 'guest']) {
    await create('/api/v1/namespaces', { metadata: { name } });
    await create(`/api/v1/namespaces/${name}/serviceaccounts`, { metadata: { name: 'default' } });
  }
  await bind('ClusterRole', 'system:aggregate-to-edit');

  return {
    it,
    admin,
    guest: as({ 'impersonate-user': 'guest' }),
    create,
    async grant(rule: object) {
      await create(`${rbac}/roles`, { metadata: { name: 'granted' }, rules: [rule] });
      await bind('Role', 'granted');
    },
    configure: (admission: object) =>
      create('/apis/kontiki.io/v1/clustersettings', { metadata: { name: 'cluster' }, spec: { admission } }),
    [Symbol.asyncDispose]: () => it.close(),
  };
}
