/** Validates a pod's volumes: names, exactly one source for each, and the sources' fields. Source: API reference, "Volume v1 core". */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { ObjectMeta, Volume } from '../../../machinery/kinds/types.ts';
import { isDns1123Label, isDns1123Subdomain, isQualifiedName } from '../../../machinery/values/names.ts';
import { isQuantity, quantityMilli } from '../../../machinery/values/quantity.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { type ClaimSpec, validateClaimSpec } from '../../objects/claim-spec.ts';
import {
  checkName,
  checkOneOf,
  duplicate,
  externalOnly,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  unsupported,
} from '../../objects/field-errors.ts';
import { validateLabelSelector, validateTemplateMetadata } from '../../objects/metadata-validation.ts';
import { validateDescendingPath, validateSharedSource } from '../../objects/volume-sources.ts';
import { certificateSecondsMax, validateSignerName } from '../access/signer-name.ts';
import { validateFieldReference, validateResourceReference } from './env-validation.ts';

type KeyToPath = NonNullable<NonNullable<Volume['secret']>['items']>[number];
type DownwardItem = NonNullable<NonNullable<Volume['downwardAPI']>['items']>[number];
type Projected = NonNullable<Volume['projected']>;
type ClaimTemplate = NonNullable<Volume['ephemeral']>['volumeClaimTemplate'];
type ProjectedSource = NonNullable<Projected['sources']>[number];

const pullPolicies = ['Always', 'IfNotPresent', 'Never'];
const modeDetail = 'must be a number between 0 and 0777 (octal), both inclusive';
const tokenSecondsMin = 600;
const tokenSecondsMax = 2 ** 32;
const keyTypes = ['ECDSAP256', 'ECDSAP384', 'ECDSAP521', 'ED25519', 'RSA3072', 'RSA4096'];
const certificatePaths = ['credentialBundlePath', 'keyPath', 'certificateChainPath'] as const;
const certificateSecondsMin = 3600;

export type PodVolumes = ReadonlyMap<string, Volume>;

/** Returns the errors, and the volumes that mounts can use. */
export function validateVolumes(volumes: Volume[] | undefined, path: string): { errors: FieldError[]; known: PodVolumes } {
  const errors: FieldError[] = [];
  const names = new Map<string, Volume>();
  for (const [index, volume] of (volumes ?? []).entries()) {
    const at = `${path}[${index}]`;
    const ofName = checkName(`${at}.name`, volume.name, isDns1123Label);
    if (ofName.length === 0 && names.has(volume.name)) ofName.push(duplicate(`${at}.name`, volume.name));
    const ofSource = validateSource(volume, at);
    pushAll(errors, ofSource, ofName);
    if (ofSource.length + ofName.length === 0) names.set(volume.name, volume);
  }
  return { errors, known: names };
}

/** Rules for the volumes of pods, but not of templates. An ephemeral volume gets a PVC that is named after the pod. */
export function validatePodVolumes(pod: string, volumes: Volume[] = []): FieldError[] {
  const created = new Set(volumes.flatMap(({ name, ephemeral }) => (ephemeral ? [`${pod}-${name}`] : [])));
  return volumes.flatMap(({ name, ephemeral, persistentVolumeClaim: claim, image }, index) => {
    const at = `spec.volumes[${index}]`;
    if (image && !image.reference) return [required(`${at}.image.reference`)];
    if (claim && created.has(claim.claimName)) {
      const detail = 'must not reference a PVC that gets created for an ephemeral volume';
      return externalOnly([invalidValue(`${at}.persistentVolumeClaim.claimName`, claim.claimName, detail)]);
    }
    const problems = ephemeral && name ? isDns1123Subdomain(`${pod}-${name}`) : [];
    return externalOnly(problems.map((detail) => invalidValue(`${at}.name`, name, `PVC name "${pod}-${name}": ${detail}`)));
  });
}

function validateSource(volume: Volume, path: string): FieldError[] {
  const { name: _name, ...sources } = volume;
  const given = Object.entries(sources).filter(([, source]) => source != null);
  if (given.length === 0) return [required(path, 'must specify a volume type')];
  const [first, ...others] = given.map(([type]) => type);
  const errors = others.map((type) => notPermitted(`${path}.${type}`, 'may not specify more than 1 volume type'));
  return [...validateOne(volume, first as string, `${path}.${first}`), ...errors];
}

