/**
 * Turns a CustomResourceDefinition into kinds, one for each version, since schema, columns, subresources and selectable fields belong to a
 * version. They share the keys in the store.
 */

import { type Pausing, runAtOnce } from '../../lib/async/pausing.ts';
import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { countSteps } from '../../lib/step-limit.ts';
import {
  type CustomResourceDefinition,
  compareVersions,
  type DefinitionVersion,
  definitionGroup,
  type PrinterColumn,
  type ScalePaths,
  storageVersionOf,
} from '../../machinery/custom/definition.ts';
import type { JsonSchema } from '../../machinery/custom/json-schema.ts';
import type { KubeObject, Scale } from '../../machinery/kinds/types.ts';
import type { Cell, Column, KindDefinition, KindVersion, ScaleMapping, StoredForm } from '../../machinery/resources/kind.ts';
import { checkObject, pruneUnknown } from '../../machinery/schemas/schemas.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { ageOf } from '../../machinery/values/duration.ts';
import { type FieldError, isReason } from '../../machinery/values/status.ts';
import { defaultCustom } from '../custom-schemas/defaulting.ts';
import { parseJsonPath, simplePath } from '../custom-schemas/json-path.ts';
import { pruneCustom } from '../custom-schemas/pruning.ts';
import { nameColumn } from '../objects/columns.ts';
import { invalidValue } from '../objects/field-errors.ts';
import { isShortFinalizer } from '../objects/metadata-validation.ts';
import { type ConversionClient, convertThrough } from './conversion.ts';
import { embeddedErrors } from './embedded.ts';
import type { StoredSchema } from './stored-schema.ts';
import { validateCustom } from './value-validation.ts';

/** Rules cannot rely on the object's types after one of these errors. */
const blocking = new Set<FieldError['type']>(['NotSupported', 'Required', 'TooLong', 'TooMany', 'TypeInvalid']);
const unchecked = invalidValue(
  '<nil>',
  null,
  'some validation rules were not checked because the object was invalid; correct the existing errors to complete validation',
);
const metadataSchema = 'meta.v1.ObjectMeta';

/** One kind for each version that is served or stored, newest first. The definition must be valid, and needs no schemas. */
export function customKinds(
  definition: CustomResourceDefinition,
  schemaOf: (version: string) => StoredSchema,
  conversion: ConversionClient | undefined,
): KindDefinition[] {
  const storage = storageVersionOf(definition);
  if (!storage) return [];
  return definition.spec.versions
    .filter((version) => version.served || version === storage)
    .sort((a, b) => compareVersions(a.name, b.name))
    .map((version) => customKind(definition, version, schemaOf(version.name), conversion));
}

function customKind(
  definition: CustomResourceDefinition,
  version: DefinitionVersion,
  schema: StoredSchema,
  conversion: ConversionClient | undefined,
): KindDefinition {
  const { spec } = definition;
  const names = definition.status?.acceptedNames?.plural ? definition.status.acceptedNames : spec.names;
  const hasStatus = version.subresources?.status !== undefined;
  const { scale } = version.subresources ?? {};
  const replicasErrors = scale && replicasCheck(scale);
  function* validatePausing(object: KubeObject, previous?: KubeObject): Pausing<FieldError[]> {
    const errors = [
      ...valueErrors(object, schema.structure, previous),
      ...embeddedErrors(object as unknown as JsonObject, schema.structure),
      ...(replicasErrors?.(object, previous) ?? []),
    ];
    const { rules } = schema;
    if (!rules) return errors;
    return [...errors, ...(errors.some(({ type }) => blocking.has(type)) ? [unchecked] : yield* rules(object, previous))];
  }
  const validate = (object: KubeObject, previous?: KubeObject) => runAtOnce(validatePausing(object, previous));
  return {
    group: spec.group,
    kind: names.kind,
    plural: names.plural,
    singular: names.singular,
    shortNames: names.shortNames,
    categories: names.categories,
    namespaced: spec.scope === 'Namespaced',
    anyFinalizers: true,
    versions: [servedVersion(definition, version, schema), ...otherVersions(definition, version)],
    hasStatus,
    statusKeeps: 'all',
    needsVersion: true,
    ...(scale ? { scale: scaleMapping(scale) } : {}),
    generationFields: 'all',
    storedForm: storedForm(definition, version, schema, conversion),
    definitionKey: `/registry/${definitionGroup}/customresourcedefinitions/${definition.metadata.name}`,
    setDefaults: (object) => void defaultCustom(object, schema.structure),
    prepare(next, previous) {
      if (hasStatus && !previous) delete (next as { status?: unknown }).status;
    },
    validate,
    validateStatusUpdate: validate,
    validatePausing,
    warnings: finalizerWarnings,
    columns: columnsOf(version.additionalPrinterColumns),
    selectableFields: selectableFields(version),
  };
}

