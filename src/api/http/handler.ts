/**
 * Handles every request: authenticate, route, authorize, execute. Every error becomes a Status; unexpected ones are logged and returned as
 * internal errors.
 */
import type { IncomingMessage } from 'node:http';
import { TimeSlicer } from '../../lib/async/time-slicer.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { asBuffer } from '../../lib/text/bytes.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { Deadlines } from '../../lib/time/deadlines.ts';
import { parseFieldSelector } from '../../machinery/objects/selectors.ts';
import { podMetrics } from '../../machinery/resources/resources.ts';
import { badRequest, failure, internalError, StatusError, serviceUnavailable } from '../../machinery/values/status.ts';
import type { ClusterStore } from '../../store/types.ts';
import { impersonated, impersonates, type RequestAttributes } from '../access/impersonation.ts';
import { isFromDashboard } from '../access/page-request.ts';
import type { Aggregator } from '../aggregation/aggregator.ts';
import type { AuditOptions, RequestAudit } from '../audit/audit.ts';
import type { AuditRecorder } from '../audit/recorder.ts';
import type { FlowControl, ReleaseSeats, SeatRequest } from '../flow-control/flow-control.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { forward } from '../proxy/forward.ts';
import { methodNotAllowed, unknownResource } from '../registry.ts';
import {
  type Authorizer,
  type Decision,
  onlyName,
  pathRefusal,
  type ResourceAttributes,
  requireAccess,
} from '../requests/authorization.ts';
import { type Exchange, type RequestLine, searchOf } from '../requests/exchange.ts';
import { relayedWrite, unknownOutcome } from '../requests/relayed-write.ts';
import type { OwnPath, OwnPaths } from '../requests/types.ts';
import type { User } from '../requests/user.ts';
import type { Upstreams } from '../upstream/upstream.ts';
import { type Auditing, beginAudit, observeExchange } from './auditing.ts';
import { readBody } from './body.ts';
import type { FixedPaths } from './fixed-paths.ts';
import { holdConnection } from './held-connections.ts';
import { countRequest } from './metrics/metrics.ts';
import { isNetworkView, isTrue } from './negotiation.ts';
import { lateResponseMs, RequestDeadline, type RequestTimers } from './request-deadline.ts';
import { callerTimeoutMs } from './request-timeout.ts';
import { requestWidth } from './request-width.ts';
import type { ResourceHandler } from './resource-handler.ts';
import { sendJson, sendStatus } from './responses.ts';
import { isPodStream, leadsToPod, parseResourcePath, type ResourceRoute, verbOf, watchedObjectsOf } from './routes.ts';
import { warningHeaders } from './warnings.ts';

/** The limit for all requests but watches, logs and streams. Slower ones get 504, or are reset if their response has begun. */
const requestTimeoutMs = 60_000;
/** A client with more unread bytes of a streamed query is disconnected. */
const unreadBytesMax = 1024 * 1024;

export interface HandlerOptions {
  onRefused?: (attributes: ResourceAttributes) => void;
  table: KindTable;
  store: ClusterStore;
  authorizer: Authorizer;
  resources: ResourceHandler;
  fixed: FixedPaths;
  aggregator: Aggregator;
  upstreams: Upstreams;
  clock: Clock;
  logger: Logger;
  /** Default: no auditing. */
  audit?: AuditOptions | undefined;
  /** Default: there is no audit record. */
  recorder?: AuditRecorder | undefined;
  closing: AbortSignal;
  /** Default: only Kubernetes' paths are served. */
  own?: OwnPaths;
  flowControl: FlowControl;
  /** Optional warnings for the user, added to responses. */
  notices?: { next(user: User): string | undefined };
}

/** Authenticates a request by its connection and headers. Rejects with StatusError 401. */
export type Authenticate = (signal: AbortSignal) => Promise<User> | User;

export interface AuthorizedRoute {
  route: ResourceRoute;
  verb: string;
  attributes: Exclude<RequestAttributes, { path: string }>;
}

/** A request that is being served. */
interface Serving {
  exchange: Exchange;
  user: User;
  signal: AbortSignal;
  deadline: RequestDeadline;
  /** Makes it a long-running request, without a deadline. */
  lasts: () => void;
  audit: RequestAudit | undefined;
}

