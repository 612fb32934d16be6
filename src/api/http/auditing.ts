/** Connects requests with the audit log: starts an audit for each request and observes its bodies. */
import { randomUUID } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { asBuffer } from '../../lib/text/bytes.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { readYamlAside } from '../../machinery/bodies/yaml-aside.ts';
import { type AuditOptions, RequestAudit } from '../audit/audit.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { decodeProtobuf, protobufType } from '../protobuf/decoding.ts';
import { connectionOf, type Exchange, type RequestLine } from '../requests/exchange.ts';
import { textOfHeader } from '../requests/header-text.ts';
import { mediaType } from './body.ts';
import { decodeObject } from './decoding.ts';
import { isTrue } from './negotiation.ts';
import { parseResourcePath, verbOf } from './routes.ts';

const userAgentLengthMax = 1024;
const forwardersMax = 16;

export interface Auditing {
  audit: AuditOptions;
  table: KindTable;
  clock: Clock;
}

/** Undefined when auditing is off. */
export function beginAudit(
  auditing: Auditing | undefined,
  line: RequestLine,
  request: IncomingMessage,
): RequestAudit | undefined {
  if (!auditing) return undefined;
  const { audit, table, clock } = auditing;
  const { method, path, query } = line;
  const route = parseResourcePath(path, table);
  const verb = route && verbOf(method, route, { watch: isTrue(query.get('watch')) });
  const { 'audit-id': requested, 'x-forwarded-for': forwarded } = request.headers;
  const userAgent = textOfHeader(request.headers['user-agent'] ?? '');
  const forwarders = String(forwarded ?? '').split(',');
  const address = connectionOf(request)?.remoteAddress;
  const begun = new RequestAudit(audit, {
    id: typeof requested === 'string' && /^[-0-9A-Za-z]{1,64}$/.test(requested) ? requested : randomUUID(),
    requestURI: request.url ?? '/',
    path,
    sourceIPs: [...forwarders.map((one) => one.trim()), address ?? ''].filter((one) => one !== '').slice(-forwardersMax),
    userAgent: userAgent.length > userAgentLengthMax ? `${userAgent.slice(0, userAgentLengthMax)}...TRUNCATED` : userAgent,
    receivedMs: clock.wallMs(),
    verb: verb ?? method.toLowerCase(),
    resource: route,
  });
  const { deprecation, removedRelease } = route?.resolved?.version ?? {};
  if (deprecation !== undefined) begun.annotate('k8s.io/deprecated', 'true');
  if (removedRelease !== undefined) begun.annotate('k8s.io/removed-release', removedRelease);
  return begun;
}

export function observeExchange(audit: RequestAudit, exchange: Exchange, clock: Clock): void {
  exchange.setHeader('audit-id', audit.id);
  exchange.observer = {
    onRequestBody: (body) => audit.requestBody(body, () => parsed(body, exchange)),
    onResponseBody: (body, contentType) => audit.responseBody(body, () => parsedResponse(asBuffer(body), contentType)),
    onOpened: (code) => audit.started(clock.wallMs(), code),
  };
  const end = () => audit.complete(clock.wallMs(), exchange.code);
  exchange.whenOver(end);
}

function parsedResponse(body: Buffer, contentType: string): unknown {
  return contentType === protobufType ? decodeProtobuf(body) : JSON.parse(body.toString('utf8'));
}

/** Parses the body, including patches. */
async function parsed(body: Buffer, exchange: Exchange): Promise<unknown> {
  const type = mediaType(exchange.header('content-type'));
  if (type === 'application/apply-patch+yaml') return (await readYamlAside(body, { isRequest: true }, exchange.signal)).value;
  return type.endsWith('patch+json') ? JSON.parse(body.toString('utf8')) : decodeObject(body, exchange, 'object');
}
