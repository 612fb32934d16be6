/**
 * Decides which requests enter the cluster's audit record (docs/adr/0009-audit-log.md). Of a body or a query string, it records only
 * names, and the program of an exec.
 */

import type { IncomingMessage } from 'node:http';
import type { TLSSocket } from 'node:tls';
import { cutText } from '../../lib/text/cut-text.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { checkVerb, type RecordedAction, type RequestSummary } from '../../machinery/access/audit-report.ts';
import { importedImagesResource, importPaths } from '../../machinery/pods/imported-images.ts';
import type { StoreReader } from '../../store/types.ts';
import { namespaceKey, objectOf } from '../objects/stored-objects.ts';
import { type Authorizer, explainPath, nodeNameOf, type ResourceAttributes } from '../requests/authorization.ts';
import { connectionOf, type RequestLine } from '../requests/exchange.ts';
import { textOfHeader } from '../requests/header-text.ts';
import { anonymous, rootOn, systemUser, type User } from '../requests/user.ts';
import { type AuditEntry, type AuditRecord, several, type Tally } from './entries.ts';
import { RepeatedRequests } from './repeated-requests.ts';

/** Longer names and paths are cut. */
const textLengthMax = 253;

type Target = Pick<ResourceAttributes, 'verb' | 'group' | 'resource' | 'subresource' | 'namespace' | 'name'>;
type Actor = Pick<RequestSummary, 'user' | 'as' | 'address' | 'program'>;
type Subject = Omit<RequestSummary, keyof Actor>;

/** The response to a patch has the Secret, and one that changes nothing is not in the history. */
const revealingVerbs = new Set(['get', 'list', 'watch', 'patch', 'deletecollection']);

const subresourceActions = new Map<string, RecordedAction>([
  ['pods/exec', 'exec'],
  ['pods/attach', 'attach'],
  ['pods/portforward', 'port-forward'],
  ['pods/proxy', 'proxy'],
  ['services/proxy', 'proxy'],
  ['nodes/proxy', 'proxy'],
  ['serviceaccounts/token', 'token'],
  ['certificatesigningrequests/approval', 'certificate'],
]);

/** Calls of the control socket, and their equivalents below /kontiki. Backups hold all Secrets. */
const callActions = new Map<string, RecordedAction>([
  ['POST /snapshot', 'secret-read'],
  ['POST /backup/target', 'secret-read'],
  ['POST /tokens', 'token'],
  ['POST /members/add', 'token'],
  ['POST /join-token', 'token'],
  ['POST /kubeconfig', 'certificate'],
  ['POST /access/add', 'certificate'],
  ['POST /access/renew', 'certificate'],
  ['POST /access/revoke', 'revocation'],
  ['POST /tokens/revoke', 'revocation'],
  // Their effects are not in the history, or the leader writes them later.
  ...[
    ...['/members/auto', '/members/promote', '/members/demote', '/members/remove', '/reboot', '/reboot/change'],
    ...['/upgrade', '/upgrade/change', '/rotation', '/service-account-keys', '/sealing-keys'],
    ...['/backup', '/backups', '/backup/resume', '/manifests/prune'],
  ].map((path) => [`POST ${path}`, 'operation'] as const),
]);

const ownRoot = '/kontiki';

const imagePaths = new Set<string>([importPaths.commit, importPaths.remove, importPaths.prune, importPaths.pruneBuilds]);

/** They report what is wrong with a Secret, not its values. */
const diagnosisPaths = new Set([explainPath, '/why']);

const readsSecrets = ({ verb, group, resource }: Target) => resource === 'secrets' && group === '' && revealingVerbs.has(verb);

function actionOf(target: Target): RecordedAction | undefined {
  if (readsSecrets(target)) return 'secret-read';
  const action = target.subresource && subresourceActions.get(`${target.resource}/${target.subresource}`);
  return !action || (action === 'certificate' && target.verb === 'get') ? undefined : action;
}

/** They never use a user's certificate, which could have any name. */
const isBuiltIn = (user: User) => !user.certificate && (user.name === systemUser.name || nodeNameOf(user) !== undefined);

export interface RecorderOptions {
  record: Pick<AuditRecord, 'add'>;
  store: Pick<StoreReader, 'get'>;
  clock: Clock;
  programOf: (of: { request: IncomingMessage }) => string;
}

export class AuditRecorder {
  readonly #options: RecorderOptions;
  /** The latest request of each user for one of Kontiki's own paths, with the Secrets that it has read. */
  readonly #ownRequests = new WeakMap<User, { actor: Actor; path: string; read: Set<string> }>();

