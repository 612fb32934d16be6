/** Environment variables of a container and the references their values may come from. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container, PodSpec } from '../../../machinery/kinds/types.ts';
import {
  isConfigMapKey,
  isDns1123Label,
  isDns1123Subdomain,
  isEnvVarName,
  isQualifiedName,
} from '../../../machinery/values/names.ts';
import { canonicalQuantity, isQuantity, quantityMilli } from '../../../machinery/values/quantity.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import {
  checkName,
  externalOnly,
  invalidValue,
  invalidWhen,
  missingReference,
  required,
  unsupported,
} from '../../objects/field-errors.ts';
import { containersOf } from './containers.ts';

type Variable = NonNullable<Container['env']>[number];
type Source = NonNullable<Variable['valueFrom']>;
type FieldReference = NonNullable<Source['fieldRef']>;
type FileReference = NonNullable<Source['fileKeyRef']>;
type ResourceReference = NonNullable<Source['resourceFieldRef']>;
type EnvFrom = NonNullable<Container['envFrom']>[number];

const fieldPaths = {
  env: [
    'metadata.name',
    'metadata.namespace',
    'metadata.uid',
    'spec.nodeName',
    'spec.serviceAccountName',
    'status.hostIP',
    'status.hostIPs',
    'status.podIP',
    'status.podIPs',
  ],
  volume: ['metadata.annotations', 'metadata.labels', 'metadata.name', 'metadata.namespace', 'metadata.uid'],
};
const knownFieldPaths = new Set([
  ...fieldPaths.env,
  ...fieldPaths.volume,
  'spec.restartPolicy',
  'spec.schedulerName',
  'status.phase',
]);
const subscripted = /^(metadata\.(?:labels|annotations))\['(.*)'\]$/;
const resources = [
  'limits.cpu',
  'limits.ephemeral-storage',
  'limits.memory',
  'requests.cpu',
  'requests.ephemeral-storage',
  'requests.memory',
];
const sourceNames = ['fieldRef', 'resourceFieldRef', 'configMapKeyRef', 'secretKeyRef', 'fileKeyRef'] as const;

export function validateEnv(env: Container['env'], path: string): FieldError[] {
  return (env ?? []).flatMap((variable, index) => {
    const at = `${path}[${index}]`;
    const ofName = checkName(`${at}.name`, variable.name, isEnvVarName);
    return [...ofName, ...(variable.valueFrom ? validateValueFrom(variable, variable.valueFrom, `${at}.valueFrom`) : [])];
  });
}

function validateValueFrom(variable: Variable, source: Source, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const given = sourceNames.filter((name) => source[name] != null);
  if (source.fieldRef) pushAll(errors, validateFieldReference(source.fieldRef, 'env', `${path}.fieldRef`));
  if (source.resourceFieldRef) pushAll(errors, validateResourceReference(source.resourceFieldRef, `${path}.resourceFieldRef`));
  for (const name of ['configMapKeyRef', 'secretKeyRef'] as const) {
    const reference = source[name];
    if (!reference) continue;
    errors.push(...invalidWhen(`${path}.${name}.name`, reference.name ?? '', isDns1123Subdomain));
    errors.push(...checkName(`${path}.${name}.key`, reference.key, isConfigMapKey));
  }
  if (source.fileKeyRef) pushAll(errors, validateFileReference(source.fileKeyRef, `${path}.fileKeyRef`));
  if (given.length === 0) {
    const detail = 'must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`';
    errors.push(invalidValue(path, '', detail));
  } else if (variable.value) {
    errors.push(invalidValue(path, '', 'may not be specified when `value` is not empty'));
  } else if (given.length > 1) {
    errors.push(invalidValue(path, '', 'may not have more than one field specified at a time'));
  }
  return errors;
}

/** The file of a variable must be in an emptyDir of the pod. */
export function validateEnvFiles(spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const volumes = Map.groupBy(spec.volumes ?? [], ({ name }) => name);
  for (const [{ env = [] }, at] of containersOf(spec, path)) {
    for (const [index, { valueFrom }] of env.entries()) {
      if (!valueFrom?.fileKeyRef) continue;
      const { volumeName = '' } = valueFrom.fileKeyRef;
      const field = `${at}.env[${index}].valueFrom.fileKeyRef.volumeName`;
      const volume = volumes.get(volumeName)?.[0];
      if (!volume) errors.push(missingReference(field, volumeName));
      else if (!volume.emptyDir) errors.push(invalidValue(field, volumeName, 'referenced volume must be of type emptyDir'));
    }
  }
  return errors;
}

