/**
 * Built-in CRDs of snapshot.storage.k8s.io, for clusters without others. They accept the same objects in the same version as the
 * official ones, which can replace them at any time. Pure.
 */
import type { PrinterColumn } from '../machinery/custom/definition.ts';
import { anyObject, type JsonSchema } from '../machinery/custom/json-schema.ts';
import { snapshotGroup } from '../machinery/volumes/snapshots.ts';
import { builtInDefinition, type Definition, each, flag, objectFields, text } from './built-in-definition.ts';

const moment: JsonSchema = { type: 'string', format: 'date-time' };
const whole: JsonSchema = { type: 'integer', format: 'int64' };
const bytes = { 'x-kubernetes-int-or-string': true } as JsonSchema;
const object = (properties: Record<string, JsonSchema>, ...required: string[]): JsonSchema => ({
  type: 'object',
  properties,
  ...(required.length > 0 ? { required } : {}),
});
/** Needs one of its fields. */
const source = (...names: string[]): JsonSchema => ({
  ...object(Object.fromEntries(names.map((name) => [name, text]))),
  anyOf: names.map((name) => ({ required: [name] })),
});
const reference: JsonSchema = {
  ...anyObject,
  ...object(each('apiVersion kind name namespace uid', text), 'name', 'namespace'),
};
const deletionPolicy: JsonSchema = { type: 'string', enum: ['Delete', 'Retain'] };
const error = object({ message: text, time: moment });
const groupName = { volumeGroupSnapshotName: text };

const column = (name: string, type: string, jsonPath: string): PrinterColumn => ({ name, type, jsonPath });
const age = column('Age', 'date', '.metadata.creationTimestamp');

interface Described {
  kind: string;
  plural: string;
  shortNames: string[];
  namespaced?: boolean;
  schema: JsonSchema;
  columns: PrinterColumn[];
}

function definition({ kind, plural, shortNames, namespaced = false, schema, columns }: Described): Definition {
  const { properties = {}, required = [] } = schema;
  const resource = { group: snapshotGroup, version: 'v1', kind, resource: plural, namespaced };
  return builtInDefinition(resource, object({ ...objectFields, ...properties }, ...required), {
    annotations: { 'api-approved.kubernetes.io': 'https://github.com/kubernetes-csi/external-snapshotter/pull/814' },
    names: { shortNames },
    served: { additionalPrinterColumns: [...columns, age], ...(properties.status && { subresources: { status: {} } }) },
  });
}

export const snapshotDefinitions = [
  definition({
    kind: 'VolumeSnapshotClass',
    plural: 'volumesnapshotclasses',
    shortNames: ['vsclass', 'vsclasses'],
    schema: object(
      { driver: text, deletionPolicy, parameters: { type: 'object', additionalProperties: text } },
      'driver',
      'deletionPolicy',
    ),
    columns: [column('Driver', 'string', '.driver'), column('DeletionPolicy', 'string', '.deletionPolicy')],
  }),
  definition({
    kind: 'VolumeSnapshot',
    plural: 'volumesnapshots',
    shortNames: ['vs'],
    namespaced: true,
    schema: object(
      {
        spec: object(
          {
            source: source('persistentVolumeClaimName', 'volumeSnapshotContentName'),
            volumeSnapshotClassName: text,
          },
          'source',
        ),
        status: object({
          boundVolumeSnapshotContentName: text,
          creationTime: moment,
          readyToUse: flag,
          restoreSize: bytes,
          error,
          ...groupName,
        }),
      },
      'spec',
    ),
    columns: [
      column('ReadyToUse', 'boolean', '.status.readyToUse'),
      column('SourcePVC', 'string', '.spec.source.persistentVolumeClaimName'),
      column('SourceSnapshotContent', 'string', '.spec.source.volumeSnapshotContentName'),
      column('RestoreSize', 'string', '.status.restoreSize'),
      column('SnapshotClass', 'string', '.spec.volumeSnapshotClassName'),
      column('SnapshotContent', 'string', '.status.boundVolumeSnapshotContentName'),
      column('CreationTime', 'date', '.status.creationTime'),
    ],
  }),
  definition({
    kind: 'VolumeSnapshotContent',
    plural: 'volumesnapshotcontents',
    shortNames: ['vsc', 'vscs'],
    schema: object(
      {
        spec: object(
          {
            deletionPolicy,
            driver: text,
            source: source('volumeHandle', 'snapshotHandle'),
            sourceVolumeMode: text,
            volumeSnapshotClassName: text,
            volumeSnapshotRef: reference,
          },
          'deletionPolicy',
          'driver',
          'source',
          'volumeSnapshotRef',
        ),
        status: object({
          snapshotHandle: text,
          creationTime: whole,
          readyToUse: flag,
          restoreSize: whole,
          error,
          volumeGroupSnapshotHandle: text,
        }),
      },
      'spec',
    ),
    columns: [
      column('ReadyToUse', 'boolean', '.status.readyToUse'),
      column('RestoreSize', 'integer', '.status.restoreSize'),
      column('DeletionPolicy', 'string', '.spec.deletionPolicy'),
      column('Driver', 'string', '.spec.driver'),
      column('VolumeSnapshotClass', 'string', '.spec.volumeSnapshotClassName'),
      column('VolumeSnapshot', 'string', '.spec.volumeSnapshotRef.name'),
      column('VolumeSnapshotNamespace', 'string', '.spec.volumeSnapshotRef.namespace'),
    ],
  }),
];
