/**
 * API errors as Kubernetes reports them: an HTTP code, a machine-readable reason, a message, and for Invalid the field paths.
 * Source: API conventions, "Response Status Kind". The messages match those that kubectl users know.
 */
export type StatusReason =
  | 'BadRequest'
  | 'Unauthorized'
  | 'Forbidden'
  | 'NotFound'
  | 'AlreadyExists'
  | 'Conflict'
  | 'Gone'
  | 'Expired'
  | 'Invalid'
  | 'MethodNotAllowed'
  | 'NotAcceptable'
  | 'RequestEntityTooLarge'
  | 'UnsupportedMediaType'
  | 'TooManyRequests'
  | 'InternalError'
  | 'ServiceUnavailable'
  | 'Timeout'
  | 'ServerTimeout';

export interface StatusCause {
  reason?: string;
  message?: string;
  field?: string;
}

export interface StatusDetails {
  name?: string;
  group?: string;
  kind?: string;
  uid?: string;
  causes?: StatusCause[];
  retryAfterSeconds?: number;
}

/** The body of every failed request (and of some that succeeded). */
export interface Status {
  kind: 'Status';
  apiVersion: 'v1';
  metadata: Record<string, never>;
  status: 'Success' | 'Failure';
  message?: string;
  reason?: StatusReason;
  details?: StatusDetails;
  code: number;
}

/** An error in one field. `field` is a path such as `spec.containers[0].name`. */
export interface FieldError {
  type: 'Required' | 'Invalid' | 'NotSupported' | 'Duplicate' | 'Forbidden' | 'TooLong' | 'TooMany' | 'NotFound' | 'TypeInvalid';
  field: string;
  /** The invalid value. Omitted for Required and Forbidden. */
  value?: unknown;
  detail: string;
  /** Earlier releases lacked the rule. It spares Kontiki's own programs, so that a stored template still gets its pods. */
  externalOnly?: true;
}

/** The group and plural name of a resource, for error messages and keys. */
export interface GroupResource {
  group: string;
  resource: string;
}

/** Thrown by everything that handles requests, and by every implementation of the Client. */
export class StatusError extends Error {
  readonly status: Status;

  constructor(status: Status) {
    super(status.message ?? status.reason ?? 'request failed');
    this.name = 'StatusError';
    this.status = status;
  }

  get code(): number {
    return this.status.code;
  }

  get reason(): StatusReason | undefined {
    return this.status.reason;
  }
}

export function failure(code: number, reason: StatusReason, message: string, details?: StatusDetails): StatusError {
  return new StatusError({
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    message,
    reason,
    ...(details ? { details } : {}),
    code,
  });
}

const qualified = ({ group, resource }: GroupResource) => (group ? `${resource}.${group}` : resource);
const detailsOf = ({ group, resource }: GroupResource, name: string): StatusDetails => ({
  ...(name ? { name } : {}),
  ...(group ? { group } : {}),
  kind: resource,
});