function validateOne(volume: Volume, type: string, path: string): FieldError[] {
  switch (type) {
    case 'emptyDir':
      return validateEmptyDir(volume.emptyDir?.sizeLimit, path);
    case 'secret':
      return [...(volume.secret?.secretName ? [] : [required(`${path}.secretName`)]), ...validateFiles(volume.secret, path)];
    case 'configMap':
      return [...(volume.configMap?.name ? [] : [required(`${path}.name`)]), ...validateFiles(volume.configMap, path)];
    case 'downwardAPI': {
      const { defaultMode, items } = volume.downwardAPI ?? {};
      return [...validateMode(defaultMode, `${path}.defaultMode`), ...validateDownward(items, path)];
    }
    case 'projected':
      return validateProjected(volume.projected, path);
    case 'persistentVolumeClaim':
      return volume.persistentVolumeClaim?.claimName ? [] : [required(`${path}.claimName`)];
    case 'csi': {
      const secret = volume.csi?.nodePublishSecretRef;
      const ofName = secret?.name ? externalOnly(invalidWhen(`${path}.name`, secret.name, isDns1123Subdomain)) : [];
      const ofSecret = secret && !secret.name ? [required(`${path}.nodePublishSecretRef.name`)] : ofName;
      return [...validateSharedSource(type, volume.csi ?? {}, path), ...ofSecret];
    }
    case 'image':
      return checkOneOf(`${path}.pullPolicy`, volume.image?.pullPolicy, pullPolicies);
    case 'ephemeral':
      return validateEphemeral(volume.ephemeral?.volumeClaimTemplate, `${path}.volumeClaimTemplate`);
    default:
      return validateSharedSource(type, volume[type as 'nfs'] ?? {}, path);
  }
}

function validateEphemeral(template: ClaimTemplate | undefined, path: string): FieldError[] {
  if (!template) return [required(path)];
  return [
    ...validateTemplateMetadata(template.metadata as Partial<ObjectMeta>, `${path}.metadata`),
    ...validateClaimSpec((template.spec ?? {}) as ClaimSpec, `${path}.spec`),
  ];
}

function validateEmptyDir(sizeLimit: string | undefined, path: string): FieldError[] {
  if (sizeLimit == null || (isQuantity(sizeLimit) && quantityMilli(sizeLimit) >= 0)) return [];
  return [notPermitted(`${path}.sizeLimit`, 'SizeLimit field must be a valid resource quantity')];
}

function validateProjected(projected: Projected | undefined, path: string): FieldError[] {
  const errors = validateMode(projected?.defaultMode, `${path}.defaultMode`);
  const paths = new Set<string>();
  for (const [index, source] of (projected?.sources ?? []).entries()) {
    const at = `${path}.sources[${index}]`;
    const given = Object.keys(source).filter((type) => source[type as keyof ProjectedSource] != null);
    if (given.length > 1) errors.push(notPermitted(at, 'may not specify more than 1 volume type per source'));
    pushAll(errors, validateProjectedSource(source, at, path));
    for (const target of targetsOf(source)) {
      if (paths.has(target)) errors.push(invalidValue(path, target, 'conflicting duplicate paths'));
      paths.add(target);
    }
  }
  return errors;
}

/** A token's path may collide with another file's, which only causes a warning. */
const targetsOf = (source: ProjectedSource): string[] => [
  ...[...(source.secret?.items ?? []), ...(source.configMap?.items ?? []), ...(source.downwardAPI?.items ?? [])].flatMap(
    (item) => item.path || [],
  ),
  ...(source.clusterTrustBundle?.path ? [source.clusterTrustBundle.path] : []),
  ...certificatePaths.flatMap((field) => source.podCertificate?.[field] || []),
];

function validateProjectedSource(source: ProjectedSource, path: string, volumePath: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const type of ['secret', 'configMap'] as const) {
    const from = source[type];
    if (!from) continue;
    if (!from.name) errors.push(required(`${path}.${type}.name`));
    pushAll(errors, validateItems(from.items, `${path}.${type}.items`));
  }
  if (source.downwardAPI) pushAll(errors, validateDownward(source.downwardAPI.items, `${path}.downwardAPI`));
  const token = source.serviceAccountToken;
  if (token) {
    const field = `${path}.serviceAccountToken.expirationSeconds`;
    const seconds = token.expirationSeconds ?? tokenSecondsMin;
    if (seconds < tokenSecondsMin) errors.push(invalidValue(field, seconds, 'may not specify a duration less than 10 minutes'));
    if (seconds > tokenSecondsMax)
      errors.push(invalidValue(field, seconds, 'may not specify a duration larger than 2^32 seconds'));
    // This is Kubernetes' path.
    if (!token.path) errors.push(required(`${volumePath}.path`));
    else pushAll(errors, validateLocalPath(token.path, `${volumePath}.path`));
  }

  if (source.clusterTrustBundle) {
    pushAll(errors, validateTrustBundle(source.clusterTrustBundle, `${path}.clusterTrustBundle`));
  }
  if (source.podCertificate) pushAll(errors, validateCertificate(source.podCertificate, `${path}.podCertificate`));
  return errors;
}

