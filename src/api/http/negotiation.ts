/** Content negotiation by the Accept header. */

import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import { compressedEventsType } from '../../machinery/network/compressed-events.ts';
import { failure } from '../../machinery/values/status.ts';
import { dashboardHeader } from '../access/page-request.ts';
import type { ResolvedKind } from '../objects/kind-table.ts';
import { protobufType } from '../protobuf/decoding.ts';
import { hasProtobuf } from '../protobuf/encoding.ts';
import type { IncludeObject } from '../reads/table.ts';
import type { Exchange } from '../requests/exchange.ts';
import { hasNetworkPart } from './network-part.ts';

export type View =
  | { type: 'plain' }
  | { type: 'table'; include: IncludeObject }
  /** One PartialObjectMetadata for each object. */
  | { type: 'partial' }
  /** The fields that all nodes need: `networkPart`. `mayCompress` applies to the events of a watch. */
  | { type: 'network'; namesOnly: boolean; mayCompress: boolean };

/** The parts of a request that determine the response format. */
export type NegotiatedRequest = Pick<Exchange, 'query' | 'header'>;

/**
 * Kontiki's own clients get objects as stored. All others get what kube-apiserver would write. kubectl before 1.34 needs a special
 * form of ControllerRevisions.
 */
export type Reader = 'own' | 'external' | 'oldKubectl';

export function readerOf(request: Pick<NegotiatedRequest, 'header'>): Reader {
  const agent = request.header('user-agent');
  // The dashboard sets a header of its own, except on WebSockets.
  const isDashboard = request.header(dashboardHeader) !== '' || request.header('origin') === `https://${request.header('host')}`;
  if (isDashboard || /^kontiki(-agent|-dns)?$/.test(agent)) return 'own';
  return Number(/^kubectl[^/]*\/v1\.(\d+)/.exec(agent)?.[1]) < 34 ? 'oldKubectl' : 'external';
}

export interface Form {
  view: View;
  reader: Reader;
  encoding: 'json' | 'yaml' | 'protobuf';
  pretty: boolean;
  contentType: string;
}

export interface MediaRange {
  type: string;
  parameters: Record<string, string>;
}

const views = new Set(['Table', 'PartialObjectMetadata', 'PartialObjectMetadataList']);

/** The ranges by preference: q, then order. */
export function parseAccept(header: string): MediaRange[] {
  const ranges = header.split(',').flatMap((part) => {
    const [type = '', ...rest] = part.split(';').map((piece) => piece.trim());
    if (!type) return [];
    const parameters: Record<string, string> = {};
    for (const piece of rest) {
      const [key = '', value = ''] = piece.split('=');
      parameters[key.trim().toLowerCase()] = value.trim().replace(/^"|"$/g, '');
    }
    return [{ type: type.toLowerCase(), parameters }];
  });
  const quality = ({ parameters: { q } }: MediaRange) => (q === undefined ? 1 : Number(q) || 0);
  return ranges.filter((range) => quality(range) > 0).sort((a, b) => quality(b) - quality(a));
}

/** A cache of parsed headers, since clients repeat them. */
const known = new BoundedMap<string, readonly MediaRange[]>('Accept headers', 64);
/** Longer headers are not cached. */
const knownLengthMax = 512;

function rangesOf(header: string): readonly MediaRange[] {
  let ranges = known.get(header);
  if (ranges) return ranges;
  ranges = parseAccept(header);
  if (header.length > knownLengthMax) return ranges;
  known.set(header, ranges);
  return ranges;
}

/**
 * The first supported form in the header, tables only where `tables` is set. Protobuf comes last whatever the header prefers, because objects
 * are stored as JSON. StatusError 406 when there is none.
 */
export function negotiate(exchange: NegotiatedRequest, resolved: ResolvedKind | undefined, { tables = true } = {}): Form {
  const formOf = (encoding: Form['encoding'], view: View): Form => ({
    view,
    encoding,
    reader: readerOf(exchange),
    pretty: isTrue(exchange.query.get('pretty')),
    contentType: encoding === 'protobuf' ? protobufType : `application/${encoding}`,
  });
  const ranges = rangesOf(exchange.header('accept'));
  if (isNetworkView(exchange.query) && resolved && hasNetworkPart(resolved.kind)) {
    const mayCompress = ranges.some(({ type }) => type === compressedEventsType);
    return formOf('json', { type: 'network', namesOnly: exchange.query.get('view') === 'names', mayCompress });
  }
  if (ranges.length === 0) return formOf('json', { type: 'plain' });
  let protobuf: View | undefined;
  for (const { type, parameters } of ranges) {
    const encoding = encodingOf(type);
    if (!encoding) continue;
    const { as, v = 'v1', g = 'meta.k8s.io' } = parameters;
    const isKnown = as === undefined || (views.has(as) && g === 'meta.k8s.io' && (v === 'v1' || v === 'v1beta1'));
    if (!isKnown || (as === 'Table' && !tables)) continue;
    const view: View = as === undefined ? { type: 'plain' } : viewOf(as, exchange.query);
    if (encoding !== 'protobuf') return formOf(encoding, view);
    if (view.type === 'partial' || (view.type === 'plain' && (!resolved || hasProtobuf(resolved.version.schema))))
      protobuf ??= view;
  }
  if (protobuf) return formOf('protobuf', protobuf);
  const builtIn = !resolved || hasProtobuf(resolved.version.schema) ? `${protobufType}, ` : '';
  throw notAcceptable(
    `application/json, application/yaml, ${builtIn}and application/json;as=Table or as=PartialObjectMetadata of meta.k8s.io/v1`,
  );
}

/** For errors and discovery, which are not otherwise negotiated. */
export function acceptsOnlyProtobuf(request: Pick<NegotiatedRequest, 'header'>): boolean {
  const encodings = rangesOf(request.header('accept')).flatMap(({ type }) => encodingOf(type) ?? []);
  return encodings.length > 0 && encodings.every((encoding) => encoding === 'protobuf');
}

/** Agents request pods with `network`, Nodes with `neighbours`, and other kinds with `routes`. */
const networkViews = new Set<string | null>(['network', 'neighbours', 'routes', 'names']);

/** Authorization of this view must use the same query. */
export const isNetworkView = (query: URLSearchParams) => networkViews.has(query.get('view'));

/** Watches of a collection whose views have the same name get the same events. */
export const nameOfView = (view: View) => (view.type === 'network' && view.namesOnly ? 'names' : view.type);

export const notAcceptable = (types: string) =>
  failure(406, 'NotAcceptable', `only the following media types are accepted: ${types}`);

function encodingOf(type: string): Form['encoding'] | undefined {
  if (type === 'application/json' || type === '*/*' || type === 'application/*') return 'json';
  if (type === protobufType) return 'protobuf';
  return type === 'application/yaml' ? 'yaml' : undefined;
}

function viewOf(as: string, query: URLSearchParams): View {
  if (as !== 'Table') return { type: 'partial' };
  const include = query.get('includeObject');
  return { type: 'table', include: include === 'None' || include === 'Object' ? include : 'Metadata' };
}

/** Works like Go's ParseBool, but a parameter without a value counts as true. */
export function isTrue(value: string | null): boolean {
  return value !== null && ['', '1', 't', 'true'].includes(value.toLowerCase());
}