/** An unexpected error: 500 without a reason, as in Kubernetes. Clients match on these messages. */
export const unexpected = (message: string) =>
  new StatusError({ kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure', message, code: 500 });
export const badRequest = (message: string) => failure(400, 'BadRequest', message);
export const unauthorized = () => failure(401, 'Unauthorized', 'Unauthorized');
export const internalError = (message: string) => failure(500, 'InternalError', `Internal error occurred: ${message}`);
export const serviceUnavailable = (message: string) => failure(503, 'ServiceUnavailable', message, { retryAfterSeconds: 1 });

const unconfirmedCause = 'WriteUnconfirmed';

export function writeUnconfirmed(): StatusError {
  const details = { causes: [{ reason: unconfirmedCause }], retryAfterSeconds: 1 };
  return failure(503, 'ServiceUnavailable', 'the write was not confirmed by a quorum; it may still take effect', details);
}

export function notFound(resource: GroupResource, name: string): StatusError {
  return failure(404, 'NotFound', `${qualified(resource)} "${name}" not found`, detailsOf(resource, name));
}

/** `generated`: the server chose the name. `leaving`: the existing object is being deleted. */
export function alreadyExists(resource: GroupResource, name: string, { generated = false, leaving = false } = {}): StatusError {
  const before = leaving ? 'object is being deleted: ' : '';
  const after = generated ? ', the server was not able to generate a unique name for the object' : '';
  const details = { ...detailsOf(resource, name), ...(generated ? { retryAfterSeconds: 1 } : {}) };
  return failure(409, 'AlreadyExists', `${before}${qualified(resource)} "${name}" already exists${after}`, details);
}

export function conflict(resource: GroupResource, name: string, why = modifiedMessage): StatusError {
  return failure(
    409,
    'Conflict',
    `Operation cannot be fulfilled on ${qualified(resource)} "${name}": ${why}`,
    detailsOf(resource, name),
  );
}
const modifiedMessage = 'the object has been modified; please apply your changes to the latest version and try again';

export function forbidden(resource: GroupResource, name: string, why: string): StatusError {
  return failure(
    403,
    'Forbidden',
    `${qualified(resource)}${name ? ` "${name}"` : ''} is forbidden: ${why}`,
    detailsOf(resource, name),
  );
}

export function expired(message: string): StatusError {
  return failure(410, 'Expired', message);
}

const causeReason: Record<FieldError['type'], string> = {
  Required: 'FieldValueRequired',
  Invalid: 'FieldValueInvalid',
  NotSupported: 'FieldValueNotSupported',
  Duplicate: 'FieldValueDuplicate',
  Forbidden: 'FieldValueForbidden',
  TooLong: 'FieldValueTooLong',
  TooMany: 'FieldValueTooMany',
  NotFound: 'FieldValueNotFound',
  TypeInvalid: 'FieldValueTypeInvalid',
};

const heading: Record<FieldError['type'], string> = {
  Required: 'Required value',
  Invalid: 'Invalid value',
  NotSupported: 'Unsupported value',
  Duplicate: 'Duplicate value',
  Forbidden: 'Forbidden',
  TooLong: 'Too long',
  TooMany: 'Too many',
  NotFound: 'Not found',
  TypeInvalid: 'Invalid value',
};

/** The value of a field error that shows none. */
export const omitted = Symbol('omitted');

/** The message of a field error without its path, for example `Invalid value: "A": must be lower case`. */
export function fieldErrorBody(error: FieldError): string {
  const withoutValue =
    error.type === 'Required' ||
    error.type === 'Forbidden' ||
    error.type === 'TooLong' ||
    error.value === omitted ||
    (error.type === 'TooMany' && error.value === undefined);
  const head = withoutValue ? heading[error.type] : `${heading[error.type]}: ${shown(error.value)}`;
  return error.detail ? `${head}: ${error.detail}` : head;
}

const shown = (value: unknown) => JSON.stringify(value ?? null);

/** 422 with a cause for each field error. Here `details.kind` is the kind, not the resource. */
export function invalid(group: string, kind: string, name: string, errors: readonly FieldError[]): StatusError {
  // An error about the whole object has no field.
  const fieldOf = (error: FieldError) => error.field || '[]';
  const lines = errors.map((error) => `${fieldOf(error)}: ${fieldErrorBody(error)}`);
  const list = lines.length === 1 ? lines[0] : `[${lines.join(', ')}]`;
  return failure(422, 'Invalid', `${group ? `${kind}.${group}` : kind} "${name}" is invalid: ${list}`, {
    ...(name ? { name } : {}),
    ...(group ? { group } : {}),
    ...(kind ? { kind } : {}),
    causes: errors.map((error) => ({ reason: causeReason[error.type], message: fieldErrorBody(error), field: fieldOf(error) })),
  });
}

export function isReason(error: unknown, reason: StatusReason): error is StatusError {
  return error instanceof StatusError && error.status.reason === reason;
}

/** Whether a write that failed with this error may take effect nevertheless. */
export function mayTakeEffect(error: unknown): boolean {
  if (!(error instanceof StatusError)) return false;
  const { reason, details } = error.status;
  return reason === 'Timeout' || (details?.causes ?? []).some((cause) => cause.reason === unconfirmedCause);
}

/** Undefined when the call fails for one of these reasons. */
export async function unless<T>(reasons: StatusReason | readonly StatusReason[], call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if ([reasons].flat().some((reason) => isReason(error, reason))) return undefined;
    throw error;
  }
}

/** Undefined when the object does not exist (any more). */
export const ifFound = <T>(call: Promise<T>): Promise<T | undefined> => unless('NotFound', call);

/** A terminating namespace rejects new objects, so a retry would not help. Also true when it no longer exists. */
export function isNamespaceTerminating(error: unknown): boolean {
  if (!(error instanceof StatusError)) return false;
  const { causes = [], kind } = error.status.details ?? {};
  if (error.code === 404) return kind === 'namespaces';
  return error.code === 403 && causes.some(({ reason }) => reason === 'NamespaceTerminating');
}
