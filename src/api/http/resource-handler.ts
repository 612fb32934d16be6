/** Handles authorized resource requests: parses options and body, calls the registry, and encodes the response. */

import type { Readable } from 'node:stream';
import { slowLane, TimeSlicer } from '../../lib/async/time-slicer.ts';
import { isObject } from '../../lib/collections/json.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { DeleteOptions, PatchType } from '../../machinery/client/client.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { Verb } from '../../machinery/resources/kind.ts';
import { badRequest, notFound } from '../../machinery/values/status.ts';
import { isNamespaceKind } from '../admission/namespaces/namespace-lifecycle.ts';
import { LargeWrites, slowWriteBytes } from '../flow-control/large-writes.ts';
import { groupResource, type ResolvedKind, verbsOf } from '../objects/kind-table.ts';
import { keyOf, toStorage } from '../objects/stored-objects.ts';
import { forward } from '../proxy/forward.ts';
import { proxiedPath, proxyTarget } from '../proxy/targets.ts';
import { BundledWatches } from '../reads/bundled-watch.ts';
import { Entry, type ListResponse } from '../reads/read.ts';
import { methodNotAllowed, type Registry, unknownResource } from '../registry.ts';
import { type Exchange, searchOf, wholeConnectionOf } from '../requests/exchange.ts';
import type { RequestNotes } from '../requests/notes.ts';
import { WriteIds } from '../requests/relayed-write.ts';
import type { NamedTarget, Outcome, Target, WriteOptions } from '../requests/types.ts';
import type { User } from '../requests/user.ts';
import type { AgentConnector } from '../streams/agent-link.ts';
import { checkLogRequest, openPodLog } from '../streams/index.ts';
import { subresourceOf } from '../subresource-table.ts';
import type { Upstreams } from '../upstream/upstream.ts';
import { isUnclaimed } from '../writes/unclaimed-definitions.ts';
import { mediaType, readBody, unsupportedMediaType } from './body.ts';
import { decodeObject, decodePatch } from './decoding.ts';
import { type Form, isTrue, type NegotiatedRequest, nameOfView, negotiate } from './negotiation.ts';
import { checkInitialEvents, deleteOptions, integer, listRequest, programOf, writeOptions } from './options.ts';
import { type ObjectResponse, sendList, sendObject } from './responses.ts';
import { isPodStream, type ResourceRoute } from './routes.ts';
import { UnreadWatches } from './unread-watches.ts';
import { warningHeaders } from './warnings.ts';
import { type ConnectionBatch, WatchBatcher } from './watch-batcher.ts';
import { EncodedEvents, streamWatch, type WatchOutput, watchTimeoutMs } from './watch-stream.ts';

const patchTypes: Record<string, PatchType> = {
  'application/json-patch+json': 'json',
  'application/merge-patch+json': 'merge',
  'application/strategic-merge-patch+json': 'strategic',
  'application/apply-patch+yaml': 'apply',
};

function patchTypeOf(exchange: Exchange, { kind }: ResolvedKind): PatchType {
  const contentType = mediaType(exchange.header('content-type'));
  // Custom resources do not support strategic merge patches, since only apply knows how their lists merge.
  const offered = Object.entries(patchTypes).filter(([, one]) => one !== 'strategic' || kind.definitionKey === undefined);
  const type = offered.find(([name]) => name === contentType)?.[1];
  if (!type) throw unsupportedMediaType(offered.map(([name]) => name));
  return type;
}

const optionsKinds: Record<string, string | undefined> = { create: 'CreateOptions', patch: 'PatchOptions' };

export interface ResourceRequest {
  exchange: Exchange;
  route: ResourceRoute;
  verb: string;
  user: User;
  /** Aborted on client disconnect, timeout or server shutdown. */
  signal: AbortSignal;
  /** See Target. */
  lane?: string | undefined;
  /** The audit's notes, if auditing is on. */
  notes?: RequestNotes | undefined;
  /** Called when a watch has sent its initial events. */
  onWatching?: (() => void) | undefined;
  /** Cached by `formOf`. */
  form?: Form;
}

