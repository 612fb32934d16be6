/** Paths that are not resources: version, health, metrics, OpenAPI, and the list of all paths. */
import { errorMessage } from '../../lib/errors.ts';
import type { WatchedPart } from '../../lib/process/watchdog.ts';
import { trimTrailingSlashes } from '../../lib/text/slashes.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { HealthSeries } from '../../machinery/metrics/health-series.ts';
import { metricsType } from '../../machinery/metrics/text.ts';
import type { ClusterStore } from '../../store/types.ts';
import { issuer } from '../access/tokens/service-account-tokens.ts';
import type { SigningKeys } from '../access/tokens/signing-keys.ts';
import type { Aggregator } from '../aggregation/aggregator.ts';
import { debugPaths } from '../flow-control/debug-pages.ts';
import type { FlowControl } from '../flow-control/flow-control.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { type OpenApiIndex, openApiV3Document, openApiV3Index } from '../openapi/openapi.ts';
import { protobufType } from '../protobuf/decoding.ts';
import { encodeProtobuf } from '../protobuf/encoding.ts';
import type { Exchange } from '../requests/exchange.ts';
import { versionInfo } from '../version.ts';
import type { Discovery } from './discovery.ts';
import { DocumentCache, LatestDocuments } from './document-cache.ts';
import { type HealthCheck, partCheck, ping, serveHealth } from './health.ts';
import { clusterText } from './metrics/cluster-metrics.ts';
import { metricsChunks } from './metrics/metrics.ts';
import { acceptsOnlyProtobuf, notAcceptable, parseAccept } from './negotiation.ts';
import { commandHeader } from './old-versions.ts';
import { openApiV2Chunks, openApiV2Form, openApiV2Hash } from './openapi-v2.ts';
import { encodeJson, sendJson } from './responses.ts';

/** How long health checks and discovery wait for the quorum. Without it, discovery serves the kinds that this peer knows. */
const readyTimeoutMs = 2_000;
/** A year: a document under its hash never changes. */
const maxAgeSeconds = 365 * 24 * 3_600;
const openApiV3Root = '/openapi/v3/';
/** Shared by all servers in the process. A change of kinds leaves most documents unchanged. */
const openApiDocuments = new DocumentCache();
const openApiV2Documents = new LatestDocuments();
const keySetPath = '/openid/v1/jwks';
/** OpenID Connect Discovery 1.0: lets others verify service account tokens without querying this API. */
const openIdConfiguration = {
  issuer,
  jwks_uri: `${issuer}${keySetPath}`,
  response_types_supported: ['id_token'],
  subject_types_supported: ['public'],
  id_token_signing_alg_values_supported: ['ES256'],
};

export class FixedPaths {
  readonly #store: ClusterStore;
  readonly #table: KindTable;
  readonly #discovery: Discovery;
  readonly #keys: SigningKeys;
  readonly #aggregator: Aggregator;
  readonly #parts: () => readonly WatchedPart[];
  readonly #threadMetrics: () => Promise<string>;
  readonly #flowControl: FlowControl;
  readonly #health = new HealthSeries('readyz');
  /** The paths for the current kinds. */
  #openApiPaths: OpenApiIndex['paths'] = {};
  #generation = -1;

  constructor(options: {
    store: ClusterStore;
    table: KindTable;
    discovery: Discovery;
    keys: SigningKeys;
    aggregator: Aggregator;
    parts: () => readonly WatchedPart[];
    threadMetrics: () => Promise<string>;
    flowControl: FlowControl;
  }) {
    this.#store = options.store;
    this.#table = options.table;
    this.#discovery = options.discovery;
    this.#keys = options.keys;
    this.#aggregator = options.aggregator;
    this.#parts = options.parts;
    this.#threadMetrics = options.threadMetrics;
    this.#flowControl = options.flowControl;
  }

