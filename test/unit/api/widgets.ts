/** Small kinds that show one rule each, and a registry over them. */

import { rbacAuthorizer } from '../../../src/api/access/rbac/authorizer.ts';
import { PodReferences } from '../../../src/api/access/rbac/pod-references.ts';
import { RoleIndex } from '../../../src/api/access/rbac/role-index.ts';
import { ServiceAccountTokens } from '../../../src/api/access/tokens/service-account-tokens.ts';
import { SigningKeys } from '../../../src/api/access/tokens/signing-keys.ts';
import { AdmissionChain, standardPlugins } from '../../../src/api/admission/index.ts';
import type { AdmissionPlugin } from '../../../src/api/admission/types.ts';
import { BoundPolicies } from '../../../src/api/admission-policy/bound-policies.ts';
import { mutatingAdmissionPolicy } from '../../../src/api/admission-policy/mutating-plugin.ts';
import { validatingAdmissionPolicy } from '../../../src/api/admission-policy/validating-plugin.ts';
import { LocalClient } from '../../../src/api/clients/local-client.ts';
import { kinds } from '../../../src/api/kinds/index.ts';
import { KindTable } from '../../../src/api/objects/kind-table.ts';
import { Registry } from '../../../src/api/registry.ts';
import type { User } from '../../../src/api/requests/user.ts';
import { systemUser } from '../../../src/api/requests/user.ts';
import { Upstreams } from '../../../src/api/upstream/upstream.ts';
import { ServiceClaims } from '../../../src/api/writes/services/address-claims.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import type { NodeHealth, NodeHealthView } from '../../../src/machinery/nodes/node-health.ts';
import type { KindDefinition } from '../../../src/machinery/resources/kind.ts';
import { namespaces, type Resource, serviceAccounts } from '../../../src/machinery/resources/resources.ts';
import { type StatusDetails, serviceUnavailable } from '../../../src/machinery/values/status.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { bootstrappedCluster } from './bootstrapped-cluster.ts';
import type { MemoryCluster } from './memory-cluster.ts';

export interface Widget extends KubeObject {
  spec?: { size?: number; color?: string; fixed?: string };
  status?: { seen?: number };
}

/** Graceful by `size` seconds, has a status and a scale. Its old version v1beta1 calls the color `paint`. */
export const widgetKind: KindDefinition<Widget> = {
  group: 'test.kontiki',
  kind: 'Widget',
  plural: 'widgets',
  singular: 'widget',
  namespaced: true,
  versions: [
    { name: 'v1', schema: 'test.v1.Widget' },
    {
      name: 'v1beta1',
      schema: 'test.v1beta1.Widget',
      deprecation: 'test.kontiki/v1beta1 Widget is deprecated; use test.kontiki/v1',
      toStorage: (object) => rename(object, 'paint', 'color'),
      fromStorage: (object) => rename(object, 'color', 'paint'),
    },
  ],
  hasStatus: true,
  createOnUpdate: true,
  scale: {
    get: ({ metadata, spec }) => ({
      apiVersion: 'autoscaling/v1',
      kind: 'Scale',
      metadata: { name: metadata.name },
      spec: { replicas: spec?.size ?? 0 },
    }),
    setReplicas: (object, size) => {
      object.spec = { ...object.spec, size };
    },
  },
  nameCheck: () => [],
  setDefaults(widget) {
    widget.spec ??= {};
    widget.spec.color ??= 'grey';
  },
  prepare(next, _, { creating }) {
    if (creating) next.status = {};
  },
  validate: ({ spec }) =>
    spec?.color === 'invisible' ? [{ type: 'Invalid', field: 'spec.color', value: spec.color, detail: 'must be visible' }] : [],
  validateUpdate: (next, previous) =>
    next.spec?.fixed === previous.spec?.fixed
      ? []
      : [{ type: 'Invalid', field: 'spec.fixed', value: next.spec?.fixed, detail: 'field is immutable' }],
  gracePeriodSeconds: ({ spec }, requested) => requested ?? spec?.size ?? 0,
  columns: [
    { name: 'Name', type: 'string', format: 'name', cell: ({ metadata }) => metadata.name },
    { name: 'Color', type: 'string', cell: ({ spec }) => spec?.color ?? '' },
  ],
  selectableFields: { 'spec.color': ({ spec }) => spec?.color ?? '' },
};

