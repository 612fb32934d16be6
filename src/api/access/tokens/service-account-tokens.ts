/**
 * Service account tokens, usually bound to a pod. A token needs a valid signature, audience and expiry, and its account and bound
 * object must exist, and so must the record of one that a user has made. Removing a node invalidates its pods' tokens at once.
 */

import { ByteCache } from '../../../lib/collections/byte-cache.ts';
import type { Random } from '../../../lib/random.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { tokenRecordIn } from '../../../machinery/access/credentials.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import type { ClusterStore } from '../../../store/types.ts';
import { newUid } from '../../objects/object-metadata.ts';
import { objectOf } from '../../objects/stored-objects.ts';
import type { User } from '../../requests/user.ts';
import { IssuedTokens } from '../issued/issued-tokens.ts';
import { serviceAccountUserName } from '../rbac/role-index.ts';
import { type Claims, signToken, verifyToken } from './jwt.ts';
import type { SigningKeys } from './signing-keys.ts';

/** The issuer of the tokens, and their default audience. */
export const issuer = 'https://kubernetes.default.svc.cluster.local';
/** Any of these audiences means this API. */
export const apiAudiences = [issuer, 'https://kubernetes.default.svc', 'kontiki'];
const [ownAudience = issuer] = apiAudiences;
/** Tokens of objects that are being deleted stay valid for this long, so that their last requests succeed. */
const deletionGraceMs = 60_000;
/** Size of the cache of verified signatures. */
const verifiedBytesMax = 2 << 20;
/** Lifetime of the default pod token. The odd value distinguishes it from explicitly requested tokens. */
export const podTokenSeconds = 3_607;
/** Old clients never reload the token, so this API accepts it while its pod exists, for up to a year. */
const lenientSeconds = 365 * 24 * 3_600;
const claimName = 'kubernetes.io';
const extraPrefix = 'authentication.kubernetes.io/';

/** Deleting the bound object invalidates the token. */
export type BoundKind = 'pod' | 'secret' | 'node';
const boundKinds: BoundKind[] = ['pod', 'secret', 'node'];
const boundPlurals = { pod: 'pods', secret: 'secrets', node: 'nodes' };

export interface TokenParams {
  namespace: string;
  account: KubeObject;
  /** Empty means this API. */
  audiences: string[];
  expirationSeconds: number;
  /** The token is bound to the first. A pod is followed by its node, for information only. */
  bound: { kind: BoundKind; object: KubeObject }[];
}

interface Named {
  name: string;
  uid: string;
}

type PrivateClaims = Partial<Record<BoundKind | 'serviceaccount', Named>> & { namespace?: string };

interface TokenCaller {
  user: User;
  signal?: AbortSignal | undefined;
  dryRun?: boolean;
}

export interface Verified {
  user: User;
  /** The requested audiences for which the token is valid. */
  audiences: string[];
}

export class ServiceAccountTokens {
  readonly keys: SigningKeys;
  readonly issued: IssuedTokens;
  readonly #store: ClusterStore;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #isMember: (nodeName: string) => boolean;
  readonly #checked = new ByteCache<string, { keyId: string; claims: Claims }>(verifiedBytesMax);

  /** `isMember`: see ApiOptions. */
  constructor(options: {
    keys: SigningKeys;
    store: ClusterStore;
    clock: Clock;
    random: Random;
    isMember?: ((nodeName: string) => boolean) | undefined;
  }) {
    this.#isMember = options.isMember ?? (() => true);
    this.keys = options.keys;
    this.issued = new IssuedTokens(options);
    this.#store = options.store;
    this.#clock = options.clock;
    this.#random = options.random;
  }