  /** False when there is nothing at this path. */
  async serve(exchange: Exchange): Promise<boolean> {
    const path = exchange.path.length > 1 ? trimTrailingSlashes(exchange.path) : exchange.path;
    // Kinds may have just been defined through another peer. Without a quorum, this peer responds with what it knows.
    if (path.startsWith('/apis') || path.startsWith('/openapi')) await this.#quorumFailure(exchange.signal);
    if (path === '/apis' || path === '/openapi/v3' || path === '/openapi/v2') await this.#aggregator.discovery.refresh();
    const discovered = this.#discovery.find(path, exchange);
    if (discovered) {
      exchange.setHeader('vary', `accept, ${commandHeader}`);
      if (acceptsOnlyProtobuf(exchange)) await exchange.send(200, protobufType, encodeProtobuf(discovered.body as KubeObject));
      else await sendJson(exchange, 200, discovered.body, discovered.contentType);
      return true;
    }
    const health = /^\/(healthz|livez|readyz)(\/|$)/.exec(path)?.[1];
    if (health) {
      return serveHealth(exchange, path.slice(1), this.#checks(health, exchange.signal));
    }
    switch (path) {
      case '/':
        await sendJson(exchange, 200, { paths: this.#paths() });
        return true;
      case '/version':
        // Pretty-printed for `kubectl get --raw`.
        await exchange.send(200, 'application/json', encodeJson(versionInfo, { pretty: true }));
        return true;
      case '/metrics':
        await exchange.stream(200, metricsType, await this.#metricsChunks());
        return true;
      case '/metrics/slis': {
        const checks = this.#checks('readyz', exchange.signal);
        const results = checks.map(async ({ name, failure }) => ({ name, passes: (await failure()) === undefined }));
        await exchange.send(200, metricsType, Buffer.from(this.#health.text(await Promise.all(results))));
        return true;
      }
      case '/.well-known/openid-configuration':
        await sendJson(exchange, 200, openIdConfiguration);
        return true;
      case keySetPath:
        await sendJson(exchange, 200, this.#keys.keySet(), 'application/jwk-set+json');
        return true;
      case '/openapi/v2':
        await this.#openApiV2(exchange);
        return true;
      case '/openapi/v3':
        await sendJson(exchange, 200, this.#openApiV3Index());
        return true;
      default: {
        const page = this.#flowControl.debugPage(path);
        if (page !== undefined) {
          await exchange.send(200, 'text/plain; charset=utf-8', Buffer.from(page));
          return true;
        }
        return path.startsWith(openApiV3Root) && (await this.#openApiV3(exchange, path.slice(openApiV3Root.length)));
      }
    }
  }

  async #metricsChunks(): Promise<AsyncIterable<Buffer>> {
    const ofThreads = await this.#threadMetrics();
    return metricsChunks(clusterText(this.#store, this.#table) + ofThreads + this.#flowControl.metricsText());
  }

  async #openApiV2(exchange: Exchange): Promise<void> {
    exchange.setHeader('vary', 'accept');
    const form = openApiV2Form(parseAccept(exchange.header('accept')));
    if (!form) throw notAcceptable('application/json, application/com.github.proto-openapi.spec.v2.v1.0+protobuf');
    const kinds = [...this.#table.kinds];
    const others = await this.#aggregator.discovery.openApiDocuments();
    const hash = openApiV2Hash(form, this.#ownOpenApiPaths(), others);
    if (isKnown(exchange, hash)) return;
    const gzipped = await openApiV2Documents.get(form.contentType, hash, () => openApiV2Chunks(form, kinds, others));
    await exchange.sendGzipped(200, form.contentType, gzipped);
  }

  #openApiV3Index(): object {
    const paths = { ...this.#ownOpenApiPaths() };
    for (const [path, serverRelativeURL] of this.#aggregator.discovery.openApiPaths()) paths[path] ??= { serverRelativeURL };
    return { paths };
  }

  #paths(): string[] {
    const groups = this.#discovery.groups(false).flatMap(({ group, versions }) => {
      if (group === '') return ['/api', ...versions.map((version) => `/api/${version}`)];
      return [`/apis/${group}`, ...versions.map((version) => `/apis/${group}/${version}`)];
    });
    return [
      ...groups,
      '/.well-known/openid-configuration',
      '/apis',
      ...debugPaths,
      '/healthz',
      '/healthz/ping',
      '/livez',
      '/livez/ping',
      '/metrics',
      '/metrics/slis',
      '/openapi/v2',
      '/openapi/v3',
      keySetPath,
      '/readyz',
      '/readyz/ping',
      '/readyz/quorum',
      '/version',
    ].sort();
  }

  /** Undefined when this peer can serve linearizable reads. */
  async #quorumFailure(signal: AbortSignal): Promise<string | undefined> {
    try {
      await this.#store.barrier(AbortSignal.any([signal, AbortSignal.timeout(readyTimeoutMs)]));
      return undefined;
    } catch (error) {
      return errorMessage(error);
    }
  }

  #checks(path: string, signal: AbortSignal): HealthCheck[] {
    const quorum = { name: 'quorum', failure: () => this.#quorumFailure(signal) };
    return [ping, ...(path === 'readyz' ? [quorum] : []), ...this.#parts().map(partCheck)];
  }

  #ownOpenApiPaths(): OpenApiIndex['paths'] {
    if (this.#generation !== this.#table.generation) {
      this.#generation = this.#table.generation;
      this.#openApiPaths = openApiV3Index([...this.#table.kinds]).paths;
    }
    return this.#openApiPaths;
  }

  /** A request with the current hash may cache the document; one with an old hash is redirected. */
  async #openApiV3(exchange: Exchange, path: string): Promise<boolean> {
    const url = this.#ownOpenApiPaths()[path]?.serverRelativeURL;
    if (!url) return false;
    const hash = url.slice(url.indexOf('=') + 1);
    const requested = exchange.query.get('hash');
    exchange.setHeader('vary', 'accept');
    if (requested && requested !== hash) {
      exchange.relay(301, { location: url });
      exchange.end();
      return true;
    }
    if (requested) exchange.setHeader('cache-control', `public, immutable, max-age=${maxAgeSeconds}`);
    if (isKnown(exchange, hash)) return true;
    const document = () => openApiV3Document(path.replace(/^apis?\//, ''), [...this.#table.kinds]);
    await exchange.send(
      200,
      'application/json',
      openApiDocuments.get(hash, () => Buffer.from(JSON.stringify(document()))),
    );
    return true;
  }
}

/** Sets the ETag. True when the client already has the document and got 304. */
function isKnown(exchange: Exchange, hash: string): boolean {
  const tag = `"${hash}"`;
  exchange.setHeader('etag', tag);
  const kept = exchange.header('if-none-match').split(',');
  if (!kept.some((one) => ['*', tag].includes(one.trim().replace(/^W\//, '')))) return false;
  // No Content-Length, which clients would apply to the cached document.
  exchange.relay(304, {});
  exchange.end();
  return true;
}
