/** CSIDriver, CSINode and CSIStorageCapacity, which CSI drivers write. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import { nearest } from '../../../lib/text/nearest.ts';
import type { CsiDriver, CsiNode, CsiStorageCapacity } from '../../../machinery/kinds/kind-types.ts';
import type { LabelSelector } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isDns1123Subdomain, isQualifiedName } from '../../../machinery/values/names.ts';
import { canonicalQuantity, isQuantity } from '../../../machinery/values/quantity.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { detachFencesAnnotation } from '../../../machinery/volumes/outside-writers.ts';
import { ageColumn, booleanColumn, column, integerColumn, nameColumn } from '../../objects/columns.ts';
import { validateDriverName } from '../../objects/driver-name.ts';
import {
  checkImmutable,
  checkNotNegative,
  checkOneOf,
  checkOptional,
  checkQuantity,
  duplicate,
  duplicateDetector,
  invalidValue,
  invalidWhen,
  required,
} from '../../objects/field-errors.ts';
import { validateLabelSelector } from '../../objects/metadata-validation.ts';
import { oldVersion } from '../old-versions.ts';

const group = 'storage.k8s.io';
const nodeIdMax = 256;
const lifecycleModes = ['Ephemeral', 'Persistent'];
const groupPolicies = ['File', 'None', 'ReadWriteOnceWithFSType'];

export const csiDriverKind: KindDefinition<CsiDriver> = {
  group,
  kind: 'CSIDriver',
  plural: 'csidrivers',
  namespaced: false,
  versions: [{ name: 'v1', schema: 'storage.v1.CSIDriver' }, oldVersion('storage.k8s.io/v1beta1 CSIDriver', ['1.19', '1.22'])],
  needsVersion: true,

  setDefaults(driver) {
    driver.spec ??= {};
    const { spec } = driver;
    spec.attachRequired ??= true;
    spec.podInfoOnMount ??= false;
    spec.storageCapacity ??= false;
    spec.fsGroupPolicy ??= 'ReadWriteOnceWithFSType';
    spec.requiresRepublish ??= false;
    spec.seLinuxMount ??= false;
    if (!spec.volumeLifecycleModes?.length) spec.volumeLifecycleModes = ['Persistent'];
  },

  validate({ metadata, spec }) {
    const errors = [
      ...validateDriverName(metadata.name, 'metadata.name'),
      ...checkOptional('spec.fsGroupPolicy', spec.fsGroupPolicy, groupPolicies),
    ];
    const { nodeAllocatableUpdatePeriodSeconds: period = 10 } = spec;
    if (period < 10) {
      errors.push(invalidValue('spec.nodeAllocatableUpdatePeriodSeconds', period, 'must be greater than or equal to 10 seconds'));
    }
    const isRepeated = duplicateDetector<string>();
    for (const [index, { audience, expirationSeconds = 600 }] of (spec.tokenRequests ?? []).entries()) {
      if (expirationSeconds < 600 || expirationSeconds > 2 ** 32) {
        const detail = `may not specify a duration ${expirationSeconds < 600 ? 'less than 10 minutes' : 'larger than 2^32 seconds'}`;
        errors.push(invalidValue(`spec.tokenRequests[${index}].expirationSeconds`, expirationSeconds, detail));
      }
      if (isRepeated(audience)) errors.push(duplicate(`spec.tokenRequests[${index}].audience`, audience));
    }
    const { serviceAccountTokenInSecrets: inSecrets } = spec;
    if (inSecrets !== undefined && !spec.tokenRequests?.length) {
      errors.push(invalidValue('spec.serviceAccountTokenInSecrets', inSecrets, 'must not be set without tokenRequests'));
    }
    for (const mode of spec.volumeLifecycleModes ?? []) {
      errors.push(...checkOneOf('spec.volumeLifecycleModes', mode, lifecycleModes));
    }
    return errors;
  },

  warnings: ({ metadata, spec }) => [
    ...Object.entries(metadata.annotations ?? {}).flatMap(([key, value]) => detachFencesWarnings(key, value)),
    ...(spec.seLinuxMount ? ['spec.seLinuxMount: has no effect here: volumes are mounted without an SELinux context'] : []),
    ...(spec.nodeAllocatableUpdatePeriodSeconds
      ? ['spec.nodeAllocatableUpdatePeriodSeconds: has no effect here: the volume limit is read when the driver registers']
      : []),
  ],

  validateUpdate: (next, previous) =>
    (['attachRequired', 'volumeLifecycleModes'] as const).flatMap((name) =>
      checkImmutable(`spec.${name}`, next.spec[name], previous.spec[name]),
    ),

  columns: [
    nameColumn,
    booleanColumn('AttachRequired', ({ spec }) => spec.attachRequired ?? true, 'Whether volumes must be attached to nodes.'),
    booleanColumn('PodInfoOnMount', ({ spec }) => spec.podInfoOnMount ?? false, 'Whether pod information is passed on mount.'),
    booleanColumn('StorageCapacity', ({ spec }) => spec.storageCapacity ?? false, 'Whether the driver reports storage capacity.'),
    column(
      'TokenRequests',
      ({ spec }) => (spec.tokenRequests ?? []).map(({ audience }) => audience).join(',') || '<unset>',
      'Audiences of the tokens that it gets.',
    ),
    booleanColumn(
      'RequiresRepublish',
      ({ spec }) => spec.requiresRepublish ?? false,
      'Whether volumes are republished periodically.',
    ),
    column('Modes', ({ spec }) => spec.volumeLifecycleModes?.join(',') || '<none>', 'The supported volume lifecycle modes.'),
    ageColumn,
  ],
};

export const csiNodeKind: KindDefinition<CsiNode> = {
  group,
  kind: 'CSINode',
  plural: 'csinodes',
  namespaced: false,
  versions: [{ name: 'v1', schema: 'storage.v1.CSINode' }, oldVersion('storage.k8s.io/v1beta1 CSINode', ['1.17', '1.22'])],
  needsVersion: true,
  generationFields: [],

  setDefaults(node) {
    node.spec ??= { drivers: [] };
    node.spec.drivers ??= [];
  },

  validate({ spec }) {
    const errors: FieldError[] = [];
    const isRepeatedDriver = duplicateDetector<string>();
    for (const [index, driver] of spec.drivers.entries()) {
      const path = `spec.drivers[${index}]`;
      pushAll(errors, validateDriverName(driver.name, `${path}.name`));
      if (!driver.nodeID) errors.push(required(`${path}.nodeID`));
      if (driver.nodeID?.length > nodeIdMax) {
        errors.push(invalidValue(`${path}.nodeID`, driver.nodeID, `must be ${nodeIdMax} characters or less`));
      }
      if (isRepeatedDriver(driver.name)) errors.push(duplicate(`${path}.name`, driver.name));
      errors.push(...checkNotNegative(`${path}.allocatable.count`, driver.allocatable?.count));
      const isRepeated = duplicateDetector<string>();
      for (const key of driver.topologyKeys ?? []) {
        pushAll(errors, isRepeated(key) ? [duplicate(path, key)] : invalidWhen(path, key, isQualifiedName));
      }
    }
    return errors;
  },

  columns: [nameColumn, integerColumn('Drivers', ({ spec }) => spec.drivers.length, 'Drivers on the node.'), ageColumn],
};

export const csiStorageCapacityKind: KindDefinition<CsiStorageCapacity> = {
  group,
  kind: 'CSIStorageCapacity',
  plural: 'csistoragecapacities',
  namespaced: true,
  versions: [{ name: 'v1', schema: 'storage.v1.CSIStorageCapacity' }],
  needsVersion: true,
  generationFields: [],

  setDefaults(capacity) {
    for (const name of ['capacity', 'maximumVolumeSize'] as const) {
      const amount = capacity[name];
      if (isQuantity(amount)) capacity[name] = canonicalQuantity(amount as string);
    }
  },

  validate({ storageClassName, capacity, nodeTopology }) {
    const errors = invalidWhen('storageClassName', storageClassName ?? '', isDns1123Subdomain);
    if (capacity != null) errors.push(...checkQuantity('capacity', capacity));

    return [...errors, ...validateLabelSelector(nodeTopology as LabelSelector | undefined, 'nodeTopology')];
  },

  validateUpdate: (next, previous) => [
    ...checkImmutable('nodeTopology', next.nodeTopology, previous.nodeTopology),
    ...checkImmutable('storageClassName', next.storageClassName, previous.storageClassName),
  ],

  columns: [
    nameColumn,
    column('StorageClassName', ({ storageClassName }) => storageClassName ?? '', 'The name of the StorageClass.'),
    column('Capacity', ({ capacity }) => capacity ?? '<unset>', 'The available capacity.'),
  ],
};

/** A mistake would show only at a node's failure, when the driver's pods wait. */
function detachFencesWarnings(key: string, value: string): string[] {
  const ignored = `metadata.annotations[${key}] is ignored`;
  if (key !== detachFencesAnnotation)
    return nearest(key, [detachFencesAnnotation], 4) ? [`${ignored}: did you mean ${detachFencesAnnotation}?`] : [];
  return value === 'true' || value === 'false' ? [] : [`${ignored}: only the value "true" takes effect`];
}