  /**
   * `expiresMs` is when the caller should request the next token. A dry run gets an empty token. StatusError 503 while no key
   * exists, and those of `IssuedTokens.add`.
   */
  async issue(params: TokenParams, { user, signal, dryRun }: TokenCaller): Promise<{ token: string; expiresMs: number }> {
    const nowSeconds = Math.floor(this.#clock.wallMs() / 1000);
    const expires = nowSeconds + params.expirationSeconds;
    const lenient =
      params.bound[0]?.kind === 'pod' &&
      params.expirationSeconds === podTokenSeconds &&
      params.audiences.every((audience) => apiAudiences.includes(audience));
    const reference = ({ metadata }: KubeObject): Named => ({ name: metadata.name, uid: metadata.uid ?? '' });
    const exp = lenient ? nowSeconds + lenientSeconds : expires;
    const key = this.keys.newest;
    if (dryRun) return { token: '', expiresMs: expires * 1000 };

    const recorded = (plural: string, object: KubeObject) => ({
      resource: `core/${plural}`,
      namespace: object.metadata.namespace,
      ...reference(object),
    });
    const [first] = params.bound;
    const needs = {
      account: recorded('serviceaccounts', params.account),
      bound: first && recorded(boundPlurals[first.kind], first.object),
    };
    const recordId = await this.issued.add(user, { ...needs, untilMs: exp * 1000, keyId: key.id }, signal);
    const uuid = newUid(this.#random);
    const token = signToken(
      {
        iss: issuer,
        sub: serviceAccountUserName(params.namespace, params.account.metadata.name),
        aud: params.audiences.length > 0 ? params.audiences : [ownAudience],
        iat: nowSeconds,
        nbf: nowSeconds,
        exp,
        jti: recordId ? recordId + uuid.slice(recordId.length) : uuid,
        [claimName]: {
          namespace: params.namespace,
          serviceaccount: reference(params.account),
          ...Object.fromEntries(params.bound.map(({ kind, object }) => [kind, reference(object)])),
          ...(lenient && { warnafter: expires }),
        },
      },
      key,
    );
    return { token, expiresMs: expires * 1000 };
  }

  /**
   * The token's user, if it is valid for one of the audiences. An unknown account, bound object or record is looked up again after a read
   * barrier.
   */
  async verify(token: string, audiences: readonly string[], signal?: AbortSignal): Promise<Verified | undefined> {
    const claims = this.#signed(token);
    if (!claims || !this.#isCurrent(claims)) return undefined;
    let user = this.#userOf(claims);
    if (!user) {
      await this.#store.barrier(signal);
      user = this.#userOf(claims);
    }
    if (!user) return undefined;
    const given = Array.isArray(claims.aud) ? claims.aud : [claims.aud];
    const shared = audiences.filter((audience) => given.includes(audience));
    return shared.length > 0 ? { user, audiences: shared } : undefined;
  }

  /** The claims of a token signed with an accepted key. Each signature is checked once. */
  #signed(token: string): Claims | undefined {
    const known = this.#checked.get(token);
    if (known && this.keys.publicKey(known.keyId)) return known.claims;
    let keyId = '';
    const claims = verifyToken(token, (id = '') => {
      keyId = id;
      const key = this.keys.publicKey(id);
      return key ? [key] : [];
    });
    if (!claims) return undefined;
    // The entry holds the token and its parsed claims.
    this.#checked.set(token, { keyId, claims }, 3 * token.length);
    return claims;
  }

  #isCurrent({ iss, exp, nbf }: Claims): boolean {
    const nowSeconds = this.#clock.wallMs() / 1000;
    return iss === issuer && typeof exp === 'number' && typeof nbf === 'number' && nbf <= nowSeconds && nowSeconds < exp;
  }

  /** Undefined when the account, the bound object or the record is gone. */
  #userOf(claims: Claims): User | undefined {
    const own = claims[claimName] as PrivateClaims | undefined;
    const { serviceaccount: account, namespace } = own ?? {};
    if (!own || !namespace || !account || claims.sub !== serviceAccountUserName(namespace, account.name)) return undefined;
    if (!this.#isAlive('serviceaccounts', namespace, account)) return undefined;
    if (own.pod && own.node && this.#isRemoved(own.node.name)) return undefined;
    const recordId = tokenRecordIn(String(claims.jti));
    if (recordId !== undefined && !this.issued.has(recordId)) return undefined;
    const extra: Record<string, string[]> = {};
    if (typeof claims.jti === 'string') extra[`${extraPrefix}credential-id`] = [`JTI=${claims.jti}`];
    for (const kind of boundKinds) {
      const bound = own[kind];
      if (!bound) continue;
      // A pod's token names the pod's node but is not bound to it.
      const binding = kind !== 'node' || !own.pod;
      if (binding && !this.#isAlive(boundPlurals[kind], kind === 'node' ? undefined : namespace, bound)) return undefined;
      if (kind === 'secret') continue;
      extra[`${extraPrefix}${kind}-name`] = [bound.name];
      extra[`${extraPrefix}${kind}-uid`] = [bound.uid];
    }
    const name = serviceAccountUserName(namespace, account.name);
    return { name, uid: account.uid, groups: serviceAccountGroups(namespace), extra };
  }

  /** A live node re-registers if its Node is deleted. If it does not, its pods are deleted only after a delay. */
  #isRemoved(nodeName: string): boolean {
    return !this.#isMember(nodeName) && !this.#store.get(`/registry/core/nodes/${nodeName}`);
  }

  #isAlive(plural: string, namespace: string | undefined, { name, uid }: Named): boolean {
    const record = this.#store.get(`/registry/core/${plural}/${namespace ? `${namespace}/` : ''}${name}`);
    if (!record) return false;
    const { metadata } = objectOf(record);
    if (metadata.uid !== uid) return false;
    return !metadata.deletionTimestamp || Date.parse(metadata.deletionTimestamp) + deletionGraceMs > this.#clock.wallMs();
  }
}

export function serviceAccountGroups(namespace: string): string[] {
  return ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'];
}