export class ResourceHandler {
  readonly #registry: Registry;
  readonly #agents: AgentConnector;
  readonly #upstreams: Upstreams;
  readonly #logger: Logger;
  readonly #encoded = new EncodedEvents();
  readonly #watchBatcher = new WatchBatcher();
  readonly #bundles: BundledWatches;
  /** Time slicing for watch events and long lists. */
  readonly #slicer: TimeSlicer;
  readonly #unread: UnreadWatches;
  readonly #largeWrites: LargeWrites;

  constructor(options: { registry: Registry; agents: AgentConnector; upstreams: Upstreams; logger: Logger }) {
    this.#upstreams = options.upstreams;
    this.#registry = options.registry;
    this.#bundles = new BundledWatches(options.registry.context);
    this.#slicer = new TimeSlicer(options.registry.context.clock);
    this.#unread = new UnreadWatches(options.registry.context.clock);
    this.#largeWrites = new LargeWrites(options.registry.context.clock);
    this.#agents = options.agents;
    this.#logger = options.logger;
  }

  async handle(request: ResourceRequest): Promise<void> {
    const { route, user, verb, signal, lane, notes } = request;
    const { resolved, name, subresource } = route;
    if (!resolved) return this.#bindings(request);
    if (route.namespace !== undefined && !resolved.kind.namespaced && !isNamespaceKind(resolved.kind)) throw unknownResource();
    const namespace = resolved.kind.namespaced ? route.namespace : undefined;
    const program = programOf(request.exchange);
    const target: Target = { resolved, namespace, user, program, signal, lane, notes, ids: idsOf(request) };
    const main = subresource === undefined;
    if (main && !verbsOf(resolved.kind).includes(verb as Verb)) throw methodNotAllowed();
    if (resolved.version.deprecation) request.exchange.addHeader('warning', warningHeaders([resolved.version.deprecation]));
    if (name === undefined) return this.#collection(request, target);
    if (resolved.kind.namespaced && target.namespace === undefined) throw unknownResource();
    const named: NamedTarget = { ...target, name, ...(subresource ? { subresource } : {}) };
    if (subresource === 'log' && verb === 'get' && resolved.kind.subresources?.includes('log')) return this.#log(request, named);
    if (subresource === 'proxy' && resolved.kind.subresources?.includes('proxy')) return this.#proxy(request, named);
    return this.#object(request, named);
  }

