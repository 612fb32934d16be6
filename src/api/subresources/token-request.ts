/** POST to `serviceaccounts/NAME/token`: issues a service account token, optionally bound to a pod, a secret or a node. */

import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { Pod, TokenRequest } from '../../machinery/kinds/types.ts';
import { checkObject } from '../../machinery/schemas/schemas.ts';
import { badRequest, conflict, type FieldError, invalid } from '../../machinery/values/status.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import {
  apiAudiences,
  type BoundKind,
  type ServiceAccountTokens,
  type TokenParams,
} from '../access/tokens/service-account-tokens.ts';
import { admitNodeToken } from '../admission/nodes/node-restriction.ts';
import { invalidValue, tooMany } from '../objects/field-errors.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { storedObject } from '../objects/lookups.ts';
import { getEntry, type ReadContext } from '../reads/read.ts';
import { bodyOf } from '../requests/object-input.ts';
import type { NamedTarget, Outcome } from '../requests/types.ts';

const defaultSeconds = 3_600;
const secondsMin = 600;
const secondsMax = 2 ** 32;
/** More are refused. */
const audiencesMax = 64;
const group = 'authentication.k8s.io';
const boundKinds: Record<string, { kind: BoundKind; plural: string }> = {
  Pod: { kind: 'pod', plural: 'pods' },
  Secret: { kind: 'secret', plural: 'secrets' },
  Node: { kind: 'node', plural: 'nodes' },
};

type Spec = NonNullable<TokenRequest['spec']>;
type Reference = NonNullable<Spec['boundObjectRef']>;

interface TokenContext extends ReadContext {
  table: KindTable;
  tokens: ServiceAccountTokens;
}

/** StatusError 404 without the account or the bound object, 409 when another object has its name now. */
export async function requestToken(context: TokenContext, target: NamedTarget, body: unknown, dryRun: boolean): Promise<Outcome> {
  const { spec, metadata, uid } = decode(target, body);
  const { expirationSeconds = defaultSeconds, boundObjectRef } = spec;
  const audiences = (spec.audiences ?? []).filter((audience) => audience !== '');
  const errors = check(expirationSeconds, audiences);
  if (errors.length > 0) throw invalid(group, 'TokenRequest', '', errors);
  const { object: account } = await getEntry(context, target);
  if (uid && uid !== account.metadata.uid) {
    const why = `the UID in the token request (${uid}) does not match the UID of the service account (${account.metadata.uid})`;
    throw conflict({ group, resource: 'TokenRequest' }, target.name, why);
  }
  const bound = boundObjectRef ? await boundObjects(context, target, boundObjectRef) : [];
  admitNodeToken(target.user, target.name, boundObjectRef, bound[0]?.object);
  const params = { namespace: target.namespace ?? '', account, audiences, expirationSeconds, bound };
  const { token, expiresMs } = await context.tokens.issue(params, { user: target.user, signal: target.signal, dryRun });
  const object: TokenRequest = {
    apiVersion: `${group}/v1`,
    kind: 'TokenRequest',
    metadata: {
      ...metadata,
      name: target.name,
      namespace: target.namespace,
      creationTimestamp: timestamp(context.clock.wallMs()),
    },
    spec: {
      audiences: audiences.length > 0 ? audiences : apiAudiences.slice(0, 1),
      expirationSeconds,
      ...(boundObjectRef ? { boundObjectRef } : {}),
    },
    status: { token, expirationTimestamp: timestamp(expiresMs) },
  };
  return { code: 201, object };
}

function decode(target: NamedTarget, body: unknown): { spec: Spec; metadata: object; uid: string | undefined } {
  const { spec = {}, metadata = {} } = bodyOf(body, 'TokenRequest') as JsonObject;
  const { errors } = checkObject(
    { metadata, spec: { audiences: [], ...(isObject(spec) ? spec : {}) } },
    'authentication.v1.TokenRequest',
  );
  if (errors.length > 0 || !isObject(spec) || !isObject(metadata)) {
    throw badRequest(`TokenRequest in version "v1" cannot be handled as a TokenRequest: ${errors.join(', ')}`);
  }
  const { name, uid } = metadata;
  if (name !== undefined && name !== '' && name !== target.name) {
    throw badRequest(`the name of the object (${String(name)}) does not match the name on the URL (${target.name})`);
  }
  return { spec: spec as Spec, metadata: name ? { name } : {}, uid: uid as string | undefined };
}

function check(seconds: number, audiences: string[]): FieldError[] {
  const errors: FieldError[] = [];
  const field = 'spec.expirationSeconds';
  if (seconds < secondsMin) errors.push(invalidValue(field, seconds, 'may not specify a duration less than 10 minutes'));
  if (seconds > secondsMax) errors.push(invalidValue(field, seconds, 'may not specify a duration larger than 2^32 seconds'));
  if (audiences.length > audiencesMax) errors.push(tooMany('spec.audiences', audiencesMax));
  return errors;
}

/** The object that the token is bound to, and for a pod its node. */
async function boundObjects(context: TokenContext, target: NamedTarget, reference: Reference): Promise<TokenParams['bound']> {
  const { apiVersion = '', kind = '', name = '', uid = '' } = reference;
  const bound = ownProperty(boundKinds, kind);
  const resolved = bound && context.table.find('', 'v1', bound.plural);
  if (!bound || !resolved || apiVersion !== 'v1')
    throw badRequest(`cannot bind token to object of type ${apiVersion}, Kind=${kind}`);
  const namespace = resolved.kind.namespaced ? target.namespace : undefined;
  // The account was just read, so this peer's state is recent enough.
  const { object } = await getEntry(context, { resolved, namespace, name, user: target.user, signal: target.signal }, '0');
  if (uid !== '' && uid !== object.metadata.uid) {
    const why = `the UID in the bound object reference (${uid}) does not match the UID in record. The object might have been deleted and then recreated`;
    throw conflict({ group: '', resource: kind }, name, why);
  }
  if (bound.kind !== 'pod') return [{ kind: bound.kind, object }];
  const { serviceAccountName, nodeName } = (object as Pod).spec ?? {};
  if (serviceAccountName !== target.name) {
    throw badRequest(`cannot bind token for serviceaccount "${target.name}" to pod running with different serviceaccount name.`);
  }
  const node = nodeName ? storedObject(context.store, 'core/nodes', nodeName) : undefined;
  return [{ kind: 'pod', object }, ...(node ? [{ kind: 'node' as const, object: node }] : [])];
}
