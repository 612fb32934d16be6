/** Exports, and an API without controllers to import them into. */
import { randomUUID } from 'node:crypto';
import { json } from 'node:stream/consumers';
import { kinds } from '../../../src/api/kinds/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { createHttpClient } from '../../../src/machinery/client/http-client.ts';
import type { Api } from '../../../src/machinery/commands/api.ts';
import type { ObjectMeta } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { provisionedBy } from '../../../src/machinery/volumes/binding.ts';
import { type Archive, archiveFormat, type Entry } from '../../../src/migrate-engine/archive.ts';
import type { PlanOptions } from '../../../src/migrate-engine/plan-types.ts';
import { checkedPlan } from '../../../src/migrate-engine/preflight.ts';
import { whatIfApplied } from '../../../src/what-if/what-if-applied.ts';
import { listeningApi } from '../api/listening.ts';

export const namespace = 'default';
/** On each node. */
export const freeBytes = 100 << 20;

export const webhooks: r.Resource = {
  group: 'admissionregistration.k8s.io',
  version: 'v1',
  resource: 'validatingwebhookconfigurations',
  kind: 'ValidatingWebhookConfiguration',
  namespaced: false,
};

export function entry(resource: r.Resource, name: string, fields: object = {}, meta: Partial<ObjectMeta> = {}): Entry {
  const metadata = { name, uid: randomUUID(), namespace: resource.namespaced ? namespace : undefined, ...meta };
  const object = { apiVersion: r.apiVersionOf(resource), kind: resource.kind, metadata, ...fields };
  return { resource: { ...resource, hasStatus: true }, object };
}

export const ownedBy = ({ object: { apiVersion, kind, metadata } }: Entry) => ({
  ownerReferences: [{ apiVersion, kind, name: metadata.name, uid: metadata.uid! }],
});
export const archiveOf = (...entries: Entry[]): Archive => ({
  format: archiveFormat,
  id: randomUUID(),
  recipient: '',
  entries,
  unreadApis: [],
  copies: {},
});
export const titles = (remarks: readonly { object: string }[]) => remarks.map(({ object }) => object);

export function boundPair(name: string, provisioner: string, source: object, storage = '1Gi'): Entry[] {
  const accessModes = ['ReadWriteOnce'];
  const capacity = { storage };
  const claim = entry(r.persistentVolumeClaims, name, {
    spec: { accessModes, volumeName: name, resources: { requests: capacity } },
  });
  const spec = { ...source, accessModes, capacity, claimRef: claim.object.metadata, persistentVolumeReclaimPolicy: 'Delete' };
  return [
    claim,
    entry(r.persistentVolumes, name, { spec, status: { phase: 'Bound' } }, { annotations: { [provisionedBy]: provisioner } }),
  ];
}

export async function startTarget() {
  const api = await listeningApi({ kinds });
  const client = createHttpClient({ url: `https://127.0.0.1:${api.port}`, ca: api.issuer.ca, ...api.admin });
  const whatIf = whatIfApplied({ clock: systemClock, random: seededRandom(1), logger: silentLogger, defaultSpread: [] });
  const { signal } = new AbortController();

  async function request(method: string, path: string, body?: object): Promise<unknown> {
    if (method === 'POST') return whatIf({ ...JSON.parse(JSON.stringify(body)), namespace, copy: api.api.openSandbox, signal });
    if (path.endsWith('/stats/summary')) return { node: { fs: { availableBytes: freeBytes } } };
    return json(await client.stream('GET', path));
  }

  return {
    client,
    planned(archive: Archive, options: PlanOptions = {}) {
      return checkedPlan({ client, request: request as Api['request'] }, { dir: '', keys: [], archive }, options);
    },
    async close() {
      client.close();
      await api.close();
    },
  };
}
