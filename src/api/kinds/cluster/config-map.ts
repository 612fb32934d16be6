/** ConfigMap: settings for pods. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { ConfigMap } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { ageColumn, column, nameColumn } from '../../objects/columns.ts';
import { bytesOf, invalidValue } from '../../objects/field-errors.ts';
import { base64Bytes, normalizeBase64, validateImmutableData, validateKeys, validateSize } from './data-validation.ts';

export const configMapKind: KindDefinition<ConfigMap> = {
  group: '',
  kind: 'ConfigMap',
  plural: 'configmaps',
  shortNames: ['cm'],
  namespaced: true,
  versions: [{ name: 'v1', schema: 'core.v1.ConfigMap' }],
  generationFields: [],

  prepare(next) {
    normalizeBase64(next.binaryData, 'ConfigMap');
  },

  validate({ data = {}, binaryData = {} }) {
    const errors = validateKeys(data, 'data');
    for (const key of Object.keys(data)) {
      if (key in binaryData) errors.push(invalidValue(`data[${key}]`, key, 'duplicate of key present in binaryData'));
    }
    pushAll(errors, validateKeys(binaryData, 'binaryData'));
    const text = Object.values(data).reduce((sum, value) => sum + bytesOf(value), 0);
    const binary = Object.values(binaryData).reduce((sum, value) => sum + base64Bytes(value), 0);
    return [...errors, ...validateSize(text + binary, '')];
  },

  validateUpdate: (next, previous) => validateImmutableData(next, previous),

  columns: [
    nameColumn,
    column(
      'Data',
      ({ data = {}, binaryData = {} }) => Object.keys(data).length + Object.keys(binaryData).length,
      'Number of entries.',
    ),
    ageColumn,
  ],
};
