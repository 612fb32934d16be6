/**
 * Audits one request: an audit.k8s.io/v1 Event for each stage that the policy selects. Bodies that may hold credentials are never
 * logged, whatever the policy says: Secrets, resources encrypted at rest, token reviews, token requests and Kontiki's own paths.
 * Auditing never delays or fails a request.
 */

import type { Status } from '../../machinery/values/status.ts';
import { microTimestamp } from '../../machinery/values/timestamps.ts';
import type { Decision } from '../requests/authorization.ts';
import { RequestNotes } from '../requests/notes.ts';
import { type User, userInfo } from '../requests/user.ts';
import { type AuditDecision, type AuditPolicy, type AuditStage, decide } from './policy.ts';

/** Larger bodies are omitted, and the event notes that. */
export const auditBodyBytesMax = 100 * 1024;

export interface AuditEvent {
  kind: 'Event';
  apiVersion: 'audit.k8s.io/v1';
  stage: AuditStage;
  [field: string]: unknown;
}

export interface AuditSink {
  /** Queues the event, or counts it as lost; never waits. */
  record(event: AuditEvent): void;
}

export interface AuditOptions {
  policy: AuditPolicy;
  sink: AuditSink;
  /** Additional resources whose bodies are never logged: `secrets`, `widgets.example.com`. May change at run time. */
  confidential: () => readonly string[];
}

const alwaysConfidential = [
  'secrets',
  'clustersettings.kontiki.io',
  'tokenreviews.authentication.k8s.io',
  'serviceaccounts/token',
];

/** Known once the request has been parsed. */
export interface AuditedRequest {
  id: string;
  requestURI: string;
  path: string;
  sourceIPs: string[];
  userAgent: string;
  /** Time of arrival: wall time, milliseconds. */
  receivedMs: number;
  /** Kubernetes' verb; for paths that are not resources the method in lower case. */
  verb: string;
  resource: AuditedResource | undefined;
}

export interface AuditedResource {
  group: string;
  version: string;
  /** Plural; need not exist. */
  resource: string;
  subresource: string | undefined;
  namespace: string | undefined;
  name: string | undefined;
}

export class RequestAudit {
  readonly #options: AuditOptions;
  readonly #request: AuditedRequest;
  readonly #annotations: Record<string, string> = {};
  /** Annotations from admission. Not logged for confidential resources, since a policy could echo credentials in them. */
  readonly notes = new RequestNotes();
  #decision: AuditDecision | undefined;
  #user: User | undefined;
  #impersonated: User | undefined;
  #constraint: string | undefined;
  #bodies: { requestObject?: unknown; responseObject?: unknown } = {};
  #failure: Status | undefined;
  #completed = false;

  constructor(options: AuditOptions, request: AuditedRequest) {
    this.#options = options;
    this.#request = request;
  }

  get id(): string {
    return this.#request.id;
  }

  annotate(key: string, value: string): void {
    this.#annotations[key] = value;
  }

