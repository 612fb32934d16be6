/** Validates a pod's ResourceClaims and their use by containers. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container, PodSpec } from '../../../machinery/kinds/types.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkEach } from '../../objects/check-each.ts';
import {
  checkName,
  duplicate,
  externalOnly,
  invalidValue,
  invalidWhen,
  missingReference,
  required,
} from '../../objects/field-errors.ts';
import { containersOf } from './containers.ts';

type PodClaim = NonNullable<PodSpec['resourceClaims']>[number];

/** `path` is that of the pod's spec. */
export function validatePodClaims(spec: PodSpec, path: string): FieldError[] {
  const names = new Set<string>();
  const errors = checkEach(spec.resourceClaims, `${path}.resourceClaims`, (claim, at) => {
    const field = `${at}.name`;
    const ofName = names.has(claim.name) ? [duplicate(field, claim.name)] : checkName(field, claim.name, isDns1123Label);
    names.add(claim.name);
    return [...ofName, ...validateSource(claim, at)];
  });
  const listed = names.size === 0 ? ' which is empty' : `: ${[...names].sort().join(', ')}`;
  const detail = `must be one of the names in pod.spec.resourceClaims${listed}`;
  for (const [container, at] of containersOf(spec, path, ['containers', 'initContainers'])) {
    pushAll(errors, validateUses(container, { names, detail }, `${at}.resources.claims`));
  }
  return errors;
}

function validateSource(claim: PodClaim, path: string): FieldError[] {
  const names = (['resourceClaimName', 'resourceClaimTemplateName'] as const).filter((name) => claim[name] != null);
  if (names.length === 0) {
    return [invalidValue(path, claim, 'must specify one of: `resourceClaimName`, `resourceClaimTemplateName`')];
  }
  const detail = 'at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified';
  return [
    ...(names.length > 1 ? [invalidValue(path, claim, detail)] : []),
    ...names.flatMap((name) => invalidWhen(`${path}.${name}`, claim[name] ?? '', isDns1123Subdomain)),
  ];
}

/** A container uses a whole claim or some of its requests, each once. */
function validateUses(
  { resources }: Container,
  known: { names: ReadonlySet<string>; detail: string },
  path: string,
): FieldError[] {
  const used = new Set<string>();
  const partlyUsed = new Set<string>();
  return checkEach(resources?.claims, path, ({ name, request }, at) => {
    if (!name) return [required(at)];
    const errors = request ? invalidWhen(`${at}.request`, request, isDns1123Label) : [];
    const key = request ? `${name}/${request}` : name;
    if (used.has(name) || used.has(key)) errors.push(duplicate(at, used.has(name) ? name : key));
    if (request) partlyUsed.add(name);
    else if (partlyUsed.has(name)) pushAll(errors, externalOnly([duplicate(at, name)]));
    used.add(key);
    return known.names.has(name) ? errors : [...errors, { ...missingReference(at, name), detail: known.detail }];
  });
}
