/**
 * ClusterSettings: cluster-wide configuration, in the singleton `cluster`. It shares its schema and error messages with the
 * configuration files.
 */
import type { JsonSchema } from '../../../machinery/custom/json-schema.ts';
import type { ClusterSettings } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { checkObject, pruneUnknown } from '../../../machinery/schemas/schemas.ts';
import {
  backupOfFiles,
  checkSettings,
  clusterSections,
  emptySections,
  newSections,
  removedSections,
  sectionsOf,
  settingsName,
  settingsSchema,
} from '../../../machinery/settings/cluster-settings.ts';
import { encryptionWarnings } from '../../../machinery/settings/encrypted-resources.ts';
import { whyEndpointIsRefused } from '../../../machinery/settings/s3-endpoint.ts';
import type { JsonSchema as FileSchema } from '../../../machinery/settings/schema-check.ts';
import { omitted } from '../../../machinery/values/status.ts';
import { customShape } from '../../custom-schemas/shapes.ts';
import { ageColumn, column, nameColumn } from '../../objects/columns.ts';
import { invalidValue, notPermitted } from '../../objects/field-errors.ts';

const openApi: JsonSchema = {
  type: 'object',
  description: 'Cluster-wide settings. Only the object named cluster takes effect.',
  properties: {
    spec: {
      ...served(settingsSchema),
      description:
        'The sections have the same keys as the node configuration file. A section set here applies to all nodes and overrides their files.',
    },
  },
};

/** The schema without what only the files use: examples and nonstandard formats. */
function served({ type, description, default: fallback, enum: values, pattern, minimum, maximum, ...parts }: FileSchema) {
  const { properties, additionalProperties: member, items } = parts;
  const schema: JsonSchema = { type, description, default: fallback, enum: values, pattern, minimum, maximum };
  if (properties) {
    schema.properties = Object.fromEntries(Object.entries(properties).map(([name, part]) => [name, served(part)]));
  }
  if (typeof member === 'object') schema.additionalProperties = served(member);
  if (items) schema.items = served(items);
  return JSON.parse(JSON.stringify(schema)) as JsonSchema;
}

const metadataSchema = 'meta.v1.ObjectMeta';
const known = new Set(['apiVersion', 'kind', 'metadata', 'spec']);

export const clusterSettingsKind: KindDefinition<ClusterSettings> = {
  group: 'kontiki.io',
  kind: 'ClusterSettings',
  plural: 'clustersettings',
  namespaced: false,
  versions: [
    {
      name: 'v1',
      schema: 'custom/kontiki.io/v1/ClusterSettings',
      shape: customShape(openApi),
      openApi,
      decode(object) {
        const { unknownFields, errors } = checkObject(object.metadata, metadataSchema);
        if (errors.length === 0) pruneUnknown(object.metadata, metadataSchema);
        const unknown = Object.keys(object).filter((name) => !known.has(name));
        for (const name of unknown) delete (object as unknown as Record<string, unknown>)[name];
        return { unknownFields: [...unknownFields.map((field) => `metadata.${field}`), ...unknown], errors };
      },
    },
  ],
  setDefaults(settings) {
    settings.spec = withoutNulls(settings.spec ?? {});
  },
  prepare(next, previous) {
    if (previous) recordRemovals(next, previous);
    // Without this annotation, nodes would use their old files again after `kubectl replace`.
    const mark = previous?.metadata.annotations?.[backupOfFiles];
    if (mark !== undefined) next.metadata.annotations = { ...next.metadata.annotations, [backupOfFiles]: mark };
  },
  validate({ spec }, previous) {
    const { problems } = checkSettings(spec);
    // A stored endpoint works, and must not block other changes.
    const text = endpointIn(spec) !== endpointIn(previous?.spec) && whyEndpointIsRefused(endpointIn(spec));
    const all = text ? [...problems, { path: 'backup.s3.endpoint', text }] : problems;
    return all.map(({ path, text }) => invalidValue(path ? `spec.${path}` : 'spec', omitted, text));
  },
  validateCreate({ metadata }) {
    const detail = `only the object named ${settingsName} takes effect: kubectl edit clustersettings ${settingsName}`;
    return metadata.name === settingsName ? [] : [notPermitted('metadata.name', detail)];
  },
  warnings: (next, previous) =>
    encryptionWarnings(next.spec?.encryption, previous?.spec?.encryption).map((text) => `spec.${text}`),
  columns: [
    nameColumn,
    column(
      'Sections',
      ({ spec = {} }) => Object.keys(spec).sort().join(','),
      'The sections that override the node configuration files.',
    ),
    ageColumn,
  ],
};

/** Removing a section means using the defaults. The next leader must not import it from a file again. */
function recordRemovals(next: ClusterSettings, previous: ClusterSettings): void {
  const before = sectionsOf(previous);
  const removed = clusterSections.filter((name) => before[name] && !next.spec?.[name]);
  const { annotated, emptied = [] } = Object.groupBy(removed, (name) => (newSections.includes(name) ? 'annotated' : 'emptied'));

  next.spec = { ...next.spec, ...emptySections(emptied) };
  if (annotated) next.metadata.annotations = { ...next.metadata.annotations, [removedSections]: annotated.join() };
  else delete next.metadata.annotations?.[removedSections];
}

const endpointIn = (spec: ClusterSettings['spec']) => (spec?.backup as { s3?: { endpoint?: unknown } } | undefined)?.s3?.endpoint;

/** `kubectl edit` leaves a null where the lines below a key were deleted. */
function withoutNulls<T>(value: T): T {
  if (Array.isArray(value)) return value.map(withoutNulls) as T;
  if (typeof value !== 'object' || value === null) return value;
  const members = Object.entries(value).filter(([, member]) => member !== null);
  return Object.fromEntries(members.map(([name, member]) => [name, withoutNulls(member)])) as T;
}
