/** An API with history and all controllers, for tests of whole restores. */
import { randomUUID } from 'node:crypto';
import * as assert from 'uvu/assert';
import { kinds } from '../../../../src/api/kinds/index.ts';
import type { HistoryMoment } from '../../../../src/history/client/responses.ts';
import type { Restoration } from '../../../../src/history/client/restore-plan.ts';
import type { RestorationRun } from '../../../../src/history/client/restore-text.ts';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { customResourceDefinitions, type Resource } from '../../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../../src/machinery/values/status.ts';
import { untilWith } from '../../../support/until.ts';
import { definingApi } from '../crd-support.ts';
import { MemoryCluster } from '../memory-cluster.ts';
import { recordedHistory } from './recorded-history.ts';

export type Loose = KubeObject & Record<string, unknown>;

export const until = untilWith({ timeoutMs: 60_000 });

export const ownedBy = ({ apiVersion, kind, metadata: { name, uid = '' } }: KubeObject) => ({
  ownerReferences: [{ apiVersion, kind, name, uid }],
});

export async function restoringApi() {
  const store = await MemoryCluster.open();
  const history = await recordedHistory(store);
  const it = await definingApi({ store, kinds, history });
  const client = it.api.client();

  async function query<T>(path: string, method = 'GET', headers = {}): Promise<T> {
    const response = await it.request(`/kontiki/history${path.startsWith('?') ? '' : '/'}${path}`, { method, headers });
    assert.is(response.code, 200, response.text);
    return response.json<T>();
  }

  const gone = (resource: Resource, name: string, namespace?: string) =>
    until(async () => !(await ifFound(client.get(resource, name, { namespace }))));

  return {
    ...it,
    client,
    history,
    query,
    gone,
    /** `of` may be followed by further query parameters. */
    plan: (of: string, revision: number) => query<Restoration>(`restoration?of=${of}&revision=${revision}`),
    defaultRevision: async (of: string) => (await query<HistoryMoment>(`before-deletion?of=${of}`)).revision,

    restore(of: string, revision: number, headers = {}): Promise<RestorationRun> {
      const path = `restoration?of=${of}&revision=${revision}&id=${randomUUID()}`;
      return until(async () => {
        const run = await query<RestorationRun>(path, 'POST', headers);
        return run.state !== 'running' && run;
      });
    },

    async remove(resource: Resource, name: string, namespace?: string): Promise<void> {
      await ifFound(client.delete(resource, name, { namespace }));
      await gone(resource, name, namespace);
    },

    async define(kind: string, scope = 'Namespaced'): Promise<Resource<Loose>> {
      const group = 'example.com';
      const plural = `${kind.toLowerCase()}s`;
      const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
      const spec = { group, scope, names: { kind, plural }, versions: [{ name: 'v1', served: true, storage: true, schema }] };
      const definition = { metadata: { name: `${plural}.${group}` }, spec };
      await client.create(customResourceDefinitions as Resource, definition);
      await until(async () => (await it.request(`/apis/${group}/v1/${plural}`)).code === 200);
      return { group, version: 'v1', resource: plural, kind, namespaced: scope === 'Namespaced' };
    },
  };
}

export type RestoringApi = Awaited<ReturnType<typeof restoringApi>>;