  /** Sets the authenticated user, which the policy matches even under impersonation. Logs RequestReceived. */
  by(user: User | undefined): void {
    this.#user = user;
    const { verb, path, receivedMs, resource: requested } = this.#request;
    this.#decision = decide(this.#options.policy, {
      user,
      verb,
      path,
      ...(requested && {
        resource: {
          group: requested.group,
          resource: requested.resource,
          subresource: requested.subresource ?? '',
          namespace: requested.namespace ?? '',
          name: requested.name ?? '',
        },
      }),
    });
    this.#emit('RequestReceived', receivedMs, undefined);
  }

  decided({ allowed, reason }: Decision): void {
    this.annotate('authorization.k8s.io/decision', allowed ? 'allow' : 'forbid');
    this.annotate('authorization.k8s.io/reason', reason);
  }

  setImpersonatedUser(user: User, constraint?: string): void {
    this.#impersonated = user;
    this.#constraint = constraint;
  }

  /** Whether `requestBody` needs the request's body. */
  get wantsRequest(): boolean {
    return this.#wants(['Request', 'RequestResponse']);
  }

  get wantsResponse(): boolean {
    return this.#wants(['RequestResponse']);
  }

  async requestBody(bytes: Uint8Array, parse: () => Promise<unknown>): Promise<void> {
    if (!this.wantsRequest || !this.#isLogged(bytes)) return;
    try {
      this.#keep('requestObject', await parse());
    } catch {
      // The body is invalid. The client gets that error, and there is nothing to log.
    }
  }

  responseBody(bytes: Uint8Array, parse: () => unknown): void {
    if (!this.wantsResponse || !this.#isLogged(bytes)) return;
    try {
      this.#keep('responseObject', parse());
    } catch {
      // Only objects in JSON or Protobuf are logged.
    }
  }

  /** Called when the headers of a long-running response (watch, log, stream) are sent. */
  started(nowMs: number, code: number): void {
    this.#emit('ResponseStarted', nowMs, { code });
  }

  /** The error that the client gets. */
  failed(status: Status): void {
    this.#failure = status;
  }

  /** Called when the response completes or is aborted; no code means no response. Only the first call counts. */
  complete(nowMs: number, code: number | undefined): void {
    if (this.#completed) return;
    this.#completed = true;
    // The request was refused before authentication.
    if (!this.#decision) this.by(undefined);
    this.#emit('ResponseComplete', nowMs, this.#outcome(code));
  }

  #outcome(code: number | undefined): object {
    if (code === undefined) return { message: 'the client disconnected' };
    const { status, reason, message, details } = this.#failure ?? {};
    // Notes may repeat parts of the body.
    const explanation = this.#isConfidential() ? {} : { ...(message && { message }), ...(details && { details }) };
    return { ...(status && { status }), ...(reason && { reason }), ...explanation, code };
  }

  #wants(of: readonly string[]): boolean {
    return of.includes(this.#decision?.level ?? 'None') && !this.#isConfidential();
  }

  #isConfidential(): boolean {
    // Responses on Kontiki's own paths contain old Secrets, join tokens and snapshots.
    if (!this.#request.resource) return this.#request.path.startsWith('/kontiki/');
    const { group, resource, subresource } = this.#request.resource;
    const name = group ? `${resource}.${group}` : resource;
    const confidential = [...alwaysConfidential, ...this.#options.confidential()];
    return confidential.includes(name) || confidential.includes(`${name}/${subresource}`);
  }

  #isLogged({ length }: Uint8Array): boolean {
    if (length > auditBodyBytesMax) this.annotate('audit.k8s.io/truncated', 'true');
    return length > 0 && length <= auditBodyBytesMax;
  }

  #keep(field: 'requestObject' | 'responseObject', value: unknown): void {
    this.#bodies[field] = this.#decision?.omitManagedFields ? withoutManagedFields(value) : value;
  }

  #emit(stage: AuditStage, nowMs: number, status: object | undefined): void {
    const { level = 'None', omitStages = [] } = this.#decision ?? {};
    if (level === 'None' || omitStages.includes(stage)) return;
    const { id, requestURI, sourceIPs, userAgent, receivedMs, verb, resource } = this.#request;
    const annotations = {
      ...(this.#isConfidential() ? {} : this.notes.all({ withBodies: level.startsWith('Request') })),
      ...this.#annotations,
    };
    this.#options.sink.record({
      kind: 'Event',
      apiVersion: 'audit.k8s.io/v1',
      level,
      auditID: id,
      stage,
      requestURI,
      verb,
      user: this.#user ? userInfo(this.#user) : {},
      ...(this.#impersonated && { impersonatedUser: userInfo(this.#impersonated) }),
      ...(this.#constraint && { authenticationMetadata: { impersonationConstraint: this.#constraint } }),
      sourceIPs,
      userAgent,
      ...(resource && { objectRef: reference({ ...resource, name: resource.name ?? this.notes.madeName }) }),
      ...(status && { responseStatus: { metadata: {}, ...status } }),
      ...(stage === 'RequestReceived' ? {} : this.#bodies),
      requestReceivedTimestamp: microTimestamp(receivedMs),
      stageTimestamp: microTimestamp(nowMs),
      ...(Object.keys(annotations).length > 0 && { annotations }),
    });
  }
}

function reference({ group, version, resource, subresource, namespace, name }: AuditedResource): object {
  return {
    resource,
    ...(namespace && { namespace }),
    ...(name && { name }),
    ...(group && { apiGroup: group }),
    apiVersion: version,
    ...(subresource && { subresource }),
  };
}

function withoutManagedFields(value: unknown): unknown {
  const object = value as { metadata?: Record<string, unknown>; items?: unknown[] } | null;
  if (typeof object !== 'object' || object === null || Array.isArray(object)) return value;
  const { managedFields: _, ...metadata } = object.metadata ?? {};
  return {
    ...object,
    ...(object.metadata && { metadata }),
    ...(Array.isArray(object.items) && { items: object.items.map(withoutManagedFields) }),
  };
}