  readonly #repeated: RepeatedRequests;

  constructor(options: RecorderOptions) {
    this.#options = options;
    this.#repeated = new RepeatedRequests(options.clock);
  }

  /** A request for a resource has succeeded. A long-running one has begun. */
  served(line: RequestLine, request: IncomingMessage, target: Target): void {
    const action = actionOf(target) ?? (line.impersonated && 'impersonation');
    if (!action) return;
    const client = this.#repeated.clientOf(line, request);
    // One watch may be for several Secrets.
    if (target.verb !== 'watch' && this.#repeated.counts(client.find(line, request, 200))) return;
    const actor = this.#actorOf(line, request);
    if (!actor) return;

    const subject = subjectOf(target);
    // An agent's paths tell what was done. Those of pods and Services may hold credentials.
    if (action === 'proxy' && target.resource === 'nodes')
      subject.detail = line.path
        .split('/')
        .slice(6)
        .map((part) => `/${part}`)
        .join('');
    else if (action === 'exec') subject.detail = commandOf(line.query);
    else if (line.revision !== undefined) subject.detail = `at revision ${line.revision}`;
    const purged = line.method === 'POST' ? /^\/volumes\/([^/]+)\/purge$/.exec(subject.detail ?? '')?.[1] : undefined;
    const tally = purged
      ? this.#add('operation', actor, { resource: 'persistentvolumes', name: purged, detail: `purge on ${target.name}` })
      : this.#add(action, actor, subject);
    client.remember(line, request, 200, tally);
  }

  /** `user` may request a path that is no resource. From now on, `observing` attributes their reads to it. */
  entered(line: RequestLine, request: IncomingMessage, user: User): void {
    const isOwn = line.path.startsWith(`${ownRoot}/`);
    const actor = (isOwn || line.impersonated) && this.#actorOf(line, request);
    if (!actor) return;

    if (isOwn) this.#ownRequests.set(user, { actor, path: line.path, read: new Set() });
    // Discovery has dozens of paths.
    if (line.impersonated) this.#add('impersonation', actor, isOwn ? pathSubject(line) : { verb: 'discovery' });
  }

  /** A POST to one of Kontiki's own paths has succeeded. */
  posted(line: RequestLine, request: IncomingMessage, body: unknown): void {
    const actor = this.#actorOf(line, request);
    if (!actor) return;

    const control = body as { call?: unknown; body?: unknown } | undefined;
    if (line.path === `${ownRoot}/control`) this.#called(actor, String(control?.call), control?.body);
    else if (imagePaths.has(line.path)) this.#add('operation', actor, imageSubject(line, body));
    else this.#called(actor, `POST ${line.path.slice(ownRoot.length)}`, body);
  }

  /** A call of root on the control socket has succeeded. */
  calledByRoot(nodeName: string, call: string, body: unknown): void {
    this.#called({ user: rootOn(nodeName) }, call, body);
  }

  /** The system user, for a call of root on the control socket: `observing` attributes its reads to root. */
  userOfRoot(nodeName: string, path: string): User {
    const user = { ...systemUser };
    this.#ownRequests.set(user, { actor: { user: rootOn(nodeName) }, path, read: new Set() });
    return user;
  }

  /** Ignores all codes but 401 and 403. */
  failed(line: RequestLine, request: IncomingMessage, code: number, targetOf?: () => Target | undefined): void {
    if (code !== 401 && code !== 403) return;
    // This is how the dashboard finds out that it must show the sign-in form.
    if (line.path === '/ui/session' && line.method === 'GET') return;
    const client = this.#repeated.clientOf(line, request);
    if (this.#repeated.counts(client.isFlooding ? client.dropped : client.find(line, request, code))) return;
    const actor = this.#actorOf(line, request);
    if (!actor) return;
    if (client.isFlooding) {
      client.dropped = this.#add('dropped', { user: actor.user, as: actor.as && several }, { namespace: several });
      return;
    }

    const target = targetOf?.();
    const subject = target ? subjectOf(target) : pathSubject(line);
    subject.code = code;
    client.remember(line, request, code, this.#add('refused', actor, subject));
  }

  /** A user has signed in to the dashboard, or has got a link for that. */
  dashboard(action: 'sign-in' | 'token', request: IncomingMessage, user: string): void {
    const actor = { user, address: connectionOf(request)?.remoteAddress, program: this.#options.programOf({ request }) };
    this.#add(action, actor, { detail: action === 'token' ? 'sign-in link' : 'dashboard' });
  }

  /** For code that reads with the caller's permissions: records the reads of Secrets that `authorizer` allows. */
  observing(authorizer: Authorizer): Authorizer {
    return {
      decidePath: (attributes) => authorizer.decidePath(attributes),
      rulesFor: (user, namespace) => authorizer.rulesFor(user, namespace),
      decide: (attributes) => {
        const decision = authorizer.decide(attributes);
        const own = decision.allowed && readsSecrets(attributes) && this.#ownRequests.get(attributes.user);
        const key = own && `${attributes.namespace}/${attributes.name}`;
        if (own && key && !own.read.has(key)) {
          own.read.add(key);
          const verb = diagnosisPaths.has(own.path) ? checkVerb : attributes.verb;
          this.#add('secret-read', own.actor, { ...subjectOf(attributes), verb, detail: own.path });
        }
        return decision;
      },
    };
  }

  #called(actor: Actor, call: string, body: unknown): void {
    const action = callActions.get(call);
    if (!action) return;

    const detail = call.slice('POST '.length);
    const { name, who = name, names = name } = (body ?? {}) as Record<string, unknown>;
    if (action === 'secret-read') this.#add(action, actor, { verb: 'backup', resource: 'secrets', detail });
    else if (detail.startsWith('/access/') && typeof who === 'string')
      this.#add(action, actor, { resource: 'users', name: who, detail });
    else if (action === 'operation' && names !== undefined && names !== 'all')
      for (const node of [names].flat()) this.#add(action, actor, { resource: 'nodes', name: String(node), detail });
    else this.#add(action, actor, { detail });
  }

  /** Undefined for nodes and built-in controllers. */
  #actorOf({ caller }: RequestLine, request: IncomingMessage): Actor | undefined {
    const as = request.headers['impersonate-user'];
    if (caller && as === undefined && isBuiltIn(caller)) return undefined;

    const socket = connectionOf(request) as Partial<TLSSocket> | undefined;
    // A revoked certificate still proves whose it is.
    const certified = !caller && socket?.authorized ? socket.getPeerCertificate?.().subject?.CN : undefined;
    return {
      user: caller?.name ?? String(certified ?? anonymous.name),
      as: as === undefined ? undefined : textOfHeader(String(as)),
      address: socket?.remoteAddress,
      program: this.#options.programOf({ request }),
    };
  }

  #add(action: AuditEntry['action'], actor: Actor, subject: Subject): Tally {
    const { record, store, clock } = this.#options;
    const namespace = subject.namespace ? store.get(namespaceKey(subject.namespace)) : undefined;
    const nowMs = clock.wallMs();
    return record.add({
      action,
      user: cutText(actor.user, textLengthMax),
      as: bounded(actor.as),
      address: actor.address?.replace('::ffff:', ''),
      program: bounded(actor.program),
      verb: subject.verb,
      resource: bounded(subject.resource),
      subresource: bounded(subject.subresource),
      namespace: bounded(subject.namespace),
      namespaceUid: namespace && objectOf(namespace).metadata.uid,
      name: bounded(subject.name),
      detail: bounded(subject.detail),
      code: subject.code,
      firstMs: nowMs,
      lastMs: nowMs,
      count: 1,
    });
  }
}

/** Makes a copy: in V8, a substring keeps its whole URL or header in memory. */
const bounded = (text: string | undefined) => (text ? ` ${cutText(text, textLengthMax)}`.slice(1) : undefined);

function subjectOf({ verb, group, resource, subresource, namespace, name }: Target): Subject {
  return { verb, resource: group ? `${resource}.${group}` : resource, subresource, namespace, name };
}

function pathSubject({ method, path, query }: RequestLine): Subject {
  const namespace = path.startsWith(`${ownRoot}/`) ? query.get('namespace') : undefined;
  return { verb: method.toLowerCase(), namespace: namespace ?? undefined, detail: path };
}

function imageSubject({ path, query }: RequestLine, body: unknown): Subject {
  const { repository = query.get('repository'), tag = query.get('version') } = (body ?? {}) as Record<string, unknown>;
  const { group, resource } = importedImagesResource;
  const name = [repository, tag].filter(Boolean).join(':');
  return { resource: `${resource}.${group}`, namespace: query.get('namespace') ?? undefined, name, detail: path };
}

/** Only the program: arguments and variables may hold passwords, also if they are passed as one word by mistake. */
function commandOf(query: URLSearchParams): string | undefined {
  return /^[\w./+-]+(?=\s|$)/.exec(query.get('command') ?? '')?.[0];
}