/** An object that had duplicates before its list type forbade them may keep them, even when the list changes. */
function valueErrors(object: KubeObject, schema: JsonSchema, previous: KubeObject | undefined): FieldError[] {
  const errors = validateCustom(object, schema, previous);
  const isRepeated = ({ type }: FieldError) => type === 'Duplicate';
  if (!previous || !errors.some(isRepeated) || !validateCustom(previous, schema).some(isRepeated)) return errors;
  return errors.filter((error) => !isRepeated(error));
}

const replicasMax = 2 ** 31 - 1;

/** The replica counts must fit the fields of `/scale`. */
function replicasCheck({ specReplicasPath, statusReplicasPath }: ScalePaths) {
  const replicaFields = [specReplicasPath, statusReplicasPath].map((path) => ({ path, find: parseJsonPath(path) }));
  return (object: KubeObject, previous?: KubeObject): FieldError[] =>
    replicaFields.flatMap(({ path, find }) => {
      const [value] = find?.(object) ?? [];
      const isNumber = typeof value === 'number' || typeof value === 'bigint';
      if (!isNumber || (previous && value === find?.(previous)[0])) return [];
      if (value < 0) return [invalidValue(path, value, 'should be a non-negative integer')];
      return value > replicasMax ? [invalidValue(path, value, `should be less than or equal to ${replicasMax}`)] : [];
    });
}

/** Names without a slash are accepted, but may clash with others. */
function finalizerWarnings({ metadata }: KubeObject, previous?: KubeObject): string[] {
  const added = new Set(metadata.finalizers).difference(new Set(previous?.metadata.finalizers));
  return [...added]
    .filter(isShortFinalizer)
    .sort()
    .map((name) => {
      const path = name.includes('.') ? ' including a path (/)' : '';
      const advice = `prefer a domain-qualified finalizer name${path} to avoid accidental conflicts with other finalizer writers`;
      return `metadata.finalizers: ${JSON.stringify(name)}: ${advice}`;
    });
}

function servedVersion({ spec }: CustomResourceDefinition, version: DefinitionVersion, schema: StoredSchema): KindVersion {
  const { name, served, deprecated, deprecationWarning } = version;
  const { kind } = spec.names;
  return {
    name,
    // No generated schema has such a name.
    schema: `custom/${spec.group}/${name}/${kind}`,
    shape: { form: 'struct', field: (field) => schema.shape.field(field) },
    get openApi() {
      return schema.whole();
    },
    openApiDigest: schema.digest,
    ...(served ? {} : { served: false }),
    ...(deprecated ? { deprecation: deprecationWarning ?? ageWarning(spec, name) } : {}),
    decode: (object) => decode(object, schema.structure),
  };
}

/** Names the newest later version. */
function ageWarning({ group, names: { kind }, versions }: CustomResourceDefinition['spec'], name: string): string {
  const usable = versions.filter((one) => one.served && !one.deprecated && compareVersions(one.name, name) < 0);
  const [newest] = usable.map((one) => one.name).sort(compareVersions);
  const advice = newest ? `; use ${group}/${newest} ${kind}` : '';
  return `${group}/${name} ${kind} is deprecated${advice}`;
}

/** The other versions, needed to read field ownership recorded under them. */
function otherVersions({ spec }: CustomResourceDefinition, version: DefinitionVersion): KindVersion[] {
  return spec.versions
    .filter((other) => other !== version)
    .map(({ name }) => ({ name, schema: `custom/${spec.group}/${name}/${spec.names.kind}`, served: false }));
}

/** Decodes by the schema: removes unknown fields, and nulls where the schema does not allow them. */
function decode(object: KubeObject, schema: JsonSchema): { unknownFields: string[]; errors: string[] } {
  const metadata = object.metadata as unknown;
  const of = checkObject(metadata, metadataSchema);
  if (of.errors.length > 0) return { ...of, unknownFields: [] };
  pruneUnknown(metadata, metadataSchema);
  const unknownFields = [
    ...of.unknownFields.map((field) => `metadata.${field}`),
    ...pruneCustom(object as unknown as JsonObject, schema),
  ];
  defaultCustom(object, schema);
  return { unknownFields, errors: [] };
}