  async #proxy({ exchange, signal }: ResourceRequest, target: NamedTarget): Promise<void> {
    const { method, path, request } = exchange;
    const forwarding = await proxyTarget(this.#registry, target, { method, path, search: searchOf(request) });
    if (proxiedPath(path) === '' && (method === 'GET' || method === 'HEAD')) {
      // Relative links in the page must resolve through the proxy, too.
      exchange.relay(301, { location: `${path}/${searchOf(request)}` });
      return exchange.end();
    }
    return forward(this.#upstreams, exchange, forwarding, signal);
  }

  async #collection(request: ResourceRequest, target: Target): Promise<void> {
    const { exchange, verb } = request;
    switch (verb) {
      case 'list':
        return this.#list(request, target);
      case 'watch':
        return this.#watch(request, target);
      case 'create': {
        if (target.resolved.kind.namespaced && target.namespace === undefined) throw methodNotAllowed();
        formOf(request);
        const options = writeOptions(exchange, 'CreateOptions');
        return this.#write(request, target, options, async (body, to) =>
          this.#registry.create(to, await decodeObject(body, exchange, to.resolved.kind.kind, options), options),
        );
      }
      case 'deletecollection': {
        if (target.resolved.kind.namespaced && target.namespace === undefined) throw methodNotAllowed();
        return this.#deleteCollection(request, target);
      }
      default:
        throw methodNotAllowed();
    }
  }

  async #object(request: ResourceRequest, target: NamedTarget): Promise<void> {
    const { exchange, verb } = request;
    const { subresource, resolved } = target;
    if (verb === 'watch') return this.#watch(request, target);
    if (isPodStream(request.route) && (verb === 'get' || verb === 'create')) {
      await this.#registry.get({ ...target, subresource: undefined });
      throw badRequest('Upgrade request required');
    }
    formOf(request);
    if (verb === 'get') {
      const found = await this.#registry.get(target, exchange.query.get('resourceVersion') ?? undefined);
      if (seesOnlyClaimed(target) && isUnclaimed(resolved.kind, found.object)) {
        throw notFound(groupResource(resolved.kind), target.name);
      }
      return this.#sendObject(request, target, 200, found.entry ?? found);
    }
    if (verb === 'delete') {
      const options = await deleteOptions(exchange);
      const outcome = await this.#registry.delete(target, options);
      return this.#sendOutcome(request, target, { warnings: deletionWarnings(resolved, options) }, outcome);
    }
    const options = writeOptions(exchange, optionsKinds[verb] ?? 'UpdateOptions');
    if (verb === 'patch') {
      const type = patchTypeOf(exchange, resolved);
      return this.#write(request, target, options, async (body, to) =>
        this.#registry.patch(to, { type, body: await decodePatch(body, exchange, type, options) }, options),
      );
    }
    const { body: own } = (subresource && subresourceOf(resolved.kind, subresource)) || {};
    return this.#write(request, target, options, async (bytes, to) => {
      const body = await decodeObject(bytes, exchange, own?.gvk.kind ?? resolved.kind.kind, options);
      if (verb === 'update') return this.#registry.update(to, body, options);
      if (verb !== 'create' || !subresource) throw methodNotAllowed();
      return this.#registry.createSubresource(to, body, options);
    });
  }

  /** POST to `bindings`: the older way to bind, with the pod's name in the body. */
  async #bindings(request: ResourceRequest): Promise<void> {
    const { exchange, route, verb, user, signal, notes } = request;
    const pods = this.#registry.context.table.find('', route.version, 'pods');
    if (!pods || route.group !== '' || route.resource !== 'bindings' || verb !== 'create') throw unknownResource();
    formOf(request);
    const bytes = await readBody(exchange);
    await this.#registry.context.turns.next(request.lane);
    const body = await decodeObject(bytes, exchange, 'Binding');
    const name = isObject(body) && isObject(body.metadata) ? body.metadata.name : undefined;
    if (typeof name !== 'string' || !name || !route.namespace) throw badRequest('a Binding needs metadata.name and a namespace');
    const target: NamedTarget = {
      resolved: pods,
      namespace: route.namespace,
      user,
      signal,
      notes,
      name,
      subresource: 'binding',
      ids: idsOf({ exchange, verb }),
    };
    const options = writeOptions(exchange, 'CreateOptions');
    const outcome = await this.#registry.createSubresource(target, body, options);
    await this.#sendOutcome(request, target, options, outcome);
  }

  async #list({ exchange }: ResourceRequest, target: Target): Promise<void> {
    const form = negotiate(exchange, target.resolved);
    integer(exchange.query.get('timeoutSeconds'));
    checkInitialEvents(exchange, false);
    const response = await this.#registry.list(target, listRequest(exchange));
    await this.#sendList(exchange, target, form, response);
  }

  async #watch({ exchange, route, signal, onWatching }: ResourceRequest, target: Target): Promise<void> {
    const watch = await this.#prepareWatch(exchange, { route, signal, onWatching }, target);
    await watch(exchange, this.#watchBatcher.batchOf(wholeConnectionOf(exchange.request)));
  }

  /** A watch over a WebSocket. Returns the function that runs it, to be called after the handshake. StatusError as for any watch. */
  async watchFor(
    requested: NegotiatedRequest,
    { route, user, signal }: Omit<ResourceRequest, 'exchange'>,
  ): Promise<(output: WatchOutput) => Promise<void>> {
    const { resolved, namespace } = route;
    if (!resolved || route.subresource || !verbsOf(resolved.kind).includes('watch')) throw methodNotAllowed();
    const within = resolved.kind.namespaced ? namespace : undefined;
    return this.#prepareWatch(requested, { route, signal }, { resolved, namespace: within, user, signal });
  }

  async #prepareWatch(
    requested: NegotiatedRequest,
    { route, signal, onWatching }: Pick<ResourceRequest, 'route' | 'signal' | 'onWatching'>,
    target: Target,
  ): Promise<(output: WatchOutput, gathering?: ConnectionBatch) => Promise<void>> {
    const form = negotiate(requested, target.resolved);
    const { query } = requested;
    const list = listRequest(requested);
    checkInitialEvents(requested, true);
    const byName = route.name === undefined ? undefined : `metadata.name=${route.name}`;
    const fieldSelector = [list.fieldSelector, byName].filter(Boolean).join(',');
    const initial = query.get('sendInitialEvents');
    const timing = {
      allowWatchBookmarks: isTrue(query.get('allowWatchBookmarks')),
      timeoutMs: watchTimeoutMs(integer(query.get('timeoutSeconds')), this.#registry.context.random),
    };
    const prepared = route.objects
      ? await this.#bundles.prepare(target, route.objects, timing)
      : await this.#registry.watch(target, {
          ...list,
          fieldSelector,
          ...(initial === null ? {} : { sendInitialEvents: isTrue(initial) }),
          ...timing,
        });
    const { resolved, lane } = target;
    const { clock } = this.#registry.context;
    const shared = { encoded: this.#encoded, unread: this.#unread, turns: this.#slicer, lane, clock };
    const isSelection = fieldSelector !== '' || list.labelSelector !== '' || route.objects !== undefined;
    const collection = `${resolved.kind.group}/${resolved.kind.plural}/${target.namespace ?? ''}/${nameOfView(form.view)}`;
    const ofNodes = resolved.kind.plural === 'nodes' ? 'nodes' : 'routes';
    const pace = form.view.type === 'network' ? ofNodes : 'usual';
    return (exchange, gathering) => {
      const batch = isSelection ? undefined : this.#watchBatcher.enter(collection, pace);
      const over = streamWatch({ exchange, prepared, resolved, form, batch, gathering, signal, onWatching, ...shared });
      return over.finally(() => batch?.leave());
    };
  }

  async #deleteCollection({ exchange }: ResourceRequest, target: Target): Promise<void> {
    const form = negotiate(exchange, target.resolved);
    const options = await deleteOptions(exchange);
    const warnings = deletionWarnings(target.resolved, options);
    if (warnings.length > 0) exchange.addHeader('warning', warningHeaders(warnings));
    const { items, resourceVersion } = await this.#registry.deleteCollection(target, listRequest(exchange), options);
    const entries = items.map((object) => Entry.made(toStorage(target.resolved, object)));
    const response = { entries, revision: Number(resourceVersion) };
    await this.#sendList(exchange, target, form, response);
  }

  async #log({ exchange, signal }: ResourceRequest, target: NamedTarget): Promise<void> {
    const { object } = await this.#registry.get({ ...target, subresource: undefined });
    const pod = object as Pod;
    if (!pod.spec?.nodeName) {
      checkLogRequest(pod, exchange.query);
      return exchange.send(204, 'text/plain', Buffer.alloc(0));
    }
    const log: Readable = await openPodLog(pod, exchange.query, { agents: this.#agents, signal });
    signal.addEventListener('abort', () => log.destroy(), { once: true });
    exchange.open(200, 'text/plain; charset=utf-8');
    try {
      for await (const chunk of log) {
        if (exchange.signal.aborted) break;
        if (!exchange.write(chunk as Buffer)) await exchange.drained();
      }
      exchange.end();
    } catch (error) {
      this.#logger.debug({ error, pod: target.name }, 'a log stream ended early');
      exchange.destroy();
    }
  }

  /** Reads the body, and waits for the write's turn. `write` gets the target with the lane for its size. */
  async #write<T extends Target & { name?: string }>(
    request: ResourceRequest,
    target: T,
    options: WriteOptions,
    write: (body: Buffer, target: T) => Promise<Outcome>,
  ): Promise<void> {
    const { store, turns } = this.#registry.context;
    const { resolved, namespace, name, user } = target;
    const body = await readBody(request.exchange);
    const stored = name === undefined ? undefined : store.get(keyOf(resolved.kind, namespace, name));
    const bytes = body.length + (stored?.value.length ?? 0);
    const sized = bytes < slowWriteBytes ? target : { ...target, lane: slowLane(target.lane) };

    return this.#largeWrites.run(user.name, bytes, request.signal, async () => {
      // Dozens of requests may have arrived at the same moment.
      await turns.next(sized.lane);
      await this.#sendOutcome(request, sized, options, write(body, sized));
    });
  }

  async #sendOutcome(
    request: ResourceRequest,
    target: Target,
    options: Pick<WriteOptions, 'warnings'>,
    write: Outcome | Promise<Outcome>,
  ): Promise<void> {
    let outcome: Outcome;
    try {
      outcome = await write;
    } finally {
      // A misspelled field is often the cause of a refusal.
      if (options.warnings.length > 0) request.exchange.addHeader('warning', warningHeaders(options.warnings));
    }
    // Dozens of writes may have completed at the same moment.
    await this.#registry.context.turns.next(target.lane ?? request.lane);
    await this.#sendObject(request, target, outcome.code, outcome);
  }

  #sendObject(request: ResourceRequest, { resolved }: Target, code: number, result: ObjectResponse): Promise<void> {
    return sendObject(request.exchange, { form: formOf(request), resolved, code, result, nowMs: this.#now() });
  }

  #sendList(exchange: Exchange, { resolved, lane }: Target, form: Form, result: ListResponse): Promise<void> {
    return sendList(exchange, { form, resolved, result, nowMs: this.#now(), turns: this.#slicer, lane });
  }

  #now(): number {
    return this.#registry.context.clock.wallMs();
  }
}