function validateFileReference({ volumeName, path: file, key }: FileReference, path: string): FieldError[] {
  const errors = [...checkName(`${path}.volumeName`, volumeName, isDns1123Label), ...checkName(`${path}.key`, key, isEnvVarName)];
  if (!file) errors.push(required(`${path}.path`));
  else if (file.startsWith('/')) errors.push(invalidValue(`${path}.path`, file, 'must be a relative path'));
  else if (file.split('/').includes('..')) errors.push(invalidValue(`${path}.path`, file, "must not contain '..'"));
  return errors;
}

/** `use` selects the allowed fields, which differ for variables and files. */
export function validateFieldReference(reference: FieldReference, use: 'env' | 'volume', path: string): FieldError[] {
  const { apiVersion, fieldPath } = reference;
  if (!apiVersion) return [required(`${path}.apiVersion`)];
  if (!fieldPath) return [required(`${path}.fieldPath`)];
  if (apiVersion !== 'v1') {
    const detail = `error converting fieldPath: unsupported pod version: ${apiVersion}`;
    const errors = validateFieldReference({ apiVersion: 'v1', fieldPath }, use, path);
    return errors.length > 0 ? errors : externalOnly([invalidValue(`${path}.fieldPath`, fieldPath, detail)]);
  }
  const match = subscripted.exec(fieldPath);
  if (match) {
    const [, of = '', key = ''] = match;
    const problems = isQualifiedName(of === 'metadata.annotations' ? key.toLowerCase() : key);
    return problems.map((detail) => invalidValue(path, key, detail));
  }
  if (!knownFieldPaths.has(fieldPath)) {
    const detail = `error converting fieldPath: field label not supported: ${fieldPath}`;
    return [invalidValue(`${path}.fieldPath`, fieldPath, detail)];
  }
  return fieldPaths[use].includes(fieldPath) ? [] : [unsupported(`${path}.fieldPath`, fieldPath, fieldPaths[use])];
}

export function validateResourceReference(reference: ResourceReference, path: string): FieldError[] {
  const { resource, divisor } = reference;
  if (!resource) return [required(`${path}.resource`)];
  const plain = resource.replace(/^(\w+)\.hugepages-.+$/, '$1.memory');
  if (!resources.includes(plain)) return [unsupported(`${path}.resource`, resource, resources)];
  if (divisor == null) return [];
  const fits = isQuantity(divisor) && divisorFits(resource, quantityMilli(divisor));
  // Kubernetes compares the text, and so refuses `1024` and `1e3`.
  if (fits && /^(0|1\D*)$/.test(canonicalQuantity(divisor))) return [];
  const allowed = resource.endsWith('.cpu') ? '1m and 1' : '1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei';
  const detail = `only divisor's values ${allowed} are supported with the ${resource.split('.')[1]} resource`;
  const errors = [invalidValue(`${path}.divisor`, resource, detail)];
  return fits ? externalOnly(errors) : errors;
}

/** Zero means unset. */
function divisorFits(resource: string, milli: number): boolean {
  if (milli === 0 || milli === 1000) return true;
  if (resource.endsWith('.cpu')) return milli === 1;
  const units = milli / 1000;
  return [1, 2, 3, 4, 5, 6].some((power) => units === 1000 ** power || units === 1024 ** power);
}

export function validateEnvFrom(sources: EnvFrom[] | undefined, path: string): FieldError[] {
  return (sources ?? []).flatMap((source, index) => {
    const at = `${path}[${index}]`;
    const errors = source.prefix ? invalidWhen(`${at}.prefix`, source.prefix, isEnvVarName) : [];
    for (const name of ['configMapRef', 'secretRef'] as const) {
      const reference = source[name];
      // As in Kubernetes, it is validated as a name prefix and may end with a hyphen.
      if (reference)
        errors.push(...checkName(`${at}.${name}.name`, reference.name?.replace(/(?<=.)-$/, 'a'), isDns1123Subdomain));
    }
    if (!source.configMapRef && !source.secretRef) {
      errors.push(invalidValue(path, '', 'must specify one of: `configMapRef` or `secretRef`'));
    } else if (source.configMapRef && source.secretRef) {
      errors.push(invalidValue(path, '', 'may not have more than one field specified at a time'));
    }
    return errors;
  });
}
