/** VolumeAttachment: a request to a storage driver to attach a volume to a node. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { VolumeAttachment } from '../../../machinery/kinds/kind-types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isDns1123Subdomain } from '../../../machinery/values/names.ts';
import { ageColumn, booleanColumn, column, nameColumn } from '../../objects/columns.ts';
import { validateDriverName } from '../../objects/driver-name.ts';
import {
  bytesOf,
  checkImmutable,
  checkNotNegative,
  externalOnly,
  invalidWhen,
  notPermitted,
  required,
  tooLong,
} from '../../objects/field-errors.ts';
import { oldVersion } from '../old-versions.ts';
import { validateInlineSpec } from './persistent-volume.ts';

const messageBytesMax = 1024;

export const volumeAttachmentKind: KindDefinition<VolumeAttachment> = {
  group: 'storage.k8s.io',
  kind: 'VolumeAttachment',
  plural: 'volumeattachments',
  namespaced: false,
  versions: [
    { name: 'v1', schema: 'storage.v1.VolumeAttachment' },
    oldVersion('storage.k8s.io/v1beta1 VolumeAttachment', ['1.19', '1.22']),
  ],
  hasStatus: true,
  initialStatus: { attached: false },
  statusKeeps: 'all',
  needsVersion: true,
  generationFields: [],

  setDefaults({ status }) {
    if (status) status.attached ??= false;
  },

  validate({ spec }) {
    const errors = validateDriverName(spec?.attacher, 'spec.attacher');
    const { persistentVolumeName: volume, inlineVolumeSpec } = spec?.source ?? {};
    if (volume == null && !inlineVolumeSpec) {
      errors.push(required('spec.source', 'must specify exactly one of inlineVolumeSpec and persistentVolumeName'));
    }
    if (volume != null && inlineVolumeSpec) {
      errors.push(notPermitted('spec.source', 'must specify exactly one of inlineVolumeSpec and persistentVolumeName'));
    }
    if (inlineVolumeSpec && volume == null) pushAll(errors, validateInlineSpec(inlineVolumeSpec, 'spec.source.inlineVolumeSpec'));
    if (volume === '') errors.push(required('spec.source.persistentVolumeName', 'must specify non empty persistentVolumeName'));
    if (volume != null) errors.push(...invalidWhen('spec.source.persistentVolumeName', volume, isDns1123Subdomain));
    return [...errors, ...invalidWhen('spec.nodeName', spec?.nodeName ?? '', isDns1123Subdomain)];
  },

  validateUpdate: (next, previous) => checkImmutable('spec', next.spec, previous.spec),
  validateStatusUpdate: ({ status }) =>
    externalOnly(
      (['attachError', 'detachError'] as const).flatMap((name) => [
        ...(bytesOf(status?.[name]?.message ?? '') > messageBytesMax ? [tooLong(`status.${name}.message`, messageBytesMax)] : []),
        ...checkNotNegative(`status.${name}.errorCode`, status?.[name]?.errorCode),
      ]),
    ),

  columns: [
    nameColumn,
    { ...column('Attacher', ({ spec }) => spec?.attacher ?? '', 'The driver that attaches it.'), format: 'name' },
    column('PV', ({ spec }) => spec?.source?.persistentVolumeName ?? '', 'The volume.'),
    column('Node', ({ spec }) => spec?.nodeName ?? '', 'The node.'),
    booleanColumn('Attached', ({ status }) => status?.attached ?? false, 'Whether the volume is attached.'),
    ageColumn,
  ],
};