/**
 * The format of a single-object response. Checked before the write, so that an unsupported Accept header changes nothing.
 * Create-only resources (reviews, tokens, evictions) have no table.
 */
function formOf(request: ResourceRequest): Form {
  request.form ??= negotiateObject(request);
  return request.form;
}

function negotiateObject({ exchange, route: { resolved, subresource }, verb }: ResourceRequest): Form {
  const tables =
    verb !== 'create' || (subresource === undefined && resolved !== undefined && verbsOf(resolved.kind).includes('get'));
  return negotiate(exchange, resolved, { tables });
}

const deletionWarnings = ({ kind }: ResolvedKind, { propagationPolicy }: DeleteOptions): string[] =>
  kind.propagationWarning && !propagationPolicy ? [kind.propagationWarning] : [];

/**
 * Helm refuses to install a chart if one of its objects exists without the release's labels. So built-in objects are hidden from
 * Helm until they are claimed. Flux's helm-controller and Terraform's provider run the same code.
 */
function seesOnlyClaimed({ program = '' }: Target): boolean {
  return /\bhelm\b/i.test(program);
}

/** Deletecollection consists of many writes, so it has no ids. */
const idsOf = ({ exchange: { relayed }, verb }: Pick<ResourceRequest, 'exchange' | 'verb'>) =>
  relayed && verb !== 'deletecollection' ? new WriteIds(relayed) : undefined;
