/** Whole writes of built-in kinds, as dry runs: defaults, field ownership, admission, validation and warnings. */
import { describeRules, missingRules } from '../../../../src/api/access/rbac/coverage.ts';
import type { PolicyRule } from '../../../../src/machinery/kinds/types.ts';
import { StatusError } from '../../../../src/machinery/values/status.ts';
import { testRegistry } from '../../api/widgets.ts';
import { length, type Reader, refused } from '../reader.ts';

const { client } = await testRegistry();
const resourceOf = (kind: string) => ({
  group: '',
  version: 'v1',
  resource: `${kind.toLowerCase()}s`,
  kind,
  namespaced: kind !== 'Node',
});
const options = { namespace: 'default', dryRun: true };
const isRefusal = (error: unknown) => error instanceof StatusError && error.code < 500;

const listOf = <T>(count: number, item: (name: string, index: number) => T) =>
  Array.from({ length: count }, (_, index) => item(`a${index}`, index));
const keys = (count: number, value = '') => Object.fromEntries(listOf(count, (name) => [name, value]));
const pod = (container: object, spec: object = {}, metadata: object = {}) => ({
  kind: 'Pod',
  metadata: { name: 'a', ...metadata },
  spec: { containers: [{ name: 'a', image: 'a', ...container }], ...spec },
});
const files = (items: object[]) => ({ volumes: [{ name: 'a', secret: { secretName: 'a', items } }] });
const withTerm = (term: object) => ({
  affinity: {
    podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'a', labelSelector: {}, ...term }] },
  },
});

const create: Reader<{ kind: string }> = {
  name: 'create',
  read: (object) => client.create(resourceOf(object.kind), object as never, options),
  isRefusal,
  growths: [
    length('keys', 500, (n) => ({ kind: 'ConfigMap', metadata: { name: 'a' }, data: keys(n) }), { sizeAtLimit: 49_000 }),
    length('variables', 300, (n) => pod({ env: listOf(n, (name) => ({ name })) }), { sizeAtLimit: 19_000 }),
    length('files of a volume', 500, (n) => pod({}, files(listOf(n, (path) => ({ key: 'a', path }))))),
    length('files with one path', 500, (n) => pod({}, files(listOf(n, () => ({ key: 'a', path: 'a' }))))),
    length('label keys of a term', 300, (n) => {
      const labelSelector = { matchExpressions: listOf(n, (name) => ({ key: `b${name}`, operator: 'Exists' })) };
      return pod({}, withTerm({ labelSelector, matchLabelKeys: listOf(n, (name) => name) }));
    }),
    length(
      'unknown claims',
      300,
      (n) =>
        pod(
          { resources: { claims: listOf(n, (name) => ({ name: `b${name}` })) } },
          { resourceClaims: listOf(n, (name) => ({ name, resourceClaimName: 'a' })) },
        ),
      refused,
    ),
    length(
      'errors that repeat a list',
      300,
      (n) => ({ kind: 'Node', metadata: { name: 'a' }, spec: { podCIDRs: listOf(n, (_, i) => `10.0.${i >> 8}.${i & 255}/32`) } }),
      refused,
    ),
  ],
};

const configMaps = resourceOf('ConfigMap');
await client.create(configMaps, { metadata: { name: 'stored' }, data: keys(1) } as never, { namespace: 'default' });
const entry = (manager: string, operation: string) => ({
  manager,
  operation,
  apiVersion: 'v1',
  fieldsType: 'FieldsV1',
  fieldsV1: { 'f:data': { [`f:b${manager}`]: {} } },
});
const managers = (operation: string) => (n: number) => ({
  metadata: { managedFields: listOf(n, (name) => entry(name, operation)) },
  data: keys(n, 'b'),
});

const managedFields: Reader<object> = {
  name: 'managedFields',
  read: (patch) => client.patch(configMaps, 'stored', 'merge', patch, options),
  isRefusal,
  growths: [length('updaters', 150, managers('Update'), { sizeAtLimit: 22_000 }), length('appliers', 150, managers('Apply'))],
};

const apply: Reader<object> = {
  name: 'server-side apply',
  read: (data) =>
    client.patch(
      configMaps,
      'stored',
      'apply',
      { apiVersion: 'v1', kind: 'ConfigMap', data },
      { ...options, fieldManager: 'a', force: true },
    ),
  isRefusal,
  growths: [length('keys', 300, (n) => keys(n, 'b'), { sizeAtLimit: 49_000 })],
};

type Rules = [owned: PolicyRule[], wanted: PolicyRule];
const names = (count: number) => listOf(count, (name) => name);
const rule = (more: object) => ({ apiGroups: [''], resources: ['pods'], verbs: ['get'], ...more });

const escalation: Reader<Rules> = {
  name: 'RBAC escalation',
  read: ([owned, wanted]) => describeRules(missingRules(owned, [wanted])),
  isRefusal,
  growths: [
    length('missing verbs', 1_500, (n): Rules => [[], rule({ verbs: names(n) })]),
    length('held names', 1_500, (n): Rules => [[rule({ resourceNames: names(n) })], rule({ resourceNames: names(n) })], {
      sizeAtLimit: 19_000,
    }),
    length('no verbs', 2_000, (n): Rules => [[], rule({ apiGroups: names(n), resources: names(n), verbs: [] })]),
    length('a long group', 1_000, (n): Rules => [[], rule({ apiGroups: ['a'.repeat(10 * n)], resources: names(n) })]),
  ],
};

export const readers = [create, managedFields, apply, escalation];
