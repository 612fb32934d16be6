/** Node. Its agent writes the status; users write taints, labels and `unschedulable`. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import { familyOf } from '../../../lib/net/addresses.ts';
import type { Node } from '../../../machinery/kinds/types.ts';
import { evacuatingAnnotation } from '../../../machinery/nodes/evacuation.ts';
import { conditionOf } from '../../../machinery/objects/conditions.ts';
import { canonicalizeQuantities } from '../../../machinery/pods/pod-defaults.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkCidr } from '../../objects/addresses.ts';
import { ageColumn, column, nameColumn, wideColumn } from '../../objects/columns.ts';
import { duplicate, duplicateDetector, externalOnly, invalidValue, notPermitted } from '../../objects/field-errors.ts';
import { validateTaints } from '../pods/placement-validation.ts';
import { checkAmount } from '../pods/resource-validation.ts';

const rolePrefix = 'node-role.kubernetes.io/';
const roleLabel = 'kubernetes.io/role';

export const nodeKind: KindDefinition<Node> = {
  group: '',
  kind: 'Node',
  plural: 'nodes',
  shortNames: ['no'],
  namespaced: false,
  versions: [{ name: 'v1', schema: 'core.v1.Node' }],
  hasStatus: true,
  subresources: ['proxy'],
  generationFields: [],

  setDefaults(node) {
    node.spec ??= {};
    // Old clients change only the single CIDR, so it wins.
    if (node.spec.podCIDR && node.spec.podCIDRs?.[0] !== node.spec.podCIDR) node.spec.podCIDRs = [node.spec.podCIDR];
    else if (!node.spec.podCIDR && node.spec.podCIDRs?.[0]) node.spec.podCIDR = node.spec.podCIDRs[0];
    node.status ??= {};
    const { status } = node;
    canonicalizeQuantities(status.capacity);
    canonicalizeQuantities(status.allocatable);
    if (status.capacity) status.allocatable ??= { ...status.capacity };
  },

  prepare({ metadata, spec }) {
    // Dynamic kubelet configuration is gone since 1.24.
    delete spec?.configSource;
    // Or a later cordon would revive a cancelled evacuation.
    if (!spec?.unschedulable) delete metadata.annotations?.[evacuatingAnnotation];
  },

  validate(node) {
    return [
      ...validateTaints(node.spec?.taints, 'metadata.taints'),
      ...validatePodCidrs(node.spec?.podCIDRs ?? []),
      ...validateStatus(node),
    ];
  },

  validateUpdate(next, previous) {
    const errors: FieldError[] = [];
    const [now, before] = [next.spec, previous.spec];
    if (before?.podCIDRs?.length) {
      // A cluster that becomes dual-stack adds a second pod CIDR to its nodes.
      const [first, second, ...more] = now?.podCIDRs ?? [];
      const isAddition =
        before.podCIDRs.length === 1 && second && familyOf(second) !== familyOf(first ?? '') && more.length === 0;
      if ((isAddition ? first : now?.podCIDRs?.join()) !== before.podCIDRs.join()) {
        errors.push(notPermitted('spec.podCIDRs', 'node updates may not change podCIDR except from "" to valid'));
      }
    }
    if (now?.externalID !== before?.externalID) errors.push(notPermitted('spec.externalID', 'may not be updated'));
    if (before?.providerID && now?.providerID !== before.providerID) {
      errors.push(notPermitted('spec.providerID', 'node updates may not change providerID except from "" to valid'));
    }
    return errors;
  },

  warnings: ({ spec }) => (spec?.externalID ? ['spec.externalID: this field is deprecated, and is unused by Kubernetes'] : []),

  prepareStatus({ status }) {
    delete status?.config;
  },

  validateStatusUpdate: validateStatus,

  columns: [
    nameColumn,
    column('Status', statusCell, 'Whether the node is ready and schedulable.'),
    column('Roles', rolesCell, 'The roles of the node.'),
    ageColumn,
    column('Version', ({ status }) => status?.nodeInfo?.kubeletVersion ?? '', 'The version of the agent.'),
    wideColumn('Internal-IP', (node) => address(node, 'InternalIP'), 'The internal IP address.'),
    wideColumn('External-IP', (node) => address(node, 'ExternalIP'), 'The external IP address.'),
    wideColumn('OS-Image', ({ status }) => status?.nodeInfo?.osImage || '<unknown>', 'The operating system.'),
    wideColumn('Kernel-Version', ({ status }) => status?.nodeInfo?.kernelVersion || '<unknown>', 'The kernel version.'),
    wideColumn(
      'Container-Runtime',
      ({ status }) => status?.nodeInfo?.containerRuntimeVersion || '<unknown>',
      'The container runtime.',
    ),
    wideColumn('Arch', ({ status }) => status?.nodeInfo?.architecture || '<unknown>', 'The CPU architecture.'),
  ],

  selectableFields: { 'spec.unschedulable': ({ spec }) => String(spec?.unschedulable ?? false) },
};

function statusCell({ spec, status }: Node): string {
  const ready = conditionOf({ status }, 'Ready');
  const words = [ready ? (ready.status === 'True' ? 'Ready' : 'NotReady') : 'Unknown'];
  if (spec?.unschedulable) words.push('SchedulingDisabled');
  return words.join(',');
}

function rolesCell({ metadata }: Node): string {
  const roles = new Set<string>();
  for (const [key, value] of Object.entries(metadata.labels ?? {})) {
    if (key.startsWith(rolePrefix) && key.length > rolePrefix.length) roles.add(key.slice(rolePrefix.length));
    else if (key === roleLabel && value) roles.add(value);
  }
  return roles.size ? [...roles].sort().join(',') : '<none>';
}

function address({ status }: Node, wanted: string): string {
  return status?.addresses?.find(({ type }) => type === wanted)?.address || '<none>';
}

function validatePodCidrs(cidrs: string[]): FieldError[] {
  const seen = new Set<string>();
  const isRepeatedFamily = duplicateDetector<unknown>();
  return cidrs.flatMap((range, index) => {
    const path = `spec.podCIDRs[${index}]`;
    const errors = checkCidr(range, path);
    if (errors.length > 0) return errors;
    if (seen.has(range)) return [duplicate(path, range)];
    const isSecond = isRepeatedFamily(familyOf(range));
    seen.add(range);
    return isSecond ? [invalidValue('spec.podCIDRs', cidrs, 'may specify no more than one CIDR for each IP family')] : [];
  });
}

function validateStatus({ status }: Node): FieldError[] {
  const errors: FieldError[] = [];
  for (const list of ['capacity', 'allocatable'] as const) {
    for (const [name, quantity] of Object.entries(status?.[list] ?? {})) {
      pushAll(errors, checkAmount(name, quantity, `status.${list}[${name}]`));
    }
  }
  const swap = status?.nodeInfo?.swap?.capacity;
  if (swap != null && swap <= 0)
    pushAll(errors, externalOnly([invalidValue('metadata.nodeSwapStatus.capacity', swap, 'must be greater than zero')]));
  const isRepeated = duplicateDetector<string>();
  for (const [index, { type, address }] of (status?.addresses ?? []).entries()) {
    if (isRepeated(`${type}/${address}`)) errors.push(duplicate(`status.addresses[${index}]`, { type, address }));
  }
  return errors;
}