function storedForm(
  definition: CustomResourceDefinition,
  version: DefinitionVersion,
  schema: StoredSchema,
  conversion: ConversionClient | undefined,
): StoredForm {
  const { group, conversion: rule } = definition.spec;
  return {
    storedAs: `${group}/${storageVersionOf(definition)?.name ?? version.name}`,
    servedAs: `${group}/${version.name}`,
    ...(rule?.strategy === 'Webhook' ? { convert: convertThrough(definition, conversion) } : {}),
    complete(object) {
      const copy = copyJson(object);
      const pruned = pruneCustom(copy as unknown as JsonObject, schema.structure).length > 0;
      try {
        return defaultCustom(copy, schema.structure) || pruned ? copy : object;
      } catch (error) {
        if (!isReason(error, 'RequestEntityTooLarge')) throw error;
        // The defaults are newer than the object, which must stay readable.
        return object;
      }
    },
  };
}

function columnsOf(columns: readonly PrinterColumn[] | undefined): Column<KubeObject>[] {
  const own = columns ?? [
    { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp', description: 'Time since the creation of the object.' },
  ];
  return [nameColumn, ...own.map(columnOf)];
}

function columnOf({ name, type, format, description, priority, jsonPath }: PrinterColumn): Column<KubeObject> {
  const find = parseJsonPath(jsonPath);
  return {
    name,
    type: type as Column<KubeObject>['type'],
    ...(format ? { format } : {}),
    description: description || `Custom resource definition column (in JSONPath format): ${jsonPath}`,
    priority: (priority ?? 0) as 0 | 1,
    cell(object, nowMs) {
      const [value] = find?.(object) ?? [];
      if (value === undefined) return null;
      const cell = cellOf(type, value, nowMs);
      // Many columns may each show the same large value.
      const text = typeof value === 'string' ? value : cell;
      if (typeof text === 'string') countSteps(2 * text.length);
      return cell;
    },
  };
}

/** Null when the value does not have the column's type. */
function cellOf(type: string, value: unknown, nowMs: number): Cell {
  if (type === 'string') return value === null ? '<nil>' : typeof value === 'object' ? JSON.stringify(value) : String(value);
  if (typeof value === 'bigint') return type === 'integer' || type === 'number' ? value : null;
  if (type === 'integer') return typeof value === 'number' ? Math.trunc(value) : null;
  if (type === 'number') return typeof value === 'number' ? value : null;
  if (type === 'boolean') return typeof value === 'boolean' ? value : null;
  if (typeof value !== 'string') return null;
  return Number.isNaN(Date.parse(value)) ? '<invalid>' : ageOf(value, nowMs);
}

function selectableFields({ selectableFields: fields = [] }: DefinitionVersion): KindDefinition['selectableFields'] {
  return Object.fromEntries(
    fields.map(({ jsonPath }) => {
      const find = parseJsonPath(jsonPath);
      return [jsonPath.replace(/^\./, ''), (object: KubeObject) => String(find?.(object)[0] ?? '')];
    }),
  );
}

function scaleMapping({ specReplicasPath, statusReplicasPath, labelSelectorPath }: ScalePaths): ScaleMapping<KubeObject> {
  const wanted = parseJsonPath(specReplicasPath);
  const present = parseJsonPath(statusReplicasPath);
  const selector = labelSelectorPath ? parseJsonPath(labelSelectorPath) : undefined;
  const names = simplePath(specReplicasPath);
  return {
    path: specReplicasPath,
    get(object): Scale {
      const [replicas] = wanted?.(object) ?? [];
      const [running] = present?.(object) ?? [];
      const [labels] = selector?.(object) ?? [];
      return {
        apiVersion: 'autoscaling/v1',
        kind: 'Scale',
        metadata: { name: object.metadata.name },
        spec: typeof replicas === 'number' ? { replicas } : {},
        status: {
          replicas: typeof running === 'number' ? running : 0,
          ...(typeof labels === 'string' && labels !== '' ? { selector: labels } : {}),
        },
      };
    },
    setReplicas(object, replicas) {
      if (names) setAt(object as unknown as JsonObject, names, replicas);
    },
  };
}

function setAt(object: JsonObject, names: readonly string[], value: unknown): void {
  const [first = '', ...rest] = names;
  if (rest.length === 0) {
    object[first] = value;
    return;
  }
  if (!isObject(object[first])) object[first] = {};
  setAt(object[first] as JsonObject, rest, value);
}
