/**
 * Certificate users: issues their kubeconfigs and roles, lists them, and revokes them. Runs on control-plane nodes, for local
 * root or a cluster administrator.
 */
import type { KnownCertificate } from '../../../api/access/certificates/records.ts';
import type { CertificateRegistry } from '../../../api/access/certificates/registry.ts';
import type { Api } from '../../../api/types.ts';
import { type Clock, timeoutSignal } from '../../../lib/time/clock.ts';
import { type AccessView, matchCertificates, type Revocation } from '../../../machinery/access/user-access.ts';
import { administrator } from '../../../records/pki.ts';
import type { AccessRequest } from '../../../rpc/messages/pki.ts';
import type { ClusterStore } from '../../../store/types.ts';
import { IssuedCredentials, type IssuingApi } from './issued.ts';
import type { KubeconfigIssuer } from './issuer.ts';
import { RoleGrants, refusal, rightsOf } from './roles.ts';

const day = 86_400_000;
const lifeMsMin = 60_000;
const lifeMsMax = administrator.days * day;
/** The format of user names, which is safe in object names, in YAML and on a command line. */
const nameForm = /^[a-z0-9][\w.@+-]{0,63}$/i;
/** How long an expired certificate is listed. */
const shownMs = 30 * day;
const revocationTimeoutMs = 60_000;

export class UserAdministration {
  readonly issued: IssuedCredentials;
  readonly #sessions: Pick<Api, 'endSessions'>;
  readonly #certificates: CertificateRegistry;
  readonly #roles: RoleGrants;
  readonly #issuer: KubeconfigIssuer;
  readonly #clock: Clock;

  constructor(options: {
    api: IssuingApi & Pick<Api, 'endSessions'>;
    store: ClusterStore;
    issuer: KubeconfigIssuer;
    clock: Clock;
  }) {
    this.issued = new IssuedCredentials(options);
    this.#sessions = options.api;
    this.#certificates = options.api.certificates;
    this.#roles = new RoleGrants(options.api);
    this.#issuer = options.issuer;
    this.#clock = options.clock;
  }

  /** Latest expiry first. */
  async list(): Promise<AccessView[]> {
    const nowMs = this.#clock.wallMs();
    const bindings = await this.#roles.bindings();
    return this.#certificates
      .list()
      .filter(({ untilMs, revokedMs = untilMs }) => nowMs - Math.min(untilMs, revokedMs) < shownMs)
      .map((one) => ({ ...one, state: stateOf(one, nowMs), rights: rightsOf(one, bindings) }))
      .sort((a, b) => a.name.localeCompare(b.name) || b.untilMs - a.untilMs);
  }

  /** Returns the user's kubeconfig. NodeError 'AccessRefused'. */
  async add(request: AccessRequest, signal: AbortSignal, madeBy?: string[], author?: string): Promise<string> {
    const { name, role, namespace, groups = [], forMs = lifeMsMax, server } = request;
    checkName('name', name);
    for (const group of groups) checkName('group', group);
    if (role === undefined && groups.length === 0)
      throw refusal('a role or a group is required: without one the user has no permissions');
    checkLife(forMs);
    const url = urlOf(server);
    if (role !== undefined) await this.#roles.give(name, role, namespace, signal, author);
    const wanted = { name, groups: [...groups], days: forMs / day, server: url, namespace };
    return this.#issuer.issue(wanted, 'access', signal, madeBy);
  }

  /** Issues another kubeconfig with the same user and groups. The old one stays valid until it expires. NodeError 'AccessRefused'. */
  async renew({ name, forMs = lifeMsMax, server }: AccessRequest, signal: AbortSignal, madeBy?: string[]): Promise<string> {
    checkLife(forMs);
    const url = urlOf(server);
    await this.#certificates.catchUp(signal);
    const former = this.#certificates.list().filter((one) => one.name === name && one.revokedMs === undefined);
    const last = former.sort((a, b) => b.untilMs - a.untilMs)[0];
    if (!last) throw refusal(`${name} has no certificate; issue one with: kontiki access add ${name}`);
    const { groups, namespace } = last;
    return this.#issuer.issue({ name, groups, days: forMs / day, server: url, namespace }, 'access', signal, madeBy);
  }