export class RequestHandler {
  readonly #options: HandlerOptions;
  readonly #auditing: Auditing | undefined;
  /** Long-running requests: watches, logs and proxied requests. Composite signals would cost more than the rest of this class. */
  readonly #longRunning = new Set<AbortController>();
  /** Time-slices a burst of requests from one packet. Separate from other work, so that requests need not wait for all of it. */
  readonly #slicer: TimeSlicer;
  readonly #timers: RequestTimers;

  constructor(options: HandlerOptions) {
    const { closing, audit, table, clock } = options;
    this.#options = options;
    this.#slicer = new TimeSlicer(clock, { keepsUp: true });
    this.#timers = { request: new Deadlines(clock, requestTimeoutMs), lateResponse: new Deadlines(clock, lateResponseMs) };
    this.#auditing = audit && { audit, table, clock };
    closing.addEventListener('abort', () => {
      this.#timers.request.stop();
      this.#timers.lateResponse.stop();
      for (const request of this.#longRunning) request.abort(closing.reason);
    });
  }

  /** Starts at once if the time slice allows, otherwise after earlier requests: a thousand may arrive in one packet. */
  inTurn(begin: () => void, fromMember: boolean): void {
    if (this.#slicer.over()) void this.#slicer.next(laneOf(fromMember)).then(begin);
    else begin();
  }

  /** Always responds; never rejects. */
  async handle(exchange: Exchange, authenticate: Authenticate, fromMember = false): Promise<void> {
    // HTTP/2 requests have already been time-sliced.
    if (exchange.request.httpVersionMajor < 2 && this.#slicer.over()) await this.#slicer.next(laneOf(fromMember));
    const { clock } = this.#options;
    const request = new AbortController();
    const { signal } = request;
    const deadline = new RequestDeadline(exchange, this.#timers, request);
    deadline.start();
    let done = false;
    exchange.whenOver((reason) => {
      this.#longRunning.delete(request);
      // Aborting a finished request would only take time, and a thousand watches may end with one connection.
      if (!done) this.inTurn(() => request.abort(reason), fromMember);
    });
    const lasts = () => {
      deadline.cancel();
      this.#trackLongRunning(request);
    };
    const audit = this.audit(exchange, exchange.request);
    if (audit) observeExchange(audit, exchange, clock);
    try {
      if (fromMember) exchange.relayed = relayedWrite(exchange.request);
      const user = await this.identify(exchange, exchange.request, authenticate, signal, audit);
      const notice = isFromDashboard(exchange.request) ? undefined : this.#options.notices?.next(user);
      if (notice !== undefined) exchange.addHeader('warning', warningHeaders([notice]));
      await this.#serve({ exchange, user, signal, deadline, lasts, audit });
    } catch (error) {
      await this.#fail(exchange, exchange.late ?? error, audit);
    } finally {
      done = true;
    }
  }

  /** Serves a dashboard request that is not for the API. Always responds; never rejects. */
  async handlePage(exchange: Exchange, serve: () => Promise<void>): Promise<void> {
    new RequestDeadline(exchange, this.#timers).start();
    try {
      await serve();
    } catch (error) {
      await this.#fail(exchange, error, undefined);
    }
  }

  /** Long-running requests are aborted when the server closes. All others may finish. */
  #trackLongRunning(request: AbortController): void {
    const { closing } = this.#options;
    if (closing.aborted) request.abort(closing.reason);
    else this.#longRunning.add(request);
  }

  /** The user of the request: the authenticated one, or the one they impersonate. StatusError 401 or 403. */
  async identify(
    line: RequestLine,
    request: IncomingMessage,
    authenticate: Authenticate,
    signal: AbortSignal,
    audit?: RequestAudit,
  ): Promise<User> {
    const caller = await authenticate(signal);
    line.caller = caller;
    audit?.by(caller);
    if (!impersonates(request.headers)) return caller;
    const requested = () => this.#requested(line)?.attributes ?? pathAttributes(line);
    const { user, constraint } = impersonated(caller, request.rawHeaders, requested, this.#options.authorizer);
    line.impersonated = user;
    audit?.setImpersonatedUser(user, constraint);
    return user;
  }

  /** The audit of a request; undefined when auditing is off. */
  audit(line: RequestLine, request: IncomingMessage): RequestAudit | undefined {
    return beginAudit(this.#auditing, line, request);
  }

  /** The connection is about to be upgraded. */
  switched(audit: RequestAudit): void {
    audit.started(this.#options.clock.wallMs(), 101);
  }

  ended(audit: RequestAudit, code: number | undefined): void {
    audit.complete(this.#options.clock.wallMs(), code);
  }

  /** For the audit record: the request has succeeded, or a long-running one has begun. */
  served(line: RequestLine, request: IncomingMessage, { route, attributes }: AuthorizedRoute): void {
    const { recorder } = this.#options;
    if (!route.objects) recorder?.served(line, request, attributes);
    else for (const { namespace, name } of route.objects) recorder?.served(line, request, { ...attributes, namespace, name });
  }

  /** For the audit record: the request gets this error. */
  failed(line: RequestLine, request: IncomingMessage, { code }: StatusError): void {
    this.#options.recorder?.failed(line, request, code, () => {
      try {
        return this.#requested(line)?.attributes;
      } catch {
        // An invalid request is recorded by its path.
        return undefined;
      }
    });
  }

  /** Finds the requested resource; undefined for other paths. StatusError 403 when the user is not allowed. */
  async authorize(
    line: RequestLine,
    user: User,
    signal: AbortSignal,
    audit?: RequestAudit,
  ): Promise<AuthorizedRoute | undefined> {
    const { table, authorizer, store } = this.#options;
    const requested = this.#requested(line);
    if (!requested) return undefined;
    const { route, verb } = requested;
    const attributes = { ...requested.attributes, user };
    const decided = (decision: Decision) => {
      audit?.decided(decision);
      if (!decision.allowed) this.#options.onRefused?.(attributes);
    };
    const objects = watchedObjectsOf(route, verb, line.query);
    if (objects) {
      for (const { namespace, name } of objects) requireAccess(authorizer, { ...attributes, namespace, name }, decided);
      return { ...requested, route: { ...route, objects } };
    }
    requireAccess(authorizer, attributes, decided);
    // A WebSocket begins with GET, but whoever may only read must not get a shell.
    if (verb === 'get' && isPodStream(route)) requireAccess(authorizer, { ...attributes, verb: 'create' }, decided);
    if (route.resolved || route.group === '') return requested;
    // The kind may have just been defined through another peer.
    await store.barrier(signal);
    return { ...requested, route: parseResourcePath(line.path, table) ?? route };
  }

  /** The requested resource and its authorization attributes; undefined for other paths. */
  #requested({ method, path, query }: RequestLine): AuthorizedRoute | undefined {
    const route = parseResourcePath(path, this.#options.table);
    if (!route) return undefined;
    const verb = verbOf(method, route, { watch: isTrue(query.get('watch')) });
    if (verb === undefined) throw methodNotAllowed();
    const { group, resource, subresource, namespace } = route;
    const fieldSelector = selects.has(verb) ? parseFieldSelector(query.get('fieldSelector') ?? '') : [];
    const name = route.name ?? onlyName(fieldSelector);
    const networkOnly = isNetworkView(query);
    return { route, verb, attributes: { verb, group, resource, subresource, namespace, name, fieldSelector, networkOnly } };
  }

  async #serve(serving: Serving): Promise<void> {
    const { exchange, user, signal, deadline, lasts, audit } = serving;
    const { resources, aggregator, upstreams, clock, store, flowControl } = this.#options;
    const startMs = clock.monotonicMs();
    const requested = await this.authorize(exchange, user, signal, audit);
    if (!requested) return this.#servePath(serving);
    const { route, verb } = requested;
    const long = verb === 'watch' || route.subresource === 'log' || route.subresource === 'proxy';
    if (long) lasts();
    else this.#applyCallerTimeout(serving);
    if (route.subresource === 'proxy') exchange.stalls = this.#timers.request;
    if (leadsToPod(route)) exchange.whenOver(holdConnection(exchange.request, clock));
    const counted = countRequest({ route, verb, long, dryRun: exchange.query.has('dryRun'), apply: isApply(exchange) });
    const sinceStart = () => (clock.monotonicMs() - startMs) / 1000;
    let code: number | undefined;
    let waited = 0;
    let leave: ReleaseSeats | undefined;
    const request = { user, verb, path: exchange.path, resource: route };
    const rule = flowControl.ruleOf(request);
    try {
      // Watches need seats only for their initial events; logs and proxied requests need none.
      if (!long || verb === 'watch') {
        const width = requestWidth(store.local, route, verb, () => exchange.query);
        leave = await this.#enter(exchange, { rule, request, width }, signal);
        if (long) leave = this.#untilDeadline(leave);
      }
      waited = sinceStart();
      if (long) this.served(exchange, exchange.request, requested);
      // The metrics API is the only built-in group that an extension server can replace.
      const isLocal = route.resolved && route.resolved.kind.group !== podMetrics.group;
      const elsewhere = isLocal ? undefined : aggregator.forwarding(exchange.path, searchOf(exchange.request), user);
      // Proxied requests and deletecollection are not one write, so they cannot be retried safely.
      const once = !elsewhere && route.subresource !== 'proxy' && verb !== 'deletecollection';
      if (exchange.relayed && exchange.relayed.attempt > 1 && !once) throw unknownOutcome('it cannot be retried safely');
      if (elsewhere) {
        // The end of an extension server's initial events is not visible here.
        if (long) leave?.();
        await forward(upstreams, exchange, elsewhere, signal);
      } else {
        const lane = rule.level.name;
        await resources.handle({ exchange, route, verb, user, signal, lane, notes: audit?.notes, onWatching: leave });
      }
    } catch (error) {
      code = error instanceof StatusError ? error.code : 500;
      throw error;
    } finally {
      leave?.();
      // A response that broke off has delivered its first part.
      if (!long && (code === undefined || exchange.started)) this.served(exchange, exchange.request, requested);
      // The end of a log waits for its reader, who may use a pager.
      if (long && route.subresource !== 'log') deadline.start();
      // Without a code the client disconnected before the response.
      counted.end(code ?? exchange.code ?? 0, sinceStart(), waited);
    }
  }

  /** StatusError 400 if the caller's timeout is invalid. */
  #applyCallerTimeout({ exchange, deadline }: Serving): void {
    const timeoutMs = callerTimeoutMs(exchange.query);
    if (timeoutMs <= 0 || timeoutMs >= requestTimeoutMs) return;

    const timer = this.#options.clock.setTimer(timeoutMs, () => deadline.expire());
    exchange.whenOver(() => timer.cancel());
  }

  /** A watch whose client does not read its initial events goes on without its seats. */
  #untilDeadline(leave: ReleaseSeats): ReleaseSeats {
    const timer = this.#timers.request.add(leave);
    return () => {
      timer.cancel();
      leave();
    };
  }

  /** Serves a non-resource path. */
  async #servePath({ exchange, user, signal, lasts, audit }: Serving): Promise<void> {
    const { authorizer, fixed, aggregator, upstreams, own, flowControl, recorder } = this.#options;
    const { method, path } = exchange;
    const attributes = { ...pathAttributes(exchange), user };
    const refusal = pathRefusal(authorizer, attributes, (decision) => audit?.decided(decision));
    if (refusal) throw refusal;
    recorder?.entered(exchange, exchange.request, user);
    const { get, follow, post, takesBytes } = own?.get(path) ?? {};
    const order = method === 'POST' ? post : undefined;
    // Kontiki's own paths define their own parameters.
    if (!get && !post) callerTimeoutMs(exchange.query);
    if (!order && method !== 'GET' && method !== 'HEAD') throw methodNotAllowed();
    const request = { ...attributes, resource: undefined };
    const leave = await this.#enter(exchange, { rule: flowControl.ruleOf(request), request, width: 1 }, signal);
    const respond = async (response: object | AsyncIterable<Uint8Array>) => {
      if (!(Symbol.asyncIterator in response)) return sendJson(exchange, 200, response);
      lasts();
      leave();
      return exchange.stream(200, 'application/octet-stream', whileWanted(response, signal));
    };
    try {
      if (order) {
        const bytes = await readBody(exchange);
        const body = takesBytes ? bytes : jsonIn(bytes);
        const response = await order(body, signal, { exchange, user });
        recorder?.posted(exchange, exchange.request, body);
        return await respond(response);
      }
      const elsewhere = aggregator.forwarding(path, searchOf(exchange.request), user);
      if (elsewhere) await forward(upstreams, exchange, elsewhere, signal);
      else if (follow && isTrue(exchange.query.get('watch'))) {
        lasts();
        await streamLiveQuery(follow, exchange, user, signal, leave);
      } else if (get) await respond(await get(user, exchange.query, signal));
      else if (!(await fixed.serve(exchange))) throw unknownResource();
    } finally {
      leave();
    }
  }

  /** Waits for seats at the request's priority level, and names the level in the response headers. */
  #enter(exchange: Exchange, seatRequest: SeatRequest, signal: AbortSignal): ReleaseSeats | Promise<ReleaseSeats> {
    const { rule } = seatRequest;
    // In a new cluster the objects are not stored yet and have no uid.
    if (rule.schema.uid) exchange.setHeader('x-kubernetes-pf-flowschema-uid', rule.schema.uid);
    if (rule.levelUid) exchange.setHeader('x-kubernetes-pf-prioritylevel-uid', rule.levelUid);
    return this.#options.flowControl.enter(seatRequest, signal);
  }

  async #fail(exchange: Exchange, error: unknown, audit: RequestAudit | undefined): Promise<void> {
    if (error instanceof StatusError) this.failed(exchange, exchange.request, error);
    if (exchange.over) return;
    const status = this.statusOf(exchange, error);
    audit?.failed(status.status);
    if (exchange.started) return exchange.destroy();
    try {
      await sendStatus(exchange, status);
    } catch (cause) {
      this.#options.logger.debug({ error: cause, path: exchange.path }, 'failed to send an error response to the client');
      exchange.destroy();
    }
  }