function rename(object: KubeObject, from: string, to: string): KubeObject {
  const { spec = {} } = object as unknown as { spec?: Record<string, unknown> };
  const { [from]: value, ...rest } = spec;
  return { ...object, spec: value === undefined ? rest : { ...rest, [to]: value } } as KubeObject;
}

export const widgets: Resource<Widget> = {
  group: 'test.kontiki',
  version: 'v1',
  resource: 'widgets',
  kind: 'Widget',
  namespaced: true,
};
export const oldWidgets: Resource<KubeObject & { spec?: { paint?: string } }> = {
  ...widgets,
  type: undefined,
  version: 'v1beta1',
};

export const testKinds: KindDefinition[] = [...kinds, widgetKind as unknown as KindDefinition];

export class TestHealth implements NodeHealth {
  readonly views: NodeHealthView[] = [];

  get(nodeName: string): NodeHealthView | undefined {
    return this.views.find((view) => view.nodeName === nodeName);
  }

  list(): NodeHealthView[] {
    return this.views;
  }

  onChange(): () => void {
    return () => {};
  }
}

/** A registry with a cluster's namespaces, and clients for it. */
export async function testRegistry(
  options: {
    /** Default: a new cluster's. */
    store?: MemoryCluster;
    clock?: ManualClock;
    windowRevisionsMax?: number;
    /** For generated names and UIDs. */
    seed?: number;
    serviceCidr?: string;
    nodePortRange?: { from: number; to: number };
    plugins?: AdmissionPlugin[];
    /** Further namespaces to create, with the ServiceAccount that pods need. */
    namespaces?: readonly string[];
  } = {},
) {
  const clock = options.clock ?? new ManualClock();
  const store = options.store ?? (await bootstrappedCluster(clock.startMs, options));
  const random = seededRandom(options.seed ?? 7);
  const nodeHealth = new TestHealth();
  const claims = new ServiceClaims({
    store,
    clock,
    random,
    serviceCidr: options.serviceCidr ?? '10.43.0.0/16',
    nodePortRange: options.nodePortRange ?? { from: 30_000, to: 30_003 },
  });
  const table = new KindTable(testKinds);
  const roles = new RoleIndex(store);
  const references = new PodReferences(store);
  const authorizer = rbacAuthorizer(roles, references);
  const tokens = new ServiceAccountTokens({ keys: new SigningKeys(store), store, clock, random });
  const access = { authorizer, roles };
  const policies = new BoundPolicies(store);
  const admission = new AdmissionChain([
    ...standardPlugins([mutatingAdmissionPolicy(policies), validatingAdmissionPolicy(policies)]),
    ...(options.plugins ?? []),
  ]);
  const agents = { connect: async () => Promise.reject(serviceUnavailable('no agent here')) };
  const upstreams = new Upstreams({ agents, clock, closing: new AbortController().signal });
  const registry = new Registry({
    store,
    table,
    clock,
    random,
    nodeHealth,
    claims,
    access,
    tokens,
    openId: undefined,
    admission,
    upstreams,
    podsByNode: references.pods,
  });
  const clientOf = (user: User = systemUser) => new LocalClient(registry, authorizer, user);
  const client = clientOf();
  for (const name of options.namespaces ?? []) {
    await client.create(namespaces, { metadata: { name } });
    await client.create(serviceAccounts, { metadata: { name: 'default' } }, { namespace: name });
  }
  return { store, clock, nodeHealth, claims, roles, authorizer, tokens, registry, client, clientOf };
}

/** The StatusError that `promise` rejects with. */
type Failure = { code: number; reason: string; message: string; details?: StatusDetails };

export async function failureOf(promise: Promise<unknown>): Promise<Failure> {
  try {
    await promise;
  } catch (error) {
    const { status } = error as { status?: Failure };
    if (status) return status;
    throw error;
  }
  throw new Error('it did not fail');
}