  /**
   * Revokes all of a user's certificates and dashboard sessions and the roles from `add`, and with `withIssued` the credentials
   * that the user has made. Given a prefix of a certificate ID, revokes only that one, and the roles if it was the last. NodeError
   * 'AccessRefused'.
   */
  async revoke(who: string, signal: AbortSignal, withIssued = false, author?: string): Promise<Revocation> {
    const certificates = this.#certificates;
    // Another node may have issued it a moment ago.
    await certificates.catchUp(signal);
    const [one, ...others] = matchCertificates(who, certificates.list());
    if (one && one.name !== who) {
      if (others.length > 0) throw refusal(`several certificate IDs start with ${who}: give a longer prefix`);
      if (withIssued) throw refusal(`what a user has made is revoked by name: kontiki access revoke ${one.name} --issued`);
      const count = await certificates.revoke([one.id], signal);
      const hasOthers = certificates.live().some(({ name }) => name === one.name);
      return { certificates: count, bindings: hasOthers ? 0 : await this.#roles.takeBack(one.name, signal, author) };
    }
    if (who === '' || who.startsWith('system:node:')) {
      throw refusal(`${who || '""'} is not a user; to remove a node: kontiki member remove`);
    }
    // Not the request's signal: the revocation may close the caller's own connection.
    return this.#revokeUser(who, withIssued, timeoutSignal(this.#clock, revocationTimeoutMs), author);
  }

  async #revokeUser(who: string, withIssued: boolean, signal: AbortSignal, author?: string): Promise<Revocation> {
    const holders = () => new Set(this.#certificates.live().map(({ name }) => name));
    const before = holders();
    const count = await this.#certificates.revokeName(who, signal);
    const sessions = await this.#sessions.endSessions(who, signal);
    const bindings = await this.#roles.takeBack(who, signal, author);

    const made = this.issued.countMadeBy(who);
    if (withIssued) await this.issued.revokeMadeBy(who, signal, author);
    const left = this.issued.countMadeBy(who);
    const issued = made + left > 0 && { issued: { revoked: Math.max(0, made - left), left } };

    const kept = await this.#roles.keptFor([who, ...before.difference(holders())]);
    const isKnown =
      sessions + bindings > 0 || issued || kept.keptBindings || this.#certificates.list().some(({ name }) => name === who);
    return { certificates: count, bindings, ...issued, ...kept, ...(!isKnown && { isUnknown: true }) };
  }
}

function stateOf({ revokedMs, untilMs }: KnownCertificate, nowMs: number): AccessView['state'] {
  if (revokedMs !== undefined) return 'revoked';
  return untilMs > nowMs ? 'good' : 'expired';
}

function checkName(what: 'name' | 'group', name: string): void {
  if (name.startsWith('system:')) throw refusal(`${name} is reserved for the system: choose another ${what}`);
  if (name === administrator.name) throw refusal(`${name} is reserved for kontiki kubeconfig: choose another name`);
  if (!nameForm.test(name)) {
    throw refusal(
      `${JSON.stringify(name)} is not a valid ${what}: use up to 64 letters, digits and . _ @ + -, starting with a letter or digit`,
    );
  }
}

function checkLife(ms: number): void {
  if (!(ms >= lifeMsMin && ms <= lifeMsMax)) throw refusal('a certificate must be valid for between 1 minute and 365 days');
}

/** The server's URL without a trailing slash. */
function urlOf(server: string): string {
  const url = URL.parse(server);
  if (url?.protocol !== 'https:' || url.username || url.search || url.hash) {
    throw refusal(`${JSON.stringify(server)} is not a valid API server URL, such as https://10.0.0.1:6443`);
  }
  return url.href.replace(/\/$/, '');
}