function validateCertificate(source: NonNullable<ProjectedSource['podCertificate']>, path: string): FieldError[] {
  const { signerName = '', keyType, maxExpirationSeconds: seconds, userAnnotations = {} } = source;
  const errors = validateSignerName(signerName, `${path}.signerName`);
  if (!keyTypes.includes(keyType)) errors.push(unsupported(`${path}.keyType`, keyType ?? '', keyTypes));
  const secondsMax = certificateSecondsMax(signerName);
  if (seconds != null && (seconds < certificateSecondsMin || seconds > secondsMax)) {
    const bound = seconds < certificateSecondsMin ? `>= ${certificateSecondsMin}` : `<= ${secondsMax}`;
    const detail = `if provided, maxExpirationSeconds must be ${bound}`;
    errors.push(invalidValue(`${path}.maxExpirationSeconds`, seconds, detail));
  }
  for (const key of Object.keys(userAnnotations)) {
    const problems = isQualifiedName(key.toLowerCase());
    if (problems.length === 0 && !key.includes('/')) problems.push('must be a domain-prefixed key (such as "acme.io/foo")');
    pushAll(
      errors,
      problems.map((detail) => invalidValue(`${path}.userAnnotations`, key, detail)),
    );
  }
  const files = certificatePaths.filter((field) => source[field]);
  if (files.length === 0) {
    errors.push(required(path, 'specify at least one of credentialBundlePath, keyPath, and certificateChainPath'));
  }
  return [...errors, ...files.flatMap((field) => validateLocalPath(source[field]!, `${path}.${field}`))];
}

function validateTrustBundle(bundle: NonNullable<ProjectedSource['clusterTrustBundle']>, path: string): FieldError[] {
  const { name, signerName, labelSelector, path: file } = bundle;
  const errors: FieldError[] = [];
  if (name != null && signerName != null) {
    errors.push(invalidValue(path, bundle, 'only one of name and signerName may be used'));
  } else if (name != null) {
    if (name === '') errors.push(required(`${path}.name`, 'must be a valid object name'));
    // Names of a signer's bundles start with the signer's name, with a colon instead of the slash, followed by another colon.
    const parts = name.split(':');
    for (const detail of isDns1123Subdomain(parts.at(-1) ?? '')) {
      errors.push(invalidValue(`${path}.name`, name, `not a valid clustertrustbundlename: ${detail}`));
    }
    if (labelSelector) {
      errors.push(invalidValue(`${path}.labelSelector`, labelSelector, 'labelSelector must be unset if name is specified'));
    }
  } else if (signerName != null) {
    if (signerName === '') errors.push(required(`${path}.signerName`, 'must be a valid signer name'));
    else pushAll(errors, externalOnly(validateSignerName(signerName, `${path}.signerName`)));
    pushAll(errors, externalOnly(validateLabelSelector(labelSelector, `${path}.labelSelector`)));
  } else errors.push(required(path, 'either name or signerName must be specified'));
  return [...errors, ...(file ? validateLocalPath(file, `${path}.path`) : [required(`${path}.path`)])];
}

function validateFiles(source: Volume['secret' | 'configMap'], path: string): FieldError[] {
  return [...validateMode(source?.defaultMode, `${path}.defaultMode`), ...validateItems(source?.items, `${path}.items`)];
}

function validateItems(items: KeyToPath[] | undefined, path: string): FieldError[] {
  return (items ?? []).flatMap((item, index) => {
    const at = `${path}[${index}]`;
    const ofPath = item.path ? validateLocalPath(item.path, `${at}.path`) : [required(`${at}.path`)];
    return [...(item.key ? [] : [required(`${at}.key`)]), ...ofPath, ...validateMode(item.mode, `${at}.mode`)];
  });
}

/** Kubernetes does not say which item is wrong. */
function validateDownward(items: DownwardItem[] | undefined, at: string): FieldError[] {
  return (items ?? []).flatMap((item) => {
    const errors = item.path ? validateLocalPath(item.path, `${at}.path`) : [required(`${at}.path`)];
    if (item.fieldRef && item.resourceFieldRef) {
      errors.push(invalidValue(at, 'resource', 'fieldRef and resourceFieldRef can not be specified simultaneously'));
    } else if (item.fieldRef) {
      pushAll(errors, validateFieldReference(item.fieldRef, 'volume', `${at}.fieldRef`));
    } else if (item.resourceFieldRef) {
      if (!item.resourceFieldRef.containerName) errors.push(required(`${at}.resourceFieldRef.containerName`));
      pushAll(errors, validateResourceReference(item.resourceFieldRef, `${at}.resourceFieldRef`));
    } else {
      errors.push(required(at, 'one of fieldRef and resourceFieldRef is required'));
    }
    return [...errors, ...validateMode(item.mode, `${at}.mode`)];
  });
}

function validateMode(mode: number | undefined, path: string): FieldError[] {
  return mode != null && (mode < 0 || mode > 0o777) ? [invalidValue(path, mode, modeDetail)] : [];
}

/** A path inside a volume: relative, without `..`. */
function validateLocalPath(target: string, path: string): FieldError[] {
  const errors = validateDescendingPath(target, path);
  if (target.startsWith('..') && !target.startsWith('../')) errors.push(invalidValue(path, target, "must not start with '..'"));
  return errors;
}