  statusOf({ method, path }: RequestLine, error: unknown): StatusError {
    const { closing, logger } = this.#options;
    if (error instanceof StatusError) return error;
    if (closing.aborted) return serviceUnavailable('the server is shutting down');
    if (errorCode(error) === 'ClusterKeyMissing') return serviceUnavailable(errorMessage(error));
    if (errorCode(error) === 'TransactionTooLarge') return failure(413, 'RequestEntityTooLarge', errorMessage(error));
    logger.error({ error, method, path }, 'a request failed with an internal error');
    return internalError(errorMessage(error));
  }
}

/**
 * Chosen before authentication. When hundreds of workers reconnect, their agents send thousands of lists, and clients must not
 * wait for those.
 */
const laneOf = (fromMember: boolean) => (fromMember ? 'members' : 'clients');

function jsonIn(body: Buffer): unknown {
  if (body.length === 0) return undefined;
  try {
    return JSON.parse(body.toString('utf8'));
  } catch {
    throw badRequest('the body is not JSON');
  }
}

async function* whileWanted(bytes: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncGenerator<Buffer> {
  for await (const chunk of bytes) {
    signal.throwIfAborted();
    yield asBuffer(chunk);
  }
}

/** Verbs with selectors in the query. */
const selects = new Set(['list', 'watch', 'deletecollection']);

/** `onFirst` is called with the first result. */
async function streamLiveQuery(
  liveQuery: NonNullable<OwnPath['follow']>,
  exchange: Exchange,
  user: User,
  signal: AbortSignal,
  onFirst: () => void,
): Promise<void> {
  await liveQuery(user, exchange.query, signal, (line) => {
    if (!exchange.started) {
      exchange.open(200, 'application/json');
      onFirst();
    }
    if (exchange.pendingBytes > unreadBytesMax) exchange.destroy();
    else exchange.write(line);
  });
  exchange.end();
}

const pathAttributes = ({ method, path }: RequestLine) => ({ verb: method.toLowerCase(), path });

const isApply = (exchange: Exchange) => exchange.method === 'PATCH' && exchange.header('content-type').includes('apply-patch');
